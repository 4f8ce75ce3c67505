//! Reads the people in the header of a mail.

const FIELDS_WITH_PEOPLE: [&str; 6] = ["from", "sender", "reply-to", "to", "cc", "bcc"];
const FIELDS_WITHOUT_PEOPLE: [&str; 4] = ["subject", "date", "sent", "message-id"];

/// Returns only the people of a header, with `;` between its fields. Any other text stays as it is.
pub(super) fn readable(text: &str) -> String {
    people(text).unwrap_or_else(|| text.to_owned())
}

fn people(text: &str) -> Option<String> {
    let unfolded = text.trim_start().replace("\r\n", "\n").replace("\n ", " ").replace("\n\t", " ");
    let (mut values, mut is_header) = (Vec::new(), false);
    for line in unfolded.lines() {
        let is_field = |name: &str| name.chars().all(|c| c.is_alphanumeric() || c == '-');
        let (field, value) = line.split_once(':').filter(|(name, _)| is_field(name)).unwrap_or(("", line));
        let field = field.to_lowercase();
        is_header |= FIELDS_WITH_PEOPLE.contains(&field.as_str());
        // Any other line may name somebody too: the selection began after `To:`, or the mail program calls it `An:`.
        if !FIELDS_WITHOUT_PEOPLE.contains(&field.as_str()) && !value.trim().is_empty() {
            values.push(value.trim());
        }
    }
    is_header.then(|| values.join("; "))
}
