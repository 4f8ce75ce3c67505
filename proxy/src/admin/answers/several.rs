//! Finds the people in a pasted list, so that `explain` and `flush` can ask which one is meant.

use std::collections::{BTreeMap, HashSet};

use bindproxy_core::account::invisible::InvisibleLogins;
use bindproxy_core::account::people::login_of;
use bindproxy_core::store::ShortHash;
use bindproxy_help_desk::api::{People, Person, Unresolved};
use bindproxy_terminal::Escaped;
use futures_util::future::join_all;

use super::Api;
use super::directory_lookup::DirectoryLookup;
use super::pasted::{Pasted, folded};
use super::query::Wanted;

/// The maximum number of people that are offered to choose from.
const MAX_CHOICES: usize = 20;
/// The maximum number of names of a list that are looked up. They all go into one filter.
const MAX_LOOKED_UP: usize = 40;

/// The people that a list names, each once.
#[derive(Default)]
pub(super) struct Listed {
    pub(super) people: Vec<Person>,
    /// True if the list goes on beyond the names that were looked up.
    pub(super) truncated: bool,
}

impl Listed {
    pub(super) fn into_choice(self) -> Unresolved {
        several(self.people, self.truncated)
    }
}

impl Api {
    /// Returns the people in the first of `lists` that names several people, or else in the first that names one.
    pub(super) async fn people_in(&self, lookup: &DirectoryLookup, lists: &[Vec<String>]) -> Listed {
        let mut best = Listed::default();
        for names in lists.iter().filter(|names| !names.is_empty()) {
            let mut listed = in_directory(lookup, names).await;
            if listed.people.len() < 2 {
                // Also search the names that have failed. There may be no directory to ask, and service accounts often
                // do not match its filter for people.
                let is_new =
                    |failed: &Person| listed.people.iter().all(|it| folded(&it.login) != folded(&failed.login));
                let failed: Vec<Person> = self.users_of_failed_names(names).await.into_iter().filter(is_new).collect();
                listed.people = each_once(listed.people.into_iter().chain(failed));
            }
            if listed.people.len() > 1 {
                return listed;
            }
            if best.people.is_empty() {
                best = listed;
            }
        }
        best
    }

    /// Returns the users of the failed bind names that are one of `names`, or have one as their login.
    pub(super) async fn users_of_failed_names(&self, names: &[String]) -> Vec<Person> {
        let of_name = async |name: &String| {
            let name = folded(name);
            let mut failed = self.failed_names(&name).await;
            failed.retain(|failed| folded(failed) == name || folded(&login_of(failed)) == name);
            failed
        };
        let failed = join_all(names.iter().take(MAX_CHOICES).map(of_name)).await;
        failed.iter().flatten().map(|name| self.user_of_failed(name)).collect()
    }

    /// Returns the names that devices have sent and that contain `part`.
    pub(super) async fn failed_names(&self, part: &str) -> Vec<String> {
        let found = self.look_up(Wanted { containing: Some(part.to_owned()), ..Wanted::default() }).await;
        // 389 Directory Server refuses a disabled account with another code than 49, so its name is not in the table of
        // failing devices.
        let mut names = BTreeMap::new();
        for blocked in found.blocked() {
            names.insert(ShortHash(blocked.short_hash).to_string(), Escaped(blocked.name.as_bytes()).to_string());
        }
        let matching =
            found.devices.into_iter().filter(|it| it.name != it.short_hash && folded(&it.name).contains(part));
        names.extend(matching.map(|device| (device.short_hash, device.name)));
        let mut names: Vec<String> = names.into_values().collect();
        // Add the logins whose entries are hidden, because no directory search finds them.
        let targets = self.settings.load().targets.clone();
        for (service_account, target) in
            targets.iter().filter_map(|target| Some((targets.service_account.as_ref()?, target)))
        {
            for name in service_account.invisible_logins(&target.name, InvisibleLogins::names) {
                let name = Escaped(&name).to_string();
                if folded(&login_of(&name)) == part && !names.iter().any(|known| folded(known) == folded(&name)) {
                    names.push(name);
                }
            }
        }
        names
    }

    /// Returns the cached user of a failed bind name or, if there is none, a placeholder made from the name.
    pub(super) fn user_of_failed(&self, name: &str) -> Person {
        let remembered = self.users.remembered(&self.shared.gate.cache().hasher().name_key(name.as_bytes()));
        remembered.unwrap_or_else(|| unknown_person(name))
    }
}

/// Returns the people whose account has exactly one of `names`, or an empty list if no directory answers.
pub(super) async fn in_directory(lookup: &DirectoryLookup, names: &[String]) -> Listed {
    let spellings = |name: &String| {
        let name = Pasted::new(name);
        [name.spellings(), name.rewritten()].concat()
    };
    let all: Vec<String> = names.iter().take(MAX_LOOKED_UP).flat_map(spellings).collect();
    let people = lookup.with_any_name(&all).await.unwrap_or_default();
    Listed { people: each_once(people), truncated: names.len() > MAX_LOOKED_UP }
}

fn unknown_person(name: &str) -> Person {
    Person { login: login_of(name).into_owned(), dn: name.to_owned(), ..Person::default() }
}

pub(super) fn each_once(people: impl IntoIterator<Item = Person>) -> Vec<Person> {
    let mut seen = HashSet::new();
    people.into_iter().filter(|person| seen.insert(person.dn.clone())).collect()
}

pub(super) fn several(people: Vec<Person>, truncated: bool) -> Unresolved {
    Unresolved::Several(choice(people, truncated))
}

/// Like [`several`], for people who match only some words of a text.
pub(super) fn suggested(people: Vec<Person>, truncated: bool) -> Unresolved {
    Unresolved::Several(People { suggested: true, ..choice(people, truncated) })
}

fn choice(mut people: Vec<Person>, truncated: bool) -> People {
    people.sort_by(|one, other| one.name().cmp(other.name()));
    let truncated = truncated || people.len() > MAX_CHOICES;
    people.truncate(MAX_CHOICES);
    People { people, truncated, suggested: false }
}
