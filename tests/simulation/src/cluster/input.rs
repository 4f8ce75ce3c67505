//! The inputs of a simulated process, and their dispatch to its components.

use bindproxy_core::cluster::event::{Direction, LinkId, NodeEvent};
use bindproxy_core::cluster::message::{AskId, Hello, Message};

use super::super::directory::Check;
use super::super::login::Pair;
use super::model::Run;
use super::plan::{Action, Micros, SECOND};
use super::process::{key_ids, store_policy};
use super::world::World;

/// An input of a process. While the process hangs, its inputs are queued.
#[derive(Debug)]
pub(super) enum Input {
    /// A timer tick, every half second.
    Beat,
    /// An event for the thread that runs the cluster protocol.
    Node(NodeEvent),
    /// The thread that runs the cluster protocol has no more input, and sends the messages that it has batched.
    Flush,
    Linked {
        link: LinkId,
        direction: Direction,
        hello: Hello,
    },
    Message {
        link: LinkId,
        message: Box<Message>,
    },
    Closed {
        link: LinkId,
    },
    /// The send queue of a connection is empty again after it had overflowed.
    Drained {
        link: LinkId,
    },
    /// A client binds.
    Present {
        session: u64,
        pair: Pair,
    },
    /// The directory's answer, or a timeout while waiting for it.
    Answer {
        attempt: u64,
        check: Option<Check>,
    },
    /// The member that coordinates the binds of this name has not answered in time.
    Deadline {
        ask: AskId,
    },
    /// The coordinating member could not answer, and the delay before asking again has elapsed.
    AskAgain {
        ask: AskId,
    },
    /// A session may have waited too long for the result of an identical bind.
    Impatient {
        session: u64,
    },
    /// A client hangs up.
    Gone {
        session: u64,
    },
    /// The process has forwarded a password change.
    Changed {
        name: usize,
    },
    /// An administrator asks for a flush.
    Wish {
        name: usize,
        action: Action,
    },
    Rotate,
    /// Discovery looks up the peers.
    Resolve,
    Dial {
        slot: usize,
    },
    Sweep,
    /// It is time to write the state file.
    Save {
        interval: Micros,
    },
    Leave,
    /// The deadline for leaving the cluster gracefully has passed.
    Overdue,
}

impl World {
    pub(super) fn input(&mut self, slot: usize, run: Run, input: Input) -> Result<(), String> {
        let Some(process) = self.processes[slot].as_mut().filter(|process| process.run == run) else {
            return Ok(());
        };
        if process.hung {
            process.late.push(input);
            return Ok(());
        }
        match input {
            Input::Beat => self.beat(slot),
            Input::Node(event) => self.node(slot, event),
            Input::Flush => {
                process.flush_due = false;
                let tick = process.clock.tick(self.now);
                let effects = process.node.flush(&process.cache, tick);
                self.apply(slot, effects)
            }
            Input::Linked { link, direction, hello } => self.link_is_up(slot, link, direction, hello),
            Input::Message { link, mut message } => {
                process.heard.insert(link, self.now);
                let Some(end) = self.network.end_of(link, run) else { return Ok(()) };
                if matches!(*message, Message::SnapshotPart { .. }) {
                    process.copied_from.extend(self.network.links.get(&link).map(|link| link.ends[1 - end].run));
                }
                if process.restart.is_waiting()
                    && let Some(other) = self.network.links.get(&link).map(|link| link.ends[1 - end].slot)
                {
                    self.meets(slot, other);
                }
                super::troubles::spoil(self.fault, &mut message);
                self.node(slot, NodeEvent::Received { link, message: *message })
            }
            Input::Closed { link } => self.link_is_down(slot, link),
            Input::Drained { link } => self.drained(slot, link),
            Input::Present { session, pair } => self.present(slot, session, pair),
            Input::Answer { attempt, check } => self.answer(slot, attempt, check),
            Input::Deadline { ask } => self.deadline(slot, ask),
            Input::AskAgain { ask } => self.ask_again(slot, ask),
            Input::Impatient { session } => self.impatient(slot, session),
            Input::Gone { session } => self.hang_up(slot, session),
            Input::Changed { name } => self.changed(slot, name),
            Input::Wish { name, action } => self.wish(slot, name, action),
            Input::Rotate => {
                process.cache.set_policy(store_policy(&self.plan, self.fault, 1));
                self.note(|| format!("run {run} (node {slot}): has the new key"));
                self.disturb_all(slot);
                self.tell_node(slot, NodeEvent::Rotated(key_ids(1)));
                Ok(())
            }
            Input::Resolve => self.resolve(slot),
            Input::Dial { slot: other } => {
                self.dial(slot, other);
                Ok(())
            }
            Input::Sweep => {
                let tick = process.clock.tick(self.now);
                process.cache.sweep(tick, 256);
                self.later(slot, self.plan.sweep_interval, Input::Sweep);
                Ok(())
            }
            Input::Save { interval } => {
                self.save(slot);
                self.later(slot, interval, Input::Save { interval });
                Ok(())
            }
            Input::Leave => {
                process.leaving = true;
                process.leave_deadline = self.now + 4 * SECOND;
                self.note(|| format!("run {run} (node {slot}): leaves"));
                self.disturb_all(slot);
                self.tell_node(slot, NodeEvent::Leave);
                self.later(slot, 4 * SECOND, Input::Overdue);
                Ok(())
            }
            Input::Overdue if self.now < process.leave_deadline => {
                let left = process.leave_deadline - self.now;
                self.later(slot, left, Input::Overdue);
                Ok(())
            }
            Input::Overdue => Err(format!("node {slot} never gets away")),
        }
    }
}
