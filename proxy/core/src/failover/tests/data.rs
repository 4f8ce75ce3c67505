//! Tests what the answers of the health checks show about a server's data.

use super::super::Degradation::{self, BaseFails, BaseUnanswered, BindsFail, Empty, Incomplete};
use super::super::Tier::{Down, Failing, Healthy, Skipped, Substitute};
use super::super::view::BaseAnswer::{
    self, CsnUnanswered, Dropped, Entry, Errs, Fails, Forbidden, Missing, Synchronized, Unanswered, Unknown,
    Unsynchronized,
};
use super::super::view::{BindAnswer, ServiceAccountView, View};
use super::super::{Advice, Observation, ShownState};
use super::{Site, TIMEOUT, anonymous, bases, closed, logged_in};
use crate::time::ProcessTick;

fn rejecting(is_certain: bool) -> View {
    closed(ServiceAccountView::Missing { is_certain })
}

fn degradation_of_standby(standby: View, primary: View) -> Option<Degradation> {
    Site::showing(&[primary, standby]).address(1).diagnosis.map(|it| it.degradation)
}

#[test]
fn without_base_dns_a_symptom_counts_only_if_no_suffix_is_free_of_it() {
    type Row = (&'static [BaseAnswer], &'static [BaseAnswer], Option<Degradation>, Option<Degradation>);
    let table: [Row; 21] = [
        (&[Dropped], &[Entry], Some(Degradation::Disconnects), Some(Degradation::Disconnects)),
        (&[Dropped], &[Dropped], None, None),
        (&[Errs(1)], &[Entry], Some(BaseFails(1)), Some(BaseFails(1))),
        (&[Errs(1)], &[Errs(1)], None, None),
        (&[Missing], &[Entry], Some(Empty), Some(Empty)),
        (&[Missing], &[Forbidden], Some(Empty), Some(Empty)),
        (&[Missing], &[Missing], None, None),
        (&[Missing], &[Unknown], None, None),
        (&[Unsynchronized], &[Synchronized], Some(Incomplete), Some(Incomplete)),
        (&[Unsynchronized], &[Entry], None, None),
        (&[Entry], &[Synchronized], None, None),
        (&[Unknown], &[Synchronized], None, None),
        (&[Fails(10)], &[], Some(BaseFails(10)), Some(BaseFails(10))),
        (&[Unanswered(TIMEOUT)], &[Unknown], Some(BaseUnanswered(TIMEOUT)), Some(BaseUnanswered(TIMEOUT))),
        (&[Missing, Entry], &[Missing, Entry], None, None),
        (&[Missing, Entry], &[Entry, Entry], None, Some(Empty)),
        (&[Unsynchronized, Missing], &[Synchronized, Entry], Some(Empty), Some(Empty)),
        (&[Fails(52), Entry], &[Fails(52), Entry], None, None),
        (&[Fails(52), Entry], &[Entry, Entry], None, Some(BaseFails(52))),
        (&[Fails(10), Missing], &[Fails(10), Missing], None, None),
        (&[], &[Entry], None, None),
    ];
    for (own, other, together, each) in table {
        let found = [false, true].map(|has_configured_bases| {
            degradation_of_standby(View { has_configured_bases, ..anonymous(own) }, anonymous(other))
        });
        assert_eq!(found, [together, each], "{own:?} beside {other:?}");
    }
}

#[test]
fn an_unused_empty_suffix_does_not_conceal_the_failure_of_the_one_that_worked() {
    let mut site = Site::showing(&[anonymous(&[Missing, Entry])]);
    site.show(&[anonymous(&[Missing, Fails(52)])]);
    assert_eq!(site.tiers(), [Failing]);
}

#[test]
fn a_difference_that_costs_no_clients_is_a_remark() {
    for (own, expected) in
        [([Entry, Missing], Some(Empty)), ([Entry, Fails(52)], Some(BaseFails(52))), ([Entry; 2], None)]
    {
        let plan = Site::showing(&[anonymous(&own), anonymous(&[Entry; 2])]).address(0);
        assert_eq!((plan.tier, plan.remark.map(|it| it.degradation)), (Healthy, expected));
    }
}

#[test]
fn two_checks_with_a_symptom_degrade_a_server_and_one_without_restores_it() {
    let mut site = Site::showing(&[anonymous(&[Entry]), anonymous(&[Entry])]);
    let tiers =
        [Fails(51), Entry, Unanswered(TIMEOUT), Fails(52), Entry, Missing, Missing, Fails(51), Entry].map(|it| {
            site.check(&[anonymous(&[it]), anonymous(&[Entry])]);
            site.tiers()[0]
        });
    assert_eq!(tiers, [Healthy, Healthy, Healthy, Failing, Healthy, Healthy, Skipped, Skipped, Healthy]);
}

#[test]
fn an_error_for_the_invented_name_counts_only_if_a_server_with_entries_answers_it_normally() {
    let binding = |base, answer| View { bind_answer: answer, ..anonymous(&[base]) };
    for own in [BindAnswer::of(53), BindAnswer::none_within(TIMEOUT)] {
        let normal = Some(BindAnswer::of(49));
        let others = [(Entry, normal), (Synchronized, normal), (Entry, Some(own)), (Entry, None), (Missing, normal)];
        let found = others.map(|(base, it)| {
            let plan = Site::showing(&[binding(Entry, Some(own)), binding(base, it)]).address(0);
            (plan.tier, plan.errs_at_binds, plan.errs_like_the_others)
        });
        let (failing, usual) = ((Failing, true, false), (Healthy, true, true));
        assert_eq!(found, [failing, failing, usual, usual, usual]);
    }
    let unavailable = binding(Entry, Some(BindAnswer::of(52)));
    assert_eq!(degradation_of_standby(unavailable, anonymous(&[Entry])), Some(BindsFail(52)));
}

#[test]
fn servers_are_compared_only_by_their_answers_to_the_same_identity() {
    assert_eq!(degradation_of_standby(anonymous(&[Missing]), logged_in(Entry)), None);
    assert_eq!(degradation_of_standby(logged_in(Unsynchronized), anonymous(&[Synchronized])), None);
    assert_eq!(degradation_of_standby(logged_in(Unsynchronized), logged_in(Synchronized)), Some(Incomplete));
    assert_eq!(degradation_of_standby(rejecting(false), logged_in(Missing)), Some(Empty));
    assert_eq!(degradation_of_standby(rejecting(true), rejecting(true)), None);
}

#[test]
fn no_interrupted_check_makes_an_incomplete_server_look_healthy() {
    let table = [
        (anonymous(&[Entry, Entry]), anonymous(&[Unanswered(TIMEOUT)]), anonymous(&[Missing, Missing])),
        (anonymous(&[Entry]), anonymous(&[Fails(51)]), anonymous(&[Missing])),
        (anonymous(&[Entry]), anonymous(&[Dropped]), anonymous(&[Missing])),
        (anonymous(&[Entry]), anonymous(&[Errs(80)]), anonymous(&[Missing])),
        (logged_in(Entry), logged_in(Unanswered(TIMEOUT)), logged_in(Missing)),
        (logged_in(Entry), closed(ServiceAccountView::Unanswered), rejecting(true)),
        (anonymous(&[Synchronized]), anonymous(&[CsnUnanswered]), anonymous(&[Unsynchronized])),
        (anonymous(&[Synchronized]), anonymous(&[CsnUnanswered]), anonymous(&[Missing])),
    ];
    for (complete, interrupted, empty) in table {
        for views in [[interrupted.clone(), empty.clone()], [complete.clone(), interrupted.clone()]] {
            let mut site = Site::showing(&[complete.clone(), empty.clone()]);
            site.show(&views);
            assert_eq!(site.tiers()[1], Skipped, "{views:?}");
        }
    }
}

#[test]
fn an_unanswered_login_does_not_conceal_a_rebuild_that_anonymous_clients_see() {
    let open = View { anonymous: anonymous(&[Entry]).anonymous, ..logged_in(Entry) };
    let mut site = Site::showing(&[open.clone(), open.clone()]);
    site.show(&[closed(ServiceAccountView::Unanswered), open]);
    assert_eq!(site.tiers(), [Skipped, Healthy]);
}

#[test]
fn a_rebuilding_server_waits_until_the_others_have_been_out_for_two_minutes() {
    let promoted = View { is_unsynchronized: true, ..View::default() };
    for (before, after) in [
        (anonymous(&[Synchronized]), anonymous(&[Unsynchronized])),
        (logged_in(Entry), logged_in(Missing)),
        (logged_in(Entry), rejecting(true)),
        (View { anonymous: anonymous(&[Entry]).anonymous, ..logged_in(Entry) }, rejecting(false)),
        (View::default(), promoted),
    ] {
        for is_omitted in [false, true] {
            let mut site = Site::showing(&[before.clone(), before.clone()]);
            (0..2).for_each(|_| site.pass(5_000).check_one(1, &after));
            site.servers[0].is_unlisted = is_omitted;
            if is_omitted {
                drop(site.plan())
            } else {
                site.stop(0)
            }
            let plan = site.pass(119_999).plan();
            assert_eq!((plan.servers[1].0.tier, plan.is_cut_off), (Skipped, true), "{after:?}");
            assert_eq!(plan.expires, ProcessTick(site.now.0 + 1));
            let plan = site.pass(1).plan();
            assert_eq!((plan.servers[1].0.tier, plan.is_cut_off), (Substitute, false), "{after:?}");
            assert!(plan.servers[1].0.is_chosen && matches!(plan.servers[1].0.state, ShownState::Degraded(_)));
            site.check_one(1, &before);
            assert_eq!(site.tiers()[1], Healthy);
        }
    }
}

#[test]
fn an_emptied_server_waits_only_once_its_base_entry_is_back_without_its_context_csn() {
    let mut site = Site::showing(&[anonymous(&[Synchronized]), anonymous(&[Synchronized])]);
    site.stop(0);
    let tiers = [Missing, Missing, Unsynchronized, Synchronized].map(|answer| {
        site.pass(5_000).check_one(1, &anonymous(&[answer]));
        assert!(site.address(1).shows_replication);
        site.tiers()[1]
    });
    assert_eq!(tiers, [Healthy, Substitute, Skipped, Healthy]);
}

#[test]
fn a_rejection_that_may_mean_a_changed_password_is_a_loss_only_if_another_server_accepts_it_afterward() {
    for (has_new_login, expected) in [(false, Healthy), (true, Skipped)] {
        let mut site = Site::showing(&[logged_in(Entry), logged_in(Entry)]);
        site.check(&[rejecting(false), logged_in(Entry)]);
        site.check(&[rejecting(false), View { has_new_login, ..logged_in(Entry) }]);
        assert_eq!(site.tiers()[0], expected);
    }
}

#[test]
fn what_every_server_has_lost_is_the_new_baseline() {
    for (before, after) in [
        (anonymous(&[Entry]), anonymous(&[Missing])),
        (logged_in(Synchronized), logged_in(Unsynchronized)),
        (logged_in(Entry), rejecting(true)),
    ] {
        let mut site = Site::showing(&[before.clone(), before.clone()]);
        site.show(&[after.clone(), before.clone()]);
        assert_eq!(site.tiers(), [Skipped, Healthy]);
        assert!(site.address(0).diagnosis.unwrap().to_string().contains("reload --force"));
        site.check(&[after.clone(), after.clone()]);
        assert_eq!(site.tiers(), [Healthy; 2]);
        let mut only = Site::showing(&[before]);
        only.show(&[after]);
        assert_eq!(only.server(0).state, ShownState::Healthy);
    }
}

#[test]
fn a_common_loss_is_accepted_beside_a_stopped_server_and_with_different_suffixes() {
    let mut site = Site::showing(&[logged_in(Entry), logged_in(Entry), logged_in(Entry)]);
    site.stop(2);
    site.show(&[logged_in(Missing), logged_in(Missing)]);
    assert_eq!(site.tiers()[0], Healthy);
    site.stop(0);
    assert_eq!(site.tiers(), [Down, Substitute, Down]);

    let showing = |answers: &[_]| closed(ServiceAccountView::LoggedIn(bases(answers)));
    let mut site = Site::showing(&[showing(&[Entry, Entry]), showing(&[Entry])]);
    site.show(&[showing(&[Missing, Missing]), showing(&[Missing])]);
    assert_eq!(site.tiers(), [Healthy; 2]);
}

#[test]
fn a_loss_stays_if_a_server_that_is_gone_has_not_shared_it_or_if_only_one_server_is_left() {
    let (full, empty) = (logged_in(Entry), rejecting(true));
    let mut site = Site::showing(&[full.clone(), full.clone(), full.clone()]);
    site.show(&[full.clone(), empty.clone(), empty.clone()]);
    site.stop(0);
    assert_eq!(site.tiers(), [Down, Skipped, Skipped]);

    let mut site = Site::showing(&[full.clone(), full]);
    site.stop(1);
    site.show(&[empty]);
    assert_eq!(site.tiers(), [Skipped, Down]);
}

#[test]
fn only_a_preferred_server_is_excused_for_losing_what_no_other_has() {
    for (before, after, other) in [
        (anonymous(&[Synchronized]), anonymous(&[Unsynchronized]), anonymous(&[Unsynchronized])),
        (anonymous(&[Missing, Entry]), anonymous(&[Missing, Missing]), anonymous(&[Missing])),
        (logged_in(Entry), logged_in(Missing), logged_in(Missing)),
    ] {
        let mut site = Site::showing(&[before.clone(), other.clone()]);
        site.show(&[after.clone(), other.clone()]);
        assert_eq!(site.tiers(), [Healthy; 2], "{after:?}");
        let mut site = Site::showing(&[other.clone(), before]);
        site.show(&[other, after.clone()]);
        assert_eq!(site.tiers(), [Healthy, Skipped], "{after:?}");
    }
}

#[test]
fn a_password_that_is_changed_one_server_at_a_time_never_closes_the_port() {
    let renewed = |view| View { credentials: Some(1), ..view };
    for (primary, standby) in [
        (logged_in(Entry), rejecting(false)),
        (renewed(logged_in(Entry)), renewed(rejecting(false))),
        (renewed(logged_in(Entry)), renewed(rejecting(true))),
    ] {
        let mut site = Site::showing(&[logged_in(Entry), logged_in(Entry)]);
        (0..2).for_each(|_| site.show(&[primary.clone(), standby.clone()]));
        site.stop(0);
        assert_eq!(site.tiers(), [Down, Substitute], "{standby:?}");
    }
}

#[test]
fn a_failing_suffix_that_no_other_server_has_causes_no_failover_from_a_hidden_one() {
    let mut site = Site::showing(&[anonymous(&[Missing, Entry]), anonymous(&[Missing])]);
    site.show(&[anonymous(&[Missing, Fails(52)]), anonymous(&[Missing])]);
    assert_eq!(site.tiers(), [Healthy; 2]);
}

#[test]
fn a_forced_reload_sets_a_new_baseline() {
    for (before, after) in [(anonymous(&[Entry]), anonymous(&[Missing])), (logged_in(Entry), logged_in(Missing))] {
        let mut site = Site::showing(&[before.clone(), before.clone()]);
        site.show(&[after, before]);
        site.observe(0, Observation::NewBaseline);
        assert_eq!(site.tiers(), [Healthy; 2]);
    }
}

#[test]
fn anonymous_access_that_ends_while_the_service_account_sees_everything_is_no_loss() {
    let open = View { anonymous: anonymous(&[Entry]).anonymous, ..logged_in(Entry) };
    let mut site = Site::showing(&[open.clone(), open.clone()]);
    site.show(&[logged_in(Entry), open]);
    site.show(&[anonymous(&[Missing]), anonymous(&[Entry])]);
    assert_eq!(site.tiers(), [Healthy; 2], "after a change of its password");
}

#[test]
fn no_server_is_compared_with_one_that_is_unlisted_or_rebuilding() {
    let mut site = Site::showing(&[anonymous(&[Synchronized]), anonymous(&[Unsynchronized])]);
    site.servers[0].is_unlisted = true;
    assert!(site.server(1).is_chosen && site.server(1).is_healthy() && !site.server(1).is_standby);
    let mut site = Site::showing(&[anonymous(&[Synchronized]), anonymous(&[Missing])]);
    site.show(&[anonymous(&[Unsynchronized]), anonymous(&[Missing])]);
    assert_eq!(site.tiers(), [Skipped, Healthy]);
}

#[test]
fn a_standby_without_a_context_csn_takes_over_25_seconds_after_the_last_faultless_check() {
    let mut site = Site::showing(&[anonymous(&[Synchronized]), anonymous(&[Unsynchronized])]);
    site.show(&[anonymous(&[Fails(52)])]);
    assert_eq!([14_999, 1].map(|time| site.pass(time).tiers()[1]), [Skipped, Substitute]);
    assert!(site.server(1).is_chosen && site.server(1).is_working() && !site.server(0).is_candidate);
    assert!(site.address(0).has_better && !site.address(1).has_better && site.address(1).lacks_entries());
}

#[test]
fn a_connection_from_before_the_loss_is_kept_until_a_request_fails() {
    let mut site = Site::showing(&[anonymous(&[Entry]), anonymous(&[Entry])]);
    let last_complete = site.now;
    site.show(&[anonymous(&[Missing]), anonymous(&[Entry])]);
    let (older, plan) = (ProcessTick(last_complete.0 - 1), site.address(0));
    assert_eq!([older, last_complete].map(|opened| plan.advice(opened)), [Advice::Stay, Advice::Leave]);
    assert!(plan.awaits_failed_request() && !site.address(1).awaits_failed_request());
    site.observe(0, Observation::RequestFailed);
    assert_eq!((site.address(0).advice(older), site.address(0).awaits_failed_request()), (Advice::Leave, false));
    site.show(&[anonymous(&[Entry])]);
    site.show(&[anonymous(&[Missing])]);
    assert_eq!(site.address(0).advice(older), Advice::Stay, "the failed request is forgotten");
}

#[test]
fn failures_are_withdrawn_when_the_server_fills_or_a_better_one_returns() {
    let withdraws = |site: &mut Site| {
        let plan = site.address(1);
        site.servers[1].address.sweep(&plan, false, true, site.now).is_some()
    };
    let mut site = Site::of(2);
    site.check(&[anonymous(&[Entry])]);
    site.stop(0);
    (0..2).for_each(|_| site.check_one(1, &anonymous(&[Missing])));
    assert!(!withdraws(&mut site), "it still gets the binds");
    site.show(&[anonymous(&[Entry])]);
    assert_eq!([(); 2].map(|()| withdraws(&mut site)), [true, false]);
    site.check_one(1, &anonymous(&[Entry]));
    assert_eq!([(); 2].map(|()| withdraws(&mut site)), [true, false]);
}

#[test]
fn a_new_server_cannot_replace_working_ones_if_it_has_a_symptom_that_they_do_not_share() {
    let promoted = View { is_unsynchronized: true, ..View::default() };
    let table = [
        (anonymous(&[Missing]), anonymous(&[Entry]), true),
        (anonymous(&[Entry]), anonymous(&[Entry]), false),
        (anonymous(&[Fails(10)]), anonymous(&[Entry]), true),
        (anonymous(&[Fails(10)]), anonymous(&[Fails(10)]), false),
        (rejecting(false), logged_in(Entry), true),
        (promoted, View::default(), true),
    ];
    for (new, working, expected) in table {
        assert_eq!(new.obstacle_to_replacing(&[&working]).is_some(), expected, "{new:?}");
    }
}

#[test]
fn a_server_that_has_never_had_the_service_account_and_hides_its_base_entry_serves_only_when_the_other_is_gone() {
    let without_account =
        |answer| View { service_account: ServiceAccountView::Missing { is_certain: true }, ..anonymous(&[answer]) };
    let mut site = Site::showing(&[without_account(Entry), logged_in(Entry)]);
    site.show(&[without_account(Missing), logged_in(Fails(51))]);
    assert_eq!(site.tiers(), [Skipped, Failing]);
    site.stop(1);
    assert_eq!(site.tiers()[0], Substitute);
}
