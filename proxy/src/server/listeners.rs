//! Opens the listeners whose sockets are bound, and names their addresses.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::admin::answers::Api;
use crate::config::{Cidr, Listener};
use crate::listener::accept;
use crate::listener::admission::Admission;
use crate::listener::bind_sockets::{self, BindError, BoundSocket};
use crate::listener::when_down::DuringOutage;
use crate::relay::Relays;
use crate::session::listener::ListenerContext;
use crate::worker::{Message, Shared};

/// Opens the listeners after this time even if the cluster thread has not reported a join. It normally gives up joining
/// and reports after ten seconds.
const JOIN_TIMEOUT: Duration = Duration::from_secs(14);

pub(super) fn addresses_of(sockets: &[BoundSocket], listeners: &[Listener]) -> Vec<(String, SocketAddr)> {
    sockets
        .iter()
        .zip(listeners)
        .filter_map(|(socket, listener)| match socket {
            BoundSocket::Tcp(_, address) => Some((listener.name.clone(), *address)),
            BoundSocket::Unix(..) => None,
        })
        .collect()
}

/// Returns each listener's name and its address or socket path, for the status report.
pub(super) fn shown_addresses(listeners: &[Listener], bound: &[(String, SocketAddr)]) -> Vec<(String, String)> {
    let shown = |listener: &Listener| match &listener.socket {
        Some(path) => path.display().to_string(),
        None => bound
            .iter()
            .find(|(name, _)| *name == listener.name)
            .map(|(_, address)| address.to_string())
            .unwrap_or_default(),
    };
    listeners.iter().map(|listener| (listener.name.clone(), shown(listener))).collect()
}

/// Listeners whose sockets are bound but do not accept connections yet.
pub(super) struct Opening {
    pub sockets: Vec<BoundSocket>,
    pub listeners: Vec<Listener>,
    pub relays: Arc<Relays>,
}

/// Opens the listeners and distributes them over the running workers.
pub(super) fn open_listeners(shared: &Arc<Shared>, opening: Opening) -> Result<(), BindError> {
    let workers = shared.workers.get().map(Vec::as_slice).unwrap_or_default();
    let admission = Admission::default();
    for (index, (socket, listener)) in opening.sockets.into_iter().zip(&opening.listeners).enumerate() {
        bind_sockets::listen(index, &socket)?;
        let during_outage = DuringOutage::of(index, listener, &socket);
        let (listener, admission) = (listener_context(shared, index, listener, &opening.relays), admission.clone());
        if let Some(worker) = workers.get(index % workers.len().max(1)) {
            let _ = worker.inbox.send(Message::Job(accept::job(shared, socket, listener, admission, during_outage)));
        }
    }
    shared.status.set_listening();
    Ok(())
}

/// Opens the listeners once the process has joined its cluster, or after [`JOIN_TIMEOUT`].
pub(super) async fn open_when_joined(shared: Arc<Shared>, api: Arc<Api>, opening: Opening) {
    if let Some(cluster) = shared.gate.cluster()
        && tokio::time::timeout(JOIN_TIMEOUT, cluster.joined()).await.is_err()
    {
        tracing::error!("the cluster thread does not respond, opening the listeners without it");
    }
    // Compare settings with the other members before opening the listeners. Otherwise, this member would not know that
    // an administrator has bypassed the protection, and would reject its first binds.
    tokio::join!(api.compare_members(), shared.statistics.restore_saved_counts());
    if shared.status.is_draining() {
        return;
    }
    match open_listeners(&shared, opening) {
        Ok(()) => tracing::info!("the listeners are open"),
        Err(error) => tracing::error!(%error, "cannot open a listener; restart the process"),
    }
}

fn listener_context(shared: &Shared, position: usize, listener: &Listener, relays: &Relays) -> Arc<ListenerContext> {
    let trusted = listener.proxy_protocol.as_ref().map(|proxy_protocol| {
        // The networks were validated when the file was loaded. An invalid one would be left out, so it trusts no
        // client.
        let networks = proxy_protocol.trusted_cidrs.iter().filter_map(|network| network.parse::<Cidr>().ok());
        (proxy_protocol.mode, networks.collect())
    });
    Arc::new(ListenerContext {
        name: listener.name.as_str().into(),
        position: Some(position),
        tls: listener.tls,
        require_tls: listener.require_tls,
        cache_mode: listener.cache_mode,
        when_down: listener.when_down.unwrap_or_default(),
        proxy_protocol: trusted,
        relay: relays.of(listener),
        metrics: shared.metrics.listener(&listener.name),
    })
}
