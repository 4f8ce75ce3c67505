//! Flushes failed binds and answers to searches, here and at the other members.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::AccountId;
use bindproxy_core::store::record::RecordKey;
use bindproxy_core::store::sprays::Sprays;
use bindproxy_core::store::{FlushScope, Flushed};
use bindproxy_help_desk::api::{FlushReport, FlushRequest, Unresolved};
use bindproxy_help_desk::words::{did_you_mean, shortened};

use super::name_search::NameSearch;
use super::pasted::Pasted;
use super::query::{self, FlushShortReply, Query};
use super::saving::SAVE_LIMIT;
use super::subject::{Fit, Subject};
use super::{Answers, Api};
use crate::admin::api::Requester;
use crate::saves::Changed;
use crate::worker::Shared;
use crate::worker::settings::await_purge;

/// Time limit for the other members to flush. It is below the 15 s of the HTTP request, so that the caller still learns
/// which members did not answer.
const PEER_FLUSH_TIMEOUT: Duration = Duration::from_secs(10);

/// The wait for the disks also ends this long after the request began, so that a slow lookup and a slow disk together do
/// not hide the result behind the time limit of the HTTP request.
const SAVING_ENDS_AFTER: Duration = Duration::from_secs(14);

/// The maximum number of flushes that wait for [`Api::take_flushes`].
const MAX_PENDING_FLUSHES: usize = 1000;

/// A flush that was requested here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flush {
    /// As in the request; `None` for all names.
    pub name: Option<String>,
    pub by: Requester,
}

/// What a flush of one user applies to.
#[derive(Default)]
struct User {
    names: Vec<String>,
    accounts: Vec<AccountId>,
    /// Why the directory could not tell the account, if the proxy does not know it either.
    failed_lookup: Option<String>,
    /// A message if no account or failure has exactly this name.
    no_match: Option<String>,
}

impl Api {
    /// Returns the flushes since the last call.
    pub fn take_flushes(&self) -> VecDeque<Flush> {
        std::mem::take(&mut self.flushes.lock())
    }

    fn note_flush(&self, name: Option<String>, by: Requester) {
        let mut flushes = self.flushes.lock();
        if flushes.len() < MAX_PENDING_FLUSHES {
            flushes.push_back(Flush { name, by });
        }
    }

    pub(super) async fn flush_all(&self, request: FlushRequest, by: Requester) -> Result<FlushReport, Unresolved> {
        let began = self.shared.clock.now();
        let who = match &request {
            FlushRequest::All => None,
            FlushRequest::Name(raw) => Some(Pasted::new(raw)),
        };
        let short_hash = who.as_ref().and_then(Pasted::short_hash);
        let User { names, accounts, failed_lookup, no_match } = match &who {
            Some(who) if short_hash.is_none() => self.user_to_flush(who).await?,
            Some(_) | None => User::default(),
        };
        let blocks_before = self.blocks_before_flush();
        let (query, flushed) = match (&who, short_hash) {
            (None, _) => (None, here(&self.shared, FlushScope::All)),
            (Some(_), None) => {
                let mut flushed = Flushed { removed: 0, effects: Vec::new() };
                for name in &names {
                    let Flushed { removed, effects } = here(&self.shared, FlushScope::Name(name.as_bytes()));
                    flushed.removed += removed;
                    flushed.effects.extend(effects);
                }
                accounts.iter().for_each(|account| self.shared.gate.flush_account(*account));
                (None, flushed)
            }
            (Some(_), Some(short)) => {
                let flushed = here(&self.shared, FlushScope::Short(short.0));
                // A flush is gossiped with the name's full hash. If this member cannot match the short hash to a full
                // one, it has nothing to send and asks the other members, which may know it.
                let unknown = flushed.effects.is_empty();
                (unknown.then(|| Query::FlushShort { short: short.to_string() }), flushed)
            }
        };
        let still_blocked = self.still_blocked(&accounts, failed_lookup.as_deref());
        self.note_flush(who.map(|who| names.first().cloned().unwrap_or(who.name)), by);
        let own = FlushShortReply { known: !flushed.effects.is_empty(), removed: flushed.removed as u64 };
        let spreading = async {
            match query {
                None => tokio::join!(self.await_members(own), self.blocks_after_flush(blocks_before, began)),
                Some(query) => {
                    let gathered = self.peers.gather(Some(query::encoded(&query)), PEER_FLUSH_TIMEOUT).await;
                    (Answers::of(gathered, &self.node_name, own), self.blocks_after_flush(blocks_before, began).await)
                }
            }
        };
        let limit = SAVE_LIMIT.min(SAVING_ENDS_AFTER.saturating_sub(self.shared.clock.now().since(began)));
        // `biased` sends the flush before the request to save it. They run together, so that a member that hangs is
        // waited for only once.
        let ((Answers { views, mut missing }, blocks), mut unsaved) =
            tokio::join!(biased; spreading, self.save_at_all(Changed::Cache, limit));
        unsaved.retain(|it| views.iter().any(|(node, _)| *node == it.member));
        missing.extend(self.absent_members().into_iter().filter(|name| views.iter().all(|(node, _)| node != name)));
        missing.sort();
        missing.dedup();
        if !missing.is_empty() {
            tracing::warn!(?missing, "not every member acknowledged a flush");
        }
        // A flush is dated a few milliseconds into the future. If we answered at once, an incorrect password that the
        // caller tries next could still be covered by the flush, and would not be cached.
        await_purge().await;
        Ok(FlushReport {
            names,
            no_match,
            removed: views.iter().map(|(_, reply)| reply.removed).max().unwrap_or_default(),
            lasting: views.iter().any(|(_, reply)| reply.known),
            acknowledged: views.into_iter().map(|(node, _)| node).collect(),
            unreachable: missing,
            blocks,
            still_blocked,
            unsaved,
        })
    }

    async fn user_to_flush(&self, who: &Pasted) -> Result<User, Unresolved> {
        let subject = self.subject(who).await?;
        let no_match = no_match_message(who, &subject);
        // A partial match must not be flushed, because `flush ali` may not mean Alice. But the name is flushed as it was
        // written, because a member that did not answer may have failures under it.
        let names = if no_match.is_some() { self.literal_names(who) } else { subject.names };
        let accounts = match subject.account.filter(|_| no_match.is_none()) {
            Some(account) => vec![account],
            None => names.iter().filter_map(|name| self.account_of_last_bind(name)).collect(),
        };
        let failed_lookup = match subject.search {
            NameSearch::Failed(problem) if accounts.is_empty() => Some(problem),
            NameSearch::Failed(_) | NameSearch::Complete | NameSearch::Impossible => None,
        };
        Ok(User { names, accounts, failed_lookup, no_match })
    }

    fn account_of_last_bind(&self, name: &str) -> Option<AccountId> {
        let gate = &self.shared.gate;
        gate.cache().hasher().name_keys(name.as_bytes()).all().find_map(|key| match gate.record_key_without_read(key) {
            RecordKey::Account(account) => Some(account),
            RecordKey::Name(_) => None,
        })
    }

    async fn await_members(&self, own: FlushShortReply) -> Answers<FlushShortReply> {
        let gathered = self.peers.gather(None, PEER_FLUSH_TIMEOUT).await;
        // Without a query, `gather` only waits until each member has processed the gossip sent so far, which includes
        // this flush. Members send no counts then, so this member's counts are used instead.
        let passed = gathered.answers.into_iter().map(|(node, _)| (node, own)).collect();
        Answers { views: passed, missing: gathered.missing }.with_own(&self.node_name, own)
    }
}

/// Returns what to say if nothing has exactly the name that was asked for.
fn no_match_message(who: &Pasted, subject: &Subject) -> Option<String> {
    let name = shortened(&who.name);
    let said = match subject.search {
        NameSearch::Complete => format!("No account has the name {name}, and no failure is cached for it."),
        NameSearch::Impossible | NameSearch::Failed(_) => format!("No failure is cached for the name {name}."),
    };
    match &subject.fit {
        Fit::Exact => None,
        Fit::Literal { similar } => Some(match did_you_mean(similar) {
            Some(question) => format!("{said} {question}"),
            None if subject.search == NameSearch::Complete => said,
            None => {
                let why = subject.search.failure().map(|failure| format!(" {failure}")).unwrap_or_default();
                format!(
                    "{said} The name could not be looked up in a directory: enter the bind name that the client \
                     sends.{why}"
                )
            }
        }),
        Fit::Partial => {
            let other = subject.person.as_ref().map(|person| &person.login).or(subject.names.first())?;
            Some(format!("{said} A partial name is not enough: if you mean {}, enter that name.", shortened(other)))
        }
    }
}

/// Flushes failed binds here, and tells the other members.
pub(super) fn here(shared: &Arc<Shared>, scope: FlushScope<'_>) -> Flushed {
    match scope {
        FlushScope::Name(name) => shared.searches.flush_name(name),
        // The search cache cannot tell which name a short hash stands for.
        FlushScope::All | FlushScope::Short(_) => shared.searches.flush_all(),
    }
    if matches!(scope, FlushScope::All) {
        shared.gate.sprays().with(Sprays::forget_passwords);
    }
    let flushed = shared.gate.flush(scope);
    tracing::info!(removed = flushed.removed, "cleared cached failures at an administrator's request");
    flushed
}
