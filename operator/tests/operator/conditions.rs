//! docs/conditions.md explains exactly the reasons that conditions can have.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use bindproxy_operator::reconcile::outcome::ConditionType;
use bindproxy_operator::reconcile::status::reasons;

#[test]
fn every_condition_reason_has_a_row_in_the_manual() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/conditions.md");
    let page = fs::read_to_string(path).unwrap();
    let first_cells = page.lines().filter_map(|line| line.strip_prefix("| ")?.split(" | ").next());
    let explained: BTreeSet<(&str, &str)> = first_cells
        .flat_map(|cell| cell.split('`'))
        .filter_map(|quoted| {
            let (condition, rest) = quoted.split_once('=')?;
            Some((condition, rest.split_once('/')?.1))
        })
        .collect();
    let wanted = ConditionType::ALL
        .into_iter()
        .flat_map(|condition| reasons(condition).into_iter().map(move |reason| (condition.as_str(), reason)));
    let wanted: BTreeSet<_> = wanted.collect();
    assert_eq!(explained, wanted, "a row of docs/conditions.md begins with each `TYPE=STATUS/REASON`");
}
