//! Decides when the login of a client that needs to write (a writer) is sent to a primary that looks empty, as a
//! *canary login*.
//!
//! An empty slapd and one that hides its entries from anonymous clients give a health check the same answer. Only a
//! login can tell them apart, but a server that is skipped gets none, and a healthy primary would stay out of use for
//! ever. Sending it an arbitrary user's login now and then would reject a correct password whenever it really is empty.
//! So the canary login is risked only for a client that cannot work anyway, because the standby has rejected its write,
//! or because logins have failed at all other servers for longer than a temporary pause of a server could explain.

use std::collections::VecDeque;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use super::failed_logins::LoginHash;
use crate::directory_server::affinity::NameHash;

/// The backoff after a failed canary login (a client's login sent to test a primary that looks empty). It doubles with
/// each failure, because at a server that is really empty, each test fails a login that the standby would have
/// accepted.
const FIRST_BACKOFF: Duration = Duration::from_secs(60);
const MAX_BACKOFF: Duration = Duration::from_secs(3_600);
const MAX_WRITERS: usize = 16;
const MAX_REJECTED: usize = 1_024;

#[derive(Clone, Debug, Default)]
pub struct CanaryLogins {
    /// The names whose next login is sent to the primary that looks empty, to test it.
    writers: Vec<NameHash>,
    /// When a login that tested this server (a canary login) last failed, and how long the next one has to wait.
    last_failure: Option<(ProcessTick, Duration)>,
    /// When a test of whether the server has its entries last failed.
    last_failed_test: Option<ProcessTick>,
    /// Logins that the server has rejected, which are not used to test it again. They are listed here because the
    /// negative cache does not keep every rejection.
    rejected: VecDeque<LoginHash>,
}

impl CanaryLogins {
    /// Chooses a client whose write a standby has rejected, so that its next login tests the primary that looks empty.
    /// Returns false while the last failure of such a test is too recent.
    pub fn choose(&mut self, writer: NameHash, now: ProcessTick) -> bool {
        let is_due = self.is_due(now);
        if is_due && !self.writers.contains(&writer) {
            self.writers.truncate(MAX_WRITERS - 1);
            self.writers.insert(0, writer);
        }
        is_due
    }

    /// Returns true if this client's login was chosen to test the primary that looks empty. The other chosen clients
    /// stay chosen until the server has answered: they were disconnected together, and if they come back together, they
    /// must not end up at the standby again.
    pub fn begin(&mut self, writer: NameHash) -> bool {
        self.writers.extract_if(.., |chosen| *chosen == writer).count() > 0
    }

    pub fn has_rejected(&self, login: LoginHash) -> bool {
        self.rejected.contains(&login)
    }

    pub fn note_rejection(&mut self, login: LoginHash) {
        self.rejected.truncate(MAX_REJECTED - 1);
        self.rejected.push_front(login);
    }

    /// Notes that the server has answered a login that was sent to test it, and still looks empty. Test logins that
    /// fail together count as one.
    pub fn fail(&mut self, now: ProcessTick) {
        self.writers.clear();
        self.note_failed_test(now);
        if self.is_due(now) {
            let backoff = self.last_failure.map_or(FIRST_BACKOFF, |(_, backoff)| MAX_BACKOFF.min(2 * backoff));
            self.last_failure = Some((now, backoff));
        }
    }

    pub fn note_failed_test(&mut self, now: ProcessTick) {
        self.last_failed_test = Some(now);
    }

    /// Returns when a test for this server's entries last failed. The server with the oldest failure is tested next.
    /// Otherwise, an incomplete standby would get all tests, and a complete one none.
    pub fn last_failed_test(&self) -> Option<ProcessTick> {
        self.last_failed_test
    }

    fn is_due(&self, now: ProcessTick) -> bool {
        self.last_failure.is_none_or(|(at, backoff)| now.since(at) >= backoff)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_between_failed_test_logins_at_the_primary_doubles_up_to_an_hour() {
        let (mut canaries, [writer, reader]) =
            (CanaryLogins::default(), [b"writer", b"reader"].map(|it| NameHash::of(it)));
        let mut minutes = Vec::new();
        for minute in 0..200 {
            let now = ProcessTick(minute * 60_000);
            let is_chosen = canaries.choose(writer, now);
            assert_eq!([reader, writer, writer].map(|name| canaries.begin(name)), [false, is_chosen, false]);
            if is_chosen {
                canaries.fail(now);
                canaries.fail(now);
                minutes.push(minute);
            }
        }
        assert_eq!(minutes, [0, 1, 3, 7, 15, 31, 63, 123, 183]);
    }

    #[test]
    fn one_failed_test_login_at_the_primary_cancels_the_test_logins_planned_for_other_clients() {
        let (mut canaries, now) = (CanaryLogins::default(), ProcessTick(0));
        let [first, second, third] = [b"1", b"2", b"3"].map(|it| NameHash::of(it));
        assert!([first, second, third].iter().all(|writer| canaries.choose(*writer, now)));
        assert!(canaries.begin(first) && canaries.begin(second) && canaries.choose(first, now));
        canaries.fail(now);
        assert!(!canaries.begin(third) && !canaries.choose(third, now));
    }
}
