//! Prints a configuration with the file that each value came from.

use std::io::{self, Write};

use serde::ser::{Serialize, SerializeMap as _, Serializer};
use serde_saphyr::Commented;

use super::tree::{self, Node, element, field};
use super::{Config, Layers, Overrides, Problems};

/// Writes the effective configuration as YAML, with the origin of each value as a comment. It contains the paths of
/// keys and passwords, not their contents. Paths are absolute, so that the text can be loaded from any folder.
pub fn show(config: &Config, layers: &Layers, overrides: &Overrides, out: &mut impl Write) -> io::Result<()> {
    let options = || serde_saphyr::ser_options! { prefer_block_scalars: false };
    let mut config = config.clone();
    config.limits.max_message_bytes = Some(config.limits.message_bytes());
    // The text is parsed again, because a tree keeps the order of the fields and a JSON value does not.
    let text = serde_saphyr::to_string_with_options(&config, options()).map_err(io::Error::other)?;
    let root = tree::parse_own(&text).map_err(|problem| io::Error::other(Problems(vec![problem])))?;
    let shown = Shown { node: &root, path: String::new(), layers, overrides };
    out.write_all(serde_saphyr::to_string_with_options(&shown, options()).map_err(io::Error::other)?.as_bytes())
}

/// The part of the configuration at `path`.
struct Shown<'a> {
    node: &'a Node,
    path: String,
    layers: &'a Layers,
    overrides: &'a Overrides,
}

impl Shown<'_> {
    fn origin(&self) -> String {
        if let Some(variable) = self.overrides.variable_of(&self.path) {
            return variable.to_owned();
        }
        self.layers.file_of(&self.path).map_or_else(|| "default".to_owned(), |file| file.display().to_string())
    }

    fn commented<S: Serializer>(&self, value: impl Serialize, serializer: S) -> Result<S::Ok, S::Error> {
        Commented(value, self.origin()).serialize(serializer)
    }
}

impl Serialize for Shown<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let part = |node, path| Shown { node, path, ..*self };
        match self.node {
            Node::Null => self.commented((), serializer),
            Node::Bool(value) => self.commented(value, serializer),
            Node::Integer(value) => self.commented(value, serializer),
            Node::Float(value) => self.commented(value, serializer),
            Node::Text(value) => self.commented(value, serializer),
            Node::List(items) => {
                let items = items.iter().enumerate();
                serializer.collect_seq(items.map(|(index, node)| part(node, element(&self.path, index))))
            }
            Node::Map(fields) => {
                let mut map = serializer.serialize_map(Some(fields.len()))?;
                for (name, node) in fields {
                    map.serialize_entry(name, &part(node, field(&self.path, name)))?;
                }
                map.end()
            }
        }
    }
}
