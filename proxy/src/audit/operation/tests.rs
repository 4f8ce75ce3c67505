//! Every kind of record, with every identity and ending, must fit the published schemas.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use elastic_common_schema::ecs as schema;
use serde_json::{Value, json};

use super::*;
use crate::access_log::record::Connection;
use crate::audit::tests::{assert_complete_ecs, assert_complete_ocsf, fields, through};
use crate::{audit, config};

const ALICE: &str = "uid=alice,dc=corp";

fn record(request: Request, identity: Identity, ending: Ending) -> AccessRecord {
    let address = (identity != Identity::Unknown).then(|| [10, 20, 4, 17].into());
    let (port, has_tls) = (address.map(|_| 40_000), address.map(|_| true));
    let connection = Connection { id: "7".into(), address, port, listener: "ldap".into(), has_tls };
    AccessRecord {
        connection: Arc::new(connection),
        message_id: 2,
        identity,
        request,
        upstream: Some("dc1".into()),
        ending,
        entries: 3,
        ended: Duration::from_millis(1_797_516_360_007),
        duration: Duration::from_micros(2_500),
    }
}

fn requests(entry: Option<&str>) -> Vec<Request> {
    use WriteKind::{Add, Delete, Modify, PasswordChange, PasswordReset};
    let (entry, attributes) = (|| entry.map(str::to_owned), || vec!["mail".to_owned()]);
    let others = [
        Request::Bind { unproven_name: entry() },
        Request::Search { base: entry(), scope: Some(Scope::Subtree), filter: Some("(cn=*)".into()) },
        Request::Compare { entry: entry(), attributes: attributes() },
        Request::Rename { entry: entry(), new_name: entry() },
    ];
    let write = |kind| Request::Write { kind, entry: entry(), attributes: attributes() };
    others.into_iter().chain([Add, Modify, Delete, PasswordChange, PasswordReset].map(write)).collect()
}

fn every_record() -> Vec<AccessRecord> {
    let sasl = Identity::Sasl { mechanism: "GSSAPI".into() };
    let mut records = Vec::new();
    for identity in [Identity::Named(ALICE.into()), Identity::Anonymous, sasl, Identity::Unknown] {
        for ending in [Ending::Directory(Some(0)), Ending::Refused(52), Ending::Abandoned, Ending::CutOff] {
            let requests = [Some(ALICE), None].into_iter().flat_map(requests);
            records.extend(requests.map(|request| record(request, identity.clone(), ending)));
        }
    }
    records
}

fn events(format: AuditFormat, records: &[AccessRecord]) -> Vec<Value> {
    let sources = [config::Source { cidr: "10.20.4.0/24".to_owned(), name: "Mail server".to_owned(), hint: None }];
    let mut formatter = Formatter::new(
        format,
        Reporter { node: "corp-1", cluster: Some("corp"), sources: &sources, applications: &[] },
    );
    let mut lines = Lines::default();
    records.iter().for_each(|record| formatter.write(record, &mut lines));
    str::from_utf8(lines.text()).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn operation_events_have_only_valid_ocsf_fields_and_all_required_ones() {
    let events = events(AuditFormat::OCSF, &every_record());
    for event in &events {
        let (known, required): (_, &[_]) = match event["class_uid"].as_u64() {
            Some(3001) => (through::<ocsf_types::AccountChange>(event), &["/user/name", "/actor/session/uid"]),
            Some(3002) => (through::<ocsf_types::Authentication>(event), &["/user/name", "/service/name"]),
            _ => (through::<ocsf_types::EntityManagement>(event), &["/entity/name", "/actor/session/uid"]),
        };
        assert_eq!(known, *event);
        assert_complete_ocsf(event);
        for field in required {
            assert!(event.pointer(field).is_some(), "{field} is missing in {event}");
        }
    }
    let types: Vec<_> = events[..9].iter().map(|event| event["type_uid"].as_u64().unwrap()).collect();
    assert_eq!(types, [300_201, 300_402, 300_402, 300_403, 300_401, 300_403, 300_404, 300_103, 300_104]);
    let flush = crate::admin::answers::Flush { name: None, by: audit::tests::requester(None) };
    let reporter = Reporter { node: "a", cluster: None, sources: &[], applications: &[] };
    let other = audit::ocsf::line(&audit::event::Event::Flushed { flush, at: Duration::ZERO }, &reporter);
    assert_eq!(events[0]["metadata"], other["metadata"]);
    assert_eq!(events[0]["src_endpoint"], json!({ "ip": "10.20.4.17", "port": 40_000, "name": "Mail server" }));
    assert_eq!((&events[0]["time"], &events[0]["duration"]), (&json!(1_797_516_360_007_u64), &json!(2)));
}

#[test]
fn operation_events_have_only_valid_ecs_fields() {
    let known = [
        schema::base::TIMESTAMP,
        schema::ECS_VERSION,
        schema::event::EVENT_ACTION,
        schema::event::EVENT_CATEGORY,
        schema::event::EVENT_DURATION,
        schema::event::EVENT_KIND,
        schema::event::EVENT_OUTCOME,
        schema::event::EVENT_TYPE,
        schema::network::NETWORK_PROTOCOL,
        schema::observer::OBSERVER_NAME,
        schema::observer::OBSERVER_PRODUCT,
        schema::observer::OBSERVER_TYPE,
        schema::source::SOURCE_IP,
        schema::source::SOURCE_PORT,
        schema::user::USER_ID,
        schema::user::USER_NAME,
        // ECS repeats the fields of `user` below `user.target`.
        "user.target.id",
        "user.target.name",
    ];
    let (events, mut found) = (events(AuditFormat::ECS, &every_record()), BTreeSet::new());
    events.iter().for_each(|event| fields("", event, &mut found));
    events.iter().for_each(assert_complete_ecs);
    assert_eq!(found, known.into_iter().map(str::to_owned).collect());
    assert_eq!(events[0]["event"]["duration"], 2_500_000);
}

#[test]
fn a_timestamp_has_milliseconds() {
    let mut timestamps = ecs::Timestamps::default();
    let texts = [7, 950, 1_000].map(|time| timestamps.of(Duration::from_millis(time)).to_owned());
    assert_eq!(texts, ["1970-01-01T00:00:00.007Z", "1970-01-01T00:00:00.950Z", "1970-01-01T00:00:01.000Z"]);
}

#[test]
fn a_write_whose_answer_was_lost_is_not_logged_as_a_failure() {
    let endings = [Ending::CutOff, Ending::Refused(52)];
    let write = |ending| record(requests(Some(ALICE)).remove(5), Identity::Anonymous, ending);
    let events = events(AuditFormat::ECS, &endings.map(write));
    assert_eq!([&events[0]["event"]["outcome"], &events[1]["event"]["outcome"]], ["unknown", "failure"]);
}
