//! Describes what `bindproxy bypass` changes for one account.

use super::diagnosis::{Bypass, Diagnosis};
use super::sentence::FLUSH;
use crate::api::BlockReport;
use crate::words::minute_of;

impl Diagnosis<'_> {
    /// Records that a bypass forwards every bind. `suspended` is the block that would apply without it.
    #[must_use]
    pub fn during_bypass(self, suspended: Option<BlockReport>) -> Self {
        Self { bypass: Some(Bypass { suspended }), ..self }
    }

    pub(super) fn remark_on_bypass(&self) -> Option<String> {
        let block = self.suspended_block()?;
        Some(format!(
            "After too many guesses, logins {} were blocked. The block returns if the bypass ends before {}.",
            block.place(),
            minute_of(&block.until)
        ))
    }

    pub(super) fn step_for_bypass(&self) -> Option<String> {
        self.suspended_block()
            .map(|_| format!("To keep the block from returning, stop the attacker, and then {FLUSH}."))
    }

    fn suspended_block(&self) -> Option<&BlockReport> {
        self.bypass.as_ref()?.suspended.as_ref()
    }
}
