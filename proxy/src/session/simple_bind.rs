//! A simple bind as the gate takes it.

use bindproxy_core::account::AccountId;
use bindproxy_core::decision::account_lock::without_reserved;
use bindproxy_core::decision::step::{Request, SprayCheck};
use bindproxy_core::store::sprays::{Login, SprayEvidence};
use bindproxy_core::store::{LdapVersion, NameKey};
use bindproxy_core::time::ProcessTick;
use zeroize::Zeroizing;

use super::Session;
use super::bind_controls::password_with_controls;
use crate::codec::bind_request::{Authentication, BindRequest};
use crate::gate::Presented;

/// A bind with a name, a password and a version that the proxy knows.
pub(super) struct SimpleBind<'a> {
    version: LdapVersion,
    name: &'a [u8],
    password: &'a [u8],
    with_controls: Option<Zeroizing<Vec<u8>>>,
}

/// The password of a bind, for `spraying`.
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
        let secret = with_controls.as_deref().map_or_else(|| without_reserved(name, password), Vec::as_slice);
        Request { version, name, password, secret }
    }
}

impl SprayCheck for Sprayed<'_> {
    fn may_refuse(&self) -> bool {
        self.session.worker.shared.gate.sprays.may_refuse(self.now)
    }

    fn refuses(&self, name: NameKey, account: Option<AccountId>) -> bool {
        let Self { session, bind, now } = *self;
        session.worker.shared.gate.sprays.refuse(bind.password, &session.login_of(bind, name, account), now)
    }
}

impl Session {
    /// Calls `then` with the bind as it stands at the gate.
    pub(super) fn present<R>(
        &self,
        bind: &SimpleBind<'_>,
        now: ProcessTick,
        then: impl FnOnce(&Presented<'_>) -> R,
    ) -> R {
        let (gate, sprayed) = (&self.worker.shared.gate, Sprayed { session: self, bind, now });
        let sprays = gate.sprays.is_on().then_some::<&dyn SprayCheck>(&sprayed);
        then(&Presented { gate, request: bind.request(), now, sprays })
    }

    /// Tells `spraying` what a bind has shown about its password.
    pub(super) fn note_spray_evidence(&self, bind: &SimpleBind<'_>, key: NameKey, evidence: Option<SprayEvidence>) {
        let sprays = &self.worker.shared.gate.sprays;
        match evidence {
            Some(SprayEvidence::Guess(account)) => {
                sprays.failed(bind.password, &self.login_of(bind, key, account), self.worker.now());
            }
            Some(SprayEvidence::Right) => {
                sprays.accepted(bind.password, &self.login_of(bind, key, None), self.worker.now());
            }
            None => {}
        }
    }

    fn login_of<'a>(&'a self, bind: &SimpleBind<'a>, key: NameKey, account: Option<AccountId>) -> Login<'a> {
        Login { name: bind.name, key, account, source: self.source, listener: &self.listener.name }
    }
}
