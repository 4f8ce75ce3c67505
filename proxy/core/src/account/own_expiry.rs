//! Finds out when the proxy's own service account or its password expires.

use bindproxy_codec::search::{Entry, Search};

use super::directory::{Directory, Expiry};
use super::directory_server_389::EXPIRY_SWITCH;
use super::kind::Kind;
use super::time::DirectoryTime;
use super::{directory_server_389, expiry, openldap};

/// 389 DS writes 2038-01-19 for "never".
const NEVER_AT_389: i64 = 2_147_483_647;
/// Active Directory writes its largest number for "never", which is far beyond the year 9999.
const END_OF_9999: i64 = 253_402_300_799;

/// Returns the search for the dates in the entry with this DN.
pub fn search(dn: &str, kind: Kind) -> Search {
    let attributes: &[&str] = match kind {
        Kind::OpenLdap => &["pwdChangedTime", "pwdPolicySubentry", "pwdEndTime"],
        Kind::DirectoryServer389 => &["passwordExpirationTime", directory_server_389::POLICY_REFERENCE],
        Kind::FreeIpa => &["krbPasswordExpiration", "krbPrincipalExpiration"],
        Kind::ActiveDirectory => &["msDS-UserPasswordExpiryTimeComputed", "accountExpires"],
        Kind::OpenDj => &["ds-pwp-password-expiration-time", "ds-pwp-account-expiration-time"],
    };
    Search::of_entry(dn, attributes)
}

/// Returns the search that determines whether the date in the entry applies. 389 DS leaves the date in place when the
/// account gets a local policy without expiry.
pub fn policy_search(entry: &Entry, directory: &Directory) -> Option<Search> {
    entry.text("passwordExpirationTime")?;
    Some(Search::of_entry(directory_server_389::local_policy(entry, directory)?, &[EXPIRY_SWITCH]))
}

/// Returns the next expiry. `policy` is the result of [`policy_search`].
pub fn of(entry: &Entry, policy: Option<&Entry>, directory: &Directory, now: DirectoryTime) -> Option<Expiry> {
    let time = |name: &str| entry.text(name).and_then(DirectoryTime::from_generalized);
    let file_time = |name: &str| entry.text(name).and_then(DirectoryTime::from_file_time);
    let (password, account) = match directory.kind {
        Kind::OpenLdap if openldap::has_no_policy(entry, directory) => (None, time("pwdEndTime")),
        Kind::OpenLdap => (expiry::certain_end(entry, &directory.expiry), time("pwdEndTime")),
        Kind::DirectoryServer389 => {
            let applies = match directory_server_389::local_policy(entry, directory) {
                Some(_) => policy.is_some_and(|it| directory_server_389::is_on(it, EXPIRY_SWITCH) == Some(true)),
                None => !directory_server_389::is_expiry_off(entry, directory),
            };
            (time("passwordExpirationTime").filter(|it| applies && it.unix_seconds() != NEVER_AT_389), None)
        }
        Kind::FreeIpa => (time("krbPasswordExpiration"), time("krbPrincipalExpiration")),
        Kind::ActiveDirectory => (file_time("msDS-UserPasswordExpiryTimeComputed"), file_time("accountExpires")),
        Kind::OpenDj => (time("ds-pwp-password-expiration-time"), time("ds-pwp-account-expiration-time")),
    };
    let dates = [(password, true), (account, false)].into_iter();
    let all = dates.filter_map(|(at, is_of_password)| Some(Expiry { at: at?, is_of_password }));
    // The account has just logged in, so the directory does not enforce a date in the past.
    all.filter(|it| it.at > now && it.at.unix_seconds() < END_OF_9999).min_by_key(|it| it.at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_service_accounts_expiry_is_reported_only_if_the_date_is_in_the_future_and_enforced() {
        const DATE: &str = "20300101000000Z";
        let entry = |attributes: &[(&str, &str)]| Entry {
            dn: String::new(),
            attributes: attributes.iter().map(|(name, value)| ((*name).into(), vec![(*value).into()])).collect(),
        };
        let dated = ("passwordExpirationTime", DATE);
        let local = ("pwdPolicySubentry", "cn=local");
        let never = ("msDS-UserPasswordExpiryTimeComputed", "9223372036854775807");
        for (kind, attributes, switch, is_of_password) in [
            (Kind::DirectoryServer389, vec![dated], "off", Some(true)),
            (Kind::DirectoryServer389, vec![dated, local], "on", Some(true)),
            (Kind::DirectoryServer389, vec![dated, local], "off", None),
            (Kind::DirectoryServer389, vec![("passwordExpirationTime", "20380119031407Z")], "on", None),
            (Kind::ActiveDirectory, vec![never, ("accountExpires", "0")], "", None),
            (Kind::ActiveDirectory, vec![never, ("accountExpires", "135420075494971210")], "", Some(false)),
            (Kind::FreeIpa, vec![("krbPasswordExpiration", "20200101000000Z")], "", None),
            (Kind::OpenLdap, vec![("pwdEndTime", DATE)], "", Some(false)),
        ] {
            let policy = entry(&[("passwordExp", switch)]);
            let now = DirectoryTime::from_unix_seconds(1_800_000_000);
            let found = of(&entry(&attributes), Some(&policy), &Directory::new(kind, None), now);
            assert_eq!(found.map(|it| it.is_of_password), is_of_password, "{attributes:?}");
        }
    }
}
