//! Classifies attributes by name: whether they may hold secrets or be computed from other entries.

/// Name suffixes of attributes that hold passwords, hashes, and keys. Matching by suffix also covers attributes of
/// custom schemas.
const SECRET_ENDINGS: [&[u8]; 17] = [
    b"password",
    b"passwd",
    b"pwd",
    b"passwordHistory",
    b"pwdHistory",
    b"secret",
    b"hash",
    b"key",
    b"credentials",
    b"PKCS12",
    b"rootPW",
    b"krbExtraData",
    b"KeyPackage",
    b"AuthIncoming",
    b"AuthOutgoing",
    b"currentValue",
    b"priorValue",
];

/// A quick filter before the endings are compared: it has one bit for the last two letters of each ending, which rules
/// out most attributes at once.
const SECRET_LAST_LETTERS: [u32; 32] = {
    let (mut bits, mut rest) = ([0; 32], SECRET_ENDINGS.as_slice());
    while let [[.., one, other], more @ ..] = rest {
        bits[*one as usize % 32] |= 1 << (*other % 32);
        rest = more;
    }
    assert!(rest.is_empty());
    bits
};

/// Name prefixes of attributes that change when another entry is written.
const COMPUTED_BEGINNINGS: [&[u8]; 11] = [
    b"memberOf",
    b"isMemberOf",
    b"groupMembership",
    b"tokenGroups",
    b"nsRole",
    b"directReports",
    b"managedObjects",
    b"msDS-",
    // All user attributes, all operational ones, and all of an object class (RFC 4529).
    b"*",
    b"+",
    b"@",
];

/// Returns whether the attribute may hold a password, a hash of one, or a private key.
pub fn may_be_secret(description: &[u8]) -> bool {
    let name = description.split(|&octet| octet == b';').next().unwrap_or(description);
    let ends_with =
        |end: &[u8]| name.len().checked_sub(end.len()).is_some_and(|at| name[at..].eq_ignore_ascii_case(end));
    let is_candidate =
        matches!(name, [.., one, other] if SECRET_LAST_LETTERS[usize::from(one % 32)] >> (other % 32) & 1 == 1);
    is_unnamed(name)
        || is_candidate
            && SECRET_ENDINGS.into_iter().any(ends_with)
            && !ends_with(b"PublicKey")
            && !ends_with(b"PubKey")
}

/// Returns whether the directory may compute the attribute from other entries, as `memberOf` from groups.
pub fn may_be_computed(description: &[u8]) -> bool {
    let begins_with = |start: &[u8]| description.get(..start.len()).is_some_and(|own| own.eq_ignore_ascii_case(start));
    is_unnamed(description) || COMPUTED_BEGINNINGS.into_iter().any(begins_with)
}

/// Returns true for an OID or an empty description, which may stand for any attribute: a client can ask for
/// `userPassword` as `2.5.4.35`. Only `1.1` is known to stand for none.
fn is_unnamed(name: &[u8]) -> bool {
    name.first().is_none_or(u8::is_ascii_digit) && name != b"1.1"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_attributes_are_distinguished_from_metadata_about_secrets() {
        let secret = "USERPASSWORD;binary 2.5.4.35 unicodePwd krbPrincipalKey sambaNTPassword ms-Mcs-AdmPwd \
                      msLAPS-Password ipaNTHash ntPwdHistory supplementalCredentials oathSecret";
        for name in secret.split(' ') {
            assert!(may_be_secret(name.as_bytes()), "{name}");
        }
        for name in ["cn", "pwdLastSet", "krbPasswordExpiration", "sshPublicKey", "ipaSshPubKey", "sIDHistory"] {
            assert!(!may_be_secret(name.as_bytes()), "{name}");
        }
    }
}
