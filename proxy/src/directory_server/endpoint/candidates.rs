//! The logged-in sessions that have a connection of their own to one server and could share one, and the order in which
//! they are asked to share when connections are scarce. They belong to all workers.
//!
//! A session that has given up its connection cannot get one back, because the proxy has no password. So as few
//! sessions as possible are asked to share, starting with the largest groups of sessions that have the same identity.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::Waker;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;

/// A session that still has requests to finish this long after it was asked to share counts as busy, and another
/// session is asked as well.
const BUSY_AFTER: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub struct Candidates {
    inner: Mutex<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    last_number: u64,
    /// The oldest login first.
    entries: BTreeMap<u64, Entry>,
}

#[derive(Debug)]
struct Entry {
    signals: Arc<Signals>,
    group_size: Arc<AtomicUsize>,
    since: ProcessTick,
    asked: Option<ProcessTick>,
}

/// The flags that a session reads and writes without locking the list of candidates.
#[derive(Debug, Default)]
struct Signals {
    is_asked: AtomicBool,
    /// True if the session has run since it was asked, and kept its connection. In a storm of logins an idle session
    /// may not be polled for a while. If it counted as busy for that, more sessions would be asked than necessary.
    has_declined: AtomicBool,
    is_last: AtomicBool,
    session: OnceLock<Waker>,
}

/// A session's place among those that may be asked to share a connection. Dropping it removes the session from the
/// list.
#[derive(Debug)]
#[must_use]
pub struct Candidate {
    candidates: Arc<Candidates>,
    number: u64,
    signals: Arc<Signals>,
}

#[derive(Clone, Copy, Debug)]
pub struct Demand {
    /// The number of connections to free.
    pub excess: usize,
    /// The number of connections that a group of sessions with one identity shares. A group with no more sessions than
    /// this saves nothing by sharing.
    pub group_connections: usize,
    /// A session that logged in more recently than this is not asked to share a connection yet, and no smaller group of
    /// sessions is asked in its place.
    pub min_age: Duration,
}

impl Candidates {
    /// Adds a session that could share a connection. `group_size` counts the sessions with the same identity, including
    /// those that share already.
    pub fn offer(self: &Arc<Self>, group_size: Arc<AtomicUsize>, now: ProcessTick) -> Candidate {
        let signals = Arc::<Signals>::default();
        let mut inner = self.inner.lock();
        inner.last_number += 1;
        let number = inner.last_number;
        inner.entries.insert(number, Entry { signals: signals.clone(), group_size, since: now, asked: None });
        Candidate { candidates: self.clone(), number, signals }
    }

    /// Returns whether asking sessions to share could free a connection soon.
    pub fn can_free_connection(&self, group_connections: usize, now: ProcessTick) -> bool {
        self.inner.lock().entries.values().any(|entry| entry.size() > group_connections && !entry.is_busy(now))
    }

    /// Asks as many sessions to share a connection as `demand` needs, in priority order, and withdraws the request from
    /// all others. Returns false if there is no session to ask.
    pub fn ask(&self, demand: Demand, now: ProcessTick) -> bool {
        let mut inner = self.inner.lock();
        let mut ranked = Vec::new();
        for (number, entry) in &mut inner.entries {
            let size = entry.size();
            if demand.excess == 0 || size <= demand.group_connections {
                entry.release();
            } else if !entry.is_busy(now) {
                ranked.push(((entry.signals.is_last.load(Ordering::Relaxed), Reverse(size), *number), entry));
            }
        }
        if demand.excess < ranked.len() {
            ranked.select_nth_unstable_by_key(demand.excess, |(rank, _)| *rank);
        }
        for (place, (_, entry)) in ranked.iter_mut().enumerate() {
            if place < demand.excess && now.since(entry.since) >= demand.min_age {
                entry.ask(now);
            } else {
                entry.release();
            }
        }
        !ranked.is_empty()
    }
}

impl Entry {
    fn size(&self) -> usize {
        self.group_size.load(Ordering::Relaxed)
    }

    fn is_busy(&self, now: ProcessTick) -> bool {
        self.signals.is_asked.load(Ordering::Relaxed)
            && self.signals.has_declined.load(Ordering::Relaxed)
            && self.asked.is_some_and(|asked| now.since(asked) >= BUSY_AFTER)
    }

    fn ask(&mut self, now: ProcessTick) {
        if !self.signals.is_asked.swap(true, Ordering::Relaxed) {
            self.asked = Some(now);
            self.signals.has_declined.store(false, Ordering::Relaxed);
        }
        if let Some(session) = self.signals.session.get() {
            session.wake_by_ref();
        }
    }

    fn release(&self) {
        self.signals.is_asked.store(false, Ordering::Relaxed);
    }
}

impl Candidate {
    pub fn is_asked(&self) -> bool {
        self.signals.is_asked.load(Ordering::Relaxed)
    }

    /// Records that the session goes to sleep with its own connection, and registers the task to wake when the session
    /// is asked to share.
    pub fn keeps_connection(&self, session: &Waker) {
        self.signals.has_declined.store(true, Ordering::Relaxed);
        self.signals.session.get_or_init(|| session.clone());
    }

    /// Makes this session one of the last to be asked to share a connection, after all sessions that have not called
    /// this method.
    pub fn go_last(&self) {
        if !self.signals.is_last.swap(true, Ordering::Relaxed) {
            self.signals.is_asked.store(false, Ordering::Relaxed);
        }
    }
}

impl Drop for Candidate {
    fn drop(&mut self) {
        self.candidates.inner.lock().entries.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(candidates: &Arc<Candidates>, size: usize, since: u64) -> Vec<Candidate> {
        let members = Arc::new(AtomicUsize::new(size));
        (0..size).map(|_| candidates.offer(members.clone(), ProcessTick(since))).collect()
    }

    fn ask(candidates: &Candidates, excess: usize, now: u64) -> bool {
        candidates.ask(Demand { excess, group_connections: 2, min_age: Duration::from_millis(500) }, ProcessTick(now))
    }

    fn asked(group: &[Candidate]) -> Vec<usize> {
        (0..group.len()).filter(|&member| group[member].is_asked()).collect()
    }

    #[test]
    fn only_the_needed_number_of_sessions_is_asked_to_share_connections_oldest_of_the_largest_group_first() {
        let candidates = Arc::default();
        let (small, large) = (group(&candidates, 3, 0), group(&candidates, 5, 0));
        assert!(ask(&candidates, 2, 500));
        assert_eq!((asked(&small), asked(&large)), (vec![], vec![0, 1]));
        ask(&candidates, 6, 510);
        assert_eq!((asked(&small), asked(&large).len()), (vec![0], 5));
        assert!(!ask(&candidates, 0, 520));
        assert!(asked(&small).is_empty() && asked(&large).is_empty());
    }

    #[test]
    fn a_group_of_sessions_too_small_to_save_a_connection_is_never_asked_to_share_connections() {
        let candidates = Arc::default();
        let pair = group(&candidates, 2, 0);
        assert!(!ask(&candidates, 2, 500) && !candidates.can_free_connection(2, ProcessTick(500)));
        assert!(asked(&pair).is_empty());
    }

    #[test]
    fn connection_sharing_waits_for_a_large_group_of_new_sessions_instead_of_using_a_small_group() {
        let candidates = Arc::default();
        let (small, large) = (group(&candidates, 3, 0), group(&candidates, 5, 1_000));
        assert!(ask(&candidates, 1, 1_499));
        assert!(asked(&small).is_empty() && asked(&large).is_empty());
        ask(&candidates, 1, 1_500);
        assert_eq!(asked(&large), [0]);
    }

    #[test]
    fn deprioritized_sessions_are_the_last_to_be_asked_to_share_connections_even_in_the_largest_group() {
        let candidates = Arc::default();
        let (small, large) = (group(&candidates, 3, 0), group(&candidates, 4, 0));
        large[..3].iter().for_each(Candidate::go_last);
        ask(&candidates, 5, 500);
        assert_eq!((asked(&small), asked(&large)), (vec![0, 1, 2], vec![0, 3]));
    }

    #[test]
    fn no_other_session_is_asked_to_share_a_connection_while_the_task_of_the_asked_session_has_not_run() {
        let candidates = Arc::default();
        let members = group(&candidates, 4, 0);
        members[0].keeps_connection(Waker::noop());
        ask(&candidates, 1, 500);
        ask(&candidates, 1, 9_000);
        assert_eq!(asked(&members), [0]);
    }

    #[test]
    fn if_a_session_is_too_busy_to_share_a_connection_the_next_session_is_asked() {
        let candidates = Arc::default();
        let mut members = group(&candidates, 4, 0);
        ask(&candidates, 1, 500);
        members[0].keeps_connection(Waker::noop());
        ask(&candidates, 1, 1_499);
        assert_eq!(asked(&members), [0]);
        ask(&candidates, 1, 1_500);
        assert_eq!(asked(&members), [0, 1]);
        drop(members.remove(1));
        ask(&candidates, 1, 1_510);
        assert_eq!(asked(&members), [0, 1], "the next is asked in place of one that has left");
    }
}
