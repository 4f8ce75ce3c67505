//! Processes the client's requests: answers them, forwards them, or leaves them to a [`SessionStep`].

use bindproxy_core::decision::step::RefusalReason;
use bindproxy_core::stats::Failed;
use bindproxy_core::time::ProcessTick;

use super::bind::{BindPlan, BindReport};
use super::link::Login;
use super::sharing::Class;
use super::state::Outstanding;
use super::write_effects::OnSuccess;
use super::{Session, SessionStep};
use crate::access_log::record::Ending;
use crate::clock::Precise;
use crate::codec::bind::Bind;
use crate::codec::element::ElementError;
use crate::codec::extended::{self, ExtendedRequest};
use crate::codec::frame::{self, FrameError, Peek};
use crate::codec::{bind_request, element, endless, modify, oid, op, transaction};
use crate::gate::PasswordChange;
use crate::metrics::{Operation, RequestResult};
use crate::net::proxy_protocol;
use crate::refusal::{Closing, End, Refusable, Refusal};
use crate::worker::sessions::Command;

#[derive(Debug)]
pub(super) struct Taken {
    /// The number of bytes that were processed.
    pub(super) bytes: usize,
    /// Set if processing stopped because something must be done first, or because the session ends.
    pub(super) step: Option<SessionStep>,
    /// True if there was a bind, so the buffer holds a password.
    pub(super) saw_bind: bool,
}

/// The time at which the session began to process a batch of requests. The clock is read once, for decisions and for
/// measurements.
#[derive(Clone, Copy)]
struct Moment {
    began: Precise,
    now: ProcessTick,
}

pub(super) enum Handled {
    Done,
    /// The request stays in the buffer until the directory has answered the earlier ones.
    Waits,
    /// The request stays in the buffer, because this step must handle it or prepare for it.
    Needs(SessionStep),
    /// The request is removed from the buffer, and this step must run before the next request is processed.
    Ends(SessionStep),
}

/// Size limit of a request from a client that is not logged in. It is that of slapd; Samba's is 250 KiB.
const MAX_UNAUTHENTICATED_MESSAGE_BYTES: usize = 256 * 1024;
/// The size limit for the answers that the proxy itself generates for one read of requests. The client must accept them
/// before more requests are processed, because the answers to many short binds are longer than the binds.
const MAX_OWN_ANSWER_BYTES: usize = 4 * 1024;

impl Session {
    /// Processes as many complete requests in `bytes` as possible without waiting. Appends the proxy's own answers to
    /// `to_client`, and requests for the directory to `to_upstream`.
    pub(super) fn take_requests(&mut self, bytes: &[u8], to_client: &mut Vec<u8>, to_upstream: &mut Vec<u8>) -> Taken {
        let began = self.worker.shared.clock.precise();
        let now = self.worker.shared.clock.tick_of(began);
        self.handle.touch(now);
        let (configured, max_pipelined, has_access_log) = self.worker.with_settings(|settings| {
            (settings.max_message_bytes, settings.max_pipelined, !settings.logged_operations().is_empty())
        });
        // A session keeps recording its binds when a reload disables the access log, because the next reload may enable
        // the log again.
        let is_recorded = has_access_log || self.logging.is_some();
        let limit = if self.link.login().is_unauthenticated() {
            configured.min(MAX_UNAUTHENTICATED_MESSAGE_BYTES)
        } else {
            configured
        };
        let mut at = 0;
        let mut saw_bind = false;
        while self.operations.len() < max_pipelined && to_client.len() < MAX_OWN_ANSWER_BYTES {
            let rest = &bytes[at..];
            let peek = match frame::peek_tolerant(rest, limit) {
                Ok(None) => break,
                Ok(Some(peek)) if rest.len() < peek.total => break,
                Ok(Some(peek)) => peek,
                Err(FrameError::NotASequence { .. })
                    if matches!(self.link.login(), Login::OpaqueMaybeWrapped { .. }) =>
                {
                    return Taken { bytes: at, step: Some(SessionStep::Tunnel), saw_bind };
                }
                Err(FrameError::TooLong { total, limit: _ }) => {
                    let closing =
                        if total <= configured { Closing::MessageBytesBeforeBind } else { Closing::MessageBytes };
                    let step = SessionStep::Malformed(closing.into());
                    return Taken { bytes: at, step: Some(step), saw_bind };
                }
                Err(error) => return Taken { bytes: at, step: Some(malformed(rest, error.to_string())), saw_bind },
            };
            self.link.note_unwrapped_request();
            saw_bind |= peek.op == op::BIND_REQUEST;
            if is_recorded {
                self.begin_record(&rest[..peek.total], &peek, began);
            }
            match self.take_request(&rest[..peek.total], &peek, Moment { began, now }, to_client, to_upstream) {
                Handled::Done => {
                    self.end_record();
                    at += peek.total;
                }
                Handled::Waits => break,
                Handled::Needs(step) => return Taken { bytes: at, step: Some(step), saw_bind },
                Handled::Ends(step) => return Taken { bytes: at + peek.total, step: Some(step), saw_bind },
            }
        }
        Taken { bytes: at, step: None, saw_bind }
    }

    // Without inlining, this function makes every search half a percent more expensive.
    #[inline(always)]
    fn take_request(
        &mut self,
        request: &[u8],
        peek: &Peek,
        Moment { began, now }: Moment,
        to_client: &mut Vec<u8>,
        to_upstream: &mut Vec<u8>,
    ) -> Handled {
        if let Some(handled) = self.refuse_in_clear_text(request, peek, to_client) {
            return handled;
        }
        match peek.op {
            op::BIND_REQUEST => self.take_bind(request, peek, Moment { began, now }, to_client),
            op::UNBIND_REQUEST | op::UNBIND_REQUEST_CONSTRUCTED => {
                self.worker.shared.metrics.request(Operation::Unbind, RequestResult::Success);
                Handled::Ends(SessionStep::Closed(End::Client))
            }
            op::ABANDON_REQUEST => {
                self.worker.shared.metrics.request(Operation::Abandon, RequestResult::Success);
                self.take_abandon(request, peek, to_upstream);
                Handled::Done
            }
            op::EXTENDED_REQUEST => self.take_extended(request, peek, now, to_upstream),
            op::MODIFY_REQUEST | op::ADD_REQUEST | op::MODIFY_DN_REQUEST => {
                // A request that the proxy cannot parse is still forwarded, and the directory refuses it.
                let on_success = self.effect_of_write(request, peek).unwrap_or(OnSuccess::Nothing);
                self.forward(
                    request,
                    peek,
                    on_success.in_transaction(transaction::identifier(request, peek)),
                    now,
                    to_upstream,
                )
            }
            op::SEARCH_REQUEST
                if self.worker.with_settings(|settings| settings.targets.is_check_that_came_back(request, peek)) =>
            {
                self.worker.shared.metrics.request(Operation::Search, RequestResult::Error);
                self.refuse_request(request, peek, Refusal::LeadsBack)
            }
            op::SEARCH_REQUEST => self.take_search(request, peek, now, to_client, to_upstream),
            op::DELETE_REQUEST | op::COMPARE_REQUEST => {
                self.forward(request, peek, OnSuccess::Nothing, now, to_upstream)
            }
            other => Handled::Ends(malformed(request, format!("unknown operation {other:#04x}"))),
        }
    }

    /// Rejects a request in clear text if the listener requires TLS. Like slapd with `security tls=1`,
    /// this exempts only StartTLS and requests that get no answer. Even the rootDSE is refused.
    fn refuse_in_clear_text(&mut self, request: &[u8], peek: &Peek, to_client: &mut Vec<u8>) -> Option<Handled> {
        let starts_tls = || {
            peek.op == op::EXTENDED_REQUEST
                && extended::parse_request(request, peek).is_ok_and(|extended| extended.oid == oid::START_TLS)
        };
        if !self.listener.require_tls || self.client.transport.is_tls() || starts_tls() {
            return None;
        }
        op::response_to(peek.op)?;
        let handled = match Refusable::of(request, peek, Refusal::TlsRequired) {
            Ok(refusable) => {
                to_client.extend(self.error_for(refusable, Refusal::TlsRequired));
                Handled::Done
            }
            Err(end) => Handled::Ends(SessionStep::Refused(end)),
        };
        if peek.op == op::BIND_REQUEST {
            let name = bind_request::parse(request, peek).map(|bind| bind.name).unwrap_or_default();
            BindReport::new(self).forbidden(name, Refusal::TlsRequired);
        } else {
            self.worker.shared.metrics.request(Operation::from_tag(peek.op), RequestResult::Other);
        }
        Some(handled)
    }

    fn take_bind(
        &mut self,
        request: &[u8],
        peek: &Peek,
        Moment { began, now }: Moment,
        to_client: &mut Vec<u8>,
    ) -> Handled {
        if self.is_answering() {
            // The operations finish or are abandoned before the bind is processed (RFC 4511 section 4.2.1).
            return Handled::Needs(SessionStep::FinishOutstanding);
        }
        // Look up the listener's named application again at each bind. An application keeps its connections for days,
        // and a reload may have defined it as a named application meanwhile.
        let application = self.worker.with_settings(|it| it.applications.of_listener(self.listener.position?));
        self.source = self.source.with_application(application);
        let parsed = bind_request::parse(request, peek).ok();
        match (BindPlan::of(self, parsed.as_ref(), now), parsed) {
            (BindPlan::Answer { verdict, name, password }, Some(parsed))
                if self.worker.with_settings(|settings| settings.answer_delay.is_zero()) =>
            {
                self.become_anonymous();
                verdict.write_response_to(parsed.name, to_client, peek.message_id, parsed.asks_for_password_policy());
                self.discard_record();
                let failed = Failed::Here(password);
                BindReport::new(self).suppressed(name, parsed.name, failed, RefusalReason::StillWrong, now);
                self.worker.shared.metrics.request_cached(began.elapsed());
                Handled::Done
            }
            (BindPlan::Blocked(verdict), Some(parsed))
                if self.worker.with_settings(|settings| settings.answer_delay.is_zero()) =>
            {
                self.become_anonymous();
                verdict.write_response_to(parsed.name, to_client, peek.message_id, parsed.asks_for_password_policy());
                self.record_ending(Ending::Refused(verdict.code()));
                BindReport::new(self).blocked(parsed.name);
                self.worker.shared.metrics.request_cached(began.elapsed());
                Handled::Done
            }
            (plan, parsed) => {
                Handled::Ends(SessionStep::Bind(Bind::new(request, peek.message_id, parsed.as_ref()), plan))
            }
        }
    }

    fn take_abandon(&mut self, request: &[u8], peek: &Peek, to_upstream: &mut Vec<u8>) {
        let mut body = &request[peek.op_offset..];
        let target = element::take(&mut body).ok().and_then(|abandon| element::integer(abandon.body).ok());
        let Some(target) = target.map(i32::cast_unsigned) else { return };
        // An abandon gets no answer, and has no effect on a bind or an answered operation (RFC 4511 section 4.11).
        if self.operations.abandon(target, peek.message_id) && self.link.note_abandoned(target) {
            to_upstream.extend_from_slice(request);
        }
    }

    fn take_extended(&mut self, request: &[u8], peek: &Peek, now: ProcessTick, to_upstream: &mut Vec<u8>) -> Handled {
        let Ok(ExtendedRequest { oid: name, value }) = extended::parse_request(request, peek) else {
            return self.forward_tainting(request, peek, OnSuccess::Nothing, now, to_upstream);
        };
        match name {
            oid::START_TLS => Handled::Ends(SessionStep::StartTls { message_id: peek.message_id }),
            oid::PASSWORD_MODIFY => {
                let user = extended::password_modify_user(value).map(Box::from);
                let user = user.or_else(|| match self.link.login() {
                    Login::Bound(name) | Login::Restricted(name) | Login::Expired(name) => Some(name.clone()),
                    Login::Anonymous
                    | Login::Unattached(_)
                    | Login::SaslUnderWay
                    | Login::Opaque { .. }
                    | Login::OpaqueMaybeWrapped { .. } => None,
                });
                let new = extended::password_modify_new(value);
                let on_success = user.map_or(OnSuccess::Nothing, |user| self.password_set(&user, new));
                self.forward(
                    request,
                    peek,
                    on_success.in_transaction(transaction::identifier(request, peek)),
                    now,
                    to_upstream,
                )
            }
            oid::END_TRANSACTION => {
                let on_success = transaction::end(value).map_or(OnSuccess::Nothing, OnSuccess::end_of_transaction);
                self.forward_tainting(request, peek, on_success, now, to_upstream)
            }
            oid::WHO_AM_I | oid::CANCEL => self.forward(request, peek, OnSuccess::Nothing, now, to_upstream),
            // An unknown extended operation may change the connection permanently, as Active Directory's fast bind
            // does. So no other session may get that connection.
            _ => self.forward_tainting(request, peek, OnSuccess::Nothing, now, to_upstream),
        }
    }

    /// Returns what a modify, an add or a rename means for the negative cache if it succeeds.
    fn effect_of_write(&self, request: &[u8], peek: &Peek) -> Result<OnSuccess, ElementError> {
        let changed = match peek.op {
            op::MODIFY_REQUEST => match modify::password_change(request, peek)? {
                Some(entry) => return Ok(self.password_set(entry, modify::new_password(request, peek).as_deref())),
                None => modify::credential_change(request, peek)?.map(Box::from),
            },
            op::ADD_REQUEST => match modify::added_account(request, peek)? {
                Some(entry) => return Ok(self.password_set(entry, None)),
                None => None,
            },
            _ => Some(modify::new_name(request, peek)?.into()),
        };
        Ok(changed.map_or(OnSuccess::Nothing, OnSuccess::CredentialChanged))
    }

    fn password_set(&self, name: &[u8], new: Option<&[u8]>) -> OnSuccess {
        OnSuccess::PasswordSet(Box::new(PasswordChange::new(&self.worker.shared.gate, name, new)))
    }

    /// Forwards a request that may leave state on the connection. The connection is not reused afterwards, and the
    /// session no longer uses the search cache.
    fn forward_tainting(
        &mut self,
        request: &[u8],
        peek: &Peek,
        on_success: OnSuccess,
        now: ProcessTick,
        to_upstream: &mut Vec<u8>,
    ) -> Handled {
        self.searches.has_sent_stateful_extended = true;
        let handled = self.forward(request, peek, on_success, now, to_upstream);
        if let Some(mut attached) = self.link.traffic() {
            attached.taint();
        }
        handled
    }

    pub(super) fn forward(
        &mut self,
        request: &[u8],
        peek: &Peek,
        mut on_success: OnSuccess,
        now: ProcessTick,
        to_upstream: &mut Vec<u8>,
    ) -> Handled {
        let class = Class::of(request, peek);
        if self.is_at_revoked_server() {
            return Handled::Needs(SessionStep::Commanded(Command::FollowServer));
        }
        let wants_another = !self.link.is_just_attached() && self.should_return_connection_for_probe(now);
        if wants_another || !self.link.is_attached_for(&self.worker, request, peek, class) {
            // The session cannot leave a shared connection while the directory answers on it.
            self.client.awaits_answers = self.link.attached().is_some() && self.is_answering();
            return if self.client.awaits_answers {
                Handled::Waits
            } else {
                Handled::Needs(SessionStep::Attach(*peek, class))
            };
        }
        if let Some(refusal) = self.refusal_as_own_identity(request, peek) {
            self.worker.shared.metrics.request(Operation::from_tag(peek.op), RequestResult::Other);
            return self.refuse_request(request, peek, refusal);
        }
        self.link.note_forwarded(request, peek, class, now);
        if matches!(class, Class::Own(_)) {
            self.transactions.note_request(request, peek, now);
        }
        on_success.sent();
        self.operations.start(Outstanding {
            message_id: peek.message_id,
            request: peek.op,
            on_success,
            since: now,
            is_endless: matches!(class, Class::Own(_)) && endless::is_endless(request, peek),
            observers: None,
        });
        if self.logging.is_some() {
            self.record_forwarding();
        }
        self.watch_write(request, peek);
        if !self.forward_in_place(request) {
            to_upstream.extend_from_slice(self.with_client_address(request, peek).as_deref().unwrap_or(request));
        }
        Handled::Done
    }
}

/// Returns the step that ends a session for invalid input. It recognises two common mistakes by their first bytes: a
/// PROXY header that the listener does not expect, and LDAPS to a port without TLS.
fn malformed(bytes: &[u8], detail: String) -> SessionStep {
    const TLS_HANDSHAKE: &[u8] = &[0x16, 0x03];
    SessionStep::Malformed(match proxy_protocol::version_of(bytes) {
        Some(mode) => End::Explained(Closing::UnexpectedProxyHeader, format!("it is of mode {mode:?}")),
        None if bytes.starts_with(TLS_HANDSHAKE) => Closing::TlsAtClearPort.into(),
        None => End::Explained(Closing::Malformed, detail),
    })
}
