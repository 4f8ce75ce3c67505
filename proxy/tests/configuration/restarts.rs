//! Checks that every field is classified as either reloadable or needing a restart.

use std::collections::BTreeSet;

/// Returns the name of the field that this line of the configuration reference describes. The line has the field's type
/// and notes, and is in a list of links or below a heading.
fn field_name(line: &str) -> Option<&str> {
    let (name, rest) = line.trim_start_matches("- [").strip_prefix('`')?.split_once('`')?;
    rest.starts_with([':', ']']).then_some(name)
}

/// Returns the fields of a reference page whose description lacks the text `mark`.
fn unmarked(page: &str, mark: &str) -> Vec<String> {
    let mut section = "";
    let mut fields = Vec::new();
    for line in page.lines().take_while(|line| *line != "## status") {
        if let Some(heading) = line.strip_prefix("## ") {
            section = heading;
        } else if let Some(name) = field_name(line)
            && !line.contains(mark)
        {
            fields.push(format!("{section}: {name}"));
        }
    }
    fields
}

#[test]
fn every_configuration_field_is_listed_either_as_needing_a_restart_or_as_reloadable() {
    let mut fields = BTreeSet::from_iter(unmarked(&bindproxy::config::reference_text(), "*Needs a restart"));
    fields.extend(unmarked(include_str!("../../../docs/reference.md"), "*Replaces the pods"));
    let mut listed = BTreeSet::new();
    for (section, names) in include_str!("reloaded.txt").lines().filter_map(|line| line.split_once(": ")) {
        listed.extend(names.split(' ').map(|name| format!("{section}: {name}")));
    }
    let undecided: Vec<_> = fields.symmetric_difference(&listed).collect();
    assert!(
        undecided.is_empty(),
        "list each of these in exactly one place: reloaded.txt beside this test, or else \
         proxy/config/src/restart_only.rs or operator/src/crd/replacement.rs: {undecided:?}"
    );
    assert!(!fields.contains("listeners[]: cacheMode") && fields.contains("cache: mode"));
}
