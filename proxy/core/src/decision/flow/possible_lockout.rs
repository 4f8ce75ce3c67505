//! Recognizes a name that may be locked, although its account cannot be read.

use super::Flow;
use crate::store::BindCache;

const FAILURES_OF_POSSIBLE_LOCKOUT: usize = 5;

impl Flow {
    /// Returns true if the account cannot be read, and has enough failures that it may be locked.
    pub(super) fn may_be_locked_in<W>(&self, cache: &BindCache<W>) -> bool {
        !self.protection.reads_accounts()
            && cache.shards().failure_count(&self.credential) >= FAILURES_OF_POSSIBLE_LOCKOUT
    }
}
