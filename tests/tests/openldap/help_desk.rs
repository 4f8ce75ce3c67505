//! The help desk commands find the running proxy, say what they cannot know, and give the steps that help.

use std::net::Ipv4Addr;
use std::process::Command;

use bindproxy_tests::environment;
use bindproxy_tests::proxy::{Configuration, binary};
use bindproxy_tests::reading::{ask, check};
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::test_directory::TestDirectory as _;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{front, ports, process};

use crate::blocked_source_reports::{MAIL, RIGHT, bind, directory, explain, guess};
use crate::every_directory::pasted_names::run;
use crate::every_directory::unlock::unlock_as_advised;

const VPN: Ipv4Addr = Ipv4Addr::new(127, 20, 61, 8);

#[test]
fn a_truncated_list_of_lockouts_never_claims_that_no_account_is_locked() {
    let past = |number| {
        let dn = Slapd::dn(&format!("past-{number}"));
        format!("dn: {dn}\nobjectClass: inetOrgPerson\ncn: a\nsn: a\npwdAccountLockedTime: 20200101000000Z\n\n")
    };
    let slapd = Slapd::start(&Settings { entries: (0..250).map(past).collect(), ..Settings::default() });
    let policy = "cn=default,ou=policies,dc=example,dc=org";
    front::replace(&mut slapd.admin(), policy, &[("pwdLockoutDuration", "1800")]);
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("directory", "").start();
    let said = run(&proxy, &["offenders", "--locked"]);
    assert!(said.starts_with("Some lockouts may be missing"), "{said}");
    slapd.lock(&slapd.add_user("locked-now", "right"));
    let said = run(&proxy, &["offenders", "--locked"]);
    assert!(said.starts_with("locked-now is locked out"), "{said}");
}

fn reading(slapd: &Slapd) -> Configuration {
    let sources = format!("[{{cidr: {MAIL}/32, name: Mail server}}, {{cidr: {VPN}/32, name: VPN}}]");
    Configuration::in_front_of(&slapd.endpoint()).section("directory", "").section("sources", &sources)
}

#[test]
fn after_a_lockout_that_bypassed_the_proxy_explain_advises_an_unlock_and_does_not_blame_the_phone() {
    let slapd = directory("1800");
    let (proxy, alice) = (reading(&slapd).start(), Slapd::dn("alice"));
    assert_eq!(bind(&proxy, MAIL, RIGHT), 0);
    (0..5).for_each(|_| assert_eq!(login(&slapd.endpoint(), &alice, "on the Wi-Fi"), 49));
    (0..4).for_each(|_| assert_eq!(bind(&proxy, MAIL, RIGHT), 49));

    let explained = explain(&proxy);
    let last = explained["nextSteps"].as_array().unwrap().last().unwrap().as_str().unwrap();
    assert!(last.starts_with("Unlock the account in the directory, or wait until the lockout ends."), "{explained}");
    let phone = &explained["devices"][0];
    assert!(phone["sourceName"] == "Mail server" && phone["causedLock"].is_null(), "{explained}");
    for command in [&["explain", "alice"][..], &["offenders", "--locked"]] {
        let said = run(&proxy, command);
        assert!(said.starts_with("Alice Moreau is locked out") && !said.contains("Mail server"), "{said}");
    }
    assert!(proxy.get("/api/v1/locked").unwrap().1.contains("Mail server"), "the JSON keeps all devices");
    assert!(run(&proxy, &["offenders"]).contains("4 (4 barred)"));

    slapd.unlock(&alice);
    assert_eq!(bind(&proxy, MAIL, RIGHT), 0);
}

#[test]
fn the_unlock_command_works_for_a_dn_that_needs_base64() {
    let command = unlock_as_advised("ünlocked");
    assert!(command.contains("'dn:: "), "{command}");
}

#[test]
fn explain_blames_a_lockout_by_guesses_on_their_source_and_not_on_the_users_phone() {
    let slapd = directory("1800");
    let proxy = reading(&slapd).start();
    assert_eq!(bind(&proxy, MAIL, RIGHT), 0);
    guess(&proxy, VPN, 0..5);
    (0..8).for_each(|_| assert_eq!(bind(&proxy, MAIL, RIGHT), 49));
    for command in [&["explain", "alice"][..], &["offenders", "--locked"]] {
        let said = run(&proxy, command);
        assert!(said.contains("VPN (127.20.61.8)") && !said.contains("Mail server"), "{said}");
    }
    let explained = explain(&proxy);
    let marks: Vec<_> = explained["devices"].as_array().unwrap().iter().map(|it| it["causedLock"] == true).collect();
    assert_eq!(marks, [false, true], "{explained}");
}

#[test]
fn explain_suggests_no_flush_for_a_phone_with_an_old_password() {
    let slapd = directory("1800");
    let proxy = reading(&slapd).start();
    let [bob, carol] = [("bob", RIGHT), ("carol", "former")].map(|(user, password)| slapd.add_user(user, password));
    assert_eq!(login(&proxy.endpoint(), &carol, "former"), 0);
    // The directory records the time of a password change in whole seconds.
    std::thread::sleep(std::time::Duration::from_millis(1_100));
    slapd.modify(&carol, &[(Change::Replace, "userPassword", &[RIGHT.as_bytes()])]);
    slapd.modify(&carol, &[(Change::Delete, "pwdReset", &[])]);

    // Nothing shows that Bob's password has ever been right, or that it has been replaced.
    for (name, has_note) in [(&carol, false), (&bob, true)] {
        (0..5).for_each(|_| assert_eq!(login(&proxy.endpoint(), name, "former"), 49));
        let (_, explained) = ask(&proxy, name);
        let steps = explained["nextSteps"].as_array().unwrap();
        assert!(explained["finding"] == "oldPassword" && steps.len() == 2, "{explained}");
        assert_eq!(run(&proxy, &["explain", name]).contains("flush"), has_note, "{explained}");
    }
}

#[test]
fn without_account_state_explain_says_so_and_reports_that_no_server_is_up() {
    let mut slapd = directory("1800");
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    assert_eq!(bind(&proxy, MAIL, "typo"), 49);
    let hash = explain(&proxy)["shortHash"].as_str().unwrap().to_owned();
    let names = ["alice", "unheard-of", &hash];
    for name in names {
        let said = run(&proxy, &["explain", name]);
        assert!(said.starts_with("It is not known if") && said.contains("`directory` is not set"), "{said}");
    }
    slapd.stop();
    wait::until_true("the server to count as down", PATIENCE, || {
        assert_eq!(try_login(&proxy.endpoint(), &Slapd::dn("alice"), RIGHT), None);
        explain(&proxy)["finding"] == "directoryDown"
    });
    for name in names {
        let (_, explained) = ask(&proxy, name);
        assert!(explained["sentence"] == "The directory is down." && explained["canLogIn"] == false, "{explained}");
    }
}

#[test]
fn all_spellings_of_a_dn_are_reported_as_one_person() {
    let slapd = Slapd::start(&Settings::default());
    let dn = slapd.add_user("spelled", "right");
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("directory", "").start();
    for attribute in ["uid=", "userid=", "0.9.2342.19200300.100.1.1="] {
        (0..3).for_each(|_| assert_eq!(login(&proxy.endpoint(), &dn.replace("uid=", attribute), "stale"), 49));
    }
    let offenders = run(&proxy, &["offenders"]);
    assert!(offenders.contains("\nspelled ") && offenders.matches("spelled").count() == 1, "{offenders}");
    drop(slapd);
    let (status, explained) = ask(&proxy, "spelled");
    assert_eq!((status, explained["person"]["dn"].as_str()), (200, Some(&*dn)), "{explained}");
}

#[test]
fn explain_does_not_match_a_name_without_an_account_to_an_account_whose_name_contains_it() {
    let slapd = Slapd::start(&Settings::default());
    slapd.add_user("joann", "right");
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("directory", "").start();
    (0..3).for_each(|_| assert_eq!(login(&proxy.endpoint(), &Slapd::dn("ann"), "stale"), 49));
    let (_, explained) = ask(&proxy, "ann");
    assert!(explained["finding"] == "noAccount" && !explained.to_string().contains("joann"), "{explained}");
}

#[test]
fn each_reason_for_rejecting_passwords_without_forwarding_them_is_logged_only_once() {
    let slapd = Slapd::start(&Settings::default());
    let names = ["a", "b", "c", "d", "e"].map(|name| slapd.add_user(name, "right"));
    let reading = Configuration::in_front_of(&slapd.endpoint()).section("directory", "");
    let proxy =
        reading.section("softLockout", "unresolvedNames: Refuse").section("spraying", "mode: Refuse, names: 3").start();
    for (number, name) in names.iter().enumerate() {
        for (name, password) in
            [(name, "sprayed"), (&names[0], &format!("guess-{number}")), (&Slapd::dn("nobody"), "any")]
        {
            assert_eq!(login(&proxy.endpoint(), name, password), 49);
        }
    }
    for cause in ["spraying.mode is Refuse", "unresolvedNames is Refuse", "close to a lock"] {
        wait::until_true(cause, PATIENCE, || proxy.log().contains(cause));
        assert_eq!(proxy.log().matches(cause).count(), 1, "{}", proxy.log());
    }
}

#[test]
fn the_status_page_stops_saying_that_logins_work_when_one_has_failed() {
    let slapd = Slapd::start(&Settings::default());
    let (dn, address) = (slapd.add_user("somebody", "right"), ports::free_address());
    let configuration = Configuration::in_front_of(&slapd.endpoint());
    let proxy = configuration.section("statusPage", &format!("address: '{address}'")).start();
    let says_work = || {
        let mut curl = Command::new("curl");
        let page =
            process::run(curl.arg("--cacert").arg(&proxy.authority().ca_file).arg(format!("https://{address}/status")));
        page.contains(">work<")
    };
    wait::until_true("the first check", PATIENCE, says_work);
    drop(slapd);
    assert_eq!(try_login(&proxy.endpoint(), &dn, "right"), None);
    assert!(!says_work());
}

#[test]
fn the_commands_find_the_same_configuration_file_as_the_run_command() {
    let slapd = Slapd::shared();
    let files = Scratch::new("default-file");
    let token = files.write("admin.token", "0123456789abcdef0123456789abcdef");
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let text = std::fs::read_to_string(proxy.file()).unwrap();
    let text = text.replace("admin: {", &format!("admin: {{tokenFile: {}, ", token.display()));
    proxy.write_text(&text);
    proxy.reload();
    let status = |arguments: &[&str]| {
        process::outcome(environment::isolated(binary()).arg("status").args(arguments).current_dir(files.path()))
    };
    wait::until_true("the token", PATIENCE, || !status(&["--admin", &proxy.admin_url()]).0.success());
    files.write("bindproxy.yaml", text);
    let (status, output) = status(&[]);
    assert!(status.success(), "{output}");
}

#[test]
fn check_warns_of_permissions_that_are_granted_to_the_proxys_address() {
    const WARNING: &str = "every client of the proxy inherits the permission";
    for (who, is_warned) in [("peername.ip=127.0.0.1", true), ("users", false)] {
        let access = vec!["to dn.base=\"\" by * read".to_owned(), format!("to * by {who} read by * auth")];
        let slapd = Slapd::start(&Settings { access, ..Settings::default() });
        slapd.add_user("somebody", "right");
        let (status, output) = check(&Configuration::in_front_of(&slapd.endpoint()).start());
        assert_eq!((status, output.contains(WARNING)), (Some(0), is_warned), "{output}");
    }
}

#[test]
fn check_warns_when_the_folder_of_the_state_file_is_missing() {
    let slapd = Slapd::shared();
    let files = Scratch::new("state");
    let (key, state) = (files.write("hash.key", [7_u8, 8].repeat(16)), files.join("missing/state"));
    let cache = format!("keyFile: {}, stateFile: {}", key.display(), state.display());
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("cache", &cache).start();
    let (status, output) = check(&proxy);
    assert!(status == Some(0) && output.contains("WARN  cache.stateFile: the folder"), "{output}");
    std::fs::create_dir(files.join("missing")).unwrap();
    assert!(!check(&proxy).1.contains("cache.stateFile"));
}
