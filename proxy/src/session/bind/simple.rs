//! Converts a simple bind into the input for the gate, which decides whether it may reach the directory, and connects
//! it to the detection of password spraying.

use bindproxy_core::account::AccountId;
use bindproxy_core::decision::account_lock::escape_lock_password;
use bindproxy_core::decision::step::{Request, SprayCheck};
use bindproxy_core::store::sprays::{ObservedBind, SprayEvidence};
use bindproxy_core::store::{LdapVersion, NameKey};
use bindproxy_core::time::ProcessTick;
use zeroize::Zeroizing;

use super::controls::password_with_controls;
use crate::codec::bind_request::{Authentication, BindRequest};
use crate::gate::Presented;
use crate::session::Session;

/// A bind with a name, a password and a version that the proxy knows.
pub(super) struct SimpleBind<'a> {
    version: LdapVersion,
    name: &'a [u8],
    password: &'a [u8],
    with_controls: Option<Zeroizing<Vec<u8>>>,
}

/// Lets the core ask whether the password of this bind is being sprayed.
struct Sprayed<'a> {
    session: &'a Session,
    bind: &'a SimpleBind<'a>,
    now: ProcessTick,
}

impl<'a> SimpleBind<'a> {
    #[inline]
    pub(super) fn of(&BindRequest { version, name, authentication, controls }: &BindRequest<'a>) -> Option<Self> {
        let Authentication::Simple(password) = authentication else { return None };
        let version = LdapVersion::from_number(version).filter(|_| !name.is_empty() && !password.is_empty())?;
        Some(Self { version, name, password, with_controls: password_with_controls(password, controls) })
    }

    pub(super) fn request(&self) -> Request<'_> {
        let &Self { version, name, password, ref with_controls } = self;
        let secret = with_controls.as_deref().map_or_else(|| escape_lock_password(name, password), Vec::as_slice);
        Request { version, name, password, secret }
    }

    /// Calls `then` with the bind as input for the gate, which decides whether it may reach the directory.
    pub(super) fn present<R>(&self, session: &Session, now: ProcessTick, then: impl FnOnce(&Presented<'_>) -> R) -> R {
        let (gate, sprayed) = (&session.worker.shared.gate, Sprayed { session, bind: self, now });
        let sprays = gate.sprays().is_on().then_some::<&dyn SprayCheck>(&sprayed);
        then(&Presented { gate, request: self.request(), now, origin: session.bind_origin, sprays })
    }

    /// Tells `spraying` what the bind has shown about its password.
    pub(super) fn note_spray_evidence(&self, session: &Session, key: NameKey, evidence: Option<SprayEvidence>) {
        let (sprays, worker) = (session.worker.shared.gate.sprays(), &session.worker);
        match evidence {
            Some(SprayEvidence::Guess(account)) => {
                sprays.failed(self.password, &self.login(session, key, account), worker.now());
            }
            Some(SprayEvidence::Right) => sprays.accepted(self.password, &self.login(session, key, None), worker.now()),
            None => {}
        }
    }

    fn login<'s>(&'s self, session: &'s Session, key: NameKey, account: Option<AccountId>) -> ObservedBind<'s> {
        ObservedBind { name: self.name, key, account, source: session.source, listener: &session.listener.name }
    }
}

impl SprayCheck for Sprayed<'_> {
    fn may_refuse(&self) -> bool {
        self.session.worker.shared.gate.sprays().may_refuse(self.now)
    }

    fn refuses(&self, name: NameKey, account: Option<AccountId>) -> bool {
        let Self { session, bind, now } = *self;
        session.worker.shared.gate.sprays().refuse(bind.password, &bind.login(session, name, account), now)
    }
}
