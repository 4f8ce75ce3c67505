//! Tables of situations and the conditions that follow from them, for a BindProxy `corp` with three pods in `mail`.

mod accounts;
mod conditions;
mod fields;
mod first_contact;
mod isolation;
mod no_churn;
mod over_time;
mod relays;
mod requeue;
mod rollouts;
mod sidecars;
mod start;

use std::sync::LazyLock;

use bindproxy_config::ConfigHash;
use bindproxy_status::{
    Access, AccessReason, MemberState, PodCertificate, PodCluster, PodMember, PodStatus, Safety, UpstreamHealth,
    UpstreamReason,
};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use serde_json::json;

use crate::crd::{BindProxySpec, BindProxyStatus, Directory};
use crate::identity::Identity;
use crate::reconcile::observation::{Observation, PodAnswer, PodObservation, PodTrouble, Workload};
use crate::reconcile::outcome::{ConditionType, Refusal, RefusalReason};
use crate::reconcile::validated::{Configuration, MonitoringKinds, PodImage, ValidatedBindProxy};
use crate::rights::{Right, denied};

/// The time of the tests, in seconds since 1970.
const NOON: i64 = 1_800_000_000;

fn at(seconds: i64) -> Timestamp {
    Timestamp::from_second(NOON + seconds).unwrap()
}

/// The inputs from which a status is computed. Tests start from [`Case::healthy`] and change it.
#[derive(Clone, Debug)]
struct Case {
    previous: BindProxyStatus,
    generation: i64,
    spec: BindProxySpec,
    refusal: Option<Refusal>,
    warnings: Vec<String>,
    withheld: Vec<Right>,
    observation: Observation,
    seconds: i64,
}

impl Case {
    /// Three pods that match the spec, without a previous status.
    fn healthy() -> Self {
        Self {
            previous: BindProxyStatus::default(),
            generation: 4,
            spec: spec(3),
            refusal: None,
            warnings: Vec::new(),
            withheld: Vec::new(),
            observation: Observation { workload: set(3, 3).into(), pods: pods(3), failed_create: None, member: None },
            seconds: 0,
        }
    }

    /// Three pods that match the spec, with a previous status.
    fn settled() -> Self {
        Self::healthy().reconciled().after(60)
    }

    /// Nothing has been applied yet.
    fn new() -> Self {
        Self { observation: Observation::default(), ..Self::healthy() }
    }

    fn with(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }

    fn with_pod(mut self, pod: usize, change: impl FnOnce(&mut PodObservation)) -> Self {
        change(&mut self.observation.pods[pod]);
        self
    }

    fn with_set(mut self, change: impl FnOnce(&mut StatefulSet)) -> Self {
        change(self.set_mut());
        self
    }

    fn set_mut(&mut self) -> &mut StatefulSet {
        let Workload::StatefulSet(set) = &mut self.observation.workload else { panic!("no StatefulSet") };
        set
    }

    fn refused(mut self, reason: RefusalReason) -> Self {
        self.refusal = Some(Refusal { reason, message: "upstreams[0].host: write a host name".to_owned() });
        self
    }

    fn after(mut self, seconds: i64) -> Self {
        self.seconds += seconds;
        self
    }

    /// The same situation after one reconcile, whose result is now the previous status.
    fn reconciled(mut self) -> Self {
        self.previous = self.status();
        self
    }

    fn status(&self) -> BindProxyStatus {
        let identity = identity(self.generation);
        let validated = ValidatedBindProxy {
            warnings: self.warnings.clone(),
            denied: denied(&self.spec, &self.withheld),
            ..validated(&self.spec)
        };
        let validation = match &self.refusal {
            None => Ok(&validated),
            Some(refusal) => Err(refusal),
        };
        super::status(&self.previous, &identity, &self.spec, validation, &self.observation, at(self.seconds))
    }
}

/// Checks the conditions that `expected` lists as `Type=Status/Reason`.
fn check(name: &str, case: &Case, expected: &str) {
    let status = case.status();
    let types: Vec<&str> = status.conditions.iter().map(|condition| condition.type_.as_str()).collect();
    assert_eq!(types, ConditionType::ALL.map(ConditionType::as_str), "{name}");
    for word in expected.split_whitespace() {
        let (condition, _) = word.split_once('=').unwrap();
        let found = status.conditions.iter().find(|one| one.type_ == condition).unwrap();
        let actual = format!("{}={}/{}", found.type_, found.status, found.reason);
        assert_eq!(actual, word, "{name}: {}", found.message);
    }
}

fn message(case: &Case, condition: ConditionType) -> String {
    condition_of(&case.status(), condition).message
}

fn condition_of(
    status: &BindProxyStatus,
    condition: ConditionType,
) -> k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition {
    status.conditions.iter().find(|one| one.type_ == condition.as_str()).unwrap().clone()
}

fn identity(generation: i64) -> Identity {
    Identity { namespace: "mail".into(), name: "corp".into(), uid: "8f6c".into(), generation, mode: Default::default() }
}

fn spec(replicas: i32) -> BindProxySpec {
    serde_json::from_value(json!({
        "replicas": replicas,
        "upstreams": [{"name": "dc1", "host": "dc1.example"}, {"name": "dc2", "host": "dc2.example"}],
        "listeners": [{"name": "ldap", "port": 389}, {"name": "ldaps", "port": 636, "tls": "LDAPS"}],
        "serverTLS": {"secretRef": {"name": "web"}},
    }))
    .unwrap()
}

/// Returns `spec` as validated, with a configuration hash that differs for each cache TTL.
fn validated(spec: &BindProxySpec) -> ValidatedBindProxy {
    ValidatedBindProxy {
        identity: identity(4),
        spec: spec.clone(),
        image: PodImage { reference: "localhost/bindproxy:dev".into(), pull_policy: None, pull_secrets: Vec::new() },
        ports: Vec::new(),
        mounts: Vec::new(),
        configuration: Configuration {
            text: String::new(),
            hash: hash(spec),
            restart_hash: String::new(),
            warnings: Vec::new(),
        },
        makes_cluster_secret: true,
        certificate: None,
        issued_names: None,
        monitoring: MonitoringKinds::default(),
        cluster_domain: "cluster.local".into(),
        operator_namespace: "bindproxy-system".into(),
        runbook_base_url: "https://runbooks.example".to_owned(),
        warnings: Vec::new(),
        denied: Vec::new(),
        refused: Vec::new(),
    }
}

fn hash(spec: &BindProxySpec) -> ConfigHash {
    static HASHES: LazyLock<[(i32, ConfigHash); 2]> = LazyLock::new(|| [900, 1000].map(|ttl| (ttl, hash_with(ttl))));
    let (_, hash) = HASHES.iter().find(|(ttl, _)| *ttl == spec.cache.ttl_seconds).unwrap();
    hash.clone()
}

fn hash_with(ttl: i32) -> ConfigHash {
    let text = format!(
        "{{listeners: [{{name: ldap, address: '127.0.0.1:3389'}}], \
         upstreams: [{{name: dc1, host: 127.0.0.1, tls: {{mode: Disabled}}}}], cache: {{ttlSeconds: {ttl}}}}}"
    );
    bindproxy_config::review(&text).unwrap().hash
}

/// A StatefulSet with `wanted` replicas and `existing` updated, ready pods.
fn set(wanted: i32, existing: i32) -> StatefulSet {
    serde_json::from_value(json!({
        "metadata": {"name": "corp", "uid": "5e7", "generation": 2},
        "spec": {"replicas": wanted, "serviceName": "corp-peers", "selector": {}, "template": {},
                 "updateStrategy": {"type": "RollingUpdate"}},
        "status": {"observedGeneration": 2, "replicas": existing, "readyReplicas": existing, "updatedReplicas": existing,
                   "currentReplicas": existing, "currentRevision": "corp-new", "updateRevision": "corp-new"},
    }))
    .unwrap()
}

fn pods(number: usize) -> Vec<PodObservation> {
    (0..number).map(|ordinal| pod(ordinal, number)).collect()
}

/// One of `number` pods that are all connected to each other.
fn pod(ordinal: usize, number: usize) -> PodObservation {
    PodObservation {
        name: format!("corp-{ordinal}"),
        revision: Some("corp-new".into()),
        created: Some(Time(at(-3600))),
        ready: true,
        terminating: false,
        answer: PodAnswer::Status(Box::new(statusz(ordinal, number))),
        trouble: None,
    }
}

fn statusz(ordinal: usize, number: usize) -> PodStatus {
    let others = (0..number).filter(|other| *other != ordinal);
    PodStatus {
        version: "0.1.0".into(),
        config_schema: Some(bindproxy_config::CONFIG_SCHEMA),
        config_hash: hash(&spec(3)).to_string(),
        config_error: None,
        config_error_since: None,
        ready: true,
        draining: false,
        kept_unready: false,
        state_file: None,
        upstreams: vec![up("dc1"), up("dc2")],
        relays: Vec::new(),
        cluster: Some(PodCluster {
            node: format!("corp-{ordinal}"),
            joined: true,
            members: others
                .map(|other| PodMember { name: format!("corp-{other}"), state: MemberState::Alive })
                .collect(),
        }),
        certificates: vec![PodCertificate { role: "server".into(), not_after: "2027-06-01T00:00:00Z".into() }],
    }
}

fn up(name: &str) -> UpstreamHealth {
    UpstreamHealth {
        name: name.into(),
        endpoints: Vec::new(),
        up: true,
        pending: false,
        reason: UpstreamReason::Healthy,
        message: None,
        accounts: None,
        lockout: Some(Safety::NotAsked),
    }
}

fn down(name: &str, reason: UpstreamReason, message: &str) -> UpstreamHealth {
    UpstreamHealth { up: false, reason, message: Some(message.into()), ..up(name) }
}

/// Changes the answer of a pod.
fn edit_answer(pod: &mut PodObservation, change: impl FnOnce(&mut PodStatus)) {
    let PodAnswer::Status(status) = &mut pod.answer else { panic!("{} said nothing", pod.name) };
    change(status);
}

fn silent(pod: &mut PodObservation) {
    pod.answer = PodAnswer::NoAnswer("no answer within 2 s".into());
}

/// A pod that was just created and is not running yet.
fn just_created(pod: &mut PodObservation) {
    pod.ready = false;
    pod.answer = PodAnswer::NotAsked;
    pod.created = Some(Time(at(0)));
}

/// A pod that has exited.
fn exited(pod: &mut PodObservation, status: i32, message: &str) {
    pod.ready = false;
    pod.answer = PodAnswer::NotAsked;
    pod.trouble = Some(PodTrouble::Exited { status, message: message.into() });
}

fn old(pod: &mut PodObservation) {
    pod.revision = Some("corp-old".into());
}

fn directory() -> Directory {
    serde_json::from_value(json!({"credentialsSecretRef": {"name": "reader"}})).unwrap()
}
