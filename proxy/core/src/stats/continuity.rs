//! Tracks since when the statistics of a cluster are complete.
//!
//! The statistics begin with the earliest member whose statistics any member still has. They have a gap up to the
//! moment when a member left without handing over its own, as in a crash. Times are milliseconds since 1970, by this
//! member's clock.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use crate::cluster::message::NodeId;

/// The maximum number of departed member processes that are tracked by ID. All members of the largest cluster may leave
/// at once.
const MAX_GONE_RUNS: usize = 256;

#[derive(Debug)]
pub struct Continuity {
    began: u64,
    lost_at: Option<u64>,
    /// The processes of other members that are counting binds now, with their node names.
    present: BTreeMap<NodeId, String>,
    /// The member processes that have announced their departure and are still connected.
    leaving: BTreeSet<NodeId>,
    /// The member processes that have disappeared. Their statistics are lost, unless they return after a partition or
    /// finish their handover.
    absent: VecDeque<Absent>,
    handed_over: VecDeque<NodeId>,
    /// The last time that this member asked the others whether the member processes that disappeared have handed over
    /// their statistics.
    asked_at: u64,
}

#[derive(Debug)]
struct Absent {
    run: NodeId,
    /// The node name of the absent member process; `None` once a later process has taken the name.
    name: Option<String>,
    counted_until: u64,
    /// True if this member has had failed binds while the other member's process was absent.
    has_missed_binds: bool,
    /// True if this member lost the connection without a departure message, so the other member's process may have
    /// continued answering binds.
    is_cut_off: bool,
}

/// Whether a returning member was cut off while this member had failed binds. A phone may have tried three times on
/// each side, so that neither side has counted the lockout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Returned {
    HavingMissedBinds,
    NoneThatMissedBinds,
}

/// The state that a leaving member hands over to its successor. The times are ages, because the members' clocks may
/// differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ages {
    began: u64,
    lost: Option<u64>,
    absent: Vec<(NodeId, u64)>,
}

impl Continuity {
    pub fn new(began: u64) -> Self {
        Self {
            began,
            lost_at: None,
            present: BTreeMap::new(),
            leaving: BTreeSet::new(),
            absent: VecDeque::new(),
            handed_over: VecDeque::new(),
            asked_at: 0,
        }
    }

    pub fn began(&self) -> u64 {
        self.began
    }

    /// Returns the end of the latest gap in the cluster's statistics.
    pub fn lost_at(&self) -> Option<u64> {
        self.absent.iter().map(|absent| absent.counted_until).chain(self.lost_at).max()
    }

    /// Returns the number of members that have a part of the statistics, including this one.
    pub fn members(&self) -> usize {
        self.present.len() + 1
    }

    /// Updates the set of connected members: those that have joined, and those that have announced their departure.
    pub fn note_members(&mut self, present: BTreeMap<NodeId, String>, leaving: BTreeSet<NodeId>, now: u64) -> Returned {
        self.leaving = leaving;
        let has_missed = self.absent.iter().any(|absent| absent.has_missed_binds && present.contains_key(&absent.run));
        self.absent.retain(|absent| !present.contains_key(&absent.run));
        for (run, name) in std::mem::replace(&mut self.present, present) {
            let is_cut_off = !self.leaving.contains(&run);
            self.note_absent(Absent { run, name: Some(name), counted_until: now, has_missed_binds: false, is_cut_off });
        }
        // A member that lost its connection has gone on counting binds, perhaps until its successor started.
        for absent in &mut self.absent {
            if absent.name.take_if(|name| self.present.values().any(|other| other == name)).is_some() {
                absent.counted_until = now;
            }
        }
        if has_missed { Returned::HavingMissedBinds } else { Returned::NoneThatMissedBinds }
    }

    pub fn note_untold_binds(&mut self) {
        self.absent.iter_mut().for_each(|absent| absent.has_missed_binds = true);
    }

    /// Notes that some member has all statistics of this departed member process.
    pub fn note_handed_over(&mut self, run: NodeId) {
        self.absent.retain(|absent| absent.run != run);
        self.handed_over.push_front(run);
        self.handed_over.truncate(MAX_GONE_RUNS);
    }

    pub fn handed_over(&self) -> Vec<NodeId> {
        self.handed_over.iter().copied().collect()
    }

    /// Records the member processes that, according to another member, have handed over their statistics. Only those
    /// that are absent here are recorded, or old processes would displace recent ones from the list.
    pub fn confirm_handovers(&mut self, runs: &[NodeId]) -> Returned {
        let mut returned = Returned::NoneThatMissedBinds;
        for &run in runs {
            let Some(absent) = self.absent.iter().find(|absent| absent.run == run) else { continue };
            if absent.is_cut_off && absent.has_missed_binds {
                returned = Returned::HavingMissedBinds;
            }
            self.note_handed_over(run);
        }
        returned
    }

    /// Returns the absent member processes about whose statistics the other members should be asked now.
    ///
    /// A process that is still connected announces its handover itself. The interval between inquiries doubles, because
    /// a process that has crashed stays absent.
    pub fn begin_inquiry(&mut self, now: u64) -> Option<Vec<NodeId>> {
        let gone = self.absent.iter().filter(|absent| !self.leaving.contains(&absent.run));
        let absent_since = gone.clone().map(|absent| absent.counted_until).max()?;
        if now.saturating_sub(self.asked_at) < self.asked_at.saturating_sub(absent_since) {
            return None;
        }
        self.asked_at = now;
        Some(gone.map(|absent| absent.run).collect())
    }

    pub fn note_loss(&mut self, at: u64) {
        self.lost_at = self.lost_at.max(Some(at));
    }

    pub fn ages(&self, now: u64) -> Ages {
        Ages {
            began: now.saturating_sub(self.began),
            lost: self.lost_at.map(|at| now.saturating_sub(at)),
            absent: self.absent.iter().map(|absent| (absent.run, now.saturating_sub(absent.counted_until))).collect(),
        }
    }

    pub fn inherit(&mut self, Ages { began, lost, absent }: Ages, now: u64) {
        self.began = self.began.min(now.saturating_sub(began));
        if let Some(age) = lost {
            self.note_loss(now.saturating_sub(age));
        }
        // When two pods are removed at once, each considers the other absent, although the other is still handing over
        // its statistics.
        for (run, age) in absent {
            self.note_absent(Absent {
                run,
                name: None,
                counted_until: now.saturating_sub(age),
                has_missed_binds: false,
                is_cut_off: false,
            });
        }
    }

    fn note_absent(&mut self, absent: Absent) {
        if self.present.contains_key(&absent.run) || self.handed_over.contains(&absent.run) {
            return;
        }
        // Members that leave together each list all the others as absent. Duplicates would overflow the list, which
        // counts as a loss of statistics.
        if let Some(known) = self.absent.iter_mut().find(|known| known.run == absent.run) {
            known.counted_until = known.counted_until.max(absent.counted_until);
            return;
        }
        self.absent.push_back(absent);
        if self.absent.len() > MAX_GONE_RUNS
            && let Some(oldest) = self.absent.pop_front()
        {
            self.note_loss(oldest.counted_until);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sees(continuity: &mut Continuity, runs: &[(u64, &str)], now: u64) -> Option<u64> {
        let present = runs.iter().map(|&(run, name)| (NodeId(run), name.to_owned())).collect();
        continuity.note_members(present, BTreeSet::new(), now);
        continuity.lost_at()
    }

    #[test]
    fn a_departed_member_leaves_a_gap_in_the_statistics_unless_it_returns_or_has_handed_them_over() {
        let mut own = Continuity::new(0);
        assert_eq!(sees(&mut own, &[(1, "a"), (2, "b")], 10), None);
        assert_eq!(sees(&mut own, &[(2, "b")], 20), Some(20));
        assert_eq!(sees(&mut own, &[(1, "a"), (2, "b")], 30), None, "a partition has healed");
        assert_eq!(sees(&mut own, &[(2, "b")], 40), Some(40));
        own.note_handed_over(NodeId(1));
        assert_eq!(sees(&mut own, &[(3, "a"), (2, "b")], 50), None);

        assert_eq!(sees(&mut own, &[(3, "a")], 60), Some(60));
        assert_eq!(sees(&mut own, &[(3, "a"), (4, "b")], 70), Some(70), "it may have counted until its restart");
        assert_eq!(sees(&mut own, &[(3, "a"), (4, "b")], 80), Some(70));
    }

    #[test]
    fn a_member_that_takes_over_statistics_inherits_their_start_time_and_gaps_despite_a_different_clock() {
        let mut leaver = Continuity::new(0);
        sees(&mut leaver, &[(1, "crashes"), (2, "leaves too")], 10);
        sees(&mut leaver, &[(2, "leaves too")], 20);
        sees(&mut leaver, &[], 90);
        let mut heir = Continuity::new(5_080);
        heir.inherit(leaver.ages(100), 5_100);
        heir.note_handed_over(NodeId(2));
        assert_eq!((heir.began(), heir.lost_at()), (5_000, Some(5_020)));
    }

    #[test]
    fn another_member_can_confirm_that_a_departed_member_handed_over_its_statistics_unless_it_crashed() {
        let mut witness = Continuity::new(0);
        [2, 3].into_iter().for_each(|run| witness.note_handed_over(NodeId(run)));
        let mut own = Continuity::new(0);
        sees(&mut own, &[(1, "crashes"), (2, "leaves")], 10);
        sees(&mut own, &[(2, "leaves")], 20);
        assert_eq!(sees(&mut own, &[], 30), Some(30));
        own.confirm_handovers(&witness.handed_over());
        assert_eq!((own.lost_at(), own.handed_over()), (Some(20), vec![NodeId(2)]));
    }

    #[test]
    fn asking_about_the_statistics_of_absent_members_backs_off_until_another_member_becomes_absent() {
        let inquiries = |own: &mut Continuity, from, to| -> Vec<u64> {
            (from..to).filter(|now| own.begin_inquiry(*now).is_some()).collect()
        };
        let mut own = Continuity::new(0);
        sees(&mut own, &[(1, "a"), (2, "b")], 0);
        assert!(inquiries(&mut own, 0, 100).is_empty());
        sees(&mut own, &[(2, "b")], 100);
        assert_eq!(inquiries(&mut own, 101, 200), [101, 102, 104, 108, 116, 132, 164]);
        sees(&mut own, &[], 200);
        assert_eq!(inquiries(&mut own, 201, 205), [201, 202, 204]);
        own.confirm_handovers(&[NodeId(1), NodeId(2)]);
        assert!(inquiries(&mut own, 205, 1_000).is_empty());
    }

    /// Returns a member that has seen these others join and announce their departure.
    fn after_goodbyes(runs: impl Iterator<Item = u64>) -> Continuity {
        let leaving: BTreeSet<NodeId> = runs.map(NodeId).collect();
        let mut own = Continuity::new(0);
        own.note_members(leaving.iter().map(|run| (*run, run.0.to_string())).collect(), BTreeSet::new(), 0);
        own.note_members(BTreeMap::new(), leaving, 10);
        own
    }

    #[test]
    fn other_members_are_not_asked_about_the_statistics_of_a_member_that_is_still_connected() {
        let mut own = after_goodbyes(1..=1);
        assert_eq!(own.begin_inquiry(20), None);
        sees(&mut own, &[], 30);
        assert_eq!(own.begin_inquiry(40), Some(vec![NodeId(1)]));
    }

    #[test]
    fn a_member_counts_as_having_missed_binds_only_if_it_was_disconnected_without_announcing_its_departure() {
        let mut own = after_goodbyes(1..=1);
        sees(&mut own, &[(2, "cut off")], 20);
        sees(&mut own, &[], 30);
        own.note_untold_binds();
        assert_eq!(own.confirm_handovers(&[NodeId(1)]), Returned::NoneThatMissedBinds);
        assert_eq!(own.confirm_handovers(&[NodeId(2)]), Returned::HavingMissedBinds);
    }

    #[test]
    fn members_that_leave_together_leave_no_gap_in_the_statistics() {
        for leavers in [9, 199] {
            let mut heir = after_goodbyes(1..=leavers);
            for leaver in 1..=leavers {
                heir.inherit(after_goodbyes((1..=leavers).filter(|run| *run != leaver)).ages(20), 20);
            }
            (1..=leavers).for_each(|run| heir.note_handed_over(NodeId(run)));
            assert_eq!(heir.lost_at(), None, "{leavers}");
        }
    }
}
