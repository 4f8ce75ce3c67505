//! Accepts the connections that other members open.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use bindproxy_core::cluster::event::Direction;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;

use super::admission::GreetingId;
use super::greeting::{self, GreetingError};
use super::{Mesh, serve};
use crate::metrics::cluster::ClusterRejection;

/// Accepting again at once after "too many open files" would only spin.
const PAUSE_AFTER_FAULT: Duration = Duration::from_secs(1);

/// Accepts connections until the task is dropped.
pub(in crate::cluster) async fn run(mesh: Rc<Mesh>, listener: TcpListener) {
    loop {
        match listener.accept().await {
            Ok((stream, address)) => {
                let (place, displaced) = oneshot::channel();
                let (id, closed) = mesh.greetings.borrow_mut().begin(address.ip(), place);
                drop(closed);
                let greeting = Greeting { mesh: mesh.clone(), id };
                tokio::task::spawn_local(greet(greeting, stream, address, displaced));
                // A flood of connections must not keep this thread from serving its members.
                tokio::task::yield_now().await;
            }
            Err(error) => {
                mesh.metrics().accept_faults.inc();
                tracing::error!(
                    %error,
                    "cannot accept connections from other members; open connections continue; if there are too many \
                     open files, raise LimitNOFILE or lower limits.maxConnections"
                );
                tokio::time::sleep(PAUSE_AFTER_FAULT).await;
            }
        }
    }
}

/// A peer handshake (greeting) that counts as in progress until this is dropped.
#[must_use = "dropping it ends the greeting"]
struct Greeting {
    mesh: Rc<Mesh>,
    id: GreetingId,
}

impl Drop for Greeting {
    fn drop(&mut self) {
        self.mesh.greetings.borrow_mut().end(self.id);
    }
}

async fn greet(greeting: Greeting, stream: TcpStream, address: SocketAddr, displaced: oneshot::Receiver<Infallible>) {
    let mesh = greeting.mesh.clone();
    let on_client_hello = || mesh.greetings.borrow_mut().note_client_hello(greeting.id);
    let greeted = tokio::select! {
        greeted = tokio::time::timeout(mesh.greeting_timeout(), greeting::answer(&mesh, stream, on_client_hello)) => {
            greeted.unwrap_or(Err(GreetingError::Timeout))
        }
        _ = displaced => Err(GreetingError::Displaced),
    };
    drop(greeting);
    match greeted {
        Ok(greeted) => {
            serve::run(&mesh, Direction::Accepted, address, greeted).await;
        }
        Err(error) => {
            let rejection = error.rejection();
            if let Some(rejection) = rejection {
                mesh.metrics().rejected(rejection);
            }
            match rejection {
                // Any client can cause any number of these errors, so they are counted but not logged as warnings.
                None | Some(ClusterRejection::Timeout | ClusterRejection::Limit) => {
                    tracing::debug!(%address, %error, "a greeting on the cluster port failed");
                }
                // The handshake code has already logged a warning with both protocol versions.
                Some(ClusterRejection::Version) => tracing::debug!(%address, %error, "rejected a cluster member"),
                Some(_) => tracing::warn!(%address, %error, "rejected a connection to the cluster port"),
            }
        }
    }
}
