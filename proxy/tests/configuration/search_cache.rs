//! `searchCache`.

use super::folder::Folder;

const BASE: &str = "listeners: [{name: a, address: \"127.0.0.1:3389\"}]\nupstreams: [{name: b, host: localhost}]\n";

fn findings(text: &str) -> String {
    match Folder::new().load(&format!("{BASE}{text}\n")) {
        Ok(loaded) => loaded.warnings.iter().map(|warning| format!("warning: {warning}\n")).collect(),
        Err(problems) => problems.to_string(),
    }
}

#[track_caller]
fn expect(text: &str, start: &str) {
    let found = findings(text);
    assert!(found.starts_with(start) && found.lines().count() == start.lines().count(), "{text}: {found}");
}

fn rule(fields: &str) -> String {
    format!("searchCache: {{rules: [{{name: a, base: dc=org, {fields}}}]}}")
}

#[test]
fn mistakes_in_the_search_cache_section_are_reported() {
    expect(&rule("ttlSeconds: 5"), "");
    expect(&rule("filter: '(&(cn=*)'"), "searchCache.rules[0].filter: cannot be read: expected `)` at character 9;");
    expect(
        &rule("negativeTTLSeconds: 600"),
        "searchCache.rules[0].negativeTTLSeconds: 600 is longer than ttlSeconds (60);",
    );
    expect(&rule("identities: []"), "searchCache.rules[0].identities: a name is missing;");
    expect(&rule("dependsOn: [groups]"), "searchCache.rules[0].dependsOn[0]: ");
    expect(&rule("dependsOn: [dc=com]"), "warning: searchCache.rules[0].dependsOn: changing an entry below base");
    expect(&rule("filter: '(userPassword=*)'"), "warning: searchCache.rules[0].filter: never applies");
    expect(
        "searchCache: {maxBytes: 65536, maxAnswerBytes: 65537}",
        "searchCache.maxAnswerBytes: 65537 is over maxBytes",
    );
    expect("searchCache: {rules: [{name: a, base: ''}]}", "searchCache.rules[0].base: ");
}

#[test]
fn without_the_password_policy_control_only_anonymous_searches_may_be_cached() {
    let never = |fields| format!("cache: {{requestPasswordPolicy: Never}}\n{}", rule(fields));
    expect(&never("identities: [Anonymous]"), "");
    for fields in ["", "identities: [Anonymous, cn=mail]"] {
        expect(&never(fields), "searchCache.rules[0].identities: with cache.requestPasswordPolicy Never");
    }
}

#[test]
fn a_rule_after_a_broader_one_is_reported_as_unreachable() {
    for (wide, narrow) in [
        ("base: dc=org", "base: 'ou=a,DC=org'"),
        ("base: dc=org", "base: dc=org, identities: [Anonymous]"),
        ("base: dc=org, filter: '(cn=*)'", "base: dc=org, filter: '(cn=a)'"),
        ("base: dc=org, attributes: [cn, sn]", "base: dc=org, attributes: [CN]"),
    ] {
        let both = |first, second| format!("searchCache: {{rules: [{{name: a, {first}}}, {{name: b, {second}}}]}}");
        expect(
            &both(wide, narrow),
            "warning: searchCache.rules[1]: never reached, rules[0] takes every search that it would;",
        );
        expect(&both(narrow, wide), "");
    }
}

#[test]
fn the_examples_of_the_manual_are_valid() {
    let blocks: Vec<_> = include_str!("../../../docs/search-cache.md").split("```yaml\n").skip(1).collect();
    assert!(blocks.len() >= 5);
    for block in blocks {
        expect(block.split_once("```").unwrap().0, "");
    }
}
