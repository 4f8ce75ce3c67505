//! The members that a cluster with static discovery has met, and which of them are absent. Does no I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use bindproxy_help_desk::api::{MissingMember, MissingReason};
use serde::{Deserialize, Serialize};

/// More than the largest cluster, so that removed members fit too.
const MAX_MEMBERS: usize = 256;

/// What has answered at an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// A member has answered, with this node name. It may be this member itself.
    Member(String),
    Failed(MissingReason),
}

/// What discovery and dialing have shown.
#[derive(Debug, Default)]
pub struct Sightings {
    /// The entries of `cluster.discovery.static`, with their addresses. `None` until an entry has been looked up.
    pub listed: BTreeMap<String, Option<BTreeSet<SocketAddr>>>,
    /// What has answered at each address. An address is absent until the first attempt to dial it has ended.
    pub answers: BTreeMap<SocketAddr, Answer>,
}

/// The known members by node name, including this member. A member that was removed before it was ever met is stored
/// under its entry in `cluster.discovery.static`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct KnownMembers(BTreeMap<String, Known>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Known {
    address: Option<SocketAddr>,
    /// The entries of `cluster.discovery.static` that have led to this member.
    listed_as: BTreeSet<String>,
    /// Counts `cluster remove` and `--undo`, so that the later one wins. It is odd while the member is removed.
    removals: u32,
}

impl Known {
    fn is_removed(&self) -> bool {
        self.removals % 2 == 1
    }
}

impl Sightings {
    fn answers_at(&self, entry: &str) -> impl Iterator<Item = &Answer> {
        self.listed.get(entry).into_iter().flatten().flatten().filter_map(|address| self.answers.get(address))
    }

    /// Returns true if this entry of `cluster.discovery.static` leads to the named member. A matching hostname is
    /// enough, because a member behind NAT may be unable to reach its own entry.
    fn leads_to(&self, entry: &str, name: &str) -> bool {
        let host = entry.rsplit_once(':').map_or(entry, |(host, _)| host);
        let has_name = [host, host.split('.').next().unwrap_or(host)].iter().any(|it| it.eq_ignore_ascii_case(name));
        let mut members = self.answers_at(entry).filter(|answer| matches!(answer, Answer::Member(_))).peekable();
        if members.peek().is_none() {
            return has_name;
        }
        members.any(|answer| matches!(answer, Answer::Member(found) if found == name))
    }

    fn resolves_to(&self, entry: &str, address: SocketAddr) -> bool {
        self.listed.get(entry).and_then(Option::as_ref).is_some_and(|found| found.contains(&address))
    }

    /// Returns the most informative reason why no member is reachable at these addresses.
    fn reason<'a>(&self, address: Option<SocketAddr>, entries: impl Iterator<Item = &'a String>) -> MissingReason {
        let mut answers: Vec<&Answer> = address.and_then(|address| self.answers.get(&address)).into_iter().collect();
        let (mut reasons, mut is_dialed) = (Vec::new(), address.is_some());
        for entry in entries {
            is_dialed |= self.listed.contains_key(entry);
            answers.extend(self.answers_at(entry));
            if self.listed.get(entry).is_some_and(|found| found.as_ref().is_some_and(BTreeSet::is_empty)) {
                reasons.push(MissingReason::Unresolved);
            }
        }
        reasons.extend(answers.into_iter().filter_map(|answer| match answer {
            Answer::Failed(reason) => Some(*reason),
            Answer::Member(_) => None,
        }));
        let unknown = if is_dialed { MissingReason::Unknown } else { MissingReason::Unreachable };
        reasons.into_iter().min().unwrap_or(unknown)
    }
}

impl KnownMembers {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Merges what another member knows. An address that this member has found is kept, because addresses may be
    /// translated. Only the other members know at which address they reach this member.
    pub(super) fn merge(&mut self, other: Self, own_name: &str) {
        for (name, Known { address, listed_as, removals }) in other.0 {
            let Some(known) = self.entry(&name) else { continue };
            known.address = if name == own_name { address.or(known.address) } else { known.address.or(address) };
            known.listed_as.extend(listed_as.into_iter().take(MAX_MEMBERS.saturating_sub(known.listed_as.len())));
            known.removals = known.removals.max(removals);
        }
    }

    fn entry(&mut self, name: &str) -> Option<&mut Known> {
        (self.0.len() < MAX_MEMBERS || self.0.contains_key(name)).then(|| self.0.entry(name.to_owned()).or_default())
    }

    /// Remembers the members that are `present`, and forgets those whose place they have taken. A container gets a new
    /// hostname whenever it is recreated, and each former name would otherwise be missing.
    pub(super) fn meet(&mut self, present: &BTreeSet<&str>, own_name: &str, sightings: &Sightings) {
        let (mut addresses, mut entries) = (BTreeSet::new(), BTreeSet::new());
        for name in present {
            let Some(known) = self.entry(name) else { continue };
            let is_its = |answer: &Answer| matches!(answer, Answer::Member(found) if found == name);
            let mut found: Vec<_> = sightings.answers.iter().filter(|(_, it)| is_its(it)).map(|(at, _)| *at).collect();
            // On Debian, a host's own name resolves to 127.0.1.1, where every other host would reach itself.
            found.retain(|address| *name != own_name || !address.ip().is_loopback());
            if known.address.is_none_or(|address| !found.contains(&address)) {
                known.address = found.first().copied().or(known.address);
            }
            let leading_here = || sightings.listed.keys().filter(|entry| sightings.leads_to(entry, name));
            known.listed_as.extend(leading_here().cloned());
            addresses.extend(found);
            // An entry of `cluster.discovery.static` with several addresses stands for several members. If all of them
            // are present, any other member that it once led to has been replaced or scaled away.
            let is_present = |answer: &Answer| matches!(answer, Answer::Member(it) if present.contains(it.as_str()));
            let is_complete = |entry: &&String| sightings.answers_at(entry).all(is_present);
            entries.extend(leading_here().filter(is_complete).cloned());
        }
        self.0.retain(|name, known| {
            // A host that hangs has no answer while it is being dialed, but the entry still resolves to it. If it were
            // forgotten, `flush` would succeed without it.
            let has_dropped_it = |entry: &String| known.address.is_none_or(|it| !sightings.resolves_to(entry, it));
            let is_replaced = known.address.is_some_and(|it| addresses.contains(&it))
                || known.listed_as.intersection(&entries).any(has_dropped_it);
            present.contains(name.as_str()) || known.is_removed() || !is_replaced
        });
    }

    /// Returns the listed and remembered members that are not `present`.
    pub(super) fn absent(&self, present: &BTreeSet<&str>, sightings: &Sightings) -> Vec<MissingMember> {
        let remembered = self.0.iter().filter(|(name, known)| !known.is_removed() && !present.contains(name.as_str()));
        let mut absent: Vec<MissingMember> = remembered
            .map(|(name, known)| MissingMember {
                name: name.clone(),
                address: known.address.map(|address| address.to_string()),
                reason: sightings.reason(known.address, known.listed_as.iter()),
            })
            .collect();
        for entry in sightings.listed.keys() {
            let is_known = self.0.values().any(|known| known.listed_as.contains(entry));
            if !is_known && !present.iter().any(|name| sightings.leads_to(entry, name)) {
                let reason = sightings.reason(None, [entry].into_iter());
                absent.push(MissingMember { name: entry.clone(), address: None, reason });
            }
        }
        absent
    }

    pub(super) fn is_removed(&self, name: &str) -> bool {
        self.0.get(name).is_some_and(Known::is_removed)
    }

    /// Returns the node name for what an administrator has written: that name, or a listed host with or without its port.
    pub(super) fn find(&self, text: &str, sightings: &Sightings) -> Option<String> {
        if self.0.contains_key(text) {
            return Some(text.to_owned());
        }
        let is_meant = |entry: &&String| *entry == text || entry.rsplit_once(':').is_some_and(|(host, _)| host == text);
        let [entry] = sightings.listed.keys().filter(is_meant).collect::<Vec<_>>()[..] else { return None };
        let owner =
            self.0.iter().filter(|(_, known)| known.listed_as.contains(entry)).min_by_key(|it| it.1.is_removed());
        Some(owner.map_or(entry, |(name, _)| name).clone())
    }

    /// Marks a member as removed or not. Returns the change to send to the other members.
    pub(super) fn set_removed(&mut self, name: &str, is_removed: bool, sightings: &Sightings) -> Self {
        let known = self.0.entry(name.to_owned()).or_default();
        known.listed_as.extend(sightings.listed.keys().filter(|entry| *entry == name).cloned());
        known.removals = known.removals.saturating_add(u32::from(known.is_removed() != is_removed));
        Self([(name.to_owned(), known.clone())].into())
    }

    /// Returns the addresses of the other members that have not been removed.
    pub(super) fn addresses(&self, own_name: &str) -> BTreeSet<SocketAddr> {
        let others = self.0.iter().filter(|(name, known)| *name != own_name && !known.is_removed());
        others.filter_map(|(_, known)| known.address).collect()
    }

    /// Returns true if this entry of `cluster.discovery.static` has led only to members that were removed.
    pub(super) fn is_obsolete(&self, entry: &str) -> bool {
        let mut members = self.0.values().filter(|known| known.listed_as.contains(entry)).peekable();
        members.peek().is_some() && members.all(Known::is_removed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(host: u8) -> SocketAddr {
        ([192, 0, 2, host], 7946).into()
    }

    /// The hosts 1 and 2 are listed. An empty name stands for a host that does not answer.
    fn seeing(names: &[&str]) -> Sightings {
        let answer = |name: &&str| match *name {
            "" => Answer::Failed(MissingReason::Unreachable),
            name => Answer::Member(name.to_owned()),
        };
        Sightings {
            listed: [1, 2].map(|host| (format!("host{host}.example:7946"), Some([address(host)].into()))).into(),
            answers: (1..).map(address).zip(names.iter().map(answer)).collect(),
        }
    }

    fn absent_after(known: &mut KnownMembers, names: &[&str]) -> Vec<String> {
        let present = names.iter().copied().filter(|name| !name.is_empty()).collect();
        known.meet(&present, "a", &seeing(names));
        known.absent(&present, &seeing(names)).into_iter().map(|member| member.name).collect()
    }

    #[test]
    fn a_missing_member_is_reported_by_its_configured_address_until_its_node_name_is_known() {
        let mut known = KnownMembers::default();
        assert_eq!(absent_after(&mut known, &["a", ""]), ["host2.example:7946"]);
        assert!(absent_after(&mut known, &["a", "b", "c"]).is_empty());
        assert_eq!(absent_after(&mut known, &["a", "", ""]), ["b", "c"]);
        assert_eq!(known.addresses("a"), [address(2), address(3)].into());
    }

    #[test]
    fn a_new_node_name_at_the_same_address_replaces_the_former_one() {
        let mut known = KnownMembers::default();
        absent_after(&mut known, &["a", "b", "c"]);
        assert!(absent_after(&mut known, &["a", "new b", "new c"]).is_empty());
    }

    #[test]
    fn a_member_behind_a_shared_dns_name_is_missing_only_while_the_name_still_has_its_address() {
        let mut known = KnownMembers::default();
        let mut absent_with = |hosts: &[u8], names: &[&str]| {
            let listed = [("all.example:7946".to_owned(), Some(hosts.iter().copied().map(address).collect()))].into();
            let sightings = Sightings { listed, ..seeing(names) };
            let present = names.iter().copied().filter(|name| !name.is_empty()).collect();
            known.meet(&present, "a", &sightings);
            known.absent(&present, &sightings).into_iter().map(|member| member.name).collect::<Vec<_>>()
        };
        assert!(absent_with(&[1, 2, 3], &["a", "b", "c"]).is_empty());
        assert_eq!(absent_with(&[1, 2, 3], &["a", "b", ""]), ["c"]);
        assert!(absent_with(&[1, 2, 4], &["a", "b", "", "new c"]).is_empty());
    }

    #[test]
    fn a_member_behind_a_shared_dns_name_is_remembered_until_the_name_and_its_addresses_have_answered() {
        let with = |addresses, names: &[&str]| Sightings {
            listed: [("all.example:7946".to_owned(), addresses)].into(),
            ..seeing(names)
        };
        let all = || Some([1, 2, 3].map(address).into());
        let mut known = KnownMembers::default();
        known.meet(&["a", "b", "c"].into(), "a", &with(all(), &["a", "b", "c"]));
        for sightings in [Sightings::default(), with(None, &[]), with(Some([].into()), &[]), with(all(), &["a"])] {
            known.meet(&["a"].into(), "a", &sightings);
            assert_eq!(known.addresses("a"), [address(2), address(3)].into(), "{sightings:?}");
        }
    }

    #[test]
    fn a_member_that_cannot_reach_its_own_listed_address_does_not_report_itself_as_missing() {
        let (mut known, mut of_other) = (KnownMembers::default(), KnownMembers::default());
        let (present, sightings) = (["a", "b"].into(), seeing(&["", "b"]));
        assert!(known.absent(&["host1", "b"].into(), &sightings).is_empty());
        absent_after(&mut of_other, &["a", "b"]);
        known.merge(of_other, "a");
        assert!(known.absent(&present, &sightings).is_empty());
    }

    #[test]
    fn a_member_shares_the_address_at_which_others_reach_it_and_not_its_loopback_address() {
        let (mut known, mut of_other) = (KnownMembers::default(), KnownMembers::default());
        let mut sightings = seeing(&["", "b"]);
        sightings.answers.insert(([127, 0, 1, 1], 7946).into(), Answer::Member("a".to_owned()));
        known.meet(&["a", "b"].into(), "a", &sightings);
        assert_eq!(known.addresses("b"), [].into());
        of_other.meet(&["a", "b"].into(), "b", &seeing(&["a", "b"]));
        known.merge(of_other, "a");
        known.meet(&["a", "b"].into(), "a", &sightings);
        assert_eq!(known.addresses("b"), [address(1)].into());
    }

    #[test]
    fn merging_an_older_member_list_reverts_neither_the_removal_of_a_member_nor_its_reinstatement() {
        let mut known = KnownMembers::default();
        absent_after(&mut known, &["a", "b"]);
        let (backup, sightings) = (known.clone(), seeing(&["a", ""]));
        assert_eq!(known.find("host2.example", &sightings).as_deref(), Some("b"));
        let removal = known.set_removed("b", true, &sightings);
        known.merge(backup, "a");
        assert!(absent_after(&mut known, &["a", ""]).is_empty() && known.is_obsolete("host2.example:7946"));
        known.set_removed("b", false, &sightings);
        known.merge(removal, "a");
        assert_eq!(absent_after(&mut known, &["a", ""]), ["b"]);
    }
}
