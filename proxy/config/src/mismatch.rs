//! Explains a value of the wrong type, if possible with the line to write instead.

use std::net::{IpAddr, SocketAddr};

use super::syntax::{NO_BREAK_SPACES, single_quoted, without_space};
use super::tree::{Node, quoted};

/// The cause of a problem and its fix.
pub(super) type Explained = (String, String);

/// A longer value is not repeated in a suggested fix.
const MAX_ECHOED_BYTES: usize = 200;

const ONE_HOST_REMEDY: &str = "add one upstream for each host, or in a relay, one target for each host";

const CURLY_QUOTES: [char; 8] = ['“', '”', '„', '‘', '’', '‚', '«', '»'];

pub(super) fn one_of(choices: &[&str]) -> String {
    match choices {
        [only] => format!("`{only}`"),
        _ => {
            let names: Vec<String> = choices.iter().map(|choice| format!("`{choice}`")).collect();
            format!("one of {}", names.join(", "))
        }
    }
}

/// What the schema allows in one section.
pub(super) struct Fields<'s> {
    /// The enum fields, each with its allowed values.
    pub(super) choices: Vec<(&'s str, Vec<&'s str>)>,
    pub(super) names: Vec<&'s str>,
    pub(super) may_be_empty: bool,
    /// True if the section is an optional feature, which is off unless the section is written.
    pub(super) is_optional: bool,
}

impl Fields<'_> {
    /// Returns true if `mode` says "off" although the section has no such mode, as in `spraying: {mode: Off}`. Only
    /// removing the section turns it off.
    pub(super) fn lacks_mode_for_off(&self, mode: &Node) -> bool {
        let means_off = |node: &Node| on_or_off(node) == Some(false);
        let mut choices = self.choices.iter().flat_map(|(_, choices)| choices);
        self.is_optional && means_off(mode) && !choices.any(|choice| means_off(&Node::Text((*choice).to_owned())))
    }
}

/// Returns the fix for an unknown field that is really a YAML syntax error. In `{bindDN: cn=a,dc=b}`, for example, the
/// comma ends the value, and `dc=b` becomes the name of a field.
pub(super) fn slip(name: &str, fields: &Fields<'_>) -> Option<String> {
    if name.contains(NO_BREAK_SPACES) {
        return Some("replace the no-break spaces in this line by plain ones".to_owned());
    }
    if let Some(remedy) = missing_separator(name, fields) {
        return Some(remedy);
    }
    if fields.names.contains(&"host") && name.contains("://") {
        return Some(ONE_HOST_REMEDY.to_owned());
    }
    if name.contains('=') {
        return Some("put the whole DN before it in quotes: between `{` and `}`, a comma ends a value".to_owned());
    }
    let is_thousands_group = name.len() == 3 && name.bytes().all(|byte| byte.is_ascii_digit());
    is_thousands_group
        .then(|| "remove the comma from the number before it: between `{` and `}`, that ends a value".to_owned())
}

/// Returns the fix for a known field that YAML could not separate from its value, as in `ttlSeconds:600` or
/// `ttlSeconds=600`.
fn missing_separator(text: &str, fields: &Fields<'_>) -> Option<String> {
    if let Some(field) = without_space(text).filter(|field| fields.names.contains(field)) {
        return Some(format!("add a space after `{field}:`"));
    }
    let field = text.split_once('=')?.0.trim_end();
    fields.names.contains(&field).then(|| format!("use `{field}: ` in place of `{field}=`"))
}

/// Returns the Boolean that the user means by a value such as `off`.
fn on_or_off(node: &Node) -> Option<bool> {
    match node {
        Node::Bool(is_on) => Some(*is_on),
        Node::Text(text) => match text.to_ascii_lowercase().as_str() {
            "yes" | "on" | "y" | "true" | "enabled" => Some(true),
            "no" | "off" | "n" | "false" | "disabled" => Some(false),
            _ => None,
        },
        Node::Null | Node::Integer(_) | Node::Float(_) | Node::List(_) | Node::Map(_) => None,
    }
}

pub(super) fn turning_off(section: &str) -> String {
    format!("remove the entire `{section}` section to disable it")
}

/// Returns the fix for the unknown field `name`, which is spelled nearly like `known`. Returns `None` if it means the
/// opposite: a user who wrote `minConnections` must not be told to write `maxConnections`.
pub(super) fn misspelling(name: &str, known: &str) -> Option<String> {
    let bound = |name: &str| ["min", "max"].into_iter().find(|bound| name.to_lowercase().starts_with(bound));
    if bound(name).is_some() && bound(name) != bound(known) {
        return None;
    }
    match unit_of(known) {
        Some(unit) if unit_of(name) != Some(unit) => Some(format!("use `{known}`, with the value in {unit}")),
        Some(_) | None => Some(format!("use `{known}`")),
    }
}

fn unit_of(name: &str) -> Option<&'static str> {
    let units = ["milliseconds", "microseconds", "seconds", "kilobytes", "megabytes", "kbytes", "mbytes", "bytes"];
    units.into_iter().find(|unit| name.to_lowercase().contains(unit.trim_end_matches('s')))
}

/// Returns the fix for `enabled` or a similar field in the section `section`, which has no such field.
pub(super) fn switch(section: &str, name: &str, value: &Node, fields: &Fields<'_>) -> Option<String> {
    let is_on = match name {
        "enabled" | "enable" | "active" => on_or_off(value)?,
        "disabled" | "disable" => !on_or_off(value)?,
        _ => return None,
    };
    let is_optional = fields.is_optional || section.ends_with(']');
    if is_optional && !is_on {
        return Some(turning_off(section));
    }
    if is_optional {
        let alone = if fields.is_optional && fields.may_be_empty {
            format!("; without other fields, use `{section}: {{}}`")
        } else {
            String::new()
        };
        return Some(format!("remove it, because `{section}` is enabled whenever it is present{alone}"));
    }
    let (_, modes) = fields.choices.iter().find(|(field, _)| *field == "mode")?;
    Some(format!("set `mode` to {} instead", one_of(modes)))
}

/// Explains a value that should be a mapping of fields. `name` is the field's name, or `None` for a list item.
pub(super) fn not_fields(name: Option<&str>, fields: &Fields<'_>, node: &Node) -> Explained {
    let chosen = |text: &str| {
        fields.choices.iter().find_map(|(field, choices)| {
            choices.iter().find(|choice| choice.eq_ignore_ascii_case(text)).map(|choice| format!("{field}: {choice}"))
        })
    };
    let modes = fields.choices.iter().find_map(|(field, choices)| (*field == "mode").then_some(choices));
    let remedy = match (name, node) {
        (_, Node::Text(text)) if let Some(remedy) = missing_separator(text, fields) => remedy,
        (Some(name), Node::Text(text)) if let Some(line) = chosen(text) => format!("use `{name}: {{{line}}}`"),
        (Some(name), Node::Text(text)) if fields.names.contains(&"address") && text.parse::<SocketAddr>().is_ok() => {
            format!("use `{name}: {{address: \"{text}\"}}`")
        }
        (Some(name), _) if let Some(is_on) = on_or_off(node).filter(|_| fields.names.contains(&"enabled")) => {
            format!("use `{name}: {{enabled: {is_on}}}`")
        }
        (Some(_), _) if on_or_off(node) == Some(false) && (fields.is_optional || modes.is_none()) => {
            "remove the field".to_owned()
        }
        (Some(name), Node::Text(_) | Node::Bool(_)) if let Some(modes) = modes => {
            format!("use `{name}: {{mode: …}}` with {}", one_of(modes))
        }
        (Some(name), _) if on_or_off(node) == Some(true) && fields.may_be_empty => format!("use `{name}: {{}}`"),
        _ => "add `field: value` lines below it".to_owned(),
    };
    (format!("expected fields, found {}", node.describe()), remedy)
}

pub(super) fn not_a_list(name: Option<&str>, of_texts: bool, node: &Node) -> Explained {
    let remedy = match (name, node) {
        (Some(name), Node::Text(text)) if of_texts && may_be_echoed(text) => {
            // `a, b` is meant as two items, but `dc=corp,dc=example` as one.
            let items = if text.contains('=') { vec![text.as_str()] } else { text.split(',').collect() };
            let items: Vec<String> = items.into_iter().map(|item| single_quoted(item.trim())).collect();
            format!("use `{name}: [{}]`", items.join(", "))
        }
        _ => "begin every item with `- `".to_owned(),
    };
    (format!("expected a list, found {}", node.describe()), remedy)
}

pub(super) fn not_a_choice(choices: &[&str], node: &Node) -> Explained {
    let Node::Text(text) = node else {
        return (format!("{} is not a valid value", node.describe()), format!("use {}", one_of(choices)));
    };
    let remedy = match choices.iter().find(|choice| choice.eq_ignore_ascii_case(text)) {
        Some(choice) => format!("use `{choice}`; case matters"),
        None => format!("use {}", one_of(choices)),
    };
    (format!("{} is not a valid value", quoted(text)), remedy)
}

/// Explains a value in the curly quotes that word processors and wikis produce. YAML treats them as part of the string.
pub(super) fn curly_quotes(text: &str) -> Option<Explained> {
    let rest = text.strip_prefix(CURLY_QUOTES)?;
    // Between `{` and `}`, the value ends at its first comma, before the closing quote.
    let is_quoted = rest.ends_with(CURLY_QUOTES) || !rest.contains(CURLY_QUOTES);
    let quote = text.chars().next().filter(|_| is_quoted)?;
    let cause = format!("it begins with the curly quote {quote}, which YAML takes for a part of the value");
    Some((cause, "replace the curly quotes by straight ones (')".to_owned()))
}

/// Returns the fix for a field that is written as a dotted path, as in the manual: `upstreamPolicy.reuseConnections:
/// false`.
pub(super) fn nested(path: &str, value: &Node) -> String {
    let mut text = match value {
        Node::Bool(value) => value.to_string(),
        Node::Integer(number) => number.to_string(),
        // The value of a field such as `keyFile` is not echoed, because people paste the key or the password itself
        // there.
        Node::Text(text) if !path.ends_with("File") && may_be_echoed(text) => single_quoted(text),
        Node::Null | Node::Float(_) | Node::Text(_) | Node::List(_) | Node::Map(_) => "…".to_owned(),
    };
    for (depth, name) in path.rsplit('.').enumerate() {
        let value = if depth == 0 { text } else { format!("{{{text}}}") };
        text = match name.split_once('[') {
            Some((list, _)) => format!("{list}: [{value}]"),
            None => format!("{name}: {value}"),
        };
    }
    format!("nest it, as in `{text}`")
}

fn may_be_echoed(text: &str) -> bool {
    text.len() <= MAX_ECHOED_BYTES && !text.contains(char::is_control)
}

/// Explains a value that should be a mapping of fields. `name` is the field's name, or `None` for a list item.
pub(super) fn not_a_text(name: Option<&str>, node: &Node) -> Explained {
    let remedy = match node {
        Node::Integer(number) if name == Some("mode") => {
            format!("specify the file mode in octal and in quotes, as in `\"{}\"`", file_mode(*number))
        }
        Node::List(items) if name == Some("host") && items.len() > 1 => ONE_HOST_REMEDY.to_owned(),
        Node::Bool(_) | Node::Integer(_) | Node::Float(_) => "put the value in quotes".to_owned(),
        Node::List(items)
            if let [Node::Text(text)] = &items[..]
                && text.parse::<IpAddr>().is_ok() =>
        {
            format!("use `\"{text}\"`, without brackets")
        }
        Node::Null | Node::Text(_) | Node::List(_) | Node::Map(_) => "use a single string".to_owned(),
    };
    (format!("expected a string, found {}", node.describe()), remedy)
}

/// Returns the mode of a socket that a number stands for. Kubernetes and JSON write 0660 as 432, and people as 660.
/// Every useful mode lets the file's owner read and write, so the two ranges do not overlap.
fn file_mode(number: i128) -> String {
    match number {
        0o600..=0o777 => format!("0{number:o}"),
        600..=777 if !number.to_string().contains(['8', '9']) => format!("0{number}"),
        _ => "0660".to_owned(),
    }
}

pub(super) fn not_a_bool(node: &Node) -> Explained {
    let found = node.describe();
    let Node::Text(_) = node else {
        return (format!("{found} is neither true nor false"), "use `true` or `false`".into());
    };
    let remedy = match on_or_off(node) {
        Some(true) => "use `true`",
        Some(false) => "use `false`",
        None => "use `true` or `false`",
    };
    (format!("{found} is neither true nor false in YAML 1.2"), remedy.into())
}

pub(super) fn not_an_address(text: &str) -> Explained {
    let port_of = |rest: &str| rest.parse::<u16>().ok();
    if let Some((address, port)) = text.rsplit_once(':')
        && let (Ok(address @ IpAddr::V6(_)), Some(port)) = (address.parse::<IpAddr>(), port_of(port))
    {
        let bracketed = SocketAddr::new(address, port);
        return (format!("{} lacks the brackets of an IPv6 address", quoted(text)), format!("use `\"{bracketed}\"`"));
    }
    if let Ok(address) = text.parse::<IpAddr>() {
        let with_port = SocketAddr::new(address, 3389);
        return (format!("{} has no port", quoted(text)), format!("use `\"{with_port}\"` with the port you want"));
    }
    if let Some(port) = port_of(text.strip_prefix(':').or_else(|| text.strip_prefix("*:")).unwrap_or(text)) {
        return (
            format!("{} has no IP address", quoted(text)),
            format!("use `\"[::]:{port}\"` for every interface or `\"127.0.0.1:{port}\"` for this host only"),
        );
    }
    if let Some(port) = text.strip_prefix("localhost:").and_then(port_of) {
        return (format!("{} is a name, not an IP address", quoted(text)), format!("use `\"127.0.0.1:{port}\"`"));
    }
    (
        format!("{} is not an IP address with a port", quoted(text)),
        "use a value such as `\"127.0.0.1:3389\"` or `\"[::]:3389\"`".into(),
    )
}
