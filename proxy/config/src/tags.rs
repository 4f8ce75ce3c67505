//! Accepts `!str 123` for `!!str 123`, and likewise for YAML's other types, as earlier releases did.
//!
//! The YAML library ignores a tag with a single `!`, and would read that value as a number.

use serde_saphyr::granit_parser::Parser;

const SHORT_TAGS: [&str; 6] = ["!binary", "!bool", "!float", "!int", "!null", "!str"];

/// Returns `text` with a second `!` in each of these tags.
pub(super) fn with_standard_tags(text: String) -> String {
    if !SHORT_TAGS.iter().any(|tag| text.contains(tag)) {
        return text;
    }
    let spans = Parser::new_from_str(&text).map_while(Result::ok).filter_map(|(_, span)| span.tag_span());
    let short = spans.filter(|span| span.slice(&text).is_some_and(|tag| SHORT_TAGS.contains(&tag)));
    let mut changed = String::new();
    let mut copied = 0;
    for tag in short.filter_map(|span| span.byte_range()) {
        changed.push_str(&text[copied..tag.start]);
        changed.push('!');
        copied = tag.start;
    }
    changed + &text[copied..]
}
