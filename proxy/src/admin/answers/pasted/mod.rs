//! Reads a name as people paste it from a mail, a ticket or a spreadsheet.

mod lists;
mod mail_header;

use std::collections::HashSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bindproxy_core::store::ShortHash;
use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};

/// The maximum number of words of a name that are searched for.
const MAX_WORDS: usize = 8;
const QUOTES: [(char, char); 6] = [('"', '"'), ('\'', '\''), ('“', '”'), ('„', '“'), ('‘', '’'), ('`', '`')];
const BRACKETS: [(char, char); 3] = [('<', '>'), ('[', ']'), ('(', ')')];
const APOSTROPHES: [char; 5] = ['\'', '’', '‘', 'ʼ', '´'];
const SENTENCE_ENDS: [char; 4] = ['.', '!', '?', ':'];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pasted {
    /// The text exactly as it was pasted. A client may bind with just this name.
    pub raw: String,
    /// The name without quotes, display name or LDIF prefix, in Unicode normalization form C.
    pub name: String,
    /// The entries of the text if it is certainly a list: it has several DNs or addresses, or an address and a name
    /// with `;` between them. Otherwise empty.
    pub listed: Vec<String>,
}

impl Pasted {
    pub fn new(raw: &str) -> Self {
        let visible = mail_header::readable(&visible(raw));
        let mut listed = names_in(&visible);
        let name = if listed.len() == 1 { listed.remove(0) } else { visible };
        // Runs of white space become one space, except in a DN: directories disagree about whether they matter there.
        let name = if name.contains('=') { name } else { name.split_whitespace().collect::<Vec<_>>().join(" ") };
        let name = if name.is_empty() { raw.to_owned() } else { composed(&name) };
        Self { raw: raw.to_owned(), name, listed }
    }

    /// Returns the name without the punctuation that ended the sentence it was copied from, as in
    /// `alice@corp.example.`. Callers try the name as written first, because `John Smith Jr.` and `o=Acme Inc.` are
    /// names too.
    pub fn without_full_stop(&self) -> Option<Self> {
        let visible = visible(&self.raw);
        let shorter = |text: &str| Some(text.strip_suffix(SENTENCE_ENDS)?.trim_end_matches(SENTENCE_ENDS).to_owned());
        // The period that ends the sentence may be inside the quotes.
        let text = shorter(visible.trim_end()).or_else(|| shorter(&self.name))?;
        (!text.trim().is_empty()).then(|| Self::new(&text))
    }

    /// Returns the short hash if the text is one, as in `~1a2b3c4d` from the log.
    pub fn short_hash(&self) -> Option<ShortHash> {
        self.name.trim_end_matches(SENTENCE_ENDS).parse().ok()
    }

    /// Returns true if the name is a mail address, and text beside it was dropped. That text is usually the user's
    /// display name, but in `Dave Lind, Alice Moreau <alice@corp.example>` it names a second person.
    pub(super) fn has_text_beside_address(&self) -> bool {
        let is_address = self.name.contains('@') && !self.name.contains(['=', ' ']);
        is_address && bare(&self.raw).contains(char::is_whitespace)
    }

    /// Returns the ways to read this as several names, the likeliest first. Only the directory can tell whether
    /// `amoreau dlind` is two people and `Alice Moreau` one.
    pub fn possible_lists(&self) -> Vec<Vec<String>> {
        if self.is_canonical_name() {
            return Vec::new();
        }
        let visible = mail_header::readable(&visible(&self.raw));
        let text = bare(&visible);
        let split_at = |separators| lists::entries(text, separators).into_iter().map(str::to_owned).collect();
        let readings: [Option<Vec<String>>; 3] = [
            Some(split_at(lists::BETWEEN_ENTRIES)),
            (!text.contains('=')).then(|| split_at(lists::WITH_COMMA)),
            (!self.has_text_beside_address()).then(|| lists::by_spaces(text)),
        ];
        let names = |entries: Vec<String>| distinct(entries.iter().map(|entry| address(bare(entry))));
        let mut lists: Vec<_> = readings.into_iter().flatten().filter(|entries| entries.len() > 1).map(names).collect();
        lists.dedup();
        lists
    }

    /// Returns true for `corp.example/Users/alice` with the line feed that Active Directory accepts for its last `/`.
    /// While no directory answers, those two lines would pass for a column of names.
    fn is_canonical_name(&self) -> bool {
        let Some((path, last)) = self.raw.trim().split_once('\n') else { return false };
        let Some((domain, _)) = path.split_once('/') else { return false };
        domain.contains('.') && !last.contains(['/', '\n']) && !self.is_bind_name()
    }

    /// Returns true for a DN, or a name of Active Directory with its domain. A mail address may be one too.
    pub(super) fn is_bind_name(&self) -> bool {
        self.name.contains(['=', '\\', '@'])
    }

    /// Returns the ways in which a directory may have stored this name, the pasted one first.
    pub fn spellings(&self) -> Vec<String> {
        // Active Directory accepts a line feed in place of the last `/` of `corp.example/Users/alice`. `name` has a
        // space there, so the raw text is tried as well.
        let is_path = !self.is_bind_name() && self.name.contains('/') && self.raw.trim().contains('\n');
        spellings(&self.name).into_iter().chain(is_path.then(|| self.raw.trim().to_owned())).collect()
    }

    /// Returns the other ways to write the same person: `Alice Moreau` for `Moreau, Alice` and the reverse, and `alice`
    /// for `Alice Moreau (alice)`, as the commands print it.
    pub fn rewritten(&self) -> Vec<String> {
        let name = &self.name;
        let other = if self.is_bind_name() {
            None
        } else if let Some((_, login)) = name.strip_suffix(')').and_then(|name| name.rsplit_once(" (")) {
            Some(login.to_owned())
        } else if let Some((last, first)) = name.split_once(',') {
            Some(format!("{} {}", first.trim(), last.trim()))
        } else {
            name.rsplit_once(' ').map(|(first, last)| format!("{last}, {first}"))
        };
        other.filter(|other| !other.is_empty()).as_deref().map(spellings).unwrap_or_default()
    }

    /// Returns the spellings of each word, for a search by parts.
    pub fn words(&self) -> Vec<Vec<String>> {
        if self.is_bind_name() {
            return vec![self.spellings()];
        }
        self.name.split([' ', ',']).filter(|word| !word.is_empty()).take(MAX_WORDS).map(spellings).collect()
    }
}

/// Returns the form in which two names are compared without a directory.
pub(super) fn folded(name: &str) -> String {
    composed(name).replace(APOSTROPHES, "'").to_lowercase()
}

fn composed(text: &str) -> String {
    ComposingNormalizerBorrowed::new_nfc().normalize(text).into_owned()
}

fn spellings(name: &str) -> Vec<String> {
    let mut all = Vec::new();
    for name in [name.to_owned(), name.replace(APOSTROPHES, "'"), name.replace(APOSTROPHES, "’")] {
        let decomposed = DecomposingNormalizerBorrowed::new_nfd().normalize(&name).into_owned();
        for spelling in [name, decomposed] {
            if !all.contains(&spelling) {
                all.push(spelling);
            }
        }
    }
    all
}

fn visible(text: &str) -> String {
    text.chars().filter(|c| !is_invisible(*c)).collect()
}

/// Byte order marks, soft hyphens, and the marks of direction that mail programs and address books put around a name.
fn is_invisible(c: char) -> bool {
    matches!(c, '\u{ad}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}')
}

/// Removes spaces, quotes and the separator of a list from around a name.
fn bare(text: &str) -> &str {
    let text = text.trim_start().trim_end_matches(|c: char| c.is_whitespace() || matches!(c, ';' | ','));
    let unquoted = QUOTES.iter().find_map(|&(open, close)| text.strip_prefix(open)?.strip_suffix(close));
    unquoted.map_or(text, str::trim)
}

/// Returns the names in lines of a log, in LDIF or in a list of addresses, or else the text as one name.
fn names_in(text: &str) -> Vec<String> {
    let mut values: Vec<String> = text.lines().filter_map(logged_dn).collect();
    if values.is_empty() {
        values = ldif_values(text);
    }
    if values.is_empty() {
        values.push(text.to_owned());
    }
    distinct(values.iter().flat_map(|value| addresses(bare(value))))
}

fn distinct<'n>(names: impl Iterator<Item = &'n str>) -> Vec<String> {
    let mut seen = HashSet::new();
    names.filter(|name| !name.is_empty() && seen.insert(folded(name))).map(composed).collect()
}

/// Returns the DN in a line of a directory's log, as in `conn=7 op=0 BIND dn="uid=alice,dc=corp" method=128`.
fn logged_dn(text: &str) -> Option<String> {
    let (before, rest) = text.split_once("dn=\"")?;
    let (dn, _) = rest.split_once('"')?;
    (!dn.is_empty() && (before.is_empty() || before.ends_with(char::is_whitespace))).then(|| dn.to_owned())
}

/// Returns the names that the first attribute has in LDIF (RFC 2849), as in `dn: uid=alice,dc=corp`, or in the answer to
/// "Who am I?".
fn ldif_values(text: &str) -> Vec<String> {
    let unfolded = text.trim_start().replace("\r\n", "\n").replace("\n ", "");
    let lines =
        || unfolded.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(|line| line.split_once(':'));
    let Some(Some((first, _))) = lines().next() else { return Vec::new() };
    if !first.bytes().all(|byte| byte.is_ascii_alphabetic()) {
        return Vec::new();
    }
    lines().flatten().filter(|(attribute, _)| *attribute == first).filter_map(|(_, value)| ldif_name(value)).collect()
}

fn ldif_name(value: &str) -> Option<String> {
    let value = match value.strip_prefix(':') {
        Some(encoded) => String::from_utf8(STANDARD.decode(encoded.trim()).ok()?).ok()?,
        None => value.to_owned(),
    };
    value.contains(['=', '\\', '@']).then_some(value)
}

/// Returns the entries of a list of mail recipients, or else `text` as a single name.
fn addresses(text: &str) -> Vec<&str> {
    let words = text.split(|c: char| c.is_whitespace() || ";,<>()[]".contains(c));
    let mut all: Vec<&str> = words.filter(|word| word.contains('@')).map(|word| address(bare(word))).collect();
    if !all.is_empty() {
        // Outlook gives no address for a colleague from the address book.
        all.extend(lists::entries(text, &[';']).into_iter().filter(|entry| !entry.contains('@')).map(bare));
    }
    if all.len() > 1 && !begins_like_dn(text) { all } else { vec![address(text)] }
}

fn begins_like_dn(text: &str) -> bool {
    let is_attribute = |name: &str| name.trim_end().chars().all(|c| c.is_ascii_alphanumeric() || "-.".contains(c));
    text.split_once('=').is_some_and(|(name, _)| !name.is_empty() && is_attribute(name))
}

/// Returns the address of `Alice Moreau <alice@corp.example>` or of a `mailto:` link, or else all of `text`.
fn address(text: &str) -> &str {
    let inside = BRACKETS.into_iter().find_map(|(open, close)| text.strip_suffix(close)?.rsplit_once(open));
    let text = inside.map(|(_, inside)| inside.trim()).filter(|inside| inside.contains('@')).unwrap_or(text);
    match text.split_once(':') {
        Some((scheme, address)) if ["mailto", "smtp"].iter().any(|known| scheme.eq_ignore_ascii_case(known)) => address,
        Some(_) | None => text,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_line_feed_in_a_canonical_name_may_be_part_of_the_name() {
        assert_eq!(Pasted::new("a.test/Users\nalice\n").spellings(), ["a.test/Users alice", "a.test/Users\nalice"]);
        assert_eq!(Pasted::new("Alice\nMoreau").spellings(), ["Alice Moreau"]);
    }

    #[test]
    fn quotes_prefixes_and_white_space_around_a_name_are_removed() {
        for (raw, name) in [
            (" alice\r\n", "alice"),
            ("\u{feff}\u{202a}alice\u{202c}\u{a0}", "alice"),
            ("“Alice \u{a0}Moreau”", "Alice Moreau"),
            ("Alice Moreau <alice@corp.example>; ", "alice@corp.example"),
            ("\"Moreau, Alice\" <alice@corp.example>", "alice@corp.example"),
            ("Alice Moreau [mailto:alice@corp.example]", "alice@corp.example"),
            ("Alice Moreau (alice@corp.example)", "alice@corp.example"),
            ("To: =?UTF-8?Q?Moreau=2C_Alice?=\n <alice@corp.example>", "alice@corp.example"),
            ("dn: uid=alice,dc=corp\n", "uid=alice,dc=corp"),
            ("# alice, corp\r\ndn: uid=alice,d\r\n c=corp\r\nuid: alice", "uid=alice,dc=corp"),
            ("dn:: Y249Wm/DqyxkYz1jb3Jw", "cn=Zoë,dc=corp"),
            ("member: uid=alice,dc=corp", "uid=alice,dc=corp"),
            ("u:CORP\\alice", "CORP\\alice"),
            ("conn=7 op=0 BIND dn=\"uid=alice,dc=corp\" method=128", "uid=alice,dc=corp"),
            ("cn=a:b=c,dc=corp", "cn=a:b=c,dc=corp"),
            ("Zoe\u{308}", "Zoë"),
            (" cn=Two  Spaces,dc=corp\r", "cn=Two  Spaces,dc=corp"),
            ("<GUID=29b8a34d>", "<GUID=29b8a34d>"),
            (" ~1a2b3c4d,", "~1a2b3c4d"),
            (" ", " "),
        ] {
            assert_eq!(Pasted::new(raw).name, name, "{raw:?}");
        }
    }

    #[test]
    fn a_pasted_list_is_not_mistaken_for_one_of_its_names() {
        for (raw, listed) in [
            ("To: Al <a@x>; \"B, Bo\" <b@x>", &["a@x", "b@x"][..]),
            ("a@x\r\nmailto:b@x", &["a@x", "b@x"]),
            ("dn: uid=a\nmail: a@x\n\ndn: uid=b", &["uid=a", "uid=b"]),
            ("op=0 BIND dn=\"uid=a\"\nop=1 BIND dn=\"uid=b\"", &["uid=a", "uid=b"]),
            ("op=0 BIND dn=\"uid=a\" method=128\nop=0 BIND dn=\"uid=a\" mech=SIMPLE", &[]),
            ("Dave Lind; Alice Moreau <a@x>", &["a@x", "Dave Lind"]),
            ("\"Moreau; Alice\" <a@x>;", &[]),
            ("'A@x' <a@x>", &[]),
            ("mail=a@x,ou=b@x", &[]),
            ("=?UTF-8?Q?Zo=C3=AB?= <a@x>, Bo <b@x>", &["a@x", "b@x"]),
            ("To: =?utf-8?b?Wm/Dqw==?=\r\n\t<a@x>,\r\n =?ISO-8859-1?Q?=22B=F6?= <b@x>", &["a@x", "b@x"]),
            ("Subject: =?UTF-8?Q?=C3=A4?=\nMessage-ID: <1@x>\nTO: a@x\nCc: b@x", &["a@x", "b@x"]),
            ("Al <a@x>\nCc: b@x", &["a@x", "b@x"]),
            ("An: Dave Lind\nCc: b@x", &["b@x", "Dave Lind"]),
            ("To: Al <a@x>,\nBo <b@x>", &["a@x", "b@x"]),
            ("\"Al (OU=Sales)\" <a@x>, =?broken <b@x>", &["a@x", "b@x"]),
            ("To: =?UTF-8?Q?Moreau=2C_Al=3B_b=40x?= <a@x>", &[]),
        ] {
            assert_eq!(Pasted::new(raw).listed, listed, "{raw:?}");
        }
    }

    #[test]
    fn text_that_may_be_a_list_of_names_is_split_at_lines_commas_or_spaces() {
        let cases: [(&str, &[&[&str]]); 8] = [
            ("amoreau", &[]),
            ("amoreau dlind", &[&["amoreau", "dlind"]]),
            ("amoreau\r\ndlind\r\n", &[&["amoreau", "dlind"]]),
            ("Lind, D; amo", &[&["Lind, D", "amo"], &["Lind", "D", "amo"], &["Lind", "D", "amo", "Lind D", "D amo"]]),
            ("Dave Lind, Alice Moreau <a@x>", &[&["Dave Lind", "a@x"]]),
            ("\"Moreau, Alice\" <a@x>", &[]),
            ("uid=a,dc=x, uid=b,dc=x", &[&["uid=a,dc=x", "uid=b,dc=x"]]),
            ("cn=Anna Maria Berg,ou=people,dc=x", &[]),
        ];
        for (raw, lists) in cases {
            assert_eq!(Pasted::new(raw).possible_lists(), lists, "{raw:?}");
        }
        assert!(Pasted::new("corp.example/Sales Team\nAlice Moreau").possible_lists().is_empty());
    }

    #[test]
    fn trailing_sentence_punctuation_is_removed_as_a_fallback() {
        for raw in ["a@x.", "Al <a@x>.\n", "“a@x”?", "\"a@x.\"", "a@x..."] {
            assert_eq!(Pasted::new(raw).without_full_stop().map(|it| it.name).as_deref(), Some("a@x"), "{raw:?}");
        }
        assert_eq!(Pasted::new("John Smith Jr.").name, "John Smith Jr.");
        assert_eq!(["a@x", " ..."].map(|raw| Pasted::new(raw).without_full_stop()), [None, None]);
        assert_eq!(Pasted::new("~1a2b3c4d.").short_hash(), Some(ShortHash(0x1a2b_3c4d)));
    }

    #[test]
    fn alternative_spellings_are_derived_from_a_pasted_name() {
        assert_eq!(Pasted::new("O’Neé").spellings(), ["O’Neé", "O’Nee\u{301}", "O'Neé", "O'Nee\u{301}"]);
        assert_eq!(Pasted::new("Moreau, Alice").rewritten(), ["Alice Moreau"]);
        assert_eq!(Pasted::new("Alice Moreau").rewritten(), ["Moreau, Alice"]);
        assert_eq!(Pasted::new("Alice Moreau (alice)").rewritten(), ["alice"]);
        assert!(Pasted::new("cn=a b,dc=corp").rewritten().is_empty());
        assert_eq!(Pasted::new("Moreau, Al").words(), [["Moreau"], ["Al"]]);
    }

    proptest! {
        /// An empty value in a filter is an error at some directories, and matches everybody at others.
        #[test]
        fn no_spelling_derived_from_a_pasted_name_is_empty(raw in "[ .,;()<>@'\"=a\u{feff}\u{301}\r]{1,8}") {
            let pasted = Pasted::new(&raw);
            let all = [pasted.spellings(), pasted.rewritten(), pasted.words().concat(), pasted.possible_lists().concat(), pasted.listed].concat();
            prop_assert!(all.iter().all(|spelling| !spelling.is_empty()), "{all:?}");
        }
    }
}
