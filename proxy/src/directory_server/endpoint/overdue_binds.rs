//! The binds that one server has left unanswered for longer than `requestTimeoutSeconds`, from all workers.
//!
//! Each of them holds a connection. If a password backend hangs, they would soon hold all connections, and the clients
//! that do not need that backend would get none.

use std::collections::VecDeque;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::permits::forget_closed;

#[derive(Default)]
pub struct OverdueBinds(Mutex<VecDeque<oneshot::Sender<()>>>);

impl OverdueBinds {
    /// Adds a bind until the result is dropped. The result completes when the bind must close its connection.
    pub fn add(&self) -> oneshot::Receiver<()> {
        let (close, must_close) = oneshot::channel();
        let mut binds = self.0.lock();
        forget_closed(&mut binds, oneshot::Sender::is_closed);
        binds.push_back(close);
        must_close
    }

    /// Makes the oldest bind close its connection. Returns false if there is none.
    pub fn close_oldest(&self) -> bool {
        let mut binds = self.0.lock();
        std::iter::from_fn(|| binds.pop_front()).any(|close| close.send(()).is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_oldest_bind_that_still_waits_is_closed() {
        let binds = OverdueBinds::default();
        let [answered, mut oldest, mut newest] = [(); 3].map(|()| binds.add());
        drop(answered);
        assert!(binds.close_oldest());
        assert_eq!([oldest.try_recv().is_ok(), newest.try_recv().is_ok()], [true, false]);
        drop(newest);
        assert!(!binds.close_oldest());
    }
}
