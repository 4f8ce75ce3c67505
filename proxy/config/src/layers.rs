//! Merges the files of one configuration, and tells which of them a value came from.
//!
//! Mappings are merged field by field. Everything else, lists too, replaces what earlier files say. `null` replaces it by
//! the default.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::limit::MAX_PATH_BYTES;
use super::problem::{Problem, below};
use super::tree::{Node, element, field};

/// The fields of one configuration file, or of a configuration that was given as a string.
#[derive(Clone, Debug)]
pub(crate) struct Layer {
    /// The file's path as the user wrote it; `None` for a configuration that was given as a string.
    pub(crate) file: Option<PathBuf>,
    /// The absolute path of the folder where relative paths start.
    pub(crate) folder: PathBuf,
    pub(crate) tree: Node,
}

/// The files of one configuration. Each one overrides those before it.
#[derive(Clone)]
pub struct Layers(pub(crate) Vec<Layer>);

impl Layers {
    /// Returns the paths of the files as the user wrote them.
    pub fn files(&self) -> Vec<PathBuf> {
        self.0.iter().filter_map(|layer| layer.file.clone()).collect()
    }

    /// Returns true if no file has a field.
    pub fn is_empty(&self) -> bool {
        self.merged() == Node::Map(Vec::new())
    }

    /// Returns the merged fields. A field that one file repeats stays repeated.
    pub(crate) fn merged(&self) -> Node {
        let trees = self.0.iter().map(|layer| layer.tree.clone());
        trees.reduce(overlay).unwrap_or(Node::Map(Vec::new()))
    }

    /// Returns the folder where the relative path in the field `path` starts.
    pub(crate) fn folder_of(&self, path: &str) -> &Path {
        self.origin(path).layers.last().map_or(Path::new("/"), |layer| &layer.folder)
    }

    /// Returns the file that set the field `path`, or `None` for a default.
    pub fn file_of(&self, path: &str) -> Option<&Path> {
        let Origin { layers, is_set } = self.origin(path);
        layers.last().filter(|_| is_set)?.file.as_deref()
    }

    /// Returns true if any file gives the field `path` a value, even if a later file resets it with `null`. Always
    /// false for a field inside a list, because a later list replaces the earlier one as a whole.
    pub(crate) fn is_ever_set(&self, path: &str) -> bool {
        self.0.iter().any(|layer| {
            let found = path.split('.').try_fold(&layer.tree, |node, name| Some(child(node, name)?.0));
            !path.contains('[') && found.is_some_and(|node| *node != Node::Null)
        })
    }

    /// Adds the names of the files to `problems`, unless there is only one file. A missing field is a problem of the
    /// files that contain its parent.
    pub(crate) fn locate<'p>(&self, problems: impl IntoIterator<Item = &'p mut Problem>) {
        if self.0.len() > 1 {
            for problem in problems {
                let layers = self.origin(&problem.path).layers;
                problem.files = names(layers.into_iter().filter_map(|layer| layer.file.as_deref()));
            }
        }
    }

    /// Returns the problems of fields that one file gives more than once.
    pub(crate) fn repetitions(&self) -> Vec<Problem> {
        let mut problems = Vec::new();
        for layer in &self.0 {
            let mut found = Vec::new();
            repetitions("", &layer.tree, &mut found);
            if self.0.len() > 1 {
                found.iter_mut().for_each(|problem| problem.files = names(layer.file.as_deref()));
            }
            problems.extend(found);
        }
        problems
    }

    /// Follows `path` from the root through all layers, as far as it exists.
    fn origin(&self, path: &str) -> Origin<'_> {
        let mut rest = path;
        let mut found: Vec<(&Layer, &Node)> = self.0.iter().map(|layer| (layer, &layer.tree)).collect();
        loop {
            // The same rule as in `overlay`: only mappings are merged with those before them.
            if let Some(other) = found.iter().rposition(|(_, node)| !matches!(node, Node::Map(_))) {
                found.drain(..(other + 1).min(found.len() - 1));
            }
            let next: Vec<_> = found.iter().filter_map(|(layer, node)| Some((*layer, child(node, rest)?))).collect();
            let Some((_, (_, after))) = next.first() else { break };
            rest = after;
            found = next.into_iter().map(|(layer, (node, _))| (layer, node)).collect();
        }
        let is_set = rest.is_empty() && found.iter().any(|(_, node)| **node != Node::Null);
        Origin { layers: found.into_iter().map(|(layer, _)| layer).collect(), is_set }
    }
}

/// The configuration files that determine the value of a field.
struct Origin<'a> {
    /// The layers that set the field; a mapping can have several. If no layer has the field, the layers of its nearest
    /// parent.
    layers: Vec<&'a Layer>,
    /// `false` if the field is absent or `null`.
    is_set: bool,
}

/// Returns the files as a list for a message.
pub fn names(files: impl IntoIterator<Item: AsRef<Path>>) -> String {
    files.into_iter().map(|file| file.as_ref().display().to_string()).collect::<Vec<_>>().join(", ")
}

/// Returns `earlier` with the fields of `later` on top.
fn overlay(earlier: Node, later: Node) -> Node {
    match (earlier, later) {
        (Node::Map(mut fields), Node::Map(others)) => {
            for (name, value) in others {
                match fields.iter_mut().find(|(known, _)| *known == name) {
                    Some((_, present)) => *present = overlay(std::mem::replace(present, Node::Null), value),
                    None => fields.push((name, value)),
                }
            }
            Node::Map(fields)
        }
        (_, later) => later,
    }
}

/// Returns the field or element of `node` with which `path` begins, and the rest of `path`.
fn child<'n, 'p>(node: &'n Node, path: &'p str) -> Option<(&'n Node, &'p str)> {
    match node {
        Node::Map(fields) => fields.iter().find_map(|(name, value)| Some((value, below(path, name)?))),
        Node::List(items) => {
            let (index, rest) = path.strip_prefix('[')?.split_once(']')?;
            Some((items.get(index.parse::<usize>().ok()?)?, below(rest, "")?))
        }
        Node::Null | Node::Bool(_) | Node::Integer(_) | Node::Float(_) | Node::Text(_) => None,
    }
}

/// Adds a problem for each duplicate field of a mapping in `node`.
fn repetitions(path: &str, node: &Node, problems: &mut Vec<Problem>) {
    match node {
        _ if path.len() > MAX_PATH_BYTES => {}
        Node::Map(fields) => {
            let mut seen = BTreeSet::new();
            for (name, value) in fields {
                let path = field(path, name);
                if !seen.insert(name) {
                    problems.push(Problem::new(&path, "the field is given more than once", "keep one of them"));
                }
                repetitions(&path, value, problems);
            }
        }
        Node::List(items) => {
            for (index, item) in items.iter().enumerate() {
                repetitions(&element(path, index), item, problems);
            }
        }
        Node::Null | Node::Bool(_) | Node::Integer(_) | Node::Float(_) | Node::Text(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::super::tree::parse;
    use super::*;

    /// Layers with these texts, in the files `0`, `1` and so on.
    fn layers(texts: &[&str]) -> Layers {
        let layer = |(index, text): (usize, &&str)| Layer {
            file: Some(index.to_string().into()),
            folder: PathBuf::from("/"),
            tree: parse(text).unwrap(),
        };
        Layers(texts.iter().enumerate().map(layer).collect())
    }

    fn merged(texts: &[&str], expected: &str) {
        assert_eq!(layers(texts).merged(), parse(expected).unwrap(), "{texts:?}");
    }

    #[test]
    fn only_yaml_mappings_are_merged_across_configuration_files() {
        merged(&["a: {b: 1, c: {d: 2}}", "a: {c: {e: 3}, b: 4}"], "a: {b: 4, c: {d: 2, e: 3}}");
        merged(&["a: [{b: 1}, {c: 2}]", "a: [{d: 3}]"], "a: [{d: 3}]");
        merged(&["a: 1", "a: {b: 2}"], "a: {b: 2}");
        merged(&["a: {b: 2}", "a: 1"], "a: 1");
        merged(&["a: {b: 2}", "a:"], "a:");
        merged(&["a: {b: 2}", "a:", "a: {c: 3}"], "a: {c: 3}");
        merged(&["a: {b: 2}", ""], "a: {b: 2}");
    }

    #[test]
    fn a_duplicate_field_is_reported_for_the_file_that_contains_the_duplicate() {
        let layers = layers(&["a: 1\nb: [{c: 1, c: 2, c: 3}]", "a: 2", "a: 3\na: 4"]);
        let told: Vec<_> = layers.repetitions().into_iter().map(|problem| (problem.files, problem.path)).collect();
        assert_eq!(told, [("0", "b[0].c"), ("0", "b[0].c"), ("2", "a")].map(|(file, path)| (file.into(), path.into())));
    }

    #[test]
    fn every_value_can_be_traced_to_the_file_that_set_it() {
        let layers = layers(&["a: {b: 1, c: 2}\nl: [{x: 1}]", "a: {b: 3}\ns: 1\nn: {d: 1}", "s: {t: 1}\nn:"]);
        for (path, files, set_by) in [
            ("a.b", "1", Some("1")),
            ("a.c", "0", Some("0")),
            ("a", "0, 1", Some("1")),
            ("a.missing", "0, 1", None),
            ("missing", "0, 1, 2", None),
            ("l[0].x", "0", Some("0")),
            ("l[0].y", "0", None),
            ("s", "2", Some("2")),
            ("s.t", "2", Some("2")),
            ("n", "2", None),
            ("n.d", "2", None),
        ] {
            let mut problem = Problem::new(path, "", "");
            layers.locate([&mut problem]);
            assert_eq!(problem.files, files, "{path}");
            assert_eq!(layers.file_of(path), set_by.map(Path::new), "{path}");
        }
    }
}
