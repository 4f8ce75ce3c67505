//! Named applications that are identified by their listeners. An unnamed listener shows, for comparison, how the same
//! binds are counted by address.

use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::guessing::{
    ATTACKER, RIGHT, Site, USER, WEBMAIL, assert_blocked, guess, guess_through_pods, login_from, pod, start,
};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::reading::ask;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ports, process};
use serde_json::json;

use crate::elsewhere::two_members;
use crate::every_directory::pasted_names::run;

/// Adds a listener for each of these applications. The listener of [`Proxy::endpoint`] belongs to no application.
fn naming<const N: usize>(mut configuration: Configuration, names: [&str; N]) -> (Configuration, [Endpoint; N]) {
    let addresses = names.map(|_| ports::free_address());
    for (name, address) in names.iter().zip(addresses) {
        configuration = configuration.listener(&format!("name: at-{name}, address: '{address}'"));
    }
    let applications = names.map(|name| format!("{{name: {name}, listeners: [at-{name}]}}")).join(", ");
    (configuration.section("applications", &format!("[{applications}]")), addresses.map(Endpoint::tcp))
}

fn sentence(proxy: &Proxy, dn: &str) -> String {
    ask(proxy, dn).1["sentence"].as_str().unwrap().to_owned()
}

#[test]
fn sixteen_pods_of_one_application_get_only_26_guesses_together_and_another_application_still_works() {
    let site = Site::start(&Settings::default());
    let (configuration, [webmail, wiki]) = naming(site.soft_lockout(""), ["Webmail", "Wiki"]);
    let proxy = start(&configuration);
    for (front, checked, at_wiki) in [(&webmail, 26, 0), (&proxy.endpoint(), 46, 49)] {
        let [in_time, too_late] = ["a", "b"].map(|user| site.add_known_account(&format!("{user}{checked}"), &wiki));
        guess_through_pods(front, &in_time, 0..checked - 1);
        assert_eq!(login_from(pod(checked - 1), front, &in_time, RIGHT), 0);
        guess_through_pods(front, &too_late, 0..checked);
        // This address is blocked with its application although it has sent nothing yet, like a new pod after a
        // rollout.
        assert_blocked(&site.slapd, ATTACKER, front, &too_late);
        guess_through_pods(front, &too_late, checked..60);
        assert_eq!(login_from(USER, &wiki, &too_late, RIGHT), at_wiki);
    }
}

#[test]
fn a_user_can_still_log_in_after_three_typos_through_different_pods_of_one_named_application() {
    let site = Site::start(&Settings::default());
    let (configuration, [webmail]) = naming(site.soft_lockout(""), ["Webmail"]);
    let proxy = start(&configuration);
    let unnamed = proxy.endpoint();
    // All the ways in which three binds can be spread over pods. If each address is a separate source, a new pod uses
    // up the last attempt that soft lockout forwards.
    let spreads = [([0, 0, 0], 0), ([0, 1, 0], 0), ([0, 1, 1], 0), ([0, 0, 1], 49), ([0, 1, 2], 49)];
    let mut users = Vec::new();
    for (pods, by_address) in spreads {
        for (front, expected) in [(&webmail, 0), (&unnamed, by_address)] {
            let dn = site.add_account(&format!("owner-{}", users.len()));
            for (turn, typed) in pods.into_iter().zip(["rihgt", "rigth", "Right"]) {
                assert_eq!(login_from(pod(turn), front, &dn, typed), 49);
            }
            login_from(pod(0), front, &dn, RIGHT);
            users.push((front, dn, expected));
        }
    }
    sleep(Duration::from_millis(1_100));
    for (front, dn, expected) in users {
        assert_eq!(login_from(pod(1), front, &dn, RIGHT), expected, "{dn}");
        assert!(!site.slapd.locked(&dn), "{dn}");
    }
}

#[test]
fn two_applications_at_one_address_are_told_apart() {
    let site = Site::start(&Settings::default());
    let (configuration, [webmail, wiki]) = naming(site.soft_lockout(""), ["Webmail", "Wiki"]);
    let proxy = start(&configuration);
    let [alice, bob] = ["alice", "bob"].map(|user| site.add_known_account(user, &wiki));
    guess(&webmail, &alice, 0..60);
    assert_blocked(&site.slapd, ATTACKER, &webmail, &alice);
    let said = sentence(&proxy, &alice);
    assert!(said.contains("log in through Webmail for") && said.ends_with("Other applications still work."), "{said}");
    assert_eq!([&wiki, &proxy.endpoint()].map(|front| login_from(ATTACKER, front, &alice, RIGHT)), [0, 0]);

    for front in [&webmail, &wiki, &webmail, &wiki] {
        assert_eq!(login_from(ATTACKER, front, &bob, "old"), 49);
    }
    let said = run(&proxy, &["explain", "bob"]);
    assert!(said.contains("It connects through Webmail.") && said.contains("It connects through Wiki."), "{said}");
}

#[test]
fn a_phone_that_connects_through_16_pods_and_two_cluster_members_is_reported_as_one_device() {
    let site = Site::start(&Settings::default());
    let dn = site.add_account("alice");
    let files = Scratch::new("members");
    let configuration = site.soft_lockout("").section("applications", WEBMAIL);
    let members = two_members(&configuration.section("sources", "[{cidr: 127.0.2.0/24, name: Pods}]"), &files);
    for turn in 0..16 {
        assert_eq!(login_from(pod(turn), &members[turn % 2].endpoint(), &dn, "old"), 49);
    }
    let (_, explained) = ask(&members[0], &dn);
    assert_eq!(explained["finding"], "oldPassword");
    let [phone] = explained["devices"].as_array().unwrap().as_slice() else { panic!("{explained}") };
    assert_eq!((&phone["sourceName"], &phone["isApplication"]), (&json!("Webmail"), &json!(true)));
    assert!(phone["source"].as_str().unwrap().starts_with("127.0.2."), "{phone}");
    assert_eq!(phone["suppressed"], 16 - site.slapd.binds(&dn));
    let step = "Find the device. It connects through Webmail. To identify it: grep alice webmail.log";
    assert_eq!(explained["nextSteps"][0], step);
    let listed = run(&members[1], &["offenders"]);
    assert!(listed.matches("Webmail").count() == 1 && !listed.contains("127.0.2."), "{listed}");
}

#[test]
fn a_phone_that_connects_through_12_pods_of_an_unnamed_application_is_reported_as_one_device() {
    let site = Site::start(&Settings::default());
    let address = ports::free_address();
    let configuration = site
        .soft_lockout("")
        .section("sources", "[{cidr: 127.0.2.0/24, name: Pods, hint: 'grep {login} log'}]")
        .section("statusPage", &format!("address: '{address}'"));
    let proxy = start(&configuration);
    let page = |query: &str| {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--show-error", "--fail", "--cacert"]).arg(&proxy.authority().ca_file);
        process::run(curl.arg(format!("https://{address}/status{query}")))
    };
    for (user, tries) in [("alice", 36), ("cron", 12)] {
        let dn = site.add_account(user);
        (0..tries).for_each(|turn| assert_eq!(login_from(pod(turn % 12), &proxy.endpoint(), &dn, "old"), 49));
        assert_eq!(sentence(&proxy, &dn), format!("{user} can log in. One device still sends an old password."));
        let said = run(&proxy, &["explain", user]);
        assert!(said.matches("grep ").count() == 1 && said.contains("from 12 addresses"), "{said}");
        assert_eq!(page(&format!("?name={user}")).matches("<h3>A device connects").count(), 1);
    }
    let list = page("");
    assert_eq!([">alice<", ">cron<"].map(|login| list.matches(login).count()), [1, 1], "{list}");
}

#[test]
fn the_status_page_and_spray_reports_name_the_application_and_audit_events_keep_each_address() {
    let site = Site::start(&Settings::default());
    let files = Scratch::new("audit");
    let address = ports::free_address();
    let configuration = site
        .soft_lockout("")
        .section("applications", WEBMAIL)
        .section("spraying", "names: 3")
        .section("statusPage", &format!("address: '{address}'"))
        .section("audit", &format!("output: {{file: {}}}", files.join("events").display()));
    let proxy = start(&configuration);
    let front = proxy.endpoint();
    for dn in ["alice", "bob", "carol"].map(|user| site.add_account(user)) {
        assert_eq!([0, 1].map(|turn| login_from(pod(turn), &front, &dn, "Winter")), [49, 49]);
    }
    let dave = site.slapd.add_user("dave", "Winter");
    assert_eq!([2, 3].map(|turn| login_from(pod(turn), &front, &dave, "Winter")), [0, 0]);
    let sprays = run(&proxy, &["sprays"]);
    assert_eq!(sprays.matches("Webmail").count(), 2, "one password and one hit: {sprays}");

    let mut curl = Command::new("curl");
    curl.args(["--silent", "--show-error", "--fail", "--cacert"]).arg(&proxy.authority().ca_file);
    let page = process::run(curl.arg(format!("https://{address}/status?name=alice")));
    assert_eq!(page.matches("<h3>A device connects through Webmail").count(), 1, "{page}");

    wait::until_true("an event from each pod", PATIENCE, || {
        let events = std::fs::read_to_string(files.join("events")).unwrap_or_default();
        (0..4).all(|turn| events.contains(&format!("\"{}\"", pod(turn))))
    });
}

#[test]
fn an_attacker_gets_no_more_guesses_by_using_many_listeners_than_by_using_many_addresses() {
    let site = Site::start(&Settings::default());
    let names: [String; 16] = std::array::from_fn(|number| format!("App{number}"));
    let (configuration, fronts) = naming(site.soft_lockout(""), names.each_ref().map(String::as_str));
    let proxy = start(&configuration);
    let unnamed = proxy.endpoint();
    let dn = site.add_known_account("alice", &unnamed);
    for number in 0..46 {
        guess(&fronts[number % 16], &dn, number..number + 1);
    }
    for front in fronts.iter().chain([&unnamed]) {
        assert_blocked(&site.slapd, ATTACKER, front, &dn);
    }
    assert_eq!(site.slapd.failures(&dn), 3);
}

#[test]
fn renaming_a_blocked_application_in_a_reload_gives_its_open_connections_a_few_more_guesses() {
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout(""));
    let front = proxy.endpoint();
    let dn = site.add_known_account("alice", &front);
    let mut kept = front.connect_from(ATTACKER);
    guess(&front, &dn, 0..26);
    assert_eq!(kept.bind(&dn, RIGHT), 49);
    for name in ["Webmail", "Mail"] {
        let applications = format!("[{{name: {name}, listeners: [plain, secure, local]}}]");
        proxy.reconfigure(&site.soft_lockout("").section("applications", &applications));
        wait::until_true("the open connection to get the name", PATIENCE, || kept.bind(&dn, RIGHT) == 0);
        assert!(ask(&proxy, &dn).1["stop"].is_null());
        // The login has reset the directory's failure count, so two more guesses are forwarded.
        for number in 0..5 {
            assert_eq!(kept.bind(&dn, format!("{name}-{number}")), 49);
        }
        assert_blocked(&site.slapd, USER, &front, &dn);
        assert_eq!(login(&proxy.unix(), &dn, RIGHT), 49);
        let said = sentence(&proxy, &dn);
        assert!(said.contains(&format!("cannot log in through {name} for")), "{said}");
    }
}
