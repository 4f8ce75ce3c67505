//! The patch that adds the sidecar of a BindProxy to a workload, for clusters without MutatingAdmissionPolicy.

use anyhow::bail;
use clap::{Args, ValueEnum};
use kube::core::GroupVersionKind;
use serde_json::{Value, json};

use crate::bind_proxy::{BindProxy, Sidecar};
use crate::cluster::SIDECAR_LABEL;

/// Lets the operator name the command that updates the sidecar.
const OPTIONS_ANNOTATION: &str = "bindproxy.io/inject-options";
/// Long enough for the replacement of an evicted pod to copy the cache. The chart's policy uses the same value.
const PRE_STOP_SECONDS: u32 = 15;

#[derive(Debug, Default, Args)]
pub struct InjectArgs {
    /// Kind of the workload that you patch.
    #[arg(long, value_enum, default_value_t, ignore_case = true)]
    pub kind: Kind,
    /// Do not delay the shutdown of a Deployment's pods by 15 seconds. Use this with the Recreate strategy, or if their
    /// grace period is below 25 seconds.
    #[arg(long)]
    no_pre_stop: bool,
    /// User ID of the sidecar. Required if the pod runs as root.
    #[arg(long, value_name = "UID", value_parser = clap::value_parser!(u32).range(1..=i64::from(i32::MAX)))]
    run_as_user: Option<u32>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "lower")]
pub enum Kind {
    #[default]
    Deployment,
    StatefulSet,
    DaemonSet,
    Job,
    CronJob,
}

impl Kind {
    pub fn group_version_kind(self) -> GroupVersionKind {
        let (group, kind) = match self {
            Self::Deployment => ("apps", "Deployment"),
            Self::StatefulSet => ("apps", "StatefulSet"),
            Self::DaemonSet => ("apps", "DaemonSet"),
            Self::Job => ("batch", "Job"),
            Self::CronJob => ("batch", "CronJob"),
        };
        GroupVersionKind::gvk(group, "v1", kind)
    }
}

impl InjectArgs {
    fn as_options(&self) -> String {
        let Self { kind, no_pre_stop, run_as_user } = self;
        let kind = kind.to_possible_value().filter(|_| *kind != Kind::default());
        let options = [
            kind.map(|kind| format!("--kind={}", kind.get_name())),
            no_pre_stop.then(|| "--no-pre-stop".to_owned()),
            run_as_user.map(|user| format!("--run-as-user={user}")),
        ];
        options.into_iter().flatten().collect::<Vec<_>>().join(" ")
    }
}

/// Returns the sidecar of the current spec.
pub fn sidecar(bind_proxy: &BindProxy) -> anyhow::Result<&Sidecar> {
    let name = bind_proxy.metadata.name.as_deref().unwrap_or_default();
    if !bind_proxy.spec.is_sidecar() {
        bail!("the BindProxy {name} has no sidecars: create one with mode: Sidecar");
    }
    let Some(sidecar) = bind_proxy.status.as_ref().and_then(|status| status.current_sidecar(bind_proxy)) else {
        bail!("the operator has not accepted the BindProxy {name} as it is now: kubectl bindproxy status shows why");
    };
    Ok(sidecar)
}

/// Returns a strategic merge patch. `inherited` has the pull Secrets of the application's ServiceAccount.
pub fn patch(bind_proxy: &BindProxy, arguments: &InjectArgs, inherited: &[String]) -> anyhow::Result<Value> {
    let name = bind_proxy.metadata.name.as_deref().unwrap_or_default();
    let sidecar = sidecar(bind_proxy)?;
    let mut container = sidecar.container.clone();
    let sleeps = arguments.kind == Kind::Deployment && !arguments.no_pre_stop;
    let lifecycle = sleeps.then(|| json!({"preStop": {"sleep": {"seconds": PRE_STOP_SECONDS}}}));
    // A null removes what an earlier patch has set.
    container.insert("lifecycle".to_owned(), json!(lifecycle));
    if let Some(Value::Object(security)) = container.get_mut("securityContext") {
        security.extend(["runAsUser", "runAsGroup"].map(|id| (id.to_owned(), json!(arguments.run_as_user))));
    }
    let mut pod = json!({"initContainers": [container], "volumes": [sidecar.volume]});
    if !sidecar.image_pull_secrets.is_empty() {
        let mut secrets = Vec::new();
        for secret in inherited.iter().map(|name| json!({"name": name})).chain(sidecar.image_pull_secrets.clone()) {
            if !secrets.contains(&secret) {
                secrets.push(secret);
            }
        }
        pod["imagePullSecrets"] = json!(secrets);
    }
    let metadata =
        json!({"labels": {SIDECAR_LABEL: name}, "annotations": {OPTIONS_ANNOTATION: arguments.as_options()}});
    let patch = json!({"spec": {"template": {"metadata": metadata, "spec": pod}}});
    Ok(match arguments.kind {
        Kind::Deployment | Kind::StatefulSet | Kind::DaemonSet | Kind::Job => patch,
        Kind::CronJob => json!({"spec": {"jobTemplate": patch}}),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wiki(mode: &str, accepted: &str, observed: i64) -> BindProxy {
        let condition = json!({
            "type": "Accepted", "status": accepted, "reason": "", "message": "", "observedGeneration": observed,
            "lastTransitionTime": "2027-01-02T00:00:00Z",
        });
        let sidecar = json!({"container": {"name": "bindproxy", "securityContext": {}}, "volume": {"name": "files"}});
        let status = json!({"conditions": [condition], "sidecar": sidecar});
        let metadata = json!({"name": "wiki", "generation": 2});
        serde_json::from_value(json!({"metadata": metadata, "spec": {"mode": mode}, "status": status})).unwrap()
    }

    #[test]
    fn only_a_deployment_gets_a_sleep_hook_and_a_cron_job_is_patched_in_its_job_template() {
        let template = &patch(&wiki("Sidecar", "True", 2), &InjectArgs::default(), &[]).unwrap()["spec"]["template"];
        assert_eq!(template["metadata"]["labels"], json!({"bindproxy.io/sidecar": "wiki"}));
        assert_eq!(template["spec"]["initContainers"][0]["lifecycle"]["preStop"]["sleep"]["seconds"], 15);

        let arguments = InjectArgs { kind: Kind::CronJob, no_pre_stop: false, run_as_user: Some(1000) };
        let template =
            &patch(&wiki("Sidecar", "True", 2), &arguments, &[]).unwrap()["spec"]["jobTemplate"]["spec"]["template"];
        let container = &template["spec"]["initContainers"][0];
        assert_eq!((&container["lifecycle"], &container["securityContext"]["runAsUser"]), (&Value::Null, &json!(1000)));
        assert_eq!(template["metadata"]["annotations"][OPTIONS_ANNOTATION], "--kind=cronjob --run-as-user=1000");
    }

    #[test]
    fn the_patch_lists_the_pods_inherited_pull_secrets_only_if_the_sidecar_has_pull_secrets() {
        let secrets = |bind_proxy: &BindProxy| {
            let inherited = ["own".to_owned(), "shared".to_owned()];
            let patch = patch(bind_proxy, &InjectArgs::default(), &inherited).unwrap();
            patch["spec"]["template"]["spec"]["imagePullSecrets"].clone()
        };
        let mut bind_proxy = json!(wiki("Sidecar", "True", 2));
        assert_eq!(secrets(&serde_json::from_value(bind_proxy.clone()).unwrap()), Value::Null);
        bind_proxy["status"]["sidecar"]["imagePullSecrets"] = json!([{"name": "shared"}, {"name": "proxy"}]);
        let all = json!([{"name": "own"}, {"name": "shared"}, {"name": "proxy"}]);
        assert_eq!(secrets(&serde_json::from_value(bind_proxy).unwrap()), all);
    }

    #[test]
    fn no_patch_is_printed_unless_the_operator_has_accepted_the_latest_spec_in_sidecar_mode() {
        for bind_proxy in [wiki("StatefulSet", "True", 2), wiki("Sidecar", "False", 2), wiki("Sidecar", "True", 1)] {
            assert!(patch(&bind_proxy, &InjectArgs::default(), &[]).is_err());
        }
    }
}
