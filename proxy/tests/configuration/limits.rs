//! Large files are accepted, and a file that exceeds a limit is rejected with an error that states the limit.

use std::fmt::Write as _;

use bindproxy::config;

use super::folder::Folder;
use super::problems::BASE;

/// Returns `count` entries for the `sources` section, each with `more` as its last fields.
fn sources(count: usize, more: &str) -> String {
    (0..count).fold(String::new(), |mut text, number| {
        writeln!(text, "- {{cidr: 10.{}.{}.0/24, {more}}}", number / 256, number % 256).unwrap();
        text
    })
}

#[test]
fn a_thousand_aliases_of_one_anchor_are_accepted() {
    let first = "- &first {cidr: 192.0.2.0/24, name: &name Office, hint: Ask there}\n";
    for more in ["name: *name", "<<: *first"] {
        let config = config::review(&format!("{BASE}sources:\n{first}{}", sources(1_000, more))).unwrap().config;
        assert_eq!(config.sources.iter().filter(|source| source.name == "Office").count(), 1_001);
    }
}

#[test]
fn each_exceeded_limit_is_stated_in_the_error() {
    let items = "- 1\n".repeat(20_000);
    let fields = (0..=1_000).map(|number| format!("f{number}: 1\n")).collect::<Vec<_>>().concat();
    let rules = "{code: 49, action: Cache},".repeat(10_001);
    for (text, limit) in [
        (format!("? {}\n:\n{items}", "k".repeat(100_000)), "is longer than 200 bytes"),
        (fields, "has more than 1000 fields"),
        (format!("a: {}{}", "[".repeat(65), "]".repeat(65)), "more than 64 levels"),
        (format!("a: &a {}\nb: [{}]", "x".repeat(100_000), "*a,".repeat(10_000)), "more than 67108864 bytes"),
        (format!("{BASE}cache: {{verdicts: {{rules: [{rules}]}}}}"), "use at most 10000"),
        ("#".repeat((4 << 20) + 1), "reduce it to at most 4194304 bytes"),
    ] {
        let told = config::review(&text).unwrap_err().to_string();
        assert!(told.contains(limit) && told.len() < 300, "{limit}: {told:.400}");
    }
}

#[test]
fn showing_the_configuration_names_the_file_of_origin_for_each_of_a_thousand_list_entries() {
    let folder = Folder::new();
    folder.write("c.yaml", format!("{BASE}sources:\n{}", sources(1_000, "name: Office")));
    let mut shown = Vec::new();
    let loaded = config::load(&folder.path().join("c.yaml")).unwrap();
    config::show(&loaded.config, &loaded.layers, &loaded.overrides, &mut shown).unwrap();
    let shown = String::from_utf8(shown).unwrap();
    assert_eq!(shown.lines().filter(|line| line.contains("Office") && line.ends_with("c.yaml")).count(), 1_000);
}
