//! Decides what happens to a bind, without waiting.

use std::sync::Arc;

use bindproxy_core::decision::step::{Protection, Request, Step};
use bindproxy_core::stats::PasswordCounter;
use bindproxy_core::store::{NameKey, Verdict};
use bindproxy_core::time::ProcessTick;

use super::simple::SimpleBind;
use crate::codec::bind_request::{Authentication, BindRequest};
use crate::config::CacheMode;
use crate::gate::{Attempt, Lookup, Presented, Ticket};
use crate::refusal::Refusal;
use crate::session::Session;
use crate::session::link::Layer;

pub enum BindPlan {
    /// The same incorrect password for this name was rejected before, so answer from the cache.
    Answer { verdict: Arc<Verdict>, name: NameKey, password: PasswordCounter },
    /// The source is blocked because the account has reached the guess limit.
    Blocked(Arc<Verdict>),
    /// Perform the steps of the decision, beginning with this one.
    Decide(Attempt, Box<Step<Ticket>>),
    /// Forward a bind that the cache does not cover: without a password, or with a version that the proxy does not know.
    Forward,
    /// Forward one step of a login that only the directory understands: SASL, an authentication choice that the proxy
    /// does not know, or a request that it cannot parse.
    ForwardOpaque(Layer),
    /// Answer with an error, without asking the directory.
    Refuse(Refusal),
}

impl std::fmt::Debug for BindPlan {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Answer { .. } => f.write_str("Answer"),
            Self::Blocked(_) => f.write_str("Stopped"),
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

impl BindPlan {
    /// Decides what happens to a bind. `bind` is `None` if the request could not be parsed. `now` is a tick of this
    /// process's clock.
    pub(in crate::session) fn of(session: &mut Session, bind: Option<&BindRequest<'_>>, now: ProcessTick) -> Self {
        let Some(bind) = bind else { return Self::ForwardOpaque(Layer::Possible) };
        if let Some(simple) = SimpleBind::of(bind) {
            session.bind_origin = session.has_both_origins().then(|| session.link.origin());
            return simple.present(session, now, |presented| Self::look_up(session, presented, now));
        }
        match bind.authentication {
            Authentication::Simple([])
                if !bind.name.is_empty()
                    && session.worker.with_settings(|settings| settings.config.cache.reject_unauthenticated) =>
            {
                Self::Refuse(Refusal::Unauthenticated)
            }
            Authentication::Simple(_) => Self::Forward,
            Authentication::Sasl { mechanism } => Self::of_sasl(session, mechanism),
            Authentication::Other(_) => Self::ForwardOpaque(Layer::Possible),
        }
    }

    fn look_up(session: &Session, presented: &Presented<'_>, now: ProcessTick) -> Self {
        let (shared, Request { version, name, password: _, secret }) = (&session.worker.shared, presented.request);
        let credential = shared.gate.cache().hasher().credential_with(
            &mut session.worker.name_hashes.borrow_mut(),
            version,
            name,
            secret,
        );
        // An administrator's bypass of the protection applies only to configured listeners. Logins to the status page
        // have no position in that list, so they stay protected.
        let is_bypassed = shared.bypass.is_active(now) && session.listener.position.is_some();
        let protection = session.worker.with_settings(|settings| Protection {
            reread_after: settings.check_accounts_after,
            soft_lockout: settings.config.soft_lockout.clone(),
            is_shadow: is_bypassed
                || session.listener.cache_mode.unwrap_or(settings.config.cache.mode) == CacheMode::Shadow,
        });
        match presented.begin(&credential, session.source, protection) {
            Lookup::Remembered(verdict) => {
                shared.metrics.cache_lookup(true);
                Self::Answer { verdict, name: credential.name, password: PasswordCounter::one(&credential.digest) }
            }
            Lookup::Blocked(verdict) => Self::Blocked(verdict),
            Lookup::Open(attempt, step) => {
                shared.metrics.cache_lookup(attempt.flow.was_remembered());
                Self::Decide(attempt, Box::new(step))
            }
        }
    }

    fn of_sasl(session: &Session, mechanism: &[u8]) -> Self {
        // An EXTERNAL bind takes the identity of the connection, which here is the proxy's. If it were forwarded, every
        // client would become the proxy (on ldapi, even root). It is safe only if the proxy's connections have no
        // identity. Then the directory refuses it.
        if mechanism.eq_ignore_ascii_case(b"EXTERNAL")
            && !session.worker.with_settings(|settings| settings.forward_external)
        {
            return Self::Refuse(Refusal::External);
        }
        let layerless = LAYERLESS_MECHANISMS.iter().any(|known| known.eq_ignore_ascii_case(mechanism))
            || mechanism
                .get(..LAYERLESS_PREFIX.len())
                .is_some_and(|start| start.eq_ignore_ascii_case(LAYERLESS_PREFIX));
        Self::ForwardOpaque(if layerless { Layer::Never } else { Layer::Possible })
    }
}
