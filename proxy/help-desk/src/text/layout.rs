//! Formats columns, ages and lists.

use std::fmt::Write as _;

use bindproxy_terminal::safe;

/// Formats an age with its two largest units: `45s`, `3m12s`, `2h05m`, `3d04h`.
pub(super) fn age(seconds: u64) -> String {
    match seconds {
        0..60 => format!("{seconds}s"),
        60..3600 => format!("{}m{:02}s", seconds / 60, seconds % 60),
        3600..86_400 => format!("{}h{:02}m", seconds / 3600, seconds / 60 % 60),
        _ => format!("{}d{:02}h", seconds / 86_400, seconds / 3600 % 24),
    }
}

pub(super) fn yes(is: bool) -> String {
    if is { "yes" } else { "no" }.to_owned()
}

/// Formats rows under their headings, two spaces apart. A heading that starts with `>` aligns its column to the right.
/// Lines have no trailing spaces.
pub(super) fn table<const N: usize>(headings: [&str; N], rows: &[[String; N]]) -> String {
    let titles = headings.map(|heading| heading.trim_start_matches('>').to_owned());
    let right = headings.map(|heading| heading.starts_with('>'));
    let mut widths = [0; N];
    for row in std::iter::once(&titles).chain(rows) {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.chars().count());
        }
    }
    let mut text = String::new();
    for row in std::iter::once(&titles).chain(rows) {
        let mut line = String::new();
        for ((cell, width), right) in row.iter().zip(widths).zip(right) {
            let _ = if right { write!(line, "{cell:>width$}  ") } else { write!(line, "{cell:<width$}  ") };
        }
        text.push_str(line.trim_end());
        text.push('\n');
    }
    text
}

/// Formats lines of a key and a value, with the values aligned.
pub(super) fn facts(facts: &[(&str, String)]) -> String {
    let width = facts.iter().map(|(key, _)| key.len()).max().unwrap_or_default();
    facts.iter().fold(String::new(), |mut text, (key, value)| {
        let _ = writeln!(text, "{key:<width$}  {value}");
        text
    })
}

/// Joins the names of members. They are escaped, because other processes chose them.
pub(super) fn list(names: &[String]) -> String {
    names.iter().map(|name| safe(name)).collect::<Vec<_>>().join(", ")
}

/// Names the members that did not answer, so that an incomplete answer is not taken for a complete one.
pub(super) fn without(missing: &[String]) -> String {
    if missing.is_empty() { String::new() } else { format!("\nDid not answer: {}.\n", list(missing)) }
}
