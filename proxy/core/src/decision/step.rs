//! The interface between a [`Flow`](super::flow::Flow) and its *driver*, which performs the steps: a session, or a
//! simulation.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_config::SoftLockout;

use super::account_lock::AccountLock;
use super::accounts::{Accounts, Read};
use super::ask_coordinator::CoordinatorAnswer;
use super::login_queue::LoginRate;
pub use super::login_queue::{SlotResult, Slots};
use super::unprotected::UnprotectedAttempt;
use crate::account::decide::Retention;
use crate::account::invisible::Sign;
use crate::account::{AccountId, ClockSample};
use crate::client_origin::ClientOrigin;
use crate::stats::lock_sightings::BindAtLock;
use crate::store::{
    BindCache, Conclusion, Credential, LdapVersion, NameKey, Outcome, Release, Settled, StoreEffect, Verdict,
    VerdictClass,
};
use crate::time::Tick;

/// The timeout for getting one of an account's slots for concurrent logins. After it, the bind proceeds without one
/// ([`SlotResult::Missed`]), because a service must not stall while some of its logins hang at one server.
pub const LOGIN_SLOT_TIMEOUT: Duration = Duration::from_secs(1);

/// Gives a flow (the state machine of one bind) access to its member and to the bind. The flow keeps no data from the
/// driver between steps, so no password leaves the driver.
pub trait Driver {
    /// The sending half of a channel. It stays in the store while a bind waits for an identical one.
    type Waiter;
    /// The receiving half, which stays with the waiting bind.
    type Ticket;

    fn cache(&self) -> &BindCache<Self::Waiter>;
    fn accounts(&self) -> &Accounts;
    fn request(&self) -> Request<'_>;
    /// Returns the cluster time.
    fn now(&self) -> Tick;
    fn new_waiter(&self) -> (Self::Waiter, Self::Ticket);
    /// Returns true if another member coordinates the binds of this name.
    fn is_owned_by_peer(&self, credential: &Credential) -> bool;
    /// Returns the number of members, including this one.
    fn members(&self) -> u32;

    /// Returns the client's origin, if a directory on this host may get binds from both origins.
    fn origin(&self) -> Option<ClientOrigin> {
        None
    }

    /// Returns the check for password spraying, or `None` if `spraying` is not configured.
    fn sprays(&self) -> Option<&dyn SprayCheck> {
        None
    }
}

/// What `spraying` knows about the password of a bind.
pub trait SprayCheck {
    /// Returns true if any password is currently rejected as sprayed.
    fn may_refuse(&self) -> bool;
    /// Returns true if this password is rejected as sprayed, and counts the rejection.
    fn refuses(&self, name: NameKey, account: Option<AccountId>) -> bool;
}

/// A simple bind.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    pub version: LdapVersion,
    pub name: &'a [u8],
    /// The password as the client sent it.
    pub password: &'a [u8],
    /// What is hashed: the password, with the controls that may change the directory's answer.
    pub secret: &'a [u8],
}

impl<'a> Request<'a> {
    pub fn without_controls(name: &'a [u8], password: &'a [u8]) -> Self {
        Self { version: LdapVersion::V3, name, password, secret: password }
    }
}

/// The protections that the configuration enables.
#[derive(Clone, Debug, Default)]
pub struct Protection {
    /// `checkSeconds`: for how long a read of an account is used before it is read again. `None` without `directory`.
    pub reread_after: Option<Duration>,
    pub soft_lockout: Option<SoftLockout>,
    /// True in shadow mode, which sends every bind and only counts what it would have rejected.
    pub is_shadow: bool,
}

impl Protection {
    pub(super) fn reads_accounts(&self) -> bool {
        self.reread_after.is_some()
    }

    /// Returns the soft lockout settings, or `None` in shadow mode. Every bind is sent there, so the directory's
    /// failure count includes the failures that `Enforce` would have prevented, and does not show what `Enforce` would
    /// have throttled.
    pub(super) fn enforced_soft_lockout(&self) -> Option<&SoftLockout> {
        self.soft_lockout.as_ref().filter(|_| self.reads_accounts() && !self.is_shadow)
    }

    /// Returns `extraGuesses`, or `None` if guessing is not limited.
    #[inline]
    pub(super) fn guess_limit(&self) -> Option<u32> {
        self.enforced_soft_lockout()?.guess_limit()
    }
}

/// What the driver has to do next. The last three variants end the flow.
#[derive(Clone, Debug)]
pub enum Step<Ticket> {
    /// Wait for the end of an identical bind, or for a turn in a guess limit queue, and report
    /// [`StepResult::Released`].
    AwaitIdentical(Ticket),
    /// Ask the coordinator of the name ([`super::ask_coordinator`]), and report [`StepResult::CoordinatorAnswered`].
    AskCoordinator,
    /// Release any earlier account mutex and login slot, pause for `after`, wait for this mutex, and report
    /// [`StepResult::Locked`] or [`StepResult::LockedWithoutWaiting`]. Hold it until the flow has ended and its
    /// [`Output`] has been passed on, so that the next holder knows this bind's result.
    Lock {
        lock: AccountLock,
        after: Duration,
    },
    /// Release any earlier login slot, wait up to [`LOGIN_SLOT_TIMEOUT`] for one of these slots, and report
    /// [`StepResult::Slot`]. Hold the slot until the flow has ended, like an account mutex.
    TakeSlot(Slots),
    /// Pause for `after`, read the account on the connection that carries the bind, and report [`StepResult::Read`].
    Read {
        after: Duration,
        /// True if the soft lockout depends on the read. Otherwise use a short timeout, so that a slow read does not
        /// delay the bind.
        is_needed: bool,
    },
    /// Send the bind, once, and report [`StepResult::Answered`] or [`StepResult::GaveUp`].
    Send {
        /// The reason why soft lockout cannot guarantee that a failure of this bind will not lock the account.
        unprotected: Option<UnprotectedAttempt>,
    },
    /// Make one request to the directory that would get the bind, without the password. Then wait until this step has
    /// taken `duration`, and report [`StepResult::Imitated`].
    Imitate {
        duration: Duration,
    },
    /// Give the client the directory's answer.
    PassAnswer(BindOutcome),
    Refuse {
        verdict: Arc<Verdict>,
        reason: RefusalReason,
    },
    /// Answer with an error that says nothing about the password.
    Fail(FlowError),
}

/// The result of a [`Step`].
#[derive(Debug)]
pub enum StepResult {
    /// The wait for another bind has ended. `None` if that bind took too long.
    Released(Option<Release>),
    CoordinatorAnswered(CoordinatorAnswer),
    Locked(Result<(), FlowError>),
    /// The account's mutex was free, and the bind still has the connection of its last account read.
    LockedWithoutWaiting,
    Slot(SlotResult, LoginRate),
    /// `None` if there is no connection to a directory.
    Read(Option<Read>),
    Answered(Outcome),
    /// The driver has closed the connection of a bind that got no answer. The directory may still count that bind.
    GaveUp,
    Imitated(Result<(), FlowError>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefusalReason {
    /// The password has failed for this name or its account.
    StillWrong,
    /// An identical bind has just got this answer, here or at another member.
    Coalesced,
    /// Soft lockout throttles the password. For the first password that is throttled at the current failure count,
    /// `began_at` holds that count.
    Throttled { began_at: Option<u32> },
    /// No account has the name, and the soft lockout rejects such names.
    NoAccount,
    /// The password has failed for many other accounts.
    Sprayed,
    /// The guess limit blocks this source, so every password for the account is rejected.
    Blocked,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlowError {
    /// The coordinator of the name cannot be reached, and `coordination: Strict` forbids proceeding without it.
    CoordinatorUnreachable,
    /// Another bind took too long.
    TimedOut,
    /// It is not known whether a failure would lock the account.
    FailuresUnknown,
    NoDirectory,
}

/// What was learned from a bind that could be sent.
#[derive(Clone, Copy, Debug)]
pub struct BindOutcome {
    /// The directory's result code, and its meaning. `None` without a readable answer.
    pub answer: Option<(u32, VerdictClass)>,
    pub retention: Retention,
    /// In shadow mode, whether `Enforce` would have kept the bind from the directory.
    pub would_be_refused: Option<bool>,
    /// True if the account was not locked before the bind, and is locked now.
    pub has_locked: bool,
    /// True if the directory has answered "locked" for an account that has been idle for too long.
    pub is_idle_lock: bool,
    /// True if the password is assumed to be one of the incorrect passwords that locked the account, regardless of what
    /// the answer says.
    pub has_helped_to_lock: bool,
    /// Set if the account was locked after the bind.
    pub at_lock: Option<BindAtLock>,
    /// The time that the directory has written for the failure, if the account reads before and after the bind came
    /// from one server.
    pub clock_sample: Option<ClockSample>,
    /// Set if only the answer has shown that the bind put its account at risk.
    pub unprotected: Option<UnprotectedAttempt>,
    /// Set if the name has logged in, and may have no visible entry.
    pub invisible: Option<Sign>,
    /// True if a rejection that says nothing about the password concerns a real account, and not an invented name.
    pub is_uncached_rejection: bool,
    /// True if the name is known to have logged in, now or earlier. A successful account read is no proof of that: any
    /// client can make the proxy read the entry of a contact.
    pub has_logged_in: bool,
}

impl BindOutcome {
    pub(super) fn unanswered(would_be_refused: Option<bool>) -> Self {
        Self {
            answer: None,
            retention: Retention::Nothing,
            would_be_refused,
            has_locked: false,
            is_idle_lock: false,
            has_helped_to_lock: false,
            at_lock: None,
            clock_sample: None,
            unprotected: None,
            invisible: None,
            is_uncached_rejection: false,
            has_logged_in: false,
        }
    }
}

/// What the driver passes on after each call, in the order of the fields. The other members must learn a bind's outcome
/// before the next bind with its password is released, or that bind could be sent although the answer is known.
#[must_use = "effects must be published, and waiters released"]
pub struct Output<Waiter> {
    pub outcome: Option<BindOutcome>,
    pub effects: Vec<StoreEffect>,
    pub released: Vec<(Waiter, Release)>,
    /// The outcome to report to the coordinator of the name, if it gave permission to forward the bind.
    pub conclusion: Option<Conclusion>,
}

impl<Waiter> Output<Waiter> {
    #[inline]
    pub(super) fn add_effects(&mut self, effects: Vec<StoreEffect>) {
        if self.effects.is_empty() {
            self.effects = effects;
        } else {
            self.effects.extend(effects);
        }
    }

    pub(super) fn add(&mut self, Settled { class: _, conclusion, released, effects }: Settled<Waiter>) {
        self.add_effects(effects);
        if self.released.is_empty() {
            self.released = released;
        } else {
            self.released.extend(released);
        }
        self.conclusion = Some(conclusion);
    }
}

impl<Waiter> Default for Output<Waiter> {
    fn default() -> Self {
        Self { outcome: None, effects: Vec::new(), released: Vec::new(), conclusion: None }
    }
}
