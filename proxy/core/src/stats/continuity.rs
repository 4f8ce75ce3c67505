//! Tells since when the statistics of a cluster are whole.
//!
//! They begin with the earliest member whose statistics somebody still has. They have a gap up to the moment at which a
//! member went without handing its own over, as in a crash. Times are milliseconds since 1970, by this member's clock.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

use crate::cluster::message::NodeId;

/// So many runs that have gone are remembered by their ID.
const MAX_GONE_RUNS: usize = 64;

#[derive(Debug)]
pub struct Continuity {
    began: u64,
    lost_at: Option<u64>,
    /// The runs of other members that count binds now, with their node names.
    present: BTreeMap<NodeId, String>,
    /// Their statistics are lost, unless they come back after a partition, or finish their hand-over.
    absent: VecDeque<Absent>,
    handed_over: VecDeque<NodeId>,
}

#[derive(Debug)]
struct Absent {
    run: NodeId,
    /// `None` once a later run has taken the name.
    name: Option<String>,
    counted_until: u64,
    /// This member has had failed binds meanwhile.
    has_missed_binds: bool,
}

/// Says whether a member has come back that was cut off while this one had failed binds. Alice's phone may have tried three
/// times on either side, and neither has counted the lockout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Returned {
    HavingMissedBinds,
    NoneThatMissedBinds,
}

/// What the heir of a member needs to know. The times are ages, because the members' clocks may differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ages {
    began: u64,
    lost: Option<u64>,
    absent: Vec<(NodeId, u64)>,
}

impl Continuity {
    pub fn new(began: u64) -> Self {
        Self { began, lost_at: None, present: BTreeMap::new(), absent: VecDeque::new(), handed_over: VecDeque::new() }
    }

    pub fn began(&self) -> u64 {
        self.began
    }

    /// Returns the end of the latest gap.
    pub fn lost_at(&self) -> Option<u64> {
        self.absent.iter().map(|absent| absent.counted_until).chain(self.lost_at).max()
    }

    /// Returns the number of members that have a part of the statistics, with this one.
    pub fn members(&self) -> usize {
        self.present.len() + 1
    }

    /// Takes the other members that have joined, are connected, and have not said goodbye.
    pub fn note_members(&mut self, present: BTreeMap<NodeId, String>, now: u64) -> Returned {
        let has_missed = self.absent.iter().any(|absent| absent.has_missed_binds && present.contains_key(&absent.run));
        self.absent.retain(|absent| !present.contains_key(&absent.run));
        for (run, name) in std::mem::replace(&mut self.present, present) {
            self.note_absent(Absent { run, name: Some(name), counted_until: now, has_missed_binds: false });
        }
        // A member that was cut off has gone on counting, perhaps until its successor started.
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

    /// Notes that some member has all statistics of this run.
    pub fn note_handed_over(&mut self, run: NodeId) {
        self.absent.retain(|absent| absent.run != run);
        self.handed_over.push_front(run);
        self.handed_over.truncate(MAX_GONE_RUNS);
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
        // When two pods are scaled away at once, each misses the other, which is still handing over.
        for (run, age) in absent {
            self.note_absent(Absent {
                run,
                name: None,
                counted_until: now.saturating_sub(age),
                has_missed_binds: false,
            });
        }
    }

    fn note_absent(&mut self, absent: Absent) {
        if self.present.contains_key(&absent.run) || self.handed_over.contains(&absent.run) {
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
        continuity.note_members(runs.iter().map(|&(run, name)| (NodeId(run), name.to_owned())).collect(), now);
        continuity.lost_at()
    }

    #[test]
    fn a_member_leaves_a_gap_unless_it_comes_back_or_has_handed_over() {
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
    fn an_heir_with_another_clock_takes_over_the_start_and_the_gaps() {
        let mut leaver = Continuity::new(0);
        sees(&mut leaver, &[(1, "crashes"), (2, "leaves too")], 10);
        sees(&mut leaver, &[(2, "leaves too")], 20);
        sees(&mut leaver, &[], 90);
        let mut heir = Continuity::new(5_080);
        heir.inherit(leaver.ages(100), 5_100);
        heir.note_handed_over(NodeId(2));
        assert_eq!((heir.began(), heir.lost_at()), (5_000, Some(5_020)));
    }
}
