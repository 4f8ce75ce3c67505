//! Binds that only the directory understands: SASL, and authentication choices that the proxy does not know (NTLM to
//! Active Directory). All steps of a login are forwarded on one connection, which is never reused. The answers are
//! never cached.

use std::time::Duration;

use bindproxy_core::store::Verdict;

use super::BindExchange;
use super::plan::Layer;
use crate::access_log::record::Ending;
use crate::codec::bind::{Bind, Method};
use crate::codec::bind_request::Authentication;
use crate::codec::code;
use crate::log_throttle::LogThrottle;
use crate::metrics::{BindDecision, BindResult};
use crate::session::link::Login;
use crate::upstream::pool::CheckoutError;

/// The authentication choices of an NTLM login to Active Directory before the last one ([MS-ADTS] 5.1.1.1.3). Their
/// success does not log the client in.
const NTLM_BEGINS: [u8; 2] = [0x89, 0x8A];

impl BindExchange<'_> {
    /// Forwards one step of a login.
    pub(super) async fn pass_opaque(&mut self, layer: Layer) {
        let bind = self.request;
        let answer = match self.send().await {
            Ok(answer) => answer,
            Err(error) => return self.answer_unavailable(error),
        };
        let result = answer.verdict.as_ref().map(Verdict::code);
        let is_within_tls = answer.refused_at.as_ref().is_some_and(|(target, _)| target.tls.is_some());
        if result == Some(code::UNWILLING_TO_PERFORM) && layer == Layer::Possible && is_within_tls {
            self.log_sealing_within_tls();
        }
        let begins_ntlm = matches!(bind.method(), Method::Other(tag) if NTLM_BEGINS.contains(&tag));
        self.session.has_sasl_name = result == Some(code::SUCCESS) && is_sasl_with_identity(bind);
        self.session.login = match (result, layer) {
            (Some(code::SASL_BIND_IN_PROGRESS), _) => Login::SaslUnderWay,
            (Some(code::SUCCESS), _) if begins_ntlm => Login::SaslUnderWay,
            (Some(code::SUCCESS) | None, Layer::Never) => Login::Opaque,
            (Some(code::SUCCESS) | None, Layer::Possible) => Login::OpaqueMaybeWrapped,
            (Some(_), _) => Login::Anonymous,
        };
        let continues = self.session.login == Login::SaslUnderWay;
        self.session.record_ending(if continues { Ending::LoginContinues(result) } else { Ending::Directory(result) });
        if let Err(held) = self.keep_or_detach(None).await {
            if self.session.login != Login::Opaque {
                // The next step, or the security layer, needs this very connection.
                return self.answer_unavailable(CheckoutError::from(held));
            }
            self.session.login = Login::Unattached(held);
        }
        let outcome = if result == Some(code::SUCCESS) { BindResult::Success } else { BindResult::Other };
        self.report().count(BindDecision::Sasl, outcome);
        self.session.client.queue().extend_from_slice(&answer.message);
    }

    fn log_sealing_within_tls(&self) {
        static LOG: LogThrottle = LogThrottle::every(Duration::from_secs(60));
        if LOG.is_due(self.session.worker.now()) {
            tracing::info!(
                source = %self.session.source,
                listener = %self.session.listener.name,
                "the directory refuses a SASL or NTLM login with result 53; Active Directory allows no signing or sealing within \
                 the upstream's TLS, so leave such clients at the domain controllers"
            );
        }
    }
}

fn is_sasl_with_identity(bind: &Bind) -> bool {
    match bind.parsed().map(|parsed| parsed.authentication) {
        Some(Authentication::Sasl { mechanism }) => !mechanism.eq_ignore_ascii_case(b"ANONYMOUS"),
        Some(Authentication::Simple(_) | Authentication::Other(_)) | None => false,
    }
}
