//! Binds that overlap, step by step.

use std::sync::Arc;

use super::bind::Bind;
use super::site::Site;
use crate::account::Kind::{DirectoryServer389, FreeIpa, OpenLdap};
use crate::account::PasswordChange;
use crate::decision::Found;
use crate::decision::ask_coordinator::CoordinatorAnswer;
use crate::decision::login_queue::LoginRate;
use crate::decision::step::{FlowError, Protection, RefusalReason, SlotResult, Step, StepResult};
use crate::store::record::Validity;
use crate::store::{Conclusion, FlushScope, HashKey, Keys, StoreEffect, StorePolicy, Verdict, fixture};

fn plain() -> Site {
    Site { protection: Protection::default(), ..Site::reading(OpenLdap, 5) }
}

fn is_coalesced(step: &Step<()>) -> bool {
    matches!(step, Step::Refuse { reason: RefusalReason::Coalesced, .. })
}

fn change_key(site: &Site) {
    let keys = Keys::new(&HashKey::from_bytes([4; 32]), Some(&HashKey::from_bytes([3; 32])), true);
    site.cache.set_policy(StorePolicy { keys, ..fixture::policy() });
}

#[test]
fn an_identical_bind_shares_a_rejection_but_is_forwarded_itself_after_a_success() {
    for password in ["old", "right"] {
        let site = &mut plain();
        let [first, mut second] = [(); 2].map(|()| Bind::begin(site, "a", password));
        assert!(matches!(second.step, Step::AwaitIdentical(())) && !second.flow.has_ended());
        let mut first = first.send(site);
        assert!(first.out.conclusion.is_some() && !first.out.effects.is_empty());
        let step = second.tell(site, first.release());
        assert!(if password == "old" { is_coalesced(step) } else { matches!(step, Step::Send { .. }) });
    }
}

#[test]
fn a_bind_that_ends_without_an_answer_lets_the_next_identical_bind_ask_the_directory() {
    let ends: [fn(&mut Bind, &mut Site); 3] = [
        |bind, site| bind.flow.abandon(&site.cache, site.now, &mut bind.out),
        |bind, site| assert!(matches!(bind.tell(site, StepResult::Read(None)), Step::Fail(FlowError::NoDirectory))),
        |bind, site| {
            assert!(matches!(bind.tell(site, StepResult::Slot(SlotResult::Alone, LoginRate::Quiet)), Step::Fail(_)))
        },
    ];
    for end in ends {
        let site = &mut Site::soft(OpenLdap, 5);
        let [mut first, mut second, mut third] = [(); 3].map(|()| Bind::begin(site, "a", "old"));
        end(&mut first, site);
        assert!(first.flow.has_ended() && first.out.conclusion == Some(Conclusion::Fault));
        assert!(matches!(second.tell(site, first.release()), Step::Read { .. }));
        assert!(matches!(third.tell(site, StepResult::Released(None)), Step::Fail(FlowError::TimedOut)));
    }
}

#[test]
fn a_bind_is_not_forwarded_if_the_member_that_coordinates_its_name_answers_it_or_is_unreachable() {
    let answered = |answer| {
        let site = &mut plain();
        Bind::begin(site, "foreign", "old").tell(site, StepResult::CoordinatorAnswered(answer)).clone()
    };
    assert!(is_coalesced(&answered(CoordinatorAnswer::Verdict(Arc::new(Verdict::invalid_credentials())))));
    assert!(matches!(answered(CoordinatorAnswer::Busy), Step::Fail(FlowError::CoordinatorUnreachable)));
    assert!(matches!(answered(CoordinatorAnswer::TimedOut), Step::Fail(FlowError::TimedOut)));
}

#[test]
fn a_failure_in_flight_during_a_key_rotation_is_cached_under_the_new_key() {
    let site = &mut plain();
    let bind = Bind::begin(site, "a", "old");
    change_key(site);
    assert!(bind.send(site).flow.credential().previous.is_some());
    assert_eq!(site.bind("a", "old"), "remembered");
}

#[test]
fn a_bind_that_waited_through_a_key_rotation_joins_identical_binds_under_the_new_key() {
    for has_failed in [true, false] {
        let site = &mut plain();
        let mut early = Bind::begin(site, "foreign", "old");
        // A flush keeps the next bind from waiting for this one.
        let _ = site.cache.flush(FlushScope::Name(b"foreign"), site.now);
        change_key(site);
        let mut late = Bind::begin(site, "foreign", "old");
        late.tell(site, StepResult::CoordinatorAnswered(CoordinatorAnswer::Go));
        let _late = if has_failed { late.send(site) } else { late };
        let step = early.tell(site, StepResult::CoordinatorAnswered(CoordinatorAnswer::Go));
        assert!(if has_failed { is_coalesced(step) } else { matches!(step, Step::AwaitIdentical(())) }, "{step:?}");
    }
}

/// Returns two logins with the known-good password that do not wait for each other, neither of which has a login slot
/// yet.
fn two_logins(site: &mut Site) -> [Bind; 2] {
    site.bind("a", "right");
    let [first, mut second, mut third] = [(); 3].map(|()| Bind::begin(site, "a", "right"));
    let mut first = first.prepare(site).send(site);
    second.tell(site, first.release());
    third.tell(site, first.release());
    [second, third]
}

#[test]
fn a_login_that_waited_for_the_concurrency_limit_shares_the_rejection_of_the_previous_login() {
    let site = &mut Site::soft(OpenLdap, 5);
    let [first, mut second] = two_logins(site);
    site.change("new");
    first.prepare(site).send(site);
    assert!(is_coalesced(second.tell(site, StepResult::Slot(SlotResult::AmongOthers, LoginRate::Quiet))));
}

#[test]
fn a_password_that_succeeded_for_one_login_is_cached_as_failed_if_the_next_queued_login_fails() {
    let site = &mut Site::soft(OpenLdap, 5);
    let [first, mut second] = two_logins(site);
    first.prepare(site).send(site);
    second.tell(site, StepResult::Slot(SlotResult::AmongOthers, LoginRate::Quiet));
    site.change("new");
    second.send(site);
    assert_eq!(site.bind("a", "right"), "remembered");
}

#[test]
fn a_former_password_stays_known_bad_regardless_of_the_order_in_which_logins_finish() {
    for (succeeds, is_first) in [(true, true), (true, false), (false, true)] {
        let site = &mut Site::soft(OpenLdap, 5);
        site.bind("b", "right");
        let [before, after] = two_logins(site).map(|bind| bind.prepare(site));
        let outcome = succeeds.then(|| site.answer("right"));
        site.change("new");
        let outcome = outcome.unwrap_or_else(|| site.answer("right"));
        if is_first {
            before.finish(site, outcome);
            after.send(site);
        } else {
            after.send(site);
            before.finish(site, outcome);
        }
        site.wait(1_000.0);
        assert!(!site.sends(1, "right") && site.bind("b", "right").ends_with("wrong"), "{succeeds} {is_first}");
        assert!(site.record().changed_since_login().is_some());
    }
}

#[test]
fn a_bind_in_flight_during_a_flush_is_not_cached_but_its_failed_password_can_still_be_throttled() {
    let site = &mut Site::soft(FreeIpa, 5);
    let bind = Bind::begin(site, "a", "old").prepare(site);
    site.flush();
    let bind = bind.send(site);
    assert!(bind.out.effects.iter().all(|effect| !matches!(effect, StoreEffect::Learned { .. })));
    site.fail_elsewhere(1);
    assert!(!site.sends(2, "old"));
}

#[test]
fn an_account_is_read_again_after_taking_its_mutex_if_it_has_failures_or_another_bind_intervened() {
    for (failures, meanwhile, is_sent) in
        [(0, None, true), (1, None, false), (0, Some("guess"), false), (0, Some("right"), false)]
    {
        let mut site = Site::soft(OpenLdap, 5);
        site.state.failures = Some(failures);
        let (mut bind, read) = (Bind::begin(&mut site, "a", "other"), site.read());
        assert!(matches!(bind.tell(&mut site, StepResult::Read(Some(read))), Step::Lock { .. }));
        if let Some(password) = meanwhile {
            site.bind("b", password);
        }
        assert_eq!(
            matches!(bind.tell(&mut site, StepResult::LockedWithoutWaiting), Step::Send { .. }),
            is_sent,
            "{failures} {meanwhile:?}"
        );
    }
}

#[test]
fn a_known_good_password_failing_under_a_new_name_triggers_an_account_read_even_after_a_timeout() {
    let mut site = Site::soft(OpenLdap, 5);
    site.bind("a", "right");
    site.bind("b", "guess");
    site.change("new");
    site.found = Some(Found::Late);
    let mut login = Bind::begin(&mut site, "b", "right").prepare(&mut site);
    let outcome = site.answer("right");
    assert!(matches!(login.tell(&mut site, StepResult::Answered(outcome)), Step::Read { .. }));
}

#[test]
fn a_password_change_first_seen_in_the_account_read_after_a_guess_is_recorded() {
    let mut site = Site::soft(OpenLdap, 5);
    site.bind("a", "right");
    let guess = Bind::begin(&mut site, "a", "guess").prepare(&mut site);
    site.change("new");
    guess.send(&mut site);
    assert!(site.record().changed_since_login().is_some());
}

#[test]
fn the_failure_of_a_known_good_password_triggers_an_account_read_even_if_the_last_one_timed_out() {
    let mut site = Site::soft(OpenLdap, 5);
    site.bind("a", "right");
    site.bind("a", "guess");
    site.found = Some(Found::Late);
    let login = Bind::begin(&mut site, "a", "right").prepare(&mut site);
    (site.found, site.right, site.counts) = (Some(Found::Nobody), "nobody has this name", false);
    login.send(&mut site);
    (site.found, site.right, site.counts) = (None, "right", true);
    site.wait(3.0);
    assert_eq!(site.scattered_guesses(), 2);
    assert!(site.sends(1, "right"));
}

#[test]
fn a_name_that_resolves_to_a_different_account_on_each_read_is_answered_with_busy() {
    let site = &mut Site::soft(OpenLdap, 5);
    let (mut bind, mut locks) = (Bind::begin(site, "a", "old"), 0);
    while let Step::Read { .. } = bind.step {
        site.state.account.0[0] += 1;
        let read = site.read();
        if let Step::Lock { .. } = bind.tell(site, StepResult::Read(Some(read))) {
            locks += 1;
            assert!(locks < 10);
            bind.tell(site, StepResult::Locked(Ok(())));
        }
    }
    assert!(matches!(bind.step, Step::Fail(FlowError::FailuresUnknown)) && locks == 4, "{locks}");
}

#[test]
fn shadow_mode_counts_the_second_of_two_identical_failures_as_avoidable() {
    let site = &mut plain();
    site.protection.is_shadow = true;
    for (password, second) in [("old", true), ("right", false)] {
        let binds = [(); 2].map(|()| Bind::begin(site, "a", password));
        let refused = binds.map(|bind| bind.send(site).out.outcome.unwrap().would_be_refused);
        assert_eq!(refused, [Some(false), Some(second)]);
    }
}

#[test]
fn a_second_concurrent_failure_of_a_password_is_counted_but_does_not_extend_its_ttl() {
    let site = &mut Site::soft(OpenLdap, 5);
    let [first, second] = two_logins(site).map(|bind| bind.prepare(site));
    site.right = "nothing";
    first.send(site);
    let (_, before) = site.record().failures().next().unwrap();
    site.server = 2;
    second.send(site);
    let failures: Vec<_> =
        site.record().failures().map(|(_, it)| (it.validity, it.until, it.spent, it.shown_by)).collect();
    assert_eq!(failures, [(Validity::ForTtl, before.until, 2, Some(site.read().server.current))]);
}

#[test]
fn a_former_password_is_known_bad_immediately_even_if_it_was_not_cached_for_its_name() {
    let site = &mut Site::soft(OpenLdap, 5);
    let [before, after] = two_logins(site).map(|bind| bind.prepare(site));
    before.send(site);
    site.change_just_now("new");
    after.send(site);
    assert!(site.bind("b", "right").ends_with("wrong"));
}

#[test]
fn a_failed_password_is_not_sent_to_a_lagging_replica_unless_it_has_succeeded_since() {
    for has_succeeded in [false, true] {
        let site = &mut Site::reading(OpenLdap, 30);
        site.bind("a", "early");
        (0..16).for_each(|guess| _ = site.bind("b", &guess.to_string()));
        let behind = site.read();
        site.change("early");
        assert!(!has_succeeded || site.bind("c", "early").ends_with("send"));
        let mut bind = Bind::begin(site, "a", "early");
        let ahead = site.read();
        assert!(matches!(bind.tell(site, StepResult::Read(Some(ahead))), Step::Lock { .. }));
        bind.tell(site, StepResult::Locked(Ok(())));
        let step = bind.tell(site, StepResult::Read(Some(behind)));
        assert_eq!(matches!(step, Step::Refuse { .. }), !has_succeeded, "{step:?}");
    }
}

#[test]
fn a_failure_in_flight_when_a_password_change_resets_the_failure_count_is_counted_as_failure_one() {
    for (kind, spent) in [(OpenLdap, 1), (FreeIpa, 2)] {
        let site = &mut Site::soft(kind, 5);
        site.bind("a", "first");
        let bind = Bind::begin(site, "a", "second").prepare(site);
        site.counts = false;
        let outcome = site.answer("second");
        site.change_just_now("new");
        bind.finish(site, outcome);
        assert_eq!(site.record().failures().next_back().unwrap().1.spent, spent);
    }
}

#[test]
fn a_new_password_used_before_the_directory_records_the_time_of_its_change_stays_known_good() {
    let site = &mut Site::soft(DirectoryServer389, 3);
    (site.right, site.state.last_write) = ("new", Some(site.state.read_at));
    let (mut bind, undated) = (Bind::begin(site, "a", "new"), site.read());
    site.change_just_now("new");
    bind.tell(site, StepResult::Read(Some(undated)));
    bind.tell(site, StepResult::LockedWithoutWaiting);
    bind.prepare(site).send(site);
    assert!(site.sends(1, "guess") && site.sends(1, "new"));
}

#[test]
fn constant_writes_to_an_entry_delay_a_new_password_but_do_not_reject_it() {
    let site = &mut Site::soft(DirectoryServer389, 5);
    (site.state.changed, site.state.last_write) = (PasswordChange::Entry(site.state.read_at), Some(site.state.read_at));
    let (mut bind, mut pauses) = (Bind::begin(site, "a", "right"), Vec::new());
    while let Step::Read { .. } = bind.step {
        site.change_just_now("right");
        let read = site.read();
        if let Step::Lock { after, .. } = bind.tell(site, StepResult::Read(Some(read))) {
            pauses.push(after.as_secs());
            assert!(pauses.len() < 10);
            bind.tell(site, StepResult::Locked(Ok(())));
        }
    }
    assert!(matches!(bind.step, Step::Send { .. }) && pauses == [0, 1, 1, 1], "{pauses:?}");
}

#[test]
fn a_bind_that_waited_after_one_write_to_the_account_waits_again_if_a_password_change_follows() {
    let site = &mut Site::soft(DirectoryServer389, 3);
    site.state.last_write = Some(site.state.read_at);
    let (mut bind, written) = (Bind::begin(site, "a", "new"), site.read());
    bind.tell(site, StepResult::Read(Some(written)));
    bind.tell(site, StepResult::LockedWithoutWaiting);
    site.wait(1.0);
    bind.tell(site, StepResult::Locked(Ok(())));
    site.state.last_write = Some(site.state.read_at);
    let undated = site.read();
    site.change_just_now("new");
    bind.tell(site, StepResult::Read(Some(undated)));
    bind.prepare(site).send(site);
    assert!(site.sends(1, "guess") && site.sends(1, "new"));
}

#[test]
fn a_failure_under_the_previous_hashing_key_stays_cached_until_the_password_changes() {
    let site = &mut Site::reading(OpenLdap, 5);
    assert!(site.sends(1, "early"));
    change_key(site);
    site.wait(3.0);
    assert_eq!([site.bind("a", "early"), site.bind("a", "early")], ["read wrong", "remembered"]);
    site.change("early");
    assert!(site.sends(1, "early"));
}
