//! The failed binds that must be withdrawn if their server turns out to have answered without its entries.

use bindproxy_core::store::{DoubtfulFailure, DoubtfulFailures};

#[derive(Debug, Default)]
pub(super) struct Withdrawal {
    since_last_check: DoubtfulFailures,
    earlier: DoubtfulFailures,
    due: Option<DoubtfulFailures>,
}

impl Withdrawal {
    pub(super) fn add(&mut self, failure: DoubtfulFailure) {
        self.since_last_check.add(failure);
    }

    /// Notes a check. `confirms_earlier` is true if the server had its accounts at the check before.
    pub(super) fn checked(&mut self, confirms_earlier: bool) {
        if confirms_earlier {
            self.earlier = DoubtfulFailures::default();
        }
        self.earlier.append(std::mem::take(&mut self.since_last_check));
    }

    pub(super) fn has_doubts(&self) -> bool {
        !self.since_last_check.is_empty() || !self.earlier.is_empty()
    }

    /// Makes all doubtful failures due. Even none are worth a report, because cached searches end with them.
    pub(super) fn withdraw_all(&mut self) {
        self.earlier.append(std::mem::take(&mut self.since_last_check));
        self.due.get_or_insert_default().append(std::mem::take(&mut self.earlier));
    }

    pub(super) fn take_due(&mut self) -> Option<DoubtfulFailures> {
        self.due.take()
    }
}
