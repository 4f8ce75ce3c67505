use std::time::Duration;

use bindproxy_core::stats::PasswordCounter;
use bindproxy_core::store::Digest;

use super::*;
use crate::api::{
    AccountReport, BlockReport, BlockedSource, DirectoryReport, Finding, Offender, Person, Place, Product, Throttled,
    ThrottledAccount,
};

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

/// Returns `device` with the given numbers of throttled binds and unchecked passwords.
fn throttled(throttled: u64, unchecked_passwords: u32, device: Offender) -> Offender {
    Offender { throttled, unchecked_passwords, ..device }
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
            .map(|&failures| WrongPassword {
                name: None,
                age_seconds: 200,
                last_try_seconds_ago: Some(60),
                bits: PasswordCounter::NONE,
                failures,
                hits: 0,
                is_still_refused: true,
            })
            .collect(),
        last_login: None,
        coverage: Coverage::Exact(Duration::from_secs(2 * HOUR)),
        history: History::default(),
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
    assert!(!diagnosis.next_steps("Alice", &[]).is_empty());
    diagnosis.sentence("Alice")
}

#[test]
fn the_sentence_about_an_unlocked_account_describes_its_failures() {
    const NOTHING: &str = "Alice can log in. Nothing is wrong here.";
    const OLD: &str = "Alice can log in. One device still sends an old password.";
    const GUESSES: &str = "Alice can log in. Someone is trying different passwords.";
    let once = |source| from(source, device(0, 1, 1));
    for (why, failed, expected) in [
        ("nothing", failed(&[], &[]), NOTHING),
        ("a typing error", failed(&[device(0, 1, 1)], &[1]), NOTHING),
        ("two typing errors", failed(&[device(0, 2, 2)], &[1, 1]), NOTHING),
        ("one in a full table", failed(&[Offender { overcount: 2, ..device(2, 1, 1) }], &[1]), NOTHING),
        ("long ago", failed(&[Offender { last_seen_seconds_ago: 48 * HOUR, ..device(900, 1, 1) }], &[]), NOTHING),
        ("again and again", failed(&[device(920, 1, 1)], &[1]), OLD),
        ("under two names", failed(&[device(5, 1, 1), device(5, 1, 1)], &[1, 1]), OLD),
        ("held back after two typing errors", failed(&[throttled(1, 1, device(1, 2, 3))], &[1, 1]), NOTHING),
        ("held back again and again", failed(&[throttled(900, 1, device(900, 0, 1))], &[]), NOTHING),
        (
            "at a locked account",
            failed(&[Offender { locked_or_disabled: 4, ..throttled(0, 1, device(0, 4, 1)) }], &[]),
            NOTHING,
        ),
        ("a phone beside all that", failed(&[throttled(3, 1, device(9, 3, 4))], &[1, 1, 1]), OLD),
        ("many that are held back", failed(&[throttled(4, 4, device(4, 0, 4))], &[]), GUESSES),
        ("many passwords", failed(&[device(2, 3, 5)], &[1, 1, 1]), GUESSES),
        ("from many sources", failed(&["a", "b", "c"].map(once), &[1, 1, 1]), GUESSES),
    ] {
        assert_eq!(sentence(&account(|_| {}), &failed), expected, "{why}");
    }
}

#[test]
fn guessing_is_reported_as_ended_after_a_pause_and_repeated_guesses_are_not_taken_for_devices() {
    let mut failed = failed(&[device(5, 5, 5)], &[1; 5]);
    failed.remembered.iter_mut().for_each(|password| password.hits = 1);
    assert_eq!(sentence(&account(|_| {}), &failed), "Alice can log in. Someone is trying different passwords.");
    failed.remembered.iter_mut().for_each(|password| password.last_try_seconds_ago = Some(17 * 60));
    failed.devices[0].last_seen_seconds_ago = 17 * 60;
    let ended = "Alice can log in. Someone tried different passwords, most recently 17 minutes ago.";
    assert_eq!(sentence(&account(|_| {}), &failed), ended);
}

#[test]
fn each_device_with_an_old_password_gets_its_own_next_step() {
    let failed = failed(&["a", "b", "c"].map(|source| from(source, device(5, 1, 1))), &[1, 1, 1]);
    let open = account(|_| {});
    assert_eq!(sentence(&open, &failed), "Alice can log in. 3 devices still send an old password.");
    let steps = Diagnosis::of(&open, &failed).next_steps("Alice", &[]);
    assert_eq!(steps[2], "Find device 3. It connects from c.");
    assert!(steps[3].starts_with("Enter the new password on each device"), "{steps:?}");
}

/// An address that has sent one password `tries` times.
fn sending(password: u8, tries: u64, source: &str, place: Option<&str>) -> Offender {
    let (bits, source_name) = (PasswordCounter::one(&Digest([password; 16])), place.map(str::to_owned));
    Offender { password_bits: bits, wrong_password_bits: bits, source_name, ..from(source, device(tries, 0, 1)) }
}

#[test]
fn devices_are_counted_by_password_and_by_named_source() {
    let (mail, vpn) = (Some("Mail"), Some("VPN"));
    for (devices, expected) in [
        ([(1, None), (1, None)], "Find the device. It connects from 2 addresses: a, b."),
        ([(1, mail), (1, mail)], "Find the device. It connects through Mail, from 2 addresses: a, b."),
        ([(1, mail), (2, mail)], "Find 2 devices. They connect through Mail, from 2 addresses: a, b."),
        ([(1, mail), (1, vpn)], "Find device 1. It connects through Mail (a)."),
        ([(1, None), (2, None)], "Find device 1. It connects from a."),
    ] {
        let devices = [(0, "a"), (1, "b")].map(|(at, source)| sending(devices[at].0, 3, source, devices[at].1));
        assert_eq!(Diagnosis::of(&account(|_| {}), &failed(&devices, &[])).next_steps("Alice", &[])[0], expected);
    }
}

#[test]
fn one_password_tried_from_five_pods_is_diagnosed_as_old_but_many_passwords_as_guessing() {
    let finding = |pods: u8, tries, remembered: &[u32]| {
        let devices: Vec<_> = (0..pods).map(|pod| sending(1, tries, &pod.to_string(), None)).collect();
        Diagnosis::of(&account(|_| {}), &failed(&devices, remembered)).finding()
    };
    assert_eq!([finding(4, 1, &[1]), finding(5, 1, &[1])], [Finding::NothingWrong, Finding::OldPassword]);
    assert_eq!(finding(12, 2, &[1; 6]), Finding::Guesses);
}

#[test]
fn a_cached_password_counts_as_an_old_password_while_it_is_still_being_sent() {
    let finding = |last_try_seconds_ago| {
        let mut failed = failed(&[], &[1]);
        failed.remembered[0] =
            WrongPassword { age_seconds: 900 * HOUR, last_try_seconds_ago, hits: 4, ..failed.remembered[0] };
        Diagnosis::of(&account(|_| {}), &failed).finding()
    };
    assert_eq!([Some(HOUR), None].map(finding), [Finding::OldPassword; 2]);
    assert_eq!(finding(Some(25 * HOUR)), Finding::NothingWrong);
}

#[test]
fn if_repeated_passwords_may_be_unrecorded_the_diagnosis_says_that_the_record_is_incomplete() {
    assert_eq!(
        Diagnosis::of(&account(|_| {}), &failed(&[], &[1])).with_lost_repeats().sentence("Alice"),
        "Alice can log in. No old password is known, but bindproxy has a full record of only the last 2 hours."
    );
}

#[test]
fn the_diagnosis_says_if_the_proxys_record_of_devices_does_not_reach_back_to_a_failure() {
    let young = Failures { coverage: Coverage::Exact(Duration::from_secs(180)), ..failed(&[], &[1]) };
    let gap = "bindproxy has a full record of only the last 3 minutes.";
    assert_eq!(sentence(&account(|_| {}), &young), format!("Alice can log in. No old password is known, but {gap}"));
    assert!(sentence(&account(lock), &young).ends_with(&format!("The cause is not known: {gap}")));
}

#[test]
fn no_unlock_is_advised_for_a_disabled_or_expired_account() {
    use bindproxy_core::stats::obstacles::Obstacle;
    let failed = failed(&[Offender { locked_or_disabled: 1, ..device(0, 1, 1) }], &[]);
    for obstacle in [Obstacle::Disabled, Obstacle::AccountExpired, Obstacle::PasswordExpired] {
        let diagnosis =
            Diagnosis::of(&Account::NotConfigured, &failed).after_answer(obstacle, Duration::from_secs(120));
        assert!(diagnosis.sentence("Alice").starts_with("The directory rejected Alice 2 minutes ago, because the "));
        let steps = diagnosis.next_steps("Alice", &[]).concat();
        assert!(!steps.contains("unlock") && !steps.contains("try again"), "{steps}");
    }
}

#[test]
fn the_sentence_about_a_lockout_names_its_cause() {
    const GUESSES: &str = ", by different passwords.";
    const OLD: &str = ", by a device with an old password.";
    const TOO_FEW: &str = ". The directory counts 3 failures, and bindproxy knows of 1. The failures that \
                           bindproxy saw are too few to have caused the lockout.";
    const BOTH: &str = ". The directory counts 3 failures, and bindproxy knows of 1. The causes are a device with an \
                        old password and failures that bypassed bindproxy.";
    let with = |coverage| Failures { coverage, ..failed(&[], &[]) };
    let lately = || with(Coverage::Exact(Duration::from_secs(180)));
    let yesterday = Offender { first_seen_seconds_ago: 9 * HOUR, last_seen_seconds_ago: HOUR, ..device(0, 5, 5) };
    for (why, failed, expected) in [
        ("guesses", failed(&[device(0, 3, 3)], &[1, 1, 1]), GUESSES),
        ("only the cache knows them", failed(&[], &[1, 1, 1]), GUESSES),
        ("they were flushed", failed(&[device(0, 3, 3)], &[]), GUESSES),
        ("a burst was flushed", failed(&[Offender { first_seen_seconds_ago: 120, ..device(0, 3, 3) }], &[]), GUESSES),
        ("an old password", failed(&[device(90, 3, 1)], &[3]), OLD),
        ("in shadow mode", failed(&[device(0, 3, 1)], &[1]), OLD),
        ("its device is forgotten", failed(&[], &[3]), OLD),
        ("a typo", failed(&[device(0, 1, 1)], &[1]), TOO_FEW),
        ("an old password that was stopped", failed(&[device(900, 1, 1)], &[1]), BOTH),
        ("one that is retried at the lock", failed(&[Offender { uncounted: 7, ..device(0, 8, 1) }], &[]), BOTH),
        (
            "a typing error, then the right password",
            failed(&[Offender { locked_or_disabled: 5, ..device(0, 6, 2) }], &[1]),
            ". The failures that bindproxy saw are too few to have caused the lockout.",
        ),
        (
            "logins at the moment of the lock",
            Failures {
                history: History { refused_at_lock: Some(Duration::from_secs(120)), ..History::default() },
                ..failed(&[Offender { locked_or_disabled: 5, unchecked_passwords: 1, ..device(0, 5, 1) }], &[])
            },
            ". Logins through bindproxy failed just as the account was locked, and may or may not be the cause.",
        ),
        ("nothing", failed(&[], &[]), ". No failed login came through bindproxy."),
        ("earlier failures", failed(&[yesterday], &[]), ". No failed login came through bindproxy."),
        (
            "the owner tries afterwards",
            failed(&[Offender { first_seen_seconds_ago: 90, ..device(0, 5, 1) }], &[]),
            ". No failed login came through bindproxy before the lockout.",
        ),
        ("a restart", lately(), ". The cause is not known: bindproxy has a full record of only the last 3 minutes."),
        (
            "a login since the restart",
            Failures {
                history: History { last_success: Some(Duration::from_secs(170)), ..History::default() },
                ..lately()
            },
            ". No failed login came through bindproxy.",
        ),
        (
            "a silent member",
            with(Coverage::Untold(vec!["corp-2".to_owned()])),
            ". The cause is not known: the data from corp-2 is missing.",
        ),
        (
            "SASL",
            with(Coverage::Nameless),
            ". The cause is not known: SASL logins have failed, and bindproxy cannot see their account names.",
        ),
    ] {
        let knows_none = expected.starts_with(". No failed login") || expected.starts_with(". The cause");
        let numbers = if knows_none { ". The directory counts 3 failures, and bindproxy knows of none" } else { "" };
        let expected = format!("Alice is locked out until an administrator unlocks the account{numbers}{expected}");
        assert_eq!(sentence(&account(lock), &failed), expected, "{why}");
        let steps = Diagnosis::of(&account(lock), &failed).next_steps("Alice", &[]);
        assert!(steps.last().unwrap().to_lowercase().contains("unlock the account"), "{why}: {steps:?}");
    }
}

#[test]
fn one_help_desk_step_ends_with_the_unlock_command_whatever_caused_the_lockout() {
    const COMMAND: &str = "Unlock-ADAccount -Identity 'CN=Alice'";
    let name = |report: &mut AccountReport| {
        report.server.product = Some(Product::ActiveDirectory);
        report.dn = Some("CN=Alice".to_owned());
    };
    let locked = account(|report| {
        lock(report);
        name(report);
    });
    for (failed, finding) in [
        (failed(&[device(20, 3, 1)], &[3]), Finding::LockedByOldPassword),
        (failed(&[device(0, 3, 3)], &[1, 1, 1]), Finding::LockedByGuesses),
        (failed(&[], &[]), Finding::LockedElsewhere),
    ] {
        let diagnosis = Diagnosis::of(&locked, &failed);
        assert_eq!(diagnosis.finding(), finding);
        assert_eq!(diagnosis.unlock_command().as_deref(), Some(COMMAND));
        let steps = diagnosis.next_steps("Alice", &[]);
        assert_eq!(steps.iter().filter(|step| step.ends_with(COMMAND)).count(), 1, "{steps:?}");
    }
    assert_eq!(Diagnosis::of(&account(name), &failed(&[], &[])).unlock_command(), None);
}

#[test]
fn every_login_obstacle_is_described_by_its_own_sentence() {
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
        (
            account(|it| it.not_now = true),
            Finding::NotNow,
            "The directory does not allow Alice to log in at this time.",
        ),
        (account(|it| it.throttled = Some(Throttled::Unproven)), Finding::Throttled, "Alice cannot log in for now"),
        (account(|it| it.throttled = Some(Throttled::Repeated)), Finding::Throttled, "Alice may need two attempts"),
        (Account::Down, Finding::DirectoryDown, "The directory is down."),
        (Account::Missing, Finding::NoAccount, "No account has the name Alice."),
    ] {
        let failed = failed(&[], &[]);
        assert_eq!(Diagnosis::of(&account, &failed).finding(), finding);
        assert!(sentence(&account, &failed).starts_with(expected), "{}", sentence(&account, &failed));
    }
}

/// A block of these sources, or of all sources if the list is empty.
fn block(sources: &[&str]) -> BlockReport {
    let blocked = |source: &&str| BlockedSource {
        source: (*source).to_owned(),
        source_name: (*source == "10.20.4.17").then(|| "Mail server".to_owned()),
        is_application: false,
        hint: None,
    };
    BlockReport {
        all_sources: sources.is_empty(),
        sources: sources.iter().map(blocked).collect(),
        until: "2026-12-22T14:31:00Z".to_owned(),
        remaining_seconds: 1375,
        ..BlockReport::default()
    }
}

#[test]
fn a_block_names_the_whole_ipv6_network_and_an_application_without_its_address() {
    let mut block = block(&["2001:db8:1:2::5", "10.20.4.17"]);
    block.sources[1].is_application = true;
    let account = Account::of(AccountReport { block: Some(block), ..AccountReport::default() });
    let said = sentence(&account, &failed(&[], &[]));
    assert!(said.starts_with("Alice cannot log in through 2001:db8:1:2::/64 or Mail server for "), "{said}");
    assert!(said.ends_with("Applications at other addresses still work."), "{said}");
}

#[test]
fn the_diagnosis_names_the_blocked_source_first_and_then_says_whether_other_applications_work() {
    const BLOCKED: &str = "Alice cannot log in through Mail server (10.20.4.17) for 23 minutes, until 2026-12-22 14:31 UTC, \
                           because too many different passwords came from there. Applications at other addresses ";
    let login = Some(Duration::from_secs(HOUR));
    for (throttled, unsure, last_login, others) in [
        (None, None, None, "still work."),
        (Some(Throttled::Repeated), None, login, "still work."),
        (Some(Throttled::Repeated), None, None, "still work, but may need two attempts."),
        (Some(Throttled::Unproven), None, login, "work only with the password used for the last login."),
        (
            Some(Throttled::Unproven),
            None,
            None,
            "do not work either: bindproxy throttles every password to prevent a lockout.",
        ),
        (None, Some("why"), login, "are not blocked. It is not known if the directory allows Alice to log in: why."),
    ] {
        let unsure = unsure.map(str::to_owned);
        let account = Account::of(AccountReport {
            throttled,
            unsure,
            block: Some(block(&["10.20.4.17"])),
            ..AccountReport::default()
        });
        let failed = Failures { last_login, ..failed(&[], &[]) };
        assert_eq!(sentence(&account, &failed), format!("{BLOCKED}{others}"));
        let diagnosis = Diagnosis::of(&account, &failed);
        assert_eq!((diagnosis.finding(), diagnosis.can_log_in()), (Finding::Blocked, None));
    }
}

#[test]
fn the_explanation_of_a_blocked_source_never_says_that_the_user_can_log_in() {
    for (block, can_log_in, words) in [
        (block(&[]), Some(false), "Alice cannot log in to any application that uses bindproxy for 23 minutes"),
        (
            block(&["a", "local", "c", "d", "e"]),
            None,
            "Alice cannot log in through a or the unix socket or c or 2 more for",
        ),
    ] {
        // The second server shows a password change that the first one lacks, and both count failures that bypassed the
        // proxy.
        let reports = vec![AccountReport { block: Some(block), ..counting(3) }, counting(3)];
        let account = Account::Read { reports, unread: Vec::new(), standbys: Vec::new() };
        let failed = failed(&[], &[]);
        let diagnosis = Diagnosis::of(&account, &failed);
        let said = format!("{} {:?}", diagnosis.sentence("Alice"), diagnosis.next_steps("Alice", &[]));
        assert!(said.contains(words) && said.contains("counts 3 failures") && !said.contains("can log in"), "{said}");
        assert_eq!(diagnosis.can_log_in(), can_log_in);
    }
}

#[test]
fn a_lockout_is_reported_before_a_blocked_source_with_a_note_that_unlocking_keeps_the_block() {
    let account = account(|account| {
        lock(account);
        account.block = Some(block(&["a"]));
    });
    let failed = failed(&[device(0, 3, 3)], &[1, 1, 1]);
    let diagnosis = Diagnosis::of(&account, &failed);
    assert_eq!((diagnosis.finding(), diagnosis.can_log_in()), (Finding::LockedByGuesses, Some(false)));
    let said = diagnosis.sentence("Alice");
    assert!(
        said.contains("passwords. In addition, after too many guesses, bindproxy blocks every login through a"),
        "{said}"
    );
    let steps = diagnosis.next_steps("Alice", &[]);
    assert_eq!(steps.iter().filter(|step| step.starts_with("Ask Alice")).count(), 1, "{steps:?}");
    assert!(
        steps.last().unwrap().starts_with("Unlocking the account in the directory does not end this block"),
        "{steps:?}"
    );
}

#[test]
fn an_unknown_account_state_is_never_reported_as_not_locked() {
    let open = AccountReport::default;
    for account in [
        Account::Hidden { block: None },
        Account::NotConfigured,
        Account::Nameless,
        Account::Read { reports: Vec::new(), unread: Vec::new(), standbys: Vec::new() },
        Account::Read { reports: vec![open()], unread: vec!["dc2".to_owned()], standbys: Vec::new() },
        Account::Read {
            reports: vec![open(), AccountReport { disabled: true, ..open() }],
            unread: Vec::new(),
            standbys: Vec::new(),
        },
        account(|it| it.unsure = Some("the account requires a smart card".to_owned())),
    ] {
        for failed in [failed(&[], &[]), failed(&[device(9, 1, 1)], &[1]), failed(&[device(0, 5, 5)], &[1; 5])] {
            let diagnosis = Diagnosis::of(&account, &failed);
            let said = format!("{} {:?}", diagnosis.sentence("Alice"), diagnosis.next_steps("Alice", &[]));
            let claims = ["can log in", "not locked", "does not need to be unlocked"];
            assert!(claims.iter().all(|claim| !said.contains(claim)), "{said}");
            assert_ne!(diagnosis.can_log_in(), Some(true));
        }
    }
}

/// An account that is not locked, with the given number of failures between ten and two minutes ago.
fn counting(failures: u32) -> AccountReport {
    let (failures_within_seconds, last_failure_seconds_ago) = (Some(600), Some(120));
    AccountReport { failures, failures_within_seconds, last_failure_seconds_ago, ..AccountReport::default() }
}

/// Returns the directory's and the proxy's failure counts, if the diagnosis says that failures bypassed the proxy.
fn numbers(account: &Account, failed: &Failures) -> Option<(Option<u32>, u64)> {
    Diagnosis::of(account, failed).elsewhere(&[]).map(|it| (it.directory_failures, it.known_failures))
}

fn refused(seconds_ago: &[u64], failed: Failures) -> Failures {
    let refused = seconds_ago.iter().copied().map(Duration::from_secs).collect();
    Failures { history: History { refused, ..failed.history }, ..failed }
}

#[test]
fn only_forwarded_failures_that_the_directory_may_still_count_are_compared_with_its_count() {
    let old_phone = || Offender { first_seen_seconds_ago: 900 * HOUR, ..device(9_000, 5, 1) };
    let silent = Offender { first_seen_seconds_ago: HOUR, last_seen_seconds_ago: 700, ..device(0, 5, 5) };
    for (why, failed, known) in [
        ("nothing", failed(&[], &[]), Some(0)),
        ("two short", failed(&[device(0, 2, 2)], &[1, 1]), Some(2)),
        ("one short", failed(&[device(0, 3, 3)], &[1, 1, 1]), None),
        ("flushed", failed(&[device(0, 4, 1)], &[]), None),
        ("only the cache is left", failed(&[], &[4]), None),
        ("only the history is left", refused(&[130, 140, 150], failed(&[], &[])), None),
        ("before the counter began", refused(&[700], failed(&[silent], &[])), Some(0)),
        ("a phone that is stopped here", refused(&[HOUR], failed(&[old_phone()], &[])), Some(0)),
        ("a phone that got through again", refused(&[130], failed(&[old_phone()], &[])), None),
    ] {
        assert_eq!(numbers(&Account::of(counting(4)), &failed), known.map(|known| (Some(4), known)), "{why}");
    }
}

#[test]
fn a_phone_that_retries_after_a_lockout_in_shadow_mode_is_not_reported_as_bypassing_the_proxy() {
    let phone = Offender { first_seen_seconds_ago: 9 * HOUR, ..device(0, 40, 1) };
    let mut failed = refused(&[8 * HOUR], failed(&[phone], &[]));
    assert_eq!(numbers(&account(lock), &failed), Some((Some(3), 0)));
    failed.devices[0].is_in_shadow = true;
    assert_eq!(numbers(&account(lock), &failed), None);
}

#[test]
fn no_failures_are_blamed_on_other_systems_if_a_device_kept_failing_during_the_lockout() {
    let phone = Offender { first_seen_seconds_ago: 9 * HOUR, ..device(0, 40, 1) };
    assert_eq!(numbers(&account(lock), &refused(&[60], failed(&[phone], &[]))), None);
}

#[test]
fn the_highest_failure_count_is_used_and_a_login_resets_it_only_with_a_single_server() {
    let servers = |counters: &[u32], unread: &[&str]| Account::Read {
        reports: counters.iter().copied().map(counting).collect(),
        unread: unread.iter().copied().map(str::to_owned).collect(),
        standbys: Vec::new(),
    };
    let mut failed = refused(&[400, 500], failed(&[], &[]));
    failed.history.last_success = Some(Duration::from_secs(300));
    assert_eq!(numbers(&servers(&[3], &[]), &failed), Some((Some(3), 0)));
    assert_eq!(numbers(&servers(&[2, 3, 1], &[]), &failed), None);
    assert_eq!(numbers(&servers(&[0, 4], &[]), &failed), Some((Some(4), 2)));
    assert!(sentence(&servers(&[4], &["dc2"]), &failed).ends_with("at least 4 failures, and bindproxy knows of 2."));
    failed.history.last_success = Some(Duration::from_secs(60));
    assert_eq!(numbers(&servers(&[3], &[]), &failed), None, "the login has not reached this counter");
}

#[test]
fn without_the_pdc_emulator_the_failure_count_is_only_a_lower_bound() {
    let told = |roles: &[Option<bool>]| {
        let report = |role: &Option<bool>| {
            let mut report = counting(3);
            report.server.is_pdc_emulator = *role;
            report
        };
        sentence(
            &Account::Read { reports: roles.iter().map(report).collect(), unread: Vec::new(), standbys: Vec::new() },
            &failed(&[], &[]),
        )
    };
    let complete = "Alice can log in, but the directory counts 3 failures, and bindproxy knows of none.";
    assert_eq!([told(&[None]), told(&[Some(false), Some(true)])], [complete; 2]);
    assert_eq!(
        told(&[Some(false), Some(false)]),
        "Alice can log in, but the directory counts at least 3 failures, and bindproxy knows of none. The PDC \
         emulator was not read, so failures on other domain controllers are not included."
    );
}

#[test]
fn the_cause_of_a_lockout_is_determined_from_the_highest_failure_count() {
    let reports = [1, 5].map(|failures| AccountReport { locked: true, ..counting(failures) }).to_vec();
    let (account, typo) =
        (Account::Read { reports, unread: Vec::new(), standbys: Vec::new() }, failed(&[device(0, 1, 1)], &[1]));
    assert_eq!(Diagnosis::of(&account, &typo).finding(), Finding::LockedElsewhere);
    assert_eq!(numbers(&account, &typo), Some((Some(5), 1)));
}

#[test]
fn the_advice_names_the_directory_log_if_no_other_systems_are_configured_or_the_account_is_locked() {
    let places = [Place { name: "Wi-Fi".to_owned(), hint: None }];
    let steps = |locked, places: &[Place]| {
        let mut report = AccountReport { locked, ..counting(3) };
        report.server.product = Some(Product::ActiveDirectory);
        Diagnosis::of(&Account::of(report), &failed(&[], &[])).next_steps("Alice", places)
    };
    let [log] = &steps(false, &[])[..] else { panic!("one step") };
    assert!(["4740", "PDC emulator", "4771", "4776"].iter().all(|words| log.contains(words)), "{log}");
    assert_eq!(steps(false, &places), ["Check Wi-Fi."]);
    let unlock = "Unlock the account in the directory. If the failures continue, it will be locked again.";
    assert_eq!(steps(true, &places), ["Check Wi-Fi.", log, unlock]);
}

#[test]
fn the_steps_for_a_temporary_lockout_offer_waiting_until_it_ends() {
    let account = account(|account| {
        lock(account);
        account.locked_until = Some("2026-12-22T14:31:00Z".to_owned());
    });
    let steps = Diagnosis::of(&account, &failed(&[], &[])).next_steps("Alice", &[]);
    assert!(steps[1].starts_with("Unlock the account in the directory, or wait until the lockout ends."), "{steps:?}");
}

#[test]
fn only_the_sources_whose_failures_caused_a_lockout_are_flagged_as_its_cause() {
    let earlier = |device| Offender { first_seen_seconds_ago: 9 * HOUR, ..device };
    let right_phone = || from("right", Offender { locked_or_disabled: 9, unchecked_passwords: 1, ..device(0, 9, 1) });
    let old_phone = || from("old", earlier(device(900, 1, 1)));
    let late = || from("late", Offender { first_seen_seconds_ago: 90, ..device(0, 5, 1) });
    let attacker = |source, guesses: u32| from(source, device(0, guesses.into(), guesses));
    for (why, failed, expected) in [
        ("elsewhere", failed(&[right_phone(), late()], &[]), &[][..]),
        ("elsewhere, beside an old password", failed(&[old_phone()], &[]), &[]),
        ("too few", failed(&[attacker("typo", 1)], &[1]), &[]),
        ("guesses", failed(&[right_phone(), old_phone(), late(), attacker("vpn", 3)], &[1; 3]), &["vpn"]),
        ("from two sources", failed(&[attacker("vpn", 2), attacker("wiki", 1)], &[1; 3]), &["vpn", "wiki"]),
        ("for a long time", failed(&[old_phone(), earlier(attacker("vpn", 30))], &[1; 3]), &["vpn"]),
        (
            "an old password",
            failed(&[from("old", device(9, 2, 1)), attacker("typo", 1), right_phone()], &[2, 1]),
            &["old"],
        ),
    ] {
        let devices = Diagnosis::of(&account(lock), &failed).devices();
        let marked: Vec<&str> = devices.iter().filter(|it| it.caused_lock).map(|it| it.source.as_str()).collect();
        assert_eq!((&marked[..], devices.len()), (expected, failed.devices.len()), "{why}");
        assert!(Diagnosis::of(&account(|_| {}), &failed).devices().iter().all(|it| !it.caused_lock), "{why}");
    }
}

#[test]
fn the_diagnosis_says_why_the_directory_was_not_asked_instead_of_blaming_the_directory() {
    for (account, reason) in [(Account::NotConfigured, "`directory` is not set"), (Account::Nameless, "the full name")]
    {
        for failed in [failed(&[], &[]), failed(&[device(9, 1, 1)], &[1]), failed(&[device(0, 5, 5)], &[1; 5])] {
            let said = sentence(&account, &failed);
            assert!(said.contains(reason) && !said.contains("does not say"), "{said}");
        }
    }
}

#[test]
fn up_to_six_often_repeated_passwords_are_attributed_to_devices_and_more_to_guessing() {
    let finding = |passwords, hits: &[u64]| {
        let mut failed = failed(&[device(900, 1, passwords)], &vec![1; hits.len()]);
        failed.remembered.iter_mut().zip(hits).for_each(|(password, hits)| password.hits = *hits);
        Diagnosis::of(&account(|_| {}), &failed).finding()
    };
    assert_eq!([finding(3, &[4; 3]), finding(6, &[4; 6]), finding(5, &[4, 4, 4, 0, 0])], [Finding::OldPassword; 3]);
    assert_eq!([finding(7, &[4; 7]), finding(5, &[900, 4, 3, 3, 3]), finding(6, &[4; 3])], [Finding::Guesses; 3]);
}

#[test]
fn without_account_state_tracking_a_flush_is_advised_while_the_cache_rejects_a_password() {
    let mut failed = failed(&[device(0, 1, 1)], &[1]);
    let advises_flush = |failed: &Failures| {
        Diagnosis::of(&Account::NotConfigured, failed).next_steps("Alice", &[]).last().unwrap().contains("flush")
    };
    assert!(advises_flush(&failed));
    failed.last_login = Some(Duration::from_secs(100));
    assert!(!advises_flush(&failed), "she has logged in since");
    assert!(Diagnosis::of(&Account::NotConfigured, &failed).note().unwrap().contains("flush"));
    failed.last_login = Some(Duration::from_secs(300));
    assert!(advises_flush(&failed), "she may have tried her next password too early");
    failed.remembered[0].is_still_refused = false;
    assert!(!advises_flush(&failed));
}

#[test]
fn the_state_of_a_standby_is_only_a_remark() {
    let (failed, open) = (failed(&[], &[]), AccountReport::default);
    let with_standby = |in_use, account| Account::Read {
        reports: vec![in_use],
        unread: Vec::new(),
        standbys: vec![DirectoryReport { upstream: "dc2".to_owned(), standby: true, account, error: None }],
    };
    let locked = || AccountReport { locked: true, ..counting(1) };
    for (standby, remark) in [(Some(locked()), "shows the account as locked"), (None, "did not return the account")] {
        let account = with_standby(open(), standby);
        let expected =
            format!("Alice can log in. Nothing is wrong here. The server dc2, which is not in use, {remark}.");
        assert_eq!(sentence(&account, &failed), expected);
        assert_eq!(Diagnosis::of(&account, &failed).can_log_in(), Some(true));
    }
    let said = sentence(&with_standby(locked(), Some(locked())), &failed);
    assert!(said.starts_with("Alice is locked out") && !said.contains("dc2"), "{said}");
}

#[test]
fn during_a_bypass_the_diagnosis_names_the_bypass_and_the_block_that_returns() {
    let (account, failed) = (account(|_| {}), failed(&[Offender { is_in_shadow: true, ..device(0, 2, 1) }], &[]));
    assert_eq!(
        Diagnosis::of(&account, &failed).during_bypass(Some(block(&["a"]))).sentence("Alice"),
        "Alice can log in. One device still sends an old password. The bypass forwards it, and 3 more failures lock \
         the account. After too many guesses, logins through a were blocked. The block returns if the bypass ends \
         before 2026-12-22 14:31 UTC."
    );
}

#[test]
fn a_password_is_not_said_to_be_still_sent_until_it_has_failed_again_after_a_flush() {
    let cleared = || Offender { is_cleared: true, ..device(2, 1, 1) };
    for account in [account(|_| {}), Account::NotConfigured] {
        let said = sentence(&account, &failed(&[cleared()], &[]));
        assert!(
            said.ends_with(". A password failed repeatedly, but not since the cached failures were cleared."),
            "{said}"
        );
    }
    let said = sentence(&account(|_| {}), &failed(&[cleared(), from("phone", device(9, 2, 1))], &[]));
    assert!(said.contains("still send"), "{said}");
}

#[test]
fn a_block_names_the_source_with_the_most_guesses() {
    let mut block = block(&["a", "b", "c", "2001:db8::1"]);
    let guessed = [("a", 3), ("b", 5), ("c", 3), ("2001:db8::1", 3), ("2001:db8::2", 3)];
    block.put_busiest_first(&guessed.map(|(source, passwords)| from(source, device(9, 0, passwords))));
    assert_eq!(block.place(), "through 2001:db8::/64 or b or a or 1 more");
}

#[test]
fn the_headline_of_a_long_sentence_is_its_first_clause() {
    let headline = |account: Account| Diagnosis::of(&account, &failed(&[], &[])).headline("John Q. Public");
    assert_eq!(headline(account(|_| {})), None);
    assert_eq!(
        headline(account(|it| it.throttled = Some(Throttled::Repeated))).unwrap(),
        "John Q. Public may need two attempts"
    );
    assert_eq!(
        headline(account(lock)).unwrap(),
        "John Q. Public is locked out until an administrator unlocks the account"
    );
}

#[test]
fn a_throttled_account_is_listed_with_the_sentence_of_its_diagnosis() {
    let alice = Person { login: "Alice".to_owned(), ..Person::default() };
    let throttling = |passwords| AccountReport { throttled: Some(passwords), ..AccountReport::default() };
    for last_login in [None, Some(Duration::from_secs(HOUR))] {
        let listed = ThrottledAccount::of(&alice, &throttling(Throttled::Unproven), last_login).unwrap();
        let failed = Failures { last_login, ..failed(&[], &[]) };
        assert_eq!(listed.sentence, sentence(&Account::of(throttling(Throttled::Unproven)), &failed));
        assert_eq!(listed.known_good_works, last_login.is_some());
        assert_eq!(ThrottledAccount::of(&alice, &throttling(Throttled::Repeated), last_login), None);
    }
}
