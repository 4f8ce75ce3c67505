//! The JSON of each admin API route still has every field that an earlier release returned in the same situation.

use std::path::Path;

use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::group::{GROUPS, rules};
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ports, scrape};
use serde_json::{Map, Value, json};

use crate::fixtures;

pub(crate) fn two_members(slapd: &Slapd, files: &Scratch, second_program: &Path) -> [Proxy; 2] {
    let own = binary();
    let cluster = Cluster::new(files.path(), "corp", 2);
    let relayed = slapd.endpoint().socket_address().port();
    [(0, "first"), (1, "second")].map(|(number, name)| {
        // The members start one after the other. If the second were also a seed (an address that members contact at
        // startup), the first would wait for it in vain.
        let member = cluster.member(number).named(name).with_seeds(&[cluster.address(0)]);
        Configuration::in_front_of(&slapd.endpoint())
            .listener(&format!("name: relayed, address: '{}', relay: other", ports::free_address()))
            .section(
                "relays",
                &format!("[{{name: other, targets: [{{name: one, host: 127.0.0.1, port: {relayed}}}]}}]"),
            )
            .member(&member, "firstTTLSeconds: 900")
            .section("directory", "")
            .section("softLockout", "reserve: 1")
            .section("searchCache", &rules(""))
            .section("sources", "[{cidr: 127.0.0.0/8, name: Mail, hint: 'grep {login} mail.log'}]")
            .program(if name == "second" { second_program } else { &own })
            .start()
    })
}

/// Returns status and body for each request, at a site with an old password and a locked account.
fn answers() -> Map<String, Value> {
    let slapd = Slapd::start(&Settings::default());
    let files = Scratch::new("routes");
    let [alice, locked] = ["alice", "locked"].map(|user| slapd.add_user(user, "former"));
    slapd.modify(&alice, &[(Change::Replace, "userPassword", &[b"right"])]);
    for guess in ["one", "two", "three"] {
        assert_eq!(login(&slapd.endpoint(), &locked, guess), 49);
    }
    let members = two_members(&slapd, &files, &binary());
    let ask = |method: &str, path: &str, body: &Value| {
        let (status, text) = scrape::ask(members[0].admin_address(), method, path, body).unwrap();
        json!({ "status": status.to_string(), "body": serde_json::from_str(&text).unwrap_or(Value::String(text)) })
    };
    wait::until_true("the members to know each other and the directory", PATIENCE, || {
        let status = ask("GET", "/api/v1/status", &Value::Null);
        let other = &status["body"]["cluster"]["members"][0];
        (&other["state"], &other["standing"]) == (&json!("alive"), &json!("joined"))
            && other["lockout"]["reason"] == "Safe"
            && ask("GET", "/statusz", &Value::Null)["body"]["upstreams"][0]["accounts"].is_object()
    });
    assert_eq!(login(&members[0].endpoint(), &alice, "right"), 0);
    assert_eq!([(); 3].map(|()| login(&members[0].endpoint(), &alice, "stale")), [49; 3]);
    wait::until_true("the other member to know", PATIENCE, || members[1].metric("bindproxy_cache_entries", &[]) == 1.0);

    let search = format!("/api/v1/explain-search?base={GROUPS}&filter=(cn=staff)");
    let open = ["/livez", "/readyz", "/startupz", "/configz", "/statusz", "/nothing"].map(str::to_owned);
    let api = ["status", "offenders", "offenders?limit=0", "locked", "check", "report", "flush"];
    let explained = ["alice", "locked", "l", "nobody"].map(|name| format!("/api/v1/explain?name={name}"));
    let paths = open.into_iter().chain(api.map(|path| format!("/api/v1/{path}"))).chain(explained).chain([search]);
    let mut answers: Map<_, _> = paths.map(|path| (format!("GET {path}"), ask("GET", &path, &Value::Null))).collect();
    for body in [json!({ "name": alice }), json!({ "all": true }), json!({})] {
        answers.insert(format!("POST /api/v1/flush {body}"), ask("POST", "/api/v1/flush", &body));
    }
    answers
}

/// Returns the paths in `known` that `now` lacks. Single words and booleans must be equal. Numbers and other strings
/// hold times, ports and wording, so they only have to keep their type.
fn lost(known: &Value, now: &Value, place: &str) -> Vec<String> {
    let is_word = |text: &str| text.chars().all(char::is_alphabetic) || text.parse::<u16>().is_ok();
    match (known, now) {
        (Value::Object(known), Value::Object(now)) => {
            let of_field = |(name, known): (&String, &Value)| match now.get(name) {
                Some(now) => lost(known, now, &format!("{place}.{name}")),
                None => vec![format!("{place}.{name} is gone")],
            };
            known.iter().flat_map(of_field).collect()
        }
        (Value::Array(known), Value::Array(now)) => {
            let closest = |known| now.iter().map(|now| lost(known, now, &format!("{place}[]"))).min_by_key(Vec::len);
            known.iter().flat_map(|known| closest(known).unwrap_or_else(|| vec![format!("{place} is empty")])).collect()
        }
        (Value::Number(_), Value::Number(_)) => Vec::new(),
        (Value::String(known), Value::String(_)) if !is_word(known) => Vec::new(),
        _ if known == now => Vec::new(),
        _ => vec![format!("{place} was {known}, and is {now}")],
    }
}

#[test]
fn each_route_still_returns_every_field_that_a_release_returned() {
    let answers = Value::Object(answers());
    fixtures::record("routes.json", &serde_json::to_vec_pretty(&answers).unwrap());
    for (release, known) in fixtures::of_each_release("routes.json") {
        let lost = lost(&serde_json::from_str(&known).unwrap(), &answers, "");
        assert!(lost.is_empty(), "{release}: {lost:#?}");
    }
}
