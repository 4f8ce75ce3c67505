//! Keeps one common time for all members.
//!
//! Each member's cluster time runs on its own monotonic clock and is only ever raised to the time that another member
//! sends. So all of them stay within one network delay of the fastest, whatever their wall clocks say. A joining node,
//! which holds nothing yet, adopts the time of the first member it meets, even backwards. Its state file waits
//! until then (`restore`).

use super::super::event::{MetricEvent, NodeEffect};
use super::super::message::{Hello, MemberPhase, RESTORING};
use super::{Node, NodeStep};
use crate::time::{MAX_CLOCK_JUMP, Tick};

#[derive(Debug, Default)]
pub(super) struct Alignment {
    /// Another member's time was adopted while joining.
    adopted: bool,
    /// The time at which this node last finished processing an event. The timer causes an event every half second.
    pub(super) last_step: Option<Tick>,
}

impl Node {
    /// Closes all connections if this node was frozen before it had the cluster's time.
    ///
    /// Messages on those connections may have been queued for the whole pause. Adopting the time from one of them would
    /// set the clock back, and cached failures would outlast their TTL. A new connection provides the current time.
    pub(super) fn close_links_after_pause<S>(&mut self, step: &mut NodeStep<'_, S>) {
        let was_frozen = self.clock.last_step.is_some_and(|last| last.until(step.now) > MAX_CLOCK_JUMP);
        if !was_frozen || self.phase != MemberPhase::Joining || self.clock.adopted {
            return;
        }
        for link in self.members.all_links() {
            step.effects.push(NodeEffect::Close { link, why: "this member was paused while joining" });
            self.on_unlinked(step, link);
        }
    }

    /// Follows the time that another member sent, if it is ahead.
    pub(super) fn align<S>(&mut self, step: &mut NodeStep<'_, S>, phase: MemberPhase, theirs: Tick) {
        if phase == MemberPhase::Joining {
            // The other member's time still comes from its wall clock. It will adopt this node's time.
            return;
        }
        let adopt = self.phase == MemberPhase::Joining && !std::mem::replace(&mut self.clock.adopted, true);
        if !adopt && theirs <= step.now {
            return;
        }
        let jumps = !adopt && step.now.until(theirs) > MAX_CLOCK_JUMP;
        if adopt || jumps {
            self.restoring.follow_clock(step.now, theirs);
        }
        if jumps {
            // Two clusters met for the first time, or a machine was asleep, so the order of cached failures and
            // password changes is unknown. Dropping the cached failures costs additional attempts, but never rejects a
            // correct password.
            if step.cache.after_clock_jump(step.now.until(theirs), theirs) > 0 {
                step.count(MetricEvent::ClockJumped);
            }
            self.sync_with_all_members();
        }
        step.now = theirs;
        step.effects.push(NodeEffect::SetClock(theirs));
    }

    /// Makes nodes that start together agree on the time from a state file, or on the latest time if there are several
    /// files. Otherwise, each node would join with its own time, and the node that is behind would drop the failures
    /// that it has just restored.
    pub(super) fn align_with_joiner<S>(&mut self, step: &mut NodeStep<'_, S>, hello: &Hello) {
        let both_join = self.phase == MemberPhase::Joining && hello.phase == MemberPhase::Joining;
        if !both_join || self.clock.adopted || hello.features & RESTORING == 0 {
            return;
        }
        if self.restoring.is_waiting() && hello.now <= step.now {
            return;
        }
        self.restoring.follow_clock(step.now, hello.now);
        step.now = hello.now;
        step.effects.push(NodeEffect::SetClock(hello.now));
    }
}
