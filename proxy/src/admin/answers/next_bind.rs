//! Predicts the outcome of the next bind, using the same decision code as a real bind.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::{AccountState, Lockout};
use bindproxy_core::decision::judge::{AccountView, CachedAttempt, NextTry};
use bindproxy_core::decision::{Found, Read};
use bindproxy_core::store::NameKey;
use bindproxy_core::store::record::{Record, RecordKey, ServerTags};
use bindproxy_help_desk::api::{BlockReport, ExplainedEntry, Refusals};
use bindproxy_help_desk::words::counted;

use super::Api;
use super::accounts::Asked;
use super::directory_lookup::LookupError;
use crate::config::{CacheMode, Config, SprayingMode, UnresolvedNames};
use crate::service_account::ReadError;

/// The state on which a bind at one server would be decided.
pub(super) struct Basis {
    read: Read,
    record_key: RecordKey,
    record: Arc<Record>,
}

impl Basis {
    pub(super) fn has_account(&self) -> bool {
        self.read.state().is_some()
    }
}

pub(super) struct NextBind {
    pub(super) description: String,
    /// True if the proxy enforces its rules, and none of them would reject a password.
    pub(super) is_unrestricted: bool,
}

/// The names of the listeners that forward every bind.
pub(super) fn shadow_listeners(config: &Config) -> impl Iterator<Item = &str> {
    let in_shadow = config.listeners.iter().filter(|listener| listener.mode(&config.cache) == Some(CacheMode::Shadow));
    in_shadow.map(|listener| listener.name.as_str())
}

fn has_enforcing_listener(config: &Config) -> bool {
    config.listeners.iter().any(|listener| listener.mode(&config.cache) == Some(CacheMode::Enforce))
}

impl Api {
    pub(super) fn basis_of_account(&self, state: &AccountState, server: &str) -> Basis {
        self.basis(Found::Account(state.clone()), server, RecordKey::Account(state.account))
    }

    /// Returns the state on which a bind would be decided, for each server that has answered and may get the next
    /// password. Where no account was found, each name has a record of its own. Where the account could not be read, a
    /// name keeps the record of the account that it last belonged to.
    pub(super) fn bases(&self, asked: &[Asked], names: &[NameKey]) -> Vec<Basis> {
        let mut bases = Vec::new();
        for Asked { upstream, state, .. } in asked.iter().filter(|asked| asked.is_next) {
            let found = match state {
                Ok(state) => {
                    bases.push(self.basis_of_account(state, upstream));
                    continue;
                }
                Err(LookupError::Connect(_) | LookupError::Down) => continue,
                Err(LookupError::Read(ReadError::NotFound)) => Found::Nobody,
                Err(LookupError::Read(_) | LookupError::Silent) => Found::Unreadable,
            };
            let record_key = |name| match found {
                Found::Nobody => RecordKey::Name(name),
                _ => self.shared.gate.record_key_without_read(name),
            };
            let mut of_names = names.iter().map(|name| self.basis(found.clone(), upstream, record_key(*name)));
            bases.extend(of_names.next());
            bases.extend(of_names.filter(|basis| !basis.record.is_empty()));
        }
        bases
    }

    fn basis(&self, found: Found, server: &str, record_key: RecordKey) -> Basis {
        let settings = self.settings.load();
        let directory =
            settings.targets.service_account.as_ref().and_then(|service_account| service_account.directory(server));
        let configured = settings.config.lockout_policy.as_ref().map(Lockout::from);
        let state = if let Found::Account(state) = &found { Some(state) } else { None };
        let read = Read {
            server: ServerTags::of_read(server, state),
            found,
            kind: directory.as_ref().map(|directory| directory.kind),
            lockout: directory.and_then(|directory| directory.lockout).or(configured),
        };
        Basis { read, record_key, record: self.shared.gate.cache().record(record_key) }
    }

    /// Returns `None` during a bypass, and if all listeners are in shadow mode, because nothing is rejected then.
    pub(super) fn judge<'a>(&self, basis: &'a Basis, last_login: Option<Duration>) -> Option<AccountView<'a>> {
        self.judge_without_bypass(basis, last_login).filter(|_| !self.is_bypassed())
    }

    /// Returns the block that applies unless a bypass suspends it.
    pub(super) fn block_without_bypass(&self, bases: &[Basis]) -> Option<BlockReport> {
        bases.iter().find_map(|basis| self.block_report(self.judge_without_bypass(basis, None)?.block()?))
    }

    fn judge_without_bypass<'a>(&self, basis: &'a Basis, last_login: Option<Duration>) -> Option<AccountView<'a>> {
        let (settings, gate) = (self.settings.load(), &self.shared.gate);
        let soft_lockout = settings.config.soft_lockout.as_ref();
        has_enforcing_listener(&settings.config).then(|| AccountView {
            read: &basis.read,
            record: &basis.record,
            reserve: soft_lockout.map(|soft_lockout| soft_lockout.reserve),
            extra_guesses: soft_lockout.and_then(|soft_lockout| soft_lockout.guess_limit()),
            purged_at: gate.cache().record_purged_at(basis.record_key, &basis.record),
            flushed_all_at: gate.cache().shards().flushed_all().tick(),
            last_login,
            ttl: gate.cache().ttl(),
            now: gate.time().now(),
        })
    }

    /// Returns what would happen if the password of a cached failure were sent again.
    pub(super) fn next_try(&self, cached: &CachedAttempt, bases: &[Basis], last_login: Option<Duration>) -> NextTry {
        if !self.is_enforcing() {
            return NextTry::Forwarded;
        }
        let next_try = match self.settings.load().check_accounts_after {
            None => NextTry::by_ttl(cached),
            Some(reread_after) => {
                let judges = bases.iter().filter_map(|basis| self.judge(basis, last_login));
                let needs_no_read = cached.is_live && cached.password_version.is_none();
                let unread = if needs_no_read { NextTry::Refused } else { NextTry::Uncertain };
                NextTry::of_all(judges.map(|judge| judge.next_try(cached, reread_after))).unwrap_or(unread)
            }
        };
        match next_try {
            NextTry::Forwarded if self.refuses_sprays(last_login) => NextTry::Uncertain,
            // While a password backend may be down, the password of the last login may be forwarded again to test
            // whether the outage is over.
            NextTry::Refused if last_login.is_none() && self.shared.gate.cache().suspects_outage() => {
                NextTry::Uncertain
            }
            NextTry::Forwarded | NextTry::Refused | NextTry::Uncertain => next_try,
        }
    }

    /// Says which passwords are rejected by the proxy. `has_no_account` is true if the name has no account, and no
    /// login is known.
    pub(super) fn describe_next_bind(
        &self,
        entries: &[ExplainedEntry],
        refusals: Refusals,
        last_login: Option<Duration>,
        has_no_account: bool,
    ) -> NextBind {
        if !self.is_enforcing() {
            let cause = if self.is_bypassed() { "the bypass" } else { "shadow mode" };
            let description = format!("{cause} forwards every password to the directory");
            return NextBind { description, is_unrestricted: false };
        }
        let config = &self.settings.load().config;
        let refuses_name =
            config.soft_lockout.as_ref().is_some_and(|it| it.unresolved_names == UnresolvedNames::Refuse);
        let mut parts = refused(entries, refusals);
        let mut is_unrestricted = false;
        if has_no_account && refuses_name {
            parts =
                vec!["every password is rejected because the name has no account (unresolvedNames: Refuse)".to_owned()];
        } else if refusals.throttles_unknown {
            parts.push("soft lockout rejects a throttled password as if it were incorrect".to_owned());
        } else {
            if self.refuses_sprays(last_login) {
                parts.push("a sprayed password is rejected as if it were incorrect".to_owned());
            }
            is_unrestricted = parts.is_empty();
            let rest = if is_unrestricted { "password" } else { "other password" };
            parts.push(format!("every {rest} is forwarded to the directory"));
        }
        parts.extend(shadow_listeners(config).map(|name| format!("{name} is in shadow mode and forwards all binds")));
        NextBind { description: parts.join("; "), is_unrestricted }
    }

    pub(super) fn is_enforcing(&self) -> bool {
        !self.is_bypassed() && has_enforcing_listener(&self.settings.load().config)
    }

    fn refuses_sprays(&self, last_login: Option<Duration>) -> bool {
        last_login.is_none() && self.settings.load().config.spraying.is_some_and(|it| it.mode == SprayingMode::Refuse)
    }
}

/// Says what happens to the next bind while sources are blocked for the account.
pub(super) fn describe_block(block: &BlockReport) -> String {
    let place = if block.all_sources { "every password" } else { "every password from a blocked source" };
    format!("{place} is rejected, even the correct one")
}

/// Says how many of the previously sent passwords are rejected, in up to two clauses.
fn refused(entries: &[ExplainedEntry], refusals: Refusals) -> Vec<String> {
    let (cached, names) = passwords(entries.iter().filter(|entry| entry.would_answer));
    let (uncertain, _) = passwords(entries.iter().filter(|entry| entry.uncertain));
    let mut parts = Vec::new();
    if u64::from(refusals.known) > cached {
        parts.push(format!("account state tracking rejects {}", counted(refusals.known.into(), "password")));
    } else if cached > 0 {
        let names = if names > 1 { format!(" under {names} names") } else { String::new() };
        parts.push(format!("the cache rejects {}{names}", counted(cached, "incorrect password")));
    }
    if uncertain > 0 {
        parts.push(format!("{} that failed before may or may not be rejected", counted(uncertain, "password")));
    }
    parts
}

/// Returns the number of passwords, and the number of bind names that they were sent with.
///
/// A password is hashed together with the bind name. If Alice's phone sends one old password as `CORP\alice` and as
/// `alice@corp.example`, there are two entries, and we cannot see that they are the same password. So we report the
/// count of the name that has the most, which is a lower bound, and not the sum.
fn passwords<'a>(entries: impl Iterator<Item = &'a ExplainedEntry>) -> (u64, usize) {
    let mut by_name: HashMap<Option<&str>, u64> = HashMap::new();
    entries.for_each(|entry| *by_name.entry(entry.short_hash.as_deref()).or_default() += 1);
    (by_name.values().copied().max().unwrap_or(0), by_name.len())
}
