//! Adds the names and hints of the configuration's `applications`, `sources` and `elsewhere` to an answer.

use bindproxy_core::account::people::login_of;
use bindproxy_help_desk::api::{BlockReport, Offender, Person, Place};

use crate::config::{self, Source};
use crate::worker::applications::Applications;
use crate::worker::settings::Settings;

/// Fills in the name of a device's address, unless it comes through an application, and the hint for finding the device.
pub(super) fn describe(device: &mut Offender, applications: &Applications, sources: &[Source]) {
    let hint = if let Some(name) = device.application() {
        applications.hint(name)
    } else {
        let Some(source) = Source::of_address(sources, &device.source) else { return };
        device.source_name = Some(source.name.clone());
        source.hint.as_deref()
    };
    device.hint = hint.map(|hint| with_login(hint, device.person.as_ref(), &device.name));
}

/// Fills in the names of the blocked addresses, and the hints for finding the attacker behind each source.
pub(super) fn describe_block(block: &mut BlockReport, settings: &Settings, person: Option<&Person>, bind_name: &str) {
    for blocked in &mut block.sources {
        let hint = if blocked.is_application {
            blocked.source_name.as_deref().and_then(|name| settings.applications.hint(name))
        } else {
            let Some(source) = Source::of_address(&settings.config.sources, &blocked.source) else { continue };
            blocked.source_name = Some(source.name.clone());
            source.hint.as_deref()
        };
        blocked.hint = hint.map(|hint| with_login(hint, person, bind_name));
    }
}

/// Returns the places that check passwords without the proxy, with their hints for one account.
pub(super) fn places(elsewhere: &[config::Place], person: Option<&Person>, bind_name: &str) -> Vec<Place> {
    let place = |config::Place { name, hint }: &config::Place| Place {
        name: name.clone(),
        hint: hint.as_deref().map(|hint| with_login(hint, person, bind_name)),
    };
    elsewhere.iter().map(place).collect()
}

/// Replaces `{login}`, unless the login is unsafe in a shell.
fn with_login(hint: &str, person: Option<&Person>, bind_name: &str) -> String {
    let login = person.map_or_else(|| login_of(bind_name), |person| person.login.as_str().into());
    // The login may come from a bind name, which any client can choose, and the help desk pastes the hint into a shell.
    // `uid=a';reboot;'` would run a command there, a leading `-` would make an option, and a leading `@` or `.` a file
    // name. For such a login, `{login}` stays in the hint.
    let is_harmless = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-' | '@');
    let is_word = login.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_');
    if is_word && login.chars().all(is_harmless) { hint.replace("{login}", &login) } else { hint.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_is_named_after_the_longest_matching_prefix_and_its_hint_is_safe_to_paste() {
        let source = |cidr: &str, name: &str| Source {
            cidr: cidr.to_owned(),
            name: name.to_owned(),
            hint: Some("grep '{login}.*rip=' dovecot.log".to_owned()),
        };
        let sources =
            [source("10.20.4.17/32", "Mail server"), source("10.0.0.0/8", "Site"), source("2001:db8::/32", "VPN")];
        let hint = |login: &str| Some(format!("grep '{login}.*rip=' dovecot.log"));
        for (address, name, expected) in [
            ("10.20.4.17", "uid=alice,dc=corp", (Some("Mail server"), hint("alice"))),
            ("10.20.4.18", "uid=a';reboot;',dc=corp", (Some("Site"), hint("{login}"))),
            ("10.20.4.18", "uid=-fx,dc=corp", (Some("Site"), hint("{login}"))),
            ("10.20.4.18", "uid=..,dc=corp", (Some("Site"), hint("{login}"))),
            ("2001:db8::7", "CORP\\alice", (Some("VPN"), hint("alice"))),
            ("192.0.2.1", "uid=alice", (None, None)),
            ("local", "uid=alice", (None, None)),
        ] {
            let mut device = Offender { name: name.to_owned(), source: address.to_owned(), ..Offender::default() };
            describe(&mut device, &Applications::default(), &sources);
            assert_eq!((device.source_name.as_deref(), device.hint), expected, "{address} {name}");
        }
    }

    #[test]
    fn the_hint_for_a_system_that_bypasses_the_proxy_is_safe_to_paste_into_a_shell() {
        let elsewhere = [config::Place { name: "Wi-Fi".to_owned(), hint: Some("grep {login} radius.log".to_owned()) }];
        for (login, expected) in [("a.moreau", "a.moreau"), ("a b", "{login}"), ("$(id)", "{login}"), ("-f", "{login}")]
        {
            let person = Person { login: login.to_owned(), ..Person::default() };
            let hint = places(&elsewhere, Some(&person), "uid=other").remove(0).hint;
            assert_eq!(hint, Some(format!("grep {expected} radius.log")));
        }
    }
}
