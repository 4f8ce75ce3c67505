//! Sends one bind to the directory, at most once, records the verdict, and answers the client.

use std::sync::Arc;

use super::Session;
use super::attach::code_of;
use super::state::Login;
use crate::account::{AccountState, decide};
use crate::bind::{Outcome, PolicyError, Verdict};
use crate::codec::bind::{Bind, Method};
use crate::codec::{code, edit};
use crate::gate::Attempt;
use crate::logging::LoggedName;
use crate::metrics::{BindDecision, BindResult, Operation, OwnReason, UpstreamResult, Would};
use crate::net::stream::Liveness;
use crate::stats::Failed;
use crate::upstream::attachment::Attachment;
use crate::upstream::connection::ExchangeError;
use crate::upstream::pool::CheckoutError;
use crate::upstream::pool::exclusive::ExclusiveConnection;
use crate::upstream::shared::membership::Membership;
use crate::upstream::target::session_slots::HeldByClients;

/// Active Directory's sub-code for a locked account.
const AD_LOCKED: &[u8] = b"data 775";

pub(super) struct Answer {
    pub(super) message: Vec<u8>,
    /// `None` if the answer is not a readable LDAPResult.
    pub(super) verdict: Option<Verdict>,
    /// The configured name of the server that answered.
    pub(super) upstream: Arc<str>,
}

/// The error for the client if the directory gave no answer to its bind.
pub(super) struct Unanswered {
    pub(super) code: u32,
    pub(super) text: String,
}

impl From<CheckoutError> for Unanswered {
    fn from(error: CheckoutError) -> Self {
        Self { code: code_of(&error), text: error.to_string() }
    }
}

impl Session {
    /// Forwards the bind, records the verdict, and answers the client.
    pub(super) async fn ask_directory(&mut self, bind: &Bind, attempt: Option<Attempt>) {
        let Some(admitted) = self.admit(bind, attempt).await else { return };
        self.note_bind_for_searches();
        let serial = self.worker.groups.next_serial();
        let answer = match self.send_bind(bind).await {
            Ok(answer) => answer,
            Err(Unanswered { code, text }) => {
                // Dropping the attempt counts as a transport error, and the next waiting bind gets its turn.
                drop(admitted);
                self.answer_unavailable(bind, code, &text);
                return;
            }
        };
        self.login = Login::after(bind, answer.verdict.as_ref());
        self.record_bind(bind, &answer);
        self.log_answer(bind, &answer);
        if let Some(mut attempt) = admitted.attempt {
            attempt.inspect(bind.password().unwrap_or_default());
            let refused = answer.verdict.as_ref().is_some_and(|verdict| verdict.code() == code::INVALID_CREDENTIALS);
            let (before, was_last_good) = (admitted.state, admitted.was_last_good);
            let after =
                if refused && (before.is_some() || was_last_good) { self.state_of_account(bind).await } else { None };
            let is_locked = |state: &Option<AccountState>| state.as_ref().map(|state| state.lock.is_in_force());
            let was_locked_now = is_locked(&before) == Some(false) && is_locked(&after) == Some(true);
            let lesson = decide::refused(before.as_ref(), after.as_ref(), was_last_good);
            let upstream = answer.upstream;
            let outcome = answer.verdict.map_or(Outcome::Fault, |verdict| Outcome::Verdict { verdict, upstream });
            let passwords = attempt.password();
            let would = attempt.settle(outcome, lesson);
            if refused {
                let name = self.worker.shared.gate.cache.name_key(bind.name());
                let failed = match would {
                    None => Failed::Forwarded(passwords),
                    Some(would) => Failed::InShadow { passwords, avoidable: would == Would::Refuse },
                };
                self.record_failure(name, bind.name(), failed, self.worker.now());
                if would.is_some() && was_locked_now {
                    self.worker.shared.gate.record_lockout(name);
                }
            }
        }
        let membership =
            matches!(self.login, Login::Bound(_)).then(|| self.worker.groups.admit(bind, serial)).flatten();
        if let Err(held) = self.keep_or_detach(membership).await {
            self.login = Login::Unattached(held);
        }
        self.client.queue().extend_from_slice(&answer.message);
    }

    /// Sends the bind to a directory, at most once, and returns the answer.
    pub(super) async fn send_bind(&mut self, bind: &Bind) -> Result<Answer, Unanswered> {
        let worker = self.worker.clone();
        self.attach_for_bind(bind).await?;
        if let Some(dedicated) = &mut self.dedicated {
            dedicated.note_sent_bind();
        }
        let addressed = self.bind_with_client_address(bind);
        let Some(attached) = self.attached.as_mut().and_then(Attachment::own) else {
            return Err(CheckoutError::Unavailable.into());
        };
        let bind = addressed.as_ref().unwrap_or(bind);
        let (adds, timeout) = worker.with_settings(|settings| {
            (settings.targets.adds_password_policy(attached.target()), settings.request_timeout)
        });
        let extended = if adds { bind.with_password_policy() } else { None };
        let (started, answers) = (worker.shared.clock.precise(), attached.target().state.answers());
        let exchanged = attached.bind(extended.as_ref().unwrap_or(bind), timeout).await;
        let metrics = &attached.target().metrics;
        match exchanged {
            Ok((message, answer)) => {
                attached.target().state.bind_timeouts.clear();
                let taken = started.elapsed();
                metrics.duration(Operation::Bind, taken);
                worker.shared.metrics.request_forwarded(Operation::Bind, taken);
                let verdict = Verdict::from_response(&message, &answer).ok();
                metrics.request(Operation::Bind, upstream_result(verdict.as_ref()));
                let stripped = extended.and_then(|_| edit::strip_password_policy_response(&message, &answer).ok());
                let upstream = attached.target().name.clone();
                Ok(Answer { message: stripped.unwrap_or(message), verdict, upstream })
            }
            Err(error) => {
                let (result, text) = match error {
                    ExchangeError::Timeout(limit) => {
                        worker.pool.record_timeout(attached.target(), answers, limit);
                        (UpstreamResult::Timeout, "the directory did not answer in time")
                    }
                    ExchangeError::Lost(_) | ExchangeError::Disconnected | ExchangeError::Garbage(_) => {
                        (UpstreamResult::ConnectionLost, "the connection to the directory was lost")
                    }
                };
                metrics.request(Operation::Bind, result);
                tracing::debug!(upstream = %attached.target().name, %error, "bind got no answer; it is not retried");
                (self.attached, self.last_server) = (None, None);
                Err(Unanswered { code: code::UNAVAILABLE, text: text.to_owned() })
            }
        }
    }

    /// Returns a connection on which the bind may be sent.
    pub(super) async fn attach_for_bind(&mut self, bind: &Bind) -> Result<&mut ExclusiveConnection, Unanswered> {
        let worker = self.worker.clone();
        self.leave_unfit_connection(bind)?;
        if !self.continues_login(bind)
            && let Some(attached) = self.attached.as_mut().and_then(Attachment::own)
            && !worker.pool.is_alive(attached).await
        {
            self.attached = None;
            self.login = Login::Anonymous;
        }
        if self.attached.is_none() {
            let need = worker.pool.need_of(bind);
            self.attached = Some(match self.take_dedicated(need).await? {
                Some(dedicated) => dedicated,
                None => Attachment::Own(worker.pool.checkout(need, self.last_server.as_deref()).await?, None),
            });
        }
        self.attached.as_mut().and_then(Attachment::own).ok_or_else(|| CheckoutError::Unavailable.into())
    }

    /// All steps of a SASL or NTLM login must use the same connection.
    fn continues_login(&self, bind: &Bind) -> bool {
        !bind.is_simple() && matches!(self.login, Login::SaslUnderWay | Login::Opaque | Login::OpaqueMaybeWrapped)
    }

    /// Gives the attached connection up if the bind must not be sent on it.
    fn leave_unfit_connection(&mut self, bind: &Bind) -> Result<(), Unanswered> {
        self.account_for_requests();
        if self.dedicated.is_some() {
            self.detach();
        }
        let Some(attached) = &self.attached else { return Ok(()) };
        let continues = self.continues_login(bind);
        let is_fit = continues || (attached.takes_binds() && self.worker.pool.is_right_server(attached.target(), bind));
        // The server may have just closed the connection. Check before the write, because a bind is never sent twice.
        let gone = match attached.liveness() {
            Liveness::Quiet => false,
            // Late answers to an abandoned operation do not end an exchange.
            Liveness::Readable => !continues,
            Liveness::Closed => true,
        };
        if gone {
            self.attached = None;
            if continues && self.login == Login::SaslUnderWay {
                let text = "the connection to the directory was lost".to_owned();
                return Err(Unanswered { code: code::UNAVAILABLE, text });
            }
        } else if !is_fit {
            // The connection may still deliver late answers to abandoned operations under any message ID. Also, 389 DS
            // refuses the controls of a bind that follows one of version 2, and another server may count the failures
            // of this name.
            self.login = Login::Anonymous;
            self.detach();
        }
        Ok(())
    }

    fn record_bind(&self, bind: &Bind, answer: &Answer) {
        let anonymous = bind.method() == Method::NoPassword;
        let decision = if anonymous { BindDecision::Anonymous } else { BindDecision::Upstream };
        let verdict = answer.verdict.as_ref();
        let result = verdict.map_or(BindResult::Other, |verdict| BindResult::from_code(verdict.code()));
        if verdict.is_some_and(shows_lock) {
            self.worker.shared.metrics.upstream_lockout_seen();
        }
        self.count_bind(decision, result);
    }

    /// Logs the answer. The name is redacted unless the configuration says otherwise.
    fn log_answer(&self, bind: &Bind, answer: &Answer) {
        if !tracing::enabled!(tracing::Level::DEBUG) || bind.method() == Method::Unreadable {
            return;
        }
        let key = self.worker.shared.gate.cache.name_key(bind.name());
        let redact = self.worker.with_settings(|settings| settings.config.logging.redact_names);
        tracing::debug!(
            name = %LoggedName::new(bind.name(), key.short(), redact),
            source = %self.source,
            listener = %self.listener.name,
            upstream = %answer.upstream,
            result = answer.verdict.as_ref().map(Verdict::code),
            "bind answered by the directory"
        );
    }

    /// Keeps the connection if the client has logged in on it.
    ///
    /// After a bind, an anonymous session keeps no connection: the one that carried the bind may still have an earlier
    /// identity. The pool makes it anonymous before it lends it for anything but a simple bind.
    ///
    /// # Errors
    /// The login has no connection, because the next bind of another client needs it.
    pub(super) async fn keep_or_detach(&mut self, membership: Option<Membership>) -> Result<(), HeldByClients> {
        let worker = self.worker.clone();
        let never_shares = match self.login {
            Login::Anonymous => {
                self.detach();
                return Ok(());
            }
            Login::Restricted(_) => Some(OwnReason::Restricted),
            Login::Opaque | Login::OpaqueMaybeWrapped => Some(OwnReason::Sasl),
            Login::Bound(_) | Login::Unattached(_) | Login::SaslUnderWay => None,
        };
        if let Some(reason) = never_shares {
            worker.shared.metrics.sharing.own_connection(reason);
        }
        if let Some(Attachment::Own(own, _)) = self.attached.take() {
            self.last_server = Some(own.target().state.clone());
            self.attached = Some(worker.groups.keep(own, membership).await?);
            if self.shares_last {
                self.share_last();
            }
        }
        Ok(())
    }
}

/// Returns whether the answer says that the account is locked, in any of the forms that directories use.
fn shows_lock(verdict: &Verdict) -> bool {
    verdict.password_policy_error() == Some(PolicyError::AccountLocked)
        || verdict.code() == code::CONSTRAINT_VIOLATION
        || verdict.diagnostic().windows(AD_LOCKED.len()).any(|window| window == AD_LOCKED)
}

fn upstream_result(verdict: Option<&Verdict>) -> UpstreamResult {
    verdict.map_or(UpstreamResult::Other, |verdict| UpstreamResult::from_code(verdict.code()))
}
