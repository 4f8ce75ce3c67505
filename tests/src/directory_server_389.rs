//! Runs 389 Directory Server, without systemd and in its own temporary folder.

use std::net::SocketAddr;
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
use crate::wait::{self, PATIENCE, Stopwatch};
use crate::{packages, ports};

pub const PEOPLE: &str = "ou=people,dc=example,dc=org";
/// The root DN; it stands outside the password policy.
pub const MANAGER: &str = "cn=Directory Manager";
pub const MANAGER_PASSWORD: &str = "manager-password";

const PROGRAMS: [&str; 2] = ["/usr/sbin/ns-slapd", "/usr/sbin/dscreate"];

/// A shell script that builds an instance below the folder `$1` with the ports `$2` and `$3` (TLS), and a certificate
/// if `$4`.
///
/// `dscreate` supports only the prefix `/usr`, and asks systemd to start the instance. A private copy of its templates,
/// with every path moved below our own prefix, avoids both. The password policy goes into the template. Setting it
/// later would need one more connection, and would leave the access log buffered until then.
const CREATE: &str = r#"set -eu
here=$1 port=$2 secure=$3 prefix=$1/root
umask 022
mkdir -p "$prefix/share" "$prefix/etc/dirsrv" "$prefix/tmp" "$prefix/var/run"
cp -r /usr/share/dirsrv "$prefix/share/"
cp -r /etc/dirsrv/config /etc/dirsrv/schema "$prefix/etc/dirsrv/"
sed -i -e "s, = /\(etc\|var\|run\|dev/shm\|tmp\), = $prefix/\1,; s,^prefix = .*,prefix = $prefix," \
    -e "s,^with_systemd = .*,with_systemd = 0,; s,^user = .*,user = $(id -un),; s,^group = .*,group = $(id -gn)," \
    -e "s,^inst_dir = .*,inst_dir = $prefix/lib/slapd-{instance_name},; s,^data_dir = .*,data_dir = $prefix/share," \
    -e "s,^system_schema_dir = .*,system_schema_dir = $prefix/share/dirsrv/schema," \
    "$prefix/share/dirsrv/inf/defaults.inf"
sed -i "s/^nsslapd-port: .*/&\
\nnsslapd-listenhost: 127.0.0.1\nnsslapd-securelistenhost: 127.0.0.1\nnsslapd-accesslog-logbuffering: off\
\npasswordLockout: on\npasswordMaxFailure: 3\npasswordLockoutDuration: 3600\npasswordResetFailureCount: 3600\
\npasswordUnlock: on\npasswordExp: on\npasswordMaxAge: 31536000\npasswordTrackUpdateTime: on/" \
    "$prefix/share/dirsrv/data/template-dse.ldif"
# A client certificate is the login of the entry whose cn is the certificate's.
printf '\ndefault:DNComps\ndefault:FilterComps cn\n' >>"$prefix/etc/dirsrv/config/certmap.conf"
cat >"$here/ds.inf" <<END
[general]
config_version = 2
full_machine_name = localhost.localdomain
strict_host_checking = False
systemd = False
selinux = False
[slapd]
instance_name = tests
root_dn = cn=Directory Manager
root_password = manager-password
port = $port
secure_port = $secure
self_sign_cert = $4
[backend-userroot]
suffix = dc=example,dc=org
create_suffix_entry = True
END
export PREFIX="$prefix" INSTALL_PREFIX="$prefix"
exec dscreate from-file "$here/ds.inf"
"#;

/// A running 389 DS.
#[derive(Debug)]
pub struct DirectoryServer389 {
    scratch: Scratch,
    /// The process group of `dscreate`. That program has ended, but the server that it started stays in the group.
    group: Process,
    address: SocketAddr,
    secure_address: SocketAddr,
}

impl DirectoryServer389 {
    /// The instance that the tests of one binary share. Starting it takes 10 to 25 seconds.
    pub fn shared() -> &'static Self {
        static SHARED: OnceLock<DirectoryServer389> = OnceLock::new();
        SHARED.get_or_init(Self::start)
    }

    pub fn start() -> Self {
        Self::create(true)
    }

    /// Starts without TLS, which saves the seconds that `dscreate` takes for two RSA keys.
    pub fn start_without_tls() -> Self {
        Self::create(false)
    }

    fn create(has_tls: bool) -> Self {
        packages::require(&PROGRAMS);
        let watch = Stopwatch::start();
        let scratch = Scratch::new("389");
        // The server runs as `dirsrv`, which must be able to reach and to write its folder.
        std::fs::set_permissions(scratch.path(), PermissionsExt::from_mode(0o755)).expect("open the directory");
        process::run(Command::new("chown").arg("dirsrv:dirsrv").arg(scratch.path()));
        let (address, secure_address) = (ports::free_address(), ports::free_address());
        let mut creation = Process::start(
            "dscreate",
            Command::new("setpriv")
                .args(["--reuid", "dirsrv", "--regid", "dirsrv", "--clear-groups", "sh", "-c", CREATE, "sh"])
                .arg(scratch.path())
                .args([address.port().to_string(), secure_address.port().to_string(), has_tls.to_string()]),
            &scratch.join("dscreate.log"),
        );
        let status = creation.wait(Duration::from_secs(180));
        assert!(status.success(), "dscreate: {}\n{}", Process::describe(status), creation.log());
        let server = Self { scratch, group: creation, address, secure_address };
        // The default password storage scheme makes every bind slow on purpose.
        for (attribute, value) in [
            ("passwordStorageScheme", "SSHA512"),
            ("nsslapd-rootpwstoragescheme", "SSHA512"),
            ("nsslapd-rootpw", MANAGER_PASSWORD),
        ] {
            server.modify("cn=config", &[(Change::Replace, attribute, &[value.as_bytes()])]);
        }
        let add = request::add(
            PEOPLE,
            &[("objectClass", &[b"organizationalUnit"]), ("ou", &[b"people"]), ("aci", &[SELF_WRITE.as_bytes()])],
        );
        let answer = server.admin().ask(&add);
        assert_eq!(answer.code(), 0, "add {PEOPLE}: {answer:?}");
        watch.report("389 DS created and started");
        server
    }

    /// Turns the access log off, so that [`DirectoryServer389::binds`] counts nothing any more.
    ///
    /// The server syncs each line of an unbuffered log to the disk, and all its clients wait for that in turn. With
    /// dozens of proxies and a busy disk, a single search then takes seconds.
    pub fn turn_access_log_off(&self) {
        self.modify("cn=config", &[(Change::Replace, "nsslapd-accesslog-logging-enabled", &[b"off"])]);
    }

    /// Kills the server.
    pub fn stop(&mut self) {
        self.group.kill();
        wait::until_true("the end of 389 DS", PATIENCE, || self.endpoint().try_connect().is_err());
    }

    /// Restarts the server after [`DirectoryServer389::stop`], on the same ports and with the same data.
    pub fn start_again(&mut self) {
        let root = self.scratch.join("root");
        // Remove the lock file. Otherwise the server would mistake the killed process for a running one until init has
        // reaped it.
        std::fs::remove_dir_all(root.join("run/lock/dirsrv/slapd-tests/server")).expect("remove the lock");
        self.group = Process::start(
            "ns-slapd",
            Command::new("setpriv")
                .args(["--reuid", "dirsrv", "--regid", "dirsrv", "--clear-groups", PROGRAMS[0], "-d", "0", "-D"])
                .arg(root.join("etc/dirsrv/slapd-tests")),
            &self.scratch.join("log"),
        );
        let endpoint = self.endpoint();
        self.group.wait_until("accepting binds", Duration::from_secs(180), || {
            endpoint.try_connect().is_ok_and(|mut connection| connection.bind(MANAGER, MANAGER_PASSWORD) == 0)
        });
    }

    /// Returns the process, so that a test can freeze it. It is the server's own process only after
    /// [`DirectoryServer389::start_again`].
    pub fn process(&self) -> &Process {
        &self.group
    }

    pub fn endpoint(&self) -> Endpoint {
        Endpoint::tcp(self.address)
    }

    /// LDAPS; the certificate is one that the server made, for `localhost.localdomain`.
    pub fn ldaps(&self) -> Endpoint {
        self.named(Endpoint::tcp(self.secure_address).secured(Security::Ldaps, &self.ca_file()))
    }

    pub fn start_tls(&self) -> Endpoint {
        self.named(self.endpoint().secured(Security::StartTls, &self.ca_file()))
    }

    /// Makes the server log a client in during the TLS handshake, if `authority` signed its certificate. The client
    /// becomes the entry with the same cn.
    pub fn trust_clients_of(&self, authority: &Authority) {
        let database = self.scratch.join("root/etc/dirsrv/slapd-tests");
        // Copy the certificate, because the server's Unix user cannot read the CA's folder.
        let certificate = database.join("clients-ca.pem");
        std::fs::copy(&authority.ca_file, &certificate).expect("copy the authority's certificate");
        process::run(
            Command::new("setpriv")
                .args(["--reuid", "dirsrv", "--regid", "dirsrv", "--clear-groups", "certutil", "-A", "-i"])
                .arg(certificate)
                .args(["-n", "tests", "-t", "CT,,", "-d"])
                .arg(format!("sql:{}", database.display()))
                .arg("-f")
                .arg(database.join("pwdfile.txt")),
        );
    }

    fn named(&self, endpoint: Endpoint) -> Endpoint {
        Endpoint { server_name: "localhost.localdomain".to_owned(), ..endpoint }
    }

    fn ca_file(&self) -> PathBuf {
        self.scratch.join("root/etc/dirsrv/slapd-tests/ca.crt")
    }

    pub fn admin(&self) -> Connection {
        let mut connection = self.endpoint().connect();
        assert_eq!(connection.bind(MANAGER, MANAGER_PASSWORD), 0);
        connection
    }

    pub fn dn(uid: &str) -> String {
        format!("uid={uid},{PEOPLE}")
    }

    /// Adds a user with a password, and returns its DN.
    pub fn add_user(&self, uid: &str, password: &str) -> String {
        let dn = Self::dn(uid);
        let name = uid.as_bytes();
        let add = request::add(
            &dn,
            &[
                ("objectClass", &[b"inetOrgPerson"]),
                ("uid", &[name]),
                ("cn", &[name]),
                ("sn", &[name]),
                ("userPassword", &[password.as_bytes()]),
            ],
        );
        let answer = self.admin().ask(&add);
        assert_eq!(answer.code(), 0, "add {dn}: {answer:?}");
        dn
    }

    pub fn modify(&self, dn: &str, changes: &[(Change, &str, &[&[u8]])]) {
        let answer = self.admin().ask(&request::modify(dn, changes));
        assert_eq!(answer.code(), 0, "modify {dn}: {answer:?}");
    }

    pub fn unlock(&self, dn: &str) {
        self.modify(dn, &[(Change::Delete, "accountUnlockTime", &[])]);
        self.modify(dn, &[(Change::Delete, "passwordRetryCount", &[])]);
    }

    /// Values of one attribute of an entry, read as [`MANAGER`].
    pub fn values(&self, dn: &str, attribute: &str) -> Vec<Vec<u8>> {
        self.admin().values(dn, attribute)
    }

    pub fn failures(&self, dn: &str) -> usize {
        let values = self.values(dn, "passwordRetryCount");
        values.first().map_or(0, |value| String::from_utf8_lossy(value).parse().expect("a number"))
    }

    pub fn locked(&self, dn: &str) -> bool {
        !self.values(dn, "accountUnlockTime").is_empty()
    }

    /// Simple binds with this name that the access log shows.
    pub fn binds(&self, dn: &str) -> usize {
        let part = format!(" BIND dn=\"{dn}\" method=128");
        self.log().lines().filter(|line| line.contains(&part)).count()
    }

    pub fn log(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(self.access_log()).expect("read the access log")).into_owned()
    }

    pub fn access_log(&self) -> PathBuf {
        self.scratch.join("root/var/log/dirsrv/slapd-tests/access")
    }
}

const SELF_WRITE: &str = "(targetattr=\"userPassword\")(version 3.0; acl \"own password\"; allow (write) \
                          userdn=\"ldap:///self\";)";
