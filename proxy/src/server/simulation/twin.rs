//! Finds what went worse through the proxies than in the direct twin: the same story without proxies.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::cast::{Attempt, Task};
use super::client::Response;
use super::oracle::Violation;
use super::run::Run;
use super::site::{CORRECT, Condition, Server};
use super::timeline::{Timeline, seconds};
use crate::codec::code;

/// How many connections a member may open in 30 seconds to a server that has been silent for 30 seconds: six health
/// checks, and up to 15 for policy discovery and the test of a changed configuration.
const CONNECTIONS_IN_OUTAGE: usize = 21;
/// Without health checks or a healthy server, the requests of clients may try the server too.
const CONNECTIONS_OF_CLIENTS: usize = 60;

/// What has happened in one run of a story. Times count from the story's start.
#[derive(Debug, Default)]
pub struct Record {
    pub attempts: Vec<Attempt>,
    /// When and where the failures of each name and password were counted.
    pub failures: BTreeMap<(String, String), Vec<(Duration, usize)>>,
    /// When and where a server that lacks the account has rejected each name's correct password.
    pub false_rejections: BTreeMap<String, Vec<(Duration, usize)>>,
    /// How often a server that lacks the account has rejected each name with an incorrect password.
    pub uncounted: BTreeMap<(String, String), usize>,
    /// False if the only clients are phones.
    pub has_logins: bool,
    pub violations: Vec<(Duration, Violation)>,
    pub locked: BTreeSet<String>,
    pub connections: Vec<(Duration, usize)>,
}

impl Record {
    pub fn of(run: &Run, began: tokio::time::Instant, attempts: Vec<Attempt>) -> Self {
        let directory = &run.directory;
        let connections = directory.connections.take().into_iter().map(|(at, server)| (at - began, server)).collect();
        let mut record = Self { attempts, connections, locked: directory.locked.take(), ..Self::default() };
        for it in directory.rejections.take() {
            let place = (it.at - began, it.server);
            match (it.password == CORRECT, it.has_account) {
                (true, false) => record.false_rejections.entry(it.name).or_default().push(place),
                (false, true) => record.failures.entry((it.name, it.password)).or_default().push(place),
                (false, false) => *record.uncounted.entry((it.name, it.password)).or_default() += 1,
                (true, true) => {}
            }
        }
        record
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Harm {
    AccountLocked,
    MoreFailures,
    CorrectPasswordRejected,
    FewerEntries,
    NotServed,
    /// The proxy has accepted an incorrect password, or has sent a result of its own.
    InventedResult,
    TooManyConnections,
    /// An absolute guarantee is violated, whatever happens in the twin.
    Violates(Violation),
}

#[derive(Clone, Debug)]
pub struct Difference<'a> {
    pub harm: Harm,
    pub from: Duration,
    pub to: Duration,
    /// The attempt through the proxies, if the difference is about one.
    pub attempt: Option<&'a Attempt>,
    pub detail: String,
}

pub fn differences<'a>(proxied: &'a Record, direct: &Record, timeline: &Timeline) -> Vec<Difference<'a>> {
    let key = |it: &Attempt| (it.application, it.due, it.task.clone());
    let twins: BTreeMap<_, _> = direct.attempts.iter().map(|it| (key(it), it)).collect();
    let mut found = Vec::new();
    for attempt in &proxied.attempts {
        let twin = twins.get(&key(attempt)).copied();
        if let Some(harm) = harm_to(attempt, twin) {
            let detail = format!("{attempt:?}, but directly {:?}", twin.map(|it| (it.ended, it.reply)));
            found.push(Difference { harm, from: attempt.due, to: attempt.ended, attempt: Some(attempt), detail });
        }
    }
    let whole = |harm, from, to, detail| Difference { harm, from, to, attempt: None, detail };
    for &(at, violation) in &proxied.violations {
        found.push(whole(Harm::Violates(violation), at, at, format!("at {at:?}")));
    }
    // The absolute rules judge the other users, who have no twins.
    let is_cast =
        |name: &str| proxied.attempts.iter().any(|it| matches!(&it.task, Task::LogIn { name: own, .. } if own == name));
    for name in proxied.locked.difference(&direct.locked).filter(|name| is_cast(name)) {
        found.push(whole(Harm::AccountLocked, Duration::ZERO, timeline.end, name.clone()));
    }
    for (login, failures) in proxied.failures.iter().filter(|((name, _), _)| is_cast(name)) {
        // Each password may fail once, even if the twin has reached no server with it.
        // A server that lacks the account counts nothing, so leaving it would otherwise count as harm.
        let allowed = direct.failures.get(login).map_or(1, Vec::len) + direct.uncounted.get(login).unwrap_or(&0);
        if let Some((at, _)) = failures.get(allowed) {
            let detail = format!("{login:?} fails at {failures:?}, but directly at most {allowed} times");
            found.push(whole(Harm::MoreFailures, failures[allowed - 1].0, *at, detail));
        }
    }
    let site = timeline.first();
    for (index, &(from, server)) in proxied.connections.iter().enumerate() {
        let to = from + seconds(30);
        let later = proxied.connections[index..].iter().take_while(|(at, _)| *at < to);
        let is_outage = || {
            let is_silent = |it: &Server| it.condition == Condition::Silent && it.is_in_use();
            timeline.always(from.saturating_sub(seconds(30)), to, |it| is_silent(&it.servers[server]))
        };
        let limit = || {
            let has_context_csn = site.has(|it| it.has_context_csn);
            let is_healthy = |it: &Server| it.works() && it.has_context_csn == has_context_csn;
            let is_tried = !site.has_health_checks || timeline.ever(from, to, |it| !it.has(is_healthy));
            site.members
                * (CONNECTIONS_IN_OUTAGE + if is_tried && proxied.has_logins { CONNECTIONS_OF_CLIENTS } else { 0 })
        };
        if is_outage()
            && let count = later.filter(|(_, other)| *other == server).count()
            && count > limit()
        {
            found.push(whole(Harm::TooManyConnections, from, to, format!("{count} to server {server}")));
            break;
        }
    }
    found
}

fn harm_to(attempt: &Attempt, twin: Option<&Attempt>) -> Option<Harm> {
    const REJECTED: Response = Response::Error(code::INVALID_CREDENTIALS);
    let (reply, direct) = (attempt.reply, twin.map(|it| it.reply));
    let is_served = |reply: super::client::Reply| match &attempt.task {
        Task::LogIn { password, .. } if password == CORRECT => matches!(reply.response, Response::Success(_)),
        Task::LogIn { .. } => reply.response == REJECTED,
        Task::Search { entries } => reply.entries == *entries && reply.server.is_some(),
    };
    match (&attempt.task, reply.response) {
        _ if is_served(reply) => None,
        (_, Response::Invented(_)) | (Task::LogIn { .. }, Response::Success(_)) => Some(Harm::InventedResult),
        (Task::LogIn { .. }, REJECTED) => {
            direct.is_none_or(|it| it.response != REJECTED).then_some(Harm::CorrectPasswordRejected)
        }
        // sssd takes `noSuchObject` for a missing user.
        (Task::Search { .. }, Response::Success(_) | Response::Error(code::NO_SUCH_OBJECT)) => {
            direct.is_none_or(|it| it.server.is_none() || it.entries > reply.entries).then_some(Harm::FewerEntries)
        }
        _ => direct.is_some_and(is_served).then_some(Harm::NotServed),
    }
}
