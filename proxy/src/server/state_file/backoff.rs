//! Spaces out the attempts to open a state file that could not be used, because each of them reads the whole file.
//! Pure.

use std::time::Duration;

use tokio::time::Instant;

const MIN_DELAY: Duration = Duration::from_secs(2);
const MAX_DELAY: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Backoff {
    delay: Duration,
    retry_at: Option<Instant>,
}

impl Backoff {
    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.retry_at.is_none_or(|retry_at| now >= retry_at)
    }

    pub(super) fn note_failure(&mut self, now: Instant) {
        self.delay = (self.delay * 2).clamp(MIN_DELAY, MAX_DELAY);
        self.retry_at = Some(now + self.delay);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_between_attempts_to_read_the_state_file_doubles_up_to_a_minute() {
        let start = Instant::now();
        let mut backoff = Backoff::default();
        let mut attempts = Vec::new();
        for second in 0..200 {
            let now = start + Duration::from_secs(second);
            if backoff.is_due(now) {
                attempts.push(second);
                backoff.note_failure(now);
            }
        }
        assert_eq!(attempts, [0, 2, 6, 14, 30, 62, 122, 182]);
    }
}
