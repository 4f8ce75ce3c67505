//! A seeded mix of operations, on dedicated and shared connections and from the search cache.

use std::collections::{BTreeMap, BTreeSet};

use bindproxy_tests::group::GROUPS;
use bindproxy_tests::ldap::{Connection, Frame};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::{self, Change, PAGED_RESULTS, Scope};
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, PEOPLE, Settings, Slapd, listed_people};
use bindproxy_tests::{ber, crowd};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, from_value, to_value};

use super::fixture::{ALL, Event, Log, Summary, logging_to};

/// Every password, written value, compared value and control in the test contains this string, which must never be
/// logged.
const SECRET: &str = "s3cr3t";
/// Text that tries to break out of the JSON string, the object, and the line.
const HOSTILE: &str = "\"},\"forged\":1}\n{\"forged\":\"\u{2028}";
const ESCAPED: &str = r#""},"forged":1}\0a{"forged":"\e2\80\a8"#;
/// The OID of the assertion control (RFC 4528).
const ASSERTION: &str = "1.3.6.1.1.12";
const FIRST_ID: u32 = 1_000;
const STEPS: usize = 600;

struct Client {
    connection: Connection,
    who: Option<String>,
}

struct Story {
    random: ChaCha8Rng,
    clients: Vec<Client>,
    /// The client whose turn it is.
    current: usize,
    users: [String; 2],
    last_id: u32,
    /// The expected log entry for each request, with the index of its client. Keyed by message ID, which no two
    /// requests share.
    expected: BTreeMap<u32, (usize, Summary)>,
}

impl Story {
    fn call(&mut self, operation: &[u8], controls: &[Vec<u8>]) -> Vec<Frame> {
        self.last_id += 1;
        let connection = &mut self.clients[self.current].connection;
        connection.send(&request::message_with(self.last_id, operation, controls));
        let mut frames = vec![connection.frame()];
        while !frames.last().unwrap().is_final() {
            frames.push(connection.frame());
        }
        frames
    }

    fn perform(&mut self, action: &str, target: &str, operation: &[u8], controls: &[Vec<u8>]) -> Frame {
        let mut frames = self.call(operation, controls);
        let done = frames.pop().unwrap();
        let summary = Summary {
            action: action.to_owned(),
            who: self.clients[self.current].who.clone(),
            target: Some(target.replace(HOSTILE, ESCAPED)),
            result: Some(done.code()),
            entries: (action == "search").then_some(frames.len() as u64),
        };
        self.expected.insert(self.last_id, (self.current, summary));
        done
    }

    fn bind(&mut self, who: Option<&str>, operation: &[u8]) {
        let (code, who) = (self.call(operation, &[])[0].code(), who.map(str::to_owned));
        self.clients[self.current].who = who.clone().filter(|_| code == 0);
        if code != 49 || who.as_deref() == Some("PLAIN") {
            let summary = Summary { action: "bind".to_owned(), who, result: Some(code), ..Summary::default() };
            self.expected.insert(self.last_id, (self.current, summary));
        }
    }

    fn search(&mut self, base: &str, filter: &[u8], controls: &[Vec<u8>]) -> Frame {
        self.perform("search", base, &request::search(base, Scope::Subtree, filter, &["sn"], 0), controls)
    }

    fn log_in(&mut self) {
        let user = self.users[self.random.random_range(0..2)].clone();
        let (nobody, plain) = (Slapd::dn("nobody"), |name| format!("\0{name}\0{SECRET}"));
        match self.random.random_range(0..8) {
            0 => self.bind(None, &request::bind("", "")),
            1 => self.bind(Some(&nobody), &request::bind(&nobody, SECRET)),
            2 => self.bind(Some("PLAIN"), &request::bind_sasl("PLAIN", Some(plain("first").as_bytes()))),
            3 => self.bind(Some("PLAIN"), &request::bind_sasl("PLAIN", Some(plain("nobody").as_bytes()))),
            4 => self.bind(Some(ADMIN), &request::bind(ADMIN, ADMIN_PASSWORD)),
            _ => self.bind(Some(&user), &request::bind(&user, SECRET)),
        }
    }

    fn read(&mut self) {
        let listed = request::equals("title", "listed");
        let assertion = request::control(ASSERTION, false, Some(&request::equals("cn", SECRET)));
        match self.random.random_range(0..9) {
            0 => drop(self.search(PEOPLE, &secret_filter(), &[])),
            1 => drop(self.search(&format!("cn={HOSTILE}"), &request::equals("cn", HOSTILE), &[])),
            2 => drop(self.search(PEOPLE, &listed, &[assertion])),
            3 => drop(self.perform("compare", PEOPLE, &request::compare(PEOPLE, "ou", SECRET), &[])),
            4 => {
                let mut cookie = Vec::new();
                loop {
                    let page = request::control(PAGED_RESULTS, true, Some(&request::page(2, &cookie)));
                    let done = self.search(PEOPLE, &listed, &[page]);
                    cookie = done.control(PAGED_RESULTS).map(|value| request::cookie(&value)).unwrap_or_default();
                    if cookie.is_empty() {
                        return;
                    }
                }
            }
            _ => (0..2).for_each(|_| drop(self.search(PEOPLE, &listed, &[]))),
        }
    }

    fn write(&mut self) {
        let name = format!("cn=device-{}", self.random.random_range(0..3));
        let (device, victim) = (format!("{name},{GROUPS}"), Slapd::dn("victim"));
        let who = self.clients[self.current].who.clone();
        let describe = |value: &str| request::modify(&device, &[(Change::Replace, "description", &[value.as_bytes()])]);
        let attributes: [(&str, &[&[u8]]); 2] = [("objectClass", &[b"device"]), ("description", &[SECRET.as_bytes()])];
        let unicode = request::modify(&victim, &[(Change::Replace, "unicodePwd", &[SECRET.as_bytes()])]);
        let (action, target, operation) = match (self.random.random_range(0..10), &who) {
            (0 | 1, _) => ("add", &device, request::add(&device, &attributes)),
            (2, _) => ("delete", &device, request::delete(&device)),
            (3, _) => ("rename", &device, request::modify_dn(&device, "cn=device-0")),
            (4, _) => ("password-reset", &victim, request::password_modify(Some(&victim), None, SECRET)),
            (5, _) => ("password-reset", &victim, unicode),
            (6, Some(user)) if self.users.contains(user) => {
                let by_modify = self.random.random_bool(0.5).then(|| request::replace_password(user, SECRET));
                ("password-change", user, by_modify.unwrap_or(request::password_modify(None, Some(SECRET), SECRET)))
            }
            // The value is longer than the proxy's read buffer.
            (7, _) => ("modify", &device, describe(&SECRET.repeat(20_000))),
            _ => ("modify", &device, describe(SECRET)),
        };
        self.perform(action, target, &operation, &[]);
    }
}

fn secret_filter() -> Vec<u8> {
    let (name, value) = (ber::octets("userPassword;binary"), ber::octets(SECRET));
    let substrings = ber::constructed(0xA4, &[&name, &ber::sequence(&[&ber::element(0x81, SECRET.as_bytes())])]);
    let any_attribute = [ber::element(0x81, b"2.5.13.17"), ber::element(0x83, SECRET.as_bytes())].concat();
    let approximate = ber::constructed(0xA8, &[&name, &value]);
    let by_oid = request::equals("2.5.4.35", SECRET);
    ber::constructed(0xA1, &[&substrings, &approximate, &by_oid, &ber::element(0xA9, &any_attribute)])
}

/// A field that OCSF does not define, or defines with another type, does not survive a round trip through the OCSF
/// type.
fn assert_fits_schema(Event(event): &Event) {
    let known = match event["class_uid"].as_u64() {
        Some(3001) => from_value::<ocsf_types::AccountChange>(event.clone()).and_then(to_value),
        Some(3002) => from_value::<ocsf_types::Authentication>(event.clone()).and_then(to_value),
        Some(3004) => from_value::<ocsf_types::EntityManagement>(event.clone()).and_then(to_value),
        // For ECS, check only the top-level field groups here. Unit tests compare the nested fields with the ECS
        // schema.
        _ => {
            let groups = ["@timestamp", "event", "source", "user", "network", "observer", "ecs", "bindproxy"];
            Ok(groups.iter().filter_map(|group| Some((*group, event.get(group)?.clone()))).collect::<Value>())
        }
    };
    assert_eq!(known.unwrap(), *event);
}

fn play(format: &str, sharing: &str) {
    let slapd = Slapd::start(&Settings { entries: listed_people(5, 0), ..Settings::default() });
    let seed = std::env::var("BINDPROXY_SIMULATION_SEED").map_or(57, |seed| seed.parse().unwrap());
    println!("BINDPROXY_SIMULATION_SEED={seed}");
    let [first, second, victim] = ["first", "second", "victim"].map(|uid| slapd.add_user(uid, SECRET));
    let rule = format!("name: people, base: '{PEOPLE}', dependsOn: ['{PEOPLE}'], ttlSeconds: 3600");
    let configuration = Configuration::in_front_of(&slapd.endpoint())
        .section("upstreamPolicy", &format!("sharing: {{mode: {sharing}, connections: 1, afterMilliseconds: 0}}"))
        .section("searchCache", &format!("rules: [{{{rule}}}]"))
        .argument("--workers=2");
    let log = Log::new();
    let proxy = logging_to(&configuration, &log.file, format, ALL).start();
    let connections = match sharing {
        "Off" => (0..6).map(|_| crowd::log_in(&proxy.endpoint(), &first, SECRET)).collect(),
        _ => crowd::sharing(&proxy, &first, SECRET, 6),
    };
    let clients = connections.into_iter().map(|connection| Client { connection, who: Some(first.clone()) }).collect();
    let (random, users) = (ChaCha8Rng::seed_from_u64(seed), [first, second]);
    let mut story = Story { random, clients, current: 0, users, last_id: FIRST_ID, expected: BTreeMap::new() };
    // Start with one password reset by the administrator. Only the administrator may reset passwords, so few of the
    // random resets succeed.
    story.bind(Some(ADMIN), &request::bind(ADMIN, ADMIN_PASSWORD));
    story.perform("password-reset", &victim, &request::replace_password(&victim, SECRET), &[]);
    for _ in 0..STEPS {
        story.current = story.random.random_range(0..story.clients.len());
        match story.random.random_range(0..10) {
            0 | 1 => story.log_in(),
            2..=4 => story.write(),
            _ => story.read(),
        }
    }

    let events = log.after_end_of(proxy);
    assert_eq!(events.len(), story.clients.len() + story.expected.len());
    let mut connections = BTreeSet::new();
    for event in events.iter().filter(|event| event.own("message_id") != 1) {
        let id = from_value(event.own("message_id").clone()).unwrap();
        let (client, expected) = story.expected.remove(&id).unwrap_or_else(|| panic!("a second time: {event:?}"));
        assert_eq!(event.summary(), expected, "{event:?}");
        assert_fits_schema(event);
        connections.insert((client, event.connection()));
    }
    let ids: BTreeSet<_> = connections.iter().map(|(_, id)| id).collect();
    assert_eq!((connections.len(), ids.len()), (6, 6), "each client has one ID of its own");
    let kinds: BTreeSet<_> = events.iter().map(Event::brief).collect();
    let writes = ["add", "modify", "delete", "rename", "password-change", "password-reset"];
    let others = ["search 0 search-cache", "search 0 directory", "compare 5 directory"];
    for kind in writes.map(|action| format!("{action} 0 directory")).into_iter().chain(others.map(str::to_owned)) {
        assert!(kinds.contains(&kind), "the story has no {kind}: {kinds:?}");
    }
    let by_sasl: Vec<_> = events.iter().filter(|event| event.own("mechanism") == "PLAIN").map(Event::summary).collect();
    assert!(by_sasl.iter().any(|it| it.action == "search"));
    assert!(by_sasl.iter().any(|it| it.action == "bind" && it.result != Some(0)));
    let text = log.text();
    assert!(!text.contains(SECRET) && !text.contains(ADMIN_PASSWORD) && !text.contains("invalid DN"));
    assert!(text.contains("(2.5.4.35=<masked>)") && !text.contains(r#""forged""#) && !text.contains('\u{2028}'));
}

#[test]
fn on_dedicated_connections_every_operation_is_logged_once_without_secrets() {
    play("OCSF", "Off");
}

#[test]
fn on_shared_connections_every_operation_is_logged_once_without_secrets() {
    play("ECS", "SameCredentials");
}
