//! The help desk's tools with a directory that has more entries than the service account's look-through limit.

use std::net::SocketAddr;
use std::process::Command;

use bindproxy_tests::directory_server_389::DirectoryServer389;
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::reading::{Reading, ask, check};
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ports, process};

use crate::accounts::add_rule;
use crate::every_directory::pasted_names::run;

const REMEDY: &str = "nsLookThroughLimit: -1";
const GUIDE: &str = include_str!("../../../docs/prepare-389-ds.md");
/// Replaces the default limit of 5,000, so that a few entries exceed it.
const LIMIT: usize = 30;
const NAMES_OF_ALICE: [&str; 2] = ["alice", "alice@corp.example"];

/// This test has its own server, because the look-through limit applies to the whole server.
#[test]
fn help_desk_tools_suggest_a_fix_for_the_look_through_limit_and_find_new_accounts_once_it_is_applied() {
    let directory = &DirectoryServer389::start_without_tls();
    directory.turn_access_log_off();
    let set =
        |dn: &str, attribute, value: &str| directory.modify(dn, &[(Change::Replace, attribute, &[value.as_bytes()])]);
    set("cn=config,cn=ldbm database,cn=plugins,cn=config", "nsslapd-lookthroughlimit", &LIMIT.to_string());
    let service_account = directory.add_user("reader", "right");
    add_rule(directory, &service_account);
    let veteran = directory.add_user("veteran", "right");
    for number in 0..LIMIT {
        directory.add_user(&format!("colleague-{number}"), "right");
    }
    directory.add_user("hanna", "right");
    let alice = directory.add_user("alice", "right");
    set(&alice, "mail", "alice@corp.example");
    set(&alice, "displayName", "A. Moreau");
    set(&veteran, "displayName", "A. Moreau");
    lock(directory, &alice);

    let files = Scratch::new("audit");
    let audit_file = files.join("audit.json");
    let is_audited = || std::fs::read_to_string(&audit_file).is_ok_and(|events| events.contains(&alice));
    let page = ports::free_address();
    let audit = format!("output: {{file: {}}}", audit_file.display());
    let status_page = format!("address: \"{page}\", login: {{viewers: \"(uid=hanna)\"}}");
    let mut reading =
        Reading::with(directory, &service_account, "right", &[("audit", &audit), ("statusPage", &status_page)]);
    let proxy = &mut reading.proxy;

    let (status, checked) = check(proxy);
    assert!(status == Some(0) && checked.contains(REMEDY), "{checked}");
    wait::until_true("the auditor's search for locks", PATIENCE, || proxy.log().contains(REMEDY));
    assert!(!is_audited());
    assert_eq!(sign_in(proxy, page, "hanna"), "503");
    for name in NAMES_OF_ALICE {
        for command in ["explain", "flush"] {
            let said = run(proxy, &[command, name]);
            assert!(said.contains(REMEDY) && !said.to_lowercase().contains("no account"), "{said}");
        }
    }
    let locked = run(proxy, &["offenders", "--locked"]);
    assert!(locked.starts_with("Not known") && locked.contains(REMEDY), "{locked}");

    // Results from only the oldest entries must not be presented as complete.
    lock(directory, &veteran);
    for arguments in [["offenders", "--locked"], ["explain", "A. Moreau"]] {
        let said = run(proxy, &arguments);
        assert!(said.contains("is locked") && said.contains(REMEDY), "{said}");
    }
    assert!(check(proxy).1.contains(REMEDY));

    let (attribute, value) = GUIDE.lines().find(|line| *line == REMEDY).unwrap().split_once(": ").unwrap();
    set(&service_account, attribute, value);
    let (status, checked) = check(proxy);
    assert!(status == Some(0) && !checked.contains("searches at"), "{checked}");
    assert_eq!(sign_in(proxy, page, "hanna"), "303");
    for name in NAMES_OF_ALICE {
        let (_, explained) = ask(proxy, name);
        assert!(explained["person"]["dn"] == alice && explained["canLogIn"] == false, "{explained}");
    }
    let locked = run(proxy, &["offenders", "--locked"]);
    assert!(locked.matches("is locked").count() == 2 && !locked.contains("may be missing"), "{locked}");
    // The audit task searches for locked accounts at startup, and then only once a minute.
    proxy.restart();
    wait::until_true("the event of the lock", PATIENCE, is_audited);
}

fn lock(directory: &DirectoryServer389, dn: &str) {
    for _ in 0..3 {
        assert_ne!(login(&directory.endpoint(), dn, "wrong"), 0);
    }
    assert!(directory.locked(dn));
}

/// Signs in to the status page with the correct password, and returns the HTTP status.
fn sign_in(proxy: &Proxy, page: SocketAddr, name: &str) -> String {
    let curl = |arguments: &[&str]| {
        let mut command = Command::new("curl");
        command.args(["--silent", "--show-error", "--include", "--cacert"]).arg(&proxy.authority().ca_file);
        process::run(command.args(arguments).arg(format!("https://{page}/status/login")))
    };
    let form = curl(&[]);
    let token = form.split_once("name=\"token\" value=\"").unwrap().1.split('"').next().unwrap();
    let answer =
        curl(&["--data", &format!("name={name}&password=right"), "--data-urlencode", &format!("token={token}")]);
    answer.split(' ').nth(1).unwrap().to_owned()
}
