//! Writes the filter of a search as text (RFC 4515), without the values that may be secret. Does no I/O.

use super::text::Text;
use crate::codec::attribute::may_be_secret;
use crate::codec::element::{self, Element};

const MAX_FILTER_BYTES: usize = 1024;
const MASKED: &str = "<masked>";
/// The placeholder for a part that is not a valid filter. Its bytes are not shown, because they could be anything.
const UNREADABLE: &str = "?";

// The choices of a filter, and their parts (RFC 4511 section 4.5.1).
const AND: u8 = 0xA0;
const OR: u8 = 0xA1;
const NOT: u8 = 0xA2;
const EQUAL: u8 = 0xA3;
const SUBSTRINGS: u8 = 0xA4;
const AT_LEAST: u8 = 0xA5;
const AT_MOST: u8 = 0xA6;
const PRESENT: u8 = 0x87;
const APPROXIMATE: u8 = 0xA8;
const EXTENSIBLE: u8 = 0xA9;
const INITIAL: u8 = 0x80;
const FINAL: u8 = 0x82;
const MATCHING_RULE: u8 = 0x81;
const MATCH_TYPE: u8 = 0x82;
const MATCH_VALUE: u8 = 0x83;
const DN_ATTRIBUTES: u8 = 0x84;

pub(super) fn text_of(filter: Element<'_>) -> String {
    let mut text = Text::new(filter.whole.len() + MASKED.len(), MAX_FILTER_BYTES);
    write(&mut text, filter);
    text.finish()
}

/// Each level of nesting adds two characters, so the length limit of the text also limits the recursion.
fn write(text: &mut Text, filter: Element<'_>) {
    text.push("(");
    match filter.tag {
        AND => write_list(text, "&", filter),
        OR => write_list(text, "|", filter),
        NOT => write_list(text, "!", filter),
        EQUAL => write_comparison(text, "=", filter),
        AT_LEAST => write_comparison(text, ">=", filter),
        AT_MOST => write_comparison(text, "<=", filter),
        APPROXIMATE => write_comparison(text, "~=", filter),
        SUBSTRINGS => write_substrings(text, filter),
        EXTENSIBLE => write_extensible(text, filter),
        PRESENT => {
            write_escaped(text, filter.body);
            text.push("=*");
        }
        _ => text.push(UNREADABLE),
    }
    text.push(")");
}

fn write_list(text: &mut Text, operator: &str, list: Element<'_>) {
    text.push(operator);
    for filter in element::each(list.body) {
        if text.is_cut() {
            return;
        }
        write(text, filter);
    }
}

fn write_comparison(text: &mut Text, operator: &str, filter: Element<'_>) {
    if let Some(value) = write_attribute(text, operator, filter) {
        write_escaped(text, value.body);
    }
}

fn write_substrings(text: &mut Text, filter: Element<'_>) {
    let Some(parts) = write_attribute(text, "=", filter) else { return };
    let mut has_end = false;
    for part in element::each(parts.body).take(MAX_FILTER_BYTES) {
        if part.tag != INITIAL {
            text.push("*");
        }
        write_escaped(text, part.body);
        has_end = part.tag == FINAL;
        if text.is_cut() {
            return;
        }
    }
    if !has_end {
        text.push("*");
    }
}

/// Writes the attribute and the operator. Returns the value if it may be shown.
fn write_attribute<'a>(text: &mut Text, operator: &str, filter: Element<'a>) -> Option<Element<'a>> {
    let mut parts = element::each(filter.body);
    let (Some(Element { tag: element::OCTET_STRING, body: attribute, .. }), Some(value)) = (parts.next(), parts.next())
    else {
        text.push(UNREADABLE);
        return None;
    };
    write_escaped(text, attribute);
    text.push(operator);
    if is_masked(attribute) {
        text.push(MASKED);
        return None;
    }
    Some(value)
}

fn write_extensible(text: &mut Text, filter: Element<'_>) {
    let part = |tag| element::each(filter.body).take(4).find(|part| part.tag == tag).map(|part| part.body);
    // An extensible match without an attribute makes the directory compare the value with all attributes, including the
    // password.
    let attribute = part(MATCH_TYPE).unwrap_or_default();
    write_escaped(text, attribute);
    if part(DN_ATTRIBUTES).is_some_and(|flag| flag != [0]) {
        text.push(":dn");
    }
    if let Some(rule) = part(MATCHING_RULE) {
        text.push(":");
        write_escaped(text, rule);
    }
    text.push(":=");
    if is_masked(attribute) {
        text.push(MASKED);
    } else {
        write_escaped(text, part(MATCH_VALUE).unwrap_or_default());
    }
}

/// Returns true if the attribute's value must be hidden. That includes any attribute description that is not a plain
/// name: `userPassword ` with a space and `OID.2.5.4.35` come with a real password, whether or not the directory
/// understands them.
fn is_masked(attribute: &[u8]) -> bool {
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b';');
    may_be_secret(attribute) || !attribute.iter().all(is_plain)
}

fn write_escaped(text: &mut Text, bytes: &[u8]) {
    text.push_escaped(bytes, |byte| matches!(byte, b'(' | b')' | b'*' | b'\\'));
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{any, proptest};

    use super::*;

    fn tagged(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
        let (mut encoded, body) = (Vec::new(), parts.concat());
        element::put_header(&mut encoded, tag, body.len());
        [encoded, body].concat()
    }

    fn string(tag: u8, text: &str) -> Vec<u8> {
        tagged(tag, &[text.as_bytes()])
    }

    fn shown(filter: &[u8]) -> String {
        text_of(element::take(&mut &*filter).unwrap())
    }

    /// Returns a filter that uses every filter type that has a value.
    fn every_comparison(attribute: &str, value: &str) -> Vec<u8> {
        let name = string(4, attribute);
        let simple = [EQUAL, AT_LEAST, AT_MOST, APPROXIMATE].map(|tag| tagged(tag, &[&name, &string(4, value)]));
        let parts = [INITIAL, 0x81, FINAL].map(|tag| string(tag, value)).concat();
        let substrings = tagged(SUBSTRINGS, &[&name, &tagged(element::SEQUENCE, &[&parts])]);
        let extensible = [(MATCHING_RULE, "2.5.13.5"), (MATCH_TYPE, attribute), (MATCH_VALUE, value), (0x84, "\x01")];
        let extensible = tagged(EXTENSIBLE, &[&extensible.map(|(tag, text)| string(tag, text)).concat()]);
        tagged(OR, &[&simple.concat(), &substrings, &tagged(NOT, &[&extensible])])
    }

    #[test]
    fn every_filter_type_is_written_as_in_rfc_4515() {
        let filter = tagged(AND, &[&string(PRESENT, "mail"), &every_comparison("cn", "a")]);
        assert_eq!(shown(&filter), "(&(mail=*)(|(cn=a)(cn>=a)(cn<=a)(cn~=a)(cn=a*a*a)(!(cn:dn:2.5.13.5:=a))))");
        let middle = tagged(SUBSTRINGS, &[&string(4, "cn"), &tagged(element::SEQUENCE, &[&string(0x81, "a")])]);
        assert_eq!(shown(&middle), "(cn=*a*)");
    }

    #[test]
    fn a_value_cannot_add_a_part_to_the_filter() {
        let filter = tagged(EQUAL, &[&string(4, "cn"), &string(4, "*)(uid=\\\n")]);
        assert_eq!(shown(&filter), r"(cn=\2a\29\28uid=\5c\0a)");
    }

    #[test]
    fn a_secret_is_masked_in_every_filter_type_and_under_every_attribute_name() {
        for name in ["userPassword", "UNICODEPWD;binary", "2.5.4.35", "OID.2.5.4.35", "userPassword ", ""] {
            let text = shown(&every_comparison(name, "hunter2"));
            assert!(!text.contains("hunter2") && text.matches(MASKED).count() == 6, "{text}");
        }
        let any_attribute = tagged(EXTENSIBLE, &[&string(MATCHING_RULE, "2.5.13.17"), &string(MATCH_VALUE, "hunter2")]);
        assert_eq!(shown(&any_attribute), "(:2.5.13.17:=<masked>)");
        assert_eq!(shown(&tagged(EQUAL, &[&string(4, "hunter2")])), "(?)");
        assert_eq!(shown(&string(0x8F, "hunter2")), "(?)");
    }

    #[test]
    fn a_long_or_deep_filter_is_cut() {
        let long = tagged(OR, &[&string(PRESENT, "mail").repeat(10_000)]);
        let deep = (0..10_000).fold(string(PRESENT, "mail"), |inner, _| tagged(NOT, &[&inner]));
        for text in [shown(&long), shown(&deep)] {
            assert!(text.ends_with('…') && text.len() <= MAX_FILTER_BYTES + '…'.len_utf8(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn any_input_bytes_produce_a_single_line(tag in 0xA0..=0xA9_u8, one in any::<Vec<u8>>(), other in any::<Vec<u8>>()) {
            let text = shown(&tagged(tag, &[&tagged(4, &[&one]), &other]));
            assert!(!text.chars().any(bindproxy_terminal::needs_escaping), "{text}");
        }
    }
}
