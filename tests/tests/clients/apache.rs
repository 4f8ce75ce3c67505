//! A web server with basic authentication: every request binds as the service account, searches, and
//! binds as the user, eight at a time.

use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use std::thread;
use std::time::Duration;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process::{self, Process};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::CONNECTIONS;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{packages, ports};

use crate::page::{Page, SERVICE_PASSWORD, caching_proxy, find_device};

const REQUESTS: usize = 16;

pub(crate) const INTRODUCTION: &str = "`/etc/apache2/conf-available/company-login.conf`";

pub(crate) struct Apache {
    _process: Process,
    scratch: Scratch,
    port: u16,
}

impl Apache {
    fn start(page: &Page, front: &Endpoint, more: &str) -> Self {
        let mut login = page.settings(INTRODUCTION, front);
        if front.url().starts_with("ldap://") {
            login = login.replace("?uid\"", "?uid\" STARTTLS");
        }
        Self::configured(&login, more)
    }

    pub(crate) fn configured(login: &str, more: &str) -> Self {
        let scratch = Scratch::new("apache");
        std::fs::set_permissions(scratch.path(), PermissionsExt::from_mode(0o755)).expect("open the directory");
        scratch.write("htdocs/index.html", "welcome\n");
        let port = ports::free();
        let directory = scratch.path().display();
        let modules: String =
            ["mpm_event", "authn_core", "auth_basic", "authz_core", "authz_user", "ldap", "authnz_ldap"]
                .iter()
                .map(|name| format!("LoadModule {name}_module /usr/lib/apache2/modules/mod_{name}.so\n"))
                .collect();
        let file = scratch.write(
            "httpd.conf",
            format!(
                "ServerRoot {directory}\nListen 127.0.0.1:{port}\nPidFile {directory}/pid\nMutex pthread default\n\
                 DefaultRuntimeDir {directory}\nErrorLog /dev/stderr\nServerName localhost\n\
                 User www-data\nGroup www-data\n{modules}DocumentRoot {directory}/htdocs\n{login}\n{more}\n"
            ),
        );
        let mut process = Process::start(
            "apache2",
            Command::new("/usr/sbin/apache2").arg("-DFOREGROUND").arg("-f").arg(file),
            &scratch.join("log"),
        );
        process.wait_until("accepting connections", Duration::from_secs(30), || {
            std::net::TcpStream::connect(("127.0.0.1", port)).is_ok()
        });
        Self { _process: process, scratch, port }
    }

    /// The status of a request as this user.
    pub(crate) fn get(&self, user: &str, password: &str) -> String {
        process::run(
            Command::new("curl")
                .args(["-s", "-o", "/dev/null", "-w", "%{http_code}", "-u"])
                .arg(format!("{user}:{password}"))
                .arg(format!("http://127.0.0.1:{}/index.html", self.port)),
        )
    }
}

#[test]
fn a_stale_password_counts_once_and_searches_can_be_cached() {
    packages::require(&["/usr/sbin/apache2", "/usr/lib/apache2/modules/mod_authnz_ldap.so", "/usr/bin/curl"]);
    let slapd = Slapd::shared();
    let page = Page::read("apache.md");
    slapd.add_user("apache", SERVICE_PASSWORD);
    let proxy = page.proxy(slapd);
    let apache = Apache::start(&page, &proxy.ldaps(), "");
    let dn = slapd.add_user("webuser", "right");
    thread::scope(|scope| {
        let browsers: Vec<_> = (0..CONNECTIONS)
            .map(|_| {
                scope.spawn(|| (0..REQUESTS / CONNECTIONS).map(|_| apache.get("webuser", "stale")).collect::<Vec<_>>())
            })
            .collect();
        for browser in browsers {
            assert_eq!(browser.join().expect("a browser's thread"), ["401"; REQUESTS / CONNECTIONS]);
        }
    });
    assert_eq!(slapd.failures(&dn), 1);
    assert_eq!(slapd.binds(&dn), 1);
    assert_eq!(apache.get("webuser", "right"), "200");
    assert_eq!(apache.get("webuser", "stale"), "401");
    assert_eq!(slapd.binds(&dn), 2);
    assert!(!slapd.locked(&dn));
    let found = find_device(&proxy, "webuser", &apache.scratch.join("log"));
    assert!(found.contains("[client 127.0.0.1:"), "{found}");

    let proxy = caching_proxy("### Apache", slapd);
    let apache = Apache::start(&page, &proxy.ldaps(), "LDAPCacheEntries 0");
    let dn = slapd.add_user("webreader", "right");
    assert_eq!([(); 3].map(|()| apache.get("webreader", "right")), ["200"; 3]);
    assert_eq!((slapd.logged("(uid=webreader)"), slapd.binds(&dn)), (1, 3));
}

#[test]
fn the_log_says_whether_apache_cannot_read_the_certificate_or_does_not_trust_it() {
    packages::require(&["/usr/sbin/apache2", "/usr/lib/apache2/modules/mod_authnz_ldap.so", "/usr/bin/curl"]);
    let slapd = Slapd::shared();
    let page = Page::read("apache.md");
    let files = Scratch::new("trusted");
    std::fs::set_permissions(files.path(), PermissionsExt::from_mode(0o755)).expect("open the directory");
    for with_start_tls in [false, true] {
        let proxy = page.proxy(slapd);
        let front = if with_start_tls { proxy.start_tls() } else { proxy.ldaps() };
        for (authority, mode, remedy) in [
            (slapd.ldaps().ca_file, 0o644, "configure it with the CA certificate"),
            (front.ca_file.clone(), 0o640, "that the client's user may read the file"),
        ] {
            let copy = files.join("ca.crt");
            std::fs::copy(authority.expect("an authority"), &copy).expect("copy the certificate");
            std::fs::set_permissions(&copy, PermissionsExt::from_mode(mode)).expect("set its mode");
            let mut front = front.clone();
            front.ca_file = Some(copy);
            let apache = Apache::start(&page, &front, "");
            let lines = || proxy.log().lines().filter(|line| line.contains(remedy) && line.contains("INFO")).count();
            assert_eq!(lines(), 0, "{}", proxy.log());
            wait::until_true(remedy, PATIENCE, || {
                assert_eq!(apache.get("webuser", "right"), "500");
                lines() > 0
            });
        }
    }
}
