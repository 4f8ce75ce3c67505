//! One pod.

use bindproxy_tests::simulation::{Report, run};

use super::{EVENTFUL_SEEDS, run_first_seeds};

/// Runs in which nothing of interest happens would prove nothing.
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
        in_2000_seeds(sum.distrusted, 20);
        in_2000_seeds(sum.late, 10);
    }
}

#[test]
fn promises_hold_for_every_seed() {
    is_eventful(&run_first_seeds(run));
}

#[test]
fn a_change_of_the_key_allows_no_second_purge_of_the_other_passwords() {
    run(20_261_228_011_200).unwrap();
}

#[test]
fn a_bind_that_waited_through_a_change_of_the_key_joins_an_attempt_under_the_new_one() {
    run(20_261_228_001_116).unwrap();
    run(20_261_228_006_994).unwrap();
}

#[test]
fn a_bind_that_waited_through_a_change_of_the_key_knows_the_failures_under_the_new_one() {
    run(20_261_226_903_198).unwrap();
}

#[test]
fn a_seed_replays_the_same_run() {
    assert_eq!(run(42), run(42));
    assert_ne!(run(42), run(43));
}

mod slow {
    use super::*;
    use crate::run_other_seeds;

    #[test]
    fn no_other_fixed_seed_breaks_a_promise() {
        is_eventful(&run_other_seeds(2_000, run));
    }
}
