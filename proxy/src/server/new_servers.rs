//! Asks the directory servers of a changed configuration whether one of them can take over.
//!
//! All pods load a change at once, so one typo in `host` would end all logins. The check of the new servers shares
//! nothing with the servers in use: no limit, health, metric or cached address.
//!
//! The new servers get the regular health check. However, the service account logs in only if no server passes the
//! check anonymously, and only at a server of the same directory, so that a mistyped host does not get the password.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::policy_discovery;
use bindproxy_core::failover::Reach;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;

use crate::admin::logins::{LoginProblem, Logins};
use crate::config::{Loaded, Upstream};
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::suffixes::different_directories;
use crate::gate::ServiceAccountCoordinator;
use crate::metrics::Metrics;
use crate::service_account::{ServerChange, ServiceAccount, Trial};
use crate::upstream::check::{self, diagnosis};
use crate::upstream::discover::endpoints::Endpoints;
use crate::upstream::discover::lookup;
use crate::upstream::targets::Targets;
use crate::worker::Shared;
use bindproxy_core::failover::view::View;

/// DNS may list dozens of servers, which all fail for the same reason.
const MAX_QUOTED_FAULTS: usize = 3;

/// The part of a configuration that decides whether the directory can be reached.
#[derive(PartialEq)]
pub(super) struct Servers {
    upstreams: Vec<Upstream>,
    tls_hash: [u8; 32],
}

impl Servers {
    pub(super) fn of(loaded: &Loaded) -> Self {
        Self { upstreams: loaded.config.upstreams.clone(), tls_hash: loaded.material.upstream_tls_hash }
    }

    fn without_names(mut self) -> Self {
        self.upstreams.iter_mut().for_each(|upstream| upstream.name.clear());
        self
    }
}

/// The result of checking the new servers. The error says why they failed. It quotes no text from a directory, because
/// `/configz` needs no token.
pub(super) type Answer = Result<(), String>;

/// Returns as soon as one server has passed a health check.
pub(super) async fn ask(loaded: &Loaded, active: Servers, present: &Targets, trial: &Trial, shared: &Shared) -> Answer {
    // Renaming an upstream replaces no server, so there is nothing to compare. The hostnames must still resolve.
    let replaces_servers = Servers::of(loaded).without_names() != active.without_names();
    let replaced = present.with_unlisted().filter(|_| replaces_servers);
    let question = Question {
        loaded,
        present,
        trial,
        // A server that has never authenticated a user may itself be the mistake that this change corrects.
        working: replaced.filter(|it| it.state.probation.has_authenticated()).collect(),
        asked: Mutex::default(),
        dialer: Dialer::new(shared.clock),
        metrics: Metrics::new(&[], &[]),
    };
    let upstreams = loaded.config.upstreams.iter().map(|upstream| question.ask_upstream(upstream));
    let Err(obstacles) = first_answer(upstreams.collect()).await else { return Ok(()) };
    let change = ServerChange::new(loaded, question.asked.lock().iter(), present.service_account.as_deref());
    let mut faults = Vec::new();
    let mut hiding = Vec::new();
    for obstacle in obstacles {
        match obstacle {
            Obstacle::Fault(fault) => faults.push(fault),
            Obstacle::ShowsNoEntries { priority, target, view } => hiding.push((priority, target, view)),
        }
    }
    // Log in at one server at a time. If a success at another server canceled a login in flight, the directory would
    // count its failure, but the proxy would not cache it.
    hiding.sort_by_key(|(priority, target, _)| (*priority, target.name.clone()));
    for (_, target, view) in &hiding {
        let service_account = trial.service_account(&change, &question.metrics);
        if let Some(service_account) = &service_account {
            service_account.coordinate(Arc::new(ServiceAccountCoordinator(shared.gate.clone())));
        }
        let Some(fault) = question.fault_after_login(target, view, service_account.as_deref()).await else {
            return Ok(());
        };
        faults.push(format!("{}: {fault}", target.name));
    }
    // Sort to get the same text at each attempt. Otherwise, the operator would rewrite the status every time.
    faults.sort();
    faults.truncate(MAX_QUOTED_FAULTS);
    faults.extend(trial.rejection(&change).filter(|_| !hiding.is_empty()));
    Err(faults.join("; "))
}

/// Why a server has not passed the anonymous part of the check.
enum Obstacle {
    Fault(String),
    /// The server is empty, or hides its entries from anonymous clients.
    ShowsNoEntries {
        priority: u32,
        target: Arc<Target>,
        view: View,
    },
}

struct Question<'a> {
    loaded: &'a Loaded,
    present: &'a Targets,
    trial: &'a Trial,
    /// The present servers that the new ones are compared with.
    working: Vec<&'a Arc<Target>>,
    asked: Mutex<Vec<Arc<Target>>>,
    dialer: Dialer,
    metrics: Metrics,
}

impl Question<'_> {
    async fn ask_upstream(&self, upstream: &Upstream) -> Result<(), Vec<Obstacle>> {
        let servers = self.servers_of(upstream).await.map_err(|fault| vec![Obstacle::Fault(fault)])?;
        self.asked.lock().extend(servers.iter().cloned());
        first_answer(servers.iter().map(|target| self.ask_server(target, upstream.priority)).collect()).await
    }

    async fn servers_of(&self, upstream: &Upstream) -> Result<Endpoints, String> {
        let servers = Endpoints::build(upstream, self.loaded, &self.metrics, &[]).map_err(|it| it.to_string())?;
        let Some(empty) = servers.listing() else { return Ok(servers) };
        let listing = empty.after(lookup::ask(&empty.source).await, self.dialer.clock.now());
        if listing.servers.is_empty() {
            return Err(format!("{}: {}", upstream.name, listing.remarks().join("; ")));
        }
        servers.with(listing, &self.loaded.config.upstream_policy).map_err(|it| it.to_string())
    }

    async fn ask_server(&self, target: &Arc<Target>, priority: u32) -> Result<(), Vec<Obstacle>> {
        let obstacle = match self.ask_anonymously(target).await {
            Ok(None) => {
                self.trial.note_entries_at(target, self.present.service_account.as_deref());
                return Ok(());
            }
            Ok(Some(view)) => Obstacle::ShowsNoEntries { priority, target: target.clone(), view },
            Err(fault) => Obstacle::Fault(format!("{}: {fault}", target.name)),
        };
        Err(vec![obstacle])
    }

    /// Checks a server anonymously. Returns what the check has seen if only the service account can distinguish it from
    /// an empty server.
    async fn ask_anonymously(&self, target: &Arc<Target>) -> Result<Option<View>, String> {
        let (root, view) =
            check::inspect(&self.dialer, target, self.present, None, self.limit()).await.map_err(|error| {
                diagnosis::diagnose(target, &error).map_or_else(|| error.to_string(), |it| it.public_text)
            })?;
        let mut needs_login = false;
        if !self.working.is_empty() && !self.working.iter().any(|it| it.endpoint == target.endpoint) {
            if self.working.iter().all(|other| is_another_directory(target, other)) {
                return Err("it holds another directory, with none of the current naming contexts".to_owned());
            }
            needs_login = match self.difference(&view) {
                Some(difference) if view.has_unanswered_base() => return Err(difference),
                Some(_) => true,
                None => self.loaded.material.directory_login.is_some() && view.hides_everything(),
            };
        }
        let is_known = |it: &Arc<Target>| it.endpoint == target.endpoint && it.is_clear_text();
        if target.is_clear_text() && !self.present.iter().any(is_known) {
            let suffixes = root.as_ref().map(policy_discovery::suffixes).unwrap_or_default();
            let logins = Logins::of(&self.loaded.config);
            if let Some(LoginProblem::Failure(problem)) =
                logins.try_bind(&self.dialer, self.present, target, &suffixes, self.limit()).await
            {
                return Err(problem);
            }
        }
        Ok(needs_login.then_some(view))
    }

    async fn fault_after_login(
        &self,
        target: &Arc<Target>,
        anonymous: &View,
        service_account: Option<&ServiceAccount>,
    ) -> Option<String> {
        let mut view = self.standby_view(target);
        if view.is_none() && service_account.is_some() {
            view = check::inspect(&self.dialer, target, self.present, service_account, self.limit())
                .await
                .ok()
                .map(|(_, view)| view);
        }
        match view {
            Some(view) if view.shows_base() && view.as_service_account().is_some() => self.difference(&view),
            // A login alone proves nothing, because the root DN can log in at an empty server.
            view => view.and_then(|view| self.difference(&view)).or_else(|| self.difference(anonymous)),
        }
    }

    /// If the server is already in use, returns what its regular health check sees as the service account.
    fn standby_view(&self, target: &Target) -> Option<View> {
        let standby = self.present.iter().find(|it| it.endpoint == target.endpoint)?;
        let plans = standby.state.addresses.listed().into_iter().map(|address| address.plan());
        let mut views = plans.filter(|plan| plan.reach == Reach::Answering).filter_map(|plan| plan.entries.clone());
        views
            .find(|view| view.as_service_account().is_some() && self.difference(view).is_none())
            .map(Arc::unwrap_or_clone)
    }

    /// Returns why a new server with these health check results cannot authenticate the users of the working servers.
    /// The last answers of the working servers count even if they are down, or an empty replica would be accepted
    /// during an outage.
    fn difference(&self, view: &View) -> Option<String> {
        let addresses = self.working.iter().flat_map(|server| server.state.addresses.listed());
        let views: Vec<_> = addresses.filter_map(|address| address.plan().entries.clone()).collect();
        let views: Vec<&View> = views.iter().map(Arc::as_ref).collect();
        view.obstacle_to_replacing(&views).filter(|_| !views.is_empty()).map(|diagnosis| diagnosis.to_string())
    }

    fn limit(&self) -> Duration {
        self.loaded.config.upstream_policy.connect_timeout_seconds.duration()
    }
}

fn is_another_directory(one: &Target, other: &Target) -> bool {
    let pair = one.state.root_dse.suffixes().zip(other.state.root_dse.suffixes());
    pair.is_some_and(|(one, other)| different_directories(&[("", one), ("", other)]).is_some())
}

async fn first_answer(
    mut questions: FuturesUnordered<impl Future<Output = Result<(), Vec<Obstacle>>>>,
) -> Result<(), Vec<Obstacle>> {
    let mut all = Vec::new();
    while let Some(answer) = questions.next().await {
        let Err(obstacles) = answer else { return Ok(()) };
        all.extend(obstacles);
    }
    Err(all)
}
