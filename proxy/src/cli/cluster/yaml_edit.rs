//! Changes single fields in the text of a YAML or JSON file, and leaves all other characters as they are.
//!
//! YAML has more forms than these functions understand, so the caller must verify the meaning of the result.

use std::ops::Range;

use serde_saphyr::granit_parser::{Event, Parser, StructureStyle};

/// A field to add, in both notations.
pub(super) struct Field {
    pub(super) name: &'static str,
    /// The lines for a block mapping, including the name.
    pub(super) lines: Vec<String>,
    /// The value for a flow mapping. It is JSON, so that a JSON file remains valid JSON.
    pub(super) json: serde_json::Value,
}

struct Node {
    /// The path of this value, as in `upstreams[0].tls.caFile`. It is empty for the root.
    path: String,
    /// The byte range of the value's key, if the value is a field of a mapping.
    key: Option<Range<usize>>,
    /// The bytes of a scalar, or the start of a collection.
    bytes: Range<usize>,
    form: Form,
}

enum Form {
    Scalar,
    BlockMapping,
    FlowMapping,
    Other,
}

/// A collection whose end has not been reached.
enum Parent {
    Mapping { path: String, key: Option<(String, Range<usize>)> },
    Sequence { path: String, length: usize },
}

/// Replaces the scalar at `path` by a string.
pub(super) fn replace(text: &str, path: &str, value: &str) -> Option<String> {
    let nodes = nodes(text)?;
    let node = nodes.iter().find(|node| node.path == path && matches!(node.form, Form::Scalar))?;
    splice(text, node.bytes.clone(), &serde_json::Value::from(value).to_string())
}

/// Returns true if the root has a mapping with this name.
pub(super) fn has_section(text: &str, name: &str) -> bool {
    let is_mapping = |node: &Node| matches!(node.form, Form::BlockMapping | Form::FlowMapping);
    nodes(text).is_some_and(|nodes| nodes.iter().any(|node| node.path == name && is_mapping(node)))
}

/// Adds a field to the mapping at `parent`. If the field exists as a scalar, such as `null`, it is replaced.
pub(super) fn add(text: &str, parent: &str, field: &Field) -> Option<String> {
    let nodes = nodes(text)?;
    let path = joined(parent, field.name);
    if let Some(node) = nodes.iter().find(|node| node.path == path) {
        return replace_null(text, node, field);
    }
    let position = nodes.iter().position(|node| node.path == parent)?;
    let mapping = &nodes[position];
    let first_key = nodes.get(position + 1).filter(|node| is_below(&node.path, parent)).and_then(|it| it.key.clone());
    match mapping.form {
        Form::FlowMapping => {
            let inside = mapping.bytes.start + text.get(mapping.bytes.start..)?.find('{')? + 1;
            let separator = if first_key.is_some() { ", " } else { "" };
            splice(text, inside..inside, &format!("\"{}\": {}{separator}", field.name, field.json))
        }
        Form::BlockMapping => {
            let before_first_key = text.get(..first_key?.start)?;
            let indentation = before_first_key.rsplit(['\n', '\r']).next()?;
            let at = match &mapping.key {
                Some(key) => next_line(text, key.end)?,
                None => end_of_document(text),
            };
            let line_end = line_end(text);
            let mut added = if text.get(..at)?.ends_with(['\n', '\r']) { String::new() } else { line_end.to_owned() };
            for line in &field.lines {
                added.extend([indentation, line, line_end]);
            }
            splice(text, at..at, &added)
        }
        Form::Scalar | Form::Other => None,
    }
}

fn replace_null(text: &str, node: &Node, field: &Field) -> Option<String> {
    let key = node.key.as_ref().filter(|_| matches!(node.form, Form::Scalar))?;
    if ["null", "Null", "NULL", "~"].contains(&text.get(node.bytes.clone())?) {
        return splice(text, node.bytes.clone(), &field.json.to_string());
    }
    let after_colon = key.end + text.get(key.end..)?.find(':')? + 1;
    splice(text, after_colon..after_colon, &format!(" {}", field.json))
}

fn splice(text: &str, bytes: Range<usize>, new: &str) -> Option<String> {
    Some([text.get(..bytes.start)?, new, text.get(bytes.end..)?].concat())
}

fn line_end(text: &str) -> &'static str {
    ["\r\n", "\n", "\r"].into_iter().find(|end| text.contains(end)).unwrap_or("\n")
}

fn next_line(text: &str, from: usize) -> Option<usize> {
    let end = from + text.get(from..)?.find(['\n', '\r'])?;
    Some(end + if text.get(end..)?.starts_with("\r\n") { 2 } else { 1 })
}

/// Returns the position of the marker `...`, or the end of the text.
fn end_of_document(text: &str) -> usize {
    let lines = text.split_inclusive(['\n', '\r']);
    lines.take_while(|line| !line.starts_with("...")).map(str::len).sum()
}

fn joined(parent: &str, name: &str) -> String {
    if parent.is_empty() { name.to_owned() } else { format!("{parent}.{name}") }
}

fn is_below(path: &str, parent: &str) -> bool {
    path.starts_with(&joined(parent, ""))
}

/// Returns all values in the order of the text, or `None` if it is not YAML.
fn nodes(text: &str) -> Option<Vec<Node>> {
    let mut nodes = Vec::new();
    let mut parents = Vec::new();
    for parsed in Parser::new_from_str(text) {
        let (event, span) = parsed.ok()?;
        let form = match &event {
            Event::Scalar { .. } => Form::Scalar,
            Event::MappingStart { style: StructureStyle::Block, .. } => Form::BlockMapping,
            Event::MappingStart { style: StructureStyle::Flow, .. } => Form::FlowMapping,
            Event::SequenceStart { .. } | Event::Alias { .. } => Form::Other,
            Event::MappingEnd { .. } | Event::SequenceEnd { .. } => {
                parents.pop();
                continue;
            }
            _ => continue,
        };
        let bytes = span.byte_range()?;
        let (path, key) = match parents.last_mut() {
            None => (String::new(), None),
            Some(Parent::Sequence { path, length }) => {
                *length += 1;
                (format!("{path}[{}]", *length - 1), None)
            }
            Some(Parent::Mapping { path, key }) => match (key.take(), &event) {
                (Some((name, bytes)), _) => (joined(path, &name), Some(bytes)),
                (None, Event::Scalar { value: name, .. }) => {
                    *key = Some((name.to_string(), bytes));
                    continue;
                }
                (None, _) => return None,
            },
        };
        match event {
            Event::MappingStart { .. } => parents.push(Parent::Mapping { path: path.clone(), key: None }),
            Event::SequenceStart { .. } => parents.push(Parent::Sequence { path: path.clone(), length: 0 }),
            _ => {}
        }
        nodes.push(Node { path, key, bytes, form });
    }
    Some(nodes)
}
