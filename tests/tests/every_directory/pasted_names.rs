//! The help desk pastes a name from a mail or a ticket.

use std::process::Command;

use bindproxy_tests::process;
use bindproxy_tests::proxy::{Proxy, binary};
use bindproxy_tests::reading::ask;
use bindproxy_tests::request::Change;
use bindproxy_tests::stale_device::login;

use super::settled::start;

/// Runs a command that has to exit with 0, and returns its output.
pub(crate) fn run(proxy: &Proxy, arguments: &[&str]) -> String {
    process::run(Command::new(binary()).args(arguments).args(["--admin", &proxy.admin_url()]))
}

#[test]
fn every_way_to_write_a_person_finds_her() {
    let Some((directory, reading)) = start(&[]) else { return };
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
fn a_part_of_a_name_flushes_nobody() {
    let Some((directory, reading)) = start(&[]) else { return };
    let (proxy, dn) = (&reading.proxy, directory.add_user("joannika", "right"));
    assert_eq!(login(&proxy.endpoint(), &dn, "old"), 49);
    let said = run(proxy, &["explain", "annika"]);
    assert!(said.starts_with("Nobody is known by the name annika. Did you mean joannika? joannika "), "{said}");
    let said = run(proxy, &["flush", "annika"]);
    assert!(said.starts_with("No account has the name annika") && said.contains("if you mean joannika"), "{said}");
    assert!(run(proxy, &["flush", "no-such-person"]).starts_with("No account has the name no-such-person"));
    assert_eq!(login(&proxy.endpoint(), &dn, "old"), 49);
    directory.assert_failures(&dn, 1);
    assert!(run(proxy, &["flush", "joannika"]).contains("1 entry\n"));
}

#[test]
fn a_pasted_list_of_people_is_a_choice() {
    let Some((directory, reading)) = start(&[]) else { return };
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

#[test]
fn an_address_or_a_bind_name_that_nobody_has_gets_a_suggestion_and_no_answer() {
    let Some((directory, reading)) = start(&[]) else { return };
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
