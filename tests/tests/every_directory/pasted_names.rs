//! The help desk pastes a name from a mail or a ticket.

use std::process::Command;

use bindproxy_tests::process;
use bindproxy_tests::proxy::{Proxy, binary};
use bindproxy_tests::reading::ask;
use bindproxy_tests::request::Change;
use bindproxy_tests::stale_device::login;

use super::settled::{LONG_FIRST_TTL, start};

/// Runs a command that has to exit with 0, and returns its output.
pub(crate) fn run(proxy: &Proxy, arguments: &[&str]) -> String {
    process::run(Command::new(binary()).args(arguments).args(["--admin", &proxy.admin_url()]))
}

#[test]
fn every_form_of_a_pasted_name_finds_the_user() {
    let (directory, reading) = start(&[LONG_FIRST_TTL]);
    let dn = directory.add_user("zobrien", "right");
    let (name, mail): (&[u8], &[u8]) = ("Zoë O'Brien".as_bytes(), b"zoe@corp.example");
    directory.modify(&dn, &[(Change::Replace, "displayName", &[name]), (Change::Replace, "mail", &[mail])]);
    for pasted in [
        " zobrien\r\n",
        "\u{feff}ZOBRIEN\u{a0}",
        "Zoë O'Brien <zoe@corp.example>",
        "\"O'Brien, Zoë\" <zoe@corp.example>;",
        "O'Brien, Zoë",
        "Zoë O’Brien",
        "Zoe\u{308}  O'Brien",
        "o’brien zoë",
        "Zoë O'Brien (zobrien)",
        "zoe@corp.example.",
        "Zoë O'Brien <zoe@corp.example>.",
        "zobrien?",
        "O'Brien, Zoë <zoe@corp.example>",
        "Zoë O'Brien; zoe@corp.example",
        "Zoë\nO'Brien",
        &format!(" {dn}\r"),
        "Zoë O'Brien (zoe@corp.example)",
        &format!("dn: {dn}\n"),
        &format!("conn=1000 op=0 BIND dn=\"{dn}\" method=128"),
    ] {
        let (status, explained) = ask(&reading.proxy, pasted);
        assert_eq!((status, explained["person"]["login"].as_str()), (200, Some("zobrien")), "{pasted:?}: {explained}");
    }
    assert_eq!(ask(&reading.proxy, "Somebody Else (zobrien)").0, 404);
    assert!(run(&reading.proxy, &["explain", "Zoë", "O'Brien"]).starts_with("Zoë O'Brien can log in."));
    assert_eq!(login(&reading.proxy.endpoint(), &dn, "old"), 49);
    assert!(run(&reading.proxy, &["flush", "O’Brien,", "Zoë"]).contains("1 entry\n"));
}

#[test]
fn a_flush_with_a_partial_name_clears_the_failures_of_no_account() {
    let (directory, reading) = start(&[LONG_FIRST_TTL]);
    let (proxy, dn) = (&reading.proxy, directory.add_user("joannika", "right"));
    assert_eq!(login(&proxy.endpoint(), &dn, "old"), 49);
    let said = run(proxy, &["explain", "annika"]);
    assert!(said.starts_with("No user has the name annika. Did you mean joannika? joannika "), "{said}");
    let said = run(proxy, &["flush", "annika"]);
    assert!(said.starts_with("No account has the name annika") && said.contains("if you mean joannika"), "{said}");
    assert!(run(proxy, &["flush", "no-such-person"]).starts_with("No account has the name no-such-person"));
    assert_eq!(login(&proxy.endpoint(), &dn, "old"), 49);
    directory.assert_failures(&dn, 1);
    assert!(run(proxy, &["flush", "joannika"]).contains("1 entry\n"));
}

#[test]
fn explain_lists_each_person_of_a_pasted_list() {
    let (directory, reading) = start(&[]);
    let [one, other] = ["listed-one", "listed-two"].map(|login| {
        let dn = directory.add_user(login, "right");
        directory.modify(&dn, &[(Change::Replace, "mail", &[format!("{login}@mail.example").as_bytes()])]);
        dn
    });
    for list in ["One <listed-one@mail.example>; Two <listed-two@mail.example>", &format!("dn: {one}\n\ndn: {other}\n")]
    {
        let (_, said) = ask(&reading.proxy, list);
        assert_eq!([0, 1].map(|place| said["people"][place]["login"].clone()), ["listed-one", "listed-two"], "{said}");
    }
}

/// Runs a command, and returns its exit status and output.
fn outcome(proxy: &Proxy, arguments: &[&str]) -> (Option<i32>, String) {
    let (status, output) =
        process::outcome(Command::new(binary()).args(arguments).args(["--admin", &proxy.admin_url()]));
    (status.code(), output)
}

/// Returns the login names from the table of matching people in a command's output.
fn choice(output: &str) -> Vec<&str> {
    output
        .lines()
        .skip_while(|line| !line.starts_with("LOGIN"))
        .skip(1)
        .filter_map(|line| line.split(' ').next())
        .collect()
}

#[test]
fn a_flush_that_names_several_people_only_lists_their_accounts_and_clears_no_failures() {
    // A failure that expired while the commands run would look as if it had been flushed.
    let (directory, reading) = start(&[LONG_FIRST_TTL]);
    let proxy = &reading.proxy;
    let [odile, piet] = [("omarchand", "Odile Marchand"), ("pvroom", "Piet Vroom")].map(|(user, name)| {
        let (dn, mail) = (directory.add_user(user, "right"), format!("{user}@mail.example"));
        directory.modify(
            &dn,
            &[(Change::Replace, "displayName", &[name.as_bytes()]), (Change::Replace, "mail", &[mail.as_bytes()])],
        );
        assert_eq!(login(&proxy.endpoint(), &dn, "old"), 49);
        dn
    });
    let both: [&[&str]; 12] = [
        &["=?UTF-8?Q?Marchand=2C_Odil=C3=A9?= <omarchand@mail.example>, Piet Vroom <pvroom@mail.example>"],
        &["To: =?utf-8?B?T2RpbMOp?=\r\n\t<omarchand@mail.example>\r\nCc: pvroom@mail.example"],
        &["omarchand", "pvroom"],
        &["omarchand\r\nno-such-login\r\npvroom\r\n"],
        &["omarchand,", "pvroom."],
        &["Piet Vroom; Odile Marchand <omarchand@mail.example>"],
        &["Piet Vroom, Odile Marchand <omarchand@mail.example>"],
        &["Vroom, Piet; Marchand, Odile"],
        &["Piet", "Vroom", "and", "Odile", "Marchand"],
        &["pvroom", "Odile Marchand <omarchand@mail.example>"],
        &["pvroom", "omarchand@mail.example"],
        &[&odile, &piet],
    ];
    let one: [&[&str]; 2] = [&["omarchand", "pvorom"], &["No Such Person; Odile Marchand <omarchand@mail.example>"]];
    for (lists, expected) in [(&both[..], &["omarchand", "pvroom"][..]), (&one, &["omarchand"])] {
        for list in lists {
            let (status, output) = outcome(proxy, &[&["flush"], *list].concat());
            assert_eq!((status, choice(&output)), (Some(1), expected.to_vec()), "{list:?}: {output}");
        }
    }
    assert_eq!(choice(&outcome(proxy, &["explain", "omarchand", "pvroom"]).1), ["omarchand", "pvroom"]);
    for dn in [&odile, &piet] {
        assert_eq!(login(&proxy.endpoint(), dn, "old"), 49);
        directory.assert_failures(dn, 1);
    }

    // Another user has this user's surname as a login name.
    directory.add_user("marchand", "right");
    assert!(run(proxy, &["flush", "Odile", "Marchand"]).contains("1 entry\n"));
    assert!(run(proxy, &["flush", "Marchand, Odile <omarchand@mail.example>"]).contains(&odile));
    assert!(run(proxy, &["flush", "To: =?UTF-8?Q?Marchand=2C_Odile?= <omarchand@mail.example>"]).contains(&odile));
}

#[test]
fn a_list_of_names_without_accounts_fails_and_suggests_no_user() {
    let (_directory, reading) = start(&[]);
    let list = "no-such-one@mail.example, no-such-other@mail.example";
    for command in ["explain", "flush"] {
        let (status, output) = outcome(&reading.proxy, &[command, list]);
        assert!(
            status == Some(1) && output.contains("none of them has an account") && !output.contains("LOGIN"),
            "{output}"
        );
    }
    assert_eq!(ask(&reading.proxy, list).1["people"].as_array().map(Vec::len), Some(0));
}

#[test]
fn without_a_service_account_a_pasted_list_is_matched_against_names_with_failed_binds() {
    let (directory, proxy) = super::setting();
    for user in ["unread-one", "unread-two"] {
        assert_eq!(login(&proxy.endpoint(), &directory.add_user(user, "right"), "old"), 49);
    }
    let (status, output) = outcome(proxy, &["flush", "unread-one", "unread-two"]);
    assert_eq!((status, choice(&output)), (Some(1), vec!["unread-one", "unread-two"]), "{output}");
    assert!(run(proxy, &["flush", "unread-one."]).contains("1 entry\n"));
}

#[test]
fn a_suggested_name_cannot_inject_terminal_control_sequences() {
    let (directory, reading) = start(&[]);
    let dn = directory.add_user("reversed", "right");
    directory.modify(&dn, &[(Change::Replace, "displayName", &["Eve\u{202e}live\u{2028}ok".as_bytes()])]);
    for command in ["explain", "flush"] {
        let (_, output) = outcome(&reading.proxy, &[command, "reversed@other.example"]);
        assert!(output.contains(r"Did you mean Eve\u{202e}live\u{2028}ok (reversed)?"), "{output}");
    }
    for form in ["text", "json"] {
        let output = run(&reading.proxy, &["explain", "reversed", "--output", form]);
        assert!(output.contains("Eve") && !output.contains(['\u{202e}', '\u{2028}']), "{output}");
    }
}

#[test]
fn an_unknown_mail_address_or_bind_name_gets_only_a_suggestion_of_a_similar_user() {
    let (directory, reading) = start(&[]);
    let dn = directory.add_user("jberg", "right");
    let mail: &[u8] = b"joann@corp.example";
    directory.modify(&dn, &[(Change::Replace, "displayName", &[b"Joann Berg"]), (Change::Replace, "mail", &[mail])]);
    for name in ["ann@corp.example", "OTHER\\jberg", "jberg@other.example", &dn.replacen(',', ",ou=gone,", 1)] {
        let (status, said) = ask(&reading.proxy, name);
        assert_eq!((status, said["similar"][0]["login"].as_str()), (404, Some("jberg")), "{name}: {said}");
        let error = said["error"].as_str().unwrap();
        assert!(
            error.contains("no account has this name") && error.ends_with("Did you mean Joann Berg (jberg)?"),
            "{error}"
        );
    }
    assert_eq!(ask(&reading.proxy, "oann Ber").1["suggested"], true);
    assert!(ask(&reading.proxy, "Joann Berg").1["suggested"].is_null());
}
