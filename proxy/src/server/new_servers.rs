//! Asks the directory servers of a changed configuration whether one of them answers.
//!
//! All pods load a change at once, so one typing error in `host` would end all logins. The question shares nothing with
//! the servers in use: no limit, health, metric or cached address. It sends no password.

use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use crate::clock::Clock;
use crate::config::{Loaded, Upstream};
use crate::metrics::Metrics;
use crate::upstream::check::{self, diagnosis};
use crate::upstream::connection::connect::Dialer;
use crate::upstream::discover::endpoints::Endpoints;
use crate::upstream::discover::lookup;
use crate::upstream::server::Target;
use crate::upstream::server::mark::CheckMark;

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
}

/// The error has the servers' faults. It quotes no directory, because `/configz` needs no token.
pub(super) type Answer = Result<(), String>;

/// Returns as soon as one server has answered a health check.
pub(super) async fn ask(loaded: &Loaded, mark: &CheckMark, clock: Clock) -> Answer {
    let question = Question { loaded, mark, dialer: Dialer::new(clock), metrics: Metrics::new(&[], &[]) };
    first_answer(loaded.config.upstreams.iter().map(|upstream| question.ask_upstream(upstream)).collect()).await
}

struct Question<'a> {
    loaded: &'a Loaded,
    mark: &'a CheckMark,
    dialer: Dialer,
    metrics: Metrics,
}

impl Question<'_> {
    async fn ask_upstream(&self, upstream: &Upstream) -> Answer {
        let mut servers = Endpoints::build(upstream, self.loaded, &self.metrics, None).map_err(|it| it.to_string())?;
        if let Some(empty) = servers.listing() {
            let listing = empty.after(lookup::ask(&empty.source).await, self.dialer.clock.now());
            if listing.servers.is_empty() {
                return Err(format!("{}: {}", upstream.name, listing.remarks().join("; ")));
            }
            servers = servers.with(listing, &self.loaded.config.upstream_policy).map_err(|it| it.to_string())?;
        }
        first_answer(servers.iter().map(|target| self.ask_server(target)).collect()).await
    }

    async fn ask_server(&self, target: &Arc<Target>) -> Answer {
        let limit = self.loaded.config.upstream_policy.connect_timeout_seconds.duration();
        let Err(error) = check::read_root(&self.dialer, target, self.mark, limit).await else { return Ok(()) };
        match diagnosis::diagnose(target, &error) {
            Some(fault) => Err(format!("{}: {}", target.name, fault.public_text)),
            None => Err(format!("{}: {error}", target.name)),
        }
    }
}

async fn first_answer(mut questions: FuturesUnordered<impl Future<Output = Answer>>) -> Answer {
    let mut faults = Vec::new();
    while let Some(answer) = questions.next().await {
        match answer {
            Ok(()) => return Ok(()),
            Err(fault) => faults.push(fault),
        }
    }
    // The same text at each attempt, or the operator would write the status again and again.
    faults.sort();
    faults.truncate(MAX_QUOTED_FAULTS);
    Err(faults.join("; "))
}
