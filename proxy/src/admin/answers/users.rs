//! Finds and caches the users that bind names belong to, for the list of devices.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use bindproxy_core::store::NameKey;
use bindproxy_core::time::ProcessTick;
use bindproxy_help_desk::api::{Offender, Person};
use parking_lot::Mutex;

use super::directory_lookup::DirectoryLookup;

/// How long a user is cached. People rarely change their names.
const USER_TTL: Duration = Duration::from_secs(600);
/// The maximum number of names that one request looks up in the directory. Later requests look up the rest.
pub(crate) const MAX_LOOKUPS_PER_REQUEST: usize = 100;
/// The maximum number of names whose users are cached.
const MAX_CACHED_USERS: usize = 10_000;

/// A cache of the users of bind names, with the time of each lookup. `None` means that the directory knows no such
/// user, or that the lookup failed.
#[derive(Default)]
pub(super) struct Users(Mutex<HashMap<NameKey, (ProcessTick, Option<Person>)>>);

impl Users {
    /// Fills in the people behind `devices`, as far as a directory knows them.
    pub(super) async fn fill_in(
        &self,
        devices: &mut [Offender],
        lookup: &DirectoryLookup,
        key_of: impl Fn(&[u8]) -> NameKey,
        now: ProcessTick,
    ) {
        let unknown = self.names_to_look_up(devices, &key_of, now);
        if !unknown.is_empty() {
            let users = lookup.users(&unknown).await.unwrap_or_default();
            let mut known = self.0.lock();
            known.extend(unknown.iter().map(|name| (key_of(name.as_bytes()), (now, None))));
            for (names, person) in users {
                known.extend(names.iter().map(|name| (key_of(name.as_bytes()), (now, Some(person.clone())))));
            }
        }
        let known = self.0.lock();
        for device in devices {
            device.person = known.get(&key_of(device.name.as_bytes())).and_then(|(_, person)| person.clone());
        }
    }

    /// Returns the user that was last found for a name, without asking a directory.
    pub(super) fn remembered(&self, name: &NameKey) -> Option<Person> {
        self.0.lock().get(name)?.1.clone()
    }

    fn names_to_look_up(
        &self,
        devices: &[Offender],
        key_of: impl Fn(&[u8]) -> NameKey,
        now: ProcessTick,
    ) -> Vec<String> {
        let mut known = self.0.lock();
        known.retain(|_, (at, _)| now.since(*at) < USER_TTL);
        if known.len() > MAX_CACHED_USERS {
            known.clear();
        }
        let mut listed = HashSet::new();
        let names = devices.iter().map(|device| &device.name).filter(|name| listed.insert(*name));
        names
            .filter(|name| !known.contains_key(&key_of(name.as_bytes())))
            .take(MAX_LOOKUPS_PER_REQUEST)
            .cloned()
            .collect()
    }
}
