//! Keeps this member's log of the soft lockout preview.

use bindproxy_core::stats::days::Day;
use bindproxy_core::stats::preview::{PreviewLog, PreviewPart, Previewed, preview_id};
use parking_lot::Mutex;
use rand::RngExt as _;

use crate::gate::Gate;

pub(super) struct Preview {
    log: Mutex<PreviewLog>,
    /// Keeps this process's count of unjudged binds apart from the counts that it inherits.
    process: u64,
}

impl Preview {
    pub(super) fn new() -> Self {
        Self { log: Mutex::default(), process: preview_id(rand::rng().random()) }
    }
}

impl Gate {
    #[cold]
    pub fn record_previewed(&self, previewed: &Previewed) {
        // The proxy cannot know whether the failures before a start without history went through it.
        if let Previewed::Lockout { at, is_preventable: false, .. } = *previewed
            && at < self.extent_of_counts().began.date(self.clock.since_1970()).0
        {
            return;
        }
        let Preview { log, process } = &self.failure_stats.preview;
        if let Some(kind) = log.lock().record(previewed.clone(), *process, self.unix_milliseconds() / 1000) {
            self.metrics.previewed(kind);
        }
    }

    pub fn preview_part(&self, first: Day, number: usize) -> PreviewPart {
        self.failure_stats.preview.log.lock().part(first, number)
    }

    /// Returns the whole log, for another member.
    pub fn preview_parts(&self) -> Vec<PreviewPart> {
        let (first, log) = (self.first_kept_day(), self.failure_stats.preview.log.lock());
        (0..).map(|number| log.part(first, number)).take_while(|part| !part.is_empty()).collect()
    }

    pub fn inherit_preview(&self, part: PreviewPart) {
        let mut log = self.failure_stats.preview.log.lock();
        log.merge(part);
        log.shrink();
    }

    pub(super) fn saved_preview(&self) -> PreviewPart {
        self.failure_stats.preview.log.lock().without_names()
    }

    pub(super) fn expire_preview(&self) {
        self.failure_stats.preview.log.lock().expire(self.first_kept_day());
    }
}

#[cfg(test)]
mod tests {
    use bindproxy_core::account::AccountId;
    use bindproxy_core::cluster::wire::{MAX_FRAME_BYTES, MAX_QUERY_BYTES};

    use super::*;
    use crate::worker::tests::worker;

    #[tokio::test]
    async fn a_full_log_fits_into_the_state_file_without_its_names_and_each_part_into_a_message() {
        let gate = worker().shared.gate.clone();
        let (at, dn) = (gate.unix_milliseconds() / 1000, format!("uid={}", "\\".repeat(296)));
        for number in 0..5_000 {
            let account = AccountId((u128::MAX - (number << 80)).to_be_bytes());
            gate.record_previewed(&Previewed::Lockout { account, dn: dn.as_str().into(), at, is_preventable: true });
        }
        let saved = serde_json::to_string(&gate.save_counts(true)).unwrap();
        assert!(
            (100_000..MAX_FRAME_BYTES * 3 / 4).contains(&saved.len()) && !saved.contains("uid="),
            "{}",
            saved.len()
        );
        let parts = gate.preview_parts().into_iter().map(|part| serde_json::to_vec(&part).unwrap().len());
        assert!((150_000..MAX_QUERY_BYTES).contains(&parts.max().unwrap()));
    }
}
