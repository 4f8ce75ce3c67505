//! Reads the state of an account on the connection that carries its bind, so that both reach the same server, and holds
//! back passwords that could lock it.

use std::time::Duration;

use super::Session;
use crate::account::AccountState;
use crate::account::decide::{self, Budget, Decision};
use crate::codec::bind::Bind;
use crate::codec::code;
use crate::config::SoftLockout;
use crate::gate::Attempt;
use crate::logging::LoggedName;
use crate::metrics::BindDecision;
use crate::upstream::reader::{ReadError, Reader};

/// Time limit for a read. A bind goes on without it, unless the soft lockout needs it.
const LIMIT: Duration = Duration::from_millis(500);
/// Pause before a read is repeated.
const RETRY: Duration = Duration::from_millis(100);

/// Why there is no state of an account.
enum Unread {
    /// It cannot be read, and binds go on without it.
    Unknown,
    /// The soft lockout needs it, and the directory did not tell it in time.
    Late,
}

/// A bind that may be sent.
pub(super) struct Admitted {
    pub(super) attempt: Option<Attempt>,
    /// The state of the account before the bind. Not read for the password of the last login.
    pub(super) state: Option<AccountState>,
    pub(super) was_last_good: bool,
    /// The account's turn. It ends with the bind.
    _turn: Option<Attempt>,
}

impl Session {
    /// Reads the account, unless the password was right last time. If the password must not be tried, answers the client
    /// and returns `None`.
    pub(super) async fn admit(&mut self, bind: &Bind, attempt: Option<Attempt>) -> Option<Admitted> {
        let attempt = match attempt {
            Some(attempt) if !attempt.is_last_good() => attempt,
            attempt => {
                let was_last_good = attempt.is_some();
                return Some(Admitted { attempt, state: None, was_last_good, _turn: None });
            }
        };
        let admitted =
            |attempt, state, turn| Admitted { attempt: Some(attempt), state, was_last_good: false, _turn: turn };
        if attempt.is_in_shadow() {
            return Some(self.admit_in_shadow(bind, attempt).await);
        }
        let soft_lockout = self.soft_lockout();
        let turn = match &soft_lockout {
            None => None,
            Some(_) => match self.lock_account(bind).await {
                Ok(turn) => Some(turn),
                Err(Unread::Unknown) => return Some(admitted(attempt, None, None)),
                Err(Unread::Late) => return None,
            },
        };
        let state = match self.read_account(bind).await {
            Ok(state) => state,
            Err(Unread::Unknown) => return Some(admitted(attempt, None, turn)),
            Err(Unread::Late) => {
                self.answer_unread(bind);
                return None;
            }
        };
        let password = attempt.password();
        let attempt = match attempt.unless_still_wrong(&state) {
            Ok(attempt) => attempt,
            Err(verdict) => {
                drop(turn);
                self.answer_locally(bind, &verdict, BindDecision::CacheRejected, password).await;
                return None;
            }
        };
        if soft_lockout.is_some_and(|settings| self.is_held_back(&settings, &state, &attempt)) {
            drop(turn);
            let (verdict, logs) = attempt.hold_back();
            if logs {
                self.log_held_back(bind, &state);
            }
            self.answer_locally(bind, &verdict, BindDecision::LockoutRefused, password).await;
            return None;
        }
        Some(admitted(attempt, Some(state), turn))
    }

    /// Reads the account to know what `Enforce` would do, and if this bind locks it. The soft lockout does not count here: the directory's
    /// counter includes the failures that `Enforce` would have kept from it.
    async fn admit_in_shadow(&mut self, bind: &Bind, mut attempt: Attempt) -> Admitted {
        let state = self.state_of_account(bind).await;
        attempt.decide_in_shadow(state.as_ref());
        Admitted { attempt: Some(attempt), state, was_last_good: false, _turn: None }
    }

    /// Returns the settings of the soft lockout, or `None` if it is off.
    fn soft_lockout(&self) -> Option<SoftLockout> {
        let configured = self.worker.with_settings(|settings| settings.config.soft_lockout.clone());
        configured.filter(|_| !self.is_in_shadow())
    }

    /// Waits until no other session tries an unknown password for this account. If that takes too long, answers the
    /// client.
    async fn lock_account(&mut self, bind: &Bind) -> Result<Attempt, Unread> {
        let worker = self.worker.clone();
        let gate = &worker.shared.gate;
        let account = match gate.accounts.id(&gate.cache.name_key(bind.name())) {
            Some(account) => account,
            None => match self.read_account(bind).await {
                Ok(state) => state.account,
                Err(Unread::Late) => {
                    self.answer_unread(bind);
                    return Err(Unread::Late);
                }
                Err(Unread::Unknown) => return Err(Unread::Unknown),
            },
        };
        // A session that waits must not keep a connection, because the one whose turn it is needs one.
        self.become_anonymous();
        self.detach();
        let limit = worker.with_settings(|settings| settings.request_timeout);
        gate.lock_account(account, limit).await.map_err(|no_turn| {
            self.answer_without_turn(bind, no_turn);
            Unread::Late
        })
    }

    fn answer_unread(&mut self, bind: &Bind) {
        let text = "the directory does not tell how many failed binds the account has; try again";
        self.answer_unavailable(bind, code::BUSY, text);
    }

    /// Returns true if a failure of this password could bring the account too close to a lockout.
    fn is_held_back(&self, settings: &SoftLockout, state: &AccountState, attempt: &Attempt) -> bool {
        let &SoftLockout { reserve, unresolved_names: _ } = settings;
        self.failures_that_lock().is_some_and(|max_failures| {
            let budget = Budget { max_failures, reserve };
            let (budget, is_known) = if attempt.is_first_after_flush() {
                (budget.after_flush(), false)
            } else {
                (budget, attempt.is_known())
            };
            decide::unproven(state, budget, is_known) == Decision::Refuse
        })
    }

    fn log_held_back(&self, bind: &Bind, state: &AccountState) {
        let name = self.worker.shared.gate.cache.name_key(bind.name());
        let redact = self.worker.with_settings(|settings| settings.config.logging.redact_names);
        tracing::warn!(
            name = %LoggedName::new(bind.name(), name.short(), redact),
            source = %self.source,
            failures = state.failures,
            "passwords that were not right before are held back, because more failures would lock the account"
        );
    }

    /// Returns the number of failures with which the attached directory locks an account, if it is known.
    fn failures_that_lock(&self) -> Option<u32> {
        let attached = self.attached.as_ref()?;
        let reader = self.worker.with_settings(|settings| settings.targets.reader.clone())?;
        Some(reader.directory(&attached.target().name)?.policy()?.max_failures)
    }

    /// Returns the state of the account that the bind names, if it can be read.
    pub(super) async fn state_of_account(&mut self, bind: &Bind) -> Option<AccountState> {
        self.read_account(bind).await.ok()
    }

    /// Reads the account that the bind names.
    ///
    /// Afterwards the connection belongs to the proxy's reading account, until the bind is sent or the session becomes
    /// anonymous. The client chooses the entry, so a failure here must not affect any other bind: only the reader's own
    /// survey finds a server unreadable.
    async fn read_account(&mut self, bind: &Bind) -> Result<AccountState, Unread> {
        let worker = self.worker.clone();
        let (reader, timeout) =
            worker.with_settings(|settings| (settings.targets.reader.clone(), settings.request_timeout));
        let is_needed = self.soft_lockout().is_some();
        let reader = reader.ok_or(Unread::Unknown)?;
        let accounts = &worker.shared.gate.accounts;
        let began = worker.now();
        loop {
            let error = match self.read_once(bind, &reader, if is_needed { timeout } else { LIMIT }).await? {
                Ok(state) => {
                    accounts.read(worker.shared.gate.cache.name_key(bind.name()), state.clone(), worker.now());
                    return Ok(state);
                }
                Err(error) => error,
            };
            tracing::debug!(%error, "cannot read the state of an account");
            if !(is_needed && error.is_temporary()) {
                return Err(Unread::Unknown);
            }
            if worker.now().since(began) >= timeout {
                return Err(Unread::Late);
            }
            tokio::time::sleep(RETRY).await;
        }
    }

    async fn read_once(
        &mut self,
        bind: &Bind,
        reader: &Reader,
        limit: Duration,
    ) -> Result<Result<AccountState, ReadError>, Unread> {
        let (worker, is_dedicated) = (self.worker.clone(), self.dedicated.is_some());
        let attached = self.attach_for_bind(bind).await.map_err(|_| Unread::Unknown)?;
        if is_dedicated {
            // The login of the reading account must not be among the binds of the client's connection.
            let Some(mut other) = worker.pool.checkout_for_reading(attached.target(), limit).await else {
                return Ok(Err(ReadError::Busy));
            };
            let read = other.read_account(reader, bind.name(), limit).await;
            if !matches!(read, Err(ReadError::Exchange(_))) {
                worker.pool.give_back(*other);
            }
            return Ok(read);
        }
        let read = attached.read_account(reader, bind.name(), limit).await;
        if matches!(read, Err(ReadError::Exchange(_))) {
            self.attached = None;
        }
        Ok(read)
    }
}
