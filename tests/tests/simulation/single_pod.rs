//! One pod without a cluster.

use bindproxy_simulation::Report;
use bindproxy_simulation::cluster::{Fault, run_single_pod as run};

use super::{EVENTFUL_SEEDS, run_chosen_seeds_or};

/// Few seeds suffice for the quick test: each run lasts hours of virtual time, and some of the cluster simulation's
/// first seeds also have a single member.
const QUICK_SEEDS: u64 = 20;

/// Asserts that the simulation runs contained the events of interest, because they would otherwise prove nothing.
fn is_eventful(sum: &Report) {
    if sum.seeds < EVENTFUL_SEEDS {
        return;
    }
    let in_2000_seeds = |count: u64, least: u64| assert!(count * 2_000 > least * sum.seeds, "{sum:?}");
    in_2000_seeds(sum.cached, 100_000);
    in_2000_seeds(sum.received, 100_000);
    in_2000_seeds(sum.waited, 1_000);
    in_2000_seeds(sum.faults, 1_000);
    in_2000_seeds(sum.unchecked, 1_000);
    in_2000_seeds(sum.locks, 100);
    in_2000_seeds(sum.right_refused, 100);
    in_2000_seeds(sum.others_purged, 100);
    if sum.seeds >= 1_000 {
        in_2000_seeds(sum.suspect, 20);
        in_2000_seeds(sum.late, 10);
    }
}

#[test]
fn promises_hold_at_a_single_pod_for_every_seed() {
    is_eventful(&run_chosen_seeds_or(0..QUICK_SEEDS, |seed| run(seed, None)));
}

#[test]
fn a_hashing_key_rotation_does_not_cause_the_cached_failures_of_a_bind_name_to_be_cleared_twice() {
    run(150_998, None).unwrap();
}

#[test]
fn a_bind_that_waited_through_a_key_rotation_shares_the_answer_to_an_identical_bind_under_the_new_key() {
    run(1_204, None).unwrap();
    run(3_312, None).unwrap();
}

#[test]
fn a_bind_that_waited_through_a_key_rotation_sees_the_failures_under_the_new_key() {
    run(3_044, None).unwrap();
}

#[test]
fn an_answer_that_arrives_after_a_key_rotation_counts_under_the_new_key() {
    run(5_825, None).unwrap();
}

#[test]
fn a_failure_that_expires_while_it_is_copied_to_the_new_key_is_forwarded_again() {
    run(20_270_108_020_225, None).unwrap();
}

#[test]
fn a_failure_that_was_copied_to_the_new_key_counts_once_toward_a_possible_lockout() {
    run(20_270_105_005_432, None).unwrap();
    run(20_270_105_010_743, None).unwrap();
}

#[test]
fn a_bind_that_comes_just_before_a_password_change_may_share_an_answer_from_before_it() {
    run(2_783, None).unwrap();
}

#[test]
fn a_success_from_before_a_password_change_is_not_recorded_under_a_hashing_key_added_after_it() {
    run(20_261_229_007_559, None).unwrap();
}

#[test]
fn a_failure_that_is_already_cached_under_the_other_hashing_key_does_not_double_its_ttl() {
    run(20_261_229_032_953, None).unwrap();
}

#[test]
fn a_new_login_does_not_restore_a_correct_password_that_was_cleared_from_the_cache() {
    run(20_261_229_029_635, None).unwrap();
}

#[test]
fn either_of_two_passwords_that_succeed_in_one_millisecond_may_count_as_the_last_that_worked() {
    run(20_261_231_415_285, None).unwrap();
}

#[test]
fn a_seed_replays_the_same_run() {
    assert_eq!(run(42, None), run(42, None));
    assert_ne!(run(42, None), run(43, None));
}

mod slow {
    use super::*;
    use crate::run_unless_seeds_are_chosen;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn the_simulation_finds_no_rule_violation_with_the_remaining_fixed_seeds() {
        is_eventful(&run_unless_seeds_are_chosen(QUICK_SEEDS..2_000, |seed| run(seed, None)));
    }

    #[test]
    #[ignore = "tests the oracle, and is run by `make simulation`"]
    fn injected_faults_are_detected() {
        for fault in [
            Fault::TtlsDoNotGrow,
            Fault::ReplicasAreBelieved,
            Fault::PreviousKeyIsDropped,
            Fault::ChangesMissTheirName,
            Fault::VersionsAreMixed,
            Fault::SilenceIsARefusal,
            Fault::OutagesAreNotNoticed,
            Fault::LeasesAreForgotten,
            Fault::OtherPasswordsAreRefused,
        ] {
            let found = (0..2_000).find_map(|seed| run(seed, Some(fault)).err());
            let violation = found.unwrap_or_else(|| panic!("{fault:?} is not noticed"));
            println!("{fault:?}: seed {}: {}", violation.seed, violation.what.lines().next().unwrap_or_default());
        }
    }
}
