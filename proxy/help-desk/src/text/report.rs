//! Formats the report as text, and its list of devices for spreadsheets.

use std::fmt::Write as _;

use bindproxy_terminal::{safe, whole};

use super::layout::table;
use super::offenders::{devices_to_mend, with_throttled};
use super::preview::preview;
use crate::api::{DayReport, Offender, Offenders, Report, ShadowReport};
use crate::words::{counted, number};

pub fn report(report: &Report) -> String {
    let Report { days, counted_since, at_least, total, by_day, shadow, soft_lockout_preview, devices } = report;
    let period = counted((*days).into(), "day");
    let mut text = String::new();
    if let Some(shadow) = shadow {
        // A week without a rejected correct password is the signal to enable enforcement, so one hour of data must not
        // be mistaken for a week.
        let covered = match shadow.since.as_ref().or(counted_since.as_ref()) {
            Some(since) => format!("only since {}", safe(since)),
            None => period.clone(),
        };
        let _ = writeln!(text, "Shadow report, {covered}, {}", shadow_summary(shadow));
    }
    let bound = if *at_least { "at least " } else { "" };
    let cells = |DayReport { day, refused, throttled, forwarded, lockouts_prevented }: &DayReport| {
        let lockouts =
            lockouts_prevented.map_or_else(|| "unknown".to_owned(), |count| format!("{bound}{}", number(count)));
        let refused = with_throttled(number(*refused), *throttled);
        [if day.is_empty() { period.clone() } else { safe(day) }, refused, number(*forwarded), lockouts]
    };
    let rows: Vec<_> = by_day.iter().chain([total]).map(cells).collect();
    text += &table(["DAY (UTC)", ">REFUSED HERE", ">FORWARDED", ">LOCKOUTS PREVENTED"], &rows);
    if total.lockouts_prevented.is_none() {
        text += "Lockouts are unknown without the directory's lockout policy: configure lockoutPolicy, or configure \
                 directory so that bindproxy reads the policy.\n";
    }
    if *at_least && shadow.is_some() {
        text += "Not every bind could be counted, so the shadow report may also undercount lockouts and correct \
                 passwords.\n";
    }
    if let Some(since) = counted_since {
        let _ = writeln!(text, "Counted since {}; earlier days are missing or incomplete.", safe(since));
    }
    if let Some(it) = soft_lockout_preview {
        text = text + "\n" + &preview(it);
    }
    text + "\n" + &devices_to_mend(devices)
}

fn shadow_summary(shadow: &ShadowReport) -> String {
    let ShadowReport { listeners, since: _, failed, avoidable, right_passwords, excludes_soft_lockout, lockouts } =
        shadow;
    let listeners: Vec<_> = listeners.iter().map(|name| safe(name)).collect();
    let mut text = format!("listener {}\n", listeners.join(", "));
    let [failed, avoidable, right] = [failed, avoidable, right_passwords].map(|count| number(*count));
    let _ = writeln!(text, "  {avoidable} of {failed} failed binds would not have reached the directory");
    let _ = match lockouts {
        None => writeln!(text, "  lockouts: unknown (needs directory, which reads the state of accounts)"),
        Some(lockouts) => {
            let rest = if lockouts.total > lockouts.preventable {
                "; the others were caused by different passwords or by logins that bypassed bindproxy"
            } else {
                ""
            };
            let [total, preventable] = [lockouts.total, lockouts.preventable].map(number);
            writeln!(text, "  {preventable} of {total} lockouts would not have happened{rest}")
        }
    };
    let scope = if *excludes_soft_lockout { "; this figure excludes soft lockout, which can reject more" } else { "" };
    let _ = writeln!(text, "  {right} correct passwords would have been rejected{scope}");
    text
}

/// Formats the devices as CSV (RFC 4180). If some are missing, a last row says so.
pub fn csv(report: &Report) -> String {
    let mut text = "person,login,mail,bind name,source,source name,hint,refused here,forwarded,passwords,\
                    first seen seconds ago,last seen seconds ago,held back\r\n"
        .to_owned();
    for device in &report.devices.offenders {
        let Offender { name, person, source, source_name, hint, forwarded, passwords, .. } = device;
        let person = person.as_ref();
        let texts = [
            person.and_then(|person| person.display_name.as_deref()),
            person.map(|person| person.login.as_str()),
            person.and_then(|person| person.mail.as_deref()),
            Some(name),
            Some(source),
            source_name.as_deref(),
            hint.as_deref(),
        ];
        let texts = texts.map(|text| csv_cell(text.unwrap_or_default()));
        let numbers = [
            device.certainly_rejected(),
            *forwarded,
            u64::from(*passwords),
            device.first_seen_seconds_ago,
            device.last_seen_seconds_ago,
            device.throttled,
        ];
        let _ = write!(text, "{},{}\r\n", texts.join(","), numbers.map(|number| number.to_string()).join(","));
    }
    let Offenders { offenders, truncated, missing, counted_since, .. } = &report.devices;
    let more =
        format!("There are more devices: these are the {} with the most failed binds.", number(offenders.len() as u64));
    let silent = format!("Did not answer: {}.", missing.join(", "));
    let since = counted_since.as_ref().map(|since| format!("Counted since {since}."));
    for note in [truncated.then_some(more), (!missing.is_empty()).then_some(silent), since].into_iter().flatten() {
        let _ = write!(text, "{},,,,,,,,,,,,\r\n", csv_cell(&note));
    }
    text
}

/// Quotes a cell, and defuses formulas in it (CSV injection).
///
/// Any client can bind with the name `=cmd(1)`, which a spreadsheet would run, so it gets a `'` in front. A spreadsheet
/// that splits at semicolons ignores our quotes, and starts a new cell in the middle of `x;=cmd(1)`. So the text after
/// each separator is treated in the same way.
fn csv_cell(text: &str) -> String {
    const FORMULA: [char; 8] = ['=', '+', '-', '@', '\u{ff1d}', '\u{ff0b}', '\u{ff0d}', '\u{ff20}'];
    let defused = |part: &str| {
        let is_formula = part.trim_start_matches(|c: char| c == '"' || c.is_whitespace()).starts_with(FORMULA);
        format!("{}{}", if is_formula { "'" } else { "" }, part.replace('"', "\"\""))
    };
    format!("\"{}\"", whole(text).split_inclusive([';', ',']).map(defused).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::ShadowLockouts;

    fn sample_report() -> Report {
        let day = |day: &str, refused| DayReport {
            day: day.to_owned(),
            refused,
            throttled: 0,
            forwarded: 1,
            lockouts_prevented: Some(3),
        };
        Report {
            days: 7,
            total: day("", 1_234_567),
            by_day: vec![day("2026-12-21", 1_234_000), day("2026-12-22", 567)],
            ..Report::default()
        }
    }

    #[test]
    fn the_lockout_count_is_shown_as_a_lower_bound_when_a_table_was_full() {
        assert_eq!(report(&Report { at_least: true, ..sample_report() }).matches(" at least 3\n").count(), 3);
    }

    #[test]
    fn typos_are_not_listed_as_devices() {
        let sender = |name: &str, passwords, hours: u64| Offender {
            name: name.to_owned(),
            forwarded: 3,
            passwords,
            first_seen_seconds_ago: hours * 3600,
            ..Offender::default()
        };
        let offenders = vec![sender("typist", 3, 20), sender("guesser", 3, 1), sender("phone", 1, 20)];
        let devices = Offenders { offenders, truncated: true, lacks_only_typing_errors: true, ..Offenders::default() };
        let text = report(&Report { devices, ..sample_report() });
        assert_eq!(
            ["typist", "guesser", "phone", "There are more"].map(|it| text.contains(it)),
            [false, true, true, false]
        );
    }

    #[test]
    fn the_report_has_a_row_for_each_day_and_a_total() {
        assert_eq!(
            report(&sample_report()),
            "DAY (UTC)   REFUSED HERE  FORWARDED  LOCKOUTS PREVENTED\n\
             2026-12-21     1,234,000          1                   3\n\
             2026-12-22           567          1                   3\n\
             7 days         1,234,567          1                   3\n\
             \n\
             No device keeps sending an incorrect password.\n"
        );
        let total = DayReport { lockouts_prevented: None, ..DayReport::default() };
        let counted_since = Some("2026-12-22T09:00:00Z".to_owned());
        let text = report(&Report { total, by_day: Vec::new(), counted_since, ..sample_report() });
        assert!(text.contains("unknown\nLockouts are unknown without the directory's lockout policy"), "{text}");
        assert!(text.contains("Counted since 2026-12-22T09:00:00Z;"), "{text}");
    }

    #[test]
    fn the_shadow_mode_summary_comes_before_the_table_of_days() {
        let lockouts = Some(ShadowLockouts { total: 41, preventable: 38 });
        let shadow = ShadowReport {
            listeners: vec!["ldap".to_owned()],
            since: None,
            failed: 13_021,
            avoidable: 12_480,
            right_passwords: 0,
            excludes_soft_lockout: false,
            lockouts,
        };
        let text = report(&Report { shadow: Some(shadow.clone()), ..sample_report() });
        assert!(
            text.starts_with(
                "Shadow report, 7 days, listener ldap\n  \
                 12,480 of 13,021 failed binds would not have reached the directory\n  \
                 38 of 41 lockouts would not have happened; the others were caused by different passwords or by logins that bypassed bindproxy\n  \
                 0 correct passwords would have been rejected\n"
            ),
            "{text}"
        );
        let counted_since = Some("2026-12-22T09:00:00Z".to_owned());
        let text = report(&Report { shadow: Some(shadow.clone()), counted_since, ..sample_report() });
        assert!(text.starts_with("Shadow report, only since 2026-12-22T09:00:00Z, listener ldap\n"), "{text}");
        let text = report(&Report { shadow: Some(ShadowReport { lockouts: None, ..shadow }), ..sample_report() });
        assert!(text.contains("\n  lockouts: unknown"), "{text}");
    }

    #[test]
    fn csv_text_after_a_semicolon_cannot_start_a_formula() {
        for (name, expected) in
            [("x;=cmd(1);", "x;'=cmd(1);"), ("x; @a;\"-1", "x;' @a;'\"\"-1"), ("cn=a-b,dc=c", "cn=a-b,dc=c")]
        {
            assert_eq!(csv_cell(name), format!("\"{expected}\""));
        }
    }

    #[test]
    fn the_device_list_has_complete_hints_and_says_if_it_is_truncated() {
        let hint = "x".repeat(400);
        let offenders = vec![Offender { hint: Some(hint.clone()), ..Offender::default() }];
        let text = csv(&Report {
            devices: Offenders { offenders, truncated: true, ..Offenders::default() },
            ..sample_report()
        });
        let lines: Vec<&str> = text.lines().collect();
        assert!(lines[1].contains(&hint) && lines[2].starts_with("\"There are more devices"), "{text}");
        assert!(lines.iter().all(|line| line.matches(',').count() == 12), "{text}");
    }

    #[test]
    fn no_csv_cell_can_be_read_as_a_formula() {
        let names = ["=1+1", "+1", "-1", "@SUM(A1)", "\u{ff1d}1", "\t=1", "a\"b,c\r\nd"];
        let offenders = names.map(|name| Offender { name: name.to_owned(), ..Offender::default() }).to_vec();
        let text = csv(&Report { devices: Offenders { offenders, ..Offenders::default() }, ..sample_report() });
        let lines: Vec<&str> = text.split("\r\n").collect();
        assert_eq!(lines.len(), names.len() + 2, "{text}");
        for line in &lines[1..=5] {
            assert!(line.contains(",\"'"), "{line}");
        }
        assert!(lines[7].contains("\"a\"\"b,c"), "{text}");
        assert!(!text.contains('\t') && !text.contains("\"="), "{text}");
    }
}
