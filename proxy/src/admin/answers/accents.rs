//! Finds the users whose names were typed without their accents.

use bindproxy_help_desk::api::Person;
use icu_normalizer::DecomposingNormalizerBorrowed;

use super::directory_lookup::DirectoryLookup;
use super::pasted::{Pasted, folded};

/// Letters that Unicode does not decompose, as they are typed on an English keyboard.
const TYPED: [(char, &str); 7] =
    [('ø', "o"), ('ł', "l"), ('đ', "d"), ('ı', "i"), ('ß', "ss"), ('æ', "ae"), ('œ', "oe")];

/// LDAP has no match that ignores accents, so this asks for the names that sound alike, and keeps those that differ
/// only in their accents. A failed search suggests no one.
pub(super) async fn people_with_accents(lookup: &DirectoryLookup, who: &Pasted) -> Vec<Person> {
    let words: Vec<String> = who.words().iter().filter_map(|spellings| Some(plain(spellings.first()?))).collect();
    let mut people = lookup.sounding_like(&words.iter().map(String::as_str).collect::<Vec<_>>()).await;
    people.retain(|person| has_all(person, &words));
    people
}

fn has_all(person: &Person, words: &[String]) -> bool {
    let own = plain(&person.to_string());
    words.iter().all(|word| own.contains(word))
}

/// Returns the text in lower case, without accents.
fn plain(text: &str) -> String {
    let mut plain = DecomposingNormalizerBorrowed::new_nfd().normalize(&folded(text)).into_owned();
    plain.retain(|c| !matches!(c, '\u{300}'..='\u{36f}'));
    TYPED.iter().fold(plain, |plain, (letter, typed)| plain.replace(*letter, typed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_that_differ_in_their_accents_match() {
        for (name, typed, matches) in [
            ("Hélène Dvořák", "Helene Dvorak", true),
            ("Søren Müller", "muller soren", true),
            ("Jose Garcia", "José", true),
            ("Soren Miller", "Soren Muller", false),
        ] {
            let person = Person { login: "u1".to_owned(), display_name: Some(name.to_owned()), ..Person::default() };
            assert_eq!(has_all(&person, &typed.split(' ').map(plain).collect::<Vec<_>>()), matches, "{name}");
        }
    }
}
