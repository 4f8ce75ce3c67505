//! Merges the members' rankings of devices that keep sending wrong passwords.
//!
//! A member that does not list a pair of name and source may still have rejected up to `unlisted` binds of that pair.
//! The merge allows for this, so the total keeps the error bound of [`bindproxy_core::stats::offenders`].
//!
//! The members count by address, because audit events need that, and the addresses of one application are joined here.
//! An application's total can be too low, because a full table may have evicted an unknown number of its pods.

use std::collections::HashMap;

use bindproxy_core::cluster::wire::MAX_QUERY_BYTES;
use bindproxy_core::stats::offenders::MAX_NAME;
use bindproxy_core::stats::{ACTIVE_FOR, PasswordCounter, Ranking, Tally};
use bindproxy_core::store::{ApplicationId, NameKey, ShortHash};
use bindproxy_core::time::Tick;
use bindproxy_help_desk::api::{Offender, Offenders, SourceKey};
use bindproxy_terminal::Escaped;
use serde::{Deserialize, Serialize};

use super::blocked::Blocked;
use super::query::{self, Hex, milliseconds};
use crate::gate::{Age, Extent};
use crate::worker::applications::Applications;

/// The maximum number of (name, source) pairs that a member sends, and that the API shows.
pub(super) const MAX_PAIRS: usize = 1000;
/// A (name, source) pair with at most this many failures counts as typos, so a device list without it is still
/// complete.
pub(super) const TYPING_ERRORS: u64 = 2;

/// One member's ranking of the devices that send incorrect passwords.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct View {
    pairs: Vec<Pair>,
    unlisted: u64,
    truncated: bool,
    /// Set if `pairs` has all requested (name, source) pairs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) complete: Option<Complete>,
    /// The requested accounts, with the short hash of each name under which a client has tried them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) aliases: Vec<(Hex, u32)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) blocked: Vec<Blocked>,
    /// The highest failure count of any omitted (name, source) pair, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) most_left_out: Option<u64>,
    /// The last time at which a member left the cluster and its table of devices was lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) gap: Option<Age>,
    /// The start time of the earliest member whose devices this member has inherited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) began: Option<Age>,
    /// True if the member's counts have survived a restart, but its table of devices has not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_restarted: bool,
}

/// The period for which a member's device table is complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Complete {
    /// The time since the member started, or since the latest bind that was evicted from its table of devices.
    pub(super) for_milliseconds: u64,
    /// True if a SASL login has failed, whose name the proxy does not see.
    pub(super) has_nameless: bool,
    /// How far back the statistics reach, including those that the member has inherited from other members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) extent: Option<Extent>,
}

impl Complete {
    /// Records that a bind from `age` milliseconds ago is missing.
    pub(super) fn note_gap(&mut self, age: u64) {
        self.for_milliseconds = self.for_milliseconds.min(age);
        if let Some(extent) = &mut self.extent {
            extent.note_gap(Age(age));
        }
    }
}

/// A pair of name and source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Pair {
    key: Hex,
    /// The bind name, cut to [`MAX_NAME`] octets, with U+FFFD for octets that are not UTF-8. `None` while the name is
    /// hidden.
    name: Option<String>,
    source: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    application: Option<ApplicationId>,
    listener: String,
    /// All failures, including the forwarded ones.
    suppressed: u64,
    forwarded: u64,
    #[serde(rename = "passwordBits")]
    passwords: PasswordCounter,
    #[serde(rename = "heldBack")]
    throttled: u64,
    #[serde(rename = "barred")]
    locked_or_disabled: u64,
    /// The bitmap of the passwords that the directory has found incorrect. `None` if it equals `passwords`.
    #[serde(default, rename = "wrongPasswordBits", skip_serializing_if = "Option::is_none")]
    wrong_passwords: Option<PasswordCounter>,
    overcount: u64,
    first_seen_milliseconds_ago: u64,
    last_seen_milliseconds_ago: u64,
}

impl View {
    pub(super) fn of(ranking: &Ranking, now: Tick) -> Self {
        let Ranking { pairs, unlisted, truncated, most_left_out, forgotten_until: _ } = ranking;
        let pairs = pairs.iter().map(|offender| Pair {
            key: Hex(offender.key.0),
            name: offender.shown_name().map(|name| String::from_utf8_lossy(name).into_owned()),
            source: offender.source.to_string(),
            application: offender.source.application(),
            listener: offender.listener.to_string(),
            suppressed: offender.failures,
            forwarded: offender.tally.forwarded,
            passwords: offender.tally.passwords,
            throttled: offender.tally.throttled,
            locked_or_disabled: offender.tally.locked_or_disabled,
            wrong_passwords: Some(offender.tally.wrong_passwords).filter(|wrong| *wrong != offender.tally.passwords),
            overcount: offender.overcount,
            first_seen_milliseconds_ago: milliseconds(now.since(offender.first_seen)),
            last_seen_milliseconds_ago: milliseconds(now.since(offender.last_seen)),
        });
        Self {
            pairs: pairs.collect(),
            unlisted: *unlisted,
            truncated: *truncated,
            most_left_out: Some(*most_left_out),
            ..Self::default()
        }
    }

    pub(super) fn lacks_active_pairs(&self) -> bool {
        self.unlisted > 0
    }

    /// Shortens the ranking to fit into a reply to another member.
    pub(super) fn bounded(mut self) -> Self {
        let fitting = query::fitting_beside(&self.pairs, query::encoded(&self.blocked).len());
        for cut in self.pairs.drain(fitting..) {
            if cut.last_seen_milliseconds_ago <= milliseconds(ACTIVE_FOR) {
                self.unlisted = self.unlisted.max(cut.suppressed);
            }
            self.truncated = true;
            self.most_left_out = self.most_left_out.map(|most| most.max(cut.suppressed));
            self.complete = None;
        }
        // These lists share the space in the reply that the (name, source) pairs leave.
        if query::encoded(&self).len() > MAX_QUERY_BYTES {
            (self.complete, self.aliases) = (None, Vec::new());
        }
        self
    }
}

impl Pair {
    fn tally(&self) -> Tally {
        let &Self { forwarded, locked_or_disabled, throttled, passwords, wrong_passwords, .. } = self;
        Tally {
            forwarded,
            locked_or_disabled,
            throttled,
            passwords,
            wrong_passwords: wrong_passwords.unwrap_or(passwords),
        }
    }

    /// Returns the key under which the members' counts are added up. `key_of` makes it independent of the sender's
    /// hashing key, but needs the exact name.
    fn common_key(&self, key_of: impl Fn(&[u8]) -> NameKey) -> NameKey {
        match &self.name {
            Some(name) if name.len() < MAX_NAME && !name.contains(char::REPLACEMENT_CHARACTER) => {
                key_of(name.as_bytes())
            }
            Some(_) | None => NameKey(self.key.0),
        }
    }
}

/// Drops a source's earlier failures if it was silent for a day and then came back with other passwords.
///
/// Each member's table of devices drops its own outdated failures. But Alice's typo reaches only one member, through
/// one pod. The other members would add to it the old failures of her phone, which has since been fixed.
pub(super) fn drop_outdated(views: &mut [(String, View)]) {
    let row = |pair: &Pair| (pair.key, pair.application, pair.application.is_none().then(|| pair.source.clone()));
    let mut pairs: Vec<&Pair> = views.iter().flat_map(|(_, view)| &view.pairs).collect();
    pairs.sort_by_key(|pair| pair.last_seen_milliseconds_ago);
    // For each row of the merged list, the age of the first bind that is not outdated, and the passwords sent since
    // then.
    let mut present = HashMap::new();
    for pair in pairs {
        let first = pair.first_seen_milliseconds_ago.max(pair.last_seen_milliseconds_ago);
        let (since, passwords) = present.entry(row(pair)).or_insert((first, pair.passwords));
        let pause = pair.last_seen_milliseconds_ago.saturating_sub(*since);
        if pause <= milliseconds(ACTIVE_FOR) || passwords.overlaps(pair.passwords) {
            (*since, *passwords) = (first.max(*since), passwords.and(pair.passwords));
        }
    }
    let is_outdated =
        |pair: &mut Pair| present.get(&row(pair)).is_some_and(|(since, _)| pair.last_seen_milliseconds_ago > *since);
    for (_, view) in views {
        let dropped = view.pairs.extract_if(.., is_outdated).map(|pair| pair.last_seen_milliseconds_ago).min();
        if let Some((complete, dropped)) = view.complete.as_mut().zip(dropped) {
            complete.note_gap(dropped);
        }
    }
}

/// Merges the rankings of the members that answered, given by node name. `key_of` hashes a name with this member's key,
/// so that rankings under different keys match. Pairs whose application is no longer in `applications` are grouped by
/// address.
pub(super) fn merged(
    views: &[(String, View)],
    missing: Vec<String>,
    key_of: impl Fn(&[u8]) -> NameKey,
    applications: &Applications,
) -> Offenders {
    let mut sums: HashMap<(NameKey, SourceKey<'_>), Sum<'_>> = HashMap::new();
    let mut unlisted = 0_u64;
    let mut truncated = false;
    let mut lacks_only_typing_errors = true;
    for (at, (_, view)) in views.iter().enumerate() {
        unlisted = unlisted.saturating_add(view.unlisted);
        truncated |= view.truncated;
        lacks_only_typing_errors &= !view.truncated || view.most_left_out.is_some_and(|most| most <= TYPING_ERRORS);
        for pair in &view.pairs {
            let key = pair.common_key(&key_of);
            let source = SourceKey::new(applications.name(pair.application), &pair.source);
            sums.entry((key, source)).or_insert_with(|| Sum::empty(pair)).add(at, view, pair);
        }
    }
    let mut offenders: Vec<Offender> =
        sums.into_iter().map(|((key, source), sum)| sum.offender(key, source, unlisted, views)).collect();
    for blocked in views.iter().flat_map(|(_, view)| &view.blocked) {
        blocked.add_to(&mut offenders, applications);
    }
    rank(&mut offenders);
    let answered = views.iter().map(|(node, _)| node.clone()).collect();
    Offenders { offenders, truncated, lacks_only_typing_errors, counted_since: None, answered, missing }
}

/// Sorts devices as [`Ranking::top`] does.
pub(super) fn rank(devices: &mut [Offender]) {
    // Name and source only give equal entries a stable order.
    devices.sort_by(|a, b| {
        (a.rank(), &a.name, &a.source, &a.source_name).cmp(&(b.rank(), &b.name, &b.source, &b.source_name))
    });
}

/// The sums of one (name, source) pair over all members.
struct Sum<'a> {
    name: Option<&'a str>,
    /// Of the members' entries for this name and source, the one with the latest bind.
    latest: &'a Pair,
    failures: u64,
    tally: Tally,
    overcount: u64,
    first_milliseconds: u64,
    last_milliseconds: u64,
    /// The sum of `unlisted` (the bound for pairs that a member omits) over the members that do list this pair. Their
    /// counts are known, so their bounds must not be added to the error.
    unlisted: u64,
    nodes: Vec<usize>,
}

impl<'a> Sum<'a> {
    fn empty(pair: &'a Pair) -> Self {
        Self {
            name: None,
            latest: pair,
            failures: 0,
            tally: Tally::default(),
            overcount: 0,
            first_milliseconds: 0,
            last_milliseconds: u64::MAX,
            unlisted: 0,
            nodes: Vec::new(),
        }
    }

    fn add(&mut self, node: usize, view: &View, pair: &'a Pair) {
        self.name = self.name.or(pair.name.as_deref());
        if pair.last_seen_milliseconds_ago < self.last_milliseconds {
            self.latest = pair;
        }
        self.failures = self.failures.saturating_add(pair.suppressed);
        self.tally.add(pair.tally());
        self.overcount = self.overcount.saturating_add(pair.overcount);
        self.first_milliseconds = self.first_milliseconds.max(pair.first_seen_milliseconds_ago);
        self.last_milliseconds = self.last_milliseconds.min(pair.last_seen_milliseconds_ago);
        // A member may list the same row several times: once for each pod of an application, and after a key rotation
        // once for each hashing key.
        if self.nodes.last() != Some(&node) {
            self.nodes.push(node);
            self.unlisted = self.unlisted.saturating_add(view.unlisted);
        }
    }

    fn offender(self, key: NameKey, source: SourceKey<'_>, unlisted: u64, views: &[(String, View)]) -> Offender {
        let short = ShortHash(key.short()).to_string();
        let elsewhere = unlisted.saturating_sub(self.unlisted);
        let Tally { forwarded, locked_or_disabled, throttled, passwords, wrong_passwords } = self.tally;
        let binds = self.failures.saturating_sub(self.overcount);
        let passwords = passwords.number(binds);
        let application = match source {
            SourceKey::Application(name) => Some(name.to_owned()),
            SourceKey::Address(_) => None,
        };
        let offender = Offender {
            // Shows the name even if the log does not: users of the report have the admin token and must find the
            // device.
            name: self.name.map_or_else(|| short.clone(), |name| Escaped(name.as_bytes()).to_string()),
            person: None,
            short_hash: short,
            source: self.latest.source.clone(),
            is_application: application.is_some(),
            source_name: application,
            hint: None,
            listener: self.latest.listener.clone(),
            suppressed: self.failures.saturating_add(elsewhere).saturating_sub(forwarded),
            throttled,
            blocked: 0,
            uncounted: 0,
            forwarded,
            locked_or_disabled,
            passwords,
            unchecked_passwords: passwords.saturating_sub(wrong_passwords.number(binds)),
            password_bits: self.tally.passwords,
            wrong_password_bits: wrong_passwords,
            is_in_shadow: false,
            is_cleared: false,
            only_throttled: false,
            caused_lock: false,
            overcount: self.overcount.saturating_add(elsewhere),
            first_seen_seconds_ago: self.first_milliseconds / 1000,
            last_seen_seconds_ago: self.last_milliseconds / 1000,
            last_seen_milliseconds_ago: self.last_milliseconds,
            nodes: self.nodes.iter().filter_map(|&at| views.get(at)).map(|(node, _)| node.clone()).collect(),
        };
        let only_throttled = throttled >= offender.certainly_suppressed().max(1) && !offender.repeats();
        Offender { only_throttled, ..offender }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};
    use std::sync::Arc;

    use bindproxy_core::stats;
    use bindproxy_core::stats::{Device, Failed};
    use bindproxy_core::store::{HashKey, Keys, Source};
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn send(sketch: &mut stats::Offenders, key: NameKey, name: &[u8], host: u32, now: u64) {
        let device = Device { key, name, source: source(host), listener: &Arc::from("ldap") };
        sketch.record(&device, Failed::Here(PasswordCounter::default()), || true, Tick(now));
    }

    fn keys(octet: u8) -> Keys {
        Keys::new(&HashKey::from_bytes([octet; 32]), None, true)
    }

    fn name(number: u32) -> String {
        format!("cn=user {number},dc=example")
    }

    fn source(host: u32) -> Source {
        Source::from(IpAddr::V4(Ipv4Addr::from_bits(0x0A00_0000 + host)))
    }

    fn record(sketch: &mut stats::Offenders, keys: &Keys, name: &str, host: u32, now: u64) {
        let key = keys.name_keys(name.as_bytes()).current;
        send(sketch, key, name.as_bytes(), host, now);
    }

    fn view(sketch: &stats::Offenders) -> View {
        View::of(&sketch.list(|_| true, Tick(0)).top(MAX_PAIRS, Tick(0)), Tick(60_000))
    }

    /// Returns the ranking as another member receives it.
    fn travelled(view: View) -> View {
        query::decoded(&query::encoded(&view.bounded())).expect("a reply")
    }

    fn whole(views: &[(&str, View)], keys: &Keys) -> Offenders {
        let views: Vec<_> = views.iter().map(|(node, view)| ((*node).to_owned(), view.clone())).collect();
        merged(&views, Vec::new(), |name| keys.name_keys(name).current, &Applications::default())
    }

    #[test]
    fn the_members_counts_for_the_same_name_and_source_are_summed() {
        let keys = keys(1);
        let [mut one, mut two] = [(); 2].map(|()| stats::Offenders::new(10));
        (0..5).for_each(|now| record(&mut one, &keys, &name(1), 1, now * 1000));
        record(&mut two, &keys, "CN=User 1, DC=example", 1, 50_000);
        (0..9).for_each(|now| record(&mut two, &keys, &name(2), 2, now * 1000));
        let whole = whole(&[("corp-0", view(&one)), ("corp-1", travelled(view(&two)))], &keys);
        let shown: Vec<_> = whole
            .offenders
            .iter()
            .map(|o| {
                (&*o.name, &*o.source, o.suppressed, o.overcount, o.first_seen_seconds_ago, o.last_seen_seconds_ago)
            })
            .collect();
        assert_eq!(shown, [(&*name(2), "10.0.0.2", 9, 0, 60, 52), (&*name(1), "10.0.0.1", 6, 0, 60, 10)]);
        assert_eq!(whole.offenders[0].nodes, ["corp-1"]);
        assert_eq!(whole.offenders[1].nodes, ["corp-0", "corp-1"]);
        assert_eq!(whole.answered, ["corp-0", "corp-1"]);
        assert!(!whole.truncated);
    }

    #[test]
    fn a_name_hashed_with_different_keys_is_merged_into_one_entry() {
        let [one, other] = [keys(1), keys(2)];
        let [mut at_one, mut at_other] = [(); 2].map(|()| stats::Offenders::new(10));
        record(&mut at_one, &one, &name(1), 1, 0);
        record(&mut at_other, &other, &name(1), 1, 0);
        let whole = whole(&[("one", view(&at_one)), ("other", travelled(view(&at_other)))], &one);
        assert_eq!((whole.offenders.len(), whole.offenders[0].suppressed), (1, 2));
    }

    #[test]
    fn a_name_that_is_not_utf_8_keeps_its_hash_when_rankings_are_merged() {
        let keys = keys(1);
        let mut sketch = stats::Offenders::new(10);
        let names = [&b"cn=M\xfcller"[..], b"cn=M\xf6ller"].map(|name| (name, keys.name_keys(name).current));
        for (name, key) in names {
            send(&mut sketch, key, name, 1, 0);
        }
        let whole = whole(&[("one", view(&sketch)), ("two", travelled(view(&sketch)))], &keys);
        for (_, key) in names {
            let short = ShortHash(key.short()).to_string();
            let shown = whole.offenders.iter().find(|offender| offender.short_hash == short).unwrap();
            assert_eq!((&*shown.name, shown.suppressed), ("cn=M\u{fffd}ller", 2));
        }
    }

    #[test]
    fn throttled_binds_at_another_member_do_not_count_as_wrong_passwords() {
        let (keys, mut sketch) = (keys(1), stats::Offenders::new(10));
        let key = keys.name_keys(b"alice").current;
        let device = Device { key, name: b"alice", source: source(1), listener: &Arc::from("ldap") };
        let throttled = Failed::Throttled(PasswordCounter::one(&bindproxy_core::store::Digest([7; 16])));
        (0..3).for_each(|now| sketch.record(&device, throttled, || true, Tick(now)));
        let shown = whole(&[("other", travelled(view(&sketch)))], &keys).offenders.remove(0);
        assert_eq!((shown.suppressed, shown.throttled, shown.passwords), (3, 3, 1));
        assert!(shown.only_throttled && !shown.has_old_password());
    }

    #[test]
    fn a_members_device_ranking_fits_into_a_reply_and_says_what_was_omitted() {
        let keys = keys(1);
        let mut sketch = stats::Offenders::new(2000);
        for number in 0..1500 {
            let long = format!("{}{number}", "x".repeat(600));
            let times = if number < 50 { 3 } else { 1 };
            (0..times).for_each(|now| record(&mut sketch, &keys, &long, number, now));
        }
        let reply = view(&sketch).bounded();
        assert!(reply.truncated && reply.unlisted == 1 && reply.pairs.len() > 100, "{}", reply.pairs.len());
        let length = query::encoded(&reply).len();
        assert!(length < query::LIST_BYTES + 200, "{length}");
        assert!(reply.pairs.iter().all(|pair| pair.name.as_ref().is_some_and(|name| name.len() == MAX_NAME)));
    }

    proptest! {
        /// The error bound that [`bindproxy_core::stats::offenders`] guarantees for one member's table also holds for
        /// the merged list, even if each member shortened its ranking.
        #[test]
        fn merged_counts_are_correct_to_within_the_stated_error(
            streams in vec((1_usize..10, 1_usize..12, vec((0_u32..16, 0_u32..3), 0..200)), 1..4),
        ) {
            let keys = keys(1);
            let mut truth: HashMap<(String, String), u64> = HashMap::new();
            let mut views = Vec::new();
            for (capacity, told, stream) in &streams {
                let mut sketch = stats::Offenders::new(*capacity);
                for (number, host) in stream {
                    let name = name(number * number / 16);
                    record(&mut sketch, &keys, &name, *host, 0);
                    *truth.entry((name, source(*host).to_string())).or_default() += 1;
                }
                let told = View::of(&sketch.list(|_| true, Tick(0)).top(*told, Tick(0)), Tick(0));
                views.push((views.len().to_string(), travelled(told)));
            }
            let whole = merged(&views, Vec::new(), |name| keys.name_keys(name).current, &Applications::default());
            let unlisted: u64 = views.iter().map(|(_, view)| view.unlisted).sum();
            for ((name, source), &times) in &truth {
                match whole.offenders.iter().find(|seen| (&seen.name, &seen.source) == (name, source)) {
                    Some(seen) => {
                        prop_assert!(seen.suppressed - seen.overcount <= times && times <= seen.suppressed);
                    }
                    None => prop_assert!(times <= unlisted),
                }
            }
        }
    }
}
