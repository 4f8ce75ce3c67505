//! The valid ranges of numeric fields. Explains an invalid value, and finds the number that the user meant.

use std::ops::RangeInclusive;

use serde_json::Value;

use super::problem::Problem;
use super::tree::Node;

/// The units of a kind of field, as multiples of the smallest. Single letters are lower case here.
type Units = &'static [(&'static [&'static str], f64)];

const MILLISECONDS: Units = &[
    (&["ms", "msec", "milliseconds"], 1.0),
    (&["s", "sec", "secs", "second", "seconds"], 1e3),
    (&["m", "min", "mins", "minute", "minutes"], 6e4),
    (&["h", "hr", "hrs", "hour", "hours"], 3.6e6),
    (&["d", "day", "days"], 8.64e7),
    (&["w", "week", "weeks"], 6.048e8),
];
const BYTES: Units = &[
    (&["b", "bytes"], 1.0),
    (&["k", "kb"], 1e3),
    (&["m", "mb"], 1e6),
    (&["g", "gb"], 1e9),
    (&["ki", "kib"], 1_024.0),
    (&["mi", "mib"], 1_048_576.0),
    (&["gi", "gib"], 1_073_741_824.0),
];
const COUNT: Units = &[(&["k"], 1e3), (&["m"], 1e6)];

/// The valid range of a field, as declared by its `#[schemars(range)]` attribute.
#[derive(Clone, Copy, Debug)]
pub(super) enum Range {
    /// Any 16-bit number. Port 0 is refused later, by the rules of the fields where it makes no sense.
    Port,
    From {
        min: i64,
        max: Option<i64>,
    },
}

impl Range {
    /// Reads the schema of an integer.
    pub(super) fn of(schema: &Value) -> Self {
        if schema["format"] == "uint16" {
            return Self::Port;
        }
        let bound = |keyword: &str| schema[keyword].as_i64();
        Self::From { min: bound("minimum").unwrap_or(0), max: bound("maximum") }
    }

    /// Returns `number` if the type of the field can hold it.
    pub(super) fn representable(self, number: i128) -> Option<i64> {
        match self {
            Self::Port => u16::try_from(number).ok().map(i64::from),
            Self::From { min: ..0, max: _ } => i32::try_from(number).ok().map(i64::from),
            Self::From { .. } => u32::try_from(number).ok().map(i64::from),
        }
    }

    /// Returns the problem of a number that is outside the range.
    pub(super) fn problem(self, path: &str, number: i64) -> Option<Problem> {
        let (size, remedy) = match self {
            Self::From { min, max: _ } if number < min => ("small", format!("use at least {min}")),
            Self::From { min: _, max: Some(max) } if number > max => ("large", format!("use at most {max}")),
            Self::From { .. } | Self::Port => return None,
        };
        Some(Problem::new(path, format!("{number} is too {size}"), remedy))
    }

    fn closed(self) -> Option<RangeInclusive<i64>> {
        match self {
            Self::Port => Some(1..=65_535),
            Self::From { min, max } => Some(min..=max?),
        }
    }
}

/// A numeric field with a value that its type cannot hold, such as `15m` or `-1`. The range may depend on other fields,
/// as that of `reservedForBinds` does on `maxConnections`. So the message is written only after the validation rules
/// have run.
#[derive(Debug)]
pub(crate) struct WrongNumber {
    pub(crate) path: String,
    pub(crate) found: Node,
    pub(super) range: Range,
}

impl WrongNumber {
    pub(crate) fn problem(&self, by_rules: Option<&RangeInclusive<u32>>) -> Problem {
        let Self { path, found, range } = self;
        let by_rules = by_rules.map(|range| i64::from(*range.start())..=i64::from(*range.end()));
        let range = by_rules.or_else(|| range.closed());
        let range = range.as_ref();
        let fits = |number: &i64| range.map_or(u32::try_from(*number).is_ok(), |range| range.contains(number));
        let bounds = range.map(|range| format!(" from {} to {}", range.start(), range.end())).unwrap_or_default();
        let (cause, meant) = match found {
            Node::Integer(number) => {
                let size = if *number < 0 { "that is not negative" } else { "that is smaller" };
                let remedy =
                    range.map_or(format!("use a whole number {size}"), |_| format!("use a whole number{bounds}"));
                return Problem::new(path, format!("{number} is out of range"), remedy);
            }
            Node::Text(text) => {
                if let Some(number) = text.parse().ok().filter(fits) {
                    let cause = format!("expected a number, found {}", found.describe());
                    return Problem::new(path, cause, format!("use {number} without quotes or leading zeros"));
                }
                (found.describe(), parse_quantity(path, text))
            }
            Node::Float(number) if let Some(thousands) = with_point_as_thousands_separator(*number).filter(fits) => {
                let other = whole(*number).filter(fits).map_or(format!("a whole number{bounds}"), |it| it.to_string());
                let remedy = format!("use {thousands} if the point separates thousands, and otherwise {other}");
                return Problem::new(path, "expected a whole number, found one with a point", remedy);
            }
            Node::Float(number) => (found.describe(), Some(*number)),
            Node::Null | Node::Bool(_) | Node::List(_) | Node::Map(_) => (found.describe(), None),
        };
        let remedy = match meant.and_then(whole).filter(fits) {
            Some(number) if range.is_some() => format!("use {number}; the field takes numbers{bounds}"),
            Some(number) => format!("use {number}"),
            None => format!("use a whole number{bounds}{}", unit_of(path).map_or("", |(_, _, words)| words)),
        };
        Problem::new(path, format!("expected a whole number, found {cause}"), remedy)
    }
}

/// Returns, by the suffix of the field's name, the units that people may have written, the size of the field's own unit
/// in the smallest of them, and words for that unit in a message.
fn unit_of(path: &str) -> Option<(Units, f64, &'static str)> {
    [
        ("Milliseconds", (MILLISECONDS, 1.0, ", in milliseconds")),
        ("Seconds", (MILLISECONDS, 1e3, ", in seconds")),
        ("Bytes", (BYTES, 1.0, ", in bytes")),
    ]
    .into_iter()
    .find_map(|(suffix, unit)| path.ends_with(suffix).then_some(unit))
}

/// Reads a text such as `15m`, `1h 30m`, `64Mi` or `10,000` in the unit of the field.
fn parse_quantity(path: &str, text: &str) -> Option<f64> {
    let (units, own, _) = unit_of(path).unwrap_or((COUNT, 1.0, ""));
    // Several points separate thousands, as in `1.000.000`. A single one may be a decimal point, as in `1.5 days`.
    let is_separator = |c: char| ",_'’".contains(c) || c.is_whitespace() || (c == '.' && text.matches('.').count() > 1);
    if text.split(is_separator).skip(1).all(|group| group.len() == 3)
        && let Ok(number) = text.replace(is_separator, "").parse::<u32>()
    {
        return Some(number.into());
    }
    let text = text.to_lowercase().replace(' ', "");
    let (mut rest, mut sum) = (text.as_str(), None);
    while !rest.is_empty() {
        let (number, after) = rest.split_at(rest.find(|c: char| c.is_ascii_alphabetic())?);
        let (unit, after) = after.split_at(after.find(|c: char| !c.is_ascii_alphabetic()).unwrap_or(after.len()));
        let (_, factor) = units.iter().find(|(names, _)| names.contains(&unit))?;
        sum = Some(sum.unwrap_or(0.0) + number.parse::<f64>().ok()? * factor);
        rest = after;
    }
    Some(sum? / own)
}

/// Interprets the point in `20.000` as a thousands separator, as much of Europe does. YAML has parsed it as 20 and
/// dropped the zeros.
fn with_point_as_thousands_separator(number: f64) -> Option<i64> {
    let digits = format!("{number:.3}");
    ((1.0..1000.0).contains(&number) && digits.parse() == Ok(number)).then(|| digits.replace('.', "").parse().ok())?
}

fn whole(number: f64) -> Option<i64> {
    number.to_string().parse().ok()
}
