//! The open sessions of one worker, so that timeouts and shutdown reach them.
//!
//! An idle session owns no timer. One sweep a second checks all sessions (20 µs for 10,000) and leaves a command for
//! the session to find when it wakes.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::task::Waker;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

/// An anonymous session keeps its upstream connection for this long after its last operation.
const ANONYMOUS_ATTACHMENT_IDLE: Duration = Duration::from_secs(30);
/// While connections are scarce, an anonymous session keeps its connection for this long between two pages of a search.
const PAGE_PAUSE_IN_SHORTAGE: Duration = Duration::from_secs(1);
/// Without `limits.idleTimeoutSeconds`, a client is closed after this time only if other clients need a resource that
/// it holds.
const IDLE_TIMEOUT_IN_SHORTAGE: Duration = Duration::from_secs(900);
/// While connections are scarce, the time limit for the next step of a SASL exchange. Each exchange holds an upstream
/// connection, and anybody can start one without an account and never finish it.
const SASL_STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// Time limits that the active configuration and the state of the process set for a session.
#[derive(Clone, Copy, Debug)]
pub struct TimeLimits {
    /// Zero means no limit. `None` if the administrator has set none.
    pub idle: Option<Duration>,
    /// Zero means no limit.
    pub age: Duration,
    pub request: Duration,
    /// True while sessions wait for an upstream connection.
    pub upstream_is_waited_for: bool,
    /// True while clients keep nearly all connections to a server.
    pub upstream_is_nearly_full: bool,
    /// True while the number of clients is near its limit.
    pub clients_are_many: bool,
    /// True while a session may have a connection to a server that it should leave.
    pub has_connections_to_move: bool,
    /// True while a request may be waiting for a server that will not answer it.
    pub has_hopeless_waits: bool,
    pub draining: bool,
}

/// An instruction to a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
    /// Give the upstream connection back, or share it.
    Detach,
    /// Close, because the client sent nothing for too long.
    CloseIdle,
    /// Close, because the next step of a SASL exchange did not arrive.
    CloseExchange,
    /// Close, because the connection is older than allowed.
    CloseAged,
    /// Disconnect the client if no request is outstanding, because the process is draining.
    Drain,
    /// Disconnect the client even if requests are outstanding.
    Close,
    /// Close, because the rest of a request did not arrive in time.
    CloseUnfinished,
    /// Close, because the directory has not answered an extended operation in time.
    ExpireExtended,
    /// Give the upstream connection up if the health of the servers asks for that.
    FollowServer,
}

/// The state of a session that decides which time limits apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// No request is outstanding. The session has no upstream connection, or one that is bound to an identity.
    Idle,
    /// No request is outstanding, and the session holds an upstream connection that it can do without: it is
    /// anonymous, or can share one.
    IdleAttached,
    /// An anonymous session whose next request may need the same connection as its last request, as the next page of a
    /// search does.
    Continuing,
    /// Waits for the client's next step in a SASL exchange.
    Exchanging,
    /// A request is outstanding.
    Working,
    /// Only searches that never end are outstanding.
    Listening,
    /// The client does not read its answers.
    Stalled,
    /// The connection is relayed. The proxy does not know its protocol, so it cannot tell whether a request is
    /// outstanding.
    Relaying,
}

/// The part of a session that the worker's table of sessions can reach, to apply time limits and leave commands.
#[derive(Debug)]
pub struct SessionHandle {
    opened: ProcessTick,
    last_activity: Cell<ProcessTick>,
    /// Replaces [`TimeLimits::idle`].
    idle_limit: Cell<Option<Duration>>,
    phase: Cell<Phase>,
    has_own_connection: Cell<bool>,
    /// Set while the session waits for a chance to move from a standby server that has rejected its write back to the
    /// primary.
    failing_back_since: Cell<Option<ProcessTick>>,
    oldest_extended: Cell<Option<ProcessTick>>,
    /// Deadline for the rest of a request that has arrived in part.
    rest_due: Cell<Option<ProcessTick>>,
    command: Cell<Option<Command>>,
    waker: RefCell<Option<Waker>>,
}

impl SessionHandle {
    /// Records activity at `now`.
    pub fn touch(&self, now: ProcessTick) {
        self.last_activity.set(now);
    }

    pub fn age(&self, now: ProcessTick) -> Duration {
        now.since(self.opened)
    }

    pub fn last_activity(&self) -> ProcessTick {
        self.last_activity.get()
    }

    /// Returns the time since the last activity.
    pub fn quiet_for(&self, now: ProcessTick) -> Duration {
        now.since(self.last_activity.get())
    }

    /// Sets a time limit of this session for being idle. Zero means no limit.
    pub fn limit_idle(&self, limit: Duration) {
        self.idle_limit.set(Some(limit));
    }

    /// Records whether closing the session would free an upstream connection.
    pub fn note_own_connection(&self, has_one: bool) {
        self.has_own_connection.set(has_one);
    }

    /// Asks for [`Command::FollowServer`] at every sweep, until [`Self::stop_failing_back`].
    pub fn start_failing_back(&self, now: ProcessTick) {
        self.failing_back_since.set(self.failing_back_since.get().or(Some(now)));
    }

    pub fn stop_failing_back(&self) {
        self.failing_back_since.set(None);
    }

    pub fn failing_back_since(&self) -> Option<ProcessTick> {
        self.failing_back_since.get()
    }

    /// Records the session's phase before it sleeps, and how to wake it.
    pub fn sleep(&self, phase: Phase, oldest_extended: Option<ProcessTick>, waker: &Waker) {
        self.phase.set(phase);
        self.oldest_extended.set(oldest_extended);
        let mut held = self.waker.borrow_mut();
        if !held.as_ref().is_some_and(|held| held.will_wake(waker)) {
            *held = Some(waker.clone());
        }
    }

    /// Starts the time limit for the rest of a request. Further bytes do not extend it.
    pub fn await_rest(&self, deadline: impl FnOnce() -> ProcessTick) {
        if self.rest_due.get().is_none() {
            self.rest_due.set(Some(deadline()));
        }
    }

    /// Ends the time limit for the rest of a request.
    pub fn stop_awaiting_rest(&self) {
        self.rest_due.set(None);
    }

    /// Marks the session as busy, so that commands wait.
    pub fn work(&self) {
        self.phase.set(Phase::Working);
    }

    /// Takes the command that was left for this session.
    pub fn take_command(&self) -> Option<Command> {
        let command = self.command.take()?;
        Some(command)
    }

    fn tell(&self, command: Command) {
        self.command.set(Some(command));
        if let Some(waker) = &*self.waker.borrow() {
            waker.wake_by_ref();
        }
    }
}

#[derive(Default)]
pub struct SessionTable {
    sessions: RefCell<Vec<Weak<SessionHandle>>>,
}

impl SessionTable {
    /// Registers a session. The first sweep after the handle was dropped removes it.
    pub fn enter(&self, now: ProcessTick) -> Rc<SessionHandle> {
        let handle = Rc::new(SessionHandle {
            opened: now,
            last_activity: Cell::new(now),
            idle_limit: Cell::new(None),
            phase: Cell::new(Phase::Idle),
            has_own_connection: Cell::new(false),
            failing_back_since: Cell::new(None),
            oldest_extended: Cell::new(None),
            rest_due: Cell::new(None),
            command: Cell::new(None),
            waker: RefCell::new(None),
        });
        self.sessions.borrow_mut().push(Rc::downgrade(&handle));
        handle
    }

    /// Leaves a command for every session that has exceeded a limit.
    pub fn sweep(&self, now: ProcessTick, limits: &TimeLimits) {
        let TimeLimits { age: max_age, request: request_timeout, draining, .. } = *limits;
        let upstream_is_short = limits.upstream_is_waited_for || limits.upstream_is_nearly_full;
        self.sessions.borrow_mut().retain(|session| {
            let Some(session) = session.upgrade() else { return false };
            let idle = now.since(session.last_activity.get());
            let holds_what_is_short =
                limits.clients_are_many || limits.upstream_is_nearly_full && session.has_own_connection.get();
            let shortage_timeout = if holds_what_is_short { IDLE_TIMEOUT_IN_SHORTAGE } else { Duration::ZERO };
            let idle_timeout = session.idle_limit.get().or(limits.idle).unwrap_or(shortage_timeout);
            let phase = session.phase.get();
            let is_between_requests =
                matches!(phase, Phase::Idle | Phase::IdleAttached | Phase::Continuing | Phase::Exchanging);
            let command = if draining {
                (is_between_requests || phase == Phase::Listening).then_some(Command::Drain)
            } else if session.rest_due.get().is_some_and(|due| now >= due) {
                Some(Command::CloseUnfinished)
            } else if !matches!(phase, Phase::Working | Phase::Listening)
                && !idle_timeout.is_zero()
                && idle >= idle_timeout
            {
                Some(Command::CloseIdle)
            } else if is_between_requests && !max_age.is_zero() && now.since(session.opened) >= max_age {
                Some(Command::CloseAged)
            } else if phase == Phase::Exchanging && upstream_is_short && idle >= SASL_STEP_TIMEOUT {
                Some(Command::CloseExchange)
            } else if phase == Phase::IdleAttached && idle >= ANONYMOUS_ATTACHMENT_IDLE
                || phase == Phase::Continuing && upstream_is_short && idle >= PAGE_PAUSE_IN_SHORTAGE
            {
                Some(Command::Detach)
            } else if session.oldest_extended.get().is_some_and(|since| now.since(since) >= request_timeout) {
                Some(Command::ExpireExtended)
            } else {
                None
            };
            let may_move = limits.has_connections_to_move && session.has_own_connection.get()
                || limits.has_hopeless_waits && phase == Phase::Working
                || session.failing_back_since.get().is_some();
            if let Some(command) = command.or(session.command.get()).or(may_move.then_some(Command::FollowServer)) {
                session.tell(command);
            }
            true
        });
    }

    /// Makes every idle session give its upstream connection back, if it can do without.
    pub fn return_idle(&self) {
        for session in self.sessions.borrow().iter().filter_map(Weak::upgrade) {
            if session.phase.get() == Phase::IdleAttached
                && session.command.get().is_none_or(|it| it == Command::FollowServer)
            {
                session.tell(Command::Detach);
            }
        }
    }

    pub fn close_all(&self) {
        for session in self.sessions.borrow().iter().filter_map(Weak::upgrade) {
            session.tell(Command::Close);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CALM: TimeLimits = TimeLimits {
        idle: None,
        age: Duration::ZERO,
        request: Duration::from_secs(10),
        upstream_is_waited_for: false,
        upstream_is_nearly_full: false,
        clients_are_many: false,
        has_connections_to_move: false,
        has_hopeless_waits: false,
        draining: false,
    };

    fn command_after(seconds: u64, phase: Phase, has_own_connection: bool, limits: TimeLimits) -> Option<Command> {
        let table = SessionTable::default();
        let session = table.enter(ProcessTick(0));
        session.note_own_connection(has_own_connection);
        session.sleep(phase, None, Waker::noop());
        table.sweep(ProcessTick(seconds * 1_000), &limits);
        session.take_command()
    }

    #[test]
    fn by_default_a_client_may_be_idle_for_a_year() {
        for phase in [Phase::Idle, Phase::Continuing, Phase::Exchanging, Phase::Stalled] {
            assert_eq!(command_after(365 * 86_400, phase, true, CALM), None, "{phase:?}");
        }
    }

    #[test]
    fn when_connections_run_short_only_idle_clients_that_hold_the_scarce_kind_of_connection_are_closed() {
        let full = TimeLimits { upstream_is_nearly_full: true, ..CALM };
        assert_eq!(command_after(899, Phase::Idle, true, full), None);
        assert_eq!(command_after(900, Phase::Idle, true, full), Some(Command::CloseIdle));
        assert_eq!(command_after(900, Phase::Idle, false, full), None);
        let crowded = TimeLimits { clients_are_many: true, ..CALM };
        assert_eq!(command_after(900, Phase::Idle, false, crowded), Some(Command::CloseIdle));
        assert_eq!(command_after(900, Phase::Working, true, crowded), None);
    }

    #[test]
    fn a_configured_idle_timeout_applies_whether_or_not_connections_run_short() {
        let minute = TimeLimits { idle: Some(Duration::from_secs(60)), ..CALM };
        assert_eq!(command_after(60, Phase::Idle, false, minute), Some(Command::CloseIdle));
        let never = TimeLimits { idle: Some(Duration::ZERO), clients_are_many: true, ..CALM };
        assert_eq!(command_after(9_000, Phase::Idle, true, never), None);
    }
}
