//! With the cache alone, a cached password of a locked account is rejected like a guess.

use std::thread;

use bindproxy::codec::code::{CONSTRAINT_VIOLATION, INVALID_CREDENTIALS, SUCCESS};
use bindproxy_directory::script::ScriptedResult;
use bindproxy_directory::{Behaviour, Match};
use bindproxy_tests::request;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::fixture::{ALICE, ALICE_PASSWORD, BOB, BOB_PASSWORD, PATIENT, fixture, fixture_with};

const OF_SAMBA: &str = "80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data 775, v1db1";
const OF_389_DS: &str = "Exceed password retry limit. Please try later.";

#[test]
fn a_cached_password_gets_the_response_for_a_locked_account_until_the_user_logs_in() {
    for (code, text) in [(INVALID_CREDENTIALS, OF_SAMBA), (CONSTRAINT_VIOLATION, OF_389_DS)] {
        let (directory, proxy) = fixture();
        let response = |password| {
            let answer = proxy.endpoint().connect().ask(&request::bind(ALICE, password));
            (answer.code(), answer.diagnostic().to_owned())
        };
        let wrong = response("old");
        let locked = Behaviour::Result(ScriptedResult::code(code).with_diagnostic(text));
        directory.script(|script| {
            script.when(Match::bind().named(ALICE), locked);
        });
        let binds = directory.binds(ALICE);
        assert_eq!(["guess", "old"].map(response), [(); 2].map(|()| (code, text.to_owned())));
        assert_eq!(directory.binds(ALICE), binds + 1);
        directory.script(|script| script.clear());
        assert_eq!(response(ALICE_PASSWORD).0, SUCCESS);
        assert_eq!(response("old"), wrong);
    }
}

#[test]
fn a_cached_rejection_waits_for_the_directory_only_if_the_name_may_be_locked() {
    let (directory, proxy) = fixture();
    let front = proxy.endpoint();
    for (name, password) in ["1", "2", "3", "4", "old"].map(|it| (ALICE, it)).into_iter().chain([(BOB, "old")]) {
        assert_eq!(login(&front, name, password), INVALID_CREDENTIALS);
    }
    let hold = directory.hold(Match::search());
    thread::scope(|scope| {
        let phone = scope.spawn(|| login(&front, ALICE, "old"));
        wait::until_true("the read of the rootDSE", PATIENCE, || hold.requests() > 0);
        assert_eq!(login(&front, BOB, "old"), INVALID_CREDENTIALS);
        assert!(!phone.is_finished());
        hold.release();
        assert_eq!(phone.join().unwrap(), INVALID_CREDENTIALS);
    });
    assert_eq!([ALICE, BOB].map(|name| directory.binds(name)), [5, 1]);
}

#[test]
fn the_next_bind_on_a_dedicated_connection_does_not_show_whether_the_first_was_cached() {
    let policy = format!("{PATIENT}, reuseConnections: false");
    let (directory, proxy) = fixture_with(|configuration| configuration.section("upstreamPolicy", &policy));
    for password in ["1", "2", "3", "4", "old"] {
        assert_eq!(login(&proxy.endpoint(), ALICE, password), INVALID_CREDENTIALS);
    }
    for password in ["guess", "old"] {
        let mut client = proxy.endpoint().connect();
        assert_eq!(client.bind(ALICE, password), INVALID_CREDENTIALS);
        let anonymous = directory.binds("");
        assert_eq!(client.bind(BOB, BOB_PASSWORD), SUCCESS);
        assert_eq!(directory.binds(""), anonymous, "{password}");
    }
    assert_eq!([ALICE, ""].map(|name| directory.binds(name)), [6, 1]);
}
