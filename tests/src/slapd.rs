//! OpenLDAP slapd with the ppolicy overlay.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::{Duration, SystemTime};

use crate::certificates::Authority;
use crate::ldap::{Connection, Endpoint, Security};
use crate::process::{self, Process};
use crate::proxy::with_file;
use crate::request::{self, Change};
use crate::scratch::Scratch;
pub use crate::slapd_tls::TlsOffer;
use crate::wait::Stopwatch;
use crate::{packages, ports};

pub const SUFFIX: &str = "dc=example,dc=org";
pub const PEOPLE: &str = "ou=people,dc=example,dc=org";
/// The root DN, which is exempt from the password policy.
pub const ADMIN: &str = "cn=admin,dc=example,dc=org";
pub const ADMIN_PASSWORD: &str = "admin-password";

/// The dynamic loader replaces `$LIB` with the library folder of the machine's architecture.
pub(crate) const FAKE_TIME: &str = "/usr/$LIB/faketime/libfaketimeMT.so.1";
const CONFIGURATION: &str = "slapd.conf";
const OPENSSL_CONFIGURATION: &str = "openssl.cnf";
const SASL: &str = "sasl2";
const PROGRAMS: [&str; 2] = ["/usr/sbin/slapd", "/usr/sbin/slapadd"];

/// What differs between the instances that suites need.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// `ppolicy_use_lockout`: a locked account shows in the password policy response.
    pub shows_lockout: bool,
    /// `ppolicy_send_netscape_controls`: an expired password shows to clients that ask for no password policy response.
    pub sends_netscape_controls: bool,
    /// `allow bind_v2`.
    pub allows_version_2: bool,
    /// `TLSVerifyClient demand`: no TLS without a certificate of the client.
    pub demands_certificates: bool,
    pub tls: TlsOffer,
    pub entries: String,
    /// Starts without any entry, as a replica that was rebuilt, until [`Slapd::fill`].
    pub is_empty: bool,
    /// Access rules in place of those that let everybody read everything.
    pub access: Vec<String>,
    /// Access rules that precede the one for `userPassword`.
    pub first_access: &'static [&'static str],
    /// Entries that match this filter cannot log in. slapd has no other way to disable an account.
    pub disabled: Option<&'static str>,
    /// How many seconds the server's clock runs ahead. Needs the package libfaketime.
    pub clock_lead: i32,
    /// Lines of `slapd.conf` that do not belong to the database.
    pub global: &'static str,
    /// Lines of `slapd.conf` after those of the database, such as further overlays or databases.
    pub after_database: String,
    /// The provider side of syncrepl (RFC 4533).
    pub provides_sync: bool,
    /// The overlay sssvlv: sorting and virtual list views. It keeps an unfinished view until the connection ends, with
    /// at most 5 views per connection and 8 in total.
    pub sorts: bool,
    /// Overrides the sssvlv overlay's total limit of 8 unfinished views.
    pub most_views: Option<u32>,
    /// The overlay otp: a one-time code follows the password of accounts that have a token.
    pub checks_codes: bool,
    /// Makes the server a replica that copies the accounts of this provider every few seconds.
    pub follows: Option<Endpoint>,
    /// `sync_use_subentry`: keeps the `contextCSN` of the replicated data in `cn=ldapsync`.
    pub has_sync_subentry: bool,
    /// `updateref`: answers a write with a referral to the provider.
    pub refers_writes: bool,
    /// `ppolicy_forward_updates`: only the provider records the failed binds.
    pub forwards_failures: bool,
    /// The socket at which `{SASL}` passwords are checked. Needs root.
    pub saslauthd: Option<PathBuf>,
    /// Listens on all addresses, for clients in other network namespaces.
    pub listens_everywhere: bool,
    /// Further names and addresses in the server's certificate, besides `localhost` and 127.0.0.1.
    pub names: Vec<String>,
    /// `updatedn`: takes writes only from [`ADMIN`], and answers those of others with 53.
    pub is_replica: bool,
    pub second_suffix: SecondSuffix,
    /// The overlay retcode: a search for [`SLOW_ENTRY`] keeps one of the server's 16 threads busy for 6 s.
    pub has_slow_entry: bool,
    /// Indexes besides those on `objectClass` and `uid`, as in `mail eq`.
    pub indexes: Vec<&'static str>,
    pub evidence: Evidence,
}

/// How a test finds out which requests the server received.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Evidence {
    #[default]
    Log,
    /// Only the operation counters of [`Slapd::operations`], for tests whose log would take a gigabyte.
    Counters,
}

/// A second database, `o=guests`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SecondSuffix {
    #[default]
    None,
    Empty,
    /// The second database contains [`GUEST`], whose password is `right`.
    Filled,
}

pub const GUEST: &str = "cn=guest,o=guests";
pub const SLOW_ENTRY: &str = "cn=slow,ou=reports,dc=example,dc=org";

#[derive(Debug)]
pub struct Slapd {
    process: Process,
    scratch: Scratch,
    address: SocketAddr,
    secure_address: SocketAddr,
    everywhere: bool,
    clock_lead: i32,
    evidence: Evidence,
    authority: Authority,
}

impl Slapd {
    /// The instance that the tests of one binary share. Each test uses users of its own.
    pub fn shared() -> &'static Self {
        static SHARED: OnceLock<Slapd> = OnceLock::new();
        SHARED.get_or_init(|| Self::start(&Settings::default()))
    }

    /// Starts an instance with an empty `ou=people`.
    pub fn start(settings: &Settings) -> Self {
        packages::require(&PROGRAMS);
        let watch = Stopwatch::start();
        let scratch = Scratch::new("slapd");
        let authority = Authority::new(&scratch.join("tls"));
        let names: Vec<&str> = settings.names.iter().map(String::as_str).collect();
        let _identity = authority.server("server", &names);
        std::fs::create_dir(scratch.join("db")).expect("make the database's directory");
        let configuration = scratch.write(CONFIGURATION, configuration(scratch.path(), settings));
        scratch.write(OPENSSL_CONFIGURATION, settings.tls.openssl_configuration());
        if let Some(socket) = &settings.saslauthd {
            std::fs::create_dir(scratch.join(SASL)).expect("make the directory for SASL");
            let options = format!("pwcheck_method: saslauthd\nsaslauthd_path: {}\n", socket.display());
            scratch.write(&format!("{SASL}/slapd.conf"), options);
        }
        if settings.second_suffix != SecondSuffix::None {
            std::fs::create_dir(scratch.join("guests")).expect("make the second database's directory");
        }
        if settings.second_suffix == SecondSuffix::Filled {
            let guests = scratch.write("guests.ldif", GUESTS);
            let mut add = Command::new("/usr/sbin/slapadd");
            process::run(add.args(["-q", "-b", "o=guests", "-f"]).arg(&configuration).arg("-l").arg(guests));
        }
        let seed = scratch.write("seed.ldif", format!("{SEED}\n{}", settings.entries));
        if !settings.is_empty {
            process::run(Command::new("/usr/sbin/slapadd").args(["-q", "-f"]).arg(&configuration).arg("-l").arg(seed));
        }

        let (address, secure_address) = (ports::free_address(), ports::free_address());
        let everywhere = settings.listens_everywhere;
        let clock_lead = settings.clock_lead;
        let evidence = settings.evidence;
        let process = launch(&scratch, [address, secure_address], everywhere, clock_lead, evidence);
        watch.report("slapd started");
        Self { process, scratch, address, secure_address, everywhere, clock_lead, evidence, authority }
    }

    /// Adds the initial entries, which an instance lacks if it was started empty.
    pub fn fill(&self) {
        let mut add = Command::new("ldapadd");
        add.args(["-x", "-H", &self.endpoint().url(), "-D", ADMIN, "-w", ADMIN_PASSWORD, "-e", "relax", "-f"]);
        process::run(add.arg(self.scratch.join("seed.ldif")));
    }

    /// Stops the server immediately, so that connections are refused.
    pub fn stop(&mut self) {
        self.process.kill();
    }

    /// Restarts the server after [`Slapd::stop`], with the same ports, data, and log file.
    pub fn start_again(&mut self) {
        self.process =
            launch(&self.scratch, [self.address, self.secure_address], self.everywhere, self.clock_lead, self.evidence);
    }

    /// Restarts the server without any entries, like a rebuilt replica.
    pub fn rebuild(&mut self) {
        self.stop();
        std::fs::rename(self.scratch.join("db"), self.scratch.join("former-db")).expect("put the database aside");
        std::fs::create_dir(self.scratch.join("db")).expect("make the database's directory");
        self.start_again();
    }

    /// Restarts the server with the database that it had before [`Slapd::rebuild`].
    pub fn restore(&mut self) {
        self.stop();
        std::fs::remove_dir_all(self.scratch.join("db")).expect("remove the database");
        std::fs::rename(self.scratch.join("former-db"), self.scratch.join("db")).expect("put the database back");
        self.start_again();
    }

    /// Restarts the server with other settings, keeping its entries.
    pub fn reconfigure(&mut self, settings: &Settings) {
        self.scratch.write(OPENSSL_CONFIGURATION, settings.tls.openssl_configuration());
        self.restart_with(&configuration(self.scratch.path(), settings));
    }

    /// Restarts the server with a different suffix and without any entries.
    pub fn change_suffix(&mut self, suffix: &str) {
        self.restart_with(&configuration(self.scratch.path(), &Settings::default()).replace(SUFFIX, suffix));
    }

    /// Restarts the server as a proxy for another server that is down. `global` is as in [`Settings`].
    pub fn lose_link(&mut self, global: &'static str) {
        let usual = configuration(self.scratch.path(), &Settings { global, ..Settings::default() });
        let (common, _) = usual.split_once("database mdb").expect("a database");
        let gone = ports::free_address();
        self.restart_with(&format!(
            "{common}moduleload back_ldap\ndatabase ldap\nsuffix {SUFFIX}\nuri ldap://{gone}\n"
        ));
    }

    fn restart_with(&mut self, configuration: &str) {
        self.stop();
        self.scratch.write(CONFIGURATION, configuration);
        self.start_again();
    }

    pub fn endpoint(&self) -> Endpoint {
        Endpoint::tcp(self.address)
    }

    pub fn ldaps(&self) -> Endpoint {
        Endpoint::tcp(self.secure_address).secured(Security::Ldaps, &self.authority.ca_file)
    }

    pub fn start_tls(&self) -> Endpoint {
        self.endpoint().secured(Security::StartTls, &self.authority.ca_file)
    }

    pub fn unix(&self) -> Endpoint {
        Endpoint::unix(&self.scratch.join("ldapi"))
    }

    /// The CA that signed the server's certificate. The server also trusts client certificates from this CA.
    pub fn authority(&self) -> &Authority {
        &self.authority
    }

    pub fn clock_lead(&self) -> i32 {
        self.clock_lead
    }

    /// The process, for stopping and continuing it.
    pub fn process(&self) -> &Process {
        &self.process
    }

    pub fn admin(&self) -> Connection {
        let mut connection = self.endpoint().connect();
        assert_eq!(connection.bind(ADMIN, ADMIN_PASSWORD), 0);
        connection
    }

    pub fn dn(uid: &str) -> String {
        format!("uid={uid},{PEOPLE}")
    }

    /// Adds a user with a password, and returns its DN.
    pub fn add_user(&self, uid: &str, password: &str) -> String {
        self.add_user_with(uid, password, &[])
    }

    /// Adds a user with further attributes, operational ones among them.
    pub fn add_user_with(&self, uid: &str, password: &str, more: &[(&str, &str)]) -> String {
        let dn = Self::dn(uid);
        let values: Vec<(&str, [&[u8]; 1])> =
            [("objectClass", "inetOrgPerson"), ("uid", uid), ("cn", uid), ("sn", uid), ("userPassword", password)]
                .iter()
                .chain(more)
                .map(|&(attribute, value)| (attribute, [value.as_bytes()]))
                .collect();
        let attributes: Vec<(&str, &[&[u8]])> = values.iter().map(|(name, values)| (*name, &values[..])).collect();
        let relax = request::control(request::RELAX, true, None);
        let answer = self.admin().ask_with(&request::add(&dn, &attributes), &[relax]);
        assert_eq!(answer.code(), 0, "add {dn}: {answer:?}");
        dn
    }

    pub fn modify(&self, dn: &str, changes: &[(Change, &str, &[&[u8]])]) {
        let relax = request::control(request::RELAX, true, None);
        let answer = self.admin().ask_with(&request::modify(dn, changes), &[relax]);
        assert_eq!(answer.code(), 0, "modify {dn}: {answer:?}");
    }

    pub fn unlock(&self, dn: &str) {
        self.modify(dn, &[(Change::Delete, "pwdAccountLockedTime", &[])]);
    }

    /// Values of one attribute of an entry, read as [`ADMIN`].
    pub fn values(&self, dn: &str, attribute: &str) -> Vec<Vec<u8>> {
        self.admin().values(dn, attribute)
    }

    /// Failed binds that the password policy recorded (it stops counting once the account is locked).
    pub fn failures(&self, dn: &str) -> usize {
        self.values(dn, "pwdFailureTime").len()
    }

    /// Returns whether the account is locked, and waits until the server enforces the lockout.
    ///
    /// slapd accepts the correct password if the lockout's timestamp is in a second that began only a few milliseconds
    /// ago. Apparently it compares that timestamp with the kernel's coarse clock, which still shows the second before.
    pub fn locked(&self, dn: &str) -> bool {
        const MAX_CLOCK_LAG: Duration = Duration::from_millis(50);
        let is_locked = !self.values(dn, "pwdAccountLockedTime").is_empty();
        if is_locked {
            let now = SystemTime::UNIX_EPOCH.elapsed().expect("a time after 1970");
            std::thread::sleep(MAX_CLOCK_LAG.saturating_sub(Duration::new(0, now.subsec_nanos())));
        }
        is_locked
    }

    /// Simple binds with this name that the server's log shows. `dn` must be written as slapd
    /// normalises it.
    pub fn binds(&self, dn: &str) -> usize {
        let line = format!(" BIND dn=\"{dn}\" method=128");
        self.process.log().lines().filter(|logged| logged.ends_with(&line)).count()
    }

    /// Returns how many of [`Self::binds`] got result code 49. Unlike [`Self::failures`], a success does not clear
    /// them.
    pub fn refused_binds(&self, dn: &str) -> usize {
        let (log, bind) = (self.log(), format!(" BIND dn=\"{dn}\" method=128"));
        let operations = log.lines().filter_map(|line| Some(line.strip_suffix(&bind)?.split_once("conn=")?.1));
        operations.filter(|operation| log.contains(&format!("conn={operation} RESULT tag=97 err=49 "))).count()
    }

    /// Returns how many operations of a kind, such as `Bind`, have begun. Needs [`Evidence::Counters`].
    pub fn operations(&self, kind: &str) -> u64 {
        let values =
            self.endpoint().connect().values(&format!("cn={kind},cn=Operations,cn=Monitor"), "monitorOpInitiated");
        String::from_utf8_lossy(&values[0]).parse().expect("a number")
    }

    /// How many lines of the log contain `text`.
    pub fn logged(&self, text: &str) -> usize {
        self.process.log().lines().filter(|line| line.contains(text)).count()
    }

    pub fn log(&self) -> String {
        self.process.log()
    }

    /// Returns how many connections are open according to the log, and the most that ever were.
    pub fn connections(&self) -> Connections {
        let mut count = Connections { open: 0, peak: 0 };
        for line in self.log().lines() {
            if line.contains(" ACCEPT from ") {
                count.open += 1;
                count.peak = count.peak.max(count.open);
            } else if line.contains(" fd=") && line.contains(" closed") {
                count.open -= 1;
            }
        }
        count
    }
}

/// The counts are signed, because slapd may log the end of a short connection before its beginning.
#[derive(Clone, Copy, Debug)]
pub struct Connections {
    pub open: isize,
    pub peak: isize,
}

/// Returns [`Settings::entries`] for `count` people with the title `listed`, whose names are not in sorted order.
pub fn listed_people(count: usize, photo_bytes: usize) -> String {
    let photo = if photo_bytes == 0 { String::new() } else { format!("jpegPhoto: {}\n", "x".repeat(photo_bytes)) };
    let person = |number| {
        let (dn, name) = (Slapd::dn(&format!("listed-{number}")), number * 7_919 % count);
        format!("dn: {dn}\nobjectClass: inetOrgPerson\ncn: {name:06}\nsn: {number}\ntitle: listed\n{photo}\n")
    };
    (0..count).map(person).collect()
}

fn launch(
    scratch: &Scratch,
    [address, secure_address]: [SocketAddr; 2],
    everywhere: bool,
    clock_lead: i32,
    evidence: Evidence,
) -> Process {
    let [plain, secure] = [address, secure_address]
        .map(|address| if everywhere { SocketAddr::from(([0, 0, 0, 0], address.port())) } else { address });
    let unix = Endpoint::unix(&scratch.join("ldapi")).url();
    let mut command = Command::new("/usr/sbin/slapd");
    command.arg("-f").arg(scratch.join(CONFIGURATION));
    command.arg("-h").arg(format!("ldap://{plain} ldaps://{secure} {unix}"));
    command.args(["-d", if evidence == Evidence::Log { "256" } else { "none" }]);
    command.env("OPENSSL_CONF", scratch.join(OPENSSL_CONFIGURATION));
    if clock_lead != 0 {
        command.env("LD_PRELOAD", FAKE_TIME).env("FAKETIME", format!("{clock_lead:+}"));
    }
    // Debian's slapd looks for the options of SASL in a fixed place.
    if scratch.join(SASL).exists() {
        command = with_file(&command, &scratch.join(SASL), "/etc/ldap/sasl2");
    }
    let mut process = Process::start("slapd", &mut command, &scratch.join("log"));
    let endpoint = Endpoint::tcp(address);
    process.wait_until("accepting connections", Duration::from_secs(30), || endpoint.try_connect().is_ok());
    process
}

fn configuration(directory: &Path, settings: &Settings) -> String {
    let directory = directory.display();
    let lockout = if settings.shows_lockout { "ppolicy_use_lockout" } else { "" };
    let netscape = if settings.sends_netscape_controls { "ppolicy_send_netscape_controls true" } else { "" };
    let certificates = if settings.demands_certificates { "demand" } else { "try" };
    let cipher_suites = settings.tls.directive();
    let sync_module = if settings.provides_sync { "moduleload syncprov" } else { "" };
    let sync = if settings.provides_sync { "overlay syncprov" } else { "" };
    let sync_subentry = if settings.has_sync_subentry { "sync_use_subentry true" } else { "" };
    let sort_module = if settings.sorts { "moduleload sssvlv" } else { "" };
    let sort = if settings.sorts { "overlay sssvlv" } else { "" };
    let code_module = if settings.checks_codes { "moduleload otp" } else { "" };
    let codes = if settings.checks_codes { "overlay otp" } else { "" };
    let most_views = settings.most_views.map_or(String::new(), |most| format!("sssvlv-max {most}"));
    let provider = settings.follows.as_ref().map_or(String::new(), |provider| {
        format!(
            "syncrepl rid=1 provider={} type=refreshOnly interval=00:00:00:05 retry=\"1 +\" searchbase={PEOPLE}
  bindmethod=simple binddn={ADMIN} credentials={ADMIN_PASSWORD}",
            provider.url()
        )
    });
    let (chain, forwarding) = match settings.follows.as_ref().filter(|_| settings.forwards_failures).map(Endpoint::url)
    {
        None => (
            String::new(),
            settings
                .follows
                .as_ref()
                .filter(|_| settings.refers_writes)
                .map_or(String::new(), |provider| format!("updateref {}", provider.url())),
        ),
        Some(url) => (
            format!(
                "moduleload back_ldap\noverlay chain\nchain-uri {url}
chain-idassert-bind bindmethod=simple binddn={ADMIN} credentials={ADMIN_PASSWORD} mode=none"
            ),
            format!("updateref {url}\nppolicy_forward_updates"),
        ),
    };
    let access = if settings.access.is_empty() {
        format!("access to dn.subtree=ou=scratch,{SUFFIX} by users write by * read\naccess to * by * read")
    } else {
        settings.access.iter().map(|rule| format!("access {rule}\n")).collect()
    };
    let first_access: String = settings.first_access.iter().map(|rule| format!("access {rule}\n")).collect();
    let global = settings.global;
    let after_database = &settings.after_database;
    let replica = if settings.is_replica { format!("updatedn {ADMIN}") } else { String::new() };
    let slow_module = if settings.has_slow_entry { "moduleload retcode" } else { "" };
    let slow_entry = if settings.has_slow_entry {
        format!("overlay retcode\nretcode-parent ou=reports,{SUFFIX}\nretcode-item cn=slow 0 op=search sleeptime=6")
    } else {
        String::new()
    };
    let second_database = match settings.second_suffix {
        SecondSuffix::None => String::new(),
        SecondSuffix::Empty | SecondSuffix::Filled => {
            format!("database mdb\nsuffix o=guests\ndirectory {directory}/guests")
        }
    };
    let disabled =
        settings.disabled.map_or(String::new(), |it| format!("access to filter={it} attrs=userPassword by * none"));
    let indexes: String = settings.indexes.iter().map(|index| format!("index {index}\n")).collect();
    let (log_level, monitor) = match settings.evidence {
        Evidence::Log => ("", ""),
        Evidence::Counters => ("loglevel 0", "database monitor"),
    };
    let version_2 = if settings.allows_version_2 { "allow bind_v2" } else { "" };
    format!(
        "modulepath /usr/lib/ldap
moduleload back_mdb
moduleload ppolicy
{sync_module}
{sort_module}
{code_module}
{slow_module}
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
include /etc/ldap/schema/nis.schema
pidfile {directory}/slapd.pid
TLSCACertificateFile {directory}/tls/ca.crt
TLSCertificateFile {directory}/tls/server.crt
TLSCertificateKeyFile {directory}/tls/server.key
TLSVerifyClient {certificates}
{cipher_suites}
sasl-secprops none
sizelimit unlimited
{log_level}
{version_2}
{global}
authz-regexp uid=([^,]*),cn=[^,]*,cn=auth uid=$1,{PEOPLE}
{chain}
database mdb
suffix {SUFFIX}
rootdn {ADMIN}
rootpw {ADMIN_PASSWORD}
directory {directory}/db
maxsize 1073741824
dbnosync
{sync_subentry}
{replica}
index objectClass,uid eq
{indexes}
{disabled}
{first_access}
access to attrs=userPassword by self write by anonymous auth by * none
{access}
overlay ppolicy
ppolicy_default cn=default,ou=policies,{SUFFIX}
{lockout}
{netscape}
{sync}
{sort}
{most_views}
{codes}
{provider}
{forwarding}
{slow_entry}
{after_database}
{second_database}
{monitor}
"
    )
}

const GUESTS: &str = "dn: o=guests
objectClass: organization

dn: cn=guest,o=guests
objectClass: person
sn: guest
userPassword: right
";

const SEED: &str = "dn: dc=example,dc=org
objectClass: dcObject
objectClass: organization
dc: example
o: Example

dn: ou=people,dc=example,dc=org
objectClass: organizationalUnit
ou: people

dn: ou=scratch,dc=example,dc=org
objectClass: organizationalUnit
ou: scratch

dn: ou=policies,dc=example,dc=org
objectClass: organizationalUnit
ou: policies

dn: cn=default,ou=policies,dc=example,dc=org
objectClass: device
objectClass: pwdPolicy
cn: default
pwdAttribute: userPassword
pwdLockout: TRUE
pwdMaxFailure: 3
pwdLockoutDuration: 0
pwdFailureCountInterval: 0
pwdMaxAge: 31536000
pwdMustChange: TRUE
pwdAllowUserChange: TRUE
pwdGraceAuthnLimit: 0
";
