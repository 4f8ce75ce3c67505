//! Writes times as people say them, as in `2 hours ago`. A page without scripts does not know the time zone of its
//! visitor, so times are given relative to now.

use std::time::Duration;

pub(super) use bindproxy_help_desk::words::{capitalised, counted, length, number, shortened};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

pub(super) fn ago(seconds: u64) -> String {
    if seconds < 10 { "now".to_owned() } else { format!("{} ago", length(seconds)) }
}

/// Formats an RFC 3339 time relative to `now`, the time since 1970. Returns `None` if the text is not a valid time.
pub(super) fn distance(moment: &str, now: Duration) -> Option<String> {
    let moment = OffsetDateTime::parse(moment, &Rfc3339).ok()?.unix_timestamp();
    let ahead = moment.saturating_sub_unsigned(now.as_secs());
    Some(if ahead > 0 { format!("in {}", length(ahead.unsigned_abs())) } else { ago(ahead.unsigned_abs()) })
}

/// Returns the seconds from a time of RFC 3339 to `now`, the time since 1970.
pub(super) fn age(moment: &str, now: Duration) -> Option<u64> {
    Some(now.as_secs().saturating_sub_signed(OffsetDateTime::parse(moment, &Rfc3339).ok()?.unix_timestamp()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_written_relative_to_now() {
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
