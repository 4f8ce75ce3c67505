//! Merges what the members know about a name, and encodes one member's knowledge for the others.

use std::collections::HashMap;
use std::time::Duration;

use bindproxy_core::account::PasswordVersion;
use bindproxy_core::decision::judge::{CachedAttempt, NextTry};
use bindproxy_core::stats::PasswordCounter;
use bindproxy_core::store as bind;
use bindproxy_core::store::ShortHash;
use bindproxy_core::time::Tick;
use bindproxy_help_desk::api::{ExplainedEntry, Explanation, NodeEntry, NodeExplanation};
use serde::{Deserialize, Serialize};

use super::Answers;
use super::query::{self, Hex};

/// The maximum number of entries of one name that are sent and shown. A name with more is under a brute-force attack.
const MAX_ENTRIES: usize = 1000;
/// Diagnostic messages are cut to this length before they are sent to another member.
const MAX_DIAGNOSTIC_BYTES: usize = 512;

/// What one member knows about a name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct View {
    known_good: bool,
    in_flight: bool,
    /// The name's cached failures, those with the longest remaining time first.
    entries: Vec<ViewEntry>,
    truncated: bool,
    /// The time since the last login at this member. Repeated logins are not gossiped, so the members differ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    last_login_milliseconds_ago: Option<u64>,
    /// The last login in cluster time, so that it can be compared with a rejection at another member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    last_login_at: Option<Tick>,
}

/// One cached failure, as a member reports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ViewEntry {
    /// The keyed hash of name and password, which identifies the same failure at all members.
    digest: Hex,
    /// The short hash of the name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    name: Option<u32>,
    age_milliseconds: u64,
    remaining_milliseconds: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sent_milliseconds_ago: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    password_version: Option<u64>,
    level: u8,
    hits: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    last_hit_milliseconds_ago: Option<u64>,
    code: u32,
    diagnostic: String,
}

impl View {
    pub(super) fn of(known: Option<&bind::Explanation>, now: Tick) -> Self {
        let Some(bind::Explanation { name: _, entries, last_good, in_flight }) = known else {
            return Self::default();
        };
        let mut entries: Vec<_> = entries.iter().map(|entry| ViewEntry::of(entry, now)).collect();
        entries.sort_by_key(|entry| (std::cmp::Reverse(entry.remaining_milliseconds), entry.digest));
        let truncated = entries.len() > MAX_ENTRIES;
        entries.truncate(MAX_ENTRIES);
        Self {
            known_good: last_good.is_some(),
            last_login_milliseconds_ago: last_good.map(query::milliseconds),
            last_login_at: last_good.map(|age| Tick(now.0.saturating_sub(query::milliseconds(age)))),
            in_flight: *in_flight > 0,
            entries,
            truncated,
        }
    }

    /// Shortens the list of cached failures to fit into a reply to another member.
    pub(super) fn bounded(mut self) -> Self {
        for entry in &mut self.entries {
            entry.diagnostic.truncate(entry.diagnostic.floor_char_boundary(MAX_DIAGNOSTIC_BYTES));
        }
        let fitting = query::fitting(&self.entries);
        self.truncated |= fitting < self.entries.len();
        self.entries.truncate(fitting);
        self
    }

    fn is_empty(&self) -> bool {
        let Self { known_good, in_flight, entries, .. } = self;
        !known_good && !in_flight && entries.is_empty()
    }
}

impl ViewEntry {
    fn of(entry: &bind::EntryExplanation, now: Tick) -> Self {
        Self {
            digest: Hex(entry.digest.0),
            name: Some(entry.name.short()),
            age_milliseconds: query::milliseconds(entry.age),
            remaining_milliseconds: query::milliseconds(entry.remaining),
            sent_milliseconds_ago: Some(query::milliseconds(now.since(entry.stamp.at()))),
            password_version: entry.password_version.map(PasswordVersion::bits),
            level: entry.level,
            hits: u64::from(entry.hits),
            last_hit_milliseconds_ago: entry.last_hit.map(query::milliseconds),
            code: entry.code,
            diagnostic: entry.diagnostic.clone(),
        }
    }

    fn attempt(&self, now: Tick) -> CachedAttempt {
        CachedAttempt {
            sent_at: self.sent_milliseconds_ago.map(|ago| Tick(now.0.saturating_sub(ago))),
            password_version: self.password_version.and_then(PasswordVersion::from_bits),
            is_live: self.remaining_milliseconds > 0,
            hits: u32::try_from(self.hits).unwrap_or(u32::MAX),
        }
    }

    fn last_try_seconds_ago(&self) -> Option<u64> {
        let last_hit = if self.hits == 0 { u64::MAX } else { self.last_hit_milliseconds_ago? };
        Some(last_hit.min(self.age_milliseconds) / 1000)
    }

    fn failures(&self) -> u32 {
        u32::from(self.level).max(1)
    }
}

/// Merges the replies of the members that answered, given by node name. They were asked at `now`.
pub(super) fn merged(
    name: &str,
    short: u32,
    Answers { views, missing }: &Answers<View>,
    now: Tick,
    next_try: impl Fn(&CachedAttempt) -> NextTry,
) -> Explanation {
    let mut attempts: Vec<CachedAttempt> = Vec::new();
    let mut entries: Vec<ExplainedEntry> = Vec::new();
    let mut places: HashMap<Hex, usize> = HashMap::new();
    let mut truncated = false;
    let mut nodes = Vec::with_capacity(views.len());
    for (node, view) in views {
        truncated |= view.truncated;
        let mut own = Vec::with_capacity(view.entries.len().min(MAX_ENTRIES));
        for entry in view.entries.iter().take(MAX_ENTRIES) {
            let place = *places.entry(entry.digest).or_insert(entries.len());
            match entries.get_mut(place).zip(attempts.get_mut(place)) {
                Some((known, attempt)) => {
                    merge_entry(known, entry);
                    attempt.is_live |= entry.remaining_milliseconds > 0;
                }
                None if place < MAX_ENTRIES => {
                    entries.push(explained_entry(entry));
                    attempts.push(entry.attempt(now));
                }
                None => {
                    truncated = true;
                    continue;
                }
            }
            own.push(NodeEntry {
                entry: place,
                remaining_seconds: entry.remaining_milliseconds / 1000,
                failures: entry.failures(),
                hits: entry.hits,
            });
        }
        nodes.push(NodeExplanation {
            node: node.clone(),
            known_good: view.known_good,
            in_flight: view.in_flight,
            entries: own,
        });
    }
    for (entry, attempt) in entries.iter_mut().zip(&attempts) {
        let next_try = next_try(attempt);
        entry.would_answer = next_try == NextTry::Refused;
        entry.uncertain = next_try == NextTry::Uncertain;
    }
    Explanation {
        name: name.to_owned(),
        short_hash: ShortHash(short).to_string(),
        known_good: views.iter().any(|(_, view)| view.known_good),
        in_flight: views.iter().any(|(_, view)| view.in_flight),
        entries,
        truncated,
        nodes,
        answered: views.iter().map(|(node, _)| node.clone()).collect(),
        missing: missing.clone(),
        ..Explanation::default()
    }
}

/// Returns the time since the last login at any member.
///
/// An Active Directory domain rejects Alice's expired password with an answer that proves it correct, at
/// `right_password_at`. The store records that as her last login, although she did not log in, and no longer has the
/// previous login.
pub(super) fn last_login(views: &[(String, View)], right_password_at: Option<Tick>) -> Option<Duration> {
    let has_got_in = |view: &&View| right_password_at.is_none() || view.last_login_at > right_password_at;
    let views = views.iter().map(|(_, view)| view).filter(has_got_in);
    views.filter_map(|view| view.last_login_milliseconds_ago).min().map(Duration::from_millis)
}

/// Returns whether any member that answered knows something about the name.
pub(super) fn is_known(views: &[(String, View)]) -> bool {
    views.iter().any(|(_, view)| !view.is_empty())
}

fn explained_entry(entry: &ViewEntry) -> ExplainedEntry {
    ExplainedEntry {
        short_hash: entry.name.map(|short| ShortHash(short).to_string()),
        age_seconds: entry.age_milliseconds / 1000,
        remaining_seconds: entry.remaining_milliseconds / 1000,
        failures: entry.failures(),
        hits: entry.hits,
        last_try_seconds_ago: entry.last_try_seconds_ago(),
        password_bits: PasswordCounter::one(&bind::Digest(entry.digest.0)),
        result_code: entry.code,
        diagnostic: entry.diagnostic.clone(),
        would_answer: false,
        uncertain: false,
    }
}

/// Merges another member's copy of the same failure. A member that has not received the latest renewal of the failure
/// has an older entry that expires sooner. Each member counts its own hits, so they are added.
fn merge_entry(known: &mut ExplainedEntry, entry: &ViewEntry) {
    known.age_seconds = known.age_seconds.min(entry.age_milliseconds / 1000);
    known.remaining_seconds = known.remaining_seconds.max(entry.remaining_milliseconds / 1000);
    known.failures = known.failures.max(entry.failures());
    known.hits = known.hits.saturating_add(entry.hits);
    known.last_try_seconds_ago =
        known.last_try_seconds_ago.zip(entry.last_try_seconds_ago()).map(|(one, other)| one.min(other));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(digest: u8, remaining: u64, level: u8, hits: u64) -> ViewEntry {
        ViewEntry {
            name: None,
            digest: Hex([digest; 16]),
            age_milliseconds: 100_000 - remaining,
            remaining_milliseconds: remaining,
            sent_milliseconds_ago: None,
            password_version: None,
            level,
            hits,
            last_hit_milliseconds_ago: None,
            code: 49,
            diagnostic: String::new(),
        }
    }

    fn view(entries: &[ViewEntry]) -> View {
        View { entries: entries.to_vec(), ..View::default() }
    }

    fn explain(views: &[View]) -> Explanation {
        let views: Vec<_> = views.iter().enumerate().map(|(at, view)| (format!("corp-{at}"), view.clone())).collect();
        merged("cn=a", 1, &Answers { views, missing: vec!["corp-9".to_owned()] }, Tick(0), NextTry::by_ttl)
    }

    #[test]
    fn the_members_copies_of_a_failure_merge_into_one_entry_and_cache_hits_are_summed() {
        let explained = explain(&[
            view(&[entry(1, 50_000, 2, 7), entry(2, 9_000, 0, 0)]),
            View { known_good: true, ..view(&[entry(3, 0, 1, 1), entry(1, 40_000, 1, 5)]) },
            view(&[]),
        ]);
        let shown: Vec<_> = explained
            .entries
            .iter()
            .map(|entry| (entry.age_seconds, entry.remaining_seconds, entry.failures, entry.hits, entry.would_answer))
            .collect();
        assert_eq!(shown, [(50, 50, 2, 12, true), (91, 9, 1, 0, true), (100, 0, 1, 1, false)]);
        let of = |node: usize| -> Vec<_> {
            let entries = explained.nodes[node].entries.iter();
            entries.map(|entry| (entry.entry, entry.remaining_seconds, entry.failures, entry.hits)).collect()
        };
        assert_eq!(of(0), [(0, 50, 2, 7), (1, 9, 1, 0)]);
        assert_eq!(of(1), [(2, 0, 1, 1), (0, 40, 1, 5)]);
        assert_eq!(of(2), []);
        assert!(explained.known_good && !explained.in_flight && !explained.truncated);
        assert_eq!(explained.answered, ["corp-0", "corp-1", "corp-2"]);
        assert_eq!(explained.missing, ["corp-9"]);
    }

    #[test]
    fn a_members_list_of_cached_failures_fits_into_a_reply_and_the_merged_list_is_limited() {
        let many = |from: u16| -> Vec<_> {
            let numbers = (from..).take(MAX_ENTRIES);
            let with = |number: u16| {
                let mut digest = [0; 16];
                digest[..2].copy_from_slice(&number.to_be_bytes());
                ViewEntry { digest: Hex(digest), diagnostic: "å".repeat(2000), ..entry(0, 1000, 1, 1) }
            };
            numbers.map(with).collect()
        };
        let bounded = view(&many(0)).bounded();
        assert!(bounded.truncated && bounded.entries.len() > 100, "{}", bounded.entries.len());
        assert_eq!(bounded.entries[0].diagnostic.len(), MAX_DIAGNOSTIC_BYTES);
        assert!(query::encoded(&bounded).len() < query::LIST_BYTES + 200);
        let explained = explain(&[view(&many(0)), view(&many(500))]);
        assert_eq!((explained.entries.len(), explained.truncated), (MAX_ENTRIES, true));
        assert!(explained.nodes.iter().flat_map(|node| &node.entries).all(|entry| entry.entry < MAX_ENTRIES));
        assert_eq!(explained.nodes[1].entries.len(), MAX_ENTRIES - 500);
    }

    #[test]
    fn the_api_never_shows_a_password_hash() {
        let explained = explain(&[view(&[entry(0xAB, 1000, 1, 1)])]);
        assert!(!serde_json::to_string(&explained).unwrap().contains("abab"));
    }
}
