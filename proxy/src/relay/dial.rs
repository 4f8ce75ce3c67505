//! Connects a client to the first target that answers.

use std::sync::Arc;
use std::time::Duration;

use tokio::io::AsyncWriteExt;

use super::Relay;
use super::target::{Target, result_of};
use super::targets::Targets;
use crate::config::SendProxyProtocol;
use crate::directory_server::connection::connect::{ConnectError, Dialer, encrypt};
use crate::metrics::RelayResult;
use crate::net::proxy_protocol::{self, Ends};
use crate::net::stream::Transport;
use crate::tls::TlsFault;

/// The targets that a client has not tried yet.
pub(super) struct Choice {
    pub(super) targets: Arc<Targets>,
    rest: std::vec::IntoIter<Arc<Target>>,
    /// The remaining time for trying all targets.
    left: Duration,
    /// The client's addresses for the PROXY header.
    ends: Option<Ends>,
}

/// A connection to a target. It is counted until it is dropped.
pub(super) struct Connection {
    pub(super) stream: Transport,
    pub(super) _counted: Counted,
}

#[must_use]
pub(super) struct Counted(Arc<Target>);

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.metrics.active.dec();
    }
}

impl Choice {
    /// Returns the targets for a new client. `announced` holds the addresses of a PROXY header, which are passed on.
    pub(super) fn new(relay: &Relay, dialer: &Dialer, client: &Transport, announced: Option<Ends>) -> Self {
        let (targets, order) = relay.targets_for_client(dialer.clock.now());
        let ends = match targets.config.send_proxy_protocol {
            SendProxyProtocol::None => None,
            SendProxyProtocol::V2 => announced.or_else(|| client.ends()),
        };
        Self { rest: order.into_iter(), left: targets.config.connect_timeout_seconds.duration(), ends, targets }
    }

    /// Connects to the next target that answers. Each gets its share of the time that is left.
    pub(super) async fn connect(&mut self, dialer: &Dialer) -> Option<Connection> {
        while let Some(target) = self.rest.next() {
            let began = dialer.clock.now();
            let share = self.left / u32::try_from(self.rest.len() + 1).unwrap_or(u32::MAX);
            let connected = connect(dialer, &self.targets, &target, self.ends, share).await;
            self.left = self.left.saturating_sub(dialer.clock.now().since(began));
            target.record(connected.as_ref().map(|_| ()));
            target.metrics.attempt(connected.as_ref().err().map_or(RelayResult::Connected, result_of));
            match connected {
                Ok(stream) => {
                    target.metrics.active.inc();
                    return Some(Connection { stream, _counted: Counted(target) });
                }
                Err(error) => {
                    tracing::debug!(relay = %target.relay, target = %target.name, %error, "cannot connect a client");
                }
            }
        }
        None
    }
}

/// Opens a connection to `target` within `limit`, and prepares it so that the client's bytes can be sent next.
pub(super) async fn connect(
    dialer: &Dialer,
    targets: &Targets,
    target: &Target,
    ends: Option<Ends>,
    limit: Duration,
) -> Result<Transport, ConnectError> {
    let deadline = dialer.clock.now().after(limit);
    let mut stream = dialer.open(&target.endpoint, targets.config.source_address, limit).await?;
    let beginning = async {
        match targets.config.send_proxy_protocol {
            SendProxyProtocol::None => {}
            SendProxyProtocol::V2 => stream
                .write_all(&proxy_protocol::header(ends))
                .await
                .map_err(|cause| ConnectError::Refused { address: target.endpoint.to_string(), cause })?,
        }
        match &target.tls {
            None => Ok(stream),
            Some(tls) => encrypt(stream, tls).await,
        }
    };
    let begun = tokio::time::timeout(dialer.clock.now().until(deadline), beginning).await;
    begun.unwrap_or(Err(ConnectError::Tls(TlsFault::Silent(limit))))
}
