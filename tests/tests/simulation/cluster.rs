//! Simulates a cluster in an unreliable network.

use bindproxy_simulation::cluster::{Fault, run, run_with_state_files};
use bindproxy_simulation::{Report, Violation};

use super::{EVENTFUL_SEEDS, run_first_seeds};

/// Asserts that the simulation runs contained the events of interest, because they would otherwise prove nothing.
fn is_eventful(sum: &Report) {
    if sum.seeds < EVENTFUL_SEEDS {
        return;
    }
    let each = |count: u64, of_seeds: u64| assert!(count * of_seeds > sum.seeds, "{sum:?}");
    each(sum.cached_elsewhere, 1);
    each(sum.waited_elsewhere, 1);
    each(sum.granted, 1);
    each(sum.repaired, 1);
    each(sum.received, 1);
    each(sum.faults, 2);
    each(sum.unleased, 5);
    each(sum.right_refused, 20);
    each(sum.acknowledged, 20);
    each(sum.agreed, 20);
    // Each of the events below happens in about one of 170 runs, so a higher required count or fewer seeds would fail
    // by chance.
    if sum.seeds >= 4_000 {
        each(sum.jumped, 500);
        each(sum.suspect, 500);
    }
}

fn has_restarts(sum: &Report) {
    if sum.seeds >= EVENTFUL_SEEDS {
        let in_doubt = sum.restored - sum.restored_exactly;
        assert!(sum.restored_exactly > sum.seeds && in_doubt * 10 > sum.seeds, "{sum:?}");
    }
}

#[test]
fn promises_hold_in_a_cluster_for_every_seed() {
    is_eventful(&run_first_seeds(|seed| run(seed, None)));
}

#[test]
fn promises_hold_when_members_restart_from_their_state_files() {
    has_restarts(&run_first_seeds(|seed| run_with_state_files(seed, None)));
}

#[test]
fn binds_at_members_with_different_hashing_keys_do_not_wait_for_each_other_forever() {
    run_with_state_files(20_261_230_518_961, None).unwrap();
}

#[test]
fn a_late_answer_under_one_hashing_key_does_not_remove_a_newer_failure_under_the_other() {
    run(20_261_225_907_027, None).unwrap();
}

#[test]
fn the_simulation_accepts_late_gossip_just_after_a_partition_even_if_a_queue_has_since_overflowed() {
    run(25_357, None).unwrap();
}

#[test]
fn a_bind_does_not_wait_for_another_bind_in_flight_whose_answer_its_member_knows_will_be_outdated() {
    run(20_261_226_907_794, None).unwrap();
}

#[test]
fn a_bind_does_not_reuse_an_answer_from_before_a_cache_clear_even_if_the_password_has_since_worked() {
    run(20_261_228_002_685, None).unwrap();
}

#[test]
fn an_answer_from_before_a_cache_clear_is_not_passed_on_to_later_binds_through_a_waiting_bind() {
    run(20_261_229_635_427, None).unwrap();
}

#[test]
fn the_member_that_coordinates_a_name_is_not_skipped_just_because_a_bind_ended_before_it_replied() {
    run(20_261_229_649_453, None).unwrap();
}

#[test]
fn each_member_may_forward_a_password_while_its_coordinating_member_and_the_next_one_are_both_silent() {
    run(20_261_230_029_768, None).unwrap();
}

#[test]
fn a_password_change_through_a_member_without_the_new_hashing_key_clears_the_failures_under_that_key() {
    run(20_261_230_031_875, None).unwrap();
}

#[test]
fn a_member_may_join_by_copying_the_cache_of_one_that_is_not_yet_ready() {
    run(20_261_230_042_678, None).unwrap();
}

#[test]
fn a_member_may_join_by_copying_the_cache_of_one_that_then_exits() {
    run(20_261_227_029_300, None).unwrap();
}

#[test]
fn a_joining_member_that_finds_only_a_departing_one_copies_its_cache() {
    run(20_270_101_602_050, None).unwrap();
}

#[test]
fn a_paused_member_whose_connections_survive_triggers_no_cache_comparison() {
    run(20_261_227_014_683, None).unwrap();
}

#[test]
fn members_converge_although_their_first_periodic_cache_comparisons_miss_each_other() {
    run(20_261_227_009_734, None).unwrap();
}

#[test]
fn a_password_may_be_forwarded_twice_when_its_silent_coordinating_member_is_declared_dead() {
    run(20_261_231_083_421, None).unwrap();
}

#[test]
fn a_duplicate_message_about_a_cleared_failure_does_not_count_as_slow_gossip() {
    run(20_261_231_103_021, None).unwrap();
}

#[test]
fn an_extra_forwarded_bind_at_one_member_does_not_count_as_a_disagreement_between_members() {
    for seed in [20_261_231_414_106, 20_261_231_004_345] {
        run_with_state_files(seed, None).unwrap();
    }
}

#[test]
fn repairing_a_members_cache_may_wait_behind_a_cache_comparison_with_a_silent_member() {
    run_with_state_files(20_261_231_414_077, None).unwrap();
}

#[test]
fn cache_entries_that_were_dropped_from_a_reply_in_a_cache_comparison_are_repaired() {
    run_with_state_files(20_261_231_428_308, None).unwrap();
}

#[test]
fn of_two_simultaneous_failures_a_restart_may_keep_the_one_with_the_shorter_ttl() {
    run_with_state_files(20_270_101_046_028, None).unwrap();
}

#[test]
fn a_cached_failure_may_outlast_its_ttl_at_the_last_remaining_member_if_it_was_frozen_while_joining() {
    run_with_state_files(20_270_101_049_235, None).unwrap();
}

#[test]
fn declaring_a_crashed_member_dead_triggers_no_cache_comparison_with_its_replacement() {
    run_with_state_files(20_270_102_005_822, None).unwrap();
}

#[test]
fn a_member_that_freezes_during_shutdown_leaves_the_cluster_after_it_resumes() {
    run_with_state_files(20_270_105_065_925, None).unwrap();
}

#[test]
fn a_failure_from_just_after_a_password_change_survives_a_restart_of_all_members() {
    run_with_state_files(20_270_108_006_474, None).unwrap();
}

#[test]
fn a_member_that_waited_for_others_to_join_fetches_the_failures_that_it_missed_meanwhile() {
    run_with_state_files(20_270_108_035_403, None).unwrap();
}

#[test]
fn a_seed_replays_the_same_run_of_a_cluster() {
    assert_eq!(run(42, None), run(42, None));
    assert_ne!(run(42, None), run(43, None));
}

mod slow {
    use super::*;
    use crate::run_other_seeds;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn the_simulation_finds_no_rule_violation_with_the_remaining_fixed_seeds() {
        is_eventful(&run_other_seeds(5_000, |seed| run(seed, None)));
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn the_simulation_with_state_files_finds_no_rule_violation_with_the_remaining_fixed_seeds() {
        has_restarts(&run_other_seeds(500, |seed| run_with_state_files(seed, None)));
    }

    /// Tries seeds until a simulation run detects the injected bug.
    fn is_found(fault: Fault, run: fn(u64, Option<Fault>) -> Result<Report, Violation>) {
        let found = (0..2_000).find_map(|seed| run(seed, Some(fault)).err());
        let violation = found.unwrap_or_else(|| panic!("{fault:?} is not noticed"));
        println!("{fault:?}: {}", violation.what.lines().next().unwrap_or_default());
    }

    #[test]
    #[ignore = "tests the oracle, and is run by `make simulation`"]
    fn injected_faults_are_detected() {
        for fault in [
            Fault::LivesStartAnew,
            Fault::InvalidationsAreLost,
            Fault::NobodyAsks,
            Fault::ConclusionsAreLost,
            Fault::FactsAreLost,
            Fault::EndsAreUnnoticed,
            Fault::LeasesAreForgotten,
            Fault::SurvivorsGoAlone,
            Fault::OtherPasswordsAreRefused,
        ] {
            is_found(fault, run);
        }
        for fault in [Fault::FilesAreIgnored, Fault::FilesKeepTheirStamps] {
            is_found(fault, run_with_state_files);
        }
    }
}
