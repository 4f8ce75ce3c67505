//! Members that cache the answers to searches.

use bindproxy_simulation::searches::{Fault, run};

use super::run_first_seeds;

#[test]
fn promises_hold_for_searches_for_every_seed() {
    run_first_seeds(|seed| run(seed, None));
}

mod slow {
    use super::*;
    use crate::{EVENTFUL_SEEDS, FIRST_SEEDS, run_other_seeds};

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn the_simulation_finds_no_rule_violation_with_the_remaining_fixed_seeds() {
        let sum = run_other_seeds(FIRST_SEEDS + EVENTFUL_SEEDS, |seed| run(seed, None));
        // Check that the simulation runs contained the events of interest, because they would otherwise prove nothing.
        let counts = [sum.cached_elsewhere, sum.late, sum.waited, sum.acknowledged, sum.repaired];
        assert!(sum.seeds < EVENTFUL_SEEDS || counts.iter().all(|&count| count > sum.seeds), "{sum:?}");
    }

    #[test]
    #[ignore = "tests the oracle, and is run by `make simulation`"]
    fn injected_faults_in_the_rules_for_searches_are_detected() {
        for fault in [
            Fault::WritesAreNotTold,
            Fault::MissedWritesAreNotRepeated,
            Fault::CopiesCountFromArrival,
            Fault::AbandonedWritesAreOver,
        ] {
            let found = (0..EVENTFUL_SEEDS).find_map(|seed| run(seed, Some(fault)).err());
            let violation = found.unwrap_or_else(|| panic!("{fault:?} is not noticed"));
            assert_eq!(run(violation.seed, Some(fault)).as_ref(), Err(&violation), "a seed replays the same run");
            println!("{fault:?}: {violation}");
        }
    }
}
