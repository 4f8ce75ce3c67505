//! Members that read the state of accounts.

use bindproxy_tests::simulation::accounts::{Fault, run, run_without_limit};
use bindproxy_tests::simulation::{Report, Violation};

use super::{EVENTFUL_SEEDS, run_first_seeds};

/// Runs in which nothing of interest happens would prove nothing.
fn is_eventful(sum: &Report) {
    if sum.seeds < EVENTFUL_SEEDS {
        return;
    }
    let each = |count: u64, of_seeds: u64| assert!(count * of_seeds > sum.seeds, "{sum:?}");
    each(sum.cached, 1);
    each(sum.received, 1);
    each(sum.held_back, 1);
    each(sum.right_refused, 5);
    each(sum.locks, 5);
    each(sum.said_open, 1);
    each(sum.said_locked, 1);
    each(sum.checked, 1);
    each(sum.runs_proven, 1);
    each(sum.right_stopped, 1);
}

#[test]
fn promises_hold_with_account_state_for_every_seed() {
    is_eventful(&run_first_seeds(|seed| run(seed, None)));
}

#[test]
fn an_attempt_during_a_lock_leaves_the_earlier_failure_in_place() {
    run_without_limit(20_261_225_904_315, None).unwrap();
}

#[test]
fn the_model_knows_that_two_changes_in_one_second_look_like_one() {
    run_without_limit(20_261_226_089_198, None).unwrap();
}

#[test]
fn a_later_failure_does_not_keep_a_restored_password_cached() {
    run(20_270_104_079_572, None).unwrap();
}

#[test]
fn the_model_knows_that_a_second_change_can_reach_a_replica_while_its_answer_is_in_flight() {
    run(20_270_104_099_758, None).unwrap();
}

#[test]
fn explain_tells_of_a_password_that_is_held_back_in_the_millisecond_of_a_login() {
    run_without_limit(20_261_228_815_966, None).unwrap();
}

#[test]
fn a_password_that_is_set_again_may_be_held_back_until_a_replica_has_caught_up() {
    run_without_limit(20_261_229_089_740, None).unwrap();
}

#[test]
fn a_member_repeats_that_it_holds_a_password_back_before_the_first_client_is_told() {
    run_without_limit(20_261_229_615_743, None).unwrap();
}

#[test]
fn guessing_is_limited_while_a_replica_lags_behind_a_change() {
    for seed in [232, 364, 937, 2_188] {
        run(seed, None).unwrap();
    }
}

#[test]
fn a_phone_is_not_stopped_for_meeting_a_replica_that_lags_behind_a_change() {
    run(20_261_230_804_706, None).unwrap();
}

#[test]
fn nobody_is_stopped_for_failures_that_a_login_has_cleared_before_a_counter_showed_them() {
    for seed in [20_261_230_826_170, 20_261_230_838_111] {
        run(seed, None).unwrap();
    }
}

#[test]
fn the_model_keeps_the_binds_of_a_member_apart_when_a_partition_ends() {
    run(20_261_230_835_233, None).unwrap();
}

#[test]
fn explain_knows_of_failures_whose_passwords_have_come_again_during_the_lock() {
    run(20_261_230_844_781, None).unwrap();
}

#[test]
fn explain_knows_of_logins_that_have_locked_their_account_all_at_once() {
    run(20_261_230_702_202, None).unwrap();
    for seed in [20_261_230_900_327, 20_261_230_900_347] {
        run_without_limit(seed, None).unwrap();
    }
}

#[test]
fn the_model_knows_that_a_former_password_is_stale_when_it_is_set_again() {
    run(20_261_230_714_949, None).unwrap();
}

#[test]
fn guesses_that_were_still_reading_the_account_of_an_unseen_name_are_not_overtaken() {
    run(20_261_231_402_693, None).unwrap();
}

#[test]
fn a_refusal_for_a_lock_that_ends_before_the_read_holds_for_its_ttl() {
    run(20_261_231_404_406, None).unwrap();
}

#[test]
fn a_failure_from_before_a_change_is_not_taken_for_a_password_that_is_held_back() {
    run(20_261_230_876_533, None).unwrap();
}

#[test]
fn a_former_password_is_tried_after_its_ttl_if_a_change_did_not_show() {
    run(20_261_230_847_168, None).unwrap();
}

#[test]
fn a_password_that_has_logged_in_without_a_read_is_not_good_after_a_change() {
    run(20_261_231_009_854, None).unwrap();
}

#[test]
fn a_former_password_is_not_good_while_its_account_cannot_be_read() {
    run(20_261_231_055_758, None).unwrap();
}

#[test]
fn a_guess_that_is_held_back_from_a_locked_account_is_not_checked() {
    for seed in [20_261_231_083_242, 20_270_104_002_088] {
        run(seed, None).unwrap();
    }
}

#[test]
fn the_right_password_alone_stops_nobody_after_a_lock_has_ended() {
    run(20_261_231_087_109, None).unwrap();
}

#[test]
fn the_model_knows_that_no_read_shows_the_reset_of_an_empty_counter() {
    run(20_261_231_151_713, None).unwrap();
}

#[test]
fn the_model_knows_that_a_password_which_is_set_again_is_stale_under_the_name_where_it_has_failed() {
    run(20_261_231_175_419, None).unwrap();
}

#[test]
fn a_burst_of_guesses_locks_no_account_long_after_a_failed_read() {
    run(20_261_231_213_842, None).unwrap();
}

#[test]
fn the_model_knows_that_the_right_password_can_begin_a_prevented_lock() {
    run(20_261_231_207_585, None).unwrap();
}

#[test]
fn the_model_keeps_the_count_of_a_recent_read_when_a_new_window_begins() {
    run(20_270_101_034_668, None).unwrap();
}

#[test]
fn the_latest_login_is_not_throttled_at_a_replica_that_has_no_change_yet() {
    run(20_270_102_019_194, None).unwrap();
}

#[test]
fn the_failure_of_an_old_phone_does_not_excuse_a_later_lock() {
    // Few seeds have a change during the guesses, and this is the first of them.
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
    fn no_other_fixed_seed_breaks_a_promise() {
        is_eventful(&run_other_seeds(400, |seed| run(seed, None)));
    }

    #[test]
    #[ignore = "tests the oracle, and is run by `make simulation`"]
    fn faults_in_the_rules_for_accounts_are_found() {
        for fault in [
            Fault::NoTurns,
            Fault::EveryRefusalLooksCounted,
            Fault::ChangesAreIgnored,
            Fault::NoSlices,
            Fault::RecordsAreNotShared,
            Fault::SoftLockoutIsNotAsked,
            Fault::RestartIsNotTold,
        ] {
            // A guesser who is soon stopped would rarely meet these.
            must_be_found(fault, run_without_limit);
        }
    }

    #[test]
    #[ignore = "tests the oracle, and is run by `make simulation`"]
    fn faults_in_the_limit_on_guessing_are_found() {
        for fault in [Fault::NoLimit, Fault::NoExtraGuesses, Fault::SpraysAreNotCounted, Fault::ApplicationsAreNotNamed]
        {
            must_be_found(fault, run);
        }
    }

    fn must_be_found(fault: Fault, run: fn(u64, Option<Fault>) -> Result<Report, Violation>) {
        let found = (0..400).find_map(|seed| run(seed, Some(fault)).err());
        let violation = found.unwrap_or_else(|| panic!("{fault:?} is not noticed"));
        println!("{fault:?}, seed {}: {}", violation.seed, violation.what.lines().next().unwrap_or_default());
    }
}
