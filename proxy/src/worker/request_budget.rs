//! Limits the memory that all large requests of the process take together. Clients wait for their share in the order of
//! arrival, so that many large requests at once cannot exhaust the memory.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The memory budget for the large requests of logged-in clients. Each request is in memory up to three times while it
/// is passed on.
pub const LOGGED_IN_BYTES: u32 = 32 << 20;
/// Clients that are not logged in have a budget of their own, so that they cannot keep the logged-in ones waiting.
pub const UNAUTHENTICATED_BYTES: u32 = 4 << 20;

#[derive(Debug)]
pub struct RequestBudget {
    total: u32,
    free: Arc<Semaphore>,
    waiting: AtomicU32,
}

#[must_use]
struct Waiting<'a>(&'a AtomicU32);

impl RequestBudget {
    pub fn new(total: u32) -> Arc<Self> {
        Arc::new(Self { total, free: Arc::new(Semaphore::new(total as usize)), waiting: AtomicU32::new(0) })
    }

    /// Waits for room, in the order of arrival. A request that is longer than the budget takes all of it.
    pub async fn reserve(self: Arc<Self>, bytes: usize) -> Option<OwnedSemaphorePermit> {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        let _waiting = Waiting(&self.waiting);
        self.free.clone().acquire_many_owned(u32::try_from(bytes).unwrap_or(u32::MAX).min(self.total)).await.ok()
    }

    pub fn is_waited_for(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > 0
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
