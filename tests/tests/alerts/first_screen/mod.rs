//! Tests that the first screen of the Grafana dashboard shows correct values, with the scrape configuration from the
//! guide for hosts and with the operator's. The expected values come from what the test sent, and from what slapd has
//! logged and locked.

mod viewer;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, PATIENT};
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Settings, Slapd};
use bindproxy_tests::stale_device::login;

use self::viewer::{Shown, Viewer};

const GUIDE: &str = "docs/production.md";
const USERS: [&str; 8] = ["alice", "bob", "carol", "dave", "erin", "frank", "grace", "heidi"];
const LAPTOP: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
const PHONE: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 3);
const ATTACKER: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 4);
const SPRAYED: &str = "Winter2026!";
/// The manual guarantees that an address is blocked after this many guesses, with a lockout threshold of five.
const GUESSES_UNTIL_BLOCK: usize = 26;

/// Every user has a second account for comparison, which gets the same binds without the proxy.
struct Site {
    slapd: Slapd,
    front: Endpoint,
}

impl Site {
    fn twin(user: &str) -> String {
        Slapd::dn(&format!("{user}-direct"))
    }

    fn set_password(&self, user: &str, password: &str) {
        for dn in [Slapd::dn(user), Self::twin(user)] {
            self.slapd.modify(&dn, &[(Change::Replace, "userPassword", &[password.as_bytes()])]);
        }
    }

    fn bind(&self, source: Ipv4Addr, user: &str, password: &str) -> u32 {
        login(&self.slapd.endpoint(), &Self::twin(user), password);
        self.front.connect_from(source).bind(&Slapd::dn(user), password)
    }

    /// Sends passwords that must fail, and returns how many of them the directory has received.
    fn fail(&self, source: Ipv4Addr, user: &str, passwords: &[impl AsRef<str>]) -> usize {
        let before = self.slapd.binds(&Slapd::dn(user));
        for password in passwords {
            assert_eq!(self.bind(source, user, password.as_ref()), 49, "{user}");
        }
        self.slapd.binds(&Slapd::dn(user)) - before
    }

    fn locked(&self, dn_of: fn(&str) -> String) -> Vec<&'static str> {
        USERS.into_iter().filter(|user| self.slapd.locked(&dn_of(user))).collect()
    }
}

fn shown(figure: impl std::fmt::Display, colour: &str) -> Shown {
    (figure.to_string(), colour.to_owned())
}

#[test]
fn the_first_screen_shows_the_effects_of_an_old_password_an_attack_and_a_locked_account() {
    let slapd = Slapd::start(&Settings { shows_lockout: true, ..Settings::default() });
    slapd.modify("cn=default,ou=policies,dc=example,dc=org", &[(Change::Replace, "pwdMaxFailure", &[b"5"])]);
    for user in USERS {
        let password = if user == "heidi" { SPRAYED } else { "right" };
        slapd.add_user(user, password);
        slapd.add_user(&format!("{user}-direct"), password);
    }
    let basis = Configuration::in_front_of(&slapd.endpoint())
        .section("upstreamPolicy", &format!("{PATIENT}, healthCheck: {{intervalSeconds: 1}}"))
        .section("spraying", "names: 3");
    let proxy = basis.clone().section("cache", "mode: Shadow").start();
    let mut site = Site { slapd, front: proxy.endpoint() };

    let operator = Viewer::on_kubernetes(proxy.admin_address());
    let hosts = Viewer::of_guide(GUIDE, "bindproxy.example.org", proxy.admin_address(), &operator);
    let viewers = [hosts, operator];
    viewers.iter().for_each(Viewer::wait_for_first_scrape);
    let assert_shown = |truth: &BTreeMap<&str, Shown>| viewers.each_ref().map(|viewer| viewer.wait_until_shown(truth));

    // In shadow mode, Dave tries his next password before it is set. Only the first failure was not already cached.
    let of_dave = site.fail(LAPTOP, "dave", &["next"; 4]);
    site.set_password("dave", "next");
    assert_eq!(site.bind(LAPTOP, "dave", "next"), 0);
    let mut truth = BTreeMap::from([
        ("Proxies up", shown(1, "green")),
        ("Proxies down", shown(0, "green")),
        ("Members cut off", shown(0, "green")),
        ("Directory servers down", shown(0, "green")),
        ("Sick upstreams", shown(0, "green")),
        ("Binds with an error", shown(0, "green")),
        ("Safe from an old password", shown("not confirmed", "text")),
        ("Failed binds sent to the directory", shown(of_dave, "blue")),
        ("Failed binds kept from the directory", shown(0, "text")),
        ("Lockouts prevented, at least", shown(0, "text")),
        ("Shadow: would have been kept", shown(of_dave - 1, "blue")),
        ("Shadow: would have refused a login", shown(1, "red")),
    ]);
    assert_shown(&truth);

    let files = Scratch::new("reader");
    let service_account =
        format!("bindDN: \"{ADMIN}\", passwordFile: {}", files.write("password", ADMIN_PASSWORD).display());
    proxy.reconfigure(&basis.section("directory", &service_account).section("softLockout", "reserve: 2"));
    proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
    for user in ["alice", "bob"] {
        assert_eq!(site.bind(LAPTOP, user, "right"), 0);
    }

    let of_phone = site.fail(PHONE, "alice", &["old"; 20]);

    let guesses: Vec<String> = (0..40).map(|number| format!("guess {number}")).collect();
    let of_attacker = site.fail(ATTACKER, "bob", &guesses);
    let of_spray: usize = ["erin", "frank", "grace"].map(|user| site.fail(ATTACKER, user, &[SPRAYED])).iter().sum();
    assert_eq!(site.bind(ATTACKER, "heidi", SPRAYED), 0);

    // Carol's account is locked by binds that bypass the proxy, and her phone keeps trying.
    for dn in [Slapd::dn("carol"), Site::twin("carol")] {
        guesses[..5].iter().for_each(|guess| assert_eq!(login(&site.slapd.endpoint(), &dn, guess), 49));
    }
    let of_locked = site.fail(PHONE, "carol", &["right"; 30]);

    let (locked, locked_directly) = (site.locked(Slapd::dn), site.locked(Site::twin));
    assert_eq!(locked, ["carol"]);
    assert_eq!(locked_directly, ["alice", "bob", "carol"]);
    let sent = of_dave + of_phone + of_attacker + of_spray + of_locked;
    let failed = 4 + 20 + 40 + 3 + 30;
    let (throttled, blocked) = (GUESSES_UNTIL_BLOCK - of_attacker, 40 - GUESSES_UNTIL_BLOCK);
    truth.extend([
        ("Safe from an old password", shown("safe", "green")),
        ("Binds refused as locked", shown(of_locked, "orange")),
        ("Failed binds sent to the directory", shown(sent, "blue")),
        ("Unprotected attempts", shown(0, "text")),
        ("Lockouts prevented, at least", shown(locked_directly.len() - locked.len(), "green")),
        ("Failed binds kept from the directory", shown(failed - sent, "green")),
        ("Binds held back", shown(throttled, "orange")),
        ("Binds of stopped sources", shown(blocked, "red")),
        ("Sprayed passwords", shown(1, "orange")),
        ("Logins with a sprayed password", shown(1, "red")),
        ("Failed binds: sent to the directory", shown(sent, "")),
        ("Failed binds: repeated password", shown(20 - of_phone, "")),
        ("Failed binds: held back", shown(throttled, "")),
        ("Failed binds: source stopped", shown(blocked, "")),
        ("Failed binds: sprayed password", shown(0, "")),
    ]);
    for screen in assert_shown(&truth) {
        assert!(screen.keys().eq(truth.keys()), "the story has no truth for a panel of {screen:#?}");
    }
    viewers.iter().for_each(Viewer::assert_every_panel_shows_the_proxy);

    let mut connected = site.front.connect();
    assert_eq!(connected.who_am_i(), "");
    site.slapd.stop();
    proxy.wait_for_gauge("bindproxy_upstream_up", &[], 0.0);
    assert_eq!(connected.try_bind(&Slapd::dn("alice"), "right"), None);
    // The proxy notices that it can no longer read the lockout policy only at its next periodic attempt, so this panel
    // is not checked.
    truth.remove("Safe from an old password");
    truth.extend([("Directory servers down", shown(1, "red")), ("Binds with an error", shown(1, "orange"))]);
    assert_shown(&truth);

    // After the proxy stops, the counts must remain, and panels whose state is now unknown must not be green.
    drop(proxy);
    truth.retain(|title, _| !title.starts_with("Failed binds: "));
    truth.extend([("Proxies up", shown(0, "red")), ("Proxies down", shown(1, "red"))]);
    let present = ["Members cut off", "Directory servers down", "Sick upstreams", "Safe from an old password"];
    truth.extend(present.map(|title| (title, shown("no data", "text"))));
    truth.insert("Sprayed passwords", shown("no data", "text"));
    assert_shown(&truth);
}
