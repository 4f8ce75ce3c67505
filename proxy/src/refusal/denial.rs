//! Refusals whose answer is made elsewhere: a bind gets the directory's own words, and a request of HTTP a page or JSON.

use std::fmt::Display;

use bindproxy_core::decision::step::RefusalReason;

use super::throttles::{Client, Throttles};

/// Each row: the cause with its remedy.
macro_rules! denials {
    ($($name:ident: $cause:literal;)+) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Denial {
            $($name,)+
        }

        const CAUSES: &[&str] = &[$($cause,)+];
    };
}

denials! {
    HeldBack: "softLockout does not try a password whose account is close to a lock; `bindproxy explain` says what to do";
    NoAccount: "no account has its name, and softLockout.unresolvedNames is Refuse; correct the name at the client, or \
         directory.baseDNs";
    Sprayed: "its password has failed for many accounts, and spraying.mode is Refuse; if it is right, `bindproxy flush` \
         the name, and have the password changed";
    Stopped: "too many passwords were tried for its account, and softLockout.extraGuesses has stopped its source; \
         `bindproxy explain` says until when";
    ApiAccess: "its client may not use the API; see admin.tokenFile";
    PageAccess: "its client may not see the status page; see statusPage.login and statusPage.proxyLogin";
    PageTls: "TLS failed; let the client use https:// with TLS 1.2 or later, and trust the certificate of serverTLS";
    NotHttp: "it is not HTTP, or too long; check that the client has the right port and scheme";
}

impl Denial {
    /// Returns `None` if the answer is one that the directory has given to this password.
    pub fn of_bind(reason: RefusalReason) -> Option<Self> {
        match reason {
            RefusalReason::StillWrong | RefusalReason::Coalesced => None,
            RefusalReason::HeldBack { began_at: _ } => Some(Self::HeldBack),
            RefusalReason::NoAccount => Some(Self::NoAccount),
            RefusalReason::Sprayed => Some(Self::Sprayed),
            RefusalReason::Stopped => Some(Self::Stopped),
        }
    }

    pub fn log<D: Display>(self, Client { source, listener, now }: Client<'_>, detail: impl FnOnce() -> D) {
        static THROTTLES: Throttles<{ CAUSES.len() }> = Throttles::new();
        if THROTTLES.is_due(self as usize, now) {
            tracing::info!(%source, listener, detail = %detail(), "a request is refused: {}", CAUSES[self as usize]);
        }
    }
}
