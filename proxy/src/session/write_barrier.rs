//! Delays answers until the other members of the cluster know of a password change or another write.
//!
//! Otherwise a client could see the success and log in at another member at once. That member would reject the new
//! password if it had cached it as known-bad, or answer a search with data from before the write.

use std::pin::Pin;
use std::time::Duration;

use super::Session;
use crate::worker::settings::await_purge;

/// Time limit for delaying answers.
const MAX_HOLD_TIME: Duration = Duration::from_millis(50);

/// Resolves when the answers may be sent.
pub(super) type Hold = Pin<Box<dyn Future<Output = ()>>>;

impl Session {
    /// Holds all answers until every other member has applied the changes that this process has published, or until the
    /// time limit. Does nothing without a cluster.
    pub(super) fn hold_answers(&mut self) {
        self.hold_answers_and(async {});
    }

    /// Like [`Self::hold_answers`], for use right after a user's cached failures were cleared. The clearing has a
    /// timestamp slightly in the future, and invalidates all failures up to that time. So this also waits until that
    /// time has passed. Otherwise, an incorrect password that the client sent right after its answer would not be
    /// cached.
    pub(super) fn hold_answers_after_purge(&mut self) {
        self.hold_answers_and(await_purge());
    }

    fn hold_answers_and(&mut self, more: impl Future<Output = ()> + 'static) {
        let cluster = self.worker.shared.gate.cluster().cloned();
        self.client.hold(cluster.map(|cluster| -> Hold {
            Box::pin(async move {
                // A member that did not answer in time learns of the change later.
                let _ = cluster.gather(None, MAX_HOLD_TIME).await;
                more.await;
            })
        }));
    }
}
