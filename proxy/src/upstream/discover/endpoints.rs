//! The servers of one configured upstream: the one that it names, or those that DNS lists for it.

use std::sync::Arc;

use bindproxy_core::failover::ServerPlan;
use parking_lot::Mutex;
use rustls::ClientConfig;
use thiserror::Error;

use super::listing::{ListedServer, Listing};
use super::rank::{self, Rank};
use super::source::DnsSource;
use crate::config::{Loaded, Strategy, Upstream, UpstreamPolicy, UpstreamTlsMode};
use crate::directory_server::affinity::{NameHash, UpstreamHash};
use crate::directory_server::endpoint::answer_watch::AnswerWatch;
use crate::directory_server::endpoint::own_identity::OwnIdentityProofs;
use crate::directory_server::endpoint::{Target, TargetAddress, TargetState, TargetTls};
use crate::metrics::{Metrics, UpstreamMetrics};
use crate::tls::Trust;
use crate::upstream::select::Candidate;

/// The server name of an upstream cannot appear in a certificate.
#[derive(Debug, Error)]
#[error("upstream {upstream}: {cause}")]
pub struct TargetError {
    upstream: String,
    cause: String,
}

pub struct Endpoints {
    pub configured: Upstream,
    pub metrics: UpstreamMetrics,
    /// The servers that DNS lists, if the upstream has `discover`. The value is replaced in place only by a listing
    /// with the same servers.
    pub listing: Option<Mutex<Listing>>,
    hash: UpstreamHash,
    tls: Option<Arc<ClientConfig>>,
    trust: Option<Trust>,
    /// Each server with its SRV priority and weight (its rank). The rank is stored apart from the server, so that a
    /// server keeps its connections when its weight changes.
    members: Vec<(Arc<Target>, Rank)>,
    unlisted: Vec<Arc<Target>>,
}

impl Endpoints {
    /// Builds the servers of `upstream`. Servers that DNS has listed before are kept if the DNS query is the same, even
    /// if the upstream was renamed.
    pub fn build(
        upstream: &Upstream,
        loaded: &Loaded,
        metrics: &Metrics,
        all_previous: &[Arc<Self>],
    ) -> Result<Self, TargetError> {
        let previous = all_previous.iter().find(|old| old.configured.name == upstream.name).map(Arc::as_ref);
        let listing = DnsSource::of(upstream).map(|source| {
            let candidates = previous.into_iter().chain(all_previous.iter().map(Arc::as_ref));
            let known = candidates.filter_map(Self::listing).find(|listing| listing.source == source);
            known.unwrap_or_else(|| Listing::new(source))
        });
        let empty = Self {
            configured: upstream.clone(),
            metrics: metrics.upstream(&upstream.name),
            listing: listing.map(Mutex::new),
            hash: UpstreamHash::of(&upstream.name),
            tls: loaded.material.upstream_tls.get(&upstream.name).cloned(),
            trust: loaded.material.upstream_trust.get(&upstream.name).cloned(),
            members: Vec::new(),
            unlisted: Vec::new(),
        };
        let policy = &loaded.config.upstream_policy;
        let built = empty.filled(policy, previous)?;
        built.with_unlisted().for_each(|target| target.state.capacity.set_limits(policy));
        Ok(built)
    }

    /// Returns the same upstream with the servers that DNS lists in `listing`. Servers that were listed before keep
    /// their `Target`.
    pub fn with(&self, listing: Listing, policy: &UpstreamPolicy) -> Result<Self, TargetError> {
        let empty = Self {
            configured: self.configured.clone(),
            metrics: self.metrics.clone(),
            listing: Some(Mutex::new(listing)),
            hash: self.hash,
            tls: self.tls.clone(),
            trust: self.trust.clone(),
            members: Vec::new(),
            unlisted: Vec::new(),
        };
        empty.filled(policy, Some(self))
    }

    fn filled(mut self, policy: &UpstreamPolicy, previous: Option<&Self>) -> Result<Self, TargetError> {
        let Upstream { name, host, socket, .. } = &self.configured;
        if let Some(listing) = self.listing() {
            for server in &listing.servers {
                self.members.push((self.listed_target(server, policy, previous)?, server.rank));
            }
            for (server, _) in &listing.unlisted {
                self.unlisted.push(self.listed_target(server, policy, previous)?);
            }
        } else {
            let host = host.as_deref().unwrap_or_default();
            let endpoint = match socket {
                Some(path) => TargetAddress::Socket(path.clone()),
                None => TargetAddress::of_host(host, self.configured.effective_port()),
            };
            self.members.push((self.target(name, endpoint, host, policy, previous)?, Rank::default()));
        }
        Ok(self)
    }

    fn listed_target(
        &self,
        server: &ListedServer,
        policy: &UpstreamPolicy,
        previous: Option<&Self>,
    ) -> Result<Arc<Target>, TargetError> {
        let ListedServer { host, place, addresses, port, rank: _ } = server.clone();
        let name = format!("{}/{place}", self.configured.name);
        self.target(&name, TargetAddress::Listed { place, addresses, port }, &host, policy, previous)
    }

    fn target(
        &self,
        name: &str,
        endpoint: TargetAddress,
        host: &str,
        policy: &UpstreamPolicy,
        previous: Option<&Self>,
    ) -> Result<Arc<Target>, TargetError> {
        let old = previous.and_then(|previous| previous.with_unlisted().find(|old| old.endpoint == endpoint));
        let tls = |endpoints: &Self| endpoints.tls.as_ref().map(Arc::as_ptr);
        if let Some(old) = old
            && previous.is_some_and(|previous| previous.configured == self.configured && tls(previous) == tls(self))
        {
            return Ok(old.clone());
        }
        Ok(Arc::new(Target {
            name: name.into(),
            upstream: self.configured.name.as_str().into(),
            hash: UpstreamHash::of(name),
            has_own_identity: self.configured.has_own_identity(),
            own_identity: OwnIdentityProofs::default(),
            mixes_origins: self.configured.insecure_allow_anonymous,
            has_answered: false.into(),
            answers: AnswerWatch::default(),
            endpoint,
            tls: self.tls_to(host)?,
            metrics: self.metrics.clone(),
            state: old.map_or_else(|| TargetState::new(policy), |old| old.state.clone()),
        }))
    }

    fn tls_to(&self, host: &str) -> Result<Option<TargetTls>, TargetError> {
        let Upstream { name, tls, .. } = &self.configured;
        let start_tls = match tls.mode {
            UpstreamTlsMode::Disabled => return Ok(None),
            UpstreamTlsMode::StartTLS => true,
            UpstreamTlsMode::LDAPS => false,
        };
        let Some(config) = self.tls.clone() else { return Ok(None) };
        let server_name = tls
            .certificate_name(Some(host))
            .map_err(|cause| TargetError { upstream: name.clone(), cause: cause.to_string() })?;
        Ok(Some(TargetTls { start_tls, config, server_name }))
    }

    /// Returns a copy of what DNS has listed, or `None` without `discover`.
    pub fn listing(&self) -> Option<Listing> {
        self.listing.as_ref().map(|listing| listing.lock().clone())
    }

    /// Returns the certificates that its servers may present, or `None` without TLS.
    pub fn trust(&self) -> Option<&Trust> {
        self.trust.as_ref()
    }

    pub fn members(&self) -> &[(Arc<Target>, Rank)] {
        &self.members
    }

    pub fn iter(&self) -> impl Iterator<Item = &Arc<Target>> {
        self.members.iter().map(|(target, _)| target)
    }

    /// Returns the servers that DNS has recently stopped listing.
    pub fn unlisted(&self) -> &[Arc<Target>] {
        &self.unlisted
    }

    fn with_unlisted(&self) -> impl Iterator<Item = &Arc<Target>> {
        self.iter().chain(&self.unlisted)
    }

    pub fn contains(&self, target: &Arc<Target>) -> bool {
        self.iter().any(|member| Arc::ptr_eq(member, target))
    }

    /// Returns the servers that stand for this upstream when its lockout policy is read and its state is reported:
    /// those that are up, or else the first.
    pub fn representatives(&self) -> Vec<&Arc<Target>> {
        let up: Vec<_> = self.iter().filter(|target| target.plan().is_up).collect();
        if up.is_empty() { self.iter().take(1).collect() } else { up }
    }

    /// Returns the values, such as priority and weight, that decide this upstream's place in the order in which
    /// upstreams are tried.
    pub fn candidate(&self, is_usable: fn(&ServerPlan) -> bool) -> Candidate {
        Candidate {
            priority: self.configured.priority,
            weight: self.configured.weight,
            up: self.iter().any(|target| is_usable(&target.plan())),
            connections: self.iter().map(|target| target.state.capacity.permits.taken()).sum(),
            hash: self.hash,
        }
    }

    /// Returns the usable servers of an upstream that has some, best first.
    pub fn in_order(
        &self,
        strategy: Strategy,
        name: Option<NameHash>,
        is_usable: fn(&ServerPlan) -> bool,
    ) -> impl Iterator<Item = &Arc<Target>> {
        let candidate = |(target, rank): &(Arc<Target>, Rank)| Candidate {
            priority: rank.tier(),
            weight: rank.share(),
            up: is_usable(&target.plan()),
            connections: target.state.capacity.permits.taken(),
            hash: target.hash,
        };
        // Every login calls this, so the case of a single server avoids allocating.
        let (only, several) = match self.members.as_slice() {
            [_] => (Some(0), Vec::new()),
            all => (
                None,
                rank::order(strategy, &all.iter().map(candidate).collect::<Vec<_>>(), name, &mut crate::random::rng()),
            ),
        };
        only.into_iter().chain(several).map(|index| &self.members[index].0)
    }
}
