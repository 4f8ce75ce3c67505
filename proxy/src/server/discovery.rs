//! Keeps the servers of upstreams with `discover` up to date while the proxy runs.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use tokio::task::JoinHandle;

use super::reload::Reloader;
use crate::clock::Clock;
use crate::directory_server::connection::connect::Dialer;
use crate::upstream::check::refresh;
use crate::worker::settings::Settings;

/// The longest time until DNS discovery notices an upstream that a reload has added.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Waits for the first DNS lookups, so that the first client finds a server.
pub(super) fn at_start(settings: Arc<Settings>, clock: Clock) -> std::io::Result<Arc<Settings>> {
    if settings.config.upstreams.iter().all(|upstream| upstream.discover.is_none()) {
        return Ok(settings);
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    Ok(runtime.block_on(settings.discovered(&Arc::new(Dialer::new(clock)))))
}

/// Repeats each lookup when it is due, until the task is aborted. A slow one does not delay the others.
pub(super) async fn run(settings: Arc<ArcSwap<Settings>>, reloader: Arc<Reloader>, dialer: Arc<Dialer>) {
    let mut under_way: HashMap<String, JoinHandle<()>> = HashMap::new();
    loop {
        under_way.retain(|_, lookup| !lookup.is_finished());
        let (targets, now) = (settings.load().targets.clone(), dialer.clock.now());
        let mut pause = LONGEST_PAUSE;
        for upstream in targets.upstreams() {
            let Some(listing) = &upstream.listing else { continue };
            let due = listing.lock().due.unwrap_or(now);
            if now < due {
                pause = pause.min(now.until(due));
                continue;
            }
            under_way.entry(upstream.configured.name.clone()).or_insert_with(|| {
                let lookup = refresh::again(dialer.clone(), targets.clone(), upstream.clone());
                let reloader = reloader.clone();
                tokio::spawn(async move {
                    if let Some(change) = lookup.await {
                        reloader.change_endpoints(&change).await;
                    }
                })
            });
        }
        tokio::time::sleep(pause).await;
    }
}
