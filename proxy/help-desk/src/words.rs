//! Writes numbers, lengths of time and names for sentences.

use std::borrow::Cow;

use bindproxy_core::account::people::Person;
use bindproxy_terminal::whole;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

const MINUTE: u64 = 60;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;

/// Enough for the DN of an ordinary account.
const MAX_NAME_CHARACTERS: usize = 72;

pub const NOT_RESPONDING: &str = "the directory server is not responding";
pub const NOT_THE_CAUSE: &str =
    "These sources also send incorrect passwords, but are not known to have caused the lockout:";
pub const NOBODY_IN_LIST: &str = "You entered several names. Either none of them has an account, or the directory \
                                  could not be searched. Look up one name at a time.";

/// Says why a list of locked accounts is incomplete. `limit` is the one at which the directory gave up the search.
pub fn locks_may_be_missing(limit: Option<&str>) -> String {
    let too_many =
        "the directory has too many current and past lockouts to return in one search. Look up a user by name";
    format!("Some lockouts may be missing: {}.", limit.unwrap_or(too_many))
}

/// Writes a number as in `12,480`.
pub fn number(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Writes a count with its noun, as in `1 person` and `2,048 devices`.
pub fn counted(count: u64, noun: &str) -> String {
    let plural = match (count, noun) {
        (1, _) => noun.to_owned(),
        (_, "person") => "people".to_owned(),
        (_, "entry") => "entries".to_owned(),
        _ => format!("{noun}s"),
    };
    format!("{} {plural}", number(count))
}

/// Writes a duration, rounded down, as in `5 minutes`.
pub fn length(seconds: u64) -> String {
    let (count, unit) = match seconds {
        0..MINUTE => (seconds, "second"),
        MINUTE..HOUR => (seconds / MINUTE, "minute"),
        HOUR..DAY => (seconds / HOUR, "hour"),
        _ => (seconds / DAY, "day"),
    };
    counted(count, unit)
}

/// Writes a duration, rounded up to minutes, as in `23 minutes` and `1 day 2 hours`.
pub fn exact_length(seconds: u64) -> String {
    let seconds = seconds.div_ceil(MINUTE).saturating_mul(MINUTE);
    let parts = [(seconds / DAY, "day"), (seconds % DAY / HOUR, "hour"), (seconds % HOUR / MINUTE, "minute")];
    let parts: Vec<String> =
        parts.into_iter().filter(|(count, _)| *count > 0).map(|(count, unit)| counted(count, unit)).collect();
    if parts.is_empty() { counted(0, "minute") } else { parts.join(" ") }
}

pub fn capitalised(text: &str) -> String {
    let mut rest = text.chars();
    rest.next().map(|first| format!("{}{}", first.to_uppercase(), rest.as_str())).unwrap_or_default()
}

/// Shortens a name that is too long to read. Clients can send bind names of any length.
pub fn shortened(name: &str) -> Cow<'_, str> {
    match name.char_indices().nth(MAX_NAME_CHARACTERS) {
        Some((end, _)) => format!("{}…", &name[..end]).into(),
        None => name.into(),
    }
}

/// Asks whether one of `similar` is meant, if there are any.
pub fn did_you_mean(similar: &[Person]) -> Option<String> {
    let people: Vec<String> = similar.iter().map(|person| whole(&shortened(&person.to_string()))).collect();
    (!people.is_empty()).then(|| format!("Did you mean {}?", people.join(" or ")))
}

/// Shortens `2026-12-22T14:31:00Z` to `2026-12-22 14:31 UTC`.
pub fn minute_of(time: &str) -> String {
    match (time.get(..10), time.get(11..16)) {
        (Some(day), Some(minute)) => format!("{day} {minute} UTC"),
        _ => time.to_owned(),
    }
}

/// Formats seconds since 1970 as a date and time in UTC (RFC 3339 section 5.6).
pub fn rfc3339(unix_seconds: i64) -> String {
    let date = OffsetDateTime::from_unix_timestamp(unix_seconds).ok().and_then(|date| date.format(&Rfc3339).ok());
    // RFC 3339 has no year after 9999.
    date.unwrap_or_else(|| format!("{unix_seconds} seconds after 1970"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_are_formatted_correctly_for_known_timestamps() {
        let known = [
            (0, "1970-01-01T00:00:00Z"),
            (951_782_400, "2000-02-29T00:00:00Z"),
            (951_868_799, "2000-02-29T23:59:59Z"),
            (1_709_251_199, "2024-02-29T23:59:59Z"),
            (1_735_689_599, "2024-12-31T23:59:59Z"),
            (1_795_269_538, "2026-11-21T13:58:58Z"),
            (4_107_542_400, "2100-03-01T00:00:00Z"),
            (-1, "1969-12-31T23:59:59Z"),
        ];
        for (unix, text) in known {
            assert_eq!(rfc3339(unix), text);
        }
    }

    #[test]
    fn numbers_durations_and_long_names_are_formatted_for_people() {
        assert_eq!([0, 999, 1_000, 12_408_000].map(number), ["0", "999", "1,000", "12,408,000"]);
        assert_eq!([1, 2].map(|count| counted(count, "person")), ["1 person", "2 people"]);
        assert_eq!([59, 60, 7_199, 3 * DAY].map(length), ["59 seconds", "1 minute", "1 hour", "3 days"]);
        assert_eq!([1, 3_599, DAY - 5, DAY + 61].map(exact_length), ["1 minute", "1 hour", "1 day", "1 day 2 minutes"]);
        let longest = "é".repeat(MAX_NAME_CHARACTERS);
        assert_eq!(shortened(&longest), longest);
        assert_eq!(shortened(&"é".repeat(500)), format!("{longest}…"));
    }
}
