//! What a server has said about itself in its rootDSE.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use super::suffixes::Suffixes;
use crate::codec::oid;
use crate::codec::search::Entry;

/// The controls and suffixes that the last read of the rootDSE has shown.
pub struct RootDse {
    /// Set if the rootDSE lists the password policy control, or while that is unknown. A server that does not know the
    /// control ignores it, but a bind without it may hide that the account is locked or its password expired.
    password_policy: AtomicBool,
    /// Set while the rootDSE may be that of Active Directory or Samba, and until it was read.
    active_directory: AtomicBool,
    /// The suffixes, or `None` while they are unknown or hidden.
    suffixes: Mutex<Option<Suffixes>>,
}

impl Default for RootDse {
    fn default() -> Self {
        Self {
            password_policy: AtomicBool::new(true),
            active_directory: AtomicBool::new(true),
            suffixes: Mutex::new(None),
        }
    }
}

impl RootDse {
    /// Takes the answer to a read of the rootDSE. `root` is `None` if the server has returned no entry.
    pub(crate) fn learn(&self, root: Option<&Entry>) {
        // Access rules may hide the rootDSE, or only its controls. The safe guess is then that the server has them:
        // without the password policy control, a user who must change the password would get cached answers.
        let shown = root.filter(|root| !root.values("supportedControl").is_empty());
        let may_support = |control: &[u8]| shown.is_none_or(|root| root.has_value("supportedControl", control));
        self.password_policy.store(may_support(oid::PASSWORD_POLICY), Ordering::Relaxed);
        self.active_directory.store(may_support(oid::SD_FLAGS), Ordering::Relaxed);
        *self.suffixes.lock() = root.and_then(Suffixes::of);
    }

    /// Returns whether the rootDSE lists the password policy control; `true` while its controls are unknown.
    pub fn supports_password_policy(&self) -> bool {
        self.password_policy.load(Ordering::Relaxed)
    }

    /// Returns false if the rootDSE was read and is not that of Active Directory or Samba.
    pub fn may_be_active_directory(&self) -> bool {
        self.active_directory.load(Ordering::Relaxed)
    }

    pub fn suffixes(&self) -> Option<Suffixes> {
        self.suffixes.lock().clone()
    }
}
