//! Splits a text that may be a list of people into its entries.

/// Between the entries of a column, a row of a spreadsheet, or the recipients in Outlook.
pub(super) const BETWEEN_ENTRIES: &[char] = &['\n', '\t', ';'];
/// A comma may also stand inside a name, as in `Moreau, Alice`.
pub(super) const WITH_COMMA: &[char] = &['\n', '\t', ';', ','];

const ENCLOSING: [(char, char); 5] = [('"', '"'), ('“', '”'), ('<', '>'), ('(', ')'), ('[', ']')];

/// Splits `text` at each of `separators` that is not between quotes or brackets.
pub(super) fn entries<'t>(text: &'t str, separators: &[char]) -> Vec<&'t str> {
    let mut awaited = None;
    let is_separator = |character: char| {
        match awaited {
            Some(closing) => awaited = (character != closing).then_some(closing),
            None if separators.contains(&character) => return true,
            None => awaited = ENCLOSING.iter().find(|(opening, _)| *opening == character).map(|(_, closing)| *closing),
        }
        false
    };
    text.split(is_separator).map(str::trim).filter(|entry| !entry.is_empty()).collect()
}

/// Returns what may be the names in a text that has only spaces between them: each word, and then each two in a row, for
/// `Dave Lind Alice Moreau`. Of a text with DNs, it returns only the words that are one.
pub(super) fn by_spaces(text: &str) -> Vec<String> {
    if text.contains('=') {
        return text.split_whitespace().filter(|word| word.matches('=').count() > 1).map(str::to_owned).collect();
    }
    let is_separator = |character: char| character.is_whitespace() || WITH_COMMA.contains(&character);
    let words: Vec<&str> = text.split(is_separator).filter(|word| !word.is_empty()).collect();
    // `Else (admin)` would be read as the account `admin`, since the commands print people in that form.
    let pairs = words.windows(2).map(|pair| pair.join(" ")).filter(|pair| words.len() > 2 && !pair.ends_with(')'));
    words.iter().map(|word| (*word).to_owned()).chain(pairs).collect()
}
