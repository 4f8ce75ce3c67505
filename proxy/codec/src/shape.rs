//! Compares the encoded filter of a client's search (RFC 4511 section 4.5.1.7) with a pattern.

use crate::element::{self, Element};
use crate::filter::{Filter, FilterError, MAX_DEPTH};

const AND: u8 = 0xA0;
const OR: u8 = 0xA1;
const NOT: u8 = 0xA2;
const EQUALS: u8 = 0xA3;
const SUBSTRINGS: u8 = 0xA4;
const PRESENT: u8 = 0x87;
const EXTENSIBLE: u8 = 0xA9;
const EXTENSIBLE_TYPE: u8 = 0x82;
/// `dnAttributes: FALSE`, which is the default. Some clients send it anyway.
const NOT_IN_DN: &[u8] = &[0x84, 1, 0];

/// A filter in which `*` stands for any value. Case does not count, nor do order and repetitions inside `&` and `|`.
#[derive(Clone, Debug)]
pub struct Shape(Vec<u8>);

impl Shape {
    pub fn parse(text: &str) -> Result<Self, FilterError> {
        // Encoding cannot fail, and an empty pattern would match nothing.
        Ok(Self(rasn::ber::encode(&Filter::parse_pattern(text)?.into_inner()).unwrap_or_default()))
    }

    pub fn matches(&self, filter: Element<'_>) -> bool {
        self.pattern().is_some_and(|pattern| matches(pattern, filter))
    }

    /// Returns true if every filter that matches the other pattern matches this pattern too.
    pub fn includes(&self, other: &Self) -> bool {
        other.pattern().is_some_and(|other| self.matches(other))
    }

    /// Applies [`may_test`] to this pattern: returns true if it may test an attribute that satisfies `is_wanted`.
    pub fn may_test(&self, is_wanted: fn(&[u8]) -> bool) -> bool {
        self.pattern().is_some_and(|pattern| may_test(pattern, is_wanted))
    }

    fn pattern(&self) -> Option<Element<'_>> {
        element::each(&self.0).next()
    }
}

/// Recurses no deeper than the pattern is nested.
fn matches(pattern: Element<'_>, filter: Element<'_>) -> bool {
    let (wanted, given) = (|| parts(pattern), || parts(filter));
    match (pattern.tag, filter.tag) {
        (PRESENT, PRESENT | EQUALS | SUBSTRINGS) => attribute(filter).eq_ignore_ascii_case(pattern.body),
        (one, other) if one != other => false,
        (AND | OR | NOT, _) => {
            given().all(|given| wanted().any(|wanted| matches(wanted, given)))
                && wanted().all(|wanted| given().any(|given| matches(wanted, given)))
        }
        _ => {
            let is_alike = |(wanted, given): (Element<'_>, Element<'_>)| {
                wanted.tag == given.tag && (wanted.body == b"*" || wanted.body.eq_ignore_ascii_case(given.body))
            };
            wanted().zip(given()).all(is_alike) && wanted().count() == given().count()
        }
    }
}

/// Returns true if the filter tests an attribute whose description satisfies `is_wanted`, or is too deep to tell. A test of
/// all attributes has the empty description.
pub fn may_test(filter: Element<'_>, is_wanted: fn(&[u8]) -> bool) -> bool {
    fn at_depth(filter: Element<'_>, is_wanted: fn(&[u8]) -> bool, depth: usize) -> bool {
        match filter.tag {
            AND | OR | NOT => depth == MAX_DEPTH || parts(filter).any(|part| at_depth(part, is_wanted, depth + 1)),
            _ => is_wanted(attribute(filter)),
        }
    }
    at_depth(filter, is_wanted, 0)
}

fn attribute(item: Element<'_>) -> &[u8] {
    let description = match item.tag {
        PRESENT => Some(item),
        EXTENSIBLE => parts(item).find(|part| part.tag == EXTENSIBLE_TYPE),
        _ => parts(item).next(),
    };
    description.map_or(&[], |description| description.body)
}

fn parts(filter: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    element::each(filter.body).filter(|part| part.whole != NOT_IN_DN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_may_differ_from_its_pattern_only_in_values_where_the_pattern_has_an_asterisk() {
        let groups = "(&(objectClass=posixGroup)(memberUid=*))";
        for (shape, filter, expected) in [
            (groups, "(&(MEMBERUID=a-name-that-is-long)(objectclass=POSIXGROUP))", true),
            (groups, "(&(objectClass=posixGroup)(memberUid=a*))", true),
            (groups, "(&(objectClass=person)(memberUid=a))", false),
            (groups, "(&(objectClass=posixGroup))", false),
            (groups, "(&(objectClass=posixGroup)(memberUid=a)(cn=b))", false),
            (groups, "(|(objectClass=posixGroup)(memberUid=a))", false),
            ("(|(member=*))", "(|(member=a)(member=b))", true),
            ("(!(uid=*))", "(!(uid=a))", true),
            ("(uid=a)", "(uid=*)", false),
            ("(uid=*)", "(uid>=a)", false),
            ("(uid>=*)", "(uid>=a)", true),
            ("(member:1.2.3:=*)", "(member:1.2.3:=cn=a)", true),
            ("(member:1.2.3:=*)", "(member:1.2.4:=cn=a)", false),
        ] {
            let matches = Shape::parse(shape).unwrap().includes(&Shape::parse(filter).unwrap());
            assert_eq!(matches, expected, "{shape} and {filter}");
        }
    }
}
