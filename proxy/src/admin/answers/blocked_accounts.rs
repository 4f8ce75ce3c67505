//! Lists the accounts for which the guess limit has blocked a source.
//!
//! Every member has the records of all accounts, but the records contain no names. Only the member that received the
//! guesses knows the names, and only until it restarts.

use std::collections::BTreeMap;

use bindproxy_core::account::read;
use bindproxy_core::decision::judge::Block;
use bindproxy_core::stats::obstacles::Obstacle;
use bindproxy_core::store::record::{Record, RecordKey};
use bindproxy_core::time::Tick;
use bindproxy_help_desk::api::{BlockReport, BlockedAccount, LockedAccounts};

use super::query::{Hex, Query};
use super::{Api, hints};
use crate::gate::Gate;

/// The maximum number of listed accounts. Each one costs the directory a search.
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
        let (locked, LockedAccounts { blocked, more_blocked, unlisted_blocked, .. }) =
            tokio::join!(self.locked_now(), self.blocked_now());
        LockedAccounts { blocked, more_blocked, unlisted_blocked, ..locked }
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

    /// Returns a list that has only the blocked accounts.
    pub(super) async fn blocked_now(&self) -> LockedAccounts {
        let Some(extra_guesses) = self.enforced_guess_limit() else { return LockedAccounts::default() };
        let answers = self.ask_all(&Query::Blocked { extra_guesses }, view(&self.shared.gate, extra_guesses)).await;
        let names: BTreeMap<Hex, String> = answers.views.into_iter().flat_map(|(_, names)| names).collect();
        let (blocked, read) = self.read_blocked(&names).await.unwrap_or_default();
        let unlisted = self.blocks(extra_guesses).iter().filter(|block| !read.contains(&block.account)).count();
        let more_blocked = unlisted > 0 || !answers.missing.is_empty();
        LockedAccounts { blocked, more_blocked, unlisted_blocked: unlisted as u64, ..LockedAccounts::default() }
    }

    /// Returns the accounts that are still blocked, and all accounts that were read. A new password may have ended the
    /// block of some of the latter.
    async fn read_blocked(&self, names: &BTreeMap<Hex, String>) -> Option<(Vec<BlockedAccount>, Vec<RecordKey>)> {
        if names.is_empty() {
            return None;
        }
        let lookup = self.directory_lookup();
        let asked = lookup.ask(|people, directory| {
            let users = names.values().take(MAX_LISTED).filter_map(|name| people.user_of(name, directory));
            users.flat_map(|user| user.searches).collect()
        });
        let (server, found) = asked.await.ok()?;
        let (mut blocked, mut accounts) = (BTreeMap::new(), Vec::new());
        for (entry, person) in lookup.with_persons(found.entries) {
            let Ok(state) = read::state(&entry, &found.directory, found.now) else { continue };
            accounts.push(RecordKey::Account(state.account));
            let Some(mut block) = self.account_report(&state, &server, None).block else { continue };
            hints::describe_block(&mut block, &self.settings.load(), Some(&person), &person.dn);
            blocked
                .insert(person.dn.clone(), BlockedAccount { sentence: block.sentence(person.name()), person, block });
        }
        Some((blocked.into_values().collect(), accounts))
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
