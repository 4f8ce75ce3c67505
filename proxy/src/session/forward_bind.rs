//! Sends one bind to the directory, at most once.

use std::sync::Arc;

use bindproxy_core::store::{Outcome, PolicyError, Verdict};

use super::Session;
use super::state::Login;
use crate::codec::bind::{Bind, Method};
use crate::codec::{code, edit};
use crate::logged_name::LoggedName;
use crate::metrics::{BindDecision, BindResult, Operation, OwnReason, UpstreamResult};
use crate::net::stream::Liveness;
use crate::refusal::{ErrorAnswer, Refusal};
use crate::upstream::attachment::Attachment;
use crate::upstream::connection::ExchangeError;
use crate::upstream::health::view::BindAnswer;
use crate::upstream::pool::exclusive::ExclusiveConnection;
use crate::upstream::pool::{CheckoutError, Need};
use crate::upstream::select::affinity::NameHash;
use crate::upstream::server::Target;
use crate::upstream::server::addresses::Address;
use crate::upstream::server::session_slots::HeldByClients;
use crate::upstream::shared::membership::Membership;
use crate::upstream::shared::queue::Serial;

/// How Active Directory and FreeIPA say that an account is locked.
const LOCKED: [&[u8]; 3] = [b"data 775", b"Too many failed logins", b"Entry permanently locked"];

pub(super) struct Answer {
    pub(super) message: Vec<u8>,
    /// `None` if the answer is not a readable LDAPResult.
    pub(super) verdict: Option<Verdict>,
    /// The configured name of the server that answered.
    pub(super) upstream: Arc<str>,
    /// Another server with whose outage this refusal belongs. It is remembered as briefly as one of that server.
    distrusted: Option<Arc<str>>,
    /// `None` for a success.
    pub(super) refused_at: Option<(Arc<Target>, Arc<Address>)>,
    /// Taken before the bind was sent.
    pub(super) serial: Serial,
}

impl Answer {
    pub(super) fn take_outcome(&mut self) -> Outcome {
        let upstream = self.distrusted.as_ref().unwrap_or(&self.upstream).clone();
        self.verdict.take().map_or(Outcome::Fault, |verdict| Outcome::Verdict { verdict, upstream })
    }
}

impl Session {
    /// Sends the bind to a directory, at most once, and returns the answer.
    pub(super) async fn send_bind(&mut self, bind: &Bind) -> Result<Answer, ErrorAnswer> {
        let worker = self.worker.clone();
        let serial = worker.groups.next_serial();
        worker.with_settings(|settings| settings.targets.note_request(|| Some(bind.name()), || worker.now()));
        // Boxed, because these rare steps would enlarge the state of every login.
        let is_retrial = worker.pool.has_suspect() && Box::pin(self.attach_for_retrial(bind)).await;
        if !is_retrial {
            self.attach_for_bind(bind, Need::SimpleBind).await?;
        }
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
                let taken = started.elapsed();
                metrics.duration(Operation::Bind, taken);
                worker.shared.metrics.request_forwarded(Operation::Bind, taken);
                let verdict = Verdict::from_response(&message, &answer).ok();
                metrics.request(Operation::Bind, upstream_result(verdict.as_ref()));
                let code = verdict.as_ref().map(Verdict::code);
                attached.target().bind_answered(attached.address(), bind, code);
                let is_news = worker.pool.watches_logins() && code.map(BindAnswer::of) == Some(BindAnswer::Checked);
                let distrusted = is_news
                    .then(|| worker.pool.report_login(attached.address(), bind, code == Some(code::SUCCESS)))
                    .flatten();
                let refused_at =
                    (code != Some(code::SUCCESS)).then(|| (attached.target().clone(), attached.address().clone()));
                let stripped = extended.and_then(|_| edit::strip_password_policy_response(&message, &answer).ok());
                let upstream = attached.target().name.clone();
                // If the server is empty after all, its refusal says nothing about the password.
                if is_retrial
                    && (code != Some(code::SUCCESS) || !Box::pin(worker.pool.finish_retrial(attached, bind)).await)
                {
                    self.attached = None;
                    return Err(Refusal::RetrialFailed.into());
                }
                Ok(Answer { message: stripped.unwrap_or(message), verdict, upstream, distrusted, refused_at, serial })
            }
            Err(error) => {
                let (result, refusal) = match error {
                    ExchangeError::Timeout(limit) => {
                        attached.address().suspect(bind, BindAnswer::none_within(limit));
                        worker.pool.report_timeout(attached, bind, answers, limit);
                        (UpstreamResult::Timeout, Refusal::TimedOut)
                    }
                    ExchangeError::Lost(_) | ExchangeError::Disconnected | ExchangeError::Garbage(_) => {
                        attached.address().suspect(bind, BindAnswer::DROPPED);
                        (UpstreamResult::ConnectionLost, Refusal::ConnectionLost)
                    }
                };
                metrics.request(Operation::Bind, result);
                if is_retrial {
                    worker.pool.cancel_retrial(attached.target());
                }
                attached.address().note_loss(worker.now());
                tracing::debug!(upstream = %attached.target().name, %error, "bind got no answer; it is not retried");
                (self.attached, self.last_server) = (None, None);
                Err(refusal.into())
            }
        }
    }

    /// Returns a connection on which the bind may be sent. `simple` is the need of a simple bind.
    pub(super) async fn attach_for_bind(
        &mut self,
        bind: &Bind,
        simple: fn(Option<NameHash>) -> Need,
    ) -> Result<&mut ExclusiveConnection, ErrorAnswer> {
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
            let need = match self.need_of(bind) {
                Need::SimpleBind(name) => simple(name),
                other => other,
            };
            if let Some(avoided) = worker.pool.address_to_avoid(bind) {
                Box::pin(self.attach_avoiding(&avoided, need)).await;
            }
            if self.attached.is_none() {
                self.attached = Some(match self.take_dedicated(need).await? {
                    Some(dedicated) => dedicated,
                    None => Attachment::Own(worker.pool.checkout(need, self.last_server.as_deref()).await?, None),
                });
            }
        }
        self.attached.as_mut().and_then(Attachment::own).ok_or_else(|| CheckoutError::Unavailable.into())
    }

    /// Takes a connection to another address, if there is one and the session is free to choose.
    async fn attach_avoiding(&mut self, avoided: &Arc<Address>, need: Need) {
        let pool = &self.worker.pool;
        match &mut self.dedicated {
            None => self.attached = pool.checkout_avoiding(avoided, need).await.map(|own| Attachment::Own(own, None)),
            Some(dedicated) if dedicated.is_opened() => {}
            Some(dedicated) => {
                if let Some(own) = pool.checkout_avoiding(avoided, Need::Dedicated(need.name())).await {
                    dedicated.park(own);
                }
            }
        }
    }

    /// Returns true if the bind would be sent on the connection that the session has.
    pub(super) fn has_connection_for(&self, bind: &Bind) -> bool {
        let Some(Attachment::Own(own, _)) = &self.attached else { return false };
        own.is_in_step()
            && match self.worker.pool.address_to_avoid(bind) {
                Some(avoided) => !Arc::ptr_eq(own.address(), &avoided) && own.address().is_well(),
                None => self.worker.pool.is_right_server(own, self.need_of(bind)),
            }
    }

    fn need_of(&self, bind: &Bind) -> Need {
        self.counted_at.map_or_else(|| self.worker.pool.need_of(bind), |account| Need::SimpleBind(Some(account)))
    }

    /// All steps of a SASL or NTLM login must use the same connection.
    fn continues_login(&self, bind: &Bind) -> bool {
        !bind.is_simple() && matches!(self.login, Login::SaslUnderWay | Login::Opaque | Login::OpaqueMaybeWrapped)
    }

    /// Gives the attached connection up if the bind must not be sent on it.
    fn leave_unfit_connection(&mut self, bind: &Bind) -> Result<(), ErrorAnswer> {
        self.account_for_requests();
        if self.dedicated.is_some() {
            self.detach();
        }
        let Some(attached) = &self.attached else { return Ok(()) };
        let continues = self.continues_login(bind);
        // No bind is sent on a connection that others use.
        let is_fit = continues || self.has_connection_for(bind);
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
                return Err(Refusal::ConnectionLost.into());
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

    pub(super) fn record_bind(&self, bind: &Bind, answer: &Answer) {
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
    pub(super) fn log_answer(&self, bind: &Bind, answer: &Answer) {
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
        || LOCKED.iter().any(|words| verdict.diagnostic().windows(words.len()).any(|window| window == *words))
}

fn upstream_result(verdict: Option<&Verdict>) -> UpstreamResult {
    verdict.map_or(UpstreamResult::Other, |verdict| UpstreamResult::from_code(verdict.code()))
}
