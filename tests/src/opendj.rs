//! A real OpenDJ server with the defaults of its `setup` tool. `tests/directories/install.sh` downloads it.

use std::net::SocketAddr;
use std::process::Command;

use crate::fetched::{self, JAVA_OPTIONS, START_LIMIT, replaced};
use crate::ldap::{Connection, Endpoint};
use crate::process::{self, Process};
use crate::request::{self, Change};
use crate::scratch::Scratch;
use crate::{ber, crowd, front, ports, unlocking};

pub const SUFFIX: &str = "dc=example,dc=org";
pub const PEOPLE: &str = "ou=people,dc=example,dc=org";
pub const MANAGER: &str = "cn=Directory Manager";
pub const MANAGER_PASSWORD: &str = "manager-password";
pub const DEFAULT_POLICY: &str = "cn=Default Password Policy,cn=Password Policies,cn=config";

pub struct OpenDj {
    address: SocketAddr,
    admin_port: u16,
    _process: Process,
    scratch: Scratch,
}

impl OpenDj {
    /// Starts a server that has [`PEOPLE`], and whose default policy locks an account permanently at the fifth failure.
    pub fn start() -> Self {
        Self::with_accounts(0)
    }

    /// Starts a server and also imports the given number of accounts without passwords, starting at `uid=user0`.
    pub fn with_accounts(accounts: usize) -> Self {
        let scratch = Scratch::new("opendj");
        process::run(Command::new("unzip").arg("-q").arg(fetched::installed("opendj")).arg("-d").arg(scratch.path()));
        let mut ldif = format!(
            "dn: {SUFFIX}\nobjectClass: domain\ndc: example\n\ndn: {PEOPLE}\nobjectClass: organizationalUnit\nou: people\n"
        );
        for user in (0..accounts).map(|number| format!("user{number}")) {
            ldif += &format!(
                "\ndn: {}\nobjectClass: inetOrgPerson\nuid: {user}\ncn: {user}\nsn: {user}\n",
                Self::dn(&user)
            );
        }
        let address = ports::free_address();
        let admin_port = ports::free();
        process::run(
            tool(&scratch, "setup")
                .args(["--cli", "--no-prompt", "--noPropertiesFile", "--acceptLicense", "--doNotStart"])
                .args(["--hostname", "localhost", "--rootUserPassword", MANAGER_PASSWORD])
                .args(["--ldapPort", &address.port().to_string(), "--adminConnectorPort", &admin_port.to_string()])
                .args(["--baseDN", SUFFIX, "--ldifFile"])
                .arg(scratch.write("entries.ldif", ldif)),
        );
        let file = "opendj/config/config.ldif";
        let text = std::fs::read_to_string(scratch.join(file)).expect("the configuration of OpenDJ");
        scratch.write(file, replaced(&text, "listen-address: 0.0.0.0", "listen-address: 127.0.0.1"));

        let log = scratch.join("log");
        let mut process = Process::start("OpenDJ", tool(&scratch, "bin/start-ds").arg("--nodetach"), &log);
        process.wait_until("started", START_LIMIT, || {
            std::fs::read_to_string(&log).is_ok_and(|log| log.contains("has started successfully"))
                && Endpoint::tcp(address).try_connect().is_ok()
        });
        let server = Self { address, admin_port, _process: process, scratch };
        server.replace(DEFAULT_POLICY, &[("ds-cfg-lockout-failure-count", "5")]);
        server
    }

    pub fn endpoint(&self) -> Endpoint {
        Endpoint::tcp(self.address)
    }

    pub fn admin(&self) -> Connection {
        crowd::log_in(&self.endpoint(), MANAGER, MANAGER_PASSWORD)
    }

    pub fn dn(user: &str) -> String {
        format!("uid={user},{PEOPLE}")
    }

    /// Adds a user and returns its DN.
    pub fn add_user(&self, user: &str, password: &str, more: &[(&str, &str)]) -> String {
        let usual = [("objectClass", "inetOrgPerson"), ("cn", user), ("sn", user), ("userPassword", password)];
        front::add(&mut self.admin(), &Self::dn(user), &[&usual, more].concat());
        Self::dn(user)
    }

    pub fn replace(&self, dn: &str, attributes: &[(&str, &str)]) {
        front::replace(&mut self.admin(), dn, attributes);
    }

    pub fn add_aci(&self, aci: &str) {
        let answer = self.admin().ask(&request::modify(SUFFIX, &[(Change::Add, "aci", &[aci.as_bytes()])]));
        assert_eq!(answer.code(), 0, "{aci}: {}", answer.diagnostic());
    }

    /// Adds a policy below `cn=config`, and returns its DN.
    pub fn add_policy(&self, name: &str, settings: &[(&str, &str)]) -> String {
        let dn = format!("cn={name},cn=Password Policies,cn=config");
        let required = [
            ("objectClass", "ds-cfg-password-policy"),
            ("ds-cfg-java-class", "org.opends.server.core.PasswordPolicyFactory"),
            ("ds-cfg-password-attribute", "userPassword"),
            ("ds-cfg-default-password-storage-scheme", "cn=Salted SHA-1,cn=Password Storage Schemes,cn=config"),
        ];
        front::add(&mut self.admin(), &dn, &[&required, settings].concat());
        dn
    }

    pub fn subentry_dn(user: &str) -> String {
        format!("cn=policy-of-{user},{PEOPLE}")
    }

    /// Adds a subentry that is the policy of this user alone.
    pub fn add_subentry(&self, user: &str, settings: &[(&str, &str)]) {
        let required = [
            ("objectClass", "subentry"),
            ("objectClass", "pwdPolicy"),
            ("pwdAttribute", "userPassword"),
            ("subtreeSpecification", &format!("{{base \"uid={user}\"}}")),
        ];
        front::add(&mut self.admin(), &Self::subentry_dn(user), &[&required, settings].concat());
    }

    pub fn failures(&self, dn: &str) -> usize {
        self.admin().values(dn, "pwdFailureTime").len()
    }

    pub fn locked(&self, dn: &str) -> bool {
        !self.admin().values(dn, "pwdAccountLockedTime").is_empty()
    }

    /// Sends the request of `manage-account clear-authentication-failure-times`, avoiding that Java tool's seconds of
    /// startup time.
    pub fn unlock(&self, dn: &str) {
        const PASSWORD_POLICY_STATE: &str = "1.3.6.1.4.1.26027.1.6.1";
        const CLEAR_FAILURE_TIMES: i32 = 19;
        let operation = ber::sequence(&[&ber::integer(0x0a, CLEAR_FAILURE_TIMES)]);
        let value = ber::sequence(&[&ber::octets(dn), &ber::sequence(&[&operation])]);
        assert_eq!(self.admin().ask(&request::extended(PASSWORD_POLICY_STATE, Some(&value))).code(), 0);
    }

    /// Runs a command line with one of OpenDJ's tools, and adds the options for the connection and the manager's
    /// credentials.
    pub fn run_as_manager(&self, command: &str) {
        let inherited = std::env::var("PATH").expect("a PATH");
        process::run(
            unlocking::in_shell(command)
                .env("PATH", format!("{}:{inherited}", self.scratch.join("opendj/bin").display()))
                .env("OPENDJ_JAVA_ARGS", JAVA_OPTIONS.join(" "))
                .args(["--hostname", "localhost", "--port", &self.admin_port.to_string(), "--trustAll"])
                .args(["--bindDN", MANAGER, "--bindPassword", MANAGER_PASSWORD]),
        );
    }

    /// Takes the database offline or brings it back online, as `rebuild-index --rebuildAll` does while the server runs.
    pub fn set_online(&self, is_online: bool) {
        self.replace("ds-cfg-backend-id=userRoot,cn=Backends,cn=config", &[("ds-cfg-enabled", &is_online.to_string())]);
    }

    /// Makes the two servers replicate both ways, beginning with the entries of this one.
    pub fn replicate_with(&self, other: &Self) {
        let command = |subcommand| {
            let mut command = tool(&self.scratch, "bin/dsreplication");
            command.args([subcommand, "--adminUID", "admin", "--adminPassword", MANAGER_PASSWORD]);
            command.args(["--baseDN", SUFFIX, "--trustAll", "--no-prompt"]);
            command
        };
        let mut enable = command("enable");
        for (number, server) in [(1, self), (2, other)] {
            for (option, value) in [
                ("host", "localhost"),
                ("port", &server.admin_port.to_string()),
                ("bindDN", MANAGER),
                ("bindPassword", MANAGER_PASSWORD),
                ("replicationPort", &ports::free().to_string()),
            ] {
                enable.arg(format!("--{option}{number}")).arg(value);
            }
        }
        process::run(&mut enable);
        process::run(command("initialize-all").args([
            "--hostname",
            "localhost",
            "--port",
            &self.admin_port.to_string(),
        ]));
    }
}

fn tool(scratch: &Scratch, name: &str) -> Command {
    let mut command = Command::new(scratch.join("opendj").join(name));
    command.env("OPENDJ_JAVA_ARGS", JAVA_OPTIONS.join(" "));
    command
}
