//! Mistakes that people and templates leave in a file, and the advice that they get.

use bindproxy::config::{self, Overrides};

use super::folder::Folder;

const BASE: &str = "listeners: [{name: a, address: \"127.0.0.1:3389\"}]\nupstreams: [{name: b, host: localhost}]\n";

#[test]
fn an_empty_section_gets_a_warning_unless_it_disables_a_section_of_an_earlier_file() {
    let folder = Folder::new();
    for (section, field) in [("softLockout", "reserve: 2"), ("spraying", "names: 20"), ("directory", "checkSeconds: 2")]
    {
        let warnings = folder.load(&format!("{BASE}{section}:\n  # {field}\n")).unwrap().warnings;
        let expected = format!(
            "{section}: it is disabled, because it has no value; use `{section}: {{}}` to enable it, or remove the line"
        );
        assert_eq!(warnings.iter().map(ToString::to_string).collect::<Vec<_>>(), [expected]);
    }
    assert_eq!(folder.load(&format!("{BASE}cache:\n  # ttlSeconds: 60\n")).unwrap().warnings, []);

    folder.write("first.yaml", format!("{BASE}spraying: {{}}\n"));
    folder.write("second.yaml", "spraying:\n");
    let files = ["first.yaml", "second.yaml"].map(|name| folder.path().join(name));
    let loaded = config::load_with(&files, &Overrides::default()).unwrap();
    assert_eq!((loaded.config.spraying, loaded.warnings), (None, Vec::new()));
}

#[test]
fn a_security_option_left_empty_or_soft_lockout_in_shadow_mode_gets_a_warning() {
    for (text, expected) in [
        (format!("{BASE}cache:\n  mode:\n"), "cache.mode: it has no value"),
        (BASE.replace("name: a,", "name: a, cacheMode: ,"), "listeners[0].cacheMode: it has no value"),
        (format!("{BASE}admin:\n  tokenFile:\n"), "admin.tokenFile: it has no value"),
        (BASE.replace("name: a,", "name: a, requireTLS: ,"), "listeners[0].requireTLS: it has no value"),
        (BASE.replace("name: b,", "name: b, tls: ,"), "upstreams[0].tls: it has no value"),
        (format!("{BASE}cache: {{mode: Shadow}}\ndirectory: {{}}\nsoftLockout: {{}}"), "softLockout: it is disabled"),
        (
            BASE.replace("name: a,", "name: a, cacheMode: Shadow,") + "spraying: {mode: Refuse}",
            "spraying.mode: it is disabled",
        ),
    ] {
        let warnings = Folder::new().load(&text).unwrap().warnings;
        assert!(warnings.iter().any(|warning| warning.to_string().starts_with(expected)), "{text}: {warnings:?}");
    }
}

#[test]
fn the_advice_for_a_mistake_suggests_the_intended_setting() {
    for (written, advice) in [
        ("directory: {}\nsoftLockout: {enabled: true}", "use `softLockout: {}`"),
        ("spraying: {enabled: false}", "remove the entire `spraying` section to disable it"),
        ("spraying: {mode: Off}", "remove the entire `spraying` section to disable it"),
        ("spraying: off", "remove the field"),
        ("softLockout: off", "remove the field"),
        (
            "directory: {}\nsoftLockout: {enabled: no, reserve: 3}",
            "remove the entire `softLockout` section to disable it",
        ),
        (
            "sources: [{cidr: 10.0.0.0/8, name: a, enabled: false}]",
            "remove the entire `sources[0]` section to disable it",
        ),
        ("upstreamPolicy: {healthCheck: off}", "use `healthCheck: {enabled: false}`"),
        ("upstreamPolicy: {minConnections: 5}", "remove it, or use one of"),
        ("cache: {minTTLSeconds: 5}", "remove it, or use one of"),
        ("limits: {idleTimeoutMilliseconds: 500}", "use `idleTimeoutSeconds`, with the value in seconds"),
        ("cache: {answerDelaySeconds: 2}", "with the value in milliseconds"),
        ("cache:\n  ttlSeconds=600", "use `ttlSeconds: ` in place of `ttlSeconds=`"),
        ("cache: {enabled: false}", "set `mode` to one of"),
        ("upstreamPolicy: {enabled: false}", "move it to `upstreamPolicy.healthCheck.enabled`"),
        ("cache: {reserve: 2}", "if you mean `softLockout.reserve`, move it there; otherwise remove it"),
        ("limits: {maxConnections: 20.000}", "use 20000 if the point separates thousands, and otherwise 20"),
        ("limits: {maxConnections: 1.500}", "use 1500 if the point separates thousands, and otherwise a whole number"),
        ("cache: {maxEntries: 1.000.000}", "use 1000000"),
        ("limits: {maxConnections: 20,000}", "remove the comma from the number"),
        ("cache:\n  ttlSeconds:600", "add a space after `ttlSeconds:`"),
        ("cache: {ttlSeconds:600}", "add a space after `ttlSeconds:`"),
        ("cache:\n  ttlSeconds:600\n  mode: Enforce", "add a space after `ttlSeconds:` in line 4"),
        ("cache:\n  mode: Enforce\n  ttlSeconds:600\n\ndrain: {}", "add a space after `ttlSeconds:` in line 5"),
        ("cache:\n  mode: Enforce\n  ttlSeconds:600", "add a space after `ttlSeconds:` in line 5"),
        ("cache: {mode: Enforce,\u{a0}ttlSeconds: 600}", "replace the no-break spaces"),
    ] {
        let problems = Folder::new().problems(&format!("{BASE}{written}\n"));
        assert!(matches!(&problems[..], [problem] if problem.contains(advice)), "{written}: {problems:#?}");
    }
}

#[test]
fn non_breaking_spaces_in_the_layout_and_a_filter_in_a_yaml_block_are_accepted() {
    let plain =
        "listeners:\n  - name: a\n    address: '127.0.0.1:3389'\nupstreams:\n  - name: b\n    host: localhost\n";
    let load = |text: &str| Folder::new().load(text).unwrap().config;
    assert_eq!(load(&plain.replace(' ', "\u{a0}")), load(plain));
    let filter = "directory:\n  people:\n    filter: |\n      (&\n        (objectClass=person)\n        (mail=*))\n";
    assert!(load(&format!("{BASE}{filter}")).directory.is_some());
}
