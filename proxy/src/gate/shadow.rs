//! Shadow mode: every bind is forwarded, and the directory's answer is compared with what `Enforce` would have done.
//!
//! Binds of both modes share the store. The directory's answers are true for both, so all of them learn from each other.
//! A failure that `Enforce` would have answered itself is the exception: it teaches nothing. Otherwise every repetition
//! would raise the TTL, and enforced binds would be refused for longer than without shadow mode.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::store::{Credential, Source};
use bindproxy_core::time::Tick;

use super::{Attempt, Gate};
use crate::metrics::Would;

impl Gate {
    /// Decides about a bind like [`Gate::enter`], but always returns an attempt. It does not wait for identical binds or
    /// for the owner of the name, and no bind waits for it.
    pub fn enter_in_shadow(
        self: &Arc<Self>,
        credential: &Credential,
        source: Source,
        check_after: Option<Duration>,
        now: Tick,
    ) -> Attempt {
        self.learned(self.cache.align_twins(credential, self.time.of(now)));
        let is_same = self.is_same_state(credential, check_after, self.time.of(now));
        let (is_known, lease) = self.cache.decide_in_shadow(credential, source, is_same, self.time.of(now));
        self.metrics.cache_lookup(is_known);
        let would = if is_known { Would::Refuse } else { Would::Forward };
        let mut attempt = Attempt::new(self.clone(), lease);
        attempt.would = Some(would);
        attempt
    }
}

impl Attempt {
    /// Notes that the account has shown what the name alone could not: `Enforce` would have refused the password.
    pub fn would_be_refused(&mut self) {
        self.would = self.would.map(|_| Would::Refuse);
    }
}

#[cfg(test)]
mod tests {
    use bindproxy_core::account::decide::Retention;
    use bindproxy_core::store::{LdapVersion, NameQuery, Outcome, Verdict};

    use super::*;
    use crate::codec::{build, frame};
    use crate::gate::Entry;
    use crate::metrics::BindResult;
    use crate::worker::tests::worker;

    const WRONG: u32 = 49;

    fn answer(code: u32) -> Outcome {
        let response = build::bind_response(1, code, "");
        let peek = frame::peek(&response, usize::MAX).unwrap().unwrap();
        Outcome::Verdict { verdict: Verdict::from_response(&response, &peek).unwrap(), upstream: "a".into() }
    }

    #[test]
    fn binds_of_both_modes_learn_from_each_other() {
        let gate = &worker().shared.gate;
        let credential = gate.cache.credential(LdapVersion::V3, b"uid=alice", b"old");
        let in_shadow = || gate.enter_in_shadow(&credential, Source::local(), None, gate.clock.now());
        let enforced = || gate.enter(&credential, Source::local(), None, gate.clock.now());
        let refused =
            |attempt: Attempt| attempt.settle(answer(WRONG), Retention::AsWithoutState) == Some(Would::Refuse);

        // Two at once, of which `Enforce` would have held back the second.
        let (first, second) = (in_shadow(), in_shadow());
        assert_eq!([first, second].map(refused), [false, true]);
        let level = || gate.cache.explain(NameQuery::Name(b"uid=alice"), gate.time.now());
        let before = level().expect("a failure").entries[0].level;
        (0..20).for_each(|_| assert!(refused(in_shadow())));
        assert_eq!(level().expect("a failure").entries[0].level, before, "repetition does not raise the TTL");
        assert!(matches!(enforced(), Entry::Answer(_)), "the failure counts where the cache is enforced");

        // Somebody made it the right password.
        in_shadow().settle(answer(0), Retention::AsWithoutState);
        assert!(matches!(enforced(), Entry::Go(_)));
        assert_eq!(in_shadow().would, Some(Would::Forward));
        let counted = |would, result| gate.metrics.shadow_bind_count(would, result);
        assert_eq!(counted(Would::Forward, BindResult::InvalidCredentials), 1);
        assert_eq!(counted(Would::Refuse, BindResult::InvalidCredentials), 21);
        assert_eq!(counted(Would::Refuse, BindResult::Success), 1);
    }

    #[test]
    fn nobody_waits_for_a_bind_in_shadow_mode() {
        let gate = &worker().shared.gate;
        let credential = gate.cache.credential(LdapVersion::V3, b"uid=alice", b"old");
        let now = gate.clock.now();
        let pending = gate.enter_in_shadow(&credential, Source::local(), None, now);
        let Entry::Go(leader) = gate.enter(&credential, Source::local(), None, now) else { panic!("it goes itself") };
        let _third = gate.enter_in_shadow(&credential, Source::local(), None, now);
        drop(pending);
        leader.settle(answer(WRONG), Retention::AsWithoutState);
    }
}
