//! Normalizes (folds) a bind name further than [`FoldedName`] does, for the cache.

use std::borrow::Cow;

use bindproxy_codec::name::FoldedName;

/// The forms in which a name is hashed.
pub(super) struct Spelling<'a> {
    /// The form that is identical for names that every directory treats as one account. A cached failure applies only
    /// to this form.
    pub(super) certain: Cow<'a, [u8]>,
    /// The form without surplus spaces, if the name has any. Directories treat such spaces differently, so a bind with
    /// surplus spaces may fail as an unknown name even with the correct password. A flush or a new password must still
    /// clear that failure.
    pub(super) likely: Option<Vec<u8>>,
    /// The name as [`FoldedName`] normalizes it, if the name has other forms too. The legacy hash, which older state
    /// files contain, is made from this form.
    pub(super) ascii_folded: Option<&'a [u8]>,
}

impl<'a> Spelling<'a> {
    pub(super) fn as_sent(name: &'a [u8]) -> Self {
        Self { certain: name.into(), likely: None, ascii_folded: None }
    }

    pub(super) fn folded(name: &'a FoldedName) -> Self {
        let name = name.as_bytes();
        let beyond_ascii = Some(name).filter(|name| !name.is_ascii()).and_then(|name| std::str::from_utf8(name).ok());
        let certain: Cow<'_, [u8]> =
            beyond_ascii.map_or(name.into(), |name| name.chars().map(lower).collect::<String>().into_bytes().into());
        let words = || certain.split(|&byte| byte == b' ');
        let likely = words()
            .any(<[u8]>::is_empty)
            .then(|| words().filter(|word| !word.is_empty()).collect::<Vec<_>>().join(&b' '));
        let ascii_folded = (likely.is_some() || *certain != *name).then_some(name);
        Self { certain, likely, ascii_folded }
    }
}

/// Folds the Latin, Greek and Cyrillic letters that have one form in each case. OpenLDAP has the tables of Unicode 3.2,
/// and Active Directory maps one character to one.
fn lower(letter: char) -> char {
    let is_old = matches!(letter, '\u{C0}'..='\u{21F}' | '\u{386}'..='\u{3CE}' | '\u{400}'..='\u{4BF}' | '\u{1E00}'..='\u{1EF9}');
    match letter.to_lowercase().next() {
        Some(small) if is_old && small.to_uppercase().eq([letter]) => small,
        Some(_) | None => letter,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn forms(name: &str) -> (String, Option<String>) {
        let folded = FoldedName::new(name.as_bytes());
        let Spelling { certain, likely, ascii_folded: _ } = Spelling::folded(&folded);
        (String::from_utf8(certain.into()).unwrap(), likely.map(|likely| String::from_utf8(likely).unwrap()))
    }

    #[test]
    fn only_letters_with_an_unambiguous_case_mapping_are_folded() {
        assert_eq!(forms("UID=JÜRGEN ŁŽ ΣΩ ЖЁ Ệ"), ("uid=jürgen łž σω жё ệ".to_owned(), None));
        assert_eq!(forms("uid=J\\C3\\9CRGEN").0, "uid=jürgen");
        for kept in ["İ", "ı", "ß", "ẞ", "\u{212A}", "Ⴀ"] {
            assert_eq!(forms(kept).0, kept);
        }
    }

    #[test]
    fn a_name_with_surplus_spaces_gets_a_second_form_without_them() {
        assert_eq!(forms("cn=Ann  Lee"), ("cn=ann  lee".to_owned(), Some("cn=ann lee".to_owned())));
        assert_eq!(forms(" ann@corp ").1.as_deref(), Some("ann@corp"));
        assert_eq!(forms("cn=Ann Lee, dc=corp").1, None);
    }
}
