//! Writes times and numbers as people say them. A page without scripts does not know the time zone of its reader, so
//! times are told by their distance from now.

use std::time::Duration;

use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

pub(super) use crate::admin::text::grouped as number;

const MINUTE: u64 = 60;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;

/// Writes a duration, as in `5 minutes`.
pub(super) fn length(seconds: u64) -> String {
    let (count, unit) = match seconds {
        0..MINUTE => (seconds, "second"),
        MINUTE..HOUR => (seconds / MINUTE, "minute"),
        HOUR..DAY => (seconds / HOUR, "hour"),
        _ => (seconds / DAY, "day"),
    };
    counted(count, unit)
}

pub(super) fn ago(seconds: u64) -> String {
    if seconds < 10 { "now".to_owned() } else { format!("{} ago", length(seconds)) }
}

/// Writes a time of RFC 3339 by its distance from `now`, the time since 1970. Returns `None` if it is no time.
pub(super) fn distance(moment: &str, now: Duration) -> Option<String> {
    let moment = OffsetDateTime::parse(moment, &Rfc3339).ok()?.unix_timestamp();
    let ahead = moment.saturating_sub_unsigned(now.as_secs());
    Some(if ahead > 0 { format!("in {}", length(ahead.unsigned_abs())) } else { ago(ahead.unsigned_abs()) })
}

/// Writes a count with its noun, as in `1 person` and `2,048 devices`.
pub(super) fn counted(count: u64, noun: &str) -> String {
    let plural = match (count, noun) {
        (1, _) => noun.to_owned(),
        (_, "person") => "people".to_owned(),
        (_, "directory") => "directories".to_owned(),
        _ => format!("{noun}s"),
    };
    format!("{} {plural}", number(count))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_and_numbers_read_like_speech() {
        for (seconds, text) in
            [(9, "now"), (59, "59 seconds ago"), (60, "1 minute ago"), (7_199, "1 hour ago"), (3 * DAY, "3 days ago")]
        {
            assert_eq!(ago(seconds), text);
        }
        for (number_, text) in [(0, "0"), (999, "999"), (1_000, "1,000"), (12_408_000, "12,408,000")] {
            assert_eq!(number(number_), text);
        }
        assert_eq!((counted(1, "person"), counted(2, "person")), ("1 person".to_owned(), "2 people".to_owned()));
    }

    #[test]
    fn a_moment_is_told_from_now() {
        let now = Duration::from_secs(86_400);
        for (moment, text) in [
            ("1970-01-02T00:23:10Z", Some("in 23 minutes")),
            ("1970-01-01T22:00:00Z", Some("2 hours ago")),
            ("1970-01-02T00:00:00Z", Some("now")),
            ("tomorrow", None),
        ] {
            assert_eq!(distance(moment, now).as_deref(), text, "{moment}");
        }
    }
}
