//! Tests that users can log in to Dovecot 2.3 and Postfix from familiar (previously used) addresses during an attack.

use std::thread;

use bindproxy_tests::guessing::RIGHT;
use bindproxy_tests::request;

use super::mail_server::Answer::{Accepted, Rejected, Unavailable};
use super::mail_server::{MailServer, smtp};
use super::site::{HOTEL, LAPTOP, ODD_NAMES, PHONE, Site, USER, correct, example};
use crate::attempt::Attempt;

#[test]
fn previously_used_addresses_can_still_log_in_during_1000_guesses() {
    let site = Site::start();
    // Enable Dovecot's authentication cache here, to check that the example configuration disables it.
    let server = MailServer::start(&site, "auth_cache_size = 1M");
    let postfix = server.start_postfix();
    let log_in = || {
        for address in [PHONE, LAPTOP] {
            assert_eq!(server.imap(&correct(address)), Accepted, "IMAP from {address}");
            assert_eq!(smtp(&postfix, &correct(address)), Accepted, "SMTP from {address}");
        }
        4
    };
    log_in();
    site.withstands(|attempts| server.send(attempts), log_in);
    assert_eq!(server.imap(&correct(HOTEL)), Rejected);
    assert_eq!(smtp(&postfix, &correct(HOTEL)), Rejected);
    assert_eq!(server.records().len(), 2, "a failed login records no address");
}

#[test]
fn a_login_from_a_familiar_address_fails_with_a_wrong_password_a_deleted_account_or_no_proxy() {
    let mut site = Site::start();
    let server = MailServer::start(&site, "");
    let postfix = server.start_postfix();
    let answers = |attempt: Attempt| {
        thread::scope(|scope| {
            let imap = scope.spawn(|| server.imap(&attempt));
            [smtp(&postfix, &attempt), imap.join().expect("the IMAP client's thread")]
        })
    };
    let deleted = site.directory.add_account("bob");
    for user in [USER, "bob"] {
        assert_eq!(answers(Attempt::new(PHONE, user, RIGHT)), [Accepted; 2]);
    }
    assert_eq!(server.records().len(), 2);

    assert_eq!(answers(Attempt::new(PHONE, USER, "incorrect")), [Rejected; 2]);
    assert_eq!(site.slapd().failures(&site.dn), 1);
    assert_eq!(answers(Attempt::new(PHONE, USER, "")), [Rejected; 2]);
    assert_eq!(site.slapd().admin().ask(&request::delete(&deleted)).code(), 0);
    assert_eq!(answers(Attempt::new(PHONE, "bob", RIGHT)), [Rejected; 2]);

    assert_eq!(answers(correct(PHONE)), [Accepted; 2]);
    site.stop_proxies();
    let [over_smtp, over_imap] = answers(correct(PHONE));
    assert_eq!(over_imap, Unavailable);
    // Postfix 3.7 does not pass on that a failure is temporary.
    assert_ne!(over_smtp, Accepted);
}

#[test]
fn a_familiar_address_does_not_admit_a_user_whom_the_configured_ldap_filter_excludes() {
    let site = Site::start();
    let server = MailServer::start_restricted(&site, "", "(!(title=no mail))");
    assert_eq!(server.imap(&correct(PHONE)), Accepted);
    site.slapd().modify(&site.dn, &[(request::Change::Replace, "title", &[b"no mail"])]);
    assert_eq!(server.send(&[correct(PHONE), correct(HOTEL)]), 0);
}

#[test]
fn an_address_becomes_familiar_however_the_directory_and_the_client_spell_the_name() {
    let site = Site::start();
    site.slapd().modify(&site.dn, &[(request::Change::Replace, "uid", &[USER.to_uppercase().as_bytes()])]);
    let server = MailServer::start(&site, "");
    let postfix = server.start_postfix();
    let devices = || [correct(PHONE), Attempt::new(LAPTOP, &USER.to_uppercase(), RIGHT)];
    assert_eq!(devices().map(|device| server.imap(&device)), [Accepted; 2]);
    site.block(|attempts| server.send(attempts));
    assert_eq!(devices().map(|device| [server.imap(&device), smtp(&postfix, &device)]), [[Accepted; 2]; 2]);
    assert_eq!(server.imap(&correct(HOTEL)), Rejected);
}

#[test]
fn the_example_sql_query_for_dovecot_2_4_contains_the_username_only_as_a_hash() {
    let file = example("dovecot-2.4/95-familiar.conf");
    let (_, query) = file.split_once("sql_query = ").expect("a query");
    let variables = query.lines().take(3).flat_map(|line| line.split("%{").skip(1));
    let variables: Vec<_> = variables.filter_map(|rest| rest.split('}').next()).collect();
    assert_eq!(variables, ["user | sha256 | hexlify", "remote_ip"]);
}

#[test]
fn a_familiar_address_expires_30_days_after_its_last_login() {
    let site = Site::start();
    let server = MailServer::start(&site, "");
    assert_eq!([PHONE, LAPTOP].map(|address| server.imap(&correct(address))), [Accepted; 2]);
    site.block(|attempts| server.send(attempts));

    server.set_age_of_records(29);
    server.run_daily_job();
    assert_eq!(server.send(&[correct(PHONE), correct(LAPTOP)]), 2);

    server.set_age_of_records(31);
    assert_eq!(server.imap(&correct(PHONE)), Accepted);
    server.run_daily_job();
    assert_eq!([PHONE, LAPTOP].map(|address| server.imap(&correct(address))), [Accepted, Rejected]);
}

/// By default, Dovecot itself rejects most usernames with special characters.
#[test]
fn a_username_cannot_alter_an_ldap_filter_or_a_file_path_even_if_dovecot_allows_every_character() {
    let site = Site::start();
    let server = MailServer::start(&site, "auth_username_chars =");
    assert_eq!(server.imap(&correct(PHONE)), Accepted);
    let binds = site.slapd().binds(&site.dn);
    for address in [PHONE, HOTEL] {
        assert_eq!(server.send(&ODD_NAMES.map(|name| Attempt::new(address, name, RIGHT))), 0);
    }
    assert_eq!(site.slapd().binds(&site.dn), binds);

    site.block(|attempts| server.send(attempts));
    let names = ["x/../../outside".to_owned(), format!("x/../{HOTEL}_{USER}"), "a*(b)".to_owned()];
    for name in &names {
        site.directory.add_account(name);
        assert_eq!(server.imap(&Attempt::new(PHONE, name, RIGHT)), Accepted, "{name}");
    }
    assert_eq!(server.records().len(), 1 + names.len(), "each record is in the folder: {:?}", server.records());
    assert_eq!(server.imap(&correct(HOTEL)), Rejected, "another user has made the address familiar");

    // The example's LDAP filters use the username `~` as a placeholder.
    site.slapd().add_user("~", "other");
    site.directory.add_account("bob");
    assert_eq!(server.send(&[Attempt::new(HOTEL, "bob", "other")]), 0);
}
