//! The guarantee about guessing: how many different passwords an attacker may check in any part of an action sequence.

#[derive(Clone, Debug, Hash)]
pub(super) struct Allowance {
    /// The password checks that an attacker is allowed for each observation window, and each time that the directory's
    /// failure count is cleared.
    of_run: u32,
    /// The password checks that an attacker is allowed for each lockout duration, flush, and password change.
    of_lock: u32,
    /// The password checks that the attacker has made minus those allowed, over the part of the action sequence where
    /// that difference is largest. Unused checks therefore cannot be saved up.
    used: u32,
}

impl Allowance {
    pub(super) fn with_soft_lockout(threshold: u32, reserve: u32, extra_guesses: u32, members: u32) -> Self {
        Self { of_run: threshold + reserve, of_lock: extra_guesses + reserve + 2 + 2 * members, used: 0 }
    }

    /// Without soft lockout, an attacker gets no more password checks than without the proxy.
    pub(super) fn direct(threshold: u32) -> Self {
        Self { of_run: threshold, of_lock: 0, used: 0 }
    }

    pub(super) fn left(&self) -> u32 {
        (self.of_run + self.of_lock).saturating_sub(self.used)
    }

    /// Counts this many password checks by the attacker. Returns false if they exceed the limit.
    pub(super) fn take(&mut self, checked: u32) -> bool {
        self.used += checked;
        self.used <= self.of_run + self.of_lock
    }

    pub(super) fn add_run(&mut self) {
        self.used = self.used.saturating_sub(self.of_run);
    }

    pub(super) fn add_lock(&mut self) {
        self.used = self.used.saturating_sub(self.of_lock);
    }
}
