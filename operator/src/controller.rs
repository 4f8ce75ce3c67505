//! Watches BindProxies and their objects, and reconciles a BindProxy when one of them changes.

use std::fmt::Debug;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use backon::ExponentialBuilder;
use futures_util::future::join_all;
use futures_util::stream::BoxStream;
use futures_util::{Stream, StreamExt as _, TryStreamExt as _};
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::core::DeserializeGuard;
use kube::runtime::controller::{Action, Config, Error as ControllerError};
use kube::runtime::events::{Event, EventType, Recorder};
use kube::runtime::reflector::{ObjectRef, Store, store};

use kube::runtime::{Controller, WatchStreamExt as _, watcher};
use kube::{Api, Client, Resource, ResourceExt as _};
use serde::de::DeserializeOwned;
use tokio::sync::watch::Receiver;

use crate::crd::BindProxy;
use crate::identity::{FIELD_MANAGER, INSTANCE, MANAGED_BY, MEMBER_LABEL, SIDECAR_LABEL};
use crate::metrics::{Metrics, ResourceCounts};
use crate::owned::{Owned, Watched};
use crate::reconcile::{self, Context, ReconcileError, failure};
use crate::rights::Right;
use crate::sidecar_pod;

/// Changes within this time, such as those of a pod and its StatefulSet, cause a single reconcile.
const DEBOUNCE: Duration = Duration::from_millis(100);

/// The shortest and the longest pause before a failed watch is retried. After an outage of the API server, changes are
/// noticed only after that pause.
const WATCH_RETRY_DELAYS: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(8));

/// A BindProxy as stored in the API server, which may not be parseable.
pub type StoredBindProxy = DeserializeGuard<BindProxy>;

type Watch<K> = BoxStream<'static, Result<K, watcher::Error>>;

type Trigger = Box<dyn FnOnce(Controller<StoredBindProxy>) -> Controller<StoredBindProxy> + Send>;

/// The watches of one namespace, or of all.
pub struct Watches {
    bind_proxies: Watch<StoredBindProxy>,
    reader: Store<StoredBindProxy>,
    owned: Vec<Trigger>,
}

/// Prepares the watches of `namespaces`, or of all namespaces if the list is empty. They start with [`run`].
///
/// Kinds that need a permission in `withheld` are not watched: such a watch would never sync, and every reconcile would
/// wait for it.
pub fn watches(
    client: &Client,
    namespaces: &[String],
    withheld: &[Right],
    recorder: &Recorder,
    metrics: &Arc<Metrics>,
) -> (Owned, Vec<Watches>) {
    let mut owned = Owned::default();
    let scopes: Vec<Option<&str>> =
        if namespaces.is_empty() { vec![None] } else { namespaces.iter().map(|name| Some(name.as_str())).collect() };
    let watches = scopes
        .into_iter()
        .map(|namespace| Scope { client, namespace, withheld, metrics }.watches(&mut owned, recorder.clone()))
        .collect();
    (owned, watches)
}

struct Scope<'a> {
    client: &'a Client,
    namespace: Option<&'a str>,
    withheld: &'a [Right],
    metrics: &'a Arc<Metrics>,
}

impl Scope<'_> {
    fn watches(&self, owned: &mut Owned, recorder: Recorder) -> Watches {
        // Destructured without `..`, so that adding a kind fails to compile until the kind is watched.
        let Owned {
            service_accounts,
            config_maps,
            services,
            stateful_sets,
            pod_disruption_budgets,
            network_policies,
            pods,
            sidecar_pods,
        } = owned;
        let (reader, bind_proxies) = self.bind_proxies(recorder);
        // The StatefulSet owns the pod, so the BindProxy is found by the label.
        let pods = self.owned::<Pod>(pods);
        let sidecar_pods = self.labeled(sidecar_pods, &format!("{SIDECAR_LABEL},!{MEMBER_LABEL}"), sidecar_pod::reduce);
        // The ConfigMap with the server CAs has no owner.
        let config_maps = self.owned(config_maps);
        let mut owned: Vec<Trigger> = vec![
            owner_trigger(self.owned(service_accounts)),
            Box::new(|controller| controller.watches_stream(config_maps, |it| bind_proxy_of(&it, INSTANCE))),
            owner_trigger(self.owned(services)),
            owner_trigger(self.owned(stateful_sets)),
            owner_trigger(self.owned(pod_disruption_budgets)),
            Box::new(|controller| {
                controller.watches_stream(pods, |pod: Pod| {
                    bind_proxy_of(&pod, MEMBER_LABEL).or_else(|| bind_proxy_of(&pod, INSTANCE))
                })
            }),
            Box::new(|controller| {
                controller.watches_stream(sidecar_pods, |pod: Pod| bind_proxy_of(&pod, SIDECAR_LABEL))
            }),
        ];
        if !self.withheld.contains(&Right::NetworkPolicies) {
            owned.push(owner_trigger(self.owned(network_policies)));
        }
        Watches { bind_proxies, reader, owned }
    }

    fn api<K>(&self) -> Api<K>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        match self.namespace {
            None => Api::all(self.client.clone()),
            Some(name) => Api::namespaced(self.client.clone(), name),
        }
    }

    fn bind_proxies(&self, recorder: Recorder) -> (Store<StoredBindProxy>, Watch<StoredBindProxy>) {
        let (reader, writer) = store();
        let report_failure = self.report_failure::<StoredBindProxy>();
        let stream = watcher(self.api::<StoredBindProxy>(), watcher::Config::default())
            .backoff(backoff())
            .reflect(writer)
            .touched_objects()
            .inspect_err(report_failure)
            .then(move |object| {
                let recorder = recorder.clone();
                async move {
                    if let Ok(DeserializeGuard(Err(unreadable))) = &object {
                        report_unreadable(unreadable, &recorder).await;
                    }
                    object
                }
            });
        (reader, without_errors(stream).boxed())
    }

    fn owned<K>(&self, watched: &mut Watched<K>) -> Watch<K>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + Clone
            + Debug
            + DeserializeOwned
            + Send
            + Sync
            + 'static,
    {
        // Managed fields are half of an object's size and not used here.
        self.labeled(watched, &format!("{MANAGED_BY}={FIELD_MANAGER}"), |object| object.managed_fields_mut().clear())
    }

    fn labeled<K>(&self, watched: &mut Watched<K>, selector: &str, reduce: fn(&mut K)) -> Watch<K>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + Clone
            + Debug
            + DeserializeOwned
            + Send
            + Sync
            + 'static,
    {
        let (reader, writer) = store();
        watched.insert(self.namespace.map(str::to_owned), reader);
        let stream = watcher(self.api::<K>(), watcher::Config::default().labels(selector))
            .backoff(backoff())
            .modify(reduce)
            .reflect(writer)
            .touched_objects()
            .inspect_err(self.report_failure::<K>());
        without_errors(stream).boxed()
    }

    fn report_failure<K: Resource<DynamicType = ()>>(&self) -> impl Fn(&watcher::Error) + Send + Sync + 'static {
        let metrics = Arc::clone(self.metrics);
        move |error| {
            let kind = K::kind(&());
            metrics.watch_restarted(&kind);
            tracing::warn!(kind = %kind, error = failure::chain(error), "watch failed, restarting it");
        }
    }
}

/// Removes the errors from a watch. Each watch retries by itself, but a controller that receives an error pauses all of
/// its watches for up to a minute. After an outage of the API server, in which every watch fails, that would add up to
/// many minutes.
fn without_errors<K>(
    watch: impl Stream<Item = Result<K, watcher::Error>>,
) -> impl Stream<Item = Result<K, watcher::Error>> {
    watch.filter(|object| ready(object.is_ok()))
}

fn backoff() -> watcher::ExponentialBackoff {
    let (shortest, longest) = WATCH_RETRY_DELAYS;
    ExponentialBuilder::new().with_min_delay(shortest).with_max_delay(longest).without_max_times().into()
}

fn owner_trigger<K>(stream: Watch<K>) -> Trigger
where
    K: Resource<DynamicType = ()> + Send + 'static,
{
    Box::new(|controller| controller.owns_stream(stream))
}

fn bind_proxy_of(object: &impl Resource, label: &str) -> Option<ObjectRef<StoredBindProxy>> {
    let name = object.labels().get(label)?;
    Some(ObjectRef::new(name).within(object.meta().namespace.as_deref()?))
}

/// Reports a BindProxy that cannot be parsed. The user has to correct it; it must not stop the others.
async fn report_unreadable(unreadable: &kube::core::error_boundary::InvalidObject, recorder: &Recorder) {
    let metadata = &unreadable.metadata;
    tracing::warn!(
        namespace = metadata.namespace,
        name = metadata.name,
        error = unreadable.error,
        "cannot parse BindProxy, skipping it"
    );
    let event = Event {
        type_: EventType::Warning,
        reason: "InvalidSpec".to_owned(),
        action: "Accepted".to_owned(),
        note: Some(format!(
            "cannot parse this BindProxy: {}; correct it (was the custom resource definition changed?)",
            unreadable.error
        )),
        secondary: None,
    };
    let reference = DeserializeGuard::<BindProxy>(Err(unreadable.clone())).object_ref(&());
    if let Err(error) = recorder.publish(&event, &reference).await {
        tracing::warn!(error = %error, "cannot publish event");
    }
}

#[derive(Clone)]
pub struct BindProxies {
    stores: Vec<Store<StoredBindProxy>>,
}

impl BindProxies {
    pub fn of(watches: &[Watches]) -> Self {
        Self { stores: watches.iter().map(|watches| watches.reader.clone()).collect() }
    }

    pub fn count(&self) -> ResourceCounts {
        let mut counts = ResourceCounts::default();
        for stored in self.stores.iter().flat_map(Store::state) {
            let DeserializeGuard(stored) = stored.as_ref();
            match stored {
                Ok(bind_proxy) => match ready_condition(bind_proxy) {
                    Some(condition) if condition.status == "True" => counts.ready += 1,
                    Some(condition) if STOPPED_REASONS.contains(&condition.reason.as_str()) => counts.stopped += 1,
                    _ => counts.not_ready += 1,
                },
                Err(_) => counts.unreadable += 1,
            }
        }
        counts
    }
}

/// The reasons of the condition Ready for a BindProxy that the user has stopped on purpose. It must not cause an alert.
const STOPPED_REASONS: [&str; 2] = ["ScaledToZero", "Paused"];

fn ready_condition(bind_proxy: &BindProxy) -> Option<&Condition> {
    let mut conditions = bind_proxy.status.iter().flat_map(|status| &status.conditions);
    conditions.find(|condition| condition.type_ == "Ready")
}

/// Reconciles BindProxies until `stop` is true and all running reconciles have finished.
pub async fn run(watches: Vec<Watches>, concurrency: u16, context: Arc<Context>, stop: Receiver<bool>) {
    let controllers = watches.into_iter().map(|watches| {
        let Watches { bind_proxies, reader, owned } = watches;
        let stopped = wait_for(stop.clone());
        let controller = Controller::for_stream(bind_proxies, reader)
            .with_config(Config::default().concurrency(concurrency).debounce(DEBOUNCE))
            .graceful_shutdown_on(stopped);
        owned
            .into_iter()
            .fold(controller, |controller, watch| watch(controller))
            .run(reconcile::reconcile, reconcile::on_error, Arc::clone(&context))
            .for_each(async |result| log_result(result))
    });
    join_all(controllers).await;
}

async fn wait_for(mut stop: Receiver<bool>) {
    // An error means that the sender was dropped, which also requests a shutdown.
    let _ = stop.wait_for(|stop| *stop).await;
}

/// Logs only what has not been logged yet: `on_error` logs failed reconciles, and the watches log their own errors.
fn log_result(result: Result<(ObjectRef<StoredBindProxy>, Action), ControllerError<ReconcileError, watcher::Error>>) {
    match result {
        Ok((object, action)) => tracing::debug!(%object, ?action, "reconciled"),
        Err(ControllerError::ReconcilerFailed(..) | ControllerError::QueueError(_)) => {}
        Err(ControllerError::ObjectNotFound(object)) => tracing::debug!(%object, "deleted before it was reconciled"),
        Err(error @ ControllerError::RunnerError(_)) => {
            tracing::error!(error = failure::chain(&error), "the controller's queue failed");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use futures_util::{Stream, StreamExt as _, stream};
    use k8s_openapi::api::core::v1::{ConfigMap, Pod};
    use kube::core::response::Status;
    use kube::runtime::controller::Action;
    use kube::runtime::reflector::store;
    use kube::runtime::utils::Backoff as _;
    use kube::runtime::{Controller, watcher};

    use super::{WATCH_RETRY_DELAYS, backoff, without_errors};

    /// Two watches keep failing, as after an outage; a third has a new object.
    #[tokio::test(start_paused = true)]
    async fn a_failing_watch_does_not_delay_the_others() {
        let pod: Pod =
            serde_json::from_value(serde_json::json!({"metadata": {"name": "corp", "namespace": "mail"}})).unwrap();
        let (reader, mut writer) = store();
        for event in [watcher::Event::Init, watcher::Event::InitApply(pod.clone()), watcher::Event::InitDone] {
            writer.apply_watcher_event(&event);
        }
        // The new pod arrives after the watch errors.
        let new_pod = stream::once(async move { Ok(pod) });
        let mut reconciles =
            Controller::for_stream(without_errors(failing().chain(new_pod).chain(stream::pending())), reader)
                .owns_stream(without_errors(failing::<ConfigMap>()))
                .run(
                    async |_, _| Ok::<_, std::convert::Infallible>(Action::await_change()),
                    |_, _, _| Action::await_change(),
                    Arc::new(()),
                )
                .boxed();
        // Without `without_errors`, a single failure would take longer.
        let reconciled = tokio::time::timeout(Duration::from_millis(500), reconciles.next()).await;
        assert!(matches!(reconciled, Ok(Some(Ok(_)))), "{reconciled:?}");
    }

    fn failing<K>() -> impl Stream<Item = Result<K, watcher::Error>> + Send + 'static {
        stream::repeat_with(|| {
            let expired = Box::new(Status::failure("too old resource version", "Expired"));
            Err(watcher::Error::WatchError(expired))
        })
        .take(20)
    }

    #[test]
    fn the_watch_retry_delay_doubles_up_to_eight_seconds_and_can_be_reset() {
        let mut pauses = backoff();
        let seconds: Vec<f64> = pauses.by_ref().take(7).map(|pause| pause.as_secs_f64()).collect();
        assert_eq!(seconds, [0.5, 1.0, 2.0, 4.0, 8.0, 8.0, 8.0]);
        pauses.reset();
        assert_eq!(pauses.next(), Some(WATCH_RETRY_DELAYS.0));
    }
}
