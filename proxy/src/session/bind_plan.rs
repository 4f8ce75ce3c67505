//! Decides what happens to a bind, without waiting.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::decision::step::{Protection, Request};
use bindproxy_core::stats::{Device, Failed, PasswordCounter};
use bindproxy_core::store::{NameKey, Verdict};
use bindproxy_core::time::ProcessTick;

use super::Session;
use super::simple_bind::SimpleBind;
use super::state::Login;
use crate::codec::bind_request::{Authentication, BindRequest};
use crate::config::CacheMode;
use crate::gate::{Attempt, Presented, Step};
use crate::metrics::{BindDecision, BindResult};
use crate::refusal::Refusal;
use crate::upstream::attachment::Attachment;

pub enum BindPlan {
    /// The same wrong password for this name was rejected before.
    Answer { verdict: Arc<Verdict>, name: NameKey, password: PasswordCounter },
    /// Perform the steps of the decision, beginning with this one.
    Decide(Attempt, Box<Step>),
    /// Forward a bind that the cache does not cover: without a password, or with a version that the proxy does not know.
    Forward,
    /// Forward one step of a login that only the directory understands: SASL, an authentication choice that the proxy
    /// does not know, or a request that it cannot parse.
    ForwardOpaque(Layer),
    /// Answer with an error, without asking the directory.
    Refuse(Refusal),
}

/// Tells whether the bind may install a SASL security layer on the connection (RFC 4513 section 5.2.1.5).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layer {
    /// The mechanism has no security layer.
    Never,
    /// The client's next octet shows whether there is one.
    Possible,
}

impl std::fmt::Debug for BindPlan {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Answer { .. } => f.write_str("Answer"),
            Self::Decide(..) => f.write_str("Decide"),
            Self::Forward => f.write_str("Forward"),
            Self::ForwardOpaque(layer) => write!(f, "ForwardOpaque({layer:?})"),
            Self::Refuse(refusal) => write!(f, "Refuse({refusal:?})"),
        }
    }
}

/// SASL mechanisms that cannot install a security layer (RFC 4616, RFC 4422 appendix A, RFC 4505, RFC 5802, RFC 2195).
/// After them, the session stays LDAP.
const LAYERLESS_MECHANISMS: [&[u8]; 5] = [b"PLAIN", b"EXTERNAL", b"ANONYMOUS", b"CRAM-MD5", b"LOGIN"];
const LAYERLESS_PREFIX: &[u8] = b"SCRAM-";

impl Session {
    /// Decides what happens to a bind. `bind` is `None` if the request could not be parsed. `now` is a tick of this
    /// process's clock.
    pub(super) fn plan_bind(&self, bind: Option<&BindRequest<'_>>, now: ProcessTick) -> BindPlan {
        let Some(bind) = bind else { return BindPlan::ForwardOpaque(Layer::Possible) };
        if let Some(simple) = SimpleBind::of(bind) {
            return self.present(&simple, now, |presented| self.look_up(presented));
        }
        match bind.authentication {
            Authentication::Simple([])
                if !bind.name.is_empty()
                    && self.worker.with_settings(|settings| settings.config.cache.reject_unauthenticated) =>
            {
                BindPlan::Refuse(Refusal::Unauthenticated)
            }
            Authentication::Simple(_) => BindPlan::Forward,
            Authentication::Sasl { mechanism } => self.plan_sasl(mechanism),
            Authentication::Other(_) => BindPlan::ForwardOpaque(Layer::Possible),
        }
    }

    fn look_up(&self, presented: &Presented<'_>) -> BindPlan {
        let (shared, Request { version, name, password: _, secret }) = (&self.worker.shared, presented.request);
        let credential =
            shared.gate.cache.credential_with(&mut self.worker.name_hashes.borrow_mut(), version, name, secret);
        let protection = self.worker.with_settings(|settings| Protection {
            check_after: settings.check_accounts_after,
            soft_lockout: settings.config.soft_lockout.clone(),
            is_shadow: self.listener.cache_mode.unwrap_or(settings.config.cache.mode) == CacheMode::Shadow,
        });
        match presented.begin(&credential, self.source, protection) {
            Err(verdict) => {
                shared.metrics.cache_lookup(true);
                BindPlan::Answer { verdict, name: credential.name, password: PasswordCounter::one(&credential.digest) }
            }
            Ok((attempt, step)) => {
                shared.metrics.cache_lookup(attempt.flow.was_remembered());
                BindPlan::Decide(attempt, Box::new(step))
            }
        }
    }

    fn plan_sasl(&self, mechanism: &[u8]) -> BindPlan {
        // An EXTERNAL bind takes the identity of the connection, which here is the proxy's. If it were forwarded, every
        // client would become the proxy (on ldapi, even root). It is safe only if the proxy's connections have no
        // identity. Then the directory refuses it.
        if mechanism.eq_ignore_ascii_case(b"EXTERNAL")
            && !self.worker.with_settings(|settings| settings.forward_external)
        {
            return BindPlan::Refuse(Refusal::External);
        }
        let layerless = LAYERLESS_MECHANISMS.iter().any(|known| known.eq_ignore_ascii_case(mechanism))
            || mechanism
                .get(..LAYERLESS_PREFIX.len())
                .is_some_and(|start| start.eq_ignore_ascii_case(LAYERLESS_PREFIX));
        BindPlan::ForwardOpaque(if layerless { Layer::Never } else { Layer::Possible })
    }

    /// Makes the session anonymous, which every bind does first (RFC 4513 section 4). A connection that still has the
    /// old login is given back before the client gets an answer.
    pub(super) fn become_anonymous(&mut self) {
        self.login = Login::Anonymous;
        if self.attached.as_ref().is_some_and(|attached| !attached.is_anonymous()) {
            self.detach();
        }
    }

    /// Gives the connection back, because the bind whose turn it is may need it. Returns the time limit for waiting.
    pub(super) fn prepare_to_wait(&mut self) -> Duration {
        self.account_for_requests();
        // One with an unfinished search would only be closed, and the client may go on with that search after its bind.
        if !self.attached.as_ref().is_some_and(Attachment::has_lasting_traces) {
            self.become_anonymous();
        }
        self.worker.with_settings(|settings| settings.request_timeout)
    }

    /// Counts an answered bind. The metrics include it in the requests, so it must not be counted there again.
    pub(super) fn count_bind(&self, decision: BindDecision, result: BindResult) {
        self.worker.shared.metrics.bind(decision, result);
        if let Some(dedicated) = &self.dedicated {
            dedicated.note_answered_bind();
        }
    }

    /// Counts a bind that was answered from the cache. The directory would have counted it as another failed attempt.
    pub(super) fn record_suppressed(
        &self,
        key: NameKey,
        name: &[u8],
        password: PasswordCounter,
        decision: BindDecision,
        now: ProcessTick,
    ) {
        self.count_bind(decision, BindResult::InvalidCredentials);
        self.worker.shared.metrics.lockout_attempt_prevented();
        self.record_failure(key, name, Failed::Here(password), now);
    }

    /// Records a wrong password for the report about devices.
    pub(super) fn record_failure(&self, key: NameKey, name: &[u8], failed: Failed, now: ProcessTick) {
        let device = Device { key, name, source: self.source, listener: &self.listener.name };
        self.worker.shared.gate.record_failure(self.worker.id, &device, failed, now);
    }
}
