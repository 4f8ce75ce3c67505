//! The names that a directory on this host has accepted from 127.0.0.2, as far as this process has seen.

use std::collections::HashSet;

use parking_lot::Mutex;

use crate::store::NameKey;

const MAX_NAMES: usize = 200_000;

#[derive(Default)]
pub(super) struct RemoteLogins(Mutex<HashSet<NameKey>>);

impl RemoteLogins {
    /// Returns true if the name is new.
    pub(super) fn note(&self, name: NameKey) -> bool {
        let mut names = self.0.lock();
        if names.len() >= MAX_NAMES {
            names.clear();
        }
        names.insert(name)
    }

    /// Returns true if the name has logged in since the last call. An administrator may have restricted it since then.
    pub(super) fn take(&self, name: &NameKey) -> bool {
        self.0.lock().remove(name)
    }
}
