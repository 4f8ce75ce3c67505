//! A request that sets a password, from its arrival to its end.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::store::{LdapVersion, UnknownChange};
use bindproxy_core::time::ProcessTick;

use super::Gate;
use crate::codec::code;

/// A request that sets a password, whose outcome may stay unknown.
///
/// If it is dropped between [`Self::sent`] and [`Self::answered`], the directory may carry it out all the same: after a
/// timeout, an abandon, or the loss of either connection. Alice may then try her new password a moment too early, and
/// the negative cache would go on rejecting it after it has become correct. So such a change is tracked for a while.
#[must_use = "it must be told when the change is sent and answered"]
pub struct PasswordChange {
    gate: Arc<Gate>,
    name: Box<[u8]>,
    change: UnknownChange,
    is_under_way: bool,
}

impl PasswordChange {
    /// `new` is the password, if the request shows it.
    pub fn new(gate: &Arc<Gate>, name: &[u8], new: Option<&[u8]>) -> Self {
        let change = match new {
            Some(new) => UnknownChange::to(&gate.cache.hasher().credential(LdapVersion::V3, name, new)),
            None => UnknownChange::of(gate.cache.hasher().name_key(name)),
        };
        Self { gate: Arc::clone(gate), name: name.into(), change, is_under_way: false }
    }

    pub fn sent(&mut self) {
        self.is_under_way = true;
    }

    /// Returns whether cached failures were cleared. An unreadable result counts as a success, because clearing too
    /// much only costs attempts, whereas clearing too little rejects a correct password.
    pub fn answered(mut self, result: Option<u32>, now: ProcessTick) -> bool {
        // The change may still take effect. Another proxy in between answers "unavailable" when it has lost the
        // directory's answer. After a referral, the client may repeat the change at the referred server, without this
        // proxy.
        self.is_under_way = matches!(result, Some(code::UNAVAILABLE | code::REFERRAL));
        let is_set = result.is_none_or(|result| result == code::SUCCESS);
        if is_set {
            self.gate.publish(self.gate.cache.password_set(&self.name, self.gate.time.of(now)));
        }
        is_set
    }
}

impl Drop for PasswordChange {
    fn drop(&mut self) {
        if self.is_under_way {
            let effects = self.gate.unknown_changes.lock().add(&self.gate.cache, self.change, self.gate.time.now());
            self.gate.publish(effects);
        }
    }
}

impl Gate {
    /// Clears the cached failures of passwords that may have been set by a change whose outcome is unknown. Called once
    /// in each `interval`.
    pub fn follow_unknown_changes(&self, interval: Duration) {
        let effects = self.unknown_changes.lock().sweep(&self.cache, interval, self.time.now());
        self.publish(effects);
    }
}
