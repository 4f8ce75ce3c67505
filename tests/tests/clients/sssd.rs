//! Logins on a Linux machine by PAM. The paths of sssd cannot be changed, so it runs in a mount namespace in which they
//! lead to a temporary directory.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixDatagram;
use std::process::Command;
use std::thread;
use std::time::Duration;

use bindproxy_tests::group::{GROUPS, Group};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process::{self, Process};
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::{packages, wait};

use crate::page::{Page, SERVICE_PASSWORD, caching_proxy, find_device};

/// The machine that the user comes from.
const DESK: &str = "10.1.2.3";

const START: &str = r#"
set -e
cd "$0"
mkdir -p lib/db lib/mc lib/pipes/private lib/pubconf/krb5.include.d log run
chmod 700 lib/pipes/private
for device in null urandom; do
  touch dev/$device
  mount --bind /dev/$device dev/$device
done
mount --bind lib /var/lib/sss
mount --bind log /var/log/sssd
mount --bind etc /etc/sssd
mount --bind pam.d /etc/pam.d
mount --bind run /run
mount --rbind dev /dev
exec /usr/sbin/sssd --interactive --logger=stderr
"#;

pub(crate) const INTRODUCTION: &str = "`/etc/sssd/sssd.conf`";

pub(crate) struct Sssd {
    process: Process,
    scratch: Scratch,
    /// What programs in the namespace know as `/dev/log`.
    syslog: UnixDatagram,
}

impl Sssd {
    fn start(page: &Page, front: &Endpoint, more: &str) -> Self {
        Self::configured(&(page.settings(INTRODUCTION, front) + "\n" + more))
    }

    pub(crate) fn configured(settings: &str) -> Self {
        let scratch = Scratch::new("sssd");
        let settings = scratch.write("etc/sssd.conf", settings);
        std::fs::set_permissions(settings, PermissionsExt::from_mode(0o600)).expect("hide the password");
        scratch.write("pam.d/login", "auth required pam_sss.so\npassword required pam_sss.so\n");
        std::fs::create_dir(scratch.join("dev")).expect("make a directory");
        let syslog = UnixDatagram::bind(scratch.join("dev/log")).expect("listen on a socket");
        syslog.set_nonblocking(true).expect("change the socket");
        let mut process = Process::start(
            "sssd (needs root)",
            Command::new("unshare").args(["--mount", "sh", "-c", START]).arg(scratch.path()),
            &scratch.join("output"),
        );
        let socket = scratch.join("lib/pipes/private/pam");
        process.wait_until("its socket for PAM", Duration::from_secs(30), || socket.exists());
        Self { process, scratch, syslog }
    }

    /// Returns true if this user may log in.
    pub(crate) fn login(&self, user: &str, password: &str) -> bool {
        self.pam(user, password, "authenticate")
    }

    /// Returns true if the PAM operations succeed. `input` has one line for each prompt.
    fn pam(&self, user: &str, input: &str, operations: &str) -> bool {
        let mut command = Command::new("nsenter");
        command.arg("--mount").arg(format!("--target={}", self.process.id()));
        command.args(["sh", "-c", "echo \"$1\" | pamtester -I rhost=\"$2\" login \"$0\" $3"]);
        command.args([user, input, DESK, operations]);
        thread::scope(|scope| {
            let login = scope.spawn(|| process::outcome(&mut command).0.success());
            // Read the syslog socket during the login. Its queue is short, and a full queue would block the login.
            while !login.is_finished() {
                self.copy_syslog();
                thread::sleep(Duration::from_millis(20));
            }
            self.copy_syslog();
            login.join().expect("the thread of a login")
        })
    }

    fn copy_syslog(&self) {
        let mut log = OpenOptions::new().create(true).append(true).open(self.scratch.join("auth.log")).expect("a log");
        let mut message = [0; 4096];
        while let Ok(length) = self.syslog.recv(&mut message) {
            log.write_all(&message[..length]).and_then(|()| log.write_all(b"\n")).expect("write to the log");
        }
    }
}

pub(crate) fn require_packages() {
    packages::require(&["/usr/sbin/sssd", "/usr/share/doc/sssd-ldap", "/usr/bin/pamtester"]);
}

/// Adds `unixuser`, whose password is `right`.
pub(crate) fn add_unix_user(slapd: &Slapd) -> String {
    let dn = slapd.add_user("unixuser", "right");
    slapd.modify(
        &dn,
        &[
            (Change::Add, "objectClass", &[b"posixAccount"]),
            (Change::Add, "uidNumber", &[b"5001"]),
            (Change::Add, "gidNumber", &[b"5001"]),
            (Change::Add, "homeDirectory", &[b"/"]),
        ],
    );
    dn
}

#[test]
fn a_stale_password_counts_once_and_searches_can_be_cached() {
    require_packages();
    let slapd = Slapd::shared();
    let page = Page::read("sssd.md");
    slapd.add_user("sssd", SERVICE_PASSWORD);
    let dn = add_unix_user(slapd);
    let proxy = page.proxy(slapd);
    let sssd = Sssd::start(&page, &proxy.ldaps(), "");
    wait::until_true("the first login", Duration::from_secs(30), || sssd.login("unixuser", "right"));
    let before = slapd.binds(&dn);
    for _ in 0..6 {
        assert!(!sssd.login("unixuser", "stale"));
    }
    assert_eq!(slapd.failures(&dn), 1);
    assert!(sssd.login("unixuser", "right"));
    assert_eq!(slapd.binds(&dn) - before, 2);
    let found = find_device(&proxy, "unixuser", &sssd.scratch.join("auth.log"));
    assert!(found.contains(&format!("rhost={DESK}")), "{found}");

    let group = Group::add(slapd, "unixgroup");
    assert_eq!(slapd.admin().ask(&group.joining("unixuser")).code(), 0);
    let proxy = caching_proxy("### sssd", slapd);
    let [first, second] = [(); 2].map(|()| {
        let before = slapd.logged("=unixuser)");
        let machine = Sssd::start(&page, &proxy.ldaps(), &format!("ldap_group_search_base = {GROUPS}"));
        wait::until_true("a login", Duration::from_secs(30), || machine.login("unixuser", "right"));
        slapd.logged("=unixuser)") - before
    });
    assert!(first >= 2 && second == 0, "searches for the user and the groups: {first}, then {second}");
}

#[test]
fn a_user_can_change_an_expired_password() {
    require_packages();
    let slapd = Slapd::start(&Settings::default());
    let page = Page::read("sssd.md");
    slapd.add_user("sssd", SERVICE_PASSWORD);
    let dn = add_unix_user(&slapd);
    let proxy = page.proxy(&slapd);
    let sssd = Sssd::start(&page, &proxy.ldaps(), "");
    wait::until_true("the first login", Duration::from_secs(30), || sssd.login("unixuser", "right"));
    slapd.modify(&dn, &[(Change::Replace, "pwdChangedTime", &[b"20200101000000Z"])]);
    // pam_sss asks root for the current password only after a login that has found it expired.
    assert!(sssd.pam("unixuser", "right\nright\nthe new one\nthe new one", "authenticate chauthtok"));
    assert_eq!(login(&slapd.endpoint(), &dn, "the new one"), 0);
    assert!(sssd.login("unixuser", "the new one"));
}
