//! Splits a text that may be a list of people into its entries.

/// The separators in a column or a row of a spreadsheet, and between the recipients in Outlook.
pub(super) const BETWEEN_ENTRIES: &[char] = &['\n', '\t', ';'];
/// The same separators plus the comma, which is tried separately because it may be part of a name, as in `Moreau,
/// Alice`.
pub(super) const WITH_COMMA: &[char] = &['\n', '\t', ';', ','];

const ENCLOSING: [(char, char); 5] = [('"', '"'), ('“', '”'), ('<', '>'), ('(', ')'), ('[', ']')];

/// Splits `text` at each of `separators` that is not between quotes or brackets.
pub(super) fn entries<'t>(text: &'t str, separators: &[char]) -> Vec<&'t str> {
    let mut closing_mark = None;
    let is_separator = |character: char| {
        match closing_mark {
            Some(closing) => closing_mark = (character != closing).then_some(closing),
            None if separators.contains(&character) => return true,
            None => {
                closing_mark = ENCLOSING.iter().find(|(opening, _)| *opening == character).map(|(_, closing)| *closing)
            }
        }
        false
    };
    text.split(is_separator).map(str::trim).filter(|entry| !entry.is_empty()).collect()
}

/// Returns the possible names in a text that has only spaces between them: each word, and then each pair of adjacent
/// words, so that both people in `Dave Lind Alice Moreau` are found. If the text has DNs, it returns only the words
/// that are DNs.
pub(super) fn by_spaces(text: &str) -> Vec<String> {
    if text.contains('=') {
        return text.split_whitespace().filter(|word| word.matches('=').count() > 1).map(str::to_owned).collect();
    }
    let is_separator = |character: char| character.is_whitespace() || WITH_COMMA.contains(&character);
    let words: Vec<&str> = text.split(is_separator).filter(|word| !word.is_empty()).collect();
    // Pairs that end with `)` are left out. The commands print people as `Alice Moreau (alice)`, so the end of
    // `Somebody Else (admin)` would be read as the account `admin`.
    let pairs = words.windows(2).map(|pair| pair.join(" ")).filter(|pair| words.len() > 2 && !pair.ends_with(')'));
    words.iter().map(|word| (*word).to_owned()).chain(pairs).collect()
}
