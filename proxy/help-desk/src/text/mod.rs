//! Formats the API's answers as text, with aligned columns and ages such as `3m12s`.
//!
//! Names and messages come from clients and other servers, so they are escaped before they reach a terminal.

use bindproxy_terminal::{lines, safe};

use crate::api::ReloadReport;

mod change;
mod check;
mod explanation;
mod flush;
mod layout;
mod offenders;
mod people;
mod preview;
mod report;
mod search;
mod sprays;
mod status;

pub use change::change;
pub use check::check;
pub use explanation::explanation;
pub use flush::flush;
pub use offenders::offenders;
pub use people::{locked, people};
pub use report::{csv, report};
pub use search::search;
pub use sprays::sprays;
pub use status::status;

pub fn reload(ReloadReport { config_hash, rejection }: &ReloadReport) -> String {
    match rejection {
        None => format!("reloaded; configuration {} is active\n", safe(config_hash)),
        Some(reason) => {
            format!("not reloaded; configuration {} stays active\n{}\n", safe(config_hash), lines(reason).trim_end())
        }
    }
}

#[cfg(test)]
mod tests {
    use bindproxy_status::{MemberState, RelayReport, RelayTargetReport};

    use super::layout::age;
    use super::*;
    use crate::api::{
        AccountReport, CacheReport, ClusterReport, DirectoryReport, ExplainedEntry, Explanation, FlushReport,
        MemberReport, MemberStanding, NodeEntry, NodeExplanation, Offender, Offenders, Person, StatusReport,
        UpstreamReport,
    };

    #[test]
    fn ages_show_their_two_largest_units() {
        let known = [
            (0, "0s"),
            (59, "59s"),
            (60, "1m00s"),
            (192, "3m12s"),
            (3599, "59m59s"),
            (7500, "2h05m"),
            (86_399, "23h59m"),
            (273_600, "3d04h"),
        ];
        for (seconds, text) in known {
            assert_eq!(age(seconds), text);
        }
    }

    fn offender(name: &str, suppressed: u64) -> Offender {
        Offender {
            name: name.to_owned(),
            source: "10.0.0.7".to_owned(),
            listener: "ldap".to_owned(),
            suppressed,
            forwarded: 1,
            passwords: 1,
            first_seen_seconds_ago: 192,
            last_seen_seconds_ago: 4,
            ..Offender::default()
        }
    }

    #[test]
    fn columns_are_aligned_by_characters() {
        let mut bob = offender("CORP\\bob", 7);
        bob.source_name = Some("VPN".to_owned());
        bob.person =
            Some(Person { login: "bob".to_owned(), display_name: Some("Bob".to_owned()), ..Person::default() });
        let listed = vec![offender("cn=ålice", 12_345), bob];
        let text = offenders(&Offenders { offenders: listed, ..Offenders::default() });
        assert_eq!(
            text,
            "PERSON     COMES FROM      LISTENER  REFUSED HERE  FORWARDED  PASSWORDS  FIRST SEEN  LAST SEEN\n\
             cn=ålice   10.0.0.7        ldap             12345          1          1       3m12s         4s\n\
             Bob (bob)  VPN (10.0.0.7)  ldap                 7          1          1       3m12s         4s\n"
        );
    }

    #[test]
    fn in_a_cluster_the_device_list_has_a_column_of_members_and_names_those_that_did_not_answer() {
        let seen =
            Offender { nodes: vec!["corp-0".to_owned(), "corp-1".to_owned()], overcount: 3, ..offender("a", 12) };
        let text = offenders(&Offenders {
            offenders: vec![seen],
            lacks_only_typing_errors: false,
            counted_since: None,
            truncated: true,
            answered: vec!["corp-0".to_owned(), "corp-1".to_owned()],
            missing: vec!["corp-2".to_owned()],
        });
        assert_eq!(
            text,
            "PERSON  COMES FROM  LISTENER  REFUSED HERE  FORWARDED  PASSWORDS  FIRST SEEN  LAST SEEN  MEMBERS\n\
             a       10.0.0.7    ldap             9..12          1          1       3m12s         4s  corp-0, corp-1\n\
             There are more: --limit shows up to 1000.\n\
             \n\
             Did not answer: corp-2.\n"
        );
    }

    #[test]
    fn flush_output_lists_the_unreachable_members_and_whether_they_will_flush_later() {
        let report = FlushReport {
            acknowledged: vec!["corp-0".to_owned()],
            unreachable: vec!["corp-1".to_owned(), "corp-2".to_owned()],
            removed: 3,
            lasting: true,
            ..FlushReport::default()
        };
        let told = flush(&report);
        assert!(told.contains("Not flushed yet: corp-1, corp-2. These members apply the flush as soon as"), "{told}");
        let told = flush(&FlushReport { lasting: false, ..report });
        assert!(told.contains("Not flushed: corp-1, corp-2. No member that answered knows"), "{told}");
    }

    #[test]
    fn a_count_of_one_has_a_singular_noun() {
        assert!(flush(&FlushReport { removed: 1, ..FlushReport::default() }).contains(" 1 entry\n"));
    }

    #[test]
    fn a_long_hint_for_finding_a_device_is_not_truncated() {
        let step = format!("grep {} mail.log", "x".repeat(400));
        assert!(explanation(&Explanation { next_steps: vec![step.clone()], ..Explanation::default() }).contains(&step));
    }

    #[test]
    fn control_characters_in_untrusted_text_are_escaped() {
        let evil = "x\u{1b}[2J\r\ny\u{9b}31m";
        let entry = ExplainedEntry {
            short_hash: None,
            age_seconds: 1,
            remaining_seconds: 2,
            failures: 3,
            hits: 4,
            last_try_seconds_ago: None,
            password_bits: Default::default(),
            result_code: 49,
            diagnostic: evil.to_owned(),
            would_answer: true,
            uncertain: false,
        };
        let explained = explanation(&Explanation {
            name: evil.to_owned(),
            person: Some(Person { login: evil.to_owned(), display_name: Some(evil.to_owned()), ..Person::default() }),
            sentence: evil.to_owned(),
            next_steps: vec![evil.to_owned()],
            entries: vec![entry],
            next: evil.to_owned(),
            devices: vec![offender(evil, 5)],
            directories: vec![
                DirectoryReport {
                    upstream: evil.to_owned(),
                    standby: false,
                    account: None,
                    error: Some(evil.to_owned()),
                },
                DirectoryReport {
                    standby: false,
                    upstream: "dc1".to_owned(),
                    account: Some(AccountReport {
                        locked: true,
                        locked_until: Some(evil.to_owned()),
                        password_changed: Some(evil.to_owned()),
                        entry_changed: Some(evil.to_owned()),
                        failures: 1,
                        throttled_from: Some(1),
                        ..AccountReport::default()
                    }),
                    error: None,
                },
            ],
            truncated: true,
            nodes: vec![NodeExplanation {
                node: evil.to_owned(),
                known_good: false,
                in_flight: true,
                entries: vec![NodeEntry { entry: usize::MAX, remaining_seconds: 2, failures: 3, hits: 4 }],
            }],
            answered: vec![evil.to_owned()],
            missing: vec![evil.to_owned()],
            ..Explanation::default()
        });
        let offending = offenders(&Offenders {
            lacks_only_typing_errors: false,
            counted_since: None,
            offenders: vec![Offender { nodes: vec![evil.to_owned()], ..offender(evil, 5) }],
            missing: vec![evil.to_owned()],
            answered: vec![evil.to_owned()],
            truncated: true,
        });
        let upstream = UpstreamReport {
            name: evil.to_owned(),
            endpoints: Vec::new(),
            address: evil.to_owned(),
            up: false,
            idle: 0,
            busy: 0,
            shared: 0,
            shared_sessions: 0,
            last_error: Some(evil.to_owned()),
        };
        let report = StatusReport {
            soft_lockout_limits: Vec::new(),
            notes: Vec::new(),
            lockout: None,
            warnings: Vec::new(),
            version: evil.to_owned(),
            config_hash: evil.to_owned(),
            config_error: Some(evil.to_owned()),
            config_error_since: Some(evil.to_owned()),
            uptime_seconds: 0,
            ready: true,
            draining: false,
            mode: Default::default(),
            state_file: None,
            cache: CacheReport { entries: 5, capacity: 10, names: 1, account_records: None },
            listeners: Vec::new(),
            upstreams: vec![upstream],
            relays: vec![RelayReport {
                name: evil.to_owned(),
                targets: vec![RelayTargetReport {
                    name: evil.to_owned(),
                    address: evil.to_owned(),
                    up: true,
                    active: 0,
                    last_error: Some(evil.to_owned()),
                }],
            }],
            binds: Default::default(),
            cluster: Some(ClusterReport {
                missing: Vec::new(),
                name: evil.to_owned(),
                node: evil.to_owned(),
                joined: true,
                members: vec![MemberReport {
                    unlisted: false,
                    different_key: false,
                    removed: false,
                    comparison: None,
                    lockout: None,
                    name: evil.to_owned(),
                    state: MemberState::Unknown,
                    standing: MemberStanding::Joining,
                    entries: 1,
                    mode: Default::default(),
                }],
            }),
        };
        let flushed = flush(&FlushReport {
            acknowledged: vec![evil.to_owned()],
            unreachable: vec![evil.to_owned()],
            unsaved: vec![crate::api::Unsaved { member: evil.to_owned(), reason: evil.to_owned() }],
            ..Default::default()
        });
        assert!(status(&report).contains(", 1 name (10.0 %)\n"));
        for text in [explained, offending, status(&report), flushed] {
            assert!(!text.chars().any(|character| character.is_control() && character != '\n'), "{text:?}");
            assert!(!text.contains("\ny"), "{text:?}");
        }
    }
}
