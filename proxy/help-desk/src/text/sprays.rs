//! Formats the answer of `sprays`.

use std::collections::HashSet;

use bindproxy_core::account::people::login_of;
use bindproxy_terminal::safe;

use super::layout::{age, facts, table, without};
use crate::api::{SourceKey, SprayReport, SprayedPassword};

const COLUMNS: [&str; 7] = ["MEMBER", "PASSWORD", ">NAMES", ">REFUSED HERE", "COMES FROM", ">FIRST SEEN", ">LAST SEEN"];

pub fn sprays(report: &SprayReport) -> String {
    let SprayReport { mode, sprayed: _, passwords, hits, truncated, answered: _, missing } = report;
    if mode.is_none() {
        return "Password spraying detection is disabled: add `spraying: {}` to the configuration.\n".to_owned();
    }
    let (mut text, heading) = if passwords.is_empty() {
        ("No password is being sprayed.\n".to_owned(), "These accounts had a sprayed password.")
    } else {
        (table(COLUMNS, &passwords.iter().map(row).collect::<Vec<_>>()), "These accounts have one of those passwords.")
    };
    let mut listed = HashSet::new();
    let latest = hits.iter().filter(|hit| {
        let application = if hit.is_application { hit.source_name.as_deref() } else { None };
        listed.insert((&hit.name, SourceKey::new(application, &hit.source)))
    });
    let (logins, origins): (Vec<String>, Vec<String>) = latest
        .map(|hit| {
            let place = safe(hit.source_name.as_ref().unwrap_or(&hit.source));
            (safe(&login_of(&hit.name)), format!("from {place}, {} ago", age(hit.last_seen_seconds_ago)))
        })
        .unzip();
    if !hits.is_empty() {
        text += &format!("\n{heading} Change their passwords, and review their recent activity:\n");
        text += &facts(&logins.iter().map(String::as_str).zip(origins).collect::<Vec<_>>());
    }
    if *truncated {
        text.push_str("There are more.\n");
    }
    text + &without(missing)
}

fn row(password: &SprayedPassword) -> [String; 7] {
    [
        safe(&password.node),
        format!("#{}", password.number),
        format!("~{}", password.names),
        password.refused.to_string(),
        safe(password.source_name.as_ref().unwrap_or(&password.source)),
        age(password.first_seen_seconds_ago),
        age(password.last_seen_seconds_ago),
    ]
}

#[cfg(test)]
mod tests {
    use bindproxy_config::SprayingMode;

    use super::*;
    use crate::api::SprayHit;

    #[test]
    fn a_login_with_a_sprayed_password_at_several_members_is_listed_once_and_its_name_is_escaped() {
        let source_name = Some("Mail server".to_owned());
        let password = SprayedPassword {
            node: "corp-0".to_owned(),
            number: 1,
            names: 290,
            refused: 284,
            source: "10.20.4.17".to_owned(),
            source_name: source_name.clone(),
            first_seen_seconds_ago: 720,
            last_seen_seconds_ago: 5,
            ..SprayedPassword::default()
        };
        let hit = |name: &str, last_seen_seconds_ago| SprayHit {
            name: name.to_owned(),
            source_name: source_name.clone(),
            last_seen_seconds_ago,
            ..SprayHit::default()
        };
        let hits = vec![hit("uid=alice,dc=corp", 9), hit("uid=alice,dc=corp", 30), hit("\u{1b}[2J", 40)];
        let mode = Some(SprayingMode::Refuse);
        let text = sprays(&SprayReport { mode, passwords: vec![password], hits, ..SprayReport::default() });
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[1], "corp-0  #1         ~290           284  Mail server      12m00s         5s");
        assert!(lines[4].starts_with("alice ") && lines[4].ends_with(" from Mail server, 9s ago"), "{text}");
        assert!(lines.len() == 6 && !text.contains('\u{1b}'), "{text}");
    }
}
