//! Pages with sample data. The pictures in the documentation are made from `target/status-page/`.

use std::path::Path;
use std::time::Duration;

use bindproxy_help_desk::api::{
    AccountReport, ClusterReport, DayReport, DirectoryReport, Elsewhere, ExplainedEntry, Explanation, LockedAccount,
    LockedAccounts, MemberReport, MemberStanding, Offender, Offenders, People, Person, Place, Report, StatusReport,
    Throttled, Unresolved, UpstreamReport,
};
use bindproxy_help_desk::finding::{Account, Coverage, Diagnosis, Failures, History};
use bindproxy_status::{MemberState, PodStatus, Safety, UpstreamHealth, UpstreamReason};

use super::frame::{Frame, Logins};
use super::overview::Overview;
use crate::status_page::cookie::Role;
use crate::status_page::visitor::Visitor;

const MINUTE: u64 = 60;
const DAY: u64 = 86_400;
const NOW: Duration = Duration::from_secs(1_797_516_501);

fn person(login: &str, name: &str) -> Person {
    let mail = format!("{}@corp.example", name.to_lowercase().replace(' ', "."));
    let dn = format!("uid={login},ou=people,dc=corp,dc=example");
    Person { login: login.to_owned(), display_name: Some(name.to_owned()), mail: Some(mail), dn }
}

fn device(person: Person, source: &str, place: &str, refused: u64, since: u64, last: u64) -> Offender {
    Offender {
        name: person.dn.clone(),
        short_hash: format!("~{}", person.login),
        hint: (place == "Mail server").then(|| format!("grep '{}.*rip=' /var/log/dovecot.log", person.login)),
        person: Some(person),
        source: source.to_owned(),
        source_name: Some(place.to_owned()),
        suppressed: refused,
        forwarded: 1,
        passwords: 1,
        first_seen_seconds_ago: since,
        last_seen_seconds_ago: last,
        ..Offender::default()
    }
}

fn account(locked_for_seconds: Option<u64>) -> AccountReport {
    AccountReport {
        locked: locked_for_seconds.is_some(),
        locked_until: locked_for_seconds.map(|_| "2026-12-17T14:31:00Z".to_owned()),
        locked_for_seconds,
        password_changed: Some("2026-12-14T09:12:00Z".to_owned()),
        failures: 1,
        max_failures: Some(5),
        failures_within_seconds: Some(10 * MINUTE),
        ..AccountReport::default()
    }
}

fn failures(devices: &[Offender]) -> Failures {
    let coverage = Coverage::Exact(Duration::from_secs(7 * DAY));
    Failures {
        devices: devices.to_vec(),
        remembered: Vec::new(),
        last_login: None,
        coverage,
        history: History::default(),
    }
}

fn explanation(person: Person, account: AccountReport, devices: Vec<Offender>) -> Explanation {
    let name = person.name().to_owned();
    let (known, failures) = (Account::of(account.clone()), failures(&devices));
    let diagnosis = Diagnosis::of(&known, &failures);
    let entry = ExplainedEntry {
        short_hash: None,
        age_seconds: 3 * DAY,
        remaining_seconds: DAY,
        failures: 1,
        hits: 921,
        last_try_seconds_ago: None,
        password_bits: Default::default(),
        result_code: 49,
        diagnostic: String::new(),
        would_answer: true,
        uncertain: false,
    };
    Explanation {
        name: person.login.clone(),
        finding: diagnosis.finding(),
        can_log_in: diagnosis.can_log_in(),
        sentence: diagnosis.sentence(&name),
        headline: diagnosis.headline(&name),
        next_steps: diagnosis.next_steps(&name, &[]),
        unlock_command: diagnosis.unlock_command(),
        person: Some(person),
        short_hash: "~1a2b3c4d".to_owned(),
        entries: vec![entry],
        next: "the cache rejects 1 incorrect password; every other password is forwarded to the directory".to_owned(),
        devices: diagnosis.devices(),
        directories: vec![DirectoryReport {
            upstream: "dc1".to_owned(),
            standby: false,
            account: Some(account),
            error: None,
        }],
        ..Explanation::default()
    }
}

fn status(name: &str) -> StatusReport {
    let upstream = |name: &str, up, last_error: Option<&str>| UpstreamReport {
        name: name.to_owned(),
        endpoints: Vec::new(),
        address: format!("{name}.corp.example:636"),
        up,
        idle: 1,
        busy: 0,
        shared: 0,
        shared_sessions: 0,
        last_error: last_error.map(str::to_owned),
    };
    let member = |name: &str| MemberReport {
        unlisted: false,
        different_key: false,
        removed: false,
        comparison: None,
        lockout: None,
        name: name.to_owned(),
        state: MemberState::Alive,
        standing: MemberStanding::Joined,
        entries: 40,
        mode: Default::default(),
    };
    StatusReport {
        soft_lockout_limits: Vec::new(),
        warnings: Vec::new(),
        notes: Vec::new(),
        lockout: None,
        version: "0.1.0".to_owned(),
        config_hash: "abc".to_owned(),
        config_error: None,
        config_error_since: None,
        uptime_seconds: 7 * DAY,
        ready: true,
        draining: false,
        mode: Default::default(),
        state_file: None,
        cache: Default::default(),
        listeners: Vec::new(),
        upstreams: vec![upstream("dc1", true, None), upstream("dc2", false, Some("the certificate has expired"))],
        relays: Vec::new(),
        binds: bindproxy_help_desk::api::BindCounts { lockout_attempts_prevented: 12_480, ..Default::default() },
        cluster: Some(ClusterReport {
            missing: Vec::new(),
            name: name.to_owned(),
            node: "corp-0".to_owned(),
            joined: true,
            members: vec![member("corp-1"), member("corp-2")],
        }),
    }
}

fn pod() -> PodStatus {
    PodStatus {
        version: "0.1.0".to_owned(),
        config_schema: None,
        config_hash: "abc".to_owned(),
        config_error: None,
        config_error_since: None,
        ready: true,
        draining: false,
        kept_unready: false,
        state_file: None,
        upstreams: vec![UpstreamHealth {
            name: "dc1".to_owned(),
            endpoints: Vec::new(),
            up: true,
            pending: false,
            reason: UpstreamReason::Healthy,
            message: None,
            accounts: None,
            lockout: Some(Safety::Safe { failures: 1, max_failures: 5, old_passwords: 4 }),
        }],
        relays: Vec::new(),
        cluster: None,
        certificates: Vec::new(),
    }
}

fn report() -> Report {
    let day = |day: &str, prevented| DayReport {
        day: day.to_owned(),
        refused: 300 * prevented,
        throttled: 0,
        forwarded: 20,
        lockouts_prevented: Some(prevented),
    };
    let prevented = [4, 1, 1, 12, 9, 7, 4];
    let by_day = prevented.iter().zip(11..).map(|(prevented, date)| day(&format!("2026-12-{date}"), *prevented));
    Report { days: 7, total: day("", prevented.iter().sum()), by_day: by_day.collect(), ..Report::default() }
}

/// Renders a page for the visitor Jonas Weber, and saves it in a file.
fn shown(file: &str, name: &str, explained: Option<Result<Explanation, Unresolved>>) -> String {
    shown_beside(person("ppopescu", "Paul Popescu"), person("rsato", "Rin Sato"), file, name, explained)
}

/// Renders a sample page with two other users on it: `paul` is locked out, and `rin` has a device with an old password.
fn shown_beside(
    paul: Person,
    rin: Person,
    file: &str,
    name: &str,
    explained: Option<Result<Explanation, Unresolved>>,
) -> String {
    let guesses =
        Offender { passwords: 5, forwarded: 5, ..device(paul.clone(), "10.20.61.8", "VPN", 0, 9 * MINUTE, 7 * MINUTE) };
    let scan = Person { login: "svc-scan".to_owned(), display_name: None, mail: None, dn: "cn=svc-scan".to_owned() };
    let locked = |person: Person, for_seconds: Option<u64>, devices: Vec<Offender>| {
        let account = AccountReport { locked: true, ..account(for_seconds) };
        let (known, failures) = (Account::of(account.clone()), failures(&devices));
        let diagnosis = Diagnosis::of(&known, &failures);
        let (finding, sentence, cause) = (diagnosis.finding(), diagnosis.sentence(person.name()), diagnosis.cause());
        LockedAccount { person, account, finding, sentence, cause, devices: diagnosis.devices() }
    };
    let devices = [
        (person("bokafor", "Ben Okafor"), "10.20.9.2", "Wi-Fi (RADIUS)", 12_408, 9 * DAY, 2),
        (rin, "10.20.8.40", "Backup", 655, 15 * DAY, 6 * MINUTE),
        (person("tkaya", "Tarik Kaya"), "10.20.4.17", "Mail server", 217, 2 * DAY, 11 * MINUTE),
        (person("clind", "Clara Lind"), "10.20.4.33", "Wiki", 9, 5 * 60 * MINUTE, 60 * MINUTE),
    ];
    let devices = devices
        .map(|(person, source, place, refused, since, last)| device(person, source, place, refused, since, last));
    let overview = Overview {
        name,
        explained,
        receipt: None,
        locked: LockedAccounts {
            accounts: vec![locked(paul, Some(23 * MINUTE), vec![guesses]), locked(scan, None, Vec::new())],
            ..LockedAccounts::default()
        },
        offenders: Offenders { offenders: devices.to_vec(), ..Offenders::default() },
        status: status("mail/corp"),
        pod: pod(),
        spraying: None,
        report: report(),
        now: NOW,
    };
    let visitor = Visitor {
        login: Some("jweber".to_owned()),
        role: Role::Flusher,
        form_token: "token".to_owned(),
        session: Some(crate::spent_tokens::Token { id: 1, ends: 1 }),
    };
    let (title, contents) = overview.page(&visitor);
    let frame = Frame { cluster: Some("mail/corp".to_owned()), logins: Logins::Work, bypass: None, now: 1_797_516_501 };
    let html = frame.around(&title, Some(&visitor), &contents).into_string();
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/status-page");
    std::fs::create_dir_all(&folder).unwrap();
    std::fs::write(folder.join(file), &html).unwrap();
    html
}

#[test]
fn the_overview_says_whether_a_user_can_log_in_and_which_device_sends_an_old_password() {
    let alice = person("amoreau", "Alice Moreau");
    let phone = device(alice.clone(), "10.20.4.17", "Mail server", 921, 3 * DAY + 5 * 60 * MINUTE, 2 * MINUTE);
    let html = shown("alice.html", "alice", Some(Ok(explanation(alice, account(None), vec![phone]))));
    for text in [
        "Alice Moreau can log in. One device still sends an old password.",
        "The password was changed 3 days ago.",
        "<code>grep 'amoreau.*rip=' /var/log/dovecot.log</code>",
        "every 5 minutes",
        "<dt>Rejected by bindproxy</dt><dd>921 times",
        "<th>Access returns</th>",
        "Who else is locked out?",
        "Which other accounts receive old passwords or guesses?",
        "Are logins working?",
        "Are users protected?",
        "An old password causes 1 failure and the lockout threshold is 5, so an account tolerates up to 4 old \
         passwords.",
        "3 of 3",
        "<small>lockouts prevented in 7 days</small>",
        "Lockouts prevented each day: Fri 4, Sat 1, Sun 1, Mon 12, Tue 9, Wed 7, today 4",
    ] {
        assert!(html.contains(text), "{text}");
    }
}

#[test]
fn the_details_distinguish_known_good_known_bad_stale_and_unknown_passwords() {
    for (throttled, known_good, words) in [
        (Throttled::Unproven, true, "unknown and stale passwords are throttled"),
        (Throttled::Repeated, false, "the last attempt is reserved for a new password"),
    ] {
        let account = AccountReport { throttled: Some(throttled), ..account(None) };
        let alice = Explanation { known_good, ..explanation(person("amoreau", "Alice Moreau"), account, Vec::new()) };
        let html = shown("held-back.html", "alice", Some(Ok(alice)));
        assert!(html.contains(words) && html.contains("Incorrect passwords"), "{words}");
        assert_eq!(html.contains("is known-good, unless it has changed since"), known_good);
    }
}

#[test]
fn the_page_shows_a_locked_account_and_a_choice_of_matching_users() {
    let paul = person("ppopescu", "Paul Popescu");
    let guesses =
        Offender { passwords: 5, forwarded: 5, ..device(paul.clone(), "10.20.61.8", "VPN", 0, 9 * MINUTE, 7 * MINUTE) };
    let locked = explanation(paul, account(Some(23 * MINUTE)), vec![guesses]);
    let html = shown("paul.html", "popescu", Some(Ok(locked)));
    assert!(html.contains("Paul Popescu is locked out for 23 minutes") && html.contains("5 different passwords"));
    let people = vec![person("mkeller", "Maria Keller"), person("akeller", "Anton Keller")];
    let several = Unresolved::Several(People { people, truncated: false, suggested: false });
    assert!(shown("keller.html", "keller", Some(Err(several))).contains("2 people match “keller”"));
    assert!(shown("nobody.html", "", None).contains("Who is locked out now?"));
}

#[test]
fn the_unlock_command_is_shown_as_code() {
    let mut locked = account(Some(23 * MINUTE));
    locked.server.product = Some(bindproxy_help_desk::api::Product::ActiveDirectory);
    locked.dn = Some("CN=<b>".to_owned());
    let explained = explanation(person("amoreau", "Alice Moreau"), locked, Vec::new());
    let html = shown("unlock.html", "alice", Some(Ok(explained)));
    assert!(html.contains("in PowerShell: <code>Unlock-ADAccount -Identity 'CN=&lt;b&gt;'</code>"), "{html}");
}

#[test]
fn a_lockout_caused_outside_the_proxy_is_not_blamed_on_sources_that_only_hit_the_locked_account() {
    let alice = person("amoreau", "Alice Moreau");
    let from = |source, place, refused| device(alice.clone(), source, place, refused, 9 * MINUTE, MINUTE);
    let phone =
        Offender { forwarded: 6, locked_or_disabled: 6, unchecked_passwords: 1, ..from("10.20.4.50", "Calendar", 0) };
    let tablet = from("10.20.4.51", "Chat", 40);
    let locked = AccountReport { failures: 5, ..account(Some(23 * MINUTE)) };
    let explained = explanation(alice.clone(), locked.clone(), vec![phone, tablet]);
    let row = LockedAccount { account: locked, devices: explained.devices.clone(), ..LockedAccount::default() };
    let table = super::locked::table(&LockedAccounts { accounts: vec![row], ..LockedAccounts::default() }, "");
    assert!(!table.into_string().contains("From "));

    let html = shown("elsewhere.html", "alice", Some(Ok(explained)));
    let (answer, apart) = html.split_once("not known to have caused the lockout").unwrap();
    assert!(
        answer.contains("Unlock the account") && !answer.contains("Chat") && apart.contains("through Chat"),
        "{html}"
    );
    assert!(!html.contains("Calendar") && html.contains("From VPN"), "{html}");
}

#[test]
fn the_device_list_omits_typos_and_truncates_long_names() {
    let named = |name: &str, refused| Offender {
        person: None,
        ..device(person(name, name), "10.0.0.7", "VPN", refused, 60, 1)
    };
    let in_a_full_table = Offender { overcount: 4, ..named("slipped", 4) };
    let long = Offender { short_hash: "~1a2b3c4d".to_owned(), ..named(&"W".repeat(500), 9) };
    let offenders = Offenders { offenders: vec![named("slipped", 0), in_a_full_table, long], ..Offenders::default() };
    let html = super::devices::people(&offenders, "", None, NOW).into_string();
    assert!(html.contains(">1 name<") && !html.contains("slipped"), "{html}");
    assert!(html.contains("WW…</a>") && !html.contains(&"W".repeat(100)), "{html}");
}

#[test]
fn the_device_list_counts_only_known_accounts_as_people_and_shows_each_login_name_once() {
    let alice = device(Person { display_name: None, ..person("alice", "") }, "10.0.0.7", "VPN", 9, 60, 1);
    let gone = Offender { person: None, ..device(person("gone", ""), "10.0.0.7", "VPN", 9, 60, 1) };
    let offenders = Offenders { offenders: vec![alice, gone], ..Offenders::default() };
    let html = super::devices::people(&offenders, "", None, NOW).into_string();
    assert!(html.contains(">1 person and 1 other name<") && html.matches(">alice<").count() == 1, "{html}");
}

#[test]
fn a_new_proxy_shows_one_prevented_lockout_and_the_period_that_the_count_covers() {
    let mut report = Report { counted_since: Some("2026-12-17T14:07:00Z".to_owned()), ..report() };
    report.total.lockouts_prevented = Some(1);
    let html = super::health::protection(&report, &pod(), NOW).into_string();
    assert!(html.contains("1 <small>lockout prevented"), "{html}");
    assert!(html.contains("The count is complete only for the last minute."), "{html}");
}

#[test]
fn a_name_of_500_characters_is_truncated_wherever_it_is_shown() {
    let name = "Wolfeschlegelsteinhausen_".repeat(20);
    let long = |login: &str| person(&format!("{login}{name}"), &name);
    let devices = ["10.20.4.17", "10.20.4.18"].map(|source| device(long("a"), source, "VPN", 9, 600, 60));
    let explained = explanation(long("a"), account(None), devices.to_vec());
    let html = shown_beside(long("b"), long("c"), "long.html", &name, Some(Ok(explained)));
    let mut texts = html.split('>').filter_map(|part| part.split('<').next());
    assert!(texts.all(|text| !text.to_lowercase().contains(&name[..100].to_lowercase())), "{html}");
}

#[test]
fn untrusted_text_is_escaped_in_html() {
    const EVIL: &str = "<script>\"'&`</script>";
    let evil = || EVIL.to_owned();
    let person = Person { login: evil(), display_name: Some(evil()), mail: Some(evil()), dn: evil() };
    let device = Offender {
        name: evil(),
        hint: Some(evil()),
        nodes: vec![evil()],
        listener: evil(),
        ..device(person.clone(), EVIL, EVIL, 5, 6, 7)
    };
    let mut explained = explanation(person.clone(), account(None), vec![device]);
    explained.entries.iter_mut().for_each(|entry| entry.diagnostic = evil());
    explained.directories.push(DirectoryReport {
        upstream: evil(),
        standby: false,
        account: None,
        error: Some(evil()),
    });
    explained.missing.push(evil());
    explained.next = evil();
    explained.next_steps.push(format!("Check {EVIL}: grep {EVIL}"));
    let places = vec![Place { name: evil(), hint: Some(format!("grep {EVIL}")) }];
    explained.elsewhere = Some(Elsewhere { places, incomplete: Some(evil()), ..Elsewhere::default() });
    let html = shown("evil.html", EVIL, Some(Ok(explained)));
    assert!(html.matches("&lt;script&gt;&quot;").count() > 10 && html.contains("<code>grep &lt;script"));
    assert!(!html.contains("<script") && !html.contains("\"'&"));
    let several = Unresolved::Several(People { people: vec![person], truncated: true, suggested: false });
    assert!(!shown("evil.html", EVIL, Some(Err(several))).contains("<script"));
}

#[test]
fn every_overview_has_one_main_heading_and_it_is_short() {
    let throttled = AccountReport { throttled: Some(Throttled::Repeated), ..account(None) };
    let alice = explanation(person("amoreau", "Alice Moreau"), throttled, Vec::new());
    for (html, heading) in [
        (shown("first.html", "", None), ">Who cannot log in?</h1>"),
        (shown("two-attempts.html", "alice", Some(Ok(alice))), ">Alice Moreau may need two attempts.</h1><p>After "),
    ] {
        assert!(html.matches("<h1").count() == 1 && html.contains(heading), "{html}");
    }
}
