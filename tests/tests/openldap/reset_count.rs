//! The advice of `explain` and of the manual for resetting a failure count works at slapd.

use std::process::Command;

use bindproxy_tests::guessing::{RIGHT, Site, USER, guess, login_from, start};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Settings};
use bindproxy_tests::{process, reading};

#[test]
fn the_command_that_explain_advises_resets_the_failure_count_and_lets_the_user_in() {
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout(""));
    let dn = site.add_account("alice");
    guess(&site.slapd.endpoint(), &dn, 0..4);
    assert_eq!(login_from(USER, &proxy.endpoint(), &dn, RIGHT), 49);

    let explained = reading::ask(&proxy, &dn).1.to_string();
    let (_, advice) = explained.split_once("delete the account's ").expect(&explained);
    let (attribute, command) = advice.split('.').next().unwrap().split_once(" with ").expect(advice);
    assert!(include_str!("../../../docs/unlock.md").contains(&format!("`{attribute}` with `{command}`")));

    let files = Scratch::new("reset");
    let mut words = command.split(' ');
    let (status, output) = process::outcome(
        Command::new(words.next().unwrap())
            .args(words)
            .args(["-x", "-D", ADMIN, "-w", ADMIN_PASSWORD, "-H"])
            .arg(format!("ldap://{}", site.slapd.endpoint().socket_address()))
            .arg("-f")
            .arg(files.write("reset.ldif", format!("dn: {dn}\nchangetype: modify\ndelete: {attribute}\n"))),
    );
    assert!(status.success(), "{output}");
    assert_eq!(site.slapd.failures(&dn), 0);
    assert_eq!(login_from(USER, &proxy.endpoint(), &dn, RIGHT), 0);
}
