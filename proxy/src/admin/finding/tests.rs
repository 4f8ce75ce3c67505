use std::time::Duration;

use super::*;
use crate::admin::api::{AccountReport, Finding, HeldBack, Offender};

const HOUR: u64 = 3600;

/// A device that was first seen five minutes ago, and last a minute ago.
fn device(suppressed: u64, forwarded: u64, passwords: u32) -> Offender {
    Offender {
        source: "10.20.4.17".to_owned(),
        suppressed,
        forwarded,
        passwords,
        first_seen_seconds_ago: 300,
        last_seen_seconds_ago: 60,
        ..Offender::default()
    }
}

fn from(source: &str, device: Offender) -> Offender {
    Offender { source: source.to_owned(), ..device }
}

/// `remembered` has the number of failures of each wrong password.
fn failed(devices: &[Offender], remembered: &[u32]) -> Failures {
    Failures {
        devices: devices.to_vec(),
        remembered: remembered
            .iter()
            .map(|&failures| WrongPassword { name: None, age_seconds: 200, failures })
            .collect(),
        last_login: None,
        record: Record::Exact(Duration::from_secs(2 * HOUR)),
    }
}

fn account(change: impl FnOnce(&mut AccountReport)) -> Account {
    let mut account = AccountReport { max_failures: Some(3), ..AccountReport::default() };
    change(&mut account);
    Account::of(account)
}

/// Locked by three failures between ten and two minutes ago.
fn lock(account: &mut AccountReport) {
    (account.locked, account.failures) = (true, 3);
    (account.failures_within_seconds, account.last_failure_seconds_ago) = (Some(600), Some(120));
}

fn sentence(account: &Account, failed: &Failures) -> String {
    let diagnosis = Diagnosis::of(account, failed);
    assert!(!diagnosis.next_steps("Alice").is_empty());
    diagnosis.sentence("Alice")
}

#[test]
fn the_sentence_about_an_open_account_names_its_failures() {
    const NOTHING: &str = "Alice can log in. Nothing is wrong here.";
    const OLD: &str = "Alice can log in. One device still sends an old password.";
    const GUESSES: &str = "Somebody tries different passwords for Alice. The account is not locked.";
    let once = |source| from(source, device(0, 1, 1));
    for (why, failed, expected) in [
        ("nothing", failed(&[], &[]), NOTHING),
        ("a typing error", failed(&[device(0, 1, 1)], &[1]), NOTHING),
        ("two typing errors", failed(&[device(0, 2, 2)], &[1, 1]), NOTHING),
        ("one in a full table", failed(&[Offender { overcount: 2, ..device(2, 1, 1) }], &[1]), NOTHING),
        ("long ago", failed(&[Offender { last_seen_seconds_ago: 48 * HOUR, ..device(900, 1, 1) }], &[]), NOTHING),
        ("again and again", failed(&[device(920, 1, 1)], &[1]), OLD),
        ("under two names", failed(&[device(5, 1, 1), device(5, 1, 1)], &[1, 1]), OLD),
        ("many passwords", failed(&[device(2, 3, 5)], &[1, 1, 1]), GUESSES),
        ("from many sources", failed(&["a", "b", "c"].map(once), &[1, 1, 1]), GUESSES),
    ] {
        assert_eq!(sentence(&account(|_| {}), &failed), expected, "{why}");
    }
}

#[test]
fn each_device_has_its_step() {
    let failed = failed(&["a", "b", "c"].map(|source| from(source, device(5, 1, 1))), &[1, 1, 1]);
    let open = account(|_| {});
    assert_eq!(sentence(&open, &failed), "Alice can log in. 3 devices still send an old password.");
    let steps = Diagnosis::of(&open, &failed).next_steps("Alice");
    assert_eq!(steps[2], "Find device 3. It comes from c.");
    assert!(steps[3].starts_with("Enter the new password on each device"), "{steps:?}");
}

#[test]
fn the_cause_of_a_lock() {
    const GUESSES: &str = ", by different passwords.";
    const OLD: &str = ", by a device with an old password.";
    const TOO_FEW: &str = ". The failures known here are too few to have caused that.";
    let with = |record| Failures { record, ..failed(&[], &[]) };
    let lately = || with(Record::Exact(Duration::from_secs(180)));
    let yesterday = Offender { first_seen_seconds_ago: 9 * HOUR, last_seen_seconds_ago: HOUR, ..device(0, 5, 5) };
    for (why, failed, expected) in [
        ("guesses", failed(&[device(0, 3, 3)], &[1, 1, 1]), GUESSES),
        ("only the cache knows them", failed(&[], &[1, 1, 1]), GUESSES),
        ("they were flushed", failed(&[device(0, 3, 3)], &[]), GUESSES),
        ("an old password", failed(&[device(90, 3, 1)], &[3]), OLD),
        ("in shadow mode", failed(&[device(0, 3, 1)], &[1]), OLD),
        ("its device is forgotten", failed(&[], &[3]), OLD),
        ("an old password that was stopped", failed(&[device(900, 1, 1)], &[1]), TOO_FEW),
        ("a typing error, then the right password", failed(&[device(0, 6, 2)], &[1]), TOO_FEW),
        ("nothing", failed(&[], &[]), ". No failure passed here."),
        ("earlier failures", failed(&[yesterday], &[]), ". No failure passed here."),
        (
            "the owner tries afterwards",
            failed(&[Offender { first_seen_seconds_ago: 90, ..device(0, 5, 1) }], &[]),
            ". No failure passed here before the lock.",
        ),
        ("a restart", lately(), ". The cause is not known: bindproxy has a full record of only the last 3 minutes."),
        (
            "a login since the restart",
            Failures { last_login: Some(Duration::from_secs(170)), ..lately() },
            ". No failure passed here.",
        ),
        (
            "a silent member",
            with(Record::Untold(vec!["corp-2".to_owned()])),
            ". The cause is not known: the record of corp-2 is missing.",
        ),
        (
            "SASL",
            with(Record::Nameless),
            ". The cause is not known: SASL logins have failed here, and bindproxy does not see their names.",
        ),
    ] {
        let expected = format!("Alice is locked out until an administrator unlocks the account{expected}");
        assert_eq!(sentence(&account(lock), &failed), expected, "{why}");
    }
}

#[test]
fn every_obstacle_has_its_sentence() {
    let for_a_while = account(|account| {
        lock(account);
        (account.locked_until, account.locked_for_seconds) = (Some("2026-12-22T14:31:00Z".to_owned()), Some(1375));
    });
    for (account, finding, expected) in [
        (for_a_while, Finding::LockedElsewhere, "Alice is locked out for 23 minutes, until 2026-12-22 14:31 UTC."),
        (account(|it| it.must_change_password = true), Finding::MustChangePassword, "Alice must change the password."),
        (account(|it| it.password_expired = true), Finding::MustChangePassword, "The password of Alice has expired."),
        (account(|it| it.account_expired = true), Finding::AccountExpired, "The account of Alice has expired."),
        (account(|it| it.disabled = true), Finding::Disabled, "The account of Alice is disabled."),
        (account(|it| it.not_now = true), Finding::NotNow, "The directory does not let Alice in at this time."),
        (account(|it| it.held_back = Some(HeldBack::Unproven)), Finding::HeldBack, "Alice cannot log in for now"),
        (account(|it| it.held_back = Some(HeldBack::Repeated)), Finding::HeldBack, "Alice may need two tries"),
        (Account::Down, Finding::DirectoryDown, "The directory is down."),
        (Account::Missing, Finding::NoAccount, "No account has the name Alice."),
    ] {
        let failed = failed(&[], &[]);
        assert_eq!(Diagnosis::of(&account, &failed).finding(), finding);
        assert!(sentence(&account, &failed).starts_with(expected), "{}", sentence(&account, &failed));
    }
}

#[test]
fn unknown_is_never_taken_for_open() {
    let open = AccountReport::default;
    for account in [
        Account::Hidden,
        Account::Read { reports: Vec::new(), unread: Vec::new() },
        Account::Read { reports: vec![open()], unread: vec!["dc2".to_owned()] },
        Account::Read { reports: vec![open(), AccountReport { disabled: true, ..open() }], unread: Vec::new() },
        account(|it| it.unsure = Some("the account requires a smart card".to_owned())),
    ] {
        for failed in [failed(&[], &[]), failed(&[device(9, 1, 1)], &[1]), failed(&[device(0, 5, 5)], &[1; 5])] {
            let diagnosis = Diagnosis::of(&account, &failed);
            let said = format!("{} {:?}", diagnosis.sentence("Alice"), diagnosis.next_steps("Alice"));
            let claims = ["can log in", "not locked", "Nothing has to be unlocked"];
            assert!(claims.iter().all(|claim| !said.contains(claim)), "{said}");
            assert_ne!(diagnosis.can_log_in(), Some(true));
        }
    }
}
