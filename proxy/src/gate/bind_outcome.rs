//! Counts the directory's answer to a bind, and in shadow mode compares it with what `Enforce` would have done.
//!
//! Binds in shadow mode and enforced binds share the negative cache. The directory's answer is true whichever listener
//! asked, so a failure in shadow mode also counts where the cache is enforced.

use bindproxy_core::decision::step::BindOutcome;
use bindproxy_core::stats::events::Event;
use bindproxy_core::store::{NameKey, ShortHash, VerdictClass};

use super::Gate;
use crate::metrics::{BindResult, Would};

impl Gate {
    pub(super) fn count_outcome(&self, name: NameKey, outcome: &BindOutcome) {
        let class = outcome.answer.map(|(_, class)| class);
        if class == Some(VerdictClass::Success) {
            self.record_success(&name);
        }
        let Some(would_be_refused) = outcome.would_be_refused else { return };
        let result = outcome.answer.map_or(BindResult::Error, |(code, _)| BindResult::from_code(code));
        self.metrics.shadow_bind(if would_be_refused { Would::Refuse } else { Would::Forward }, result);
        if would_be_refused && class.is_some_and(VerdictClass::is_right) {
            self.note(Event::RightPassword, name);
            let name = ShortHash(name.short());
            tracing::warn!(%name, "shadow mode: a right password would have been refused");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bindproxy_core::decision::step::{Protection, Step, StepResult};
    use bindproxy_core::store::{LdapVersion, NameQuery, Outcome, Source, Verdict};

    use super::*;
    use crate::codec::{build, frame};
    use crate::gate::Attempt;
    use crate::worker::tests::worker;

    const WRONG: u32 = 49;

    /// Returns the attempt if it is sent at once.
    fn begin(gate: &Arc<Gate>, is_shadow: bool) -> Option<Attempt> {
        let credential = gate.cache.hasher().credential(LdapVersion::V3, b"uid=alice", b"old");
        let protection = Protection { is_shadow, ..Protection::default() };
        let lookup = gate.present(b"uid=alice", b"old").begin(&credential, Source::local(), protection);
        let crate::gate::Lookup::Open(attempt, step) = lookup else { return None };
        assert!(matches!(step, Step::Send { .. }), "{step:?}");
        Some(attempt)
    }

    /// Answers the bind with result `code`, and returns whether `Enforce` would have rejected it.
    fn answer(gate: &Arc<Gate>, attempt: Option<Attempt>, code: u32) -> Option<bool> {
        let response = build::bind_response(1, code, "");
        let peek = frame::peek(&response, usize::MAX).unwrap().unwrap();
        let answer =
            Outcome::Verdict { verdict: Verdict::from_response(&response, &peek).unwrap(), upstream: "a".into() };
        match attempt.unwrap().advance(&gate.present(b"uid=alice", b"old"), StepResult::Answered(answer)).0 {
            Step::PassAnswer(outcome) => outcome.would_be_refused,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_bind_result_seen_in_shadow_mode_updates_the_cache_that_enforcing_mode_uses() {
        let gate = &worker().shared.gate;
        let in_shadow = || begin(gate, true);
        let refused = |attempt| answer(gate, attempt, WRONG) == Some(true);

        // Two concurrent binds, of which `Enforce` would not have forwarded the second.
        let (first, second) = (in_shadow(), in_shadow());
        assert_eq!([first, second].map(refused), [false, true]);
        let level = || gate.cache.explain(NameQuery::Name(b"uid=alice"), gate.time.now());
        let before = level().expect("a failure").entries[0].level;
        (0..20).for_each(|_| assert!(refused(in_shadow())));
        assert_eq!(level().expect("a failure").entries[0].level, before, "repetition does not raise the TTL");
        assert!(begin(gate, false).is_none(), "the failure counts where the cache is enforced");

        // The account's password has now been changed to the one that failed, so the bind succeeds.
        answer(gate, in_shadow(), 0);
        assert!(begin(gate, false).is_some());
        assert!(!in_shadow().unwrap().flow.was_remembered());
        let counted = |would, result| gate.metrics.shadow_bind_count(would, result);
        assert_eq!(counted(Would::Forward, BindResult::InvalidCredentials), 1);
        assert_eq!(counted(Would::Refuse, BindResult::InvalidCredentials), 21);
        assert_eq!(counted(Would::Refuse, BindResult::Success), 1);
    }

    #[test]
    fn no_bind_waits_for_an_identical_bind_in_shadow_mode() {
        let gate = &worker().shared.gate;
        let (pending, leader, _third) = (begin(gate, true), begin(gate, false), begin(gate, true));
        drop(pending);
        assert_eq!(answer(gate, leader, WRONG), None);
    }
}
