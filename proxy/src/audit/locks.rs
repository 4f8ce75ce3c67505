//! Finds out which accounts were locked and unlocked since the last look.

use std::collections::BTreeMap;
use std::time::Duration;

use bindproxy_help_desk::api::{LockedAccount, LockedAccounts};

use super::event::Event;

/// The accounts that were locked, by DN. The first look reports all that are locked, because nothing tells if an earlier
/// process did.
#[derive(Debug, Default)]
pub(super) struct Locks(BTreeMap<String, LockedAccount>);

impl Locks {
    pub(super) fn read(&mut self, report: LockedAccounts, at: Duration) -> Vec<Event> {
        let LockedAccounts { accounts, truncated, truncated_by: _, error } = report;
        if error.is_some() {
            return Vec::new();
        }
        let now: BTreeMap<_, _> = accounts.into_iter().map(|account| (account.person.dn.clone(), account)).collect();
        let locked = now.iter().filter(|(dn, _)| !self.0.contains_key(*dn)).map(|(_, account)| account.clone());
        let mut events: Vec<_> = locked.map(|account| Event::Locked { account: Box::new(account), at }).collect();
        // An account that is missing in a shortened list may still be locked.
        let unlocked = self.0.iter().filter(|(dn, _)| !truncated && !now.contains_key(*dn));
        events.extend(unlocked.map(|(_, account)| Event::Unlocked { person: account.person.clone(), at }));
        if !truncated {
            self.0.clear();
        }
        self.0.extend(now);
        events
    }
}

#[cfg(test)]
mod tests {
    use bindproxy_help_desk::api::Person;

    use super::*;

    #[test]
    fn each_lock_is_reported_once() {
        let mut locks = Locks::default();
        let mut read = |logins: &[&str], error: Option<&str>| -> Vec<String> {
            let account = |login: &&str| LockedAccount {
                person: Person { login: (*login).to_owned(), dn: format!("uid={login}"), ..Person::default() },
                ..LockedAccount::default()
            };
            let accounts = logins.iter().map(account).collect();
            let report = LockedAccounts { accounts, error: error.map(str::to_owned), ..LockedAccounts::default() };
            let shown = |event| match event {
                Event::Locked { account, .. } => format!("+{}", account.person.login),
                Event::Unlocked { person, .. } => format!("-{}", person.login),
                other => format!("{other:?}"),
            };
            locks.read(report, Duration::ZERO).into_iter().map(shown).collect()
        };
        assert_eq!(read(&["a", "b"], None), ["+a", "+b"]);
        assert!(read(&["a", "b"], None).is_empty());
        assert!(read(&[], Some("the directory is down")).is_empty());
        assert_eq!(read(&["b", "c"], None), ["+c", "-a"]);
    }
}
