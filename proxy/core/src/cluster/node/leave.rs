//! Leaving a cluster at shutdown: the node stops coordinating binds, hands over its cache entries, and announces its
//! departure.

use super::super::event::{LinkId, NodeEffect};
use super::super::members::Beat;
use super::super::message::{MemberPhase, Message};
use super::{Node, NodeStep};

/// The number of the `Barrier` message with which a leaving node asks the other members to confirm that they have
/// processed its messages. The numbers of admin API queries count up from 0 and never reach it.
pub(super) const BARRIER: u64 = u64::MAX;
/// Timer beats that the other members have to process the leaving node's last cache entries: 2 s.
const LEAVE_TIMEOUT_BEATS: u64 = 4;

#[derive(Debug, Default)]
pub(super) struct Leaving {
    since: Option<Beat>,
    /// Connections whose member has not yet confirmed that it has processed all of this node's messages.
    waiting: Vec<LinkId>,
    done: bool,
}

impl Leaving {
    /// Stops waiting for a connection, because the member has processed everything or is gone.
    pub(super) fn forget(&mut self, link: LinkId) {
        self.waiting.retain(|&waiting| waiting != link);
    }
}

impl Node {
    pub(super) fn leave<S>(&mut self, step: &mut NodeStep<'_, S>) {
        if self.leaving.since.is_some() {
            return;
        }
        self.phase = MemberPhase::Leaving;
        self.leaving.since = Some(self.beat);
        self.leaving.waiting = self.members.dialled_links();
        self.announce_phase(step);
        let links = self.leaving.waiting.clone();
        self.send(step, links, Message::Barrier { number: BARRIER });
    }

    pub(super) fn advance_leave<S>(&mut self, step: &mut NodeStep<'_, S>) {
        let Some(since) = self.leaving.since else { return };
        let over = self.leaving.waiting.is_empty() || self.beat.since(since) >= LEAVE_TIMEOUT_BEATS;
        if over && !std::mem::replace(&mut self.leaving.done, true) {
            step.effects.push(NodeEffect::Left);
        }
    }
}
