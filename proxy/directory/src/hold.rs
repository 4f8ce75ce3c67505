//! Keeps answers back until a test releases them, so that the test decides the order of events instead of the clock.

use tokio::sync::watch;

/// A gate that delays the answers of [`crate::Behaviour::Hold`] until a test releases them. Clones share the same gate.
#[derive(Clone, Debug, Default)]
pub struct Hold(watch::Sender<State>);

#[derive(Debug, Default)]
struct State {
    requests: usize,
    released: bool,
}

impl Hold {
    /// Returns the number of requests whose answers this hold has delayed, including the abandoned and the released
    /// ones.
    pub fn requests(&self) -> usize {
        self.0.borrow().requests
    }

    /// Sends the answers that were kept back. Later requests are answered at once.
    pub fn release(&self) {
        self.0.send_modify(|state| state.released = true);
    }

    /// Counts a request, and returns a future that completes when the test releases the delayed answers.
    pub(crate) fn enter(self) -> impl Future<Output = ()> + Send + 'static {
        self.0.send_modify(|state| state.requests += 1);
        async move {
            // This cannot fail, because `self` is a sender.
            let _ = self.0.subscribe().wait_for(|state| state.released).await;
        }
    }
}

impl PartialEq for Hold {
    fn eq(&self, other: &Self) -> bool {
        self.0.same_channel(&other.0)
    }
}

impl Eq for Hold {}
