//! OpenDJ as its `setup` leaves it, with a lockout in the default password policy.

use std::process::Command;
use std::sync::LazyLock;

use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::ports;
use bindproxy_tests::process::{self, Process};
use bindproxy_tests::scratch::Scratch;

use crate::directory::{self, Directory, JAVA_OPTIONS, MAX_FAILURES, START_LIMIT, replaced};

const SUFFIX: &str = "dc=example,dc=org";
const PEOPLE: &str = "ou=people,dc=example,dc=org";
const MANAGER: &str = "cn=Directory Manager";
const MANAGER_PASSWORD: &str = "manager-password";

static SERVER: LazyLock<OpenDj> = LazyLock::new(OpenDj::start);

crate::stories::tests_at!(&*SERVER);

struct OpenDj {
    endpoint: Endpoint,
    _process: Process,
    _scratch: Scratch,
}

impl OpenDj {
    fn start() -> Self {
        let scratch = Scratch::new("opendj");
        process::run(Command::new("unzip").arg("-q").arg(directory::installed("opendj")).arg("-d").arg(scratch.path()));
        let tool = |name: &str| {
            let mut command = Command::new(scratch.join("opendj").join(name));
            command.env("OPENDJ_JAVA_ARGS", JAVA_OPTIONS.join(" "));
            command
        };

        let address = ports::free_address();
        process::run(
            tool("setup")
                .args(["--cli", "--no-prompt", "--noPropertiesFile", "--acceptLicense", "--doNotStart"])
                .args(["--hostname", "localhost", "--rootUserPassword", MANAGER_PASSWORD])
                .args(["--ldapPort", &address.port().to_string(), "--adminConnectorPort", &ports::free().to_string()])
                .args(["--baseDN", SUFFIX, "--addBaseEntry"]),
        );
        let file = "opendj/config/config.ldif";
        let text = std::fs::read_to_string(scratch.join(file)).expect("the configuration of OpenDJ");
        let text = replaced(&text, "listen-address: 0.0.0.0", "listen-address: 127.0.0.1");
        let text = replaced(&text, "lockout-failure-count: 0", &format!("lockout-failure-count: {MAX_FAILURES}"));
        scratch.write(file, text);

        let log = scratch.join("log");
        let mut process = Process::start("OpenDJ", tool("bin/start-ds").arg("--nodetach"), &log);
        let endpoint = Endpoint::tcp(address);
        process.wait_until("started", START_LIMIT, || {
            std::fs::read_to_string(&log).is_ok_and(|log| log.contains("has started successfully"))
                && endpoint.try_connect().is_ok()
        });
        let server = Self { endpoint, _process: process, _scratch: scratch };
        directory::add_people(&mut server.admin(), PEOPLE);
        server
    }

    fn admin(&self) -> Connection {
        let mut connection = self.endpoint.connect();
        assert_eq!(connection.bind(MANAGER, MANAGER_PASSWORD), 0);
        connection
    }
}

impl Directory for OpenDj {
    fn endpoint(&self) -> Endpoint {
        self.endpoint.clone()
    }

    fn dn(&self, user: &str) -> String {
        format!("uid={user},{PEOPLE}")
    }

    fn failures(&self, user: &str) -> usize {
        self.admin().values(&self.dn(user), "pwdFailureTime").len()
    }
}
