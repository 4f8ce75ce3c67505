//! The page shows the warnings of `status`.

use bindproxy_tests::wait::{self, PATIENCE};

use crate::Fixture;
use crate::visitor::Visitor;

#[test]
fn a_full_table_of_names_is_shown_with_its_fix() {
    let fixture = Fixture::open("warned");
    let visitor = Visitor::signed_in(&fixture, "viewer-warned");
    let is_warned = || visitor.ask("/status", &[], &[]).1.contains("raise cache.maxEntries");
    assert!(!is_warned());
    let proxy = &fixture.proxy;
    proxy.write_text(&(std::fs::read_to_string(proxy.file()).unwrap() + "cache: {maxEntries: 1}\n"));
    proxy.reload();
    wait::until_true("the warning", PATIENCE, is_warned);
}
