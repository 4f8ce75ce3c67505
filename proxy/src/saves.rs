//! Lets a command wait until its change is on the disk. The tasks that write the files answer the requests.

use serde::{Deserialize, Serialize};
use tokio::sync::watch;

/// What a command has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Changed {
    /// The negative cache, which is in the state file.
    Cache,
    /// The bypass or the list of members, which are in small files beside the state file.
    Orders,
}

#[derive(Debug, Default)]
pub struct Saves {
    cache: SaveRequests,
    orders: SaveRequests,
}

impl Saves {
    pub fn of(&self, changed: Changed) -> &SaveRequests {
        match changed {
            Changed::Cache => &self.cache,
            Changed::Orders => &self.orders,
        }
    }
}

/// The requests to one writer. All requests that arrive during a write share the next one, so a command waits for at
/// most two writes, however many commands there are.
#[derive(Debug, Default)]
pub struct SaveRequests {
    /// The number of requests so far.
    requested: watch::Sender<u64>,
    /// The number of requests that the last write covered, and its error.
    answered: watch::Sender<(u64, Option<String>)>,
}

/// The requests that were made before a write began.
#[derive(Clone, Copy, Debug)]
pub struct Batch(u64);

impl SaveRequests {
    /// Requests a write now. The future returns the error of a write that began after this call.
    pub fn request(&self) -> impl Future<Output = Option<String>> + use<> {
        let mut number = 0;
        self.requested.send_modify(|requested| {
            *requested += 1;
            number = *requested;
        });
        let mut answered = self.answered.subscribe();
        async move {
            match answered.wait_for(|(covered, _)| *covered >= number).await {
                Ok(answer) => answer.1.clone(),
                Err(_) => Some("the proxy is stopping".to_owned()),
            }
        }
    }

    pub fn are_waiting(&self) -> bool {
        self.batch().0 > self.answered.borrow().0
    }

    /// Waits until a request has no answer.
    pub async fn arrival(&self) {
        let answered = self.answered.borrow().0;
        // Cannot fail, because `self` has the sender.
        let _ = self.requested.subscribe().wait_for(|requested| *requested > answered).await;
    }

    /// Returns the requests so far. The writer must call this before it reads what it saves.
    pub fn batch(&self) -> Batch {
        Batch(*self.requested.borrow())
    }

    pub fn answer(&self, Batch(covered): Batch, error: Option<String>) {
        self.answered.send_replace((covered, error));
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn the_requests_that_arrive_during_a_write_share_the_next_one() {
        let requests = SaveRequests::default();
        let first = requests.request();
        let running = requests.batch();
        let mut later: Vec<_> = (0..100).map(|_| Box::pin(requests.request())).collect();
        requests.answer(running, None);
        assert_eq!(first.now_or_never(), Some(None));
        assert!(later.iter_mut().all(|request| request.now_or_never().is_none()));
        assert!(requests.are_waiting() && requests.arrival().now_or_never().is_some());

        requests.answer(requests.batch(), Some("full".to_owned()));
        assert!(later.iter_mut().all(|request| request.now_or_never() == Some(Some("full".to_owned()))));
        assert!(!requests.are_waiting() && requests.arrival().now_or_never().is_none());
    }
}
