//! The data that members exchange for the reports and the audit events. No decision about a bind depends on it.

mod hand_over;
mod joint_count;
mod lock_watch;
mod message;
mod shadow_age;

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::cluster::message::MemberPhase;
use parking_lot::Mutex;

use self::lock_watch::ReportedLocks;
use self::message::{Reply, Request};
use crate::cluster::roster::Peer;
use crate::gate::Gate;

/// A member that takes longer to reply is considered unresponsive.
const REPLY_LIMIT: Duration = Duration::from_secs(2);

pub(crate) struct Statistics {
    gate: Arc<Gate>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Once this member is leaving, any statistics that it accepted from others would be lost with it.
    is_leaving: bool,
    /// `Some` at the one member that searches for locked accounts.
    reported_locks: Option<ReportedLocks>,
}

impl Statistics {
    pub(crate) fn new(gate: Arc<Gate>) -> Arc<Self> {
        Arc::new(Self { gate, state: Mutex::default() })
    }

    pub(crate) fn note_members(&self, peers: &[Peer]) {
        let in_phase = |phase| peers.iter().filter(move |peer| peer.phase == phase);
        let present = in_phase(MemberPhase::Joined).map(|peer| (peer.run, peer.name.clone())).collect();
        self.gate.note_members(present, in_phase(MemberPhase::Leaving).map(|peer| peer.run).collect());
    }

    /// Returns `None` if the query is not about statistics.
    pub(crate) fn answer(&self, query: &[u8]) -> Option<Vec<u8>> {
        Some(message::encoded(&self.reply_to(message::decoded(query)?)))
    }

    fn reply_to(&self, request: Request) -> Reply {
        let joint = self.gate.joint_lockouts();
        let mut state = self.state.lock();
        match request {
            Request::Unsettled { after } => return Reply::Unsettled(joint.unsettled(after)),
            Request::Snapshot { first } => return Reply::Snapshot(joint.snapshot(first)),
            Request::ShadowAge => return Reply::ShadowAge(self.gate.shadow_age()),
            Request::WhichHandedOver(runs) => {
                let mut known = self.gate.handed_over_runs();
                known.retain(|run| runs.contains(run));
                return Reply::HandedOverRuns(known);
            }
            Request::WatchesLocks if state.reported_locks.is_none() => return Reply::No,
            Request::Stays | Request::Parcel(_) | Request::Counts(..) | Request::Locks(_) | Request::Preview(_)
                if state.is_leaving =>
            {
                return Reply::No;
            }
            Request::WereCountsHandedOver(id) if !self.gate.were_counts_handed_over(id) => return Reply::No,
            Request::Stays | Request::WatchesLocks | Request::WereCountsHandedOver(_) => {}
            Request::HandedOverCounts(counts) => self.gate.note_handed_over_counts(counts),
            Request::Binds(notices) => joint.receive(notices),
            Request::Counts(parcel, id) => {
                self.gate.note_handed_over_id(id);
                self.gate.inherit(parcel);
            }
            Request::Parcel(parcel) => self.gate.inherit(parcel),
            Request::Preview(part) => {
                self.gate.inherit_preview(part);
                self.gate.mark_dirty();
            }
            Request::Locks(locks) => state.reported_locks.get_or_insert_default().inherit(locks),
            Request::HandedOver(run) => self.gate.note_handed_over(run),
            Request::HandedOverRuns(runs) => self.gate.confirm_handovers(&runs),
        }
        Reply::Yes
    }

    /// Returns the members with which statistics can be exchanged.
    fn peers(&self) -> Vec<Peer> {
        let Some(cluster) = self.gate.cluster() else { return Vec::new() };
        cluster.peers().iter().filter(|peer| peer.shares_statistics).cloned().collect()
    }

    fn joined_peers(&self) -> Vec<Peer> {
        self.peers().into_iter().filter(|peer| peer.phase == MemberPhase::Joined).collect()
    }

    /// Returns `None` if the member does not reply in time.
    async fn ask(&self, peer: &Peer, request: &Request) -> Option<Reply> {
        let reply = self.gate.cluster()?.query(peer.run, message::encoded(request), REPLY_LIMIT).await?;
        message::decoded(&reply)
    }
}
