//! Simulates cluster members that read account state from the directory.

use bindproxy_simulation::accounts::{Fault, run, run_with_old_passwords, run_without_limit};
use bindproxy_simulation::{Report, Violation};

use super::{EVENTFUL_SEEDS, run_chosen_seeds_or, run_first_seeds};

/// Asserts that the simulation runs contained the events of interest, because they would otherwise prove nothing.
fn is_eventful(sum: &Report) {
    if sum.seeds < EVENTFUL_SEEDS {
        return;
    }
    let each = |count: u64, of_seeds: u64| assert!(count * of_seeds > sum.seeds, "{sum:?}");
    each(sum.cached, 1);
    each(sum.received, 1);
    each(sum.throttled, 1);
    each(sum.right_refused, 5);
    each(sum.locks, 5);
    each(sum.said_open, 1);
    each(sum.said_locked, 1);
    each(sum.checked, 1);
    each(sum.runs_proven, 1);
    each(sum.right_blocked, 1);
}

#[test]
fn promises_hold_with_account_state_for_every_seed_of_the_lockout_protection_simulation() {
    is_eventful(&run_first_seeds(|seed| run(seed, None)));
}

#[test]
fn as_many_old_passwords_as_the_verdict_tolerates_never_lock_an_account() {
    let sum = run_chosen_seeds_or(0..200, run_with_old_passwords);
    assert!(sum.cached > sum.seeds && sum.received > sum.seeds, "{sum:?}");
}

/// The first seed that detects `Fault::EveryRefusalLooksCounted`.
const UNCOUNTED_REJECTION_SEED: u64 = 1_178;

#[test]
fn a_rejection_that_the_directory_did_not_count_does_not_keep_a_correct_password_out() {
    run_without_limit(UNCOUNTED_REJECTION_SEED, None).unwrap();
}

#[test]
fn an_attempt_during_a_lockout_leaves_the_earlier_cached_failure_in_place() {
    run_without_limit(20_261_225_904_315, None).unwrap();
}

#[test]
fn the_simulation_allows_for_two_password_changes_in_one_second_looking_like_one() {
    run_without_limit(20_261_226_089_198, None).unwrap();
}

#[test]
fn a_later_failure_does_not_keep_a_password_cached_as_incorrect_after_it_is_set_again() {
    run(20_270_104_079_572, None).unwrap();
}

#[test]
fn the_simulation_accepts_a_second_password_change_at_a_replica_while_the_replicas_answer_is_in_flight() {
    run(20_270_104_099_758, None).unwrap();
}

#[test]
fn explain_reports_a_password_that_is_throttled_in_the_same_millisecond_as_a_login() {
    run_without_limit(20_261_228_815_966, None).unwrap();
}

#[test]
fn a_password_that_is_set_again_may_be_throttled_until_a_replica_has_caught_up() {
    run_without_limit(20_261_229_089_740, None).unwrap();
}

#[test]
fn a_repeat_of_a_throttled_bind_is_throttled_even_before_the_first_client_has_its_answer() {
    run_without_limit(20_261_229_615_743, None).unwrap();
}

#[test]
fn guessing_is_limited_while_a_replica_lags_behind_a_password_change() {
    for seed in [232, 364, 937, 2_188] {
        run(seed, None).unwrap();
    }
}

#[test]
fn a_phone_is_not_blocked_for_reaching_a_replica_that_lags_behind_a_password_change() {
    run(20_261_230_804_706, None).unwrap();
}

#[test]
fn no_source_is_blocked_for_failures_that_a_login_cleared_before_an_account_read_showed_them() {
    for seed in [20_261_230_826_170, 20_261_230_838_111] {
        run(seed, None).unwrap();
    }
}

#[test]
fn the_simulation_keeps_the_binds_of_a_member_serialized_when_a_partition_ends() {
    run(20_261_230_835_233, None).unwrap();
}

#[test]
fn a_guess_that_waits_for_its_time_slice_when_a_partition_ends_is_not_sent_together_with_another() {
    run(20_270_108_040_638, None).unwrap();
}

#[test]
fn explain_knows_of_failures_whose_passwords_were_repeated_during_the_lockout() {
    run(20_261_230_844_781, None).unwrap();
}

#[test]
fn explain_knows_of_concurrent_logins_that_locked_their_account() {
    run(20_261_230_702_202, None).unwrap();
    for seed in [20_261_230_900_327, 20_261_230_900_347] {
        run_without_limit(seed, None).unwrap();
    }
}

#[test]
fn the_simulation_accepts_that_a_former_password_is_treated_as_old_after_it_is_set_again() {
    run(20_261_230_714_949, None).unwrap();
}

#[test]
fn later_binds_do_not_overtake_guesses_under_a_new_bind_name_that_wait_for_an_account_read() {
    run(20_261_231_402_693, None).unwrap();
}

#[test]
fn a_bind_rejected_during_a_lockout_is_cached_for_its_ttl_if_the_lockout_ends_before_the_account_is_read() {
    run(20_261_231_404_406, None).unwrap();
}

#[test]
fn a_failure_from_before_a_password_change_is_not_mistaken_for_a_throttled_password() {
    run(20_261_230_876_533, None).unwrap();
}

#[test]
fn a_former_password_is_forwarded_after_its_ttl_if_the_directory_did_not_show_a_password_change() {
    run(20_261_230_847_168, None).unwrap();
}

#[test]
fn a_password_that_logged_in_without_an_account_read_is_not_assumed_correct_after_a_password_change() {
    run(20_261_231_009_854, None).unwrap();
}

#[test]
fn a_login_at_a_lagging_replica_does_not_make_a_password_from_before_the_change_known_good() {
    run(20_270_108_037_276, None).unwrap();
}

#[test]
fn a_former_password_is_not_assumed_correct_while_its_account_cannot_be_read() {
    run(20_261_231_055_758, None).unwrap();
}

#[test]
fn a_throttled_guess_at_a_locked_account_does_not_count_as_a_password_that_the_attacker_has_tested() {
    for seed in [20_261_231_083_242, 20_270_104_002_088] {
        run(seed, None).unwrap();
    }
}

#[test]
fn the_correct_password_alone_blocks_no_source_after_a_lockout_has_ended() {
    run(20_261_231_087_109, None).unwrap();
}

#[test]
fn the_simulation_accepts_that_the_proxy_cannot_see_a_reset_of_a_failure_count_that_was_already_zero() {
    run(20_261_231_151_713, None).unwrap();
}

#[test]
fn the_simulation_accepts_that_a_restored_password_is_treated_as_old_under_the_name_where_it_failed() {
    run(20_261_231_175_419, None).unwrap();
}

#[test]
fn a_burst_of_guesses_locks_no_account_long_after_a_failed_account_read() {
    run(20_261_231_213_842, None).unwrap();
}

#[test]
fn the_simulation_accepts_that_a_throttled_correct_password_counts_toward_a_prevented_lockout() {
    run(20_261_231_207_585, None).unwrap();
}

#[test]
fn the_simulation_keeps_a_recently_read_failure_count_when_a_new_observation_window_begins() {
    run(20_270_101_034_668, None).unwrap();
}

#[test]
fn the_password_that_last_logged_in_is_not_throttled_at_a_replica_that_lacks_the_password_change() {
    run(20_270_102_019_194, None).unwrap();
}

#[test]
fn the_simulation_detects_a_lockout_by_guesses_even_after_a_phone_has_sent_an_old_password() {
    // Few seeds have a password change during the guesses. The range starts at the first one that does.
    let found = (148..548).find_map(|seed| run_without_limit(seed, Some(Fault::OldPhoneEndsProtection)).err());
    assert!(found.unwrap().what.contains("locks the account"));
}

#[test]
fn a_seed_replays_the_same_run_with_account_state() {
    assert_eq!(run(42, None), run(42, None));
    assert_ne!(run(42, None), run(43, None));
}

mod slow {
    use super::*;
    use crate::run_other_seeds;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn the_simulation_finds_no_rule_violation_with_the_remaining_fixed_seeds() {
        is_eventful(&run_other_seeds(400, |seed| run(seed, None)));
    }

    #[test]
    #[ignore = "tests the oracle, and is run by `make simulation`"]
    fn injected_faults_in_the_rules_for_accounts_are_detected() {
        for fault in [
            Fault::NoTurns,
            Fault::EveryRefusalLooksCounted,
            Fault::ChangesAreIgnored,
            Fault::NoSlices,
            Fault::RecordsAreNotShared,
            Fault::SoftLockoutIsNotAsked,
            Fault::RestartIsNotTold,
        ] {
            // Run without a guess limit, because an attacker who is blocked early would rarely trigger these injected
            // bugs.
            must_be_found(fault, run_without_limit);
        }
    }

    #[test]
    #[ignore = "tests the oracle, and is run by `make simulation`"]
    fn injected_faults_in_the_guess_limit_are_detected() {
        for fault in [Fault::NoLimit, Fault::NoExtraGuesses, Fault::SpraysAreNotCounted, Fault::ApplicationsAreNotNamed]
        {
            must_be_found(fault, run);
        }
    }

    fn must_be_found(fault: Fault, run: fn(u64, Option<Fault>) -> Result<Report, Violation>) {
        let found = (0..400).chain([UNCOUNTED_REJECTION_SEED]).find_map(|seed| run(seed, Some(fault)).err());
        let violation = found.unwrap_or_else(|| panic!("{fault:?} is not noticed"));
        println!("{fault:?}, seed {}: {}", violation.seed, violation.what.lines().next().unwrap_or_default());
    }
}
