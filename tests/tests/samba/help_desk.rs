//! The help desk's answers count accounts rather than names, and miss no lockout.

use std::process::Command;

use bindproxy_tests::reading::{Reading, ask};
use bindproxy_tests::samba::{ADMINISTRATOR, ADMINISTRATOR_PASSWORD, DOMAIN, Samba};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::test_directory::TestDirectory as _;
use bindproxy_tests::{front, ports, process};

use crate::every_directory::pasted_names::run;
use crate::every_directory::settled::{LONG_FIRST_TTL, wait_for_survey};

#[test]
fn an_old_password_sent_under_three_names_of_an_account_is_reported_as_one_user_and_one_password() {
    let samba = Samba::shared();
    let dn = samba.add_user("three-names", "right");
    let address = ports::free_address();
    let page = format!("address: '{address}'");
    let reading =
        Reading::with(samba, ADMINISTRATOR, ADMINISTRATOR_PASSWORD, &[("statusPage", page.as_str()), LONG_FIRST_TTL]);
    let send = || {
        for name in [&dn, "EXAMPLE\\three-names", "three-names@example.test"] {
            assert_eq!(login(&reading.proxy.endpoint(), name, "stale"), 49);
        }
        samba.unlock(&dn);
        ask(&reading.proxy, "three-names").1
    };
    assert_eq!(send()["finding"], "nothingWrong");
    send();
    let explained = send();
    assert_eq!(explained["sentence"], "three-names can log in. One device still sends an old password.");
    assert!(explained["next"].as_str().unwrap().contains("rejects 1 incorrect password"), "{explained}");
    let offenders = run(&reading.proxy, &["offenders"]);
    assert_eq!(offenders.lines().filter(|line| line.starts_with("three-names ")).count(), 1, "{offenders}");
    let mut curl = Command::new("curl");
    let page = process::run(
        curl.arg("--cacert").arg(&reading.proxy.authority().ca_file).arg(format!("https://{address}/status/people")),
    );
    assert!(page.contains(">1 person<") && page.matches(">three-names<").count() == 1, "{page}");
}

#[test]
fn a_current_lockout_is_found_among_250_expired_lockouts() {
    let samba = Samba::start();
    let mut admin = samba.admin();
    front::replace(&mut admin, DOMAIN, &[("lockoutDuration", "-18000000000")]);
    let past: Vec<String> = (0..250).map(|number| Samba::dn(&format!("past-{number}"))).collect();
    past.iter().for_each(|dn| front::add(&mut admin, dn, &[("objectClass", "user")]));
    samba.write_all_past_the_rules(&past, "lockoutTime", "130000000000000000");
    let reading = Reading::start(&samba, ADMINISTRATOR, ADMINISTRATOR_PASSWORD);
    wait_for_survey(&reading.proxy);
    assert_eq!(run(&reading.proxy, &["offenders", "--locked"]), "No user is locked out.\n");
    samba.lock(&samba.add_user("locked-now", "right"));
    let locked = run(&reading.proxy, &["offenders", "--locked"]);
    assert!(locked.starts_with("locked-now is locked out") && locked.lines().count() == 1, "{locked}");
}
