//! Logs in the reading account, in such a way that a wrong password cannot lock it.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::first_login::{Refused, Report};
use super::refusal::Refusal;
use super::surveys::Survey;
use super::{MESSAGE_ID, OTHER, ReadError, Reader};
use crate::account::ROUNDING;
use crate::clock::{Clock, Tick};
use crate::codec::bind::Bind;
use crate::codec::code;
use crate::config::DirectoryLogin;
use crate::upstream::connection::UpstreamConnection;
use crate::upstream::connection::bound_as::ReaderId;

const LOGIN_MESSAGE_ID: u32 = MESSAGE_ID + 1;
/// A directory counts no attempt while it says that the account is locked, and an administrator may end that any time.
const LOCK_RETRY: Duration = Duration::from_secs(5);

/// The reading account with one password. A reload that changes neither keeps it.
pub(super) struct Login {
    id: ReaderId,
    pub(super) account: DirectoryLogin,
    refused: Mutex<Option<Barred>>,
    /// Its own, because it outlives a reader.
    clock: Clock,
    /// Set after the first login.
    is_proven: AtomicBool,
    /// One login at a time, so that a wrong password costs the account one failure.
    turn: Semaphore,
}

/// A refusal of the reading account that stands.
#[derive(Clone, Copy)]
struct Barred {
    refusal: Refusal,
    at: Tick,
    /// The time until the next attempt. `None`: there is none.
    pause: Option<Duration>,
}

impl Login {
    pub(super) fn new(account: DirectoryLogin) -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        Self {
            id: ReaderId(NEXT.fetch_add(1, Ordering::Relaxed)),
            account,
            refused: Mutex::new(None),
            clock: Clock::start(),
            is_proven: AtomicBool::new(false),
            turn: Semaphore::new(1),
        }
    }

    fn bar(&self, refusal: Refusal, pause: Option<Duration>) -> ReadError {
        *self.refused.lock() = Some(Barred { refusal, at: self.clock.now(), pause });
        ReadError::CredentialsRefused(refusal)
    }
}

impl Reader {
    pub(super) async fn log_in(&self, connection: &mut UpstreamConnection, deadline: Tick) -> Result<(), ReadError> {
        let Some(login) = &self.login else {
            let anonymous = connection.is_anonymous() || connection.become_anonymous(self.left(deadline)).await?;
            return if anonymous { Ok(()) } else { Err(ReadError::AnonymousRefused) };
        };
        if connection.is_reader(login.id) {
            return Ok(());
        }
        let _turn = self.take(&login.turn, deadline).await?;
        let barred = *login.refused.lock();
        if let Some(barred) =
            barred.filter(|barred| barred.pause.is_none_or(|pause| login.clock.now().since(barred.at) < pause))
        {
            return Err(ReadError::CredentialsRefused(barred.refusal));
        }
        let report = self.ask_for_first_login(login, deadline).await?;
        let DirectoryLogin { name, password } = &login.account;
        let bind = Bind::simple(LOGIN_MESSAGE_ID, name, password.expose());
        // OpenLDAP tells a lock or an expiry only in this control.
        let bind = bind.with_password_policy().filter(|_| self.asks_for_policy).unwrap_or(bind);
        let (result, verdict) = connection.log_in(&bind, login.id, self.left(deadline)).await?;
        let refusal = Refusal::of(result, verdict.as_ref());
        // The right password of a locked account must not be remembered as wrong.
        if let Some(report) = report.filter(|_| refusal.may_be_wrong_password()) {
            report(connection.target.name.clone(), result);
        }
        match result {
            code::SUCCESS => {
                login.is_proven.store(true, Ordering::Relaxed);
                if login.refused.lock().take().is_some() {
                    self.surveys.lock().retain(|_, survey| matches!(survey, Survey::Known(_)));
                    self.witnesses.news.notify_one();
                }
                if refusal.is_until_changed() { Err(ReadError::MustChange) } else { Ok(()) }
            }
            // These say nothing about the password.
            code @ (code::OPERATIONS_ERROR | code::BUSY | code::UNAVAILABLE | OTHER) => Err(ReadError::Failed(code)),
            code => {
                if barred.is_none_or(|barred| barred.refusal != refusal) {
                    tracing::warn!(upstream = %connection.target.name, code, "the directory refuses the reading account");
                }
                let same = barred.filter(|barred| barred.refusal == refusal);
                let pause =
                    same.map_or_else(|| self.pause_after(refusal, login, &connection.target.name), |it| it.pause);
                Err(login.bar(refusal, pause))
            }
        }
    }

    /// Returns the time after which a refused password can be tried again without any risk for the account.
    fn pause_after(&self, refusal: Refusal, login: &Login, upstream: &str) -> Option<Duration> {
        if refusal.is_lock() {
            return Some(LOCK_RETRY);
        }
        // A password that was right may have been changed since. Then its failures must never add up.
        let may_be_lock = refusal.may_hide_lock() && login.is_proven.load(Ordering::Relaxed);
        let policy = self.directory(upstream).filter(|_| may_be_lock)?.policy()?;
        Some(policy.lockout?.max(policy.window?) + ROUNDING)
    }

    /// Waits until this member of the cluster may try the password, unless it was right before.
    async fn ask_for_first_login(&self, login: &Login, deadline: Tick) -> Result<Option<Report>, ReadError> {
        let Some(others) = self.first_login.get().filter(|_| !login.is_proven.load(Ordering::Relaxed)) else {
            return Ok(None);
        };
        let DirectoryLogin { name, password } = &login.account;
        match tokio::time::timeout(self.left(deadline), others.ask(name, password.expose())).await {
            Ok(Ok(report)) => Ok(Some(report)),
            Ok(Err(Refused::Before(code))) => Err(login.bar(Refusal::of(code, None), None)),
            Ok(Err(Refused::Busy)) | Err(_) => Err(ReadError::Busy),
        }
    }
}
