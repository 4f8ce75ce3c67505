//! A Samba Active Directory domain controller.

mod branch;

use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

use crate::certificates::Authority;
use crate::ldap::{Connection, Endpoint, Security};
use crate::process::{self, Process};
use crate::request::{self, Change};
use crate::scratch::Scratch;
use crate::wait::Stopwatch;
use crate::{packages, ports};

pub use self::branch::Branch;

pub const DOMAIN: &str = "DC=example,DC=test";

const PROGRAMS: [&str; 3] = ["/usr/sbin/samba", "/usr/bin/samba-tool", "/usr/bin/ldbmodify"];
pub const ADMINISTRATOR: &str = "CN=Administrator,CN=Users,DC=example,DC=test";
pub const ADMINISTRATOR_PASSWORD: &str = "Adm1n.Passw0rd";
/// The ports of a domain controller cannot be chosen; its address can.
const LDAP_PORT: u16 = 389;
const LDAPS_PORT: u16 = 636;
const FIXED_PORTS: [u16; 4] = [LDAP_PORT, LDAPS_PORT, 3268, 3269];
/// At level 5 Samba logs each search with its client.
const LOG_LEVELS: &str = "5 auth_json_audit:3 auth:1 auth_audit:1 ldb:1 dsdb_audit:1 dsdb_json_audit:1 \
                          dsdb_password_audit:1 dsdb_password_json_audit:1 dsdb_transaction_audit:1 \
                          dsdb_transaction_json_audit:1 dsdb_group_audit:1 dsdb_group_json_audit:1";

#[derive(Debug)]
pub struct Samba {
    process: Process,
    scratch: Scratch,
    address: Ipv4Addr,
    ca_file: PathBuf,
    log_levels: &'static str,
    role: Role,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    /// The only controller of its domain, which speaks nothing but LDAP.
    Alone,
    InBranch,
}

impl Samba {
    /// The instance that the tests of one binary share. Starting it takes 10 to 40 seconds and requires root.
    pub fn shared() -> &'static Self {
        static SHARED: OnceLock<Samba> = OnceLock::new();
        SHARED.get_or_init(Self::start)
    }

    pub fn start() -> Self {
        Self::start_with(LOG_LEVELS, 0, Role::Alone)
    }

    /// Starts a faster controller, which does not log what [`Samba::binds`] needs. It accepts the previous password for
    /// the given number of minutes; the default of Samba and Windows is 60.
    pub fn start_quiet(former_password_minutes: u32) -> Self {
        Self::start_with("0", former_password_minutes, Role::Alone)
    }

    fn start_with(log_levels: &'static str, former_password_minutes: u32, role: Role) -> Self {
        packages::require(&PROGRAMS);
        let watch = Stopwatch::start();
        let scratch = Scratch::new("samba");
        let authority = Authority::new(&scratch.join("tls"));
        let identity = authority.server("server", &["dc1.example.test"]);
        // Samba refuses to start with a key that others could read.
        std::fs::set_permissions(&identity.key_file, PermissionsExt::from_mode(0o600)).expect("close the key file");
        let address = ports::free_loopback(&FIXED_PORTS);
        provision(&scratch, address, &authority, former_password_minutes);
        if role == Role::InBranch {
            branch::configure(&scratch, "server services = ldap cldap rpc s3fs winbindd");
        }
        let process = launch(&scratch, address, log_levels, role);
        watch.report("Samba provisioned and started");
        Self { process, scratch, address, ca_file: authority.ca_file, log_levels, role }
    }

    /// Stops the controller immediately.
    pub fn stop(&mut self) {
        self.process.kill();
    }

    /// Restarts the controller after [`Samba::stop`], keeping its data.
    pub fn start_again(&mut self) {
        self.process = launch(&self.scratch, self.address, self.log_levels, self.role);
    }

    pub fn process(&self) -> &Process {
        &self.process
    }

    pub fn endpoint(&self) -> Endpoint {
        self.at(LDAP_PORT)
    }

    pub fn ldaps(&self) -> Endpoint {
        self.at(LDAPS_PORT).secured(Security::Ldaps, &self.ca_file)
    }

    fn at(&self, port: u16) -> Endpoint {
        Endpoint { is_serial: true, ..Endpoint::tcp(SocketAddr::from((self.address, port))) }
    }

    pub fn start_tls(&self) -> Endpoint {
        self.endpoint().secured(Security::StartTls, &self.ca_file)
    }

    /// Returns a connection bound as the domain administrator. It uses TLS, because passwords can only be set over TLS.
    pub fn admin(&self) -> Connection {
        let mut connection = self.ldaps().connect();
        assert_eq!(connection.bind(ADMINISTRATOR, ADMINISTRATOR_PASSWORD), 0);
        connection
    }

    pub fn dn(account: &str) -> String {
        format!("CN={account},CN=Users,{DOMAIN}")
    }

    /// Adds a user with a password, and returns its DN.
    pub fn add_user(&self, account: &str, password: &str) -> String {
        self.add_user_with(account, password, &[])
    }

    /// Adds a user with further attributes.
    pub fn add_user_with(&self, account: &str, password: &str, more: &[(&str, &str)]) -> String {
        let dn = Self::dn(account);
        let password = unicode_password(password);
        let values: Vec<(&str, [&[u8]; 1])> = [
            ("objectClass", b"user".as_slice()),
            ("sAMAccountName", account.as_bytes()),
            ("userAccountControl", b"512"),
            ("unicodePwd", &password),
        ]
        .into_iter()
        .chain(more.iter().map(|&(attribute, value)| (attribute, value.as_bytes())))
        .map(|(attribute, value)| (attribute, [value]))
        .collect();
        let attributes: Vec<(&str, &[&[u8]])> = values.iter().map(|(name, values)| (*name, &values[..])).collect();
        let answer = self.admin().ask(&request::add(&dn, &attributes));
        assert_eq!(answer.code(), 0, "add {dn}: {answer:?}");
        dn
    }

    pub fn modify(&self, dn: &str, changes: &[(Change, &str, &[&[u8]])]) {
        let answer = self.admin().ask(&request::modify(dn, changes));
        assert_eq!(answer.code(), 0, "modify {dn}: {answer:?}");
    }

    pub fn unlock(&self, dn: &str) {
        self.modify(dn, &[(Change::Replace, "lockoutTime", &[b"0"])]);
    }

    /// Returns the `smb.conf` with which `samba-tool` works on this controller's database.
    pub fn configuration_file(&self) -> PathBuf {
        self.scratch.join("etc/smb.conf")
    }

    /// Writes an attribute that no LDAP client may write, bypassing the server's checks.
    pub fn write_past_the_rules(&self, dn: &str, attribute: &str, value: &str) {
        self.write_all_past_the_rules(&[dn.to_owned()], attribute, value);
    }

    pub fn write_all_past_the_rules(&self, dns: &[String], attribute: &str, value: &str) {
        let change = |dn| format!("dn: {dn}\nchangetype: modify\nreplace: {attribute}\n{attribute}: {value}\n\n");
        let file = self.scratch.write("change.ldif", dns.iter().map(change).collect::<String>());
        let partition = self.scratch.join("private/sam.ldb.d").join(format!("{}.ldb", DOMAIN.to_uppercase()));
        process::run(Command::new("/usr/bin/ldbmodify").arg("-H").arg(partition).arg(file));
    }

    /// Values of one attribute of an entry, read as the administrator.
    pub fn values(&self, dn: &str, attribute: &str) -> Vec<Vec<u8>> {
        self.admin().values(dn, attribute)
    }

    fn number(&self, dn: &str, attribute: &str) -> u64 {
        let values = self.values(dn, attribute);
        values.first().map_or(0, |value| String::from_utf8_lossy(value).parse().expect("a number"))
    }

    pub fn failures(&self, dn: &str) -> usize {
        usize::try_from(self.number(dn, "badPwdCount")).expect("a small number")
    }

    pub fn locked(&self, dn: &str) -> bool {
        self.number(dn, "lockoutTime") != 0
    }

    /// Returns the number of simple binds with exactly this spelling of the name in the authentication audit log.
    pub fn binds(&self, name: &str) -> usize {
        let accounts = self.process.log().lines().filter_map(simple_bind_account).collect::<Vec<_>>();
        accounts.iter().filter(|account| *account == name).count()
    }

    pub fn log(&self) -> String {
        self.process.log()
    }
}

fn launch(scratch: &Scratch, address: Ipv4Addr, log_levels: &str, role: Role) -> Process {
    let mut command = match role {
        Role::Alone => Command::new("/usr/sbin/samba"),
        Role::InBranch => branch::isolated(scratch, "/usr/sbin/samba"),
    };
    command.arg("-s").arg(scratch.join("etc/smb.conf"));
    command.args(["-i", "-M", "single", "-d", log_levels, "--debug-stdout"]);
    let mut process = Process::start("samba", &mut command, &scratch.join("log"));
    let endpoint = Endpoint::tcp(SocketAddr::from((address, LDAP_PORT)));
    process.wait_until("accepting binds", Duration::from_secs(60), || {
        endpoint.try_connect().is_ok_and(|mut connection| connection.bind(ADMINISTRATOR, ADMINISTRATOR_PASSWORD) == 0)
    });
    process
}

/// A password as `unicodePwd` takes it: quoted, in UTF-16 ([MS-ADTS] 3.1.1.3.1.5).
pub fn unicode_password(password: &str) -> Vec<u8> {
    format!("\"{password}\"").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

/// Returns the bind name if `line` reports a simple bind.
fn simple_bind_account(line: &str) -> Option<String> {
    let event: serde_json::Value = serde_json::from_str(line.trim()).ok()?;
    let authentication = &event["Authentication"];
    let simple = authentication["authDescription"].as_str()?.starts_with("simple bind");
    simple.then(|| authentication["clientAccount"].as_str().map(str::to_owned))?
}

fn provision(scratch: &Scratch, address: Ipv4Addr, authority: &Authority, former_password_minutes: u32) {
    process::run(
        Command::new("/usr/bin/samba-tool")
            .args(["domain", "provision", "--realm=EXAMPLE.TEST", "--domain=EXAMPLE", "--server-role=dc"])
            .args(["--dns-backend=NONE", "--host-name=dc1", "--option=server services=ldap"])
            .arg(format!("--adminpass={ADMINISTRATOR_PASSWORD}"))
            .arg(format!("--targetdir={}", scratch.path().display()))
            .arg(format!("--host-ip={address}"))
            .arg(format!("--option=interfaces={address}/8"))
            .arg("--option=bind interfaces only=yes"),
    );
    let file = scratch.join("etc/smb.conf");
    let provisioned = std::fs::read_to_string(&file).expect("read what the provision wrote");
    let directory = scratch.path().display();
    let ca_file = authority.ca_file.display();
    // The tests need simple binds in clear text. Everything that a domain controller writes goes into the test's
    // temporary folder.
    let global = format!(
        "[global]
    ldap server require strong auth = no
    old password allowed period = {former_password_minutes}
    tls enabled = yes
    tls cafile = {ca_file}
    tls certfile = {directory}/tls/server.crt
    tls keyfile = {directory}/tls/server.key
    pid directory = {directory}/run
    ncalrpc dir = {directory}/run/ncalrpc
    winbindd socket directory = {directory}/run/winbindd
    ntp signd socket directory = {directory}/run/ntp_signd
"
    );
    std::fs::create_dir(scratch.join("run")).expect("make the run directory");
    std::fs::write(&file, provisioned.replacen("[global]\n", &global, 1)).expect("write smb.conf");
    process::run(
        Command::new("/usr/bin/samba-tool")
            .args(["domain", "passwordsettings", "set", "--complexity=off", "--min-pwd-length=1", "--min-pwd-age=0"])
            .args(["--max-pwd-age=2", "--account-lockout-threshold=3", "--account-lockout-duration=60"])
            .args(["--reset-account-lockout-after=60", "-H"])
            .arg(scratch.join("private/sam.ldb"))
            .arg("-s")
            .arg(&file),
    );
}
