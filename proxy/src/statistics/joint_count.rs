//! Exchanges the binds that the members need to count prevented lockouts across the cluster.

use std::sync::Arc;

use bindproxy_core::cluster::message::{MemberPhase, NodeId};
use bindproxy_core::stats::joint::{NOTICES_PER_MESSAGE, Notice, ROUND};

use super::Statistics;
use super::message::{Reply, Request};
use crate::cluster::roster::Peer;

impl Statistics {
    pub(crate) async fn count_jointly(self: Arc<Self>) {
        let Some(cluster) = self.gate.cluster() else { return };
        cluster.joined().await;
        tokio::spawn(self.clone().inherit_shadow_age());
        for peer in self.joined_peers() {
            if self.copy_table(&peer).await.is_some() {
                break;
            }
        }
        loop {
            tokio::time::sleep(ROUND).await;
            self.end_round(cluster.own_run());
            self.inquire_about_absent_members();
        }
    }

    pub(super) fn end_round(self: &Arc<Self>, own: NodeId) {
        let notices = self.gate.joint_lockouts().collect(own, self.gate.time().now());
        if !notices.is_empty() {
            self.gate.note_untold_binds();
            let notices: Arc<[Notice]> = notices.into();
            for peer in self.peers() {
                tokio::spawn(self.clone().tell(peer, notices.clone()));
            }
        }
        self.gate.settle_joint_lockouts(own);
    }

    async fn tell(self: Arc<Self>, peer: Peer, notices: Arc<[Notice]>) {
        for part in notices.chunks(NOTICES_PER_MESSAGE) {
            if self.ask(&peer, &Request::Binds(part.to_vec())).await.is_none() {
                // If the other member has exited meanwhile, it does not need the notices of binds that could not be
                // delivered.
                if self.peers().iter().any(|now| now.run == peer.run && now.phase == MemberPhase::Joined) {
                    self.gate.joint_lockouts().note_dropped(self.gate.time().now());
                }
                self.gate.note_untold_binds();
                return;
            }
        }
    }

    /// Copies another member's data for counting prevented lockouts: first the binds that it has not yet entered into
    /// its table, then the table. In this order, no bind is missed by moving into the table between the two steps.
    async fn copy_table(&self, peer: &Peer) -> Option<()> {
        let joint = self.gate.joint_lockouts();
        let mut after = None;
        loop {
            let Reply::Unsettled(notices) = self.ask(peer, &Request::Unsettled { after }).await? else { return None };
            after = notices.get(NOTICES_PER_MESSAGE - 1).map(|last| last.order);
            joint.receive(notices);
            if after.is_none() {
                break;
            }
        }
        let mut next = Some(0);
        while let Some(first) = next {
            let Reply::Snapshot(snapshot) = self.ask(peer, &Request::Snapshot { first }).await? else { return None };
            next = snapshot.page.next().filter(|next| *next > first);
            joint.restore(snapshot);
        }
        Some(())
    }
}
