//! The control thread: serves the admin port, checks the health of upstreams and relay targets, watches the
//! configuration, and sweeps the failed-bind store.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use bindproxy_core::store::{SWEEP_SLOTS_PER_SHARD, Stats};
use tokio::sync::oneshot;

use super::listeners::{Opening, open_when_joined};
use super::member_watch::MemberWatch;
use super::reload::Reloader;
use super::state_file::StateFile;
use super::{admission, status_page, upkeep};
use crate::admin;
use crate::admin::answers::Api;
use crate::audit::Auditor;
use crate::cluster::peers::{Alone, Peers};
use crate::metrics::Removal;
use crate::relay::probe;
use crate::worker::Shared;
use crate::worker::settings::Settings;

/// Interval between sweeps of the failed-bind store.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
const DEVICE_EXPIRY_INTERVAL: Duration = Duration::from_secs(600);

pub(super) struct Control {
    pub shared: Arc<Shared>,
    pub settings: Arc<ArcSwap<Settings>>,
    pub reloader: Arc<Reloader>,
    pub state_file: Arc<StateFile>,
    pub member_watch: Arc<MemberWatch>,
    pub admin_socket: std::net::TcpListener,
    /// The socket of the status page, if it is configured.
    pub page_socket: Option<std::net::TcpListener>,
    /// Each listener's name and its address or socket path.
    pub addresses: Vec<(String, String)>,
    /// The listeners to open once the process has joined its cluster.
    pub opening: Option<Opening>,
    /// Completes when the sender is dropped.
    pub stopped: oneshot::Receiver<()>,
}

impl Control {
    pub(super) async fn run(self) {
        let Self {
            shared,
            settings,
            reloader,
            state_file,
            member_watch,
            admin_socket,
            page_socket,
            addresses,
            opening,
            stopped,
        } = self;
        upkeep::start(&shared, &settings, &reloader);
        tokio::spawn(probe::run(reloader.relays(), shared.dialer.clone()));
        tokio::spawn(sweep_store(shared.clone(), settings.clone()));
        tokio::spawn(expire_devices(shared.clone()));
        tokio::spawn(shared.statistics.clone().count_jointly());
        tokio::spawn(state_file.clone().run(settings.clone(), shared.clone()));
        let peers: Arc<dyn Peers> = match shared.gate.cluster() {
            Some(cluster) => cluster.clone(),
            None => Arc::new(Alone),
        };
        let api = Arc::new(Api::new(shared.clone(), settings.clone(), reloader.relays(), addresses, peers));
        if let Some(opening) = opening {
            tokio::spawn(open_when_joined(shared.clone(), api.clone(), opening));
        }
        tokio::spawn(member_watch.clone().run(api.clone()));
        tokio::spawn(member_watch.clone().keep_saved(settings.clone()));
        tokio::spawn(admission::run(shared.status.clone(), settings.clone(), api.clone(), shared.clock));
        let (stop_auditor, auditor_stopped) = oneshot::channel::<()>();
        let auditor = Auditor { shared: shared.clone(), settings: settings.clone(), api: api.clone() };
        let auditor = tokio::spawn(auditor.run(auditor_stopped));
        let page = page_socket.map(|socket| status_page::start(socket, shared.clone(), settings.clone(), api.clone()));
        let page = page.transpose().unwrap_or_else(|error| {
            tracing::error!(%error, "cannot serve the status page");
            None
        });
        let state = admin::AdminState {
            status: shared.status.clone(),
            metrics: shared.metrics.clone(),
            api,
            token: reloader.admin_token(),
            loopback_token: admin::auth::loopback_token().map(Arc::new),
            reloader,
            clock: shared.clock,
        };
        let socket = match tokio::net::TcpListener::from_std(admin_socket) {
            Ok(socket) => socket,
            Err(error) => return tracing::error!(%error, "cannot serve the admin port"),
        };
        admin::serve(socket, state, stopped).await;
        if let Some(page) = page {
            page.end().await;
        }
        drop(stop_auditor);
        if tokio::time::timeout(admin::LAST_ANSWERS, auditor).await.is_err() {
            tracing::warn!("audit events are lost, because the last ones could not be written in time");
        }
        if let Err(error) = member_watch.save(&settings.load().config) {
            tracing::warn!(error, "the last change of the bypass or of the list of members is lost");
        }
        state_file.close(&settings.load().config.cache);
    }
}

/// Removes expired entries from the negative cache and the search cache, and old keys of TLS session tickets. It runs
/// on the control thread, so that no worker is delayed.
async fn sweep_store(shared: Arc<Shared>, settings: Arc<ArcSwap<Settings>>) {
    let heartbeat = shared.status.heartbeat("control", shared.clock.now());
    let cache = shared.metrics.cache();
    let mut before = Stats::default();
    let mut next_answer = 0;
    loop {
        tokio::time::sleep(SWEEP_INTERVAL).await;
        heartbeat.beat(shared.clock.now());
        shared.gate.cache().sweep(shared.gate.time().now(), SWEEP_SLOTS_PER_SHARD);
        next_answer = shared.searches.sweep(next_answer);
        if let Some(configs) = &settings.load().server_tls {
            crate::tls::erase_old_ticket_keys(&configs.with_p384);
        }
        let stats = shared.gate.cache().stats();
        cache.removed(Removal::Expired, stats.expired - before.expired);
        cache.removed(Removal::Capacity, stats.evicted - before.evicted);
        if stats.leases_lost > before.leases_lost {
            tracing::error!(lost = stats.leases_lost, "binds ended without an outcome: please report this bug");
        }
        before = stats;
    }
}

async fn expire_devices(shared: Arc<Shared>) {
    loop {
        tokio::time::sleep(DEVICE_EXPIRY_INTERVAL).await;
        shared.gate.expire_devices();
    }
}
