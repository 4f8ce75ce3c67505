//! Decides whether a change of the servers gives the service account's password a new attempt.
//!
//! A rejection stays in effect while the server that returned it is configured. Otherwise, each edit of the server list
//! would add failures until the account is locked. Once all those servers are gone, the password may be meant for the
//! new ones. The exception is a standby that takes over from the server that has accepted the password.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;

use super::ServiceAccount;
use super::login_state::ServiceAccountLogin;
use super::refusal::Refusal;
use super::server_key::ServerKey;
use super::server_set::{ServerSet, location};
use crate::config::Loaded;
use crate::directory_server::endpoint::{Target, TargetAddress};
use crate::metrics::Metrics;

/// A new configuration, compared with the active one.
pub struct ServerChange<'a> {
    loaded: &'a Loaded,
    servers: ServerSet,
    /// The locations and the addresses of the new configuration's servers.
    places: HashSet<String>,
    previous: Option<&'a ServiceAccount>,
}

impl<'a> ServerChange<'a> {
    /// `targets` are the servers of `loaded`, after their names were resolved.
    pub fn new<'t>(
        loaded: &'a Loaded,
        targets: impl Iterator<Item = &'t Arc<Target>>,
        previous: Option<&'a ServiceAccount>,
    ) -> Self {
        let upstreams = &loaded.config.upstreams;
        let places = places_of(targets).into_iter().chain(upstreams.iter().map(location)).collect();
        Self { loaded, servers: ServerSet::of(upstreams), places, previous }
    }

    /// Returns the service account to use after the change.
    pub fn service_account(&self, metrics: &Metrics) -> Option<Arc<ServiceAccount>> {
        let has_moved = self.previous.is_some_and(|previous| previous.servers != self.servers);
        let is_move_open = has_moved || self.previous.is_some_and(|it| it.is_move_open.load(Ordering::Relaxed));
        let mut kept = self.active_account();
        if let Some(account) = kept.filter(|_| has_moved) {
            let mut attempts = account.attempts.lock();
            if attempts.is_accepted() || !attempts.rejections_at(&self.places).is_empty() {
                attempts.note_new_servers(self.servers);
            } else {
                kept = None;
            }
        }
        let login = kept.cloned().or_else(|| self.new_account(is_move_open.then_some(self.servers)));
        if let (None, Some(replaced), Some(new)) = (kept, self.active_account(), &login) {
            new.attempts.lock().follow_move(&replaced.attempts.lock(), &self.places);
        }
        let service_account = ServiceAccount::with_login(self.loaded, metrics, login, self.previous)?;
        Some(ServiceAccount { is_move_open: is_move_open.into(), ..service_account }.shared())
    }

    /// Stops the logins of the previous service account if `next` replaces its rejected password. Binds that began
    /// before the reload would otherwise go on trying it, in addition to the attempts at the new servers.
    pub fn retire_previous(&self, next: &ServiceAccount) {
        if let Some(previous) = self.previous.and_then(|it| it.login.as_ref())
            && next.id() != Some(previous.id)
            && previous.attempts.lock().is_rejected()
        {
            previous.is_retired.store(true, Ordering::Relaxed);
        }
    }

    /// Returns the service account login in use, unless the new configuration has another name or password for it.
    fn active_account(&self) -> Option<&'a Arc<ServiceAccountLogin>> {
        self.previous?.login.as_ref().filter(|account| self.has_credentials_of(account))
    }

    fn has_credentials_of(&self, other: &ServiceAccountLogin) -> bool {
        self.loaded.material.directory_login.as_ref() == Some(&other.account)
    }

    fn new_account(&self, moved_to: Option<ServerSet>) -> Option<Arc<ServiceAccountLogin>> {
        let account = self.loaded.material.directory_login.clone()?;
        Some(Arc::new(ServiceAccountLogin::new(account, moved_to)))
    }

    /// Returns the rejections of `account` that still hold after the change.
    fn rejections(&self, account: &ServiceAccountLogin) -> Vec<(ServerKey, Refusal)> {
        if self.has_credentials_of(account) {
            account.attempts.lock().lasting_rejections_at(&self.places)
        } else {
            Vec::new()
        }
    }
}

/// Returns the addresses and socket paths of the servers.
fn places_of<'t>(targets: impl IntoIterator<Item = &'t Arc<Target>>) -> HashSet<String> {
    let mut places = HashSet::new();
    for target in targets {
        places.extend(target.state.addresses.all().iter().filter_map(|it| Some(it.socket?.to_string())));
        if let TargetAddress::Socket(path) = &target.endpoint {
            places.insert(path.display().to_string());
        }
    }
    places
}

impl ServiceAccount {
    /// Notes the servers after a reload or a change in DNS.
    pub fn follow_servers<'t>(&self, all: impl Iterator<Item = &'t Arc<Target>>, preferred: Option<&'t Arc<Target>>) {
        if let Some(login) = &self.login {
            login.attempts.lock().follow_servers(&places_of(all), &places_of(preferred));
        }
    }
}

/// The service account's logins at the servers of a pending configuration change. They are kept apart from those at the
/// active servers, where a rejection would end account state tracking, and they outlast each repetition of the check.
#[derive(Default)]
pub struct Trial(Mutex<Option<(ServerSet, Arc<ServiceAccountLogin>)>>);

impl Trial {
    /// Returns the service account that tests the servers of `change`, or `None` if no password may be sent.
    pub fn service_account(&self, change: &ServerChange<'_>, metrics: &Metrics) -> Option<Arc<ServiceAccount>> {
        // If the servers stay the same, do not try a new password: it may be meant for another configuration change
        // that is still being rejected.
        let is_same = change.previous.is_some_and(|previous| previous.servers == change.servers);
        if is_same || change.active_account().is_some_and(|account| !change.rejections(account).is_empty()) {
            return None;
        }
        let mut last = self.0.lock();
        let account = match last.take() {
            Some((servers, account)) if servers == change.servers && change.has_credentials_of(&account) => account,
            Some((_, account)) if !change.rejections(&account).is_empty() => account,
            Some(_) | None => change.new_account(Some(change.servers.on_trial()))?,
        };
        *last = Some((change.servers, account.clone()));
        Some(
            ServiceAccount {
                is_trial: true,
                ..ServiceAccount::with_login(change.loaded, metrics, Some(account), None)?
            }
            .shared(),
        )
    }

    /// Returns why the service account cannot log in at the servers of `change`, if its password is rejected.
    pub fn rejection(&self, change: &ServerChange<'_>) -> Option<String> {
        let last = self.0.lock();
        let accounts = change.active_account().into_iter().chain(last.iter().map(|(_, account)| account));
        accounts.flat_map(|account| change.rejections(account)).map(|(_, refusal)| refusal.to_string()).min()
    }

    /// Passes the rejections received while testing the new servers to the service account of the applied
    /// configuration, so that it does not repeat those attempts.
    pub fn pass_rejections_to(&self, service_account: &ServiceAccount, change: &ServerChange<'_>) {
        if let Some(((_, tried), login)) = self.0.lock().as_ref().zip(service_account.login.as_ref()) {
            for (server, refusal) in change.rejections(tried) {
                service_account.note_rejection(login, &server, refusal);
            }
        }
    }

    /// Notes that `target` now shows its entries. If it has rejected the password before, it was probably still empty
    /// then, unless the `present` servers reject that password too.
    pub fn note_entries_at(&self, target: &Target, present: Option<&ServiceAccount>) {
        let addresses = target.state.addresses.all();
        let places = addresses.iter().filter_map(|address| Some(address.socket?.to_string())).collect();
        let rejected = present.and_then(|it| it.login.as_ref()).filter(|it| it.attempts.lock().is_rejected());
        self.0.lock().take_if(|(_, tried)| {
            let is_incorrect = rejected.is_some_and(|it| it.account == tried.account);
            !is_incorrect && !tried.attempts.lock().rejections_at(&places).is_empty()
        });
    }

    pub fn end(&self) {
        *self.0.lock() = None;
    }
}
