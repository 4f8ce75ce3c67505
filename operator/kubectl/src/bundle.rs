//! Collects diagnostics for a bug report in one text file, which the user can review before sending it.

use std::fmt::Write as _;

use bindproxy_client::{Form, Verb};
use kube::ResourceExt as _;

use crate::cluster::{Cluster, proxy_status};
use crate::{bind_proxy, redact};

/// Returns the conditions, and `/statusz` and the log of each pod. Only the logs can contain names of users, so they
/// are redacted. A section that cannot be read has the error instead.
pub async fn text(cluster: &Cluster, name: Option<&str>) -> anyhow::Result<String> {
    let bind_proxy = cluster.bind_proxy(name).await?;
    let mut text = format!("kubectl-bindproxy {}\n", env!("CARGO_PKG_VERSION"));
    let all = bind_proxy::status(&[(bind_proxy.clone(), None)]) + &bind_proxy::conditions(&bind_proxy).text;
    section(&mut text, "conditions", Ok(all));
    let pods = match cluster.pods(bind_proxy.metadata.name.as_deref()).await {
        Ok(pods) => pods,
        Err(error) => {
            section(&mut text, "pods", Err(error));
            Vec::new()
        }
    };
    for pod in &pods {
        let name = pod.name_any();
        let asked = cluster.ask_any(std::slice::from_ref(pod), &Verb::PodStatus, Form::Json).await;
        section(&mut text, &format!("/statusz of {name}"), asked.map(|answer| answer.text));
        let log = cluster.log(pod, false).await;
        section(&mut text, &format!("log of {name}"), log.map(|log| redact::log(&log)));
        if proxy_status(pod).is_some_and(|container| container.restart_count > 0) {
            let log = cluster.log(pod, true).await;
            section(&mut text, &format!("log of {name} before its restart"), log.map(|log| redact::log(&log)));
        }
    }
    Ok(text)
}

fn section(text: &mut String, title: &str, contents: anyhow::Result<String>) {
    let _ = match contents {
        Ok(contents) => writeln!(text, "\n==== {title}\n{contents}"),
        Err(error) => writeln!(text, "\n==== {title}\ncannot be read: {error:#}"),
    };
}
