//! Logins of a VPN or Wi-Fi, at a FreeRADIUS with Debian's configuration and the changes from its page in the manual.
//! Its connections alternate between the service account and the users.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process::{self, Process};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::{packages, ports};

use crate::freeradius_file::ConfigFile;
use crate::page::{Page, SERVICE_PASSWORD, find_device};

/// Where Debian keeps the configuration. The tests change a copy.
const STOCK: &str = "/etc/freeradius/3.0";
pub(crate) const PROGRAMS: [&str; 4] =
    ["/usr/sbin/freeradius", "/usr/lib/freeradius/rlm_ldap.so", "/usr/bin/radclient", "/usr/bin/eapol_test"];
/// The MAC address that the manual's page gives to `eapol_test`, as the FreeRADIUS log shows it.
const PHONE: &str = "AC-DE-48-00-11-22";

#[derive(Clone, Copy)]
enum Method {
    Pap,
    EapTtls,
}

pub(crate) struct FreeRadius {
    _process: Process,
    scratch: Scratch,
    pub(crate) port: u16,
}

impl FreeRadius {
    fn start(page: &Page, front: &Endpoint) -> Self {
        Self::start_with(page, front, |_, _| ())
    }

    /// Starts FreeRADIUS. `prepare` can make further changes to the copy of its configuration, and to its command line.
    pub(crate) fn start_with(page: &Page, front: &Endpoint, prepare: impl FnOnce(&Scratch, &mut Command)) -> Self {
        let scratch = Scratch::new("freeradius");
        let port = ports::free();
        process::run(Command::new("cp").arg("-R").arg(format!("{STOCK}/.")).arg(scratch.path()));
        follow(page, front, &scratch);
        let mut command = Command::new(PROGRAMS[0]);
        prepare(&scratch, &mut command);
        isolate(&scratch, port);
        let log = scratch.join("radius.log");
        let mut process = Process::start("freeradius", command.args(["-f", "-d"]).arg(scratch.path()), &log);
        process.wait_until("ready", Duration::from_secs(60), || {
            std::fs::read_to_string(&log).is_ok_and(|log| log.contains("Ready to process requests"))
        });
        Self { _process: process, scratch, port }
    }

    /// Returns true if the server lets this user in.
    fn login(&self, page: &Page, method: Method, user: &str, password: &str) -> bool {
        let port = self.port;
        let command = match method {
            Method::Pap => format!(
                "echo User-Name={user},User-Password={password},Calling-Station-Id={PHONE} \
                 | radclient -x 127.0.0.1:{port} auth testing123"
            ),
            Method::EapTtls => {
                let network = page.block("`ttls.conf`").replace("alice", user).replace("PASSWORD", password);
                self.scratch.write("ttls.conf", network + "\n");
                format!("{} -a 127.0.0.1 -p {port}", page.block("simulates a phone"))
            }
        };
        let (status, output) =
            process::outcome(Command::new("sh").args(["-c", &command]).current_dir(self.scratch.path()));
        // The RADIUS test clients exit with an error on a timeout as well as on a rejection, so the two must be told
        // apart.
        let answer = match (method, status.success()) {
            (Method::Pap, true) => "Received Access-Accept",
            (Method::Pap, false) => "Received Access-Reject",
            (Method::EapTtls, true) => "code=2 (Access-Accept)",
            (Method::EapTtls, false) => "code=3 (Access-Reject)",
        };
        assert!(output.contains(answer), "{output}");
        status.success()
    }
}

/// Applies the changes from the manual's page to the files that it names.
fn follow(page: &Page, front: &Endpoint, copy: &Scratch) {
    let in_copy = |text: &str| text.replace(STOCK, &copy.path().display().to_string());
    let named = |beginning: &str| -> Vec<PathBuf> {
        page.quoted(&format!("{STOCK}/{beginning}")).into_iter().map(|path| in_copy(path).into()).collect()
    };
    for module in named("mods-available/") {
        ConfigFile::edit(&module, |file| file.set(&page.settings("mods-available/ldap`", front)));
    }
    for site in named("sites-available/") {
        ConfigFile::edit(&site, |file| {
            file.add_below("authorize", "-ldap", page.block("In `authorize`, below `-ldap`"));
            file.add_below("authenticate", "authenticate", page.block("In `authenticate`"));
        });
    }
    for main in named("radiusd.conf") {
        ConfigFile::edit(&main, |file| file.set(&format!("log {{\n{}\n}}", page.block("In the `log` section"))));
    }
    for link in page.quoted("ln -s") {
        process::run(Command::new("sh").args(["-c", &in_copy(link)]));
    }
}

/// Restricts FreeRADIUS to the folder with the copied configuration, to one port of the loopback address, and to the
/// test's Unix user.
fn isolate(copy: &Scratch, port: u16) {
    let folder = copy.path().display();
    ConfigFile::edit(&copy.join("radiusd.conf"), |file| {
        file.set(&format!("raddbdir = {folder}\nlogdir = {folder}\nrun_dir = {folder}\nproxy_requests = no"));
        file.set("security {\nreject_delay = 0\n}");
        file.remove_setting("user");
        file.remove_setting("group");
    });
    ConfigFile::edit(&copy.join("sites-available/inner-tunnel"), |file| file.remove_sections("listen"));
    ConfigFile::edit(&copy.join("sites-available/default"), |file| {
        file.remove_sections("listen");
        file.add_below("server", "server", &format!("listen {{\ntype = auth\nipaddr = 127.0.0.1\nport = {port}\n}}"));
    });
}

fn a_stale_password_counts_once_and_the_hint_finds_the_device(method: Method, user: &str) {
    packages::require(&PROGRAMS);
    // Use a separate slapd, because the PAP and EAP-TTLS tests both add the service account that the manual's page
    // names.
    let slapd = Slapd::start(&Settings::default());
    let page = Page::read("freeradius.md");
    slapd.add_user("freeradius", SERVICE_PASSWORD);
    let dn = slapd.add_user(user, "right");
    let proxy = page.proxy(&slapd);
    let freeradius = FreeRadius::start(&page, &proxy.ldaps());
    let login = |password| freeradius.login(&page, method, user, password);
    assert!(login("right"), "the right password is refused");
    for _ in 0..6 {
        assert!(!login("stale"));
    }
    assert_eq!(slapd.failures(&dn), 1);
    assert!(login("right"));
    assert_eq!(slapd.binds(&dn), 3);
    let found = find_device(&proxy, user, &freeradius.scratch.join("radius.log"));
    assert_eq!(found.lines().filter(|line| line.contains(PHONE)).count(), 6, "{found}");
}

#[test]
fn with_pap_a_stale_password_counts_once_and_the_suggested_log_search_finds_the_device() {
    a_stale_password_counts_once_and_the_hint_finds_the_device(Method::Pap, "vpnuser");
}

/// Outside the TLS tunnel, the phone calls itself `anonymous`. So the log search that the proxy suggests matches only
/// lines from inside the tunnel.
#[test]
fn with_eap_ttls_a_stale_password_counts_once_and_the_suggested_log_search_finds_the_device() {
    a_stale_password_counts_once_and_the_hint_finds_the_device(Method::EapTtls, "wifiuser");
}
