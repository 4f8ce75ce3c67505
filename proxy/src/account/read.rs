//! Turns the entry of an account into its state.

use super::directory::Directory;
use super::kind::Kind;
use super::lockout::AccountPolicy;
use super::state::{AccountId, AccountState, Facts, StateMark, Unreadable};
use super::time::DirectoryTime;
use super::{active_directory, directory_server_389, openldap};
use crate::codec::search::Entry;

/// Returns the attributes to ask for. None of them is a password.
#[must_use]
pub fn attributes(kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::OpenLdap => openldap::STATE,
        Kind::DirectoryServer389 | Kind::FreeIpa => directory_server_389::STATE,
        Kind::ActiveDirectory => active_directory::STATE,
    }
}

/// Reads the state of an account from its entry. `now` is the directory's time.
pub fn state(entry: &Entry, directory: &Directory, now: DirectoryTime) -> Result<AccountState, Unreadable> {
    let Facts { id, change, failures, last_failure, failures_began, lock, standing } = match directory.kind {
        Kind::OpenLdap => openldap::facts(entry, directory, now),
        Kind::DirectoryServer389 | Kind::FreeIpa => directory_server_389::facts(entry, directory, now),
        Kind::ActiveDirectory => active_directory::facts(entry, directory, now),
    }?;
    let account = AccountId::of(id);
    Ok(AccountState {
        account,
        dn: entry.dn.as_str().into(),
        credential: StateMark::of(account, change),
        changed: change,
        failures: Some(failures),
        last_failure,
        failures_began,
        lock,
        standing,
        policy: directory.lockout.map_or(AccountPolicy::Unknown, AccountPolicy::Own),
        directory: directory.kind,
        read_at: now,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::directory::Domain;
    use crate::account::lockout::{Lockout, LockoutPolicy};
    use crate::account::state::{Change, Lock, Standing, Unsure};

    /// 2026-12-17T19:00:00Z.
    const NOW: i64 = 1_797_534_000;

    fn at(seconds: i64) -> DirectoryTime {
        DirectoryTime::from_unix_seconds(seconds)
    }

    fn directory(kind: Kind) -> Directory {
        let half_an_hour = Some(std::time::Duration::from_secs(1800));
        Directory {
            kind,
            base_dns: Vec::new(),
            domain: Domain::default(),
            lockout: Some(Lockout::After(LockoutPolicy {
                max_failures: 3,
                window: half_an_hour,
                lockout: half_an_hour,
            })),
            expiry: Vec::new(),
            readable: Ok(()),
            tracks_passwords: true,
            clock_ahead: 0,
        }
    }

    fn entry(attributes: &[(&str, &[&str])]) -> Entry {
        let values = |values: &[&str]| values.iter().map(|value| value.as_bytes().to_vec()).collect();
        let attributes = attributes.iter().map(|(name, all)| ((*name).to_owned(), values(all)));
        Entry { dn: "cn=alice".to_owned(), attributes: attributes.collect() }
    }

    fn read(kind: Kind, attributes: &[(&str, &[&str])]) -> Result<(Change, u32, Lock), Unreadable> {
        let state = state(&entry(attributes), &directory(kind), at(NOW))?;
        Ok((state.changed, state.failures.unwrap(), state.lock))
    }

    #[test]
    fn openldap() {
        let id: (&str, &[&str]) = ("entryUUID", &["c2f0d0a0-6f9c-103f-8a3c-1f0f6c7b2f11"]);
        let changed: (&str, &[&str]) = ("pwdChangedTime", &["20261217180000Z"]);
        let change = Change::Password(at(NOW - 3600));
        let failures: (&str, &[&str]) = ("pwdFailureTime", &["20261217182958.400000Z", "20261217185959.123456Z"]);
        let locked = |since: &'static str| ("pwdAccountLockedTime", [since]);
        let (lately, long_ago, for_good) =
            (locked("20261217185959Z"), locked("20261217120000Z"), locked("000001010000Z"));
        let until = Lock::Until(at(NOW - 1 + 1800));
        for (attributes, expected) in [
            (vec![id, changed], Ok((change, 0, Lock::Open))),
            (vec![id], Ok((Change::Never, 0, Lock::Open))),
            (vec![id, changed, failures], Ok((change, 1, Lock::Open))),
            (vec![id, changed, (lately.0, &lately.1)], Ok((change, 0, until))),
            (vec![id, changed, (long_ago.0, &long_ago.1)], Ok((change, 0, Lock::Over))),
            (vec![id, changed, (for_good.0, &for_good.1)], Ok((change, 0, Lock::ForGood))),
            (vec![changed], Err(Unreadable::Hidden("entryUUID"))),
        ] {
            assert_eq!(read(Kind::OpenLdap, &attributes), expected, "{attributes:?}");
        }
        let hidden = Directory { readable: Err(Unreadable::NoEntry), ..directory(Kind::OpenLdap) };
        assert_eq!(state(&entry(&[id]), &hidden, at(NOW)).err(), Some(Unreadable::Hidden("pwdChangedTime")));
        let unknown = Directory { lockout: None, ..directory(Kind::OpenLdap) };
        assert_eq!(state(&entry(&[id, changed, failures]), &unknown, at(NOW)).unwrap().failures, Some(2));
    }

    #[test]
    fn directory_server_389() {
        let id: (&str, &[&str]) = ("nsUniqueId", &["d2e0b001-1dd211b2-80c6f1e5-5a3b0000"]);
        let changed: (&str, &[&str]) = ("pwdUpdateTime", &["20261217180000Z"]);
        let modified: (&str, &[&str]) = ("modifyTimestamp", &["20261217183000Z"]);
        let count: (&str, &[&str]) = ("passwordRetryCount", &["2"]);
        let change = Change::Password(at(NOW - 3600));
        for (attributes, expected) in [
            (vec![id, changed, modified], Ok((change, 0, Lock::Open))),
            (vec![id, modified], Ok((Change::Never, 0, Lock::Open))),
            (vec![id, changed, count], Ok((change, 2, Lock::Open))),
            (vec![id, changed, count, ("retryCountResetTime", &["20261217185959Z"])], Ok((change, 2, Lock::Open))),
            (vec![id, changed, count, ("retryCountResetTime", &["20261217185958Z"])], Ok((change, 0, Lock::Open))),
            (vec![id, changed, ("accountUnlockTime", &["20261217190001Z"])], Ok((change, 0, Lock::Until(at(NOW + 1))))),
            (vec![id, changed, ("accountUnlockTime", &["20261217190000Z"])], Ok((change, 0, Lock::Open))),
            (vec![id, changed, ("accountUnlockTime", &["19700101000000Z"])], Ok((change, 0, Lock::ForGood))),
        ] {
            assert_eq!(read(Kind::DirectoryServer389, &attributes), expected, "{attributes:?}");
        }
        let untracked = Directory { tracks_passwords: false, ..directory(Kind::DirectoryServer389) };
        let changed = |attributes: Vec<_>| state(&entry(&attributes), &untracked, at(NOW)).map(|state| state.changed);
        assert_eq!(changed(vec![id, modified]), Ok(Change::Entry(at(NOW - 1800))));
        assert_eq!(changed(vec![id]), Err(Unreadable::Hidden("modifyTimestamp")));
    }

    #[test]
    fn active_directory() {
        let file_time = |seconds: i64| ((seconds + 11_644_473_600) * 10_000_000).to_string();
        let (set, lately, long_ago) = (file_time(NOW - 3600), file_time(NOW - 60), file_time(NOW - 1802));
        let change = Change::Password(at(NOW - 3600));
        let state = |failed: &str, locked: &str, flags: &str| {
            let attributes: [(&str, &[&str]); 6] = [
                ("objectGUID", &["0123456789abcdef"]),
                ("pwdLastSet", &[&set]),
                ("badPwdCount", &["2"]),
                ("badPasswordTime", &[failed]),
                ("lockoutTime", &[locked]),
                ("msDS-User-Account-Control-Computed", &[flags]),
            ];
            read(Kind::ActiveDirectory, &attributes)
        };
        assert_eq!(state(&lately, "0", "0"), Ok((change, 2, Lock::Open)));
        assert_eq!(state(&long_ago, "0", "8388608"), Ok((change, 0, Lock::Open)));
        assert_eq!(state(&lately, &lately, "16"), Ok((change, 2, Lock::Until(at(NOW - 60 + 1800)))));
        assert_eq!(state(&lately, &lately, "0"), Ok((change, 2, Lock::Open)));
        let alone = read(Kind::ActiveDirectory, &[("objectGUID", &["0123456789abcdef"])]);
        assert_eq!(alone, Err(Unreadable::Hidden("pwdLastSet")));
    }

    #[test]
    fn active_directory_is_usable_only_if_it_shows_that() {
        let standing = |more: &[(&str, &[&str])]| {
            let always: [(&str, &[&str]); 3] =
                [("objectGUID", &["a"]), ("pwdLastSet", &["1"]), ("msDS-User-Account-Control-Computed", &["0"])];
            state(&entry(&[more, &always].concat()), &directory(Kind::ActiveDirectory), at(NOW)).unwrap().standing
        };
        let normal: (&str, &[&str]) = ("userAccountControl", &["512"]);
        let never: (&str, &[&str]) = ("accountExpires", &["9223372036854775807"]);
        assert_eq!(standing(&[normal, never]), Standing::Usable);
        assert_eq!(standing(&[normal, ("accountExpires", &["0"])]), Standing::Usable);
        assert_eq!(standing(&[normal, ("accountExpires", &["134420075494971210"])]), Standing::Expired);
        assert_eq!(standing(&[normal]), Standing::Unsure(Unsure::Hidden("accountExpires")));
        assert_eq!(standing(&[never]), Standing::Unsure(Unsure::Hidden("userAccountControl")));
        // Thursday at 19:00 is hour 115 of the week: bit 3 of byte 14.
        let hours = |byte: char| format!("{}{byte}{}", "\0".repeat(14), "\0".repeat(6));
        assert_eq!(standing(&[normal, never, ("logonHours", &[&hours('\x08')])]), Standing::Usable);
        assert_eq!(standing(&[normal, never, ("logonHours", &[&hours('\x77')])]), Standing::NotNow);
    }

    #[test]
    fn only_a_change_of_the_password_changes_the_mark() {
        let mark = |changed: &str, failed: &str| {
            let attributes: [(&str, &[&str]); 3] =
                [("entryUUID", &["a"]), ("pwdChangedTime", &[changed]), ("pwdFailureTime", &[failed])];
            state(&entry(&attributes), &directory(Kind::OpenLdap), at(NOW)).unwrap().credential
        };
        assert_eq!(mark("20261217180000Z", "20261217182958Z"), mark("20261217180000Z", "20261217182959Z"));
        assert_ne!(mark("20261217180000Z", "20261217182958Z"), mark("20261217180001Z", "20261217182958Z"));
    }
}
