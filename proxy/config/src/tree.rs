//! Parses the file into an ordered tree, without interpreting its fields.
//!
//! A typed deserialiser stops at the first mistake. With a tree, all mistakes can be reported at once.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_saphyr::budget::Budget;
use serde_saphyr::options::{DuplicateKeyPolicy, NonFiniteFloatPolicy};

use super::limit::{self, MAX_FIELDS, MAX_NAME_BYTES, MAX_PATH_BYTES, MAX_TEXT_BYTES};
use super::problem::Problem;
use super::{syntax, tags};

/// A YAML node. Repeated keys of a mapping are kept, so that they can be reported.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Node {
    /// Nothing, `~` or `null`.
    Null,
    /// `true` or `false` (YAML 1.2: `yes` and `on` are texts).
    Bool(bool),
    Integer(i128),
    Float(f64),
    Text(String),
    List(Vec<Node>),
    /// In the order of the file.
    Map(Vec<(String, Node)>),
}

/// Parses one YAML document.
///
/// A text without any field is an empty mapping.
///
/// # Errors
/// A single problem if the text is not YAML, not a mapping, or above a limit.
pub(crate) fn parse(text: &str) -> Result<Node, Problem> {
    if text.len() > MAX_TEXT_BYTES {
        return Err(Problem::new(
            "",
            format!("the file has {} bytes", text.len()),
            format!("reduce it to at most {MAX_TEXT_BYTES} bytes"),
        ));
    }
    let text = syntax::with_plain_spaces(text);
    limit::check_aliases(&text)?;
    let text = tags::with_standard_tags(text);
    let root = parse_within(&text, limit::of_file())?;
    root.check_names()?;
    Ok(root)
}

/// Parses a text that this program wrote. With all defaults, it may be above the limits of a file.
pub(crate) fn parse_own(text: &str) -> Result<Node, Problem> {
    parse_within(text, None)
}

fn parse_within(text: &str, budget: Option<Budget>) -> Result<Node, Problem> {
    let options = serde_saphyr::options! {
        duplicate_keys: DuplicateKeyPolicy::PassThrough,
        non_finite_float_policy: NonFiniteFloatPolicy::AsString,
        leading_zero_numbers_as_strings: true,
        strict_booleans: true,
        with_snippet: false,
        budget: budget,
    };
    let node: Node = serde_saphyr::from_str_with_options(text, options)
        .map_err(|error| limit::reached(&error).unwrap_or_else(|| syntax::problem(text, &error)))?;
    match node {
        Node::Null => Ok(Node::Map(Vec::new())),
        Node::Map(_) => Ok(node),
        other => Err(Problem::new(
            "",
            format!("the file contains {}", other.describe()),
            "start fields such as `listeners:` at the left margin",
        )),
    }
}

impl Node {
    /// Describes the node for a message: `the text "abc"`, `a list`.
    pub(crate) fn describe(&self) -> String {
        match self {
            Node::Null => "nothing".into(),
            Node::Bool(value) => value.to_string(),
            Node::Integer(value) => format!("the number {value}"),
            Node::Float(value) => format!("the number {value}"),
            Node::Text(value) => format!("the text {}", quoted(value)),
            Node::List(_) => "a list".into(),
            Node::Map(_) => "a mapping".into(),
        }
    }

    fn check_names(&self) -> Result<(), Problem> {
        match self {
            Node::List(items) => items.iter().try_for_each(Node::check_names),
            Node::Map(fields) => fields.iter().enumerate().try_for_each(|(index, (name, value))| {
                let cause = if name.len() > MAX_NAME_BYTES {
                    format!("the name of the field {} is longer than {MAX_NAME_BYTES} bytes", quoted(name))
                } else if index == MAX_FIELDS {
                    format!("the mapping with {} has more than {MAX_FIELDS} fields", quoted(name))
                } else {
                    return value.check_names();
                };
                Err(Problem::new(
                    "",
                    cause,
                    "check that this is the configuration; `bindproxy schema` lists its fields",
                ))
            }),
            Node::Null | Node::Bool(_) | Node::Integer(_) | Node::Float(_) | Node::Text(_) => Ok(()),
        }
    }

    /// Returns the position of every field path in the file.
    pub(crate) fn order(&self) -> BTreeMap<String, usize> {
        let mut order = BTreeMap::new();
        self.record_positions("", &mut order);
        order
    }

    fn record_positions(&self, path: &str, order: &mut BTreeMap<String, usize>) {
        let position = order.len();
        order.entry(path.to_owned()).or_insert(position);
        match self {
            _ if path.len() > MAX_PATH_BYTES => {}
            Node::List(items) => {
                for (index, item) in items.iter().enumerate() {
                    item.record_positions(&element(path, index), order);
                }
            }
            Node::Map(fields) => {
                for (name, value) in fields {
                    value.record_positions(&field(path, name), order);
                }
            }
            Node::Null | Node::Bool(_) | Node::Integer(_) | Node::Float(_) | Node::Text(_) => {}
        }
    }
}

/// Returns the path of a field of `parent`.
pub(crate) fn field(parent: &str, name: &str) -> String {
    if parent.is_empty() { name.to_owned() } else { format!("{parent}.{name}") }
}

/// Returns the path of an element of `parent`.
pub(crate) fn element(parent: &str, index: usize) -> String {
    format!("{parent}[{index}]")
}

/// Returns the text in quotes, shortened to one line and without control characters.
pub(crate) fn quoted(text: &str) -> String {
    const MAX_SHOWN_CHARACTERS: usize = 60;
    let text = if text.contains("://") { without_password(text) } else { text.to_owned() };
    let mut shown: String = text.chars().take(MAX_SHOWN_CHARACTERS).flat_map(char::escape_debug).collect();
    if text.chars().nth(MAX_SHOWN_CHARACTERS).is_some() {
        shown.push('…');
    }
    format!("\"{shown}\"")
}

/// Hides the login in `ldap://admin:secret@dc1`, and in the extension `x-bindpw`. The password may contain any character.
pub(crate) fn without_password(url: &str) -> String {
    let is_scheme = |scheme: &str| !scheme.contains([':', '@']);
    let start = url.find("://").filter(|at| is_scheme(&url[..*at])).map_or(0, |at| at + "://".len());
    let (scheme, mut rest) = url.split_at(start);
    if let Some(at) = rest.to_ascii_lowercase().find("bindpw=") {
        rest = &rest[..at + "bindpw=".len()];
    }
    match rest.rsplit_once('@') {
        Some((_, host)) => format!("{scheme}…@{host}"),
        None => format!("{scheme}{rest}"),
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodeVisitor)
    }
}

struct NodeVisitor;

impl<'de> Visitor<'de> for NodeVisitor {
    type Value = Node;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<Node, E> {
        Ok(Node::Null)
    }

    fn visit_none<E>(self) -> Result<Node, E> {
        Ok(Node::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Node, E> {
        Ok(Node::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Node, E> {
        Ok(Node::Integer(value.into()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Node, E> {
        Ok(Node::Integer(value.into()))
    }

    /// No field takes a number beyond 64 bits, so it is only needed for the message that says so.
    fn visit_i128<E>(self, value: i128) -> Result<Node, E> {
        Ok(Node::Float(value as f64))
    }

    fn visit_u128<E>(self, value: u128) -> Result<Node, E> {
        Ok(Node::Float(value as f64))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Node, E> {
        Ok(Node::Float(value))
    }

    fn visit_str<E>(self, value: &str) -> Result<Node, E> {
        Ok(Node::Text(value.to_owned()))
    }

    fn visit_string<E>(self, value: String) -> Result<Node, E> {
        Ok(Node::Text(value))
    }

    fn visit_bytes<E>(self, value: &[u8]) -> Result<Node, E> {
        Ok(Node::Text(String::from_utf8_lossy(value).into_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Node, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = access.next_element()? {
            items.push(item);
        }
        Ok(Node::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Node, A::Error> {
        let mut fields = Vec::new();
        while let Some((Key(name), value)) = access.next_entry()? {
            fields.push((name, value));
        }
        Ok(Node::Map(fields))
    }
}

/// A key of a mapping. Any scalar is accepted, so that `1: x` is reported as an unknown field and does not stop the
/// parser.
struct Key(String);

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(match Node::deserialize(deserializer)? {
            Node::Null => Key("null".into()),
            Node::Bool(value) => Key(value.to_string()),
            Node::Integer(value) => Key(value.to_string()),
            Node::Float(value) => Key(value.to_string()),
            Node::Text(value) => Key(value),
            Node::List(_) => Key("(a list)".into()),
            Node::Map(_) => Key("(a mapping)".into()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(text: &str) -> Vec<(String, Node)> {
        match parse(text).unwrap() {
            Node::Map(fields) => fields,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn the_tree_preserves_key_order_and_duplicate_keys() {
        let fields = map("b: 1\na: 2\nb: 3\n");
        assert_eq!(
            fields,
            [("b".into(), Node::Integer(1)), ("a".into(), Node::Integer(2)), ("b".into(), Node::Integer(3))]
        );
    }

    #[test]
    fn scalars_are_read_as_in_yaml_1_2() {
        let fields = map("a: yes\nb: 0660\nc: on\nd: True\ne: ~\nf: 1.5\ng: -3\nh: \"7\"\ni: .inf\n");
        let values: Vec<Node> = fields.into_iter().map(|(_, value)| value).collect();
        assert_eq!(
            values,
            [
                Node::Text("yes".into()),
                Node::Text("0660".into()),
                Node::Text("on".into()),
                Node::Bool(true),
                Node::Null,
                Node::Float(1.5),
                Node::Integer(-3),
                Node::Text("7".into()),
                Node::Text(".inf".into()),
            ]
        );
    }

    #[test]
    fn a_numeric_base_prefix_may_be_upper_or_lower_case() {
        for port in ["0x185", "0X185", "0o605", "0O605", "0b110000101", "0B110000101"] {
            assert_eq!(map(&format!("port: {port}\n")), [("port".into(), Node::Integer(389))], "{port}");
        }
    }

    #[test]
    fn a_type_tag_may_have_one_exclamation_mark_or_two() {
        for (tagged, expected) in [
            ("!str 123", Node::Text("123".into())),
            ("!str true", Node::Text("true".into())),
            ("!int '389'", Node::Integer(389)),
            ("!bool 'true'", Node::Bool(true)),
            ("!null ''", Node::Null),
            ("!binary ZGMx", Node::Text("dc1".into())),
        ] {
            let fields = map(&format!("ä: {tagged} # !str\nb: &b !{tagged}\nc: [&c {tagged}, '!str 1']\n"));
            let values: Vec<Node> = fields.into_iter().map(|(_, value)| value).collect();
            let list = Node::List(vec![expected.clone(), Node::Text("!str 1".into())]);
            assert_eq!(values, [expected.clone(), expected, list], "{tagged}");
        }
    }

    #[test]
    fn a_syntax_error_names_line_and_column() {
        let problem = parse("listeners:\n- {name: a\nupstreams: [\n").unwrap_err();
        assert!(problem.cause.starts_with("this is not YAML in line "), "{problem}");
        assert!(problem.cause.contains(", column "), "{problem}");
    }

    #[test]
    fn a_file_that_is_a_scalar_or_a_list_gets_an_explanatory_error() {
        assert_eq!(parse("- a\n").unwrap_err().cause, "the file contains a list");
        assert_eq!(parse("hello\n").unwrap_err().cause, "the file contains the text \"hello\"");
    }

    #[test]
    fn an_alias_bomb_and_deep_nesting_are_errors() {
        let mut bomb = String::from("a0: &a0 [x,x,x,x,x,x,x,x,x,x]\n");
        for level in 1..9 {
            let previous = format!("*a{},", level - 1).repeat(10);
            bomb.push_str(&format!("a{level}: &a{level} [{previous}]\n"));
        }
        assert!(parse(&bomb).unwrap_err().cause.ends_with("has more than 500000 names and values"));
        assert!(parse(&format!("a: {}{}", "[".repeat(100_000), "]".repeat(100_000))).is_err());
    }
}
