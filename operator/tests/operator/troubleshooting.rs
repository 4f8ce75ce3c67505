//! docs/troubleshooting.md explains exactly the reasons that conditions can have.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use bindproxy_operator::reconcile::outcome::ConditionType;
use bindproxy_operator::reconcile::status::reasons;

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
    let wanted = ConditionType::ALL
        .into_iter()
        .flat_map(|condition| reasons(condition).into_iter().map(move |reason| (condition.as_str(), reason)));
    let wanted: BTreeSet<_> = wanted.collect();
    assert_eq!(headings, wanted, "docs/troubleshooting.md has a heading `### TYPE=STATUS/REASON` for each reason");
}
