//! Compares the decision about a bind in shadow mode with the directory's answer.

use bindproxy_core::account::decide::Retention;
use bindproxy_core::store::{NameKey, Outcome, Settled, ShortHash, VerdictClass};

use super::{Event, Gate};
use crate::metrics::{BindResult, Would};

/// A decision, and the directory's answer to the same bind.
#[derive(Clone, Copy)]
pub(super) struct Comparison {
    would: Would,
    result: BindResult,
    name: NameKey,
}

impl Comparison {
    pub(super) fn of(would: Would, outcome: &Outcome, name: NameKey) -> Self {
        let result = match outcome {
            Outcome::Verdict { verdict, upstream: _ } => BindResult::from_code(verdict.code()),
            Outcome::Fault => BindResult::Error,
        };
        Self { would, result, name }
    }

    /// Returns what there is to learn if the password was wrong.
    pub(super) fn retention(self, retention: Retention) -> Retention {
        match self.would {
            Would::Refuse => Retention::Nothing,
            Would::Forward => retention,
        }
    }

    /// Counts the bind, and returns the final decision.
    pub(super) fn finish<W>(self, gate: &Gate, Settled { class, effects, .. }: &Settled<W>) -> Would {
        let Self { mut would, result, name } = self;
        let is_wrong = matches!(class, Some(VerdictClass::WrongPassword | VerdictClass::WrongPasswordShort));
        if is_wrong && effects.is_empty() {
            // An identical bind was on its way, and its failure is recorded. `Enforce` would have waited for its answer.
            would = Would::Refuse;
        }
        gate.metrics.shadow_bind(would, result);
        if would == Would::Refuse && matches!(class, Some(VerdictClass::Success | VerdictClass::PasswordWasRight)) {
            gate.note(Event::RightPassword, name);
            let name = ShortHash(name.short());
            tracing::warn!(%name, "shadow mode: a right password would have been refused");
        }
        would
    }
}
