//! Removes user names from logs. Logs contain names with `logging.redactDNs: false`, and in error messages from the
//! directory.

use serde_json::Value;

const REDACTED: &str = "(redacted)";

/// Removes user names from a log in text or JSON format.
pub fn log(text: &str) -> String {
    text.lines().map(|line| self::line(line) + "\n").collect()
}

fn line(line: &str) -> String {
    match serde_json::from_str::<Value>(line) {
        Ok(mut value @ Value::Object(_)) => {
            redact(&mut value);
            value.to_string()
        }
        Ok(_) | Err(_) => match line.split_once(" name=") {
            // A name may contain spaces, so the rest of the line is redacted. A hashed name, which begins with `~`, is
            // kept.
            Some((before, name)) if !name.starts_with('~') => format!("{} name={REDACTED}", without_names(before)),
            Some(_) | None => without_names(line),
        },
    }
}

fn redact(value: &mut Value) {
    match value {
        Value::String(text) => *text = without_names(text),
        Value::Array(items) => items.iter_mut().for_each(redact),
        Value::Object(fields) => {
            for (field, value) in fields {
                match value {
                    // A hashed name, which begins with `~`, is kept, so that the lines about one user can be found.
                    Value::String(name) if field == "name" && !name.starts_with('~') => *value = REDACTED.into(),
                    _ => redact(value),
                }
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Replaces every DN, mail address and `DOMAIN\user`.
fn without_names(text: &str) -> String {
    let mut kept: Vec<String> = Vec::new();
    for word in text.split(' ') {
        let is_dn = word.split(',').skip(1).any(begins_with_attribute);
        if is_dn && !word.split(['"', '(', '<', '\'']).any(begins_with_attribute) {
            // The word is the rest of a name with spaces: `cn=Ann Lee,ou=people`.
            let begin = kept.iter().rposition(|word| word.split(['"', '(', '<', '\'']).any(begins_with_attribute));
            kept.truncate(begin.unwrap_or(kept.len()));
        }
        let is_name = is_dn || word.trim_end_matches(['.', ',', ':']).contains(['@', '\\']);
        if is_name { kept.push(REDACTED.to_owned()) } else { kept.push(word.to_owned()) }
    }
    kept.join(" ")
}

/// Returns true if the text begins like a DN, as `ou=people` does.
fn begins_with_attribute(text: &str) -> bool {
    let attribute = text.split_once('=').map_or("", |(attribute, _)| attribute);
    attribute.starts_with(|first: char| first.is_ascii_alphabetic())
        && attribute.chars().all(|character| character.is_ascii_alphanumeric() || character == '-')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_names_are_redacted_and_the_rest_of_the_log_is_kept() {
        let known = [
            (
                r#"{"level":"WARN","message":"held back","name":"alice","source":"10.0.0.7"}"#,
                r#"{"level":"WARN","message":"held back","name":"(redacted)","source":"10.0.0.7"}"#,
            ),
            (r#"{"message":"purged","name":"~1a2b3c4d"}"#, r#"{"message":"purged","name":"~1a2b3c4d"}"#),
            (" WARN held back name=Ann Lee source=10.0.0.7", " WARN held back name=(redacted)"),
            (" WARN held back name=~1a2b3c4d source=10.0.0.7", " WARN held back name=~1a2b3c4d source=10.0.0.7"),
            (
                r#"{"message":"grant to dn.exact=\"cn=proxy,dc=corp,dc=example\" read by * break"}"#,
                r#"{"message":"grant to (redacted) read by * break"}"#,
            ),
            ("no entry cn=Ann Mary Lee,ou=people,dc=corp at dc1", "no entry (redacted) at dc1"),
            (r"for ann@corp.example or CORP\ann.", "for (redacted) or (redacted)"),
            ("dc1 is down: address=10.0.0.1:636", "dc1 is down: address=10.0.0.1:636"),
        ];
        for (written, expected) in known {
            assert_eq!(log(written), format!("{expected}\n"));
        }
    }
}
