//! Rejections whose response is built elsewhere: a bind gets the directory's own answer, and an HTTP request gets a
//! page or JSON.

use std::fmt::Display;

use bindproxy_core::decision::step::RefusalReason;

use super::throttles::{Client, Throttles};

/// Defines the reasons for these rejections. Each row has the cause and its fix, for the log.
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
    Throttled: "softLockout throttled the bind because the account is close to a lockout; `bindproxy explain` shows \
         what to do";
    NoAccount: "no account matches the bind name, and softLockout.unresolvedNames is Refuse; correct the name in the \
         client, or correct directory.baseDNs";
    Sprayed: "the password has failed for many accounts, and spraying.mode is Refuse; if the password is correct, run \
         `bindproxy flush` with the name, and ask the user to change the password";
    Blocked: "too many passwords were tried for the account, so softLockout.extraGuesses has blocked this source; \
         `bindproxy explain` shows when the block ends";
    ApiAccess: "the client is not allowed to use the API; see admin.tokenFile";
    PageAccess: "the client is not allowed to view the status page; see statusPage.login and statusPage.proxyLogin";
    PageTls: "TLS failed; configure the client to use https:// with TLS 1.2 or later, and to trust the certificate of \
         serverTLS";
    NotHttp: "it is not HTTP, or is too long; check that the client uses the correct port and scheme";
}

impl Denial {
    /// Returns why the proxy rejected a bind by its own rules, or `None` if it only repeated the directory's answer to
    /// this password.
    pub fn of_bind(reason: RefusalReason) -> Option<Self> {
        match reason {
            RefusalReason::StillWrong | RefusalReason::Coalesced => None,
            RefusalReason::Throttled { began_at: _ } => Some(Self::Throttled),
            RefusalReason::NoAccount => Some(Self::NoAccount),
            RefusalReason::Sprayed => Some(Self::Sprayed),
            RefusalReason::Blocked => Some(Self::Blocked),
        }
    }

    pub fn log<D: Display>(self, Client { source, listener, now }: Client<'_>, detail: impl FnOnce() -> D) {
        static THROTTLES: Throttles<{ CAUSES.len() }> = Throttles::new();
        if THROTTLES.is_due(self as usize, now) {
            tracing::info!(%source, listener, detail = %detail(), "a request is refused: {}", CAUSES[self as usize]);
        }
    }
}
