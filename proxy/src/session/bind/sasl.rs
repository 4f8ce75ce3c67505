//! Binds that only the directory understands: SASL, and authentication choices that the proxy does not know (NTLM to
//! Active Directory). All steps of a login are forwarded on one connection, which is never reused. The answers are
//! never cached.

use std::time::Duration;

use bindproxy_core::store::Verdict;

use super::BindExchange;
use crate::access_log::record::Ending;
use crate::codec::code;
use crate::log_throttle::LogThrottle;
use crate::metrics::BindResult;
use crate::session::link::{Layer, Login};
use crate::upstream::pool::CheckoutError;

impl BindExchange<'_> {
    /// Forwards one step of a login.
    pub(super) async fn pass_opaque(&mut self, layer: Layer) {
        let bind = self.request;
        let answer = match Box::pin(self.ask_directory()).await {
            Ok(answer) => answer,
            Err(error) => return self.leave_unanswered(error),
        };
        let result = answer.verdict.as_ref().map(Verdict::code);
        let is_within_tls = answer.refused_at.as_ref().is_some_and(|(target, _)| target.tls.is_some());
        if result == Some(code::UNWILLING_TO_PERFORM) && layer == Layer::Possible && is_within_tls {
            self.log_sealing_within_tls();
        }
        self.session.link.conclude_opaque_bind(bind, result, layer);
        let continues = *self.session.link.login() == Login::SaslUnderWay;
        self.session.record_ending(if continues { Ending::LoginContinues(result) } else { Ending::Directory(result) });
        if let Err(held) = self.session.link.keep_or_detach(&self.session.worker, &self.session.operations, None).await
        {
            return self.leave_unanswered(CheckoutError::from(held).into());
        }
        let outcome = if result == Some(code::SUCCESS) { BindResult::Success } else { BindResult::Other };
        self.report().sasl_step(outcome);
        self.session.client.queue().extend_from_slice(&answer.message);
    }

    fn log_sealing_within_tls(&self) {
        static LOG: LogThrottle = LogThrottle::every(Duration::from_secs(60));
        if LOG.is_due(self.session.worker.now()) {
            tracing::info!(
                source = %self.session.source,
                listener = %self.session.listener.name,
                "the directory rejected a SASL or NTLM bind with result 53; Active Directory does not allow signing or \
                 sealing over the upstream's TLS connection, so connect these clients directly to the domain \
                 controllers"
            );
        }
    }
}
