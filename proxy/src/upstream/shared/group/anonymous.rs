//! Opens the connections that anonymous sessions share, one at a time.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::time::Duration;

use tokio::sync::oneshot;

use super::{Group, Kind};
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::upstream::pool::{CheckoutError, Need};
use crate::upstream::shared::connection::SharedConnection;

/// Pause after a further connection could not be opened.
const RETRY_DELAY: Duration = Duration::from_secs(1);

#[derive(Default)]
pub struct Opening {
    /// The sessions that wait for the one that is opening the first connection, and get its error in this order. The
    /// list is gone while no session is doing so.
    first: RefCell<Weak<RefCell<Vec<oneshot::Sender<CheckoutError>>>>>,
    is_growing: Cell<bool>,
}

pub enum Found {
    Shared(Rc<SharedConnection>),
    /// A connection to a server that anonymous sessions should not share, such as a standby while the primary is
    /// healthy. It serves only one session.
    Fallback(Box<ExclusiveConnection>),
}

impl Group {
    pub fn max_anonymous_connections(&self) -> usize {
        let targets = self.resources.pool.routing.targets();
        self.resources.limits.get().connections
            * targets.iter().filter(|target| targets.takes_new_clients(target)).count()
    }

    /// Returns a connection, and opens one if there is none.
    pub async fn anonymous_connection(self: &Rc<Self>) -> Result<Found, CheckoutError> {
        let is_good = |shared: &&Rc<SharedConnection>| shared.is_serving() && shared.has_good_server();
        let good = || self.connections.borrow().iter().find(is_good).cloned();
        let pool = &self.resources.pool;
        // The session that is opening the first connection may have chosen its servers long before this session
        // arrived. So if its attempt fails soon, try again.
        let retry_until = pool.now().after(pool.routing.targets().connection_wait() / 2);
        for is_first_wait in [true, false] {
            let Some(waiting) = self.opening.first.borrow().upgrade().filter(|_| good().is_none()) else { break };
            let (sender, failure) = oneshot::channel();
            waiting.borrow_mut().push(sender);
            drop(waiting);
            let Ok(error) = failure.await else { break };
            if !is_first_wait || pool.now() > retry_until {
                return Err(error);
            }
        }
        if let Some(shared) = good() {
            return Ok(Found::Shared(shared));
        }
        let waiting = Rc::default();
        self.opening.first.replace(Rc::downgrade(&waiting));
        self.open().await.inspect_err(|error| waiting.take().into_iter().for_each(|it| drop(it.send(error.clone()))))
    }

    async fn open(self: &Rc<Self>) -> Result<Found, CheckoutError> {
        let connection = self.resources.pool.find(Need::Anonymous, self.origin, None).await?;
        let is_wanted = self.wants(&connection.target, &connection.address);
        Ok(if is_wanted {
            Found::Shared(self.add_connection(self.resources.next_serial(), connection))
        } else {
            Found::Fallback(ExclusiveConnection::new(connection))
        })
    }

    /// Opens a further connection in the background if even the best connection has requests in flight.
    pub fn grow(self: &Rc<Self>, best: &SharedConnection) {
        if self.kind != Kind::Anonymous || best.load.get() == 0 || self.opening.is_growing.replace(true) {
            return;
        }
        let most = self.max_anonymous_connections().min(self.queues.borrow().len());
        let may_grow = self.connections.borrow().iter().filter(|shared| shared.is_serving()).count() < most
            && best.target.state.capacity.slots.has_room();
        let group = self.clone();
        tokio::task::spawn_local(async move {
            if !(may_grow && matches!(group.open().await, Ok(Found::Shared(_)))) {
                tokio::time::sleep(RETRY_DELAY).await;
            }
            group.opening.is_growing.set(false);
        });
    }
}
