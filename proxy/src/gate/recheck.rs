//! A password that failed before, under a state of the account that may have changed since.

use std::sync::Arc;

use bindproxy_core::decision::Read;
use bindproxy_core::stats::PasswordCounter;
use bindproxy_core::store::{CachedFailure, Conclusion, Verdict};

use super::{Attempt, WaitFor};

pub struct Recheck {
    pub(super) attempt: Attempt,
    pub(super) remembered: CachedFailure,
}

impl Recheck {
    /// Returns the password for the report about devices.
    #[must_use]
    pub fn password(&self) -> PasswordCounter {
        self.attempt.password()
    }

    /// Decides after the account was read. `read` is `None` if no directory could be reached.
    ///
    /// # Errors
    /// The password is still wrong, and this is the answer.
    pub fn settle(self, read: Option<&Read>) -> Result<WaitFor, Arc<Verdict>> {
        let Self { attempt, remembered: CachedFailure { verdict, failure } } = self;
        let gate = attempt.gate.clone();
        let (refuses, effect) =
            gate.accounts.recheck(&gate.cache, (attempt.credential(), &failure), read, gate.time.now());
        gate.learned(effect.into_iter().collect());
        if refuses {
            attempt.conclude(Conclusion::Verdict(Arc::clone(&verdict)));
            return Err(verdict);
        }
        Ok(WaitFor::Owner(Box::new(attempt)))
    }
}
