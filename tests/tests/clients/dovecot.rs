//! A mail server whose users log in with auth binds, one after the other on a single long-lived connection.

use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::process::Command;
use std::thread;
use std::time::Duration;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process::{self, Process};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::spray::{Login, Site};
use bindproxy_tests::wait::PATIENCE;
use bindproxy_tests::{packages, ports};

use crate::attempt::Attempt;
use crate::page::{Page, SERVICE_PASSWORD, caching_proxy, find_device};

const PHONE: &str = "10.1.2.3";

pub(crate) const INTRODUCTION: &str = "`/etc/dovecot/dovecot-ldap.conf.ext`";

pub(crate) struct Dovecot {
    process: Process,
    pub(crate) scratch: Scratch,
    pub(crate) imap_port: u16,
}

impl Dovecot {
    fn start(page: &Page, front: &Endpoint) -> Self {
        Self::configured(page, &page.settings(INTRODUCTION, front))
    }

    pub(crate) fn configured(page: &Page, settings: &str) -> Self {
        let scratch = Scratch::new("dovecot");
        let ldap = scratch.write("ldap.conf.ext", settings);
        Self::start_in(scratch, page, &format!("passdb {{\n  driver = ldap\n  args = {}\n}}", ldap.display()))
    }

    /// Starts Dovecot with further settings, which must include a `passdb`.
    pub(crate) fn start_in(scratch: Scratch, page: &Page, settings: &str) -> Self {
        std::fs::set_permissions(scratch.path(), PermissionsExt::from_mode(0o755)).expect("open the directory");
        let logging = page.block("`/etc/dovecot/conf.d/10-logging.conf`");
        let port = ports::free();
        let directory = scratch.path().display();
        let mut text = format!(
            "protocols = imap\nbase_dir = {directory}/run\nstate_dir = {directory}/state\nlisten = 127.0.0.1\n\
             log_path = /dev/stderr\nssl = no\ndisable_plaintext_auth = no\nauth_mechanisms = plain\n\
             auth_failure_delay = 0\n{logging}\nmail_location = maildir:{directory}/mail-%u\n\
             first_valid_uid = 0\n"
        );
        write!(
            text,
            "userdb {{\n  driver = static\n  args = uid=nobody gid=nogroup home={directory}\n}}\n\
             service imap-login {{\n  chroot =\n  inet_listener imap {{\n    port = {port}\n  }}\n  \
             inet_listener imaps {{\n    port = 0\n  }}\n}}\n\
             service anvil {{\n  chroot =\n  unix_listener anvil-auth-penalty {{\n    mode = 0\n  }}\n}}\n\
             service stats {{\n  chroot =\n}}\n{settings}\n"
        )
        .expect("write to a string");
        let file = scratch.write("dovecot.conf", text);
        let mut process = Process::start(
            "dovecot",
            Command::new("/usr/sbin/dovecot").arg("-F").arg("-c").arg(file),
            &scratch.join("log"),
        );
        let socket = scratch.join("run/auth-client");
        process.wait_until("its auth socket", Duration::from_secs(30), || socket.exists());
        Self { process, scratch, imap_port: port }
    }

    /// Returns what `doveadm` says about a login.
    pub(crate) fn try_login(&self, user: &str, password: &str) -> String {
        let (_, output) =
            process::outcome(Command::new("/usr/bin/doveadm").arg("-c").arg(self.scratch.join("dovecot.conf")).args([
                "auth",
                "test",
                "-x",
                &format!("rip={PHONE}"),
                user,
                password,
            ]));
        output
    }

    /// Returns whether the server reports that a login succeeds.
    fn login(&self, user: &str, password: &str) -> bool {
        let output = self.try_login(user, password);
        let (succeeded, failed) = (output.contains("auth succeeded"), output.contains("auth failed"));
        assert!(succeeded != failed, "{output}\n{}", self.process.log());
        succeeded
    }

    fn logins(&self, logins: &[Login]) -> Vec<bool> {
        let attempts: Vec<_> = logins.iter().map(|(user, password)| Attempt::new(PHONE, user, password)).collect();
        self.attempts(&attempts)
    }

    /// Sends all attempts at once in the protocol of Dovecot's login processes, and returns which succeeded.
    pub(crate) fn attempts(&self, attempts: &[Attempt]) -> Vec<bool> {
        let mut socket = UnixStream::connect(self.scratch.join("run/auth-client")).expect("its auth socket");
        socket.set_read_timeout(Some(PATIENCE)).expect("a time limit");
        let lines = BufReader::new(socket.try_clone().expect("a second handle")).lines();
        let answers = lines.map(|line| line.expect("an answer")).filter_map(|line| {
            let mut fields = line.split('\t');
            let word = fields.next().filter(|word| ["OK", "FAIL"].contains(word))?;
            assert!(!line.contains("temp"), "{line}\n{}", self.process.log());
            Some((fields.next()?.parse::<usize>().ok()?, word == "OK"))
        });
        write!(socket, "VERSION\t1\t2\nCPID\t{}\n", std::process::id()).expect("greet");
        for (id, attempt) in (1..).zip(attempts) {
            let address = &attempt.address;
            let plain = attempt.sasl_plain();
            let request =
                format!("AUTH\t{id}\tPLAIN\tservice=imap\trip={address}\tnologin\tno-penalty\tresp={plain}\n");
            socket.write_all(request.as_bytes()).expect("ask");
        }
        let mut told: Vec<_> = answers.take(attempts.len()).collect();
        told.sort_unstable();
        told.into_iter().map(|(_, is_in)| is_in).collect()
    }
}

pub(crate) fn require_packages() {
    packages::require(&["/usr/sbin/dovecot", "/usr/bin/doveadm", "/usr/lib/dovecot/modules/auth/libauthdb_ldap.so"]);
}

#[test]
fn password_spraying_locks_no_account_and_is_not_forwarded_for_accounts_that_never_logged_in() {
    require_packages();
    let site = Site::start(Settings::default());
    site.slapd.add_user("dovecot", SERVICE_PASSWORD);
    let configuration = Configuration::in_front_of(&site.slapd.endpoint()).section("directory", "");
    let proxy = configuration.section("softLockout", "reserve: 2").section("spraying", "mode: Refuse").start();
    proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
    let dovecot = Dovecot::start(&Page::read("dovecot.md"), &proxy.ldaps());
    site.work(|logins| dovecot.logins(logins));
    site.withstands(1, |logins| dovecot.logins(logins));
}

#[test]
fn a_stale_password_counts_once_and_searches_can_be_cached() {
    require_packages();
    let slapd = Slapd::shared();
    let page = Page::read("dovecot.md");
    slapd.add_user("dovecot", SERVICE_PASSWORD);
    let proxy = page.proxy(slapd);
    let dovecot = Dovecot::start(&page, &proxy.ldaps());
    let dn = slapd.add_user("mailuser", "right");
    assert!(dovecot.login("mailuser", "right"));
    for round in 0..2 {
        thread::scope(|scope| {
            let phones: Vec<_> = (0..4).map(|_| scope.spawn(|| dovecot.login("mailuser", "stale"))).collect();
            for phone in phones {
                assert!(!phone.join().expect("a phone's thread"));
            }
        });
        if round == 0 {
            assert_eq!(slapd.failures(&dn), 1);
        }
        assert!(dovecot.login("mailuser", "right"));
    }
    assert_eq!(slapd.binds(&dn), 4, "three logins and one failure in the directory's log");
    assert!(!slapd.locked(&dn));
    let found = find_device(&proxy, "mailuser", &dovecot.scratch.join("log"));
    assert!(found.contains(PHONE), "{found}");

    let proxy = caching_proxy("### Dovecot", slapd);
    let dovecot = Dovecot::start(&page, &proxy.ldaps());
    let dn = slapd.add_user("mailreader", "right");
    assert!((0..3).all(|_| dovecot.login("mailreader", "right")));
    assert_eq!((slapd.logged("(uid=mailreader)"), slapd.binds(&dn)), (1, 3));
}
