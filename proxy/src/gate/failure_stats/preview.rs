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
    pub(super) fn new(now: u64) -> Self {
        // The state file may be restored before the configuration is announced, and its start must not be ignored.
        let mut log = PreviewLog::default();
        log.set_running(true, now);
        Self { log: Mutex::new(log), process: preview_id(rand::rng().random()) }
    }
}

impl Gate {
    /// Notes whether the configuration lets the preview run.
    pub fn set_preview(&self, is_running: bool) {
        self.failure_stats.preview.log.lock().set_running(is_running, self.unix_milliseconds() / 1000);
    }

    /// Returns an empty log to which the members' parts can be added, or `None` while the preview is off.
    pub fn preview_to_sum(&self) -> Option<PreviewLog> {
        let mut sum = PreviewLog::default();
        sum.set_running(true, self.failure_stats.preview.log.lock().began()?);
        Some(sum)
    }

    #[cold]
    pub fn record_previewed(&self, previewed: &Previewed) {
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
        self.failure_stats.preview.log.lock().parts(self.first_kept_day())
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
            gate.record_previewed(&Previewed::Lockout {
                account,
                dn: dn.as_str().into(),
                at,
                is_preventable: Some(true),
            });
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
