//! Finds out whether clients use a suffix that fails at a server whose other suffixes work.
//!
//! Many servers list a database that nobody uses, such as the default one that the server's installation package
//! created. If that is empty at the primary and populated at the standby, the primary is still the right server for
//! everybody, and skipping it would send all writes to the standby. So such a suffix makes a server degraded only while
//! clients bind below it. A search is not enough, or a monitor that reads every suffix would keep the primary out of
//! use.

use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use super::degradation::Diagnosis;
use crate::codec::dn::Dn;

/// How long a suffix counts as used after a bind. A single bind must not take the primary out of use permanently.
const IN_USE_DURATION: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct FailingSuffixes(Vec<FailingSuffix>);

#[derive(Debug)]
struct FailingSuffix {
    diagnosis: Diagnosis,
    last_request: Option<ProcessTick>,
}

impl FailingSuffixes {
    /// Replaces the list with the suffixes that fail now.
    pub(super) fn replace(&mut self, failing: impl Iterator<Item = Diagnosis>) {
        let with_use = |diagnosis| FailingSuffix { last_request: self.last_request(&diagnosis), diagnosis };
        self.0 = failing.map(with_use).collect();
    }

    /// Notes the name of a client's bind.
    pub(super) fn note_request(&mut self, name: &[u8], now: ProcessTick) {
        let Some(name) = Dn::parse(name) else { return };
        for suffix in &mut self.0 {
            if suffix.diagnosis.base.as_ref().and_then(Dn::parse).is_some_and(|base| name.is_within(&base)) {
                suffix.last_request = Some(now);
            }
        }
    }

    pub(super) fn is_in_use(&self, suffix: &Diagnosis, now: ProcessTick) -> bool {
        self.last_request(suffix).is_some_and(|at| now.since(at) < IN_USE_DURATION)
    }

    pub(super) fn first(&self) -> Option<&Diagnosis> {
        self.0.first().map(|suffix| &suffix.diagnosis)
    }

    fn last_request(&self, suffix: &Diagnosis) -> Option<ProcessTick> {
        self.0.iter().find(|known| known.diagnosis.base == suffix.base)?.last_request
    }
}
