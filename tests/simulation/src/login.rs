//! The names and passwords that clients present.

use bindproxy_core::store::LdapVersion;

/// A name and a password, each as a number. The highest bit of the password is set if the client binds with LDAPv2.
pub(super) type Pair = (usize, u32);

pub(super) const VERSION_2: u32 = 1 << 31;

/// Returns the password without the LDAP version bit.
pub(super) fn password(pair: Pair) -> u32 {
    pair.1 & !VERSION_2
}

pub(super) fn version(pair: Pair) -> LdapVersion {
    if pair.1 & VERSION_2 == 0 { LdapVersion::V3 } else { LdapVersion::V2 }
}

/// Returns the bind name of a numbered user, in one of two equivalent spellings.
pub(super) fn spelling(name: usize, plain: bool) -> String {
    if plain { format!("uid=user{name},dc=example") } else { format!("UID=User{name}, DC=Example") }
}
