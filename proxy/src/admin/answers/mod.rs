//! Provides the answers of the admin API, gathered from this process and the other members of its cluster.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use bindproxy_core::store::{FlushScope, Flushed, NameKey, NameQuery, ShortHash};
use bindproxy_help_desk::api::{
    AccountRecords, CacheReport, ChangeReport, CheckReport, Explanation, FlushReport, FlushRequest, ListenerReport,
    LockedAccounts, Offender, Offenders, Report, SprayReport, StatusReport, Unresolved,
};
use bindproxy_help_desk::words::rfc3339;
use bindproxy_status::{PodCertificate, PodCluster, PodMember, PodStatus};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;

use crate::admin::api::{AdminApi, Requester};
use crate::admin::connectivity::{check_connectivity, degraded_servers};
use crate::cluster::overview::{self, RemovalError};
use crate::cluster::peers::{Awaited, Gathered, Peers};
use crate::cluster::roster;
use crate::config::SearchRule;
use crate::metrics::cluster::MemberProblem;
use crate::readiness::{Admission, Reach};
use crate::relay::Relays;
use crate::spent_tokens::Token;
use crate::upstream::removed_servers;
use crate::worker::Shared;
use crate::worker::settings::Settings;

mod accents;
mod accounts;
pub mod bind_counts;
mod block;
mod blocked;
mod blocked_accounts;
pub(crate) mod directory_lookup;
mod explain;
mod flush;
mod flushed_blocks;
mod full_tables;
mod guessers;
mod hints;
mod members;
mod merge_explain;
mod merge_offenders;
mod merge_report;
mod modes;
mod name_search;
mod next_bind;
mod offenders;
mod packed_events;
pub mod pasted;
mod preview;
mod query;
mod records;
mod report;
mod saving;
mod several;
mod soft_lockout;
mod sprays;
mod subject;
mod throttled_accounts;
mod upstreams;
mod users;

use directory_lookup::DirectoryLookup;
pub use flush::Flush;
pub use members::BypassCommand;
pub(crate) use preview::previews_soft_lockout;
use query::{ErrorReply, FlushShortReply, Query, QueryError};
pub use saving::answer_member_later;
pub(crate) use users::MAX_LOOKUPS_PER_REQUEST;
use users::Users;

/// Time limit for the other members' answers to a query that changes nothing.
const LOOK_LIMIT: Duration = Duration::from_secs(3);

pub struct Api {
    shared: Arc<Shared>,
    settings: Arc<ArcSwap<Settings>>,
    relays: Arc<Relays>,
    /// Name and bound address of each listener.
    listeners: Vec<(String, String)>,
    peers: Arc<dyn Peers>,
    node_name: String,
    users: Users,
    flushes: Mutex<VecDeque<Flush>>,
    bypasses: Mutex<VecDeque<BypassCommand>>,
}

impl Api {
    /// Creates the API of this process. `peers` reaches the other members.
    pub fn new(
        shared: Arc<Shared>,
        settings: Arc<ArcSwap<Settings>>,
        relays: Arc<Relays>,
        listeners: Vec<(String, String)>,
        peers: Arc<dyn Peers>,
    ) -> Self {
        let host_name = || rustix::system::uname().nodename().to_string_lossy().into_owned();
        let node_name = peers.own_name().unwrap_or_else(host_name);
        Self {
            shared,
            settings,
            relays,
            listeners,
            peers,
            node_name,
            users: Users::default(),
            flushes: Mutex::default(),
            bypasses: Mutex::default(),
        }
    }

    /// Returns every member's answer to `query`, with this member's own answer first.
    async fn ask_all<T: DeserializeOwned>(&self, query: &Query, own: T) -> Answers<T> {
        let gathered = self.peers.gather(Some(query::encoded(query)), LOOK_LIMIT).await;
        Answers::of(gathered, &self.node_name, own)
    }

    /// Asks each other member whether it reaches a directory server. `None` stands for one without a usable answer.
    pub async fn reach_of_others(&self) -> Vec<Option<Reach>> {
        let Answers { views, missing } = self.ask_all(&Query::Reach, Reach::Never).await;
        let answers = views.into_iter().skip(1).map(|(_, reach)| Some(reach));
        answers.chain(missing.iter().map(|_| None)).collect()
    }

    /// Returns true if another member has passed a health check within `time`, or may have: it did not answer.
    pub async fn may_others_have_checked_within(&self, time: Duration) -> bool {
        let Answers { views, missing } = self.ask_all(&Query::LastCheck, None::<u64>).await;
        !missing.is_empty() || views.iter().any(|(_, age)| age.is_some_and(|age| Duration::from_millis(age) < time))
    }

    /// Returns the name of this process, as other members see it.
    pub fn node_name(&self) -> &str {
        &self.node_name
    }

    fn is_bypassed(&self) -> bool {
        self.shared.bypass.is_active(self.shared.clock.now())
    }

    fn directory_lookup(&self) -> DirectoryLookup {
        DirectoryLookup::new(&self.shared, self.settings.load().targets.clone())
    }

    /// Adds the people behind the devices, and the names of their sources.
    async fn describe(&self, devices: &mut [Offender]) {
        let key_of = |name: &[u8]| self.shared.gate.cache().hasher().name_key(name);
        self.users.fill_in(devices, &self.directory_lookup(), key_of, self.shared.clock.now()).await;
        let settings = self.settings.load_full();
        for device in devices {
            hints::describe(device, &settings.applications, &settings.config.sources);
            device.is_in_shadow =
                self.is_bypassed() || next_bind::shadow_listeners(&settings.config).any(|name| name == device.listener);
        }
    }
}

/// The members' answers by node name, and the members without a usable answer.
struct Answers<T> {
    views: Vec<(String, T)>,
    missing: Vec<String>,
}

impl<T> Answers<T> {
    fn with_own(mut self, node: &str, own: T) -> Self {
        // A member that restarted under the same name has answered, even if its previous run is reported as missing.
        self.missing.retain(|missing| self.views.iter().all(|(node, _)| node != missing));
        self.missing.sort();
        self.missing.dedup();
        self.views.sort_by(|(one, _), (other, _)| one.cmp(other));
        self.views.insert(0, (node.to_owned(), own));
        self
    }
}

impl<T: DeserializeOwned> Answers<T> {
    /// Decodes the replies. An unreadable reply counts as missing, because a member with another version may not know
    /// the query.
    fn of(gathered: Gathered, node: &str, own: T) -> Self {
        let Gathered { answers, mut missing } = gathered;
        let mut views = Vec::with_capacity(answers.len());
        for (node, reply) in answers {
            match reply.as_deref().and_then(query::decoded) {
                Some(view) => views.push((node, view)),
                None => missing.push(node),
            }
        }
        Self { views, missing }.with_own(node, own)
    }
}

/// Answers a query that another member sends for its admin API. Does not block. An error becomes the reply.
pub fn answer_member(shared: &Arc<Shared>, query: &[u8]) -> Vec<u8> {
    match Query::parse(query).and_then(|query| answer(shared, query)) {
        Ok(reply) => reply,
        Err(error) => query::encoded(&ErrorReply { error: error.to_string() }),
    }
}

fn answer(shared: &Arc<Shared>, query: Query) -> Result<Vec<u8>, QueryError> {
    let short = |text: String| text.parse::<ShortHash>().map_err(|_| QueryError::Malformed);
    let now = shared.gate.time().now();
    let explained = |query| {
        let known = shared.gate.cache().explain(query, now);
        query::encoded(&merge_explain::View::of(known.as_ref(), now).bounded())
    };
    Ok(match query {
        Query::Explain { keys } => {
            let keys: Vec<NameKey> = keys.iter().take(MAX_KEYS).map(|key| NameKey(key.0)).collect();
            explained(NameQuery::Keys(&keys))
        }
        Query::ExplainShort { short: text } => explained(NameQuery::Short(short(text)?.0)),
        Query::Offenders { limit: _, wanted: Some(wanted), within_seconds: _ } => {
            query::encoded(&records::view(shared, &wanted).bounded())
        }
        Query::Offenders { limit, wanted: None, within_seconds } => {
            query::encoded(&offenders::view(shared, limit, within_seconds).bounded())
        }
        Query::Report { first } => query::encoded(&merge_report::View::of(&shared.gate, first).packed()),
        Query::Preview { first, part } => query::encoded(&shared.gate.preview_part(first, part)),
        Query::Sprays => sprays::reply(sprays::view(shared)),
        Query::SprayRefusal { names } => query::encoded(&sprays::refused_seconds_ago(shared, &names)),
        Query::FlushShort { short: text } => {
            let Flushed { removed, effects } = flush::here(shared, FlushScope::Short(short(text)?.0));
            query::encoded(&FlushShortReply { known: !effects.is_empty(), removed: removed as u64 })
        }
        Query::Mode => query::encoded(&modes::active(shared)),
        Query::Profile { bypass, members } => query::encoded(&members::reply(shared, bypass, members)),
        Query::Reach => query::encoded(&shared.status.readiness().reach()),
        Query::LastCheck => {
            let age = shared.status.last_check().map(|at| shared.clock.now().since(at));
            query::encoded(&age.map(|age| u64::try_from(age.as_millis()).unwrap_or(u64::MAX)))
        }
        Query::Blocked { extra_guesses } => query::encoded(&blocked_accounts::view(&shared.gate, extra_guesses)),
        Query::Spend { token } => query::encoded(&shared.spent_tokens.spend(token, shared.clock.since_1970())),
        // `answer_member_later` answers a request to save.
        Query::Save { .. } | Query::Unknown => return Err(QueryError::Unknown),
    })
}

/// The maximum number of name hashes in a query. An account of Active Directory has several names, and each name has
/// two hashes while the hashing key is rotated.
const MAX_KEYS: usize = 64;

impl AdminApi for Api {
    fn status(&self) -> StatusReport {
        let settings = self.settings.load();
        let stats = self.shared.gate.cache().stats();
        let config = self.shared.status.config();
        let targets = &settings.targets;
        let cluster = self.cluster_report();
        let mut warnings = Vec::from_iter(self.bypass_notice());
        warnings.extend(self.shared.status.listener_warnings());
        warnings.extend(upstreams::warnings(&settings, self.shared.clock));
        warnings.extend(self.shared.gate.cluster().and_then(|cluster| roster::key_warning(&cluster.peers())));
        warnings.extend(cluster.iter().flat_map(overview::warnings));
        warnings.extend(removed_servers::warnings(&self.shared.dialer.routes));
        warnings.extend(super::own_certificates::expired(&settings, self.shared.clock));
        warnings.extend(super::audit_warning::audit_warning(&settings.config, &self.shared.status));
        warnings.extend(crate::config::unwritable_state_folder(&settings.config).map(|problem| problem.to_string()));
        let records = self.shared.gate.cache().record_fill();
        warnings.extend(full_tables::warnings(self.shared.gate.cache().name_fill(), records));
        let has_records = settings.config.directory.is_some() || records.used > 0;
        StatusReport {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            config_hash: settings.hash.clone(),
            config_error: config.error.clone(),
            config_error_since: config.error_since.clone(),
            uptime_seconds: self.shared.status.uptime(self.shared.clock.now()).as_secs(),
            ready: self.shared.status.ready(),
            draining: self.shared.status.is_draining(),
            mode: modes::active(&self.shared).mode,
            state_file: self.shared.status.state_file(),
            cache: CacheReport {
                entries: stats.live as u64,
                capacity: u64::from(settings.config.cache.max_entries),
                names: stats.names as u64,
                account_records: has_records
                    .then_some(AccountRecords { events: records.used as u64, capacity: records.capacity as u64 }),
            },
            listeners: self
                .listeners
                .iter()
                .map(|(name, address)| ListenerReport {
                    name: name.clone(),
                    address: address.clone(),
                    active: count(self.shared.metrics.listener(name).active.get()),
                })
                .collect(),
            upstreams: settings.targets.upstreams().iter().map(|upstream| upstreams::report(upstream)).collect(),
            relays: self.relays.report(),
            soft_lockout_limits: soft_lockout::limits(&settings.targets, self.shared.gate.cluster().map(AsRef::as_ref)),
            warnings,
            notes: upstreams::notes(targets),
            lockout: self.verdict(self.shared.circumstances()),
            binds: bind_counts::of(&self.shared.metrics),
            cluster,
        }
    }

    fn status_with_modes(&self) -> Awaited<'_, StatusReport> {
        Box::pin(self.status_of_all())
    }

    fn pod_status(&self) -> PodStatus {
        let settings = self.settings.load();
        let config = self.shared.status.config();
        let targets = &settings.targets;
        let circumstances = self.shared.circumstances();
        let upstreams = targets.upstreams().iter().map(|upstream| upstreams::health(targets, upstream, circumstances));
        let cluster = self.peers.report().map(|report| PodCluster {
            node: report.node,
            joined: report.joined,
            members: report
                .members
                .into_iter()
                .map(|other| PodMember { name: other.name, state: other.state })
                .collect(),
        });
        let certificates = settings.certificates.iter().map(|certificate| PodCertificate {
            role: certificate.role.to_string(),
            not_after: rfc3339(certificate.not_after_unix),
        });
        PodStatus {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            config_schema: Some(crate::config::CONFIG_SCHEMA),
            config_hash: config.hash.clone(),
            config_error: config.error.clone(),
            config_error_since: config.error_since.clone(),
            ready: self.shared.status.ready(),
            draining: self.shared.status.is_draining(),
            kept_unready: self.shared.status.readiness().admission() == Admission::KeptUnready,
            state_file: self.shared.status.state_file(),
            upstreams: upstreams.collect(),
            relays: self.relays.report(),
            cluster,
            certificates: certificates.collect(),
        }
    }

    fn offenders(&self, limit: usize) -> Awaited<'_, Offenders> {
        Box::pin(async move {
            let mut offenders = self.offenders_of_all(limit, None).await;
            self.describe(&mut offenders.offenders).await;
            offenders
        })
    }

    fn explain(&self, who: String) -> Awaited<'_, Result<Explanation, Unresolved>> {
        Box::pin(self.explain_all(who))
    }

    fn report(&self, days: u32) -> Awaited<'_, Report> {
        Box::pin(self.report_of_all(days))
    }

    fn sprays(&self) -> Awaited<'_, SprayReport> {
        Box::pin(self.sprays_of_all())
    }

    fn locked(&self) -> Awaited<'_, LockedAccounts> {
        Box::pin(self.locked_and_blocked())
    }

    fn flush(&self, request: FlushRequest, by: Requester) -> Awaited<'_, Result<FlushReport, Unresolved>> {
        Box::pin(self.flush_all(request, by))
    }

    fn bypass(&self, length: Duration, expected: Vec<String>, by: Requester) -> Awaited<'_, ChangeReport> {
        Box::pin(self.bypass_all(BypassCommand { length, by }, expected))
    }

    fn remove_member(&self, name: String, is_removed: bool) -> Awaited<'_, Result<ChangeReport, RemovalError>> {
        Box::pin(async move { self.remove_from_all(&name, is_removed).await })
    }

    fn share_spent(&self, token: Token) -> Awaited<'_, bool> {
        Box::pin(self.spend_at_others(token))
    }

    fn check(&self) -> Awaited<'_, CheckReport> {
        Box::pin(async {
            let settings = self.settings.load_full();
            let mut report = check_connectivity(
                &self.shared.dialer,
                &settings,
                &self.relays,
                self.shared.circumstances(),
                LOOK_LIMIT,
            )
            .await;
            report.findings.extend(degraded_servers(&settings.targets));
            report
        })
    }

    fn search_rules(&self) -> Vec<SearchRule> {
        self.settings.load().config.search_cache.as_ref().map(|cache| cache.rules.clone()).unwrap_or_default()
    }

    fn before_scrape(&self) {
        let live = self.shared.gate.cache().stats().live;
        self.shared.metrics.cache().entries.set(i64::try_from(live).unwrap_or(i64::MAX));
        self.shared.metrics.cache().name_fill.set(self.shared.gate.cache().name_fill().ratio());
        self.shared.metrics.cache().record_fill.set(self.shared.gate.cache().record_fill().ratio());
        let sprayed = self.shared.gate.sprays().with(|tables| tables.sprayed(self.shared.clock.now()).count());
        self.shared.metrics.spraying.passwords.set(i64::try_from(sprayed.unwrap_or(0)).unwrap_or(i64::MAX));
        let remaining = self.shared.bypass.remaining(self.shared.clock.now());
        self.shared.metrics.bypass_remaining(remaining.as_millis().div_ceil(1000) as i64);
        let report = self.cluster_report();
        let missing = report.iter().flat_map(|it| &it.missing).map(|member| (&*member.name, MemberProblem::Missing));
        let others = report.iter().flat_map(|it| &it.members).filter_map(|member| {
            let differs = member.comparison.as_ref().is_some_and(|it| !it.settings.is_empty());
            let problem =
                member.removed.then_some(MemberProblem::Removed).or(differs.then_some(MemberProblem::Different));
            Some((&*member.name, problem?))
        });
        self.shared.metrics.cluster().set_member_problems(missing.chain(others));
        let targets = &self.settings.load().targets;
        for upstream in targets.upstreams() {
            upstreams::set_gauges(&self.shared, targets, upstream);
        }
    }
}

fn count(gauge: i64) -> u64 {
    u64::try_from(gauge).unwrap_or(0)
}
