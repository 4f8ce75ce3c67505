//! Hands the statistics of a leaving member over to a remaining member, called the heir.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::cluster::message::NodeId;
use futures_util::future::{join, join_all, select_ok};

use super::Statistics;
use super::message::{Reply, Request};
use crate::cluster::roster::Peer;
use crate::gate::Parcel;

const POLL: Duration = Duration::from_millis(50);

impl Statistics {
    /// Hands the statistics over within `limit`. Whatever has not arrived by then is lost, and the other members report
    /// the gap.
    pub(crate) async fn hand_over(self: &Arc<Self>, limit: Duration) {
        let Some(cluster) = self.gate.cluster() else { return };
        if self.joined_peers().is_empty() {
            return;
        }
        let own = cluster.own_run();
        let mut is_complete = false;
        let steps = async {
            if tokio::time::timeout(limit / 2, self.count_last_binds(own)).await.is_err() {
                self.gate.joint_lockouts().note_dropped(self.gate.time().now());
            }
            is_complete = self.send_parcels().await;
            if let Some(counts) = self.gate.conclude_handover() {
                self.announce(&Request::HandedOverCounts(counts)).await;
            }
            if is_complete {
                // Pass on which other members have handed over their statistics, because this member may be the last
                // one that knows.
                let earlier = Request::HandedOverRuns(self.gate.handed_over_runs());
                join(self.announce(&Request::HandedOver(own)), self.announce(&earlier)).await;
            }
        };
        let _ = tokio::time::timeout(limit, steps).await;
        if is_complete {
            tracing::info!("statistics were handed over to another member");
        } else {
            tracing::info!("statistics handover is incomplete; reports will show the period they fully cover");
        }
    }

    /// Adds the counts from this member's state file to its statistics, unless it has handed those counts over to
    /// another member since the file was written.
    pub(crate) async fn restore_saved_counts(&self) {
        let mut replies = Vec::new();
        if let Some(request) = self.gate.saved_counts_id().map(Request::WereCountsHandedOver) {
            replies = join_all(self.peers().iter().map(|peer| self.ask(peer, &request))).await;
        }
        // The state file still says that its counts are the last ones before a shutdown, so the file must be written
        // again.
        if self.gate.restore_counts(replies.contains(&Some(Reply::Yes))) {
            self.gate.mark_dirty();
        }
    }

    async fn announce(&self, news: &Request) {
        join_all(self.peers().iter().map(|peer| self.ask(peer, news))).await;
    }

    /// Asks the other members whether those that are gone had handed over their statistics. A member announces its
    /// handover only to the members that it is connected to. Without this inquiry, a member that was joining at that
    /// moment would mistake the departure for a crash, and report a gap in complete statistics.
    pub(super) fn inquire_about_absent_members(self: &Arc<Self>) {
        let Some(absent) = self.gate.begin_handover_inquiry() else { return };
        for peer in self.peers() {
            tokio::spawn(self.clone().inquire(peer, absent.clone()));
        }
    }

    async fn inquire(self: Arc<Self>, peer: Peer, absent: Vec<NodeId>) {
        if let Some(Reply::HandedOverRuns(runs)) = self.ask(&peer, &Request::WhichHandedOver(absent)).await {
            self.gate.confirm_handovers(&runs);
        }
    }

    async fn count_last_binds(self: &Arc<Self>, own: NodeId) {
        self.end_round(own);
        while !self.gate.joint_lockouts().has_settled(own) {
            tokio::time::sleep(POLL).await;
            self.end_round(own);
        }
    }

    /// Sends the statistics in parts (parcels). Returns true if every parcel was accepted.
    async fn send_parcels(&self) -> bool {
        self.state.lock().is_leaving = true;
        let Some(mut heir) = self.find_heir().await else { return false };
        let mut requests = self.take_reported_locks();
        requests.extend(self.gate.take_parcels().into_iter().map(Request::Parcel));
        requests.extend(self.gate.preview_parts().into_iter().map(Request::Preview));
        let mut is_complete = true;
        let mut next = 0;
        while let Some(request) = requests.get(next) {
            match self.deliver(&heir, request).await {
                Some(Reply::Yes) => {
                    next += 1;
                    continue;
                }
                // The receiving member is leaving too, and will itself hand over the statistics that it has accepted so
                // far.
                Some(_) => {}
                // An unresponsive member may still accept this part of the statistics when it recovers. If the part
                // were also sent to another member, it would count twice.
                None => {
                    next += 1;
                    // A member of 0.10.0 has no preview, and its report lacks nothing without it.
                    is_complete &= matches!(request, Request::Preview(_));
                }
            }
            let Some(other) = self.find_heir().await else {
                for request in requests.drain(next..) {
                    if let Request::Parcel(parcel) = request {
                        self.gate.take_back(parcel);
                    }
                }
                return false;
            };
            heir = other;
        }
        is_complete
    }

    /// Sends one part of the statistics to the member that takes them over. If the part holds the counts and gets no
    /// reply, this member keeps the counts as well. If the receiving member has accepted them after all, their ID shows
    /// that at this member's next start.
    async fn deliver(&self, heir: &Peer, request: &Request) -> Option<Reply> {
        let Request::Parcel(parcel @ Parcel::Counts(..)) = request else { return self.ask(heir, request).await };
        let reply = self.ask(heir, &Request::Counts(parcel.clone(), self.gate.counts_id())).await;
        if reply.is_none() {
            self.gate.take_back(parcel.clone());
        }
        reply
    }

    /// Returns the first member that agrees to take the statistics, so an unresponsive member is never chosen.
    async fn find_heir(&self) -> Option<Peer> {
        let peers = self.joined_peers();
        if peers.is_empty() {
            return None;
        }
        let (heir, _) = select_ok(peers.into_iter().map(|peer| Box::pin(self.if_it_stays(peer)))).await.ok()?;
        Some(heir)
    }

    async fn if_it_stays(&self, peer: Peer) -> Result<Peer, ()> {
        if self.ask(&peer, &Request::Stays).await == Some(Reply::Yes) { Ok(peer) } else { Err(()) }
    }
}
