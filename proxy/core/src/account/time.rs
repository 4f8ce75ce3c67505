//! Times as directories write them.

use std::time::Duration;

/// A point in time on the directory's clock, in microseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DirectoryTime(pub i64);

/// Seconds from 1601, when the times of Active Directory begin, to 1970.
const SECONDS_1601_TO_1970: i64 = 11_644_473_600;

impl DirectoryTime {
    pub fn of_unix(since_1970: Duration) -> Self {
        Self(i64::try_from(since_1970.as_micros()).unwrap_or(i64::MAX))
    }

    pub fn from_unix_seconds(seconds: i64) -> Self {
        Self(seconds.saturating_mul(1_000_000))
    }

    pub fn unix_seconds(self) -> i64 {
        self.0.div_euclid(1_000_000)
    }

    /// Returns the time since `earlier`, or zero if it is in the future.
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_micros(u64::try_from(self.0.saturating_sub(earlier.0)).unwrap_or(0))
    }

    pub fn after(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(i64::try_from(duration.as_micros()).unwrap_or(i64::MAX)))
    }

    pub fn before(self, duration: Duration) -> Self {
        Self(self.0.saturating_sub(i64::try_from(duration.as_micros()).unwrap_or(i64::MAX)))
    }

    /// Writes a GeneralizedTime. A time that it cannot hold becomes 1970.
    pub(crate) fn generalized(self) -> String {
        let at = time::OffsetDateTime::from_unix_timestamp(self.unix_seconds().max(0));
        let at = at.unwrap_or(time::OffsetDateTime::UNIX_EPOCH);
        let ((year, month, day), (hour, minute, second)) = (at.to_calendar_date(), at.to_hms());
        format!("{year:04}{:02}{day:02}{hour:02}{minute:02}{second:02}Z", u8::from(month))
    }

    /// Writes a time of Active Directory.
    pub(crate) fn file_time(self) -> i64 {
        self.0.saturating_add(SECONDS_1601_TO_1970 * 1_000_000).saturating_mul(10).max(1)
    }

    /// Parses a GeneralizedTime in UTC with seconds (RFC 4517 section 3.3.13), as in `20261217185925.123456Z`.
    pub(crate) fn from_generalized(text: &str) -> Option<Self> {
        let (whole, fraction) = match text.strip_suffix('Z')?.split_once('.') {
            Some((whole, fraction)) => (whole, fraction),
            None => (text.strip_suffix('Z')?, ""),
        };
        let are_digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
        if whole.len() != 14 || !are_digits(whole) || !are_digits(fraction) {
            return None;
        }
        let number = |from: usize, to: usize| whole.get(from..to)?.parse::<u8>().ok();
        let month = time::Month::try_from(number(4, 6)?).ok()?;
        let date = time::Date::from_calendar_date(whole.get(..4)?.parse().ok()?, month, number(6, 8)?).ok()?;
        let moment = date.with_hms(number(8, 10)?, number(10, 12)?, number(12, 14)?).ok()?.assume_utc();
        let microseconds: i64 = format!("{fraction:0<6}").get(..6)?.parse().ok()?;
        Some(Self(moment.unix_timestamp() * 1_000_000 + microseconds))
    }

    /// Parses a GeneralizedTime as an administrator may have written it: with an offset, or without minutes or seconds.
    /// In those forms, a fraction is dropped.
    pub(crate) fn from_any_generalized(text: &str) -> Option<Self> {
        if let Some(exact) = Self::from_generalized(text) {
            return Some(exact);
        }
        let (local, zone) = text.split_at(text.find(['Z', '+', '-'])?);
        let whole = local.split(['.', ',']).next().filter(|whole| matches!(whole.len(), 10 | 12 | 14))?;
        let local = Self::from_generalized(&format!("{whole:0<14}Z"))?;
        let (sign, digits) = zone.split_at(1);
        let digits = u64::from(format!("{digits:0<4}").parse::<u16>().ok()?);
        let offset = Duration::from_secs(digits / 100 * 3_600 + digits % 100 * 60);
        Some(if sign == "-" { local.after(offset) } else { local.before(offset) })
    }

    /// Parses a time of Active Directory, in units of 100 ns since 1601. Zero means "never".
    pub(crate) fn from_file_time(text: &str) -> Option<Self> {
        let units: i64 = text.parse().ok().filter(|units| *units > 0)?;
        Some(Self(units / 10 - SECONDS_1601_TO_1970 * 1_000_000))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_formats_of_every_directory_are_read() {
        let seconds = |text: &str| DirectoryTime::from_generalized(text).map(DirectoryTime::unix_seconds);
        for (text, unix) in [
            ("19700101000000Z", 0),
            ("20000229000000Z", 951_782_400),
            ("20240229235959Z", 1_709_251_199),
            ("20261121135858.0Z", 1_795_269_538),
        ] {
            assert_eq!(seconds(text), Some(unix), "{text}");
            assert_eq!(DirectoryTime::from_unix_seconds(unix).generalized(), text.replace(".0", ""));
        }
        assert_eq!(DirectoryTime::from_generalized("19700101000001.25Z"), Some(DirectoryTime(1_250_000)));
        for wrong in
            ["", "Z", "000001010000Z", "20261301000000Z", "2026112113585åZ", "20261121135858", "20261121135858.xZ"]
        {
            assert_eq!(seconds(wrong), None, "{wrong}");
        }
        let file_time = DirectoryTime::from_file_time("134420075494971210").unwrap();
        assert_eq!(file_time, DirectoryTime::from_generalized("20261217185909.497121Z").unwrap());
        assert_eq!(file_time.file_time(), 134_420_075_494_971_210);
        assert_eq!(DirectoryTime::from_file_time("0"), None);
    }
}
