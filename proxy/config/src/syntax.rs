//! Explains a text that is not YAML, if possible with what to write instead.

use std::net::SocketAddr;

use super::problem::Problem;

/// A longer line is not searched for the mistake, and not repeated.
const MAX_EXAMINED_LINE_BYTES: usize = 1_000;
pub(super) const NO_BREAK_SPACES: [char; 3] = ['\u{a0}', '\u{2007}', '\u{202f}'];

pub(super) fn problem(text: &str, error: &serde_saphyr::Error) -> Problem {
    if let serde_saphyr::Error::MultipleDocuments { location, .. } = error {
        let cause = format!("a second document begins in line {}", location.line());
        return Problem::new("", cause, "keep one document; remove the `---` before the other");
    }
    let location = error.location();
    let place = location.map(|at| format!(" in line {}, column {}", at.line(), at.column())).unwrap_or_default();
    // The YAML library appends a position to the first line of its message. Replace it with the position determined
    // above.
    let message = error.to_string();
    let message = message.lines().next().unwrap_or_default();
    let message = message.split(" at line ").next().unwrap_or(message);
    let line = location.and_then(|at| text.lines().nth(usize::try_from(at.line()).ok()?.checked_sub(1)?));
    let remedy = line.filter(|line| line.len() <= MAX_EXAMINED_LINE_BYTES).and_then(remedy);
    let remedy = location.and_then(|at| missing_space_near(text, usize::try_from(at.line()).ok()?)).or(remedy);
    let remedy =
        remedy.unwrap_or_else(|| "correct the text there; quote a string that contains `: ` or ` #`".to_owned());
    Problem::new("", format!("this is not YAML{place}: {message}"), remedy)
}

/// Returns the name in `ttlSeconds:600`, which YAML takes for one word.
pub(super) fn without_space(text: &str) -> Option<&str> {
    let (name, value) = text.split_once(':')?;
    let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphabetic());
    (is_name && value.starts_with(|c: char| c != ' ' && c != '\t') && !value.starts_with("//")).then_some(name)
}

/// Looks for a missing space, as in `ttlSeconds:600`, in the line of the error and in the field before it. The parser
/// takes it for one word, and may fail only at the next field.
fn missing_space_near(text: &str, line: usize) -> Option<String> {
    let fields = (1..).zip(text.lines().map(str::trim)).take(line);
    let fields: Vec<(usize, &str)> = fields.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')).collect();
    fields.into_iter().rev().take(2).find_map(|(number, line)| {
        // An item of a list may well be `localhost:7946`, but then no field follows it.
        let item = line.strip_prefix("- ").filter(|item| item.starts_with("name:"));
        Some(format!("add a space after `{}:` in line {number}", without_space(item.unwrap_or(line))?))
    })
}

/// Replaces the no-break spaces that text from a web page has in its indentation, and after the name of a field.
pub(super) fn with_plain_spaces(text: &str) -> String {
    let plain = |line: &str| {
        let is_space = |c: char| c == ' ' || NO_BREAK_SPACES.contains(&c);
        let rest = line.trim_start_matches(|c: char| is_space(c) || c == '-');
        let after_name = rest.trim_start_matches(|c: char| c.is_ascii_alphanumeric()).strip_prefix(':');
        let value = after_name.map_or(rest, |value| value.trim_start_matches(is_space));
        format!("{}{value}", line[..line.len() - value.len()].replace(NO_BREAK_SPACES, " "))
    };
    text.split_inclusive('\n').map(plain).collect()
}

/// Returns `text` as YAML in which a backslash is a backslash.
pub(super) fn single_quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

fn remedy(line: &str) -> Option<String> {
    if line.trim_start_matches(' ').starts_with('\t') {
        return Some("indent with spaces, not with tabs".to_owned());
    }
    let (start, value, reason) = backslash(line).or_else(|| address(line)).or_else(|| unquoted(line))?;
    let before = line[..start].trim_end();
    let name = before.trim_end_matches([' ', '[']).rsplit([' ', '{', ',']).next().filter(|name| name.ends_with(':'));
    // No field holds a secret, but somebody may have written `password: "s3cret\q"` all the same. Such a value must not
    // be echoed in the error, which may end up in a log.
    let lower = line.to_lowercase();
    let may_be_secret = ["pass", "pw", "secret", "token", "key", "credential"]
        .iter()
        .any(|word| name.map_or(lower.contains(word), |name| name.to_lowercase().contains(word)));
    let value =
        if may_be_secret || value.contains(char::is_control) { "'…'".to_owned() } else { single_quoted(&value) };
    Some(match name.filter(|name| before.ends_with(name) && !name.contains(char::is_control)) {
        Some(name) => format!("use `{name} {value}`: {reason}"),
        None => format!("use `{value}`: {reason}"),
    })
}

/// Where a value begins in its line, what it was meant to be, and why it needs quotes.
type Mistake = (usize, String, &'static str);

/// Finds a text as in `"CORP\svc"`.
fn backslash(line: &str) -> Option<Mistake> {
    let mut start = 0;
    for (index, part) in line.split('"').enumerate() {
        if index % 2 == 1 && !part.ends_with('\\') && serde_saphyr::from_str::<String>(&format!("\"{part}\"")).is_err()
        {
            return Some((start - 1, part.replace(r"\\", r"\"), "in double quotes, a backslash begins an escape"));
        }
        start += part.len() + 1;
    }
    None
}

/// Finds an address as in `[::]:389`.
fn address(line: &str) -> Option<Mistake> {
    line.match_indices('[').filter(|(start, _)| !line[..*start].ends_with(['"', '\''])).find_map(|(start, _)| {
        let word = line[start..].split([' ', ',', '}']).next()?.trim_end_matches(']');
        word.parse::<SocketAddr>().ok().map(|_| (start, word.to_owned(), "without quotes, `[` begins a list"))
    })
}

/// Finds an unquoted value that is alone on its line, and begins with a YAML indicator character or contains a colon.
fn unquoted(line: &str) -> Option<Mistake> {
    let (name, rest) = line.split_once(": ")?;
    let value = rest.split(" #").next()?.trim();
    let is_name = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric());
    if !is_name(name.trim_start_matches([' ', '-'])) || value.starts_with(['{', '[', '"', '\'', '&']) {
        return None;
    }
    let reason = if value.starts_with(['@', '%', '`']) || value.strip_prefix('*').is_some_and(|alias| !is_name(alias)) {
        "without quotes, its first character has a meaning in YAML"
    } else if value.contains(": ") {
        "without quotes, `: ` begins another field, which needs a line of its own"
    } else {
        return None;
    };
    Some((line.len() - rest.len(), value.to_owned(), reason))
}
