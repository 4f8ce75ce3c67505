//! The page shows the warnings of `status`.

use bindproxy_tests::wait::{self, PATIENCE};

use crate::Fixture;
use crate::visitor::Visitor;

#[test]
fn the_page_warns_of_a_full_cache_and_says_to_raise_max_entries() {
    let fixture = Fixture::open("warned");
    let visitor = Visitor::signed_in(&fixture, "viewer-warned");
    let is_warned = || visitor.ask("/status", &[], &[]).1.contains("raise cache.maxEntries");
    assert!(!is_warned());
    let proxy = &fixture.proxy;
    proxy.write_text(&(std::fs::read_to_string(proxy.file()).unwrap() + "cache: {maxEntries: 1}\n"));
    proxy.reload();
    wait::until_true("the warning", PATIENCE, is_warned);
}
