//! What an attacker can learn about the cached passwords of a locked account, without account state tracking.

use std::time::Duration;

use super::bind::Bind;
use super::site::Site;
use crate::decision::step::{RefusalReason, Step, StepResult};
use crate::store::Release;

const WRONG: &str = "80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data 52e, v1db1";
const LOCKED: &str = "80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data 775, v1db1";

/// Returns a site where a phone has sent the current password to a locked account, which OpenLDAP does not reveal.
fn silently_locked(name: &str) -> Site {
    let mut site = Site::cache_alone();
    site.bind(name, "right");
    site.right = "nothing";
    for password in ["one", "two", "three", "four", "five", "right"] {
        assert!(site.bind(name, password).ends_with("send"));
    }
    site
}

/// Returns a site with a cached old password, whose directory has then answered "locked".
fn openly_locked() -> Site {
    let mut site = Site { diagnostic: WRONG, ..Site::cache_alone() };
    assert_eq!(["old", "old"].map(|password| site.bind("a", password)), ["send", "remembered"]);
    (site.diagnostic, site.counts) = (LOCKED, false);
    assert_eq!(site.bind("a", "guess"), "send");
    site
}

#[test]
fn a_cached_password_takes_the_steps_of_a_guess_without_being_forwarded() {
    let mut site = silently_locked("a");
    assert_eq!(["guess", "right"].map(|password| site.bind("a", password)), ["send", "imitate wrong"]);
    assert_eq!(site.last.refusal, Some(RefusalReason::StillWrong));

    let mut site = silently_locked("foreign");
    assert_eq!(
        ["guess", "right"].map(|password| site.bind("foreign", password)),
        ["owner send", "owner imitate wrong"]
    );
    site.answers = false;
    assert_eq!(site.bind("foreign", "right"), "owner imitate busy");
}

#[test]
fn identical_binds_wait_for_a_cached_password_as_they_do_for_a_guess() {
    let site = &mut silently_locked("a");
    let [mut first, mut second, third] = [(); 3].map(|()| Bind::begin(site, "a", "right"));
    assert!([&second, &third].iter().all(|bind| matches!(bind.step, Step::AwaitIdentical(()))));
    // If the first one gets no connection, the next one takes its place, and is not forwarded either.
    first.flow.abandon(&site.cache, site.now, &mut first.out);
    assert!(matches!(second.tell(site, first.release()), Step::Imitate { .. }));
    assert!(matches!(second.tell(site, StepResult::Imitated(Ok(()))), Step::Refuse { .. }));
    assert!(matches!(second.out.released[..], [((), Release::Answer(_))]));
}

#[test]
fn failures_at_other_members_count_toward_a_possible_lockout() {
    let (other, mut site) = (silently_locked("a"), Site::cache_alone());
    site.now = other.now;
    other.cache.export(0, 100, other.now).facts.iter().for_each(|fact| drop(site.cache.merge(fact, site.now)));
    assert_eq!(site.bind("a", "right"), "imitate wrong");
}

#[test]
fn a_cached_rejection_takes_as_long_as_the_fastest_recent_one_of_the_directory() {
    let mut site = openly_locked();
    for (pause, answer_time, milliseconds) in [(600.0, 9.0, 1_000), (0.0, 0.02, 20), (0.0, 0.5, 20)] {
        site.wait(pause);
        site.answer_time = answer_time;
        assert_eq!(["guess", "old"].map(|password| site.bind("a", password)), ["send", "imitate wrong"]);
        assert_eq!(site.last.imitated, Some(Duration::from_millis(milliseconds)));
    }
}

#[test]
fn a_cached_password_gets_the_locked_response_until_the_directory_checks_a_password() {
    for password in ["right", "typo"] {
        let mut site = openly_locked();
        site.diagnostic = "a response that an attacker can provoke";
        site.bind("a", "guess");
        assert_eq!((site.bind("a", "old").as_str(), &site.last.diagnostic[..]), ("imitate wrong", LOCKED.as_bytes()));
        site.diagnostic = WRONG;
        assert_eq!([password, "old"].map(|password| site.bind("a", password)), ["send", "remembered"]);
    }
}

#[test]
fn a_sprayed_password_is_rejected_like_a_cached_one_at_a_locked_account() {
    let mut site = openly_locked();
    site.refuses_sprays = Some(true);
    assert_eq!((site.bind("a", "sprayed").as_str(), &site.last.diagnostic[..]), ("imitate sprayed", LOCKED.as_bytes()));
}

#[test]
fn cached_passwords_are_rejected_at_once_after_a_login_and_where_the_directory_would_report_a_lockout() {
    let mut site = silently_locked("a");
    site.right = "new";
    assert_eq!(["new", "one"].map(|password| site.bind("a", password)), ["send", "remembered"]);

    let mut site = Site { diagnostic: WRONG, ..Site::cache_alone() };
    assert_eq!(site.guesses(1), 10);
    assert_eq!(["old", "old"].map(|password| site.bind("a", password)), ["send", "remembered"]);
}
