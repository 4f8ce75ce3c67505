//! Finds the account that somebody asks about.

use std::collections::HashSet;

use bindproxy_core::account::people::{bind_names, login_of};
use bindproxy_core::account::{AccountId, read};
use bindproxy_core::store::NameQuery;
use bindproxy_help_desk::api::{Person, Unresolved};

use super::Api;
use super::accents::people_with_accents;
use super::directory_lookup::{DirectoryLookup, Matches};
use super::name_search::NameSearch;
use super::pasted::{Pasted, folded};
use super::several::{Listed, each_once, in_directory, several, suggested};

/// A pasted list with more entries is never taken for different names of one person.
const MAX_NAMES_OF_ONE_PERSON: usize = 5;
/// The maximum number of people that are suggested for a name that no user has.
const MAX_SIMILAR: usize = 3;

/// The account that a question is about.
pub(super) struct Subject {
    /// The names with which clients may bind as this account. Never empty.
    pub(super) names: Vec<String>,
    /// `None` if no directory knows the account's user.
    pub(super) person: Option<Person>,
    /// `None` unless a directory has just returned the account's entry.
    pub(super) account: Option<AccountId>,
    pub(super) fit: Fit,
    pub(super) search: NameSearch,
}

/// How well the account matches the name that was asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Fit {
    /// An account or a failed bind has exactly this name.
    Exact,
    /// The only account or failed name that contains these words. It is just a suggestion, so `flush` does not act on
    /// it.
    Partial,
    /// Nothing matches, so the text is used as a bind name as it is.
    Literal { similar: Vec<Person> },
}

impl Api {
    /// Finds an account by a bind name, a login, a mail address or a part of a name. If no directory knows it, the names
    /// that have failed are searched.
    ///
    /// # Errors
    /// Fails with [`Unresolved::Several`] if several people match.
    pub(super) async fn subject(&self, who: &Pasted) -> Result<Subject, Unresolved> {
        let as_written = self.subject_as_written(who).await;
        let is_exact = matches!(as_written, Ok(Subject { fit: Fit::Exact, .. }));
        let Some(shorter) = who.without_full_stop().filter(|_| !is_exact) else { return as_written };
        match self.subject_as_written(&shorter).await {
            Ok(Subject { fit: Fit::Literal { .. }, .. }) => as_written,
            found => found,
        }
    }

    /// Resolves the text as one name, unless it turns out to be a list.
    ///
    /// If the help desk pastes `Dave Lind, Alice Moreau <alice@corp.example>`, flushing only Alice would leave Dave's
    /// failures in place unnoticed, and "no such account" would be wrong too. So the caller gets the people to choose
    /// from. But a text that a client has really sent as its bind name is never split.
    async fn subject_as_written(&self, who: &Pasted) -> Result<Subject, Unresolved> {
        let (lookup, is_sent_by_client) = (self.directory_lookup(), self.is_cached(&who.raw));
        if !who.listed.is_empty() && !is_sent_by_client {
            return self.among_listed(&lookup, who).await;
        }
        let subject = self.of_one_name(&lookup, who).await?;
        if is_sent_by_client || (subject.fit == Fit::Exact && !who.has_text_beside_address()) {
            return Ok(subject);
        }
        let mut lists = who.possible_lists();
        let user = (subject.fit == Fit::Exact)
            .then(|| subject.person.clone().unwrap_or_else(|| self.user_of_failed(&who.name)));
        if let Some(user) = &user {
            let is_other = |name: &String| *name != who.name && !is_part_of_name(name, user);
            lists.iter_mut().for_each(|names| names.retain(is_other));
        }
        let Listed { people, truncated } = self.people_in(&lookup, &lists).await;
        let people = each_once(people.into_iter().chain(user));
        match subject.fit.clone() {
            // If the text as a whole matches nothing, even a single match of one of its words is only suggested.
            // `amoreau dlnid` is a list with a typo, and `Bob Miller` is not the account `bob`, but the two cases
            // cannot be told apart.
            Fit::Literal { similar } if !people.is_empty() => {
                Err(suggested(each_once(similar.into_iter().chain(people)), truncated))
            }
            Fit::Exact | Fit::Partial if people.len() > 1 => Err(several(people, truncated)),
            Fit::Exact | Fit::Partial | Fit::Literal { .. } => Ok(subject),
        }
    }

    async fn of_one_name(&self, lookup: &DirectoryLookup, who: &Pasted) -> Result<Subject, Unresolved> {
        let exact = exactly(lookup, who).await.inspect_err(|problem| {
            tracing::debug!(%problem, "cannot search a directory for users");
        });
        let search = NameSearch::of(lookup, &exact);
        let has_answered = exact.is_ok();
        if let Some(found) = exact.ok().filter(|found| !found.people.is_empty()) {
            return self.single_match(found, who, Fit::Exact);
        }
        let named = |names, fit| Ok(Subject { names, person: None, account: None, fit, search: search.clone() });
        let literal = self.literal_names(who);
        let is_cached = literal.iter().any(|name| self.is_cached(name));
        // A DN or an address must match exactly. `alice@corp.example` is part of `malice@corp.example`, but that is
        // another person, who can at most be suggested.
        if who.is_bind_name() {
            if is_cached {
                return named(literal, Fit::Exact);
            }
            let similar = if has_answered { similar(lookup, who).await } else { Vec::new() };
            return named(literal, Fit::Literal { similar });
        }
        let (words, part) = (who.words(), folded(&who.name));
        let failed = self.failed_names(&part).await;
        let with_login: Vec<&String> = failed.iter().filter(|name| folded(&login_of(name)) == part).collect();
        let may_suggest = has_answered && !is_cached && with_login.is_empty() && !words.is_empty();
        if may_suggest {
            match lookup.with_parts(&words).await {
                Ok(found) if !found.people.is_empty() => return self.single_match(found, who, Fit::Partial),
                // The directory may index whole names but not substrings. A search for `Moreau` then finds no one,
                // although Alice exists.
                Err(problem) if failed.is_empty() => {
                    let fit = Fit::Literal { similar: Vec::new() };
                    let search = NameSearch::Failed(problem);
                    return Ok(Subject { names: literal, person: None, account: None, fit, search });
                }
                Ok(_) | Err(_) => {}
            }
        }
        match (&with_login[..], &failed[..]) {
            _ if is_cached || failed.iter().any(|name| folded(name) == part) => named(literal, Fit::Exact),
            ([name], _) => named(vec![(*name).clone()], Fit::Exact),
            ([], []) => {
                let mut similar = if may_suggest { people_with_accents(lookup, who).await } else { Vec::new() };
                similar.truncate(MAX_SIMILAR);
                named(literal, Fit::Literal { similar })
            }
            ([], [name]) => named(vec![name.clone()], Fit::Partial),
            _ => self.among_failed(failed, &part),
        }
    }

    /// Resolves a pasted list. It counts as one person, as with Alice's DN and her mail address, only if the directory
    /// finds every entry, and all of them are hers.
    async fn among_listed(&self, lookup: &DirectoryLookup, who: &Pasted) -> Result<Subject, Unresolved> {
        let listed = in_directory(lookup, &who.listed).await;
        match &listed.people[..] {
            [] => {
                let people = each_once(self.users_of_failed_names(&who.listed).await);
                return Err(several(people, listed.truncated));
            }
            [person] if who.listed.len() <= MAX_NAMES_OF_ONE_PERSON => {
                if let Some(found) = match_of_all(lookup, &who.listed).await {
                    return self.single_match(found, &Pasted::new(&person.dn), Fit::Exact);
                }
            }
            _ => {}
        }
        Err(listed.into_choice())
    }

    /// Resolves several failed bind names that contain `part`. They count as one person only if earlier lookups have
    /// found the same user for all of them.
    fn among_failed(&self, names: Vec<String>, part: &str) -> Result<Subject, Unresolved> {
        let people = each_once(names.iter().map(|name| self.user_of_failed(name)));
        let [person] = &people[..] else { return Err(several(people, false)) };
        let fit = if folded(&person.login) == part { Fit::Exact } else { Fit::Partial };
        Ok(Subject { names, person: Some(person.clone()), account: None, fit, search: NameSearch::Impossible })
    }

    /// Returns the pasted name as a bind name, with its other spellings if clients have sent them.
    pub(super) fn literal_names(&self, who: &Pasted) -> Vec<String> {
        let others = who.spellings().into_iter().chain([who.raw.clone()]).filter(|name| self.is_cached(name));
        self.distinct_by_name_key([who.name.clone()].into_iter().chain(others))
    }

    fn single_match(&self, found: Matches, who: &Pasted, fit: Fit) -> Result<Subject, Unresolved> {
        let Matches { mut people, directory, now, truncated, cut_by } = found;
        // A login wins over a full name. People may be able to edit their own full name, and somebody who sets it to
        // `alice` must not make Alice's login ambiguous.
        let has_login = |person: &Person| folded(&person.login) == folded(&who.name);
        if people.iter().any(|(_, person)| has_login(person)) {
            people.retain(|(_, person)| has_login(person));
        }
        let [(entry, person)] = &people[..] else {
            return Err(several(people.into_iter().map(|(_, person)| person).collect(), truncated));
        };
        let mut names = bind_names(entry, &directory);
        // The directory may accept further names for the account, such as a DN with an alias of an attribute. Their
        // failures are stored under those names, so include the one that was asked for.
        if fit == Fit::Exact {
            names.extend(self.literal_names(who).into_iter().filter(|name| who.is_bind_name() || self.is_cached(name)));
        }
        // A second Alice Moreau may be among the entries that the directory has not looked at. A login, in contrast,
        // belongs to only one user.
        let search = match cut_by {
            Some(limit) if !has_login(person) => NameSearch::Failed(limit.to_string()),
            Some(_) | None => NameSearch::Complete,
        };
        let account = read::state(entry, &directory, now).ok().map(|state| state.account);
        Ok(Subject { names: self.distinct_by_name_key(names), person: Some(person.clone()), account, fit, search })
    }

    fn is_cached(&self, name: &str) -> bool {
        let gate = &self.shared.gate;
        gate.cache().explain(NameQuery::Name(name.as_bytes()), gate.time().now()).is_some()
    }

    fn distinct_by_name_key(&self, names: impl IntoIterator<Item = String>) -> Vec<String> {
        let mut keys = HashSet::new();
        names
            .into_iter()
            .filter(|name| keys.insert(self.shared.gate.cache().hasher().name_key(name.as_bytes())))
            .collect()
    }
}

async fn exactly(lookup: &DirectoryLookup, who: &Pasted) -> Result<Matches, String> {
    let (found, rewritten) = (lookup.exactly(&who.spellings()).await?, who.rewritten());
    if !found.people.is_empty() || rewritten.is_empty() {
        return Ok(found);
    }
    let mut found = lookup.exactly(&rewritten).await?;
    // Text in parentheses counts as a login only if the whole is how the commands print that person.
    // `Alice Moreau (alice)` is Alice, but `Alice Moreau (Admin)` is not the account `admin`.
    let matches_printed_form =
        |person: &Person| folded(&format!("{} ({})", person.name(), person.login)) == folded(&who.name);
    found.people.retain(|(_, person)| !who.name.ends_with(')') || matches_printed_form(person));
    Ok(found)
}

/// Returns the match of the last name, or `None` if any of the names has no match.
async fn match_of_all(lookup: &DirectoryLookup, names: &[String]) -> Option<Matches> {
    let mut last = None;
    for name in names {
        last = Some(exactly(lookup, &Pasted::new(name)).await.ok().filter(|found| !found.people.is_empty())?);
    }
    last
}

/// Returns the people whose login is in the bind name, or else those whose names contain it.
async fn similar(lookup: &DirectoryLookup, who: &Pasted) -> Vec<Person> {
    let people = |found: Result<Matches, String>| -> Vec<Person> {
        found.into_iter().flat_map(|found| found.people).map(|(_, person)| person).take(MAX_SIMILAR).collect()
    };
    let login = login_of(&who.name);
    let with_login = if login.is_empty() { Vec::new() } else { people(lookup.exactly(&[login.into_owned()]).await) };
    if with_login.is_empty() { people(lookup.with_parts(&who.words()).await) } else { with_login }
}

/// Returns true if all words of `text` are in the person's name or login, as `Moreau` is in `Moreau, Alice <…>`.
fn is_part_of_name(text: &str, person: &Person) -> bool {
    let words = |text: &str| folded(text).split([' ', ',']).map(str::to_owned).collect::<Vec<_>>();
    let own = words(&format!("{} {}", person.name(), person.login));
    words(text).iter().all(|word| word.is_empty() || own.contains(word))
}
