//! Access to the Kubernetes cluster: finds BindProxies and their pods, and queries a pod through a port-forward.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context as _, anyhow, bail};
use bindproxy_client::{Answer, Form, LOOPBACK_TOKEN_VARIABLE, Verb};
use clap::Args;
use k8s_openapi::api::core::v1::{ContainerStatus, Pod, ServiceAccount};
use kube::api::{Api, ApiResource, DynamicObject, ListParams, LogParams};
use kube::core::GroupVersionKind;
use kube::{Client, ResourceExt as _};

use crate::bind_proxy::BindProxy;
use crate::kubeconfig;

/// The port of the admin API in each pod.
const ADMIN_PORT: u16 = 9390;
const POD_SELECTOR: &str = "app.kubernetes.io/name=bindproxy";
/// The label with the name of the BindProxy.
const INSTANCE_LABEL: &str = "app.kubernetes.io/instance";
/// The same for the pod of an application.
pub const SIDECAR_LABEL: &str = "bindproxy.io/sidecar";
/// The label of the pod that the operator adds to a cluster of sidecars.
const MEMBER_LABEL: &str = "bindproxy.io/member";
pub const CONTAINER: &str = "bindproxy";

/// The options that every kubectl command has.
#[derive(Debug, Args)]
pub struct ClusterArgs {
    /// Namespace of the BindProxy [default: the namespace of the context].
    #[arg(long, short, global = true, value_name = "NAMESPACE")]
    namespace: Option<String>,
    /// The kubeconfig context to use [default: the current context].
    #[arg(long, global = true, value_name = "NAME")]
    context: Option<String>,
    /// Path to the kubeconfig file [default: $KUBECONFIG, or ~/.kube/config].
    #[arg(long, global = true, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
}

pub struct Cluster {
    client: Client,
    namespace: String,
}

impl Cluster {
    pub async fn connect(arguments: &ClusterArgs) -> anyhow::Result<Self> {
        let ClusterArgs { namespace, context, kubeconfig } = arguments;
        let config = kubeconfig::load(kubeconfig.as_deref(), context.clone()).await?;
        let namespace = namespace.clone().unwrap_or_else(|| config.default_namespace.clone());
        Ok(Self { client: Client::try_from(config)?, namespace })
    }

    /// Returns the BindProxy with this name, or all in the namespace.
    pub async fn bind_proxies(&self, name: Option<&str>) -> anyhow::Result<Vec<BindProxy>> {
        if let Some(name) = name {
            return Ok(vec![self.get(name).await?]);
        }
        let found = match self.api().list(&ListParams::default()).await {
            Ok(list) => list.items,
            // The user may be allowed to get BindProxies but not to list them. The labels of the pods then give their
            // names.
            Err(kube::Error::Api(status)) if status.is_forbidden() => {
                let mut found = Vec::new();
                for name in bind_proxy_names(&self.pods_with_proxy(None).await?) {
                    found.push(self.get(&name).await?);
                }
                found
            }
            Err(error) => return Err(api_server_message(error)).context("BindProxies cannot be listed"),
        };
        if found.is_empty() {
            bail!("there is no BindProxy in the namespace {}: name another with -n", self.namespace);
        }
        Ok(found)
    }

    /// Returns the BindProxy with this name, or the only one in the namespace.
    pub async fn bind_proxy(&self, name: Option<&str>) -> anyhow::Result<BindProxy> {
        let mut found = self.bind_proxies(name).await?;
        match (found.pop(), found.is_empty()) {
            (Some(only), true) => Ok(only),
            (last, _) => {
                let names: Vec<_> = found.iter().chain(&last).map(|one| one.name_any()).collect();
                Err(self.ambiguity_error(&names.join(", ")))
            }
        }
    }

    /// Returns the pods of this BindProxy, or of the only one with pods, those that are ready first.
    pub async fn pods(&self, name: Option<&str>) -> anyhow::Result<Vec<Pod>> {
        let mut pods = self.pods_with_proxy(name).await?;
        let bind_proxy_names = bind_proxy_names(&pods);
        if bind_proxy_names.len() > 1 {
            let names: Vec<_> = bind_proxy_names.into_iter().collect();
            return Err(self.ambiguity_error(&names.join(", ")));
        }
        if pods.is_empty() {
            let whose = name.map_or_else(|| "of a BindProxy".to_owned(), |name| format!("of the BindProxy {name}"));
            bail!(
                "there is no pod {whose} in the namespace {}: kubectl bindproxy status shows why, and -n names another \
                 namespace",
                self.namespace
            );
        }
        // Prefer the sidecars, which serve the logins: a network policy may isolate the extra cluster member that the
        // operator runs from them.
        pods.sort_by_key(|pod| (!is_ready(pod), is_member(pod)));
        Ok(pods)
    }

    async fn pods_with_proxy(&self, name: Option<&str>) -> anyhow::Result<Vec<Pod>> {
        let (own, sidecars) = match name {
            None => (POD_SELECTOR.to_owned(), SIDECAR_LABEL.to_owned()),
            Some(name) => (format!("{POD_SELECTOR},{INSTANCE_LABEL}={name}"), format!("{SIDECAR_LABEL}={name}")),
        };
        let mut pods = self.list_pods(&own).await?;
        pods.retain(|pod| !is_member(pod));
        pods.extend(self.list_pods(&sidecars).await?.into_iter().filter(|pod| is_member(pod) || has_live_sidecar(pod)));
        Ok(pods)
    }

    fn ambiguity_error(&self, names: &str) -> anyhow::Error {
        anyhow!("the namespace {} has several BindProxies ({names}): name one of them", self.namespace)
    }

    /// Asks the first pod that answers.
    pub async fn ask_any(&self, pods: &[Pod], verb: &Verb, form: Form) -> anyhow::Result<Answer> {
        let mut last = anyhow!("there is no pod to ask");
        for pod in pods {
            let name = pod.name_any();
            let stream = match self.forward(&name).await {
                Ok(stream) => stream,
                Err(error) => {
                    last = error;
                    continue;
                }
            };
            let asked = bindproxy_client::ask(stream, "localhost", sidecar_token(pod), verb, form).await;
            return asked.map_err(|error| anyhow!("the pod {name} {error}"));
        }
        Err(last)
    }

    async fn forward(
        &self,
        pod: &str,
    ) -> anyhow::Result<impl tokio::io::AsyncRead + tokio::io::AsyncWrite + Unpin + use<>> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), &self.namespace);
        let forwarded = pods.portforward(pod, &[ADMIN_PORT]).await.map_err(api_server_message);
        let mut forwarder = forwarded.with_context(|| format!("the pod {pod} cannot be reached"))?;
        forwarder.take_stream(ADMIN_PORT).context("the API server forwards no port")
    }

    /// Returns the log of the proxy in this pod, or of its previous run.
    pub async fn log(&self, pod: &Pod, previous: bool) -> anyhow::Result<String> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), &self.namespace);
        // Name the proxy's container, because other containers may have been injected into the pod.
        let container = Some(CONTAINER.to_owned());
        let parameters = LogParams { container, previous, ..LogParams::default() };
        pods.logs(&pod.name_any(), &parameters).await.map_err(api_server_message)
    }

    pub async fn service_account(&self, name: &str) -> anyhow::Result<ServiceAccount> {
        let accounts: Api<ServiceAccount> = Api::namespaced(self.client.clone(), &self.namespace);
        let found = accounts.get(name).await.map_err(api_server_message);
        found.with_context(|| format!("the ServiceAccount {name} cannot be read"))
    }

    /// Returns the fields of an object, apart from its metadata.
    pub async fn object(&self, kind: &GroupVersionKind, name: &str) -> anyhow::Result<serde_json::Value> {
        let resource = ApiResource::from_gvk(kind);
        let objects: Api<DynamicObject> = Api::namespaced_with(self.client.clone(), &self.namespace, &resource);
        let found = objects.get(name).await.map_err(api_server_message);
        Ok(found.with_context(|| format!("the {} {name} cannot be read", kind.kind))?.data)
    }

    fn api(&self) -> Api<BindProxy> {
        let kind = GroupVersionKind::gvk("bindproxy.io", "v1alpha1", "BindProxy");
        let resource = ApiResource::from_gvk_with_plural(&kind, "bindproxies");
        Api::namespaced_with(self.client.clone(), &self.namespace, &resource)
    }

    async fn get(&self, name: &str) -> anyhow::Result<BindProxy> {
        match self.api().get_opt(name).await {
            Ok(Some(found)) => Ok(found),
            Ok(None) => bail!("there is no BindProxy {name} in the namespace {}: name another with -n", self.namespace),
            Err(error) => {
                Err(api_server_message(error)).with_context(|| format!("the BindProxy {name} cannot be read"))
            }
        }
    }

    async fn list_pods(&self, selector: &str) -> anyhow::Result<Vec<Pod>> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), &self.namespace);
        let listed = pods.list(&ListParams::default().labels(selector)).await.map_err(api_server_message);
        Ok(listed.with_context(|| format!("pods of the namespace {} cannot be listed", self.namespace))?.items)
    }
}

/// Reduces an error to the API server's message. The library's own text repeats it and adds internal details.
fn api_server_message(error: kube::Error) -> anyhow::Error {
    match error {
        kube::Error::Api(status) => anyhow!(status.message),
        error => error.into(),
    }
}

/// Returns the names of the BindProxies that the pods belong to.
fn bind_proxy_names(pods: &[Pod]) -> BTreeSet<String> {
    pods.iter()
        .filter_map(|pod| pod.labels().get(SIDECAR_LABEL).or(pod.labels().get(INSTANCE_LABEL)).cloned())
        .collect()
}

fn is_member(pod: &Pod) -> bool {
    pod.labels().contains_key(MEMBER_LABEL)
}

/// Other pods need no token, because only a forwarded connection can begin on their loopback interface.
fn sidecar_token(pod: &Pod) -> Option<&str> {
    let sidecar = pod.spec.as_ref()?.init_containers.iter().flatten().find(|container| container.name == CONTAINER)?;
    sidecar.env.iter().flatten().find(|variable| variable.name == LOOPBACK_TOKEN_VARIABLE)?.value.as_deref()
}

fn has_live_sidecar(pod: &Pod) -> bool {
    let phase = pod.status.as_ref().and_then(|status| status.phase.as_deref());
    let mut containers = pod.spec.iter().flat_map(|spec| spec.init_containers.iter().flatten());
    !matches!(phase, Some("Succeeded" | "Failed")) && containers.any(|container| container.name == CONTAINER)
}

/// Returns the status of the proxy's container, which is an init container in the pod of an application.
pub fn proxy_status(pod: &Pod) -> Option<&ContainerStatus> {
    let status = pod.status.as_ref()?;
    status.container_statuses.iter().chain(&status.init_container_statuses).flatten().find(|it| it.name == CONTAINER)
}

pub fn is_ready(pod: &Pod) -> bool {
    pod.metadata.deletion_timestamp.is_none() && proxy_status(pod).is_some_and(|container| container.ready)
}
