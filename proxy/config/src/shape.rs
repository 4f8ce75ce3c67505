//! Checks that the file has the shape of a configuration: known fields, right types, known choices, numbers in range.
//!
//! The shape is read from the JSON schema that is generated from [`Config`]. A value that does not fit is reported and
//! replaced by its default, so that the rest can be checked in the same run.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::LazyLock;

use serde_json::{Map, Value};

use super::Config;
use super::mismatch::{self, Explained, Fields, one_of};
use super::number::{Range, WrongNumber};
use super::problem::Problem;
use super::tree::{Node, element, field, quoted};

/// A tree that conforms to the schema, and the problems with the parts that did not.
#[derive(Debug)]
pub(crate) struct Shaped {
    /// Deserialises as [`Config`].
    pub(crate) value: Value,
    pub(crate) problems: Vec<Problem>,
    /// Numeric fields with a wrong value. Their messages are written after the validation rules have run.
    pub(crate) numbers: Vec<WrongNumber>,
    /// Fields whose value in `value` is not the one in the file.
    pub(crate) unreadable: Vec<String>,
    /// Warnings about fields that are named but have no value. The caller drops a warning if an earlier file sets the
    /// field, because an empty value is how a later file turns it off.
    pub(crate) empty_sections: Vec<Problem>,
    /// Values in curly quotes. They are warnings, and are also shown beside problems, of which they may be the cause.
    pub(crate) curly_quotes: Vec<Problem>,
}

/// Returns the schema of the file.
pub(crate) fn schema() -> &'static Value {
    static SCHEMA: LazyLock<Value> = LazyLock::new(|| schemars::schema_for!(Config).to_value());
    &SCHEMA
}

/// Fits `node` to the schema of the file.
pub(crate) fn fit(node: &Node) -> Shaped {
    let schema = schema();
    let (problems, numbers, unreadable, empty_sections, curly_quotes) = Default::default();
    let mut walker = Walker { root: schema, problems, numbers, unreadable, empty_sections, curly_quotes };
    let value = walker.fit("", node, schema).unwrap_or_else(|| walker.placeholder(schema));
    let Walker { root: _, problems, numbers, unreadable, empty_sections, curly_quotes } = walker;
    Shaped { value, problems, numbers, unreadable, empty_sections, curly_quotes }
}

struct Walker<'s> {
    root: &'s Value,
    problems: Vec<Problem>,
    numbers: Vec<WrongNumber>,
    unreadable: Vec<String>,
    empty_sections: Vec<Problem>,
    curly_quotes: Vec<Problem>,
}

/// The type that a schema requires.
enum Kind<'s> {
    Object(&'s Map<String, Value>),
    List(&'s Value),
    Choice(Vec<&'s str>),
    Text(Format),
    Integer(Range),
    Bool,
}

/// The format that a string must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Format {
    Any,
    SocketAddress,
    IpAddress,
}

impl<'s> Walker<'s> {
    /// Returns the value for `node`, or `None` if it does not fit. The problem has been reported then.
    fn fit(&mut self, path: &str, node: &Node, schema: &'s Value) -> Option<Value> {
        let name = path.rsplit('.').next().filter(|name| !name.ends_with(']'));
        if let Node::Text(text) = node
            && let Some((cause, remedy)) = mismatch::curly_quotes(text)
        {
            self.curly_quotes.push(Problem::new(path, cause, remedy));
        }
        match (self.kind(schema), node) {
            (Kind::Object(properties), Node::Map(fields)) => Some(self.fit_object(path, fields, properties, schema)),
            (Kind::List(items), Node::List(nodes)) => Some(Value::Array(
                nodes
                    .iter()
                    .enumerate()
                    .map(|(index, node)| {
                        self.fit(&element(path, index), node, items).unwrap_or_else(|| self.placeholder(items))
                    })
                    .collect(),
            )),
            (Kind::Choice(choices), Node::Text(text)) if choices.contains(&text.as_str()) => Some(text.as_str().into()),
            (Kind::Text(Format::Any), Node::Text(text)) => Some(text.as_str().into()),
            (Kind::Text(Format::SocketAddress), Node::Text(text)) => match text.parse::<SocketAddr>() {
                Ok(_) => Some(text.as_str().into()),
                Err(_) => {
                    let (cause, remedy) = mismatch::not_an_address(text);
                    self.refuse(path, cause, remedy)
                }
            },
            (Kind::Text(Format::IpAddress), Node::Text(text)) => match text.parse::<IpAddr>() {
                Ok(_) => Some(text.as_str().into()),
                Err(_) => self.refuse(
                    path,
                    format!("{} is not an IP address", quoted(text)),
                    "specify one without a port, as in `10.0.0.7` or `\"2001:db8::7\"`".into(),
                ),
            },
            (Kind::Integer(range), Node::Integer(number)) if let Some(number) = range.representable(*number) => {
                // A number outside its range stays, because the validation rules compare it with other fields.
                self.problems.extend(range.problem(path, number));
                Some(number.into())
            }
            (Kind::Bool, Node::Bool(value)) => Some((*value).into()),
            (Kind::Integer(range), node) => {
                self.unreadable.push(path.to_owned());
                self.numbers.push(WrongNumber { path: path.to_owned(), found: node.clone(), range });
                None
            }
            (Kind::Object(properties), node) => {
                self.explain(path, mismatch::not_fields(name, &self.fields(properties, schema), node))
            }
            (Kind::List(items), node) => {
                let of_texts = matches!(self.kind(items), Kind::Text(_));
                self.explain(path, mismatch::not_a_list(name, of_texts, node))
            }
            (Kind::Choice(choices), node) => self.explain(path, mismatch::not_a_choice(&choices, node)),
            (Kind::Text(Format::SocketAddress), Node::Integer(port)) => {
                self.explain(path, mismatch::not_an_address(&port.to_string()))
            }
            (Kind::Text(_), node) => self.explain(path, mismatch::not_a_text(name, node)),
            (Kind::Bool, node) => self.explain(path, mismatch::not_a_bool(node)),
        }
    }

    fn fields(&self, properties: &'s Map<String, Value>, schema: &'s Value) -> Fields<'s> {
        let choice = |(name, schema): (&'s String, &'s Value)| Some((name.as_str(), choices(resolve(schema))?));
        Fields {
            choices: properties.iter().filter_map(choice).collect(),
            names: properties.keys().map(String::as_str).collect(),
            may_be_empty: self.required(schema).is_empty(),
            is_optional: schema.get("anyOf").is_some(),
        }
    }

    /// Warns of a field that is named but has no value, and so leaves a protection off. Somebody who writes
    /// `softLockout:` with nothing below it probably believes that it is on.
    fn note_empty(&mut self, path: &str, name: &str, schema: &'s Value) {
        if name == "tls" || name.ends_with("File") || matches!(self.kind(schema), Kind::Bool | Kind::Choice(_)) {
            let cause = "it has no value, so it is ignored";
            return self.empty_sections.push(Problem::new(path, cause, "set a value, or remove the line"));
        }
        let Kind::Object(properties) = self.kind(schema) else { return };
        let Fields { may_be_empty, is_optional: true, .. } = self.fields(properties, schema) else { return };
        let on = if may_be_empty { format!("use `{name}: {{}}`") } else { "add its fields".to_owned() };
        let remedy = format!("{on} to enable it, or remove the line");
        self.empty_sections.push(Problem::new(path, "it is disabled, because it has no value", remedy));
    }

    fn explain(&mut self, path: &str, (cause, remedy): Explained) -> Option<Value> {
        self.refuse(path, cause, remedy)
    }

    fn fit_object(
        &mut self,
        path: &str,
        fields: &[(String, Node)],
        properties: &'s Map<String, Value>,
        section: &'s Value,
    ) -> Value {
        let required = self.required(section);
        let mut object = Map::new();
        let mut seen = BTreeSet::new();
        for (name, node) in fields {
            let here = field(path, name);
            if !seen.insert(name.as_str()) {
                // Duplicate fields are reported separately for each file. All other checks use the first value.
                if let Some(schema) = properties.get(name) {
                    drop(self.fit(&here, node, schema));
                }
                continue;
            }
            let Some(schema) = properties.get(name) else {
                self.unknown(path, (name, node), properties, section);
                continue;
            };
            if *node == Node::Null {
                // A section whose lines are all commented out gets its default value.
                if required.contains(&name.as_str()) {
                    let _ = self.refuse(&here, "the field has no value".into(), self.how_to_write(name, schema));
                    object.insert(name.clone(), self.placeholder(schema));
                }
                self.note_empty(&here, name, schema);
                continue;
            }
            if name == "mode" && self.fields(properties, section).lacks_mode_for_off(node) {
                let _ = self.refuse(&here, "no mode disables it".into(), mismatch::turning_off(path));
                object.insert(name.clone(), self.placeholder(schema));
                continue;
            }
            match self.fit(&here, node, schema) {
                Some(value) => drop(object.insert(name.clone(), value)),
                None if required.contains(&name.as_str()) => {
                    object.insert(name.clone(), self.placeholder(schema));
                }
                None => {}
            }
        }
        for name in required {
            if seen.contains(name) {
                continue;
            }
            if let Some(schema) = properties.get(name) {
                let _ = self.refuse(&field(path, name), "the field is missing".into(), self.how_to_write(name, schema));
                object.insert(name.to_owned(), self.placeholder(schema));
            }
        }
        Value::Object(object)
    }

    fn refuse(&mut self, path: &str, cause: String, remedy: String) -> Option<Value> {
        self.unreadable.push(path.to_owned());
        self.problems.push(Problem::new(path, cause, remedy));
        None
    }

    fn unknown(
        &mut self,
        path: &str,
        (name, value): (&str, &Node),
        properties: &'s Map<String, Value>,
        section: &'s Value,
    ) {
        let fields = self.fields(properties, section);
        let section = path.rsplit('.').next().unwrap_or(path);
        let known: Vec<String> = properties.keys().map(|known| format!("`{known}`")).collect();
        let other = format!("remove it, or use one of {}", known.join(", "));
        let remedy = if let Some(remedy) = mismatch::slip(name, &fields) {
            remedy
        } else if let Some(remedy) = self.dotted((name, value), properties) {
            remedy
        } else if let Some(remedy) = mismatch::switch(section, name, value, &fields) {
            remedy
        } else if let Some(near) = nearest(name, properties.keys().map(String::as_str))
            && let Some(remedy) = mismatch::misspelling(name, near)
        {
            // The misspelt field is probably this one, so the rules must not report it as missing.
            self.unreadable.push(field(path, near));
            remedy
        } else {
            match self.paths_of_field(name) {
                homes if homes.is_empty() || homes.len() > 2 => other,
                homes if homes.iter().all(|home| may_be_misindented(path, home)) => {
                    format!("move it to `{}`", homes.join("` or `"))
                }
                homes => format!("if you mean `{}`, move it there; otherwise {other}", homes.join("` or `")),
            }
        };
        let _ = self.refuse(&field(path, name), "no such field".into(), remedy);
    }

    /// Returns the fix for a name with dots that begins with a section: one in `properties`, or one of the top level.
    fn dotted(&self, (name, value): (&str, &Node), properties: &Map<String, Value>) -> Option<String> {
        let is_path = name.contains('.') && name.chars().all(|c| c.is_ascii_alphanumeric() || ".[]".contains(c));
        let section = name.split(['.', '[']).next().filter(|_| is_path)?;
        if properties.contains_key(section) {
            return Some(mismatch::nested(name, value));
        }
        self.root["properties"].get(section).map(|_| format!("{}, at the top level", mismatch::nested(name, value)))
    }

    /// Returns the places where a field of exactly this name belongs.
    fn paths_of_field(&self, name: &str) -> Vec<String> {
        let mut homes = Vec::new();
        self.find("", name, self.root, 0, &mut homes);
        homes
    }

    fn find(&self, path: &str, name: &str, schema: &'s Value, depth: usize, homes: &mut Vec<String>) {
        // The types are not recursive today. The limit prevents a future recursive type from looping here.
        if depth > 8 {
            return;
        }
        match self.kind(schema) {
            Kind::Object(properties) => {
                for (known, schema) in properties {
                    let here = field(path, known);
                    if known == name {
                        homes.push(here.clone());
                    }
                    self.find(&here, name, schema, depth + 1, homes);
                }
            }
            Kind::List(items) => self.find(&format!("{path}[]"), name, items, depth + 1, homes),
            Kind::Choice(_) | Kind::Text(_) | Kind::Integer(_) | Kind::Bool => {}
        }
    }

    fn kind(&self, schema: &'s Value) -> Kind<'s> {
        let schema = resolve(schema);
        if let Some(choices) = choices(schema) {
            return Kind::Choice(choices);
        }
        let is = |name: &str| match schema.get("type") {
            Some(Value::String(one)) => one == name,
            Some(Value::Array(several)) => several.iter().any(|one| one == name),
            _ => false,
        };
        if let Some(properties) = schema.get("properties").and_then(Value::as_object) {
            Kind::Object(properties)
        } else if let Some(items) = schema.get("items") {
            Kind::List(items)
        } else if is("integer") {
            Kind::Integer(Range::of(schema))
        } else if is("boolean") {
            Kind::Bool
        } else {
            Kind::Text(match schema.get("format").and_then(Value::as_str) {
                Some("socket-address") => Format::SocketAddress,
                Some("ip") => Format::IpAddress,
                _ => Format::Any,
            })
        }
    }

    fn required(&self, schema: &'s Value) -> Vec<&'s str> {
        resolve(schema)
            .get("required")
            .and_then(Value::as_array)
            .map(|names| names.iter().filter_map(Value::as_str).collect())
            .unwrap_or_default()
    }

    /// Returns a value that can be deserialised, in place of one that is missing or does not fit.
    fn placeholder(&self, schema: &'s Value) -> Value {
        match self.kind(schema) {
            Kind::Object(properties) => Value::Object(
                self.required(schema)
                    .into_iter()
                    .filter_map(|name| Some((name.to_owned(), self.placeholder(properties.get(name)?))))
                    .collect(),
            ),
            Kind::List(_) => Value::Array(Vec::new()),
            Kind::Choice(choices) => choices.first().copied().into(),
            Kind::Text(Format::SocketAddress) => "127.0.0.1:0".into(),
            Kind::Text(Format::IpAddress) => "127.0.0.1".into(),
            Kind::Text(Format::Any) => "".into(),
            Kind::Integer(_) => 0.into(),
            Kind::Bool => false.into(),
        }
    }

    fn how_to_write(&self, name: &str, schema: &'s Value) -> String {
        let value = match self.kind(schema) {
            Kind::Object(_) => "its fields below it".into(),
            Kind::List(_) => "a list below it".into(),
            Kind::Choice(choices) => one_of(&choices),
            Kind::Text(_) => "a string".into(),
            Kind::Integer(_) => "a whole number".into(),
            Kind::Bool => "`true` or `false`".into(),
        };
        match schema.get("description").and_then(Value::as_str) {
            Some(description) => {
                let description = description.split_whitespace().collect::<Vec<_>>().join(" ");
                format!("add `{name}:` and {value} ({})", description.trim_end_matches('.'))
            }
            None => format!("add `{name}:` and {value}"),
        }
    }
}

/// Returns true if wrong indentation can explain why the field that belongs at `home` is in the section `path`. That is
/// so if one of the two sections contains the other.
fn may_be_misindented(path: &str, home: &str) -> bool {
    let names = |path| str::split(path, '.').filter(|name| !name.is_empty()).map(|name| name.split('[').next());
    let section = home.rsplit_once('.').map_or("", |(section, _)| section);
    names(path).zip(names(section)).all(|(one, other)| one == other)
}

/// Follows references and skips the `null` of optional fields.
pub(super) fn resolve(mut part: &Value) -> &Value {
    loop {
        if let Some(reference) = part.get("$ref").and_then(Value::as_str) {
            let Some(target) = reference.strip_prefix('#').and_then(|pointer| schema().pointer(pointer)) else {
                return part;
            };
            part = target;
        } else if let Some(some) = part
            .get("anyOf")
            .and_then(Value::as_array)
            .and_then(|any| any.iter().find(|one| one.get("type").and_then(Value::as_str) != Some("null")))
        {
            part = some;
        } else {
            return part;
        }
    }
}

/// Returns the texts that an enumeration allows, in both forms that the schema generator writes.
fn choices(schema: &Value) -> Option<Vec<&str>> {
    if let Some(Value::Array(names)) = schema.get("enum") {
        return Some(names.iter().filter_map(Value::as_str).collect());
    }
    if let Some(Value::String(name)) = schema.get("const") {
        return Some(vec![name]);
    }
    let Some(Value::Array(variants)) = schema.get("oneOf") else { return None };
    Some(variants.iter().filter_map(choices).flatten().collect())
}

/// Returns the known name that was probably meant.
pub(super) fn nearest<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let lower = name.to_lowercase();
    known
        .map(|candidate| (strsim::damerau_levenshtein(&lower, &candidate.to_lowercase()), candidate))
        .filter(|(distance, candidate)| *distance <= candidate.len().min(name.len()) / 3)
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::super::tree::parse;
    use super::*;

    fn problems(text: &str) -> Vec<String> {
        let shaped = fit(&parse(text).unwrap());
        serde_json::from_value::<Config>(shaped.value).expect("what is left deserialises");
        shaped.problems.iter().map(Problem::to_string).collect()
    }

    const GOOD: &str =
        "listeners:\n- {name: a, address: \"127.0.0.1:3389\"}\nupstreams:\n- {name: b, host: localhost}\n";

    #[test]
    fn a_minimal_valid_file_has_no_problems() {
        assert_eq!(problems(GOOD), Vec::<String>::new());
    }

    #[test]
    fn an_empty_section_gets_its_default_value() {
        assert_eq!(problems(&format!("{GOOD}cache:\nserverTLS:\n")), Vec::<String>::new());
    }

    #[test]
    fn an_unknown_field_error_suggests_the_closest_name_or_the_correct_section() {
        let found = problems(&format!("{GOOD}chache: {{ttl: 5}}\nttlSeconds: 3\nzzz: 1\nservertls: {{}}\n"));
        assert_eq!(found[0], "chache: no such field; use `cache`");
        assert_eq!(
            found[1],
            "ttlSeconds: no such field; move it to `cache.ttlSeconds` or `searchCache.rules[].ttlSeconds`"
        );
        assert!(
            found[2].starts_with("zzz: no such field; remove it, or use one of `admin`, `applications`, `audit`"),
            "{found:?}"
        );
        assert_eq!(found[3], "servertls: no such field; use `serverTLS`");
    }

    #[test]
    fn an_invalid_enum_value_lists_the_choices_and_explains_capitalization() {
        let found = problems("listeners: [{name: a, tls: ldaps}, {name: b, tls: Yes}]\nupstreams: []\n");
        assert_eq!(
            found,
            [
                "listeners[0].tls: \"ldaps\" is not a valid value; use `LDAPS`; case matters",
                "listeners[1].tls: \"Yes\" is not a valid value; use one of `Disabled`, `StartTLS`, `LDAPS`, `TLS`",
            ]
        );
    }
}
