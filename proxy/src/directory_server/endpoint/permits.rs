//! Limits the connections to one upstream over the whole process, and queues the sessions that wait for one.
//!
//! The workers share permits to open connections, rather than a pool of connections, because a socket belongs to the
//! event loop of one worker. The queue is fair across workers, with one exception: a returned connection goes to a
//! waiting session of the same worker, unless a session of another worker has waited noticeably longer. Moving a permit
//! to another worker costs a new connection.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;
use tokio::sync::oneshot;

/// The maximum number of waiting sessions. Further ones are rejected at once.
pub const MAX_WAITERS: usize = 4_096;
/// A waiter of another worker is served first only if it has waited longer by at least this much.
const FAIRNESS_SLACK: Duration = Duration::from_millis(100);

/// A connection, or the right to open one.
#[derive(Debug)]
pub enum Grant {
    Permit(Permit),
    /// The pool of the waiter's worker has set aside a connection under the waiter's serial number.
    SetAside,
}

#[derive(Debug)]
pub struct Permits {
    inner: Mutex<Inner>,
}

#[derive(Debug)]
struct Inner {
    limit: u32,
    taken: u32,
    next_serial: u64,
    waiters: VecDeque<Waiter>,
}

#[derive(Debug)]
struct Waiter {
    worker: usize,
    serial: u64,
    since: ProcessTick,
    grant: oneshot::Sender<Grant>,
}

/// The right to have one connection. Dropping it gives it back.
#[derive(Debug)]
#[must_use]
pub struct Permit {
    permits: Arc<Permits>,
}

/// A place in the queue.
#[derive(Debug)]
#[must_use]
pub struct QueuePosition {
    /// The number under which the pool sets aside a connection for this waiter.
    pub serial: u64,
    /// Resolves when this waiter is served.
    pub granted: oneshot::Receiver<Grant>,
}

/// Too many waiters. Nothing was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueFull;

impl Permits {
    pub fn new(limit: u32) -> Arc<Self> {
        Arc::new(Self { inner: Mutex::new(Inner { limit, taken: 0, next_serial: 0, waiters: VecDeque::new() }) })
    }

    /// Changes the limit. Connections above a lowered limit stay open until they are given back.
    pub fn set_limit(self: &Arc<Self>, limit: u32) {
        let granted: Vec<oneshot::Sender<Grant>> = {
            let mut inner = self.inner.lock();
            inner.limit = limit;
            let free = usize::try_from(limit.saturating_sub(inner.taken)).unwrap_or(usize::MAX);
            let free = free.min(inner.waiters.len());
            inner.taken += free as u32;
            inner.waiters.drain(..free).map(|waiter| waiter.grant).collect()
        };
        for grant in granted {
            // A waiter that has given up drops the permit, which passes it to the next one.
            let _ = grant.send(Grant::Permit(Permit { permits: self.clone() }));
        }
    }

    /// Takes a permit if one is free and no session is waiting.
    #[must_use]
    pub fn try_take(self: &Arc<Self>) -> Option<Permit> {
        let mut inner = self.inner.lock();
        (inner.taken < inner.limit && inner.waiters.is_empty()).then(|| {
            inner.taken += 1;
            Permit { permits: self.clone() }
        })
    }

    /// Queues a waiter of `worker`. Fails if [`MAX_WAITERS`] are waiting already.
    pub fn wait(&self, worker: usize, now: ProcessTick) -> Result<QueuePosition, QueueFull> {
        let mut inner = self.inner.lock();
        forget_closed(&mut inner.waiters, |waiter| waiter.grant.is_closed());
        if inner.waiters.len() >= MAX_WAITERS {
            return Err(QueueFull);
        }
        let serial = inner.next_serial;
        inner.next_serial += 1;
        let (grant, granted) = oneshot::channel();
        inner.waiters.push_back(Waiter { worker, serial, since: now, grant });
        Ok(QueuePosition { serial, granted })
    }

    /// Returns the number of connections that are open or being opened.
    pub fn taken(&self) -> u32 {
        self.inner.lock().taken
    }

    pub fn waiting(&self) -> usize {
        self.inner.lock().waiters.len()
    }

    /// Decides what happens to a connection that `worker` gives back.
    pub(crate) fn next_local(&self, worker: usize, now: ProcessTick) -> Handover {
        let mut inner = self.inner.lock();
        forget_closed(&mut inner.waiters, |waiter| waiter.grant.is_closed());
        let Some(oldest) = inner.waiters.front() else { return Handover::Nobody };
        let oldest_wait = now.since(oldest.since);
        let local = inner.waiters.iter().position(|waiter| waiter.worker == worker && !waiter.grant.is_closed());
        match local {
            Some(index) if index == 0 || oldest_wait < now.since(inner.waiters[index].since) + FAIRNESS_SLACK => inner
                .waiters
                .remove(index)
                .map_or(Handover::Nobody, |waiter| Handover::Local { serial: waiter.serial, grant: waiter.grant }),
            _ => Handover::OtherWorker,
        }
    }
}

/// Removes the waiters that have given up from the front of a queue, or from the whole queue if it is full. Scanning
/// thousands of waiters every time would stall the workers when they are needed most.
pub(super) fn forget_closed<W>(waiters: &mut VecDeque<W>, is_closed: impl Fn(&W) -> bool) {
    while waiters.pop_front_if(|waiter| is_closed(waiter)).is_some() {}
    if waiters.len() >= MAX_WAITERS {
        waiters.retain(|waiter| !is_closed(waiter));
    }
}

#[derive(Debug)]
pub(crate) enum Handover {
    /// No session is waiting: keep the connection idle.
    Nobody,
    /// Set the connection aside under `serial` for a waiter of this worker, then send [`Grant::SetAside`].
    Local { serial: u64, grant: oneshot::Sender<Grant> },
    /// A waiter of another worker is due: close the connection, so that its permit moves there.
    OtherWorker,
}

impl Drop for Permit {
    fn drop(&mut self) {
        loop {
            let next = {
                let mut inner = self.permits.inner.lock();
                let next = if inner.taken <= inner.limit { inner.waiters.pop_front() } else { None };
                if next.is_none() {
                    inner.taken -= 1;
                }
                next
            };
            let Some(waiter) = next else { return };
            if waiter.grant.is_closed() {
                continue;
            }
            // The receiver may still disappear between the check and the send. Then the permit comes back and is
            // dropped here, which runs this loop again, one level deeper.
            let _ = waiter.grant.send(Grant::Permit(Permit { permits: self.permits.clone() }));
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_permits_are_limited_and_go_to_the_oldest_waiter() {
        let permits = Permits::new(1);
        let held = permits.try_take().unwrap();
        assert!(permits.try_take().is_none());
        let mut first = permits.wait(0, ProcessTick(0)).unwrap();
        let mut second = permits.wait(1, ProcessTick(1)).unwrap();
        drop(held);
        assert!(matches!(first.granted.try_recv(), Ok(Grant::Permit(_))));
        // The previous assertion dropped the permit that it received, so the permit passed to the next waiter.
        assert!(matches!(second.granted.try_recv(), Ok(Grant::Permit(_))));
        assert_eq!((permits.taken(), permits.waiting()), (0, 0));
    }

    #[test]
    fn waiters_that_gave_up_get_no_connection_permit() {
        let permits = Permits::new(1);
        let held = permits.try_take().unwrap();
        drop(permits.wait(0, ProcessTick(0)).unwrap());
        let mut patient = permits.wait(0, ProcessTick(1)).unwrap();
        drop(held);
        assert!(matches!(patient.granted.try_recv(), Ok(Grant::Permit(_))));
    }

    #[test]
    fn a_returned_connection_goes_to_a_waiter_on_the_same_worker_unless_another_waited_much_longer() {
        let permits = Permits::new(1);
        let _held = permits.try_take().unwrap();
        let _other = permits.wait(1, ProcessTick(0)).unwrap();
        let _local = permits.wait(0, ProcessTick(50)).unwrap();
        assert!(matches!(permits.next_local(0, ProcessTick(60)), Handover::Local { .. }));
        let _late = permits.wait(0, ProcessTick(500)).unwrap();
        assert!(matches!(permits.next_local(0, ProcessTick(501)), Handover::OtherWorker));
    }

    #[test]
    fn raising_the_connection_limit_grants_permits_to_waiters_at_once() {
        let permits = Permits::new(1);
        let _held = permits.try_take().unwrap();
        let mut waiter = permits.wait(0, ProcessTick(0)).unwrap();
        permits.set_limit(2);
        assert!(waiter.granted.try_recv().is_ok());
    }
}
