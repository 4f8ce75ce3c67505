//! docs/troubleshooting.md explains exactly the reasons that conditions can have.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use bindproxy_operator::reconcile::outcome::{ConditionType, RefusalReason};
use bindproxy_operator::reconcile::status::{
    account_state_readable, available, config_applied, lockout_safe, peers_connected, progressing, ready,
    relays_healthy, upstreams_healthy,
};

#[test]
fn every_reason_has_its_heading() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/troubleshooting.md");
    let page = fs::read_to_string(path).unwrap();
    let headings: BTreeSet<(&str, &str)> = page
        .lines()
        .filter_map(|line| {
            let (condition, rest) = line.strip_prefix("### ")?.split_once('=')?;
            let (_, reason) = rest.split_once('/')?;
            Some((condition, reason.trim()))
        })
        .collect();
    let reasons = [
        (ConditionType::Ready, ready::Reason::ALL.map(ready::Reason::as_str).to_vec()),
        (ConditionType::Accepted, vec!["Accepted"]),
        (ConditionType::Accepted, RefusalReason::ALL.map(RefusalReason::as_str).to_vec()),
        (ConditionType::Available, available::Reason::ALL.map(available::Reason::as_str).to_vec()),
        (ConditionType::Progressing, progressing::Reason::ALL.map(progressing::Reason::as_str).to_vec()),
        (ConditionType::ConfigApplied, config_applied::Reason::ALL.map(config_applied::Reason::as_str).to_vec()),
        (
            ConditionType::UpstreamsHealthy,
            upstreams_healthy::Reason::ALL.map(upstreams_healthy::Reason::as_str).to_vec(),
        ),
        (ConditionType::PeersConnected, peers_connected::Reason::ALL.map(peers_connected::Reason::as_str).to_vec()),
        (ConditionType::RelaysHealthy, relays_healthy::Reason::ALL.map(relays_healthy::Reason::as_str).to_vec()),
        (
            ConditionType::AccountStateReadable,
            account_state_readable::Reason::ALL.map(account_state_readable::Reason::as_str).to_vec(),
        ),
        (ConditionType::LockoutSafe, lockout_safe::Reason::ALL.map(lockout_safe::Reason::as_str).to_vec()),
    ];
    let wanted =
        reasons.iter().flat_map(|(condition, reasons)| reasons.iter().map(|reason| (condition.as_str(), *reason)));
    let wanted: BTreeSet<_> = wanted.collect();
    assert_eq!(headings, wanted, "docs/troubleshooting.md has a heading `### TYPE=STATUS/REASON` for each reason");
}
