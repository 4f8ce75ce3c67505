//! Rules for the names of accounts and entries, which YAML changes unless they are in single quotes.

use crate::problem::Report;
use crate::syntax::single_quoted;
use crate::tree::{element, quoted};

/// What a backslash and a letter stand for in double quotes (YAML 1.2 section 5.7), apart from printable characters.
const ESCAPES: [(char, char); 13] = [
    ('\0', '0'),
    ('\u{7}', 'a'),
    ('\u{8}', 'b'),
    ('\t', 't'),
    ('\n', 'n'),
    ('\u{b}', 'v'),
    ('\u{c}', 'f'),
    ('\r', 'r'),
    ('\u{1b}', 'e'),
    ('\u{85}', 'N'),
    ('\u{a0}', '_'),
    ('\u{2028}', 'L'),
    ('\u{2029}', 'P'),
];

/// Returns the cause and the fix if `text` has an invisible character. In double quotes, YAML reads the `\b` of
/// `"CORP\bindproxy"` as a backspace, and the proxy would bind with a name that does not exist.
pub(super) fn escaped(text: &str) -> Option<(String, String)> {
    let letter = |c: char| ESCAPES.iter().find_map(|(meant, letter)| (*meant == c).then_some(*letter));
    // A no-break space can be part of a DN or a sentence.
    let has_words = text.contains(['=', ' ']);
    let is_odd = |c: char| c.is_control() || letter(c).is_some() && !(c == '\u{a0}' && has_words);
    // Directories ignore white space around the parts of a DN, as from a block of YAML.
    let mut parts = text.split(',').map(|part| if text.contains('=') { part.trim_ascii() } else { part });
    let odd = parts.find_map(|part| part.chars().find(|c| is_odd(*c)))?;
    let cause = format!("{} has the invisible character U+{:04X}", quoted(text), u32::from(odd));
    if letter(odd).is_none() || text.ends_with(odd) {
        return Some((cause, "remove it, and put the value in single quotes on one line".to_owned()));
    }
    let typed =
        text.chars().map(|c| letter(c).filter(|_| is_odd(c)).map_or(c.to_string(), |letter| format!("\\{letter}")));
    let typed: String = typed.collect::<String>().replace(char::is_control, "");
    Some((cause, format!("use `{}`: in double quotes, a backslash begins an escape", single_quoted(&typed))))
}

/// Checks `directory.baseDNs`.
pub(super) fn bases(bases: &[String], report: &mut Report) {
    const PATH: &str = "directory.baseDNs";
    const EXAMPLE: &str = "use a DN such as `dc=corp,dc=example`";
    for (index, base) in bases.iter().enumerate() {
        let path = element(PATH, index);
        if base.trim().is_empty() {
            report.problem(path, &[], "the DN is empty", EXAMPLE);
        } else if let Some((cause, remedy)) = escaped(base) {
            report.warning(path, &[], format!("{cause}, so it is ignored"), remedy);
        } else if !begins_like_a_dn(base) {
            let is_domain = base.split('.').all(|label| !label.is_empty() && label.chars().all(is_label_character));
            let remedy = if is_domain && base.contains('.') {
                format!("use `'dc={}'`", base.replace('.', ",dc="))
            } else {
                EXAMPLE.to_owned()
            };
            report.warning(path, &[], format!("{} is not a DN, so it is ignored", quoted(base)), remedy);
        }
    }
    let is_single_rdn = |base: &String| !base.contains([',', '\n']) && begins_like_a_dn(base);
    if let [_, .., last] = bases
        && bases.iter().all(is_single_rdn)
        && last.to_ascii_lowercase().starts_with("dc=")
    {
        let cause = format!("these are {} DNs, because between `[` and `]` a comma ends a value", bases.len());
        report.warning(PATH, &[], cause, format!("if it is one, use `baseDNs: [{}]`", single_quoted(&bases.join(","))));
    }
}

pub(crate) fn is_base(text: &str) -> bool {
    escaped(text).is_none() && begins_like_a_dn(text)
}

/// Checks only for an attribute and `=` at the start, because only the directory can judge the rest. Active Directory
/// also accepts `<GUID=...>`.
fn begins_like_a_dn(text: &str) -> bool {
    text.trim().trim_start_matches('<').split_once('=').is_some_and(|(attribute, _)| {
        !attribute.is_empty() && attribute.trim_end().chars().all(|c| is_label_character(c) || c == '.')
    })
}

fn is_label_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '-'
}
