//! Tracks the failed binds that must be withdrawn from the negative cache if their server turns out to have been
//! missing its entries when it rejected them.
//!
//! A replica that comes back empty may get clients for some seconds before the checks notice. It rejects Alice's
//! correct password, and the negative cache stores that failure. Without the withdrawal, the proxy would keep rejecting
//! her although a healthy server has taken over.

use crate::store::{ProvisionalFailure, ProvisionalFailures};
use crate::time::ProcessTick;

/// The failed binds that the next periodic sweep removes from the negative cache.
#[derive(Debug, Default)]
pub struct DueFailures {
    pub failures: ProvisionalFailures,
    /// True if a check has shown that the server lacked entries. Only that explains its rejections of known-good
    /// passwords, which would otherwise point to an outage of its password backend.
    pub was_incomplete: bool,
}

#[derive(Debug, Default)]
pub(super) struct Withdrawal {
    since_last_check: ProvisionalFailures,
    /// The failed binds from before the last health check. They are tracked until a check shows that the server had its
    /// accounts then.
    earlier: ProvisionalFailures,
    due: Option<DueFailures>,
    was_replaced: bool,
    /// True if a check has got no answer since the last one that did.
    has_missed_check: bool,
    /// The server may have lacked entries until this time. It may still be delaying the rejections of earlier binds.
    doubtful_until: ProcessTick,
    /// The same, if it is only known that checks were missed until this time.
    unchecked_until: ProcessTick,
}

impl Withdrawal {
    pub(super) fn add(&mut self, failure: ProvisionalFailure, sent_at: ProcessTick) {
        if sent_at < self.doubtful_until {
            self.due.get_or_insert_default().failures.add(failure);
        } else if sent_at < self.unchecked_until
            && let first = ProvisionalFailures::from(failure.clone()).take_first_failures()
            && !first.is_empty()
        {
            self.withdraw(first);
        } else {
            self.since_last_check.add(failure);
        }
    }

    fn withdraw(&mut self, failures: ProvisionalFailures) {
        if !failures.is_empty() {
            self.due.get_or_insert_default().failures.append(failures);
        }
    }

    pub(super) fn missed_check(&mut self) {
        self.has_missed_check = true;
    }

    /// Notes an answered check. `confirms_earlier` is true if the server had its accounts at the check before, so that
    /// the failures up to then were real.
    pub(super) fn checked(&mut self, confirms_earlier: bool, began: ProcessTick) {
        if confirms_earlier {
            self.earlier = ProvisionalFailures::default();
        }
        // A replica that is busy with its initial replication may answer no check until it is complete, and one that
        // was emptied by mistake may be stopped before the next check.
        if std::mem::take(&mut self.has_missed_check) {
            self.unchecked_until = began;
            let first = self.since_last_check.take_first_failures();
            self.withdraw(first);
        }
        self.earlier.append(std::mem::take(&mut self.since_last_check));
    }

    /// Notes that a check has found entries that the server lacked before.
    pub(super) fn filled(&mut self, began: ProcessTick) {
        self.doubtful_until = began;
        self.withdraw_all();
    }

    /// Schedules all tracked failed binds for removal from the negative cache. An empty list is reported too, because
    /// the caller then flushes the search cache, which may hold the empty answers of this server.
    fn withdraw_all(&mut self) {
        self.earlier.append(std::mem::take(&mut self.since_last_check));
        let due = self.due.get_or_insert_default();
        due.failures.append(std::mem::take(&mut self.earlier));
        due.was_incomplete = true;
    }

    /// Returns the failed binds that no check will judge any more, because the server is removed.
    pub(super) fn take_unjudged(&mut self, lacks_entries: bool) -> ProvisionalFailures {
        if !lacks_entries {
            self.earlier = ProvisionalFailures::default();
        }
        self.withdraw_all();
        self.due.take().unwrap_or_default().failures
    }

    /// `is_replaced` is true while the server lacks entries, and another one gets its clients.
    pub(super) fn take_due(&mut self, is_replaced: bool) -> Option<DueFailures> {
        let is_new = !std::mem::replace(&mut self.was_replaced, is_replaced);
        if is_replaced && (is_new || !self.since_last_check.is_empty() || !self.earlier.is_empty()) {
            self.withdraw_all();
        }
        self.due.take()
    }
}
