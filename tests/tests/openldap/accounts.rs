//! The rights that the service account needs.

use bindproxy_core::account::{Kind, grant};
use bindproxy_tests::reading::{Reading, check};
use bindproxy_tests::request::Change;
use bindproxy_tests::slapd::{Settings, Slapd};

use crate::every_directory::first_contact::Contact;

#[test]
fn the_suggested_access_rule_is_enough_to_read_accounts() {
    let service_account = Slapd::dn("reader");
    let closed = "to * by anonymous auth by * none".to_owned();
    let rule = grant::rule(Kind::OpenLdap, &grant::Grantee::usual(&service_account));
    for (access, readable) in [(vec![closed.clone()], false), (vec![rule.clone(), closed], true)] {
        let slapd = Slapd::start(&Settings { access, ..Settings::default() });
        slapd.add_user("reader", "reader-password");
        let dn = slapd.add_user("alice", "right");
        slapd.modify(&dn, &[(Change::Replace, "userPassword", &[b"new"])]);
        let reading = Reading::start(&slapd, &service_account, "reader-password");
        let (said, (status, output)) = (reading.explain(&dn), check(&reading.proxy));
        println!("{said}\n{output}");
        assert_eq!(said["account"].is_object(), readable, "{said}");
        assert_eq!(status, Some(i32::from(!readable)), "{output}");
        if readable {
            assert!(
                output.contains(
                    "ok    lockout at directory: an old password causes 1 failure and the lockout threshold is 3"
                ),
                "{output}"
            );
        } else {
            assert!(said["error"].as_str().expect("an error").contains(&rule), "{said}");
            assert!(output.contains(&rule), "{output}");
            let (_, locked) = reading.proxy.get("/api/v1/locked").expect("an answer");
            assert!(locked.contains("which permission is missing"), "{locked}");
            assert!(reading.proxy.metric("bindproxy_account_reads_total", &[("result", "hidden")]) >= 1.0);
        }
    }
}

#[test]
fn a_service_account_that_must_change_its_password_is_not_reported_as_lacking_rights() {
    let slapd = crate::directory();
    let service_account = slapd.add_user("reset-reader", "old");
    slapd.modify(&service_account, &[(Change::Replace, "userPassword", &[b"new"])]);
    Contact::new(&slapd.ldaps(), &service_account, "new")
        .is_refused("the password of directory.bindDN must be changed");
}
