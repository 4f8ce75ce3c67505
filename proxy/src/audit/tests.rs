//! Every event must fit the published schema, which two libraries contain.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use bindproxy_core::decision::flow::PreventedLockout;
use bindproxy_core::decision::judge::{Block, BlockedSources};
use bindproxy_core::stats::Attempted;
use bindproxy_core::store::Source;
use bindproxy_core::store::sprays::{Hit, Spray, SprayEvent};
use bindproxy_core::time::{ProcessTick, Tick};
use bindproxy_help_desk::api::{LockedAccount, Offender, Person};
use elastic_common_schema::ecs as schema;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::event::{Event, Reporter};
use super::{ecs, ocsf};
use crate::admin::Requester;
use crate::admin::answers::{BypassCommand, Flush};
use crate::config;
use crate::gate::{NewBlock, NewPreventedLockout};

const NOW: Duration = Duration::from_secs(1_797_516_360);

pub(super) fn requester(login: Option<&str>) -> Requester {
    Requester { login: login.map(str::to_owned), address: Ipv4Addr::LOCALHOST.into() }
}

fn events() -> Vec<Event> {
    let attempted = |source: Source, forwarded| Attempted {
        name: (*b"uid=alice,ou=people,dc=corp").into(),
        source,
        listener: "ldap".into(),
        first: Tick(40_000),
        last: Tick(100_000),
        count: 12,
        forwarded,
        throttled: 0,
        passwords: 1,
    };
    let mail_server = Source::from(IpAddr::V4(Ipv4Addr::new(10, 20, 4, 17)));
    let person = Person {
        login: "alice".to_owned(),
        display_name: Some("Alice Moreau".to_owned()),
        mail: Some("alice@corp.example".to_owned()),
        dn: "uid=alice,ou=people,dc=corp".to_owned(),
    };
    let account = LockedAccount { person: person.clone(), sentence: "locked".to_owned(), ..LockedAccount::default() };
    let flush = |name: Option<&str>, by: Option<&str>| Event::Flushed {
        flush: Flush { name: name.map(str::to_owned), by: requester(by) },
        at: NOW,
    };
    let spray =
        Spray { number: 1, names: 10, refused: 0, source: mail_server, first: ProcessTick(0), last: ProcessTick(9) };
    let (Attempted { name, source, listener, .. }, last) = (attempted(mail_server, 0), spray.last);
    let hit = Hit { name, source, listener, password: 1, count: 1, last, told: last };
    let blocked = |sources, source| Event::Blocked {
        news: NewBlock {
            name: (*b"uid=alice,ou=people,dc=corp").into(),
            source,
            listener: "ldap".to_owned(),
            block: Block { sources, until: Tick(1_900_000), guesses: 20 },
            at: Tick(100_000),
        },
        at: NOW,
        until: NOW + Duration::from_secs(1800),
    };
    vec![
        Event::Attempts { attempted: attempted(mail_server, 1), now: NOW, tick: Tick(160_000) },
        Event::Attempts { attempted: attempted(Source::local(), 12), now: NOW, tick: Tick(160_000) },
        Event::Locked { account: Box::new(account), at: NOW },
        Event::Unlocked { person, at: NOW },
        flush(Some("uid=alice,ou=people,dc=corp"), Some("jonas.weber")),
        flush(None, None),
        Event::Spraying { news: SprayEvent::Sprayed(spray, "ldap".into()), at: NOW },
        Event::Spraying { news: SprayEvent::Hit(hit), at: NOW },
        blocked(BlockedSources::Guessing(vec![mail_server]), mail_server),
        blocked(BlockedSources::All, Source::local()),
        Event::Bypass { command: BypassCommand { length: Duration::from_secs(3600), by: requester(None) }, at: NOW },
        Event::LockoutPrevented {
            news: NewPreventedLockout {
                name: (*b"uid=alice,ou=people,dc=corp").into(),
                key: bindproxy_core::store::NameKey([1; 16]),
                source: mail_server,
                listener: "ldap".to_owned(),
                lockout: PreventedLockout { account: None, first_guess: Tick(90_000), until: Tick(1_900_000) },
                at: Tick(100_000),
            },
            sources: vec![Offender { source: mail_server.to_string(), passwords: 6, ..Offender::default() }],
            at: NOW,
            until: NOW + Duration::from_secs(1800),
        },
    ]
}

fn lines(of: impl Fn(&Event, &Reporter<'_>) -> Value) -> Vec<Value> {
    let sources = [config::Source { cidr: "10.20.4.0/24".to_owned(), name: "Mail server".to_owned(), hint: None }];
    let reporter = Reporter { node: "corp-1", cluster: Some("mail/corp"), sources: &sources, applications: &[] };
    events().iter().map(|event| of(event, &reporter)).collect()
}

/// Round-trips an event through the schema's type. A field that the schema does not know, or that has another type
/// there, does not survive.
pub(super) fn through<Event: DeserializeOwned + Serialize>(line: &Value) -> Value {
    serde_json::from_value::<Event>(line.clone()).and_then(serde_json::to_value).expect("the types of the schema")
}

/// Asserts what OCSF 1.2 requires of an event's class and of its objects. The library's types make everything optional.
pub(super) fn assert_complete_ocsf(event: &Value) {
    let need = |one_of: &[&str]| {
        assert!(one_of.iter().any(|field| event.pointer(field).is_some()), "{one_of:?} is missing in {event}");
    };
    for field in ["/category_uid", "/severity_id", "/time", "/metadata/version", "/metadata/product/vendor_name"] {
        need(&[field]);
    }
    let (class, activity) = (event["class_uid"].as_u64().unwrap(), event["activity_id"].as_u64().unwrap());
    assert_eq!(event["type_uid"], class * 100 + activity);
    match class {
        3001 => need(&["/user"]),
        3002 => {
            need(&["/user"]);
            need(&["/service", "/dst_endpoint"]);
        }
        3004 => need(&["/entity"]),
        other => panic!("what does the class {other} require?"),
    }
    for object in ["/user", "/actor/user", "/service", "/entity"] {
        if event.pointer(object).is_some() {
            need(&[&format!("{object}/name"), &format!("{object}/uid")]);
        }
    }
    if event.get("src_endpoint").is_some() {
        need(&["/src_endpoint/ip"]);
    }
    if event.get("actor").is_some() {
        need(&["/actor/user", "/actor/session"]);
    }
    for (number, name) in [("activity_id", "/activity_name"), ("auth_protocol_id", "/auth_protocol")] {
        if event[number] == ocsf::OTHER {
            need(&[name]);
        }
    }
}

/// Asserts the fields that ECS requires, and those by which events are sorted into its categories.
pub(super) fn assert_complete_ecs(event: &Value) {
    for field in ["/@timestamp", "/ecs/version", "/event/kind", "/event/category/0", "/event/type/0", "/event/outcome"]
    {
        assert!(event.pointer(field).is_some_and(Value::is_string), "{field} is missing in {event}");
    }
}

#[test]
fn every_kind_of_event_is_tested() {
    let kind = |event: &Event| match event {
        Event::Attempts { .. } => 0,
        Event::Spraying { news: SprayEvent::Sprayed(..), .. } => 1,
        Event::Spraying { news: SprayEvent::Hit(_), .. } => 2,
        Event::Blocked { .. } => 3,
        Event::Locked { .. } => 4,
        Event::Unlocked { .. } => 5,
        Event::Flushed { .. } => 6,
        Event::Bypass { .. } => 7,
        Event::LockoutPrevented { .. } => 8,
    };
    assert_eq!(events().iter().map(kind).collect::<BTreeSet<_>>(), (0..=8).collect());
}

#[test]
fn events_have_only_valid_ocsf_fields() {
    let lines = lines(ocsf::line);
    for line in &lines {
        let known = match line["class_uid"].as_u64() {
            Some(3002) => through::<ocsf_types::Authentication>(line),
            _ => through::<ocsf_types::AccountChange>(line),
        };
        assert_eq!(known, *line);
        assert_complete_ocsf(line);
    }
    let first = &lines[0];
    let time = |seconds: u64| Value::from(seconds * 1000);
    assert_eq!((&first["start_time"], &first["end_time"]), (&time(1_797_516_240), &time(1_797_516_300)));
    assert_eq!((&first["user"]["name"], &first["src_endpoint"]["name"]), (&"alice".into(), &"Mail server".into()));
}

/// Adds the names of all fields below `value`, except our own.
pub(super) fn fields(place: &str, value: &Value, found: &mut BTreeSet<String>) {
    match value {
        Value::Object(children) => {
            for (name, child) in children.iter().filter(|(name, _)| *name != "bindproxy") {
                fields(&if place.is_empty() { name.clone() } else { format!("{place}.{name}") }, child, found);
            }
        }
        _ => drop(found.insert(place.to_owned())),
    }
}

#[test]
fn events_have_only_valid_ecs_fields() {
    let known = [
        schema::base::TIMESTAMP,
        schema::base::MESSAGE,
        schema::ECS_VERSION,
        schema::event::EVENT_ACTION,
        schema::event::EVENT_CATEGORY,
        schema::event::EVENT_END,
        schema::event::EVENT_KIND,
        schema::event::EVENT_OUTCOME,
        schema::event::EVENT_START,
        schema::event::EVENT_TYPE,
        schema::network::NETWORK_PROTOCOL,
        schema::observer::OBSERVER_NAME,
        schema::observer::OBSERVER_PRODUCT,
        schema::observer::OBSERVER_TYPE,
        schema::source::SOURCE_IP,
        schema::user::USER_EMAIL,
        schema::user::USER_FULL_NAME,
        schema::user::USER_ID,
        schema::user::USER_NAME,
    ];
    let mut found = BTreeSet::new();
    for line in lines(ecs::line) {
        fields("", &line, &mut found);
        assert_complete_ecs(&line);
    }
    assert_eq!(found, known.into_iter().map(str::to_owned).collect());
}

#[test]
fn an_escaped_comma_in_a_dn_stays_part_of_the_user_name() {
    let flush = Flush { name: Some("CN=Weber\\, Jonas,OU=Staff,DC=corp".to_owned()), by: requester(None) };
    let (event, reporter) =
        (Event::Flushed { flush, at: NOW }, Reporter { node: "a", cluster: None, sources: &[], applications: &[] });
    assert_eq!(ocsf::line(&event, &reporter)["user"]["name"], "Weber, Jonas");
    assert_eq!(ecs::line(&event, &reporter)["user"]["name"], "Weber, Jonas");
}
