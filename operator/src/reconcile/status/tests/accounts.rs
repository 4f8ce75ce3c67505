//! Tests of the conditions that summarize what the pods report about accounts.

use bindproxy_status::UnprotectedReason;

use super::*;

const SAFE: Safety = Safety::Safe { failures: 1, max_failures: 5, old_passwords: 4 };

/// Three pods that read the accounts of dc1 and dc2.
fn reading_accounts() -> Case {
    let mut case = Case::settled().with(|case| case.spec.directory = Some(directory()));
    for pod in 0..3 {
        for upstream in 0..2 {
            case = case.with_pod(pod, reports(upstream, Some(AccessReason::Readable), None, SAFE));
        }
    }
    case
}

fn reports(
    upstream: usize,
    reason: Option<AccessReason>,
    message: Option<&str>,
    lockout: Safety,
) -> impl FnOnce(&mut PodObservation) {
    let accounts = reason.map(|reason| Access { reason, message: message.map(str::to_owned) });
    move |pod| {
        edit_answer(pod, |answer| {
            answer.upstreams[upstream].accounts = accounts;
            answer.upstreams[upstream].lockout = Some(lockout);
        });
    }
}

#[test]
fn the_worst_pod_report_determines_each_account_condition_and_the_message_names_its_server() {
    check("all is well", &reading_accounts(), "AccountStateReadable=True/Readable LockoutSafe=True/Safe");
    assert_eq!(
        message(&reading_accounts(), ConditionType::LockoutSafe),
        "dc1: an old password causes 1 failure and the lockout threshold is 5, so an account tolerates up to 4 old \
         passwords"
    );
    use AccessReason::{CredentialsRefused, Failed, NoRights, NotTracked};
    for (reason, lockout, expected) in [
        (Some(NotTracked), Safety::NoLockout, "AccountStateReadable=True/NotTracked LockoutSafe=True/Safe"),
        (
            Some(NoRights),
            Safety::PolicyUnreadable,
            "AccountStateReadable=False/NoRights LockoutSafe=Unknown/PolicyUnreadable",
        ),
        (
            Some(CredentialsRefused),
            Safety::ThresholdTooLow { failures: Some(3), max_failures: 3 },
            "AccountStateReadable=False/CredentialsRefused LockoutSafe=False/ThresholdTooLow",
        ),
        (Some(Failed), SAFE, "AccountStateReadable=False/Failed LockoutSafe=True/Safe"),
        (None, SAFE, "AccountStateReadable=Unknown/Pending LockoutSafe=True/Safe"),
    ] {
        let case = reading_accounts().with_pod(1, reports(1, reason, Some("so"), lockout));
        check(&format!("{reason:?}"), &case, expected);
        check("no influence", &case, "Ready=True/Ready");
        let shown = message(&case, ConditionType::AccountStateReadable);
        assert!(shown.starts_with("dc2 in corp-1: "), "{shown}");
    }
    let fewer = Safety::Safe { failures: 3, max_failures: 5, old_passwords: 1 };
    let case = reading_accounts().with_pod(2, reports(0, Some(AccessReason::Readable), None, fewer));
    assert_eq!(
        message(&case, ConditionType::LockoutSafe),
        "dc1 in corp-2: an old password causes 3 failures and the lockout threshold is 5, so an account tolerates up \
         to 1 old password"
    );
}

#[test]
fn the_lockout_safe_condition_is_unknown_with_other_domains_or_a_down_server_unless_a_risk_is_known() {
    let unprotected = |gap| Safety::Unprotected { gap };
    let report = |upstream, lockout| reports(upstream, Some(AccessReason::Readable), None, lockout);
    for (lockout, expected) in [
        (unprotected(UnprotectedReason::OtherDomains), "LockoutSafe=Unknown/Unprotected"),
        (Safety::Down, "LockoutSafe=Unknown/PolicyUnreadable"),
    ] {
        let case = reading_accounts().with_pod(0, report(0, lockout));
        check("alone", &case, expected);
        let case = case.with_pod(0, report(1, unprotected(UnprotectedReason::HiddenCounter)));
        check("beside a risk", &case, "LockoutSafe=False/Unprotected");
    }
}

#[test]
fn condition_messages_name_the_credentials_secret_instead_of_configuration_file_fields() {
    let shown = |text: &str, anonymous: bool| {
        let case = (0..3).fold(reading_accounts(), |case, pod| {
            case.with_pod(pod, reports(0, Some(AccessReason::NoRights), Some(text), SAFE))
        });
        let case = case.with(|case| {
            if anonymous {
                case.spec.directory.as_mut().unwrap().credentials_secret_ref = None;
            }
        });
        message(&case, ConditionType::AccountStateReadable)
    };
    assert_eq!(
        shown(
            "the directory refuses directory.bindDN with result 49; correct the contents of directory.passwordFile",
            false
        ),
        "dc1: the directory refuses the username in Secret reader with result 49; correct the Secret"
    );
    assert_eq!(
        shown("add dn.exact=\"READER\" read", false),
        "dc1: add dn.exact=\"READER\" read; replace READER with the username in Secret reader"
    );
    assert_eq!(
        shown("write directory.bindDN and directory.passwordFile", true),
        "dc1: write spec.directory.credentialsSecretRef"
    );
}

#[test]
fn the_account_state_and_lockout_conditions_are_unknown_until_a_pod_reports_on_accounts() {
    let silent = reading_accounts().with_pod(0, silent).with_pod(1, silent).with_pod(2, silent);
    check("silent", &silent, "AccountStateReadable=Unknown/NotAnswered LockoutSafe=Unknown/NotAnswered");
    check("none", &Case::new(), "AccountStateReadable=Unknown/NoPods LockoutSafe=Unknown/NoPods");
    let new = Case::settled().with(|case| case.spec.directory = Some(directory()));
    check("just configured", &new, "AccountStateReadable=Unknown/Pending LockoutSafe=Unknown/NotAsked");
}
