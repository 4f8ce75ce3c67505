//! The guess limit applies per account. An attacker gains nothing from other members, other spellings of the name, the
//! status page, or a flood of other names.

use std::net::Ipv4Addr;
use std::process::Command;

use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::guessing::{ATTACKER, GUESSES, RIGHT, Site, USER, assert_blocked, guess, login_from, start};
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::{ports, process};

use crate::every_directory::pasted_names::run;

#[test]
fn three_members_count_the_guesses_together() {
    let site = Site::start(&Settings::default());
    let files = Scratch::new("members");
    let cluster = Cluster::new(files.path(), "corp", 3);
    let members = [0, 1, 2].map(|number| {
        let seeds: Vec<_> = (0..number.max(1)).map(|earlier| cluster.address(earlier)).collect();
        let member = cluster.member(number).with_seeds(&seeds).with_coordination("Strict");
        start(&site.soft_lockout("").member(&member, ""))
    });
    members.iter().for_each(|member| member.wait_for_gauge("bindproxy_cluster_peers", &[("state", "alive")], 2.0));
    let fronts = members.each_ref().map(Proxy::endpoint);
    // Members acknowledge a flush only after all earlier gossip.
    let wait_until_heard = || members.iter().for_each(|member| _ = run(member, &["flush", "cn=no such name"]));
    let dn = site.add_known_account("alice", &fronts[0]);
    wait_until_heard();

    // The first 36 guesses are 12 per member, which would not block the attacker if each member counted separately.
    for numbers in [0..36, 36..GUESSES] {
        numbers.for_each(|number| guess(&fronts[number % 3], &dn, number..number + 1));
        wait_until_heard();
        fronts.iter().for_each(|front| assert_blocked(&site.slapd, ATTACKER, front, &dn));
    }
    assert_eq!(site.slapd.failures(&dn), 2);
    assert_eq!(fronts.each_ref().map(|front| login_from(USER, front, &dn, RIGHT)), [0; 3]);

    run(&members[1], &["flush", &dn]);
    assert_eq!(fronts.each_ref().map(|front| login_from(ATTACKER, front, &dn, RIGHT)), [0; 3]);
}

/// Returns 81 ways to write a user's DN, the usual one first. They differ in the names of the attribute types, so only
/// the directory can tell that they are one account.
fn spellings(user: &str) -> Vec<String> {
    let domain = ["dc", "domainComponent", "0.9.2342.19200300.100.1.25"];
    let mut spellings = Vec::new();
    for uid in ["uid", "userid", "0.9.2342.19200300.100.1.1"] {
        for unit in ["ou", "organizationalUnitName", "2.5.4.11"] {
            for lower in domain {
                spellings.extend(domain.map(|top| format!("{uid}={user},{unit}=people,{lower}=example,{top}=org")));
            }
        }
    }
    spellings
}

/// The proxy records only 32 names for an account. The test uses the last spellings for no guess.
#[test]
fn all_spellings_of_a_name_share_one_guess_limit() {
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout(""));
    let front = proxy.endpoint();
    for (user, used) in [("few", 5), ("many", 70)] {
        let dn = site.add_known_account(user, &front);
        let names = spellings(user);
        (0..GUESSES).for_each(|number| guess(&front, &names[1 + number % used], number..number + 1));
        for name in &names {
            assert_eq!(login_from(ATTACKER, &front, name, RIGHT), 49, "{name}");
        }
        assert_eq!((site.slapd.binds(&dn), site.slapd.locked(&dn)), (3, false), "one login and two guesses");
        assert_eq!(login_from(USER, &front, &dn, RIGHT), 0);
        assert!(names.iter().all(|name| login(&site.slapd.endpoint(), name, RIGHT) == 0), "slapd takes each spelling");
    }
}

#[test]
fn the_login_of_the_status_page_has_the_same_guess_limit() {
    let site = Site::start(&Settings::default());
    let address = ports::free_address();
    let page = format!("address: '{address}', login: {{viewers: '(uid=alice)'}}");
    let proxy = start(&site.soft_lockout("").section("statusPage", &page));
    let dn = site.add_known_account("alice", &proxy.endpoint());
    let url = format!("https://{address}/status/login");
    let ca_file = &proxy.authority().ca_file;
    let form = process::run(Command::new("curl").args(["--silent", "--show-error", "--cacert"]).arg(ca_file).arg(&url));
    let token = form.split("name=\"token\" value=\"").nth(1).and_then(|rest| rest.split('"').next()).expect(&form);
    // Returns the HTTP status for each password.
    let sign_in = |source: Ipv4Addr, passwords: &[String]| {
        let mut curl = Command::new("curl");
        for (number, password) in passwords.iter().enumerate() {
            if number > 0 {
                curl.arg("--next");
            }
            curl.args(["--silent", "--show-error", "--output", "/dev/null", "--write-out", "%{http_code} "]);
            curl.args(["--interface", &source.to_string(), "--cacert"]).arg(ca_file);
            curl.args(["--data", &format!("name=alice&password={password}")]);
            curl.args(["--data-urlencode", &format!("token={token}"), &url]);
        }
        process::run(&mut curl).split_whitespace().map(|status| status.parse().unwrap()).collect::<Vec<u16>>()
    };

    let mut passwords: Vec<String> = (0..GUESSES).map(|number| format!("guess-{number}")).collect();
    passwords.push(RIGHT.to_owned());
    assert_eq!(sign_in(ATTACKER, &passwords), [403; GUESSES + 1]);
    assert_eq!(site.slapd.binds(&dn), 3, "one login and two guesses");
    assert_blocked(&site.slapd, ATTACKER, &proxy.endpoint(), &dn);
    assert_eq!(sign_in(USER, &[RIGHT.to_owned()]), [303]);
}

#[test]
fn a_flood_of_other_names_evicts_neither_an_accounts_guess_count_nor_its_blocked_source() {
    const NAMES: usize = 500;
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout("").section("cache", "maxEntries: 50, firstTTLSeconds: 900"));
    let front = proxy.endpoint();
    let [counted, blocked] = ["counted", "stopped"].map(|user| site.add_known_account(user, &front));
    guess(&front, &counted, 0..15);
    guess(&front, &blocked, 0..GUESSES);

    (0..NAMES).for_each(|number| guess(&front, &Slapd::dn(&format!("invented-{number}")), 0..1));
    proxy.wait_for_metric("bindproxy_cache_removals_total", &[("reason", "capacity")], (NAMES - 50) as f64);

    guess(&front, &counted, 15..30);
    for dn in [&counted, &blocked] {
        assert_blocked(&site.slapd, ATTACKER, &front, dn);
        assert_eq!(login_from(USER, &front, dn, RIGHT), 0, "{dn}");
    }
}
