//! The filters of the proxy's own searches. [`Filter::parse`] reads the text form (RFC 4515).

use rasn_ldap::{AttributeValueAssertion, MatchingRuleAssertion, SubstringChoice, SubstringFilter};
use thiserror::Error;

/// The maximum nesting depth of a filter. Handwritten filters do not nest deeper, and each level uses stack space.
pub(crate) const MAX_DEPTH: usize = 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Filter(rasn_ldap::Filter);

/// The byte at which a text stops being a filter, and what is wrong there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("{message} at character {}", at + 1)]
pub struct FilterError {
    at: usize,
    message: &'static str,
}

impl std::ops::Not for Filter {
    type Output = Self;

    fn not(self) -> Self {
        Self(rasn_ldap::Filter::Not(Box::new(self.0)))
    }
}

impl Filter {
    /// Returns the attributes that it tests.
    pub fn attributes(&self) -> Vec<&str> {
        use rasn_ldap::Filter as Part;
        let mut attributes = Vec::new();
        let mut parts = vec![&self.0];
        while let Some(part) = parts.pop() {
            match part {
                Part::And(inner) | Part::Or(inner) => parts.extend(inner.iter()),
                Part::Not(inner) => parts.push(inner),
                Part::Present(attribute) => attributes.push(attribute.as_str()),
                Part::EqualityMatch(it) | Part::ApproxMatch(it) | Part::GreaterOrEqual(it) | Part::LessOrEqual(it) => {
                    attributes.push(it.attribute_desc.as_str());
                }
                Part::Substrings(it) => attributes.push(it.r#type.as_str()),
                Part::ExtensibleMatch(it) => attributes.extend(it.r#type.as_ref().map(|name| name.as_str())),
                _ => {}
            }
        }
        attributes
    }

    pub fn present(attribute: &str) -> Self {
        Self(rasn_ldap::Filter::Present(attribute.into()))
    }

    pub fn equals(attribute: &str, value: &str) -> Self {
        Self(rasn_ldap::Filter::EqualityMatch(assertion(attribute, value.as_bytes().to_vec())))
    }

    pub fn at_least(attribute: &str, value: &str) -> Self {
        Self(rasn_ldap::Filter::GreaterOrEqual(assertion(attribute, value.as_bytes().to_vec())))
    }

    /// Matches values that contain `part`.
    pub fn contains(attribute: &str, part: &str) -> Self {
        let part = SubstringChoice::Any(part.as_bytes().to_vec().into());
        Self(rasn_ldap::Filter::Substrings(SubstringFilter::new(attribute.into(), vec![part])))
    }

    pub fn any(filters: impl IntoIterator<Item = Self>) -> Self {
        Self(rasn_ldap::Filter::Or(filters.into_iter().map(|Self(filter)| filter).collect::<Vec<_>>().into()))
    }

    pub fn all(filters: impl IntoIterator<Item = Self>) -> Self {
        Self(rasn_ldap::Filter::And(filters.into_iter().map(|Self(filter)| filter).collect::<Vec<_>>().into()))
    }

    /// Returns the values that attributes must equal, outside of negations.
    pub fn values(&self) -> Vec<&[u8]> {
        let (mut values, mut open) = (Vec::new(), vec![&self.0]);
        while let Some(filter) = open.pop() {
            match filter {
                rasn_ldap::Filter::And(parts) | rasn_ldap::Filter::Or(parts) => open.extend(parts.to_vec()),
                rasn_ldap::Filter::EqualityMatch(assertion) => values.push(&assertion.assertion_value[..]),
                rasn_ldap::Filter::ExtensibleMatch(assertion) => values.push(&assertion.match_value[..]),
                _ => {}
            }
        }
        values
    }

    /// Parses a filter such as `(&(objectClass=person)(uid=a*))`.
    pub fn parse(text: &str) -> Result<Self, FilterError> {
        Self::read(Parser { text, at: 0, is_pattern: false })
    }

    /// Parses a filter in which `*` may also follow `>=`, `<=`, `~=` and `:=`.
    pub(crate) fn parse_pattern(text: &str) -> Result<Self, FilterError> {
        Self::read(Parser { text, at: 0, is_pattern: true })
    }

    fn read(mut parser: Parser<'_>) -> Result<Self, FilterError> {
        let filter = parser.filter(0)?;
        if parser.at < parser.text.len() {
            return Err(parser.error("there is more after the filter"));
        }
        Ok(Self(filter))
    }

    pub(crate) fn into_inner(self) -> rasn_ldap::Filter {
        self.0
    }
}

fn assertion(attribute: &str, value: Vec<u8>) -> AttributeValueAssertion {
    AttributeValueAssertion::new(attribute.into(), value.into())
}

struct Parser<'t> {
    text: &'t str,
    at: usize,
    is_pattern: bool,
}

impl<'t> Parser<'t> {
    fn filter(&mut self, depth: usize) -> Result<rasn_ldap::Filter, FilterError> {
        if depth == MAX_DEPTH {
            return Err(self.error("the filter is nested too deeply"));
        }
        self.skip_layout();
        self.expect('(', "expected `(`")?;
        let filter = match self.rest().chars().next() {
            Some('&') => rasn_ldap::Filter::And(self.list(depth)?.into()),
            Some('|') => rasn_ldap::Filter::Or(self.list(depth)?.into()),
            Some('!') => {
                self.at += 1;
                rasn_ldap::Filter::Not(Box::new(self.filter(depth + 1)?))
            }
            _ => self.item()?,
        };
        self.expect(')', "expected `)`")?;
        self.skip_layout();
        Ok(filter)
    }

    /// People break long filters into lines. Between two parentheses, space means nothing.
    fn skip_layout(&mut self) {
        self.at = self.text.len() - self.rest().trim_ascii_start().len();
    }

    fn list(&mut self, depth: usize) -> Result<Vec<rasn_ldap::Filter>, FilterError> {
        self.at += 1;
        let mut filters = vec![self.filter(depth + 1)?];
        while self.rest().starts_with('(') {
            filters.push(self.filter(depth + 1)?);
        }
        Ok(filters)
    }

    fn item(&mut self) -> Result<rasn_ldap::Filter, FilterError> {
        let start = self.at;
        let end = self.rest().find(['=', '(', ')']).map(|end| start + end);
        let Some(end) = end.filter(|end| self.text[*end..].starts_with('=')) else {
            return Err(self.error("expected an attribute and `=`"));
        };
        let name = &self.text[start..end];
        self.at = end + 1;
        if let Some(rule) = name.strip_suffix(':') {
            return self.matching_rule(start, rule);
        }
        let (name, kind) = match name.char_indices().next_back() {
            Some((at, kind @ ('>' | '<' | '~'))) => (&name[..at], kind),
            _ => (name, '='),
        };
        self.check_name(start, name)?;
        let parts = self.value()?;
        let whole = match (kind, &parts[..]) {
            ('=', [empty, other]) if empty.is_empty() && other.is_empty() => {
                return Ok(rasn_ldap::Filter::Present(name.into()));
            }
            (_, [whole]) => assertion(name, whole.clone()),
            ('=', _) => return Ok(rasn_ldap::Filter::Substrings(SubstringFilter::new(name.into(), substrings(parts)))),
            _ => return Err(self.error("`*` only works after `=`; write \\2a for the character")),
        };
        Ok(match kind {
            '>' => rasn_ldap::Filter::GreaterOrEqual(whole),
            '<' => rasn_ldap::Filter::LessOrEqual(whole),
            '~' => rasn_ldap::Filter::ApproxMatch(whole),
            _ => rasn_ldap::Filter::EqualityMatch(whole),
        })
    }

    /// Parses the value of `attribute:dn:rule:=value`, as in `memberOf:1.2.840.113556.1.4.1941:=cn=admins`.
    fn matching_rule(&mut self, start: usize, name: &str) -> Result<rasn_ldap::Filter, FilterError> {
        let mut parts = name.split(':');
        let attribute = parts.next().filter(|attribute| !attribute.is_empty());
        let mut rule = parts.next();
        let is_dn = rule.is_some_and(|part| part.eq_ignore_ascii_case("dn"));
        if is_dn {
            rule = parts.next();
        }
        if parts.next().is_some() || (attribute.is_none() && rule.is_none()) {
            self.at = start;
            return Err(self.error("expected `attribute:rule:=value`"));
        }
        for name in attribute.into_iter().chain(rule) {
            self.check_name(start, name)?;
        }
        let value = self.value()?;
        let [value] = &value[..] else {
            return Err(self.error("`*` only works after `=`; write \\2a for the character"));
        };
        let assertion =
            MatchingRuleAssertion::new(rule.map(Into::into), attribute.map(Into::into), value.clone().into(), is_dn);
        Ok(rasn_ldap::Filter::ExtensibleMatch(assertion))
    }

    fn check_name(&mut self, start: usize, name: &str) -> Result<(), FilterError> {
        let is_name = !name.is_empty()
            && name.bytes().all(|octet| octet.is_ascii_alphanumeric() || matches!(octet, b'-' | b'.' | b';' | b'_'));
        if is_name {
            return Ok(());
        }
        self.at = start;
        Err(self.error("expected the name of an attribute"))
    }

    /// Reads up to the closing parenthesis. Returns the parts between the asterisks.
    fn value(&mut self) -> Result<Vec<Vec<u8>>, FilterError> {
        let follows = |sign| self.text[..self.at].ends_with(sign);
        if self.is_pattern && self.rest().starts_with("*)") && [">=", "<=", "~=", ":="].into_iter().any(follows) {
            self.at += 1;
            return Ok(vec![b"*".to_vec()]);
        }
        let mut parts = vec![Vec::new()];
        while let Some(&octet) = self.text.as_bytes().get(self.at) {
            let octet = match octet {
                b')' => return Ok(parts),
                b'(' => return Err(self.error("write \\28 for `(` in a value")),
                b'*' => {
                    parts.push(Vec::new());
                    self.at += 1;
                    continue;
                }
                b'\\' => {
                    let digits = self.text.get(self.at + 1..self.at + 3);
                    let value = digits
                        .filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()))
                        .and_then(|digits| u8::from_str_radix(digits, 16).ok())
                        .ok_or_else(|| self.error("expected two hexadecimal digits after `\\`"))?;
                    self.at += 2;
                    value
                }
                octet => octet,
            };
            self.at += 1;
            if let Some(part) = parts.last_mut() {
                part.push(octet);
            }
        }
        Ok(parts)
    }

    fn expect(&mut self, character: char, message: &'static str) -> Result<(), FilterError> {
        if !self.rest().starts_with(character) {
            return Err(self.error(message));
        }
        self.at += 1;
        Ok(())
    }

    fn rest(&self) -> &'t str {
        &self.text[self.at..]
    }

    fn error(&self, message: &'static str) -> FilterError {
        FilterError { at: self.at, message }
    }
}

fn substrings(parts: Vec<Vec<u8>>) -> Vec<SubstringChoice> {
    let last = parts.len() - 1;
    let parts = parts.into_iter().enumerate().filter(|(_, part)| !part.is_empty());
    let choice = |(at, part): (usize, Vec<u8>)| match at {
        0 => SubstringChoice::Initial(part.into()),
        at if at == last => SubstringChoice::Final(part.into()),
        _ => SubstringChoice::Any(part.into()),
    };
    parts.map(choice).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn parsed(text: &str) -> String {
        match Filter::parse(text) {
            Ok(filter) => format!("{:?}", filter.0),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn filter_strings_are_parsed_as_a_directory_would_interpret_them() {
        assert_eq!(Filter::parse("(uid=*)"), Ok(Filter::present("uid")));
        assert_eq!(Filter::parse("(uid=a b\\2a)"), Ok(Filter::equals("uid", "a b*")));
        assert_eq!(Filter::parse("(uid=*li*)"), Ok(Filter::contains("uid", "li")));
        assert_eq!(Filter::parse("(&\n  (a=b c)\n  (! (d=e) )\n)\n"), Filter::parse("(&(a=b c)(!(d=e)))"));
        let members = "cn=helpdesk,dc=corp";
        assert_eq!(Filter::parse("(memberOf=cn=helpdesk,dc=corp)"), Ok(Filter::equals("memberOf", members)));
        let both = [Filter::present("cn"), Filter::equals("uid", "a")];
        assert_eq!(Filter::parse("(&(cn=*)(uid=a))"), Ok(Filter::all(both.clone())));
        assert_eq!(Filter::parse("(|(cn=*)(uid=a))"), Ok(Filter::any(both)));
        for (text, part) in [
            ("(uid=a*b*c*d)", "Any(OctetString(b\"c\")), Final(OctetString(b\"d\"))"),
            ("(!(uid>=5))", "Not(GreaterOrEqual"),
            ("(uid<=5)", "LessOrEqual"),
            ("(uid~=5)", "ApproxMatch"),
            (
                "(memberOf:1.2.840.113556.1.4.1941:=cn=a)",
                "matching_rule: Some(LdapString(\"1.2.840.113556.1.4.1941\"))",
            ),
            ("(ou:dn:=people)", "dn_attributes: true"),
        ] {
            let parsed = parsed(text);
            assert!(parsed.contains(part), "{text}: {parsed}");
        }
    }

    #[test]
    fn parse_errors_report_the_byte_position() {
        for (text, error) in [
            ("", "expected `(` at character 1"),
            ("uid=a", "expected `(` at character 1"),
            ("(uid=a", "expected `)` at character 7"),
            ("(uid=a))", "there is more after the filter at character 8"),
            ("(&)", "expected `(` at character 3"),
            ("(uid)", "expected an attribute and `=` at character 2"),
            ("(=a)", "expected the name of an attribute at character 2"),
            ("(u id=a)", "expected the name of an attribute at character 2"),
            ("(uid=a(b)", "write \\28 for `(` in a value at character 7"),
            ("(uid=\\zz)", "expected two hexadecimal digits after `\\` at character 6"),
            ("(uid>=a*)", "`*` only works after `=`; write \\2a for the character at character 9"),
        ] {
            assert_eq!(parsed(text), error, "{text}");
        }
        assert!(parsed(&"(!".repeat(1000)).starts_with("the filter is nested too deeply"));
    }

    proptest! {
        #[test]
        fn arbitrary_text_is_parsed_or_rejected_without_panicking(text in "[(&|!)=*:\\\\a-c<~é ]{0,40}") {
            let _ = Filter::parse(&text);
        }
    }
}
