//! Tells the user how to correct the sidecar of an application's pod.

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;
use serde_json::json;

use super::{ALL_READY, CONTAINER, INJECT_ANNOTATION, TEMPLATE_HASH_LABEL};
use crate::crd::Sidecar;

/// Returns how the user gives the pod the `published` sidecar of `bind_proxy`.
pub fn how_to_update(pod: &Pod, bind_proxy: &str, published: &Sidecar) -> String {
    let namespace = pod.namespace().unwrap_or_default();
    match (workload(pod), inject_arguments(pod, bind_proxy, published)) {
        (None, None) => "create the pod again".to_owned(),
        (None, Some(_)) => "apply a new patch to the manifest, and create the pod again".to_owned(),
        (Some(_), None) if blocks_its_stateful_set(pod) => format!("run `{}`", deletion(pod)),
        (Some(workload), None) => format!("run `kubectl -n {namespace} rollout restart {workload}`"),
        (Some(workload), Some(arguments)) => {
            patching(pod, &workload, &format!("--patch \"$(kubectl bindproxy -n {namespace} inject {arguments})\""))
        }
    }
}

/// Returns how the user makes the sidecar start first, or `None` if it does. Applying the patch again would not help,
/// because a strategic merge keeps the order of existing containers.
pub fn how_to_start_first(pod: &Pod) -> Option<String> {
    let position = pod.spec.as_ref()?.init_containers.as_ref()?.len();
    let in_manifest = format!("list {CONTAINER} first in the manifest's initContainers");
    let Some(workload) = workload(pod) else { return Some(in_manifest) };
    let from = format!("/spec/template/spec/initContainers/{position}");
    let patch = json!([
        {"op": "test", "path": format!("{from}/name"), "value": CONTAINER},
        {"op": "move", "from": from, "path": "/spec/template/spec/initContainers/0"},
    ]);
    Some(format!("{in_manifest}, or {}", patching(pod, &workload, &format!("--type=json --patch '{patch}'"))))
}

/// Returns how the user takes the sidecar out of the node's network, or `None` if it is not in it.
pub fn how_to_leave_host_network(pod: &Pod) -> Option<String> {
    let uses_it = pod.spec.as_ref()?.host_network?;
    uses_it.then(|| format!("remove hostNetwork or the sidecar from {}", workload(pod).as_deref().unwrap_or("the pod")))
}

fn patching(pod: &Pod, workload: &str, options: &str) -> String {
    let patch = format!("kubectl -n {} patch {workload} {options}", pod.namespace().unwrap_or_default());
    if blocks_its_stateful_set(pod) { format!("run `{patch} && {}`", deletion(pod)) } else { format!("run `{patch}`") }
}

fn deletion(pod: &Pod) -> String {
    format!("kubectl -n {} delete pod {}", pod.namespace().unwrap_or_default(), pod.name_any())
}

/// A StatefulSet waits for an unready pod before it replaces any pod, including that one.
fn blocks_its_stateful_set(pod: &Pod) -> bool {
    let mut conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    workload(pod).is_some_and(|workload| workload.starts_with("statefulset/"))
        && !conditions.any(|condition| condition.type_ == ALL_READY && condition.status == "True")
}

/// Returns `None` unless the sidecar comes from `kubectl bindproxy inject`.
fn inject_arguments(pod: &Pod, bind_proxy: &str, published: &Sidecar) -> Option<String> {
    let options = pod.annotations().get(INJECT_ANNOTATION)?.split(' ').filter(|option| !option.is_empty());
    // Anybody who creates a pod can write the annotation with the `inject` options, and the user is told to run a
    // command that contains them.
    if !options.clone().all(is_inject_option) {
        return None;
    }
    let account = pod.spec.as_ref().and_then(|spec| spec.service_account_name.as_deref());
    let account = account.filter(|name| is_name(name) && !published.image_pull_secrets.is_empty());
    let account = account.map(|name| format!("--service-account={name}"));
    Some(std::iter::once(bind_proxy).chain(options).chain(account.as_deref()).collect::<Vec<_>>().join(" "))
}

/// Returns true for an option of the `inject` command itself. Any other option, such as `--context`, could direct the
/// command at another cluster.
fn is_inject_option(option: &str) -> bool {
    match option.split_once('=') {
        Some(("--kind", kind)) => kind.chars().all(|it| it.is_ascii_lowercase()),
        Some(("--run-as-user", user)) => user.chars().all(|it| it.is_ascii_digit()),
        Some(_) => false,
        None => option == "--no-pre-stop",
    }
}

fn is_name(name: &str) -> bool {
    name.chars().all(|it| it.is_ascii_alphanumeric() || ".-".contains(it))
}

fn workload(pod: &Pod) -> Option<String> {
    let owner = pod.owner_references().iter().find(|owner| owner.controller == Some(true) && is_name(&owner.name))?;
    match owner.kind.as_str() {
        "ReplicaSet" => {
            let name = owner.name.strip_suffix(pod.labels().get(TEMPLATE_HASH_LABEL)?)?.strip_suffix('-')?;
            Some(format!("deployment/{name}"))
        }
        "StatefulSet" | "DaemonSet" => Some(format!("{}/{}", owner.kind.to_lowercase(), owner.name)),
        _ => None,
    }
}
