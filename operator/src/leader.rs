//! Leader election: of several operators, the one that holds the lease reconciles.

use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use kube::{Api, Client};
use kube_lease_manager::{LeaseManager, LeaseManagerBuilder, LeaseManagerError};
use tokio::sync::watch::Receiver;
use tokio::task::JoinHandle;

use crate::identity::FIELD_MANAGER;
use crate::reconcile::failure;
use crate::settings::RunArgs;

#[derive(Debug, thiserror::Error)]
pub enum LeaderError {
    #[error(
        "cannot use the lease {namespace}/{name}: the operator needs get, create and patch on leases in its namespace"
    )]
    Lease {
        namespace: String,
        name: String,
        #[source]
        source: Box<LeaseManagerError>,
    },
}

/// The interval at which a waiting operator checks if the lease was released. The lease manager itself sleeps until the
/// lease would expire, even if its holder released it earlier.
const RELEASE_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// An operator that takes part in the election. A background task renews the lease while it holds it.
pub struct Candidate {
    election: Election,
    manager: Manager,
}

struct Election {
    client: Client,
    namespace: String,
    name: String,
    pod_name: String,
    seconds: u64,
    grace_seconds: u64,
}

/// The running lease manager.
struct Manager {
    is_leader: Receiver<bool>,
    task: JoinHandle<Result<LeaseManager, LeaseManagerError>>,
}

impl Election {
    /// Starts a lease manager, which takes the lease as soon as it is free.
    async fn start_manager(&self) -> Result<Manager, LeaderError> {
        let manager = LeaseManagerBuilder::new(self.client.clone(), &self.name)
            .with_namespace(&self.namespace)
            .with_identity(&self.pod_name)
            .with_duration(self.seconds)
            .with_grace(self.grace_seconds)
            // With a common field manager, two operators could overwrite each other's lease.
            .with_field_manager(format!("{FIELD_MANAGER}-lease-{}", self.pod_name))
            .build()
            .await
            .map_err(|source| LeaderError::Lease {
                namespace: self.namespace.clone(),
                name: self.name.clone(),
                source: Box::new(source),
            })?;
        let (is_leader, task) = manager.watch().await;
        Ok(Manager { is_leader, task })
    }

    /// Waits until the lease was released.
    async fn wait_until_free(&self) {
        let leases: Api<Lease> = Api::namespaced(self.client.clone(), &self.namespace);
        loop {
            tokio::time::sleep(RELEASE_POLL_INTERVAL).await;
            match leases.get_opt(&self.name).await {
                Ok(lease) if is_free(lease.as_ref()) => return,
                Ok(_) => {}
                Err(error) => tracing::debug!(error = %error, "cannot read the lease"),
            }
        }
    }
}

/// Returns true if the lease has no holder. The lease manager handles a holder whose lease has expired.
fn is_free(lease: Option<&Lease>) -> bool {
    let holder = lease.and_then(|lease| lease.spec.as_ref()?.holder_identity.as_deref());
    holder.is_none_or(str::is_empty)
}

impl Candidate {
    pub async fn join_election(client: &Client, arguments: &RunArgs) -> Result<Self, LeaderError> {
        let election = Election {
            client: client.clone(),
            namespace: arguments.namespace.clone(),
            name: arguments.lease_name.clone(),
            pod_name: arguments.pod_name.clone(),
            seconds: arguments.lease_seconds,
            grace_seconds: arguments.lease_seconds.saturating_sub(arguments.lease_renew_seconds),
        };
        let manager = election.start_manager().await?;
        Ok(Self { election, manager })
    }

    /// Waits until this operator is the leader.
    pub async fn wait_until_elected(&mut self) {
        loop {
            let Self { election, manager } = self;
            tokio::select! {
                // Poll the branches in order, so that a manager that has just acquired the lease is not replaced.
                biased;
                held = manager.is_leader.wait_for(|is_leader| *is_leader) => if held.is_ok() {
                    return;
                } else {
                    // The task has ended, so the lease will never be held.
                    std::future::pending::<()>().await;
                },
                () = election.wait_until_free() => {}
            }
            match election.start_manager().await {
                Ok(new_manager) => {
                    // Abort the old manager instead of stopping it. On a regular stop it would release the lease, which
                    // the new one may already hold under the same pod name.
                    manager.task.abort();
                    *manager = new_manager;
                }
                Err(error) => {
                    tracing::warn!(
                        error = failure::chain(&error),
                        "the lease is free but cannot be acquired, will retry"
                    )
                }
            }
        }
    }

    /// Waits until the lease is lost.
    pub async fn wait_until_lost(&mut self) {
        // An error means that the task which renews the lease has ended, so the lease is lost too.
        let _ = self.manager.is_leader.wait_for(|is_leader| !*is_leader).await;
    }

    /// Releases the lease, so that the next leader need not wait until it expires.
    pub async fn release(self) {
        let Self { election: _, manager: Manager { is_leader, task } } = self;
        drop(is_leader);
        match task.await {
            Ok(Ok(_)) => tracing::info!("released the lease"),
            Ok(Err(error)) => tracing::warn!(error = %error, "cannot release the lease, it will expire"),
            Err(error) => tracing::warn!(error = %error, "the task that renews the lease failed"),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;
    use std::convert::Infallible;
    use std::sync::Arc;

    use clap::Parser as _;
    use http_body_util::BodyExt as _;
    use hyper::{Method, Request, Response};
    use k8s_openapi::jiff::Timestamp;
    use kube::client::Body;
    use parking_lot::Mutex;
    use serde_json::{Value, json};
    use tokio::time::{Instant, timeout};

    use super::*;
    use crate::settings::{Cli, Command};

    /// An API server with a single lease, and a list that says which of the next requests fail.
    #[derive(Clone)]
    struct Server(Arc<Mutex<(Value, VecDeque<bool>)>>);

    impl Server {
        /// The lease of another operator, renewed now for an hour.
        fn held() -> Self {
            let spec = json!({"holderIdentity": "other", "renewTime": Timestamp::now(), "leaseDurationSeconds": 3600});
            Self(Arc::new(Mutex::new((spec, VecDeque::new()))))
        }

        fn release_lease(&self, refused: &[bool]) {
            *self.0.lock() = (json!({"leaseTransitions": 1}), refused.iter().copied().collect());
        }

        fn holder(&self) -> Value {
            self.0.lock().0["holderIdentity"].clone()
        }

        fn answer(&self, method: &Method, request: &[u8]) -> (u16, Value) {
            let mut state = self.0.lock();
            let (spec, refused) = &mut *state;
            if refused.pop_front() == Some(true) {
                return (500, json!({"status": "Failure", "code": 500}));
            }
            if method == Method::PATCH {
                let mut patch: Value = serde_json::from_slice(request).unwrap();
                spec.as_object_mut().unwrap().append(patch["spec"].as_object_mut().unwrap());
            }
            (200, json!({"metadata": {"name": "bindproxy-operator", "namespace": "bindproxy-system"}, "spec": spec}))
        }

        fn client(&self) -> Client {
            let server = self.clone();
            let service = tower::service_fn(move |request: Request<Body>| {
                let server = server.clone();
                async move {
                    let (head, body) = request.into_parts();
                    let (code, body) = server.answer(&head.method, &body.collect().await.unwrap().to_bytes());
                    let body = Body::from(body.to_string().into_bytes());
                    Ok::<_, Infallible>(Response::builder().status(code).body(body).unwrap())
                }
            });
            Client::new(service, "bindproxy-system")
        }
    }

    async fn candidate(server: &Server) -> Candidate {
        let line = "bindproxy-operator run --namespace bindproxy-system --pod-name me --proxy-image registry.example/bindproxy";
        let Command::Run(arguments) = Cli::parse_from(line.split(' ')).command else { panic!("{line}") };
        Candidate::join_election(&server.client(), &arguments).await.unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn a_released_lease_is_acquired_immediately_but_a_held_lease_is_not() {
        let server = Server::held();
        let mut candidate = candidate(&server).await;
        assert!(timeout(Duration::from_secs(600), candidate.wait_until_elected()).await.is_err(), "another one has it");
        assert_eq!(server.holder(), "other");
        server.release_lease(&[]);
        let began = Instant::now();
        timeout(Duration::from_secs(600), candidate.wait_until_elected()).await.expect("nobody has it");
        assert!(began.elapsed() <= RELEASE_POLL_INTERVAL, "{:?}", began.elapsed());
        assert_eq!(server.holder(), "me");
        candidate.release().await;
        assert_eq!(server.holder(), Value::Null);
    }

    #[tokio::test(start_paused = true)]
    async fn a_free_lease_is_acquired_even_if_one_request_fails() {
        // The requests are: check the lease, start a new manager, find the lease free, take it.
        for refused in [
            [true, false, false, false],
            [false, true, false, false],
            [false, false, true, false],
            [false, false, false, true],
        ] {
            let server = Server::held();
            let mut candidate = candidate(&server).await;
            assert!(
                timeout(Duration::from_secs(1), candidate.wait_until_elected()).await.is_err(),
                "another one has it"
            );
            server.release_lease(&refused);
            timeout(Duration::from_secs(60), candidate.wait_until_elected())
                .await
                .unwrap_or_else(|_| panic!("{refused:?}"));
            assert_eq!(server.holder(), "me");
        }
    }
}
