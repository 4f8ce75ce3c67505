//! Starts the operator and shuts it down.

use std::sync::Arc;

use kube::runtime::events::{Recorder, Reporter};
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::client::client;
use crate::clock::Clock;
use crate::controller::{self, BindProxies};
use crate::http::{self, HttpError};
use crate::identity::FIELD_MANAGER;
use crate::kinds::KindsCache;
use crate::leader::{Candidate, LeaderError};
use crate::metrics::Metrics;
use crate::reconcile::Context;
use crate::reconcile::observe::Observer;
use crate::settings::{RunArgs, SettingsError};

#[derive(Debug, thiserror::Error)]
pub enum RunError {
    #[error(transparent)]
    Settings(#[from] SettingsError),
    #[error("no Kubernetes API server is configured: run inside a cluster, or set KUBECONFIG")]
    Client(#[source] kube::Error),
    #[error("cannot listen for signals")]
    Signals(#[source] std::io::Error),
    #[error("cannot register the metrics")]
    Metrics(#[from] prometheus::Error),
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error(transparent)]
    Leader(#[from] LeaderError),
    /// The process must end, because two operators would work against each other. After a restart it is a candidate
    /// again.
    #[error("the lease was lost to another operator")]
    LostLease,
}

/// Runs until SIGTERM or SIGINT.
pub async fn run(arguments: RunArgs) -> Result<(), RunError> {
    arguments.check()?;
    // Before everything else, so that an early SIGTERM shuts down regularly.
    let mut signals = Signals::new().map_err(RunError::Signals)?;
    let client = client().await.map_err(RunError::Client)?;
    let metrics = Arc::new(Metrics::new()?);
    let reporter = Reporter { controller: FIELD_MANAGER.to_owned(), instance: Some(arguments.pod_name.clone()) };
    let recorder = Recorder::new(client.clone(), reporter);
    let (owned, watches) =
        controller::watches(&client, &arguments.namespaces(), &arguments.withheld_rights, &recorder, &metrics);
    http::serve(arguments.address, Arc::clone(&metrics), BindProxies::of(&watches)).await?;
    tracing::info!(
        version = env!("CARGO_PKG_VERSION"),
        namespaces = ?arguments.namespaces(),
        proxy_image = arguments.proxy_image,
        "started"
    );

    let mut candidate = None;
    if arguments.leader_election {
        let mut contender = Candidate::join_election(&client, &arguments).await?;
        tokio::select! {
            () = contender.wait_until_elected() => {}
            () = signals.wait() => {
                contender.release().await;
                return Ok(());
            }
        }
        candidate = Some(contender);
    }
    metrics.set_leader(true);
    tracing::info!("became leader");

    let context = Arc::new(Context {
        client,
        recorder,
        defaults: arguments.defaults(),
        owned,
        kinds: KindsCache::without(&arguments.withheld_rights),
        observer: Observer::new(),
        metrics: Arc::clone(&metrics),
        clock: Clock,
        resync: arguments.resync(),
    });
    let (stop, stopping) = tokio::sync::watch::channel(false);
    let work = controller::run(watches, arguments.max_concurrent_reconciles, context, stopping);
    let terminated = async {
        signals.wait().await;
        metrics.set_leader(false);
        let _ = stop.send(true);
    };
    lead(work, terminated, wait_until_lost(candidate.as_mut())).await?;
    if let Some(candidate) = candidate {
        candidate.release().await;
    }
    tracing::info!("stopped");
    Ok(())
}

/// Runs `work` until it has finished its reconciles after `terminated`, or drops it as soon as the lease is `lost`.
///
/// Dropping `work` aborts the running reconciles. A reconcile that continued for up to a minute could apply a spec that
/// the new leader has replaced in the meantime.
async fn lead(
    work: impl Future<Output = ()>,
    terminated: impl Future<Output = ()>,
    lost: impl Future<Output = ()>,
) -> Result<(), RunError> {
    tokio::select! {
        biased;
        () = lost => Err(RunError::LostLease),
        ((), ()) = futures_util::future::join(work, terminated) => Ok(()),
    }
}

async fn wait_until_lost(candidate: Option<&mut Candidate>) {
    match candidate {
        Some(candidate) => candidate.wait_until_lost().await,
        None => std::future::pending().await,
    }
}

struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    fn new() -> std::io::Result<Self> {
        Ok(Self { terminate: signal(SignalKind::terminate())?, interrupt: signal(SignalKind::interrupt())? })
    }

    async fn wait(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::{pending, ready};
    use std::time::Duration;

    use tokio::time::sleep;

    use super::*;

    /// Returns the result, and whether a simulated one-minute reconcile ran to completion.
    async fn led(terminated: impl Future<Output = ()>, lost: impl Future<Output = ()>) -> (Result<(), RunError>, bool) {
        let has_finished = Cell::new(false);
        let work = async {
            sleep(Duration::from_secs(60)).await;
            has_finished.set(true);
        };
        (lead(work, terminated, lost).await, has_finished.get())
    }

    #[tokio::test(start_paused = true)]
    async fn running_reconciles_finish_after_a_signal_but_are_aborted_if_the_lease_is_lost() {
        let soon = || sleep(Duration::from_secs(1));
        assert!(matches!(led(ready(()), pending()).await, (Ok(()), true)));
        assert!(matches!(led(pending(), soon()).await, (Err(RunError::LostLease), false)));
        assert!(matches!(led(ready(()), soon()).await, (Err(RunError::LostLease), false)), "during the shutdown");
    }
}
