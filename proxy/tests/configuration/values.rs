//! Values as people type them: each mistake is refused with a remedy, and what the remedy suggests is accepted.

use super::folder::Folder;
use super::problems::BASE;

const LISTENER: &str = "listeners: [{name: a, address: \"127.0.0.1:3389\"}]\n";

/// Checks that `wrong` in place of `@@` gives one problem that ends with `told`, and that `right` is accepted.
#[track_caller]
fn assert_remedy_works(folder: &Folder, frame: &str, wrong: &str, told: &str, right: &str) {
    let problems = folder.problems(&frame.replace("@@", wrong));
    assert!(problems.len() == 1 && problems[0].contains(told), "{wrong}: {problems:#?}");
    assert_eq!(folder.problems(&frame.replace("@@", right)), [""; 0], "{right}");
}

/// As [`assert_remedy_works`], for a remedy that has `right` between backticks.
#[track_caller]
fn assert_remedy_can_be_pasted(folder: &Folder, frame: &str, wrong: &str, right: &str) {
    assert_remedy_works(folder, frame, wrong, &format!("use `{right}`"), right);
}

#[test]
fn the_remedy_for_a_backslash_in_double_quotes_is_single_quotes() {
    let folder = Folder::furnished();
    let block = format!("{BASE}directory:\n  passwordFile: directory.password\n  @@\n");
    let flow = format!("{BASE}directory: {{passwordFile: \"directory.password\", @@}}\n");
    for frame in [&block, &flow] {
        for name in ["bindproxy", "test", "nagios", "reader", "admin", "Ldap", "Proxy", "Nagios", "_svc", "007"] {
            let told = format!("use `'CORP\\{name}'`");
            assert_remedy_works(
                &folder,
                frame,
                &format!("bindDN: \"CORP\\{name}\""),
                &told,
                &format!("bindDN: 'CORP\\{name}'"),
            );
        }
        for name in [r"CORP\svc", r"CORP\user", r"CORP\xavier", r"CN=Weber\, Jonas,DC=corp"] {
            assert_remedy_can_be_pasted(&folder, frame, &format!("bindDN: \"{name}\""), &format!("bindDN: '{name}'"));
        }
    }
    for works in [r#"bindDN: "CORP\\svc""#, r"bindDN: CORP\bindproxy", "bindDN: |\n    cn=a,\n    dc=b"] {
        assert_eq!(folder.problems(&block.replace("@@", works)), [""; 0], "{works}");
    }
    let told = folder.problems(&block.replace("@@", r#"password: "s3cret\q""#));
    assert!(told[0].contains("use `password: '…'`") && !told[0].contains("s3cret"), "{told:?}");
    let hint = format!("{BASE}sources: [{{cidr: 10.0.0.0/8, name: a, hint: \"see C:\\temp\"}}]");
    assert!(folder.load(&hint).unwrap().warnings[0].remedy.starts_with(r"use `'see C:\temp'`"));
}

#[test]
fn the_error_for_a_value_that_needs_quotes_shows_it_quoted() {
    let folder = Folder::furnished();
    let upstream = "upstreams: [{name: b, host: localhost}]\n";
    for frame in ["listeners:\n- name: a\n  @@\n", "listeners:\n- {name: a, @@}\n"] {
        assert_remedy_can_be_pasted(
            &folder,
            &format!("{frame}{upstream}"),
            "address: [::1]:389",
            "address: '[::1]:389'",
        );
        assert_remedy_works(
            &folder,
            &format!("{frame}{upstream}"),
            "address: 389",
            "`\"127.0.0.1:389\"`",
            "address: \"127.0.0.1:389\"",
        );
    }
    let source = format!("{BASE}sources:\n- cidr: 10.0.0.0/8\n  name: a\n  @@\n");
    assert_remedy_can_be_pasted(&folder, &source, "hint: ask: Bob's team # or me", "hint: 'ask: Bob''s team'");
    assert_remedy_can_be_pasted(&folder, &source, "hint: @helpdesk", "hint: '@helpdesk'");
}

#[test]
fn the_error_for_a_malformed_dn_suggests_a_fix() {
    let folder = Folder::furnished();
    let frame = format!("{BASE}directory:\n  @@\n");
    assert_remedy_can_be_pasted(&folder, &frame, "baseDNs: DC=example,DC=test", "baseDNs: ['DC=example,DC=test']");
    let flow = format!("{BASE}directory: {{passwordFile: directory.password, @@}}\n");
    assert_remedy_works(
        &folder,
        &flow,
        "bindDN: cn=a,dc=b",
        "put the whole DN before it in quotes",
        "bindDN: 'cn=a,dc=b'",
    );
    let warnings = |line: &str| folder.load(&frame.replace("@@", line)).unwrap().warnings;
    assert_eq!(
        warnings("baseDNs: [DC=example,DC=test]")[0].remedy,
        "if it is one, use `baseDNs: ['DC=example,DC=test']`"
    );
    assert_eq!(warnings("baseDNs: [o=north, o=south]"), []);
    assert_eq!(warnings("baseDNs: ['<GUID=1234>']"), []);
    assert_eq!(warnings("baseDNs: [corp.example]")[0].remedy, "use `'dc=corp,dc=example'`");
    for wrong in ["corp.example", "'ldap://dc1/dc=corp'", r#""ou=a\b,dc=corp""#] {
        let loaded = folder.load(&frame.replace("@@", &format!("baseDNs: [{wrong}, 'dc=corp,dc=example']"))).unwrap();
        assert!(loaded.warnings.len() == 1 && loaded.warnings[0].cause.ends_with("so it is ignored"), "{wrong}");
        assert_eq!(loaded.config.directory.unwrap().bases(), ["dc=corp,dc=example"], "{wrong}");
    }
}

#[test]
fn the_error_for_a_plain_value_in_place_of_a_section_suggests_the_field_for_it() {
    let folder = Folder::furnished();
    let upstream = format!("{LISTENER}upstreams:\n- name: b\n  host: localhost\n  @@\n");
    assert_remedy_can_be_pasted(&folder, &upstream, "tls: LDAPS", "tls: {mode: LDAPS}");
    assert_remedy_can_be_pasted(&folder, &upstream, "tls: starttls", "tls: {mode: StartTLS}");
    assert_remedy_works(
        &folder,
        &upstream,
        "tls: true",
        "`tls: {mode: …}` with one of `Disabled`",
        "tls: {mode: LDAPS}",
    );
    let top = format!("{BASE}@@\n");
    assert_remedy_can_be_pasted(
        &folder,
        &top,
        "statusPage: 127.0.0.1:8443",
        "statusPage: {address: \"127.0.0.1:8443\"}",
    );
    assert_remedy_can_be_pasted(&folder, &top, "logging: debug", "logging: {level: debug}");
    assert_remedy_can_be_pasted(&folder, &top, "directory: true", "directory: {}");
}

#[test]
fn the_error_for_a_url_in_place_of_a_host_suggests_separate_fields() {
    let folder = Folder::furnished();
    let frame = |fields: &str| format!("{LISTENER}upstreams: [{{name: b, {fields}}}]\n");
    for (url, lines) in [
        ("ldaps://dc1:3269", "`host: dc1`, `port: 3269` and `tls: {mode: LDAPS}`"),
        ("LDAPS://dc1/DC=corp", "`host: dc1` and `tls: {mode: LDAPS}`"),
        ("ldap://localhost:10389/", "`host: localhost` and `port: 10389`"),
        ("ldap://[::1]:10389", "`host: \"::1\"` and `port: 10389`"),
        ("ldap://[::1]", "`host: \"::1\"`"),
        ("[::1]:10389", "`host: \"::1\"` and `port: 10389`"),
    ] {
        let problems = folder.problems(&frame(&format!("host: '{url}'")));
        assert!(problems.iter().any(|problem| problem.ends_with(&format!("; set {lines}"))), "{problems:#?}");
        let fields: Vec<&str> = lines.split('`').skip(1).step_by(2).collect();
        assert_eq!(folder.problems(&frame(&fields.join(", "))), [""; 0], "{url}");
    }
}

#[test]
fn the_remedy_for_a_number_with_a_unit_is_the_converted_number() {
    let folder = Folder::furnished();
    for (section, field, wrong, right, range) in [
        ("cache", "ttlSeconds", "15m", 900, "1 to 31622400"),
        ("cache", "ttlSeconds", "1h 30min", 5_400, "1 to 31622400"),
        ("cache", "maxTTLSeconds", "1.5 Days", 129_600, "1 to 31622400"),
        ("cache", "answerDelayMilliseconds", "2s", 2_000, "0 to 60000"),
        ("cache", "maxEntries", "1,000,000", 1_000_000, "1 to 1000000000"),
        ("cache", "maxEntries", "1e6", 1_000_000, "1 to 1000000000"),
        ("limits", "maxMessageBytes", "2Mi", 2_097_152, "4096 to 1073741824"),
        ("limits", "maxConnections", "10k", 10_000, "1 to 10000000"),
    ] {
        let told = format!("use {right}; the field takes numbers from {range}");
        assert_remedy_works(&folder, &format!("{BASE}{section}:\n  {field}: @@\n"), wrong, &told, &right.to_string());
    }
    let frame = format!("{BASE}upstreamPolicy: {{connectTimeoutSeconds: @@}}\n");
    for wrong in ["500ms", "2d", "soon", "-1", "\"0\""] {
        assert_remedy_works(&folder, &frame, wrong, "use a whole number from 1 to 3600", "3600");
    }
}

#[test]
fn extra_guesses_out_of_range_are_refused_with_the_name_of_the_field() {
    let folder = Folder::furnished();
    let frame = format!("{BASE}directory: {{}}\nsoftLockout: {{extraGuesses: @@}}\n");
    for (wrong, told, right) in [
        ("-2", "-2 is too small; use at least -1", "-1"),
        ("1001", "1001 is too large; use at most 1000", "1000"),
        ("4294967295", "4294967295 is out of range; use a whole number from -1 to 1000", "0"),
        (
            "unlimited",
            "expected a whole number, found the text \"unlimited\"; use a whole number from -1 to 1000",
            "-1",
        ),
        ("\"-1\"", "expected a number, found the text \"-1\"; use -1 without quotes or leading zeros", "-1"),
    ] {
        assert_remedy_works(&folder, &frame, wrong, &format!("softLockout.extraGuesses: {told}"), right);
    }
}
