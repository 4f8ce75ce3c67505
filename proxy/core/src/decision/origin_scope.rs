//! Keeps a rejection from 127.0.0.2 from answering or demoting a password that is known-good from 127.0.0.1.
//!
//! A directory may let an account log in only from 127.0.0.1. It then rejects the correct password of a remote client
//! like an incorrect one, and the cached failure would keep the local mail server out.
//!
//! Hashing each origin's passwords differently would prevent that, but an old password would fail once for each origin,
//! and stored hashes would no longer match. So both origins use the same hash, unless the directory's answers leave in
//! doubt whether it treats them alike. One origin's binds then get a *scope*, which makes theirs a separate password.

use std::collections::HashMap;

use parking_lot::Mutex;
use zeroize::Zeroizing;

use super::step::{BindOutcome, Request};
use crate::account::decide::Retention;
use crate::client_origin::ClientOrigin;
use crate::store::{BindCache, Credential, PasswordDigest, StoreEffect};
use crate::time::Tick;

/// Only passwords that the directory has accepted are listed, so guesses cannot fill the table.
const MAX_PASSWORDS: usize = 100_000;

#[derive(Default)]
pub struct OriginScopes {
    /// For each password in doubt, the origin whose binds get a scope.
    scoped: Mutex<HashMap<PasswordDigest, ClientOrigin>>,
}

/// A known-good password that was just rejected from 127.0.0.2.
pub struct RemoteRejection(Box<Credential>);

/// Returns what is hashed in place of `secret` for a bind with this scope. Stored hashes depend on the suffixes.
pub fn scoped_secret(secret: &[u8], scope: ClientOrigin) -> Zeroizing<Vec<u8>> {
    let suffix: &[u8] = match scope {
        ClientOrigin::Local => b"\0from 127.0.0.1",
        ClientOrigin::Remote => b"\0from 127.0.0.2",
    };
    Zeroizing::new([secret, suffix].concat())
}

impl OriginScopes {
    /// Returns the scope of a bind. In all methods, `request` has no scope.
    pub fn scope_of<W>(
        &self,
        cache: &BindCache<W>,
        request: Request<'_>,
        origin: ClientOrigin,
        now: Tick,
    ) -> Option<ClientOrigin> {
        let credential = hash(cache, request);
        let is_listed = self.scoped.lock().get(&credential.digest.password()) == Some(&origin);
        // The table has only what this process has seen. The cache also has what other members or a restart have left.
        let is_in_cache = || cache.is_in_doubt(&credential, now) || was_last_login(cache, request, origin);
        (is_listed || (origin == ClientOrigin::Local && is_in_cache())).then_some(origin)
    }

    /// Notes that the directory has accepted a bind from `origin`. Call it before the cache learns that.
    pub fn note_accepted<W>(&self, cache: &BindCache<W>, request: Request<'_>, origin: ClientOrigin) {
        let credential = hash(cache, request);
        match origin {
            // A password that the cache already knows may have been accepted from 127.0.0.2, before a restart or at
            // another member. A scope would cost its remote clients their known-good password.
            ClientOrigin::Local if cache.shards().was_right(&credential) => {}
            ClientOrigin::Local => {
                self.with_room(|scoped| *scoped.entry(credential.digest.password()).or_insert(ClientOrigin::Remote));
            }
            ClientOrigin::Remote => {
                self.scoped.lock().remove(&credential.digest.password());
            }
        }
    }

    /// Notes that the directory has rejected a bind without a scope from `origin`. Call it before the cache learns that.
    pub fn note_rejected<W>(
        &self,
        cache: &BindCache<W>,
        request: Request<'_>,
        origin: ClientOrigin,
        now: Tick,
    ) -> Option<RemoteRejection> {
        let credential = hash(cache, request);
        let password = credential.digest.password();
        match origin {
            // The password is no longer known-good, so its cached failure may answer remote clients too.
            ClientOrigin::Local => {
                self.scoped.lock().remove(&password);
                None
            }
            ClientOrigin::Remote
                if cache.shards().is_last_good(&credential)
                    || cache.is_in_doubt(&credential, now)
                    || was_last_login(cache, request, origin) =>
            {
                self.with_room(|scoped| scoped.insert(password, ClientOrigin::Local));
                Some(RemoteRejection(Box::new(credential)))
            }
            ClientOrigin::Remote => None,
        }
    }

    /// Ends the doubt if the account shows a password change, so that an old password fails only once, or if the
    /// rejection was not cached. Otherwise, returns what tells the other members of it.
    #[must_use = "effects must be published"]
    pub fn review<W>(
        &self,
        cache: &BindCache<W>,
        RemoteRejection(credential): RemoteRejection,
        outcome: &BindOutcome,
        now: Tick,
    ) -> Vec<StoreEffect> {
        let is_cached = outcome.answer.is_some_and(|(_, class)| class.is_wrong());
        if is_cached && !matches!(outcome.retention, Retention::UntilChange(_) | Retention::Briefly) {
            return cache.put_in_doubt(&credential, now);
        }
        self.scoped.lock().remove(&credential.digest.password());
        Vec::new()
    }

    fn with_room<R>(&self, change: impl FnOnce(&mut HashMap<PasswordDigest, ClientOrigin>) -> R) -> R {
        let mut scoped = self.scoped.lock();
        if scoped.len() >= MAX_PASSWORDS {
            scoped.clear();
        }
        change(&mut scoped)
    }
}

/// Returns true if the name's last login was this password with a scope, even if it has failed since.
pub(super) fn has_logged_in_with_scope<W>(cache: &BindCache<W>, request: Request<'_>) -> bool {
    [ClientOrigin::Local, ClientOrigin::Remote].into_iter().any(|scope| {
        let credential = hash_with_scope(cache, request, scope);
        cache.shards().is_last_good(&credential) || cache.shards().was_last_good(&credential)
    })
}

/// Returns true if the name's last login was this password with this scope.
fn was_last_login<W>(cache: &BindCache<W>, request: Request<'_>, scope: ClientOrigin) -> bool {
    cache.shards().is_last_good(&hash_with_scope(cache, request, scope))
}

fn hash_with_scope<W>(cache: &BindCache<W>, request: Request<'_>, scope: ClientOrigin) -> Credential {
    hash(cache, Request { secret: &scoped_secret(request.secret, scope), ..request })
}

fn hash<W>(cache: &BindCache<W>, request: Request<'_>) -> Credential {
    cache.hasher().credential(request.version, request.name, request.secret)
}
