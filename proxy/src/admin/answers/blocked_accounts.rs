//! Lists the accounts for which the guess limit has blocked a source, or soft lockout throttles every unknown password.
//!
//! Every member has the records of all accounts, but the records contain no names. Only the member that received the
//! guesses knows the names, and only until it restarts.

use std::collections::{BTreeMap, HashSet};

use bindproxy_core::account::people::bind_names;
use bindproxy_core::account::read;
use bindproxy_core::decision::judge::Block;
use bindproxy_core::stats::obstacles::Obstacle;
use bindproxy_core::store::NameQuery;
use bindproxy_core::store::record::{Record, RecordKey};
use bindproxy_core::time::Tick;
use bindproxy_help_desk::api::{BlockReport, BlockedAccount, LockedAccounts, Person, ThrottledAccount};
use futures_util::future::join_all;

use super::query::{Hex, Query};
use super::records::Sought;
use super::{Api, hints};
use crate::gate::Gate;

/// The maximum number of listed accounts, blocked and throttled together. Each one costs the directory a search.
const MAX_LISTED: usize = 25;

/// The blocked sources of an account, as derived from the proxy's record of the account alone, without reading the
/// directory.
pub(super) struct AccountBlock {
    pub(super) account: RecordKey,
    pub(super) last_flush: Option<Tick>,
    pub(super) report: BlockReport,
}

impl Api {
    pub(super) async fn locked_and_blocked(&self) -> LockedAccounts {
        let candidates = self.throttling_candidates();
        let (LockedAccounts { accounts, truncated, truncated_by, error, .. }, rejected) =
            tokio::join!(self.locked_now(), self.rejected_now(&candidates));
        LockedAccounts { accounts, truncated, truncated_by, error, ..rejected }
    }

    /// Returns the number of guesses after which a source is blocked, or `None` if the configuration never blocks a
    /// source.
    pub(super) fn enforced_guess_limit(&self) -> Option<u32> {
        self.settings.load().config.soft_lockout.as_ref()?.guess_limit().filter(|_| self.is_enforcing())
    }

    pub(super) fn blocks(&self, extra_guesses: u32) -> Vec<AccountBlock> {
        let mut blocks = Vec::new();
        for (account, record) in self.shared.gate.cache().records_with_prevented_lock() {
            if let Some(report) = self.block_in(&record, extra_guesses) {
                blocks.push(AccountBlock { account, last_flush: record.failures_forgotten_at(), report });
            }
        }
        blocks
    }

    pub(super) fn block_in(&self, record: &Record, extra_guesses: u32) -> Option<BlockReport> {
        self.block_report(Block::without_read(record, extra_guesses, self.shared.gate.time().now())?)
    }

    /// Returns a list in which only the blocked accounts are complete.
    pub(super) async fn blocked_now(&self) -> LockedAccounts {
        self.rejected_now(&[]).await
    }

    /// Lists the blocked accounts, and then as many of the `candidates` for throttling as there is room for.
    async fn rejected_now(&self, candidates: &[RecordKey]) -> LockedAccounts {
        let first_candidates = candidates.get(..MAX_LISTED).unwrap_or(candidates);
        let ((of_blocked, have_all_answered), of_candidates) =
            tokio::join!(self.names_of_blocked(), self.bind_names_of(first_candidates));
        let mut known = HashSet::new();
        let distinct = of_blocked.into_iter().chain(of_candidates).filter(|(account, _)| known.insert(*account));
        let names: Vec<String> = distinct.map(|(_, name)| name).take(MAX_LISTED).collect();
        let (listed, read) = self.read_rejected(&names).await.unwrap_or_default();

        let blocks = self.enforced_guess_limit().map(|extra_guesses| self.blocks(extra_guesses)).unwrap_or_default();
        let unlisted: HashSet<RecordKey> =
            blocks.iter().map(|block| block.account).filter(|account| !read.contains(account)).collect();
        // Only one server was read, and each of the others in use may have its own failure count.
        let targets = &self.settings.load().targets;
        let has_unread_server = targets.iter().filter(|target| targets.takes_new_clients(target)).count() > 1;
        let is_unread = |account| !read.contains(account) && !unlisted.contains(account);
        LockedAccounts {
            more_blocked: !unlisted.is_empty() || !have_all_answered,
            unlisted_blocked: unlisted.len() as u64,
            more_throttled: candidates.iter().any(is_unread)
                || (has_unread_server && candidates.len() > listed.throttled.len()),
            ..listed
        }
    }

    /// Returns a bind name for each blocked account of which a member knows one, and whether all members have answered.
    async fn names_of_blocked(&self) -> (BTreeMap<Hex, String>, bool) {
        let Some(extra_guesses) = self.enforced_guess_limit() else { return (BTreeMap::new(), true) };
        let answers = self.ask_all(&Query::Blocked { extra_guesses }, view(&self.shared.gate, extra_guesses)).await;
        (answers.views.into_iter().flat_map(|(_, names)| names).collect(), answers.missing.is_empty())
    }

    /// Returns the accounts that are still blocked or throttled, and all accounts that were read. A new password or an
    /// unlock may have ended that for some of the latter.
    async fn read_rejected(&self, names: &[String]) -> Option<(LockedAccounts, Vec<RecordKey>)> {
        if names.is_empty() {
            return None;
        }
        let lookup = self.directory_lookup();
        let asked = lookup.ask(|people, directory| {
            let users = names.iter().filter_map(|name| people.user_of(name, directory));
            users.flat_map(|user| user.searches).collect()
        });
        let (server, found) = asked.await.ok()?;
        let by_dn: BTreeMap<_, _> =
            lookup.with_persons(found.entries).into_iter().map(|found| (found.1.dn.clone(), found)).collect();
        let (mut throttled, mut blocks, mut accounts) = (Vec::new(), Vec::new(), Vec::new());
        for (entry, person) in by_dn.into_values() {
            let Ok(state) = read::state(&entry, &found.directory, found.now) else { continue };
            accounts.push(RecordKey::Account(state.account));
            let sought = self.sought(&bind_names(&entry, &found.directory), Some(state.account));
            let last_login = self.cached(NameQuery::Keys(&sought.keys)).and_then(|cached| cached.last_good);
            let report = self.account_report(&state, &server, last_login);
            throttled.extend(ThrottledAccount::of(&person, &report, last_login));
            blocks.extend(report.block.map(|block| self.blocked_account(person, block, sought)));
        }
        Some((LockedAccounts { blocked: join_all(blocks).await, throttled, ..LockedAccounts::default() }, accounts))
    }

    async fn blocked_account(&self, person: Person, mut block: BlockReport, sought: Sought) -> BlockedAccount {
        hints::describe_block(&mut block, &self.settings.load(), Some(&person), &person.dn);
        if block.hides_sources()
            && let Some(recorded) = self.records(&[sought]).await.pop()
        {
            block.put_busiest_first(&recorded.devices);
        }
        BlockedAccount { sentence: block.sentence(person.name()), person, block }
    }
}

/// Returns one bind name for each blocked account of which this member knows one.
pub(super) fn view(gate: &Gate, extra_guesses: u32) -> Vec<(Hex, String)> {
    let refused = gate.blocked_binds().into_iter().filter(|bind| bind.obstacle == Obstacle::Blocked);
    let guessed = gate.devices(|pair| pair.tally.throttled > 0, usize::MAX).pairs;
    let candidates = refused.map(|bind| (bind.key, bind.name)).chain(guessed.into_iter().map(|it| (it.key, it.name)));
    let mut names = BTreeMap::new();
    for (key, name) in candidates {
        let record_key = gate.record_key_without_read(key);
        if Block::without_read(&gate.cache().record(record_key), extra_guesses, gate.time().now()).is_some() {
            names.entry(Hex(record_key.octets())).or_insert_with(|| String::from_utf8_lossy(&name).into_owned());
        }
        if names.len() > MAX_LISTED {
            break;
        }
    }
    names.into_iter().collect()
}
