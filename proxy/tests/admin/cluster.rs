//! Tests the API of one member over HTTP. The other members are simulated in memory: three that answer, one of which is
//! of a later version, and one that does not.

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use bindproxy::admin::answers::{Api, answer_member};
use bindproxy::cli::ask::Verb;
use bindproxy::cli::{AdminArgs, Outcome as ExitOutcome, Output};
use bindproxy::clock::Clock;
use bindproxy::cluster::clock::ClusterClock;
use bindproxy::cluster::peers::{Awaited, Gathered, Peers};
use bindproxy::codec::{build, frame};
use bindproxy::metrics::Metrics;
use bindproxy::worker::Shared;
use bindproxy::worker::settings::{self, Settings};
use bindproxy_core::account::{AccountId, Lockout, LockoutPolicy};
use bindproxy_core::stats::{Device, Failed, PasswordCounter};
use bindproxy_core::store::record::{EventKind, RecordKey};
use bindproxy_core::store::{BindCache, Decision, HashKey, LdapVersion, NameKey, Outcome, ShortHash, Source, Verdict};
use bindproxy_help_desk::api::{ClusterReport, MemberReport, MemberStanding, Mode, ModeReport};
use bindproxy_status::MemberState;
use parking_lot::Mutex;
use serde_json::{Value, json};

use super::{Server, Time, run};

mod large_site;

const ALICE: &str = "cn=Alice Secretname,dc=example";
const CONFIGURATION: &str =
    "listeners: [{name: ldap, address: '127.0.0.1:0'}]\nupstreams: [{name: a, host: 127.0.0.1}]";

fn verdict(code: u32) -> Verdict {
    let octets = build::bind_response(1, code, "");
    let peek = frame::peek(&octets, 1 << 20).expect("a frame").expect("a whole one");
    Verdict::from_response(&octets, &peek).expect("a bind response")
}

/// One member's process, without its sockets.
struct Member {
    shared: Arc<Shared>,
    settings: Arc<ArcSwap<Settings>>,
}

impl Member {
    fn new(hash_key: u8) -> Self {
        let loaded = bindproxy::config::load_text(CONFIGURATION, Path::new(".")).expect("a configuration");
        let metrics = Metrics::new(&["ldap".to_owned()], &["a".to_owned()]);
        let settings = Arc::new(ArcSwap::from(Settings::build(&loaded, &metrics, None).expect("settings")));
        let cache = BindCache::new(100_000, settings::policy(&loaded, &HashKey::from_bytes([hash_key; 32])));
        let clock = Clock::start();
        let shared = Shared::new(clock, cache, ClusterClock::alone(clock), metrics, 2);
        shared.status.set_mode(ModeReport::of(&loaded.config));
        Self { shared, settings }
    }

    /// Records that the directory has rejected this password, and that the client has then repeated it `again` times.
    fn refused(&self, name: &str, password: &str, again: u64) {
        let now = self.shared.gate.time().now();
        let cache = self.shared.gate.cache();
        let credential = cache.hasher().credential(LdapVersion::V3, name.as_bytes(), password.as_bytes());
        let source = Source::from(IpAddr::from([10, 0, 0, 7]));
        self.has_account(credential.name);
        let decide = || cache.decide(&credential, source, now, || unreachable!("nobody else asks"));
        let Decision::Lead(lease) = decide() else { panic!("nobody has asked the directory yet") };
        let _ = cache.settle(lease, Outcome::Verdict { verdict: verdict(49), upstream: "dc1".into() }, now);
        for _ in 0..again {
            assert!(matches!(decide(), Decision::Answer(_)));
            let device = Device { key: credential.name, name: name.as_bytes(), source, listener: &"ldap".into() };
            let failed = Failed::Here(PasswordCounter::one(&credential.digest));
            self.shared.gate.record_failure(0, &device, failed, self.shared.clock.now());
        }
    }

    /// Records that a read has found an account for the name, so that lists show it.
    fn has_account(&self, name: NameKey) {
        let (gate, account) = (&self.shared.gate, RecordKey::Account(AccountId(name.0)));
        let _ = gate.cache().add_event(account, EventKind::Named(name), gate.time().now());
    }

    /// The directory accepts a password.
    fn logs_in(&self, name: &str) {
        let now = self.shared.gate.time().now();
        let cache = self.shared.gate.cache();
        let credential = cache.hasher().credential(LdapVersion::V3, name.as_bytes(), b"right");
        let Decision::Lead(lease) = cache.decide(&credential, Source::local(), now, || unreachable!("nobody asks"))
        else {
            panic!("it was never wrong")
        };
        let _ = cache.settle(lease, Outcome::Verdict { verdict: verdict(0), upstream: "dc1".into() }, now);
    }

    fn failures(&self) -> usize {
        self.shared.gate.cache().stats().live
    }

    fn short(&self, name: &str) -> String {
        ShortHash(self.shared.gate.cache().hasher().name_key(name.as_bytes()).short()).to_string()
    }
}

/// How another member answers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Manner {
    /// Answers as this version does.
    Same,
    /// Answers with fields that this version does not know, wherever there can be any.
    Later,
    /// The member runs an earlier version that does not understand any query.
    Earlier,
    /// Does not answer.
    Gone,
}

/// The simulated other members. Records every frame that is exchanged with them.
struct Others {
    members: Vec<(&'static str, Manner, Member)>,
    frames: Mutex<Vec<Vec<u8>>>,
    barriers: Mutex<usize>,
}

impl Peers for Others {
    fn own_name(&self) -> Option<String> {
        Some("corp-0".to_owned())
    }

    fn gather(&self, query: Option<Vec<u8>>, limit: Duration) -> Awaited<'_, Gathered> {
        assert!(limit < Duration::from_secs(15), "the HTTP request ends then");
        Box::pin(async move {
            // Yield, so that the replies are not ready yet when the handler begins to wait.
            tokio::task::yield_now().await;
            *self.barriers.lock() += usize::from(query.is_none());
            let mut gathered = Gathered::default();
            for (name, manner, member) in &self.members {
                let answer = |query: &Vec<u8>| match manner {
                    Manner::Earlier => br#"{"error":"unknown query"}"#.to_vec(),
                    Manner::Later => with_more(&answer_member(&member.shared, &with_more(query))),
                    Manner::Same | Manner::Gone => answer_member(&member.shared, query),
                };
                if *manner == Manner::Gone {
                    gathered.missing.push((*name).to_owned());
                    continue;
                }
                let reply = query.as_ref().map(answer);
                self.frames.lock().extend(query.iter().chain(&reply).cloned());
                gathered.answers.push(((*name).to_owned(), reply));
            }
            gathered
        })
    }

    fn report(&self) -> Option<ClusterReport> {
        let members = self.members.iter().map(|(name, manner, member)| MemberReport {
            unlisted: false,
            different_key: false,
            removed: false,
            comparison: None,
            lockout: None,
            name: (*name).to_owned(),
            state: if *manner == Manner::Gone { MemberState::Suspect } else { MemberState::Alive },
            standing: MemberStanding::Joined,
            entries: member.failures() as u64,
            mode: Default::default(),
        });
        let members = members.collect();
        Some(ClusterReport {
            name: "mail/corp".to_owned(),
            node: "corp-0".to_owned(),
            joined: true,
            members,
            missing: Vec::new(),
        })
    }
}

/// Adds an unknown field to every object of the JSON.
fn with_more(octets: &[u8]) -> Vec<u8> {
    fn add(value: &mut Value) {
        match value {
            Value::Object(fields) => {
                fields.values_mut().for_each(add);
                fields.insert("fromALaterVersion".to_owned(), json!({"deep": [1, {"null": null}]}));
            }
            Value::Array(items) => items.iter_mut().for_each(add),
            _ => {}
        }
    }
    let mut value: Value = serde_json::from_slice(octets).expect("JSON");
    add(&mut value);
    value.to_string().into_bytes()
}

struct Cluster {
    own: Member,
    others: Arc<Others>,
    server: Server,
}

impl Cluster {
    /// Creates a cluster in which `corp-0` receives the API requests.
    fn new(others: &[(&'static str, Manner)]) -> Self {
        let own = Member::new(1);
        let members = others.iter().map(|(name, manner)| (*name, *manner, Member::new(1))).collect();
        let others = Arc::new(Others { members, frames: Mutex::default(), barriers: Mutex::default() });
        let api = Api::new(own.shared.clone(), own.settings.clone(), Arc::default(), Vec::new(), others.clone());
        let server = Server::serving(Some(Arc::new(api)), Time::Real);
        Self { own, others, server }
    }

    /// A cluster with three other members: one that answers, one of a later version, and one that does not answer.
    fn usual() -> Self {
        Self::new(&[("corp-3", Manner::Later), ("corp-1", Manner::Same), ("corp-2", Manner::Gone)])
    }

    fn member(&self, name: &str) -> &Member {
        let found = self.others.members.iter().find(|(known, _, _)| *known == name);
        &found.expect("a member").2
    }

    fn get(&self, path: &str) -> Value {
        let answer = self.server.get(path);
        assert_eq!(answer.status, 200, "{path}: {}", answer.body);
        answer.json()
    }

    fn flush(&self, name: &str) -> Value {
        self.server.flush(&json!({ "name": name }).to_string()).json()
    }
}

const ENCODED_ALICE: &str = "cn%3DAlice%20Secretname%2Cdc%3Dexample";

#[test]
fn a_flush_names_the_members_that_acknowledged_it_and_the_unreachable_ones() {
    let cluster = Cluster::usual();
    cluster.own.refused(ALICE, "one", 1);
    cluster.own.refused(ALICE, "two", 1);
    let flushed = cluster.flush(ALICE);
    let expected = json!({
        "acknowledged": ["corp-0", "corp-1", "corp-3"], "unreachable": ["corp-2"], "removed": 2, "lasting": true,
        "names": [ALICE],
    });
    assert_eq!(flushed, expected);
    assert_eq!(cluster.own.failures(), 0);
    cluster.own.refused("cn=bob", "one", 1);
    let all = cluster.server.flush(r#"{"all": true}"#).json();
    assert_eq!((&all["removed"], &all["unreachable"]), (&json!(1), &json!(["corp-2"])));
    assert_eq!(*cluster.others.barriers.lock(), 2);
    let frames = cluster.others.frames.lock().clone();
    let queries: Vec<_> = frames.iter().step_by(2).map(|frame| String::from_utf8_lossy(frame)).collect();
    assert_eq!(queries, [r#"{"kind":"save","changed":"cache"}"#; 4], "facts do the rest");
}

#[test]
fn a_flush_by_the_short_hash_of_a_name_clears_its_failures_on_every_member_that_knows_it() {
    let cluster = Cluster::usual();
    let short = cluster.own.short(ALICE);
    cluster.own.refused(ALICE, "one", 1);
    assert_eq!(cluster.flush(&short)["removed"], 1);
    assert_eq!(*cluster.others.barriers.lock(), 1, "known here: a fact, as by name");

    cluster.member("corp-1").refused(ALICE, "one", 1);
    cluster.member("corp-1").refused(ALICE, "two", 1);
    cluster.member("corp-3").refused(ALICE, "two", 1);
    cluster.member("corp-3").refused("cn=bob", "two", 1);
    let flushed = cluster.flush(&short);
    let expected = json!({
        "acknowledged": ["corp-0", "corp-1", "corp-3"], "unreachable": ["corp-2"], "removed": 2, "lasting": true,
    });
    assert_eq!(flushed, expected);
    assert_eq!((cluster.member("corp-1").failures(), cluster.member("corp-3").failures()), (0, 1));

    let nobody = cluster.flush(&short);
    assert_eq!((&nobody["removed"], &nobody["lasting"]), (&json!(0), &json!(false)));
    let (outcome, told) = run(Verb::Flush { name: short }, &cluster.server.options()).expect("answered");
    assert_eq!(outcome, ExitOutcome::Fault);
    assert!(told.contains("Not flushed: corp-2. No member that answered knows"), "{told}");
}

#[test]
fn explain_merges_the_members_answers_and_shows_where_they_differ() {
    let cluster = Cluster::usual();
    cluster.own.refused(ALICE, "one", 3);
    cluster.member("corp-1").refused(ALICE, "one", 5);
    cluster.member("corp-1").refused(ALICE, "two", 0);
    cluster.member("corp-3").refused("CN=alice secretname, DC=Example", "one", 4);
    let explained = cluster.get(&format!("/api/v1/explain?name={ENCODED_ALICE}"));
    assert_eq!(explained["name"], ALICE);
    assert_eq!(explained["shortHash"], cluster.own.short(ALICE));
    let hits = |value: &Value| -> Vec<u64> {
        value.as_array().expect("entries").iter().map(|entry| entry["hits"].as_u64().expect("hits")).collect()
    };
    assert_eq!(hits(&explained["entries"]), [12, 0]);
    assert_eq!(
        explained["next"],
        "the cache rejects 2 incorrect passwords; every other password is forwarded to the directory"
    );
    let nodes = explained["nodes"].as_array().expect("nodes");
    let shown: Vec<_> = nodes.iter().map(|node| (node["node"].as_str(), hits(&node["entries"]))).collect();
    assert_eq!(shown[0], (Some("corp-0"), vec![3]));
    assert_eq!((shown[1].0, shown[1].1.iter().sum::<u64>()), (Some("corp-1"), 5));
    assert_eq!(shown[2], (Some("corp-3"), vec![4]));
    assert_eq!(explained["answered"], json!(["corp-0", "corp-1", "corp-3"]));
    assert_eq!(explained["missing"], json!(["corp-2"]));

    let (_, text) = run(Verb::Explain { name: ALICE.to_owned() }, &cluster.server.options()).expect("answered");
    assert!(text.contains("MEMBER  KNOWS A LOGIN  BIND WAITING  WRONG PASSWORD"), "{text}");
    assert!(text.ends_with("\nDid not answer: corp-2.\n"), "{text}");
}

#[test]
fn explain_says_that_no_failed_login_came_through_the_proxy_only_if_every_member_answered() {
    let path = format!("/api/v1/explain?name={ENCODED_ALICE}");
    for (manner, step) in [
        (Manner::Same, "no failed login for this name came through bindproxy in the last"),
        (Manner::Gone, "but the data from corp-1 is missing"),
    ] {
        let cluster = Cluster::new(&[("corp-1", manner)]);
        cluster.member("corp-1").refused("cn=bob", "one", 4);
        let explained = cluster.get(&path);
        assert!(explained["nextSteps"].to_string().contains(step), "{explained}");
        assert_eq!(explained["recordedForSeconds"].is_u64(), manner == Manner::Same);
        cluster.member("corp-1").refused(ALICE, "one", 4);
        let devices = cluster.get(&path)["devices"].as_array().map(Vec::len);
        assert_eq!(devices, (manner != Manner::Gone).then_some(1));
    }
}

#[test]
fn the_explain_command_finds_a_users_device_among_a_thousand_devices_with_more_failed_logins() {
    let cluster = Cluster::new(&[("corp-1", Manner::Same)]);
    (0..1_100).for_each(|number| cluster.member("corp-1").refused(&format!("cn=busy-{number}"), "one", 3));
    cluster.member("corp-1").refused(ALICE, "one", 2);
    let short = cluster.own.short(ALICE);
    for who in [ENCODED_ALICE, "secretname", &short] {
        assert_eq!(cluster.get(&format!("/api/v1/explain?name={who}"))["devices"][0]["name"], ALICE, "{who}");
    }
}

#[test]
fn explain_accepts_the_short_hash_of_a_name_if_any_member_knows_it() {
    let cluster = Cluster::usual();
    let short = cluster.own.short(ALICE);
    let path = format!("/api/v1/explain?name={short}");
    let unknown = cluster.server.get(&path);
    assert_eq!(unknown.status, 404);
    assert!(unknown.error().contains("corp-2 did not answer"), "{}", unknown.body);
    let nothing = cluster.get(&format!("/api/v1/explain?name={ENCODED_ALICE}"));
    assert!(nothing["next"].as_str().is_some_and(|next| next.starts_with("nothing is known")), "{nothing}");
    assert_eq!(nothing["nodes"].as_array().map(Vec::len), Some(3));

    cluster.member("corp-3").refused(ALICE, "one", 4);
    let explained = cluster.get(&path);
    assert_eq!((&explained["shortHash"], &explained["entries"][0]["hits"]), (&json!(short), &json!(4)));
    cluster.own.refused(ALICE, "one", 2);
    assert_eq!(cluster.get(&path)["entries"][0]["hits"], 6, "known here and there");
}

#[test]
fn the_list_of_devices_with_repeated_failed_logins_sums_all_members_counts_and_shows_account_names() {
    let cluster = Cluster::usual();
    cluster.own.refused(ALICE, "one", 3);
    cluster.own.refused("cn=bob", "one", 4);
    cluster.member("corp-1").refused(ALICE, "one", 5);
    cluster.member("corp-3").refused("cn=carol", "one", 6);
    let report = cluster.get("/api/v1/offenders?limit=3");
    let shown: Vec<_> = report["offenders"]
        .as_array()
        .expect("offenders")
        .iter()
        .map(|offender| json!([offender["name"], offender["source"], offender["suppressed"], offender["nodes"]]))
        .collect();
    let expected = [
        json!([ALICE, "10.0.0.7", 8, ["corp-0", "corp-1"]]),
        json!(["cn=carol", "10.0.0.7", 6, ["corp-3"]]),
        json!(["cn=bob", "10.0.0.7", 4, ["corp-0"]]),
    ];
    assert_eq!(shown, expected);
    assert_eq!(report["offenders"][0]["shortHash"], cluster.own.short(ALICE));
    assert_eq!(report["offenders"][0]["overcount"], 0);
    assert_eq!((&report["missing"], &report["truncated"]), (&json!(["corp-2"]), &json!(false)));
    assert_eq!(cluster.get("/api/v1/offenders?limit=2")["truncated"], true);

    let (outcome, text) = run(Verb::Offenders { limit: 20 }, &cluster.server.options()).expect("answered");
    assert_eq!(outcome, ExitOutcome::Done);
    assert!(text.contains("corp-0, corp-1\n") && text.ends_with("\nDid not answer: corp-2.\n"), "{text}");
}

#[test]
fn the_report_sums_the_counts_of_all_members() {
    let cluster = Cluster::usual();
    cluster.own.refused(ALICE, "one", 3);
    cluster.member("corp-1").refused(ALICE, "one", 5);
    cluster.member("corp-3").refused("cn=bob", "one", 4);
    for member in [&cluster.own, cluster.member("corp-1")] {
        let policy = LockoutPolicy { max_failures: 3, window: None, lockout: None };
        member.shared.gate.set_lockout(Some(Lockout::After(policy)));
        member.logs_in(ALICE);
        member.refused(ALICE, "two", 3);
    }
    let report = cluster.get("/api/v1/report?days=2");
    // Both members have seen the same device, so it counts as one prevented lockout.
    assert_eq!(report["total"], json!({"refused": 18, "forwarded": 0, "lockoutsPrevented": 1}), "{report}");
    assert_eq!(report["byDay"].as_array().map(Vec::len), Some(1));
    assert_eq!(report["devices"]["offenders"].as_array().map(Vec::len), Some(2));
    assert_eq!(report["devices"]["missing"], json!(["corp-2"]));
}

#[test]
fn a_member_that_does_not_understand_an_admin_query_is_listed_as_not_having_answered() {
    let cluster = Cluster::new(&[("corp-1", Manner::Earlier), ("corp-2", Manner::Same)]);
    cluster.own.refused(ALICE, "one", 3);
    for path in ["/api/v1/offenders".to_owned(), format!("/api/v1/explain?name={ENCODED_ALICE}")] {
        let report = cluster.get(&path);
        assert_eq!(report["answered"], json!(["corp-0", "corp-2"]), "{path}");
        assert_eq!(report["missing"], json!(["corp-1"]), "{path}");
    }
    assert_eq!(cluster.flush("~00000000")["unreachable"], json!(["corp-1"]));
    assert_eq!(cluster.flush(ALICE)["unreachable"], json!([]), "a barrier asks nothing new");
}

#[test]
fn a_restarted_member_is_not_also_reported_as_unreachable() {
    let cluster = Cluster::new(&[("corp-1", Manner::Gone), ("corp-1", Manner::Same), ("corp-2", Manner::Gone)]);
    let flushed = cluster.flush(ALICE);
    assert_eq!(flushed["acknowledged"], json!(["corp-0", "corp-1"]));
    assert_eq!(flushed["unreachable"], json!(["corp-2"]));
}

#[test]
fn status_shows_the_members() {
    let cluster = Cluster::usual();
    cluster.member("corp-1").refused(ALICE, "one", 0);
    let report = cluster.get("/api/v1/status");
    let expected = json!({"name": "mail/corp", "node": "corp-0", "joined": true, "members": [
        {"name": "corp-3", "state": "alive", "standing": "joined", "entries": 0, "mode": "enforce"},
        {"name": "corp-1", "state": "alive", "standing": "joined", "entries": 1, "mode": "enforce"},
        {"name": "corp-2", "state": "suspect", "standing": "joined", "entries": 0, "mode": "unknown"},
    ]});
    assert_eq!(report["cluster"], expected);
    let (_, text) = run(Verb::Status, &cluster.server.options()).expect("answered");
    let shown = "cluster      mail/corp\nthis member  corp-0, joined\n\
                 MEMBER  STATE    STANDING  ENTRIES  MODE\n\
                 corp-3  alive    joined          0  Enforce\n\
                 corp-1  alive    joined          1  Enforce\n\
                 corp-2  suspect  joined          0  unknown\n";
    assert!(text.ends_with(shown), "{text}");
    let as_json = AdminArgs { output: Output::Json, ..cluster.server.options() };
    let (_, text) = run(Verb::Status, &as_json).expect("answered");
    assert_eq!(serde_json::from_str::<Value>(&text).expect("JSON")["cluster"], expected);
}

#[test]
fn status_warns_of_differing_cache_modes_only_for_members_whose_mode_is_known() {
    let cluster = Cluster::new(&[("corp-1", Manner::Later), ("corp-2", Manner::Earlier), ("corp-3", Manner::Gone)]);
    assert_eq!(cluster.get("/api/v1/status")["warnings"], Value::Null);
    let mixed = |listener: &str| ModeReport { mode: Mode::Mixed, shadow_listeners: vec![listener.to_owned()] };
    cluster.own.shared.status.set_mode(mixed("mail"));
    cluster.member("corp-1").shared.status.set_mode(mixed("wiki"));
    let report = cluster.get("/api/v1/status");
    assert_eq!([0, 1, 2].map(|at| report["cluster"]["members"][at]["mode"].clone()), ["mixed", "unknown", "unknown"]);
    let warning = report["warnings"][0].as_str().expect("a warning");
    assert!(warning.contains("(corp-0: Shadow only at mail, corp-1: Shadow only at wiki)"), "{warning}");
}

#[test]
fn statusz_shows_the_members_but_none_of_their_cached_data() {
    let cluster = Cluster::usual();
    cluster.own.refused(ALICE, "one", 3);
    let report = cluster.get("/statusz");
    let expected = json!({"node": "corp-0", "joined": true, "members": [
        {"name": "corp-3", "state": "alive"},
        {"name": "corp-1", "state": "alive"},
        {"name": "corp-2", "state": "suspect"},
    ]});
    assert_eq!(report["cluster"], expected);
    let upstream = json!({
        "name": "a", "up": true, "pending": true, "reason": "Healthy", "message": null, "lockout": {"reason": "NotAsked"},
    });
    assert_eq!(report["upstreams"], json!([upstream]));
    let text = report.to_string();
    for secret in ["Secretname", "10.0.0.7", "~"] {
        assert!(!text.contains(secret), "{text}");
    }
}

/// Members send each other the names of offenders (accounts that keep getting incorrect passwords). All other messages
/// that they exchange for the admin API contain only hashes.
#[test]
fn members_exchange_no_passwords_and_only_the_names_of_accounts_that_keep_getting_wrong_passwords() {
    let cluster = Cluster::new(&[("corp-1", Manner::Same), ("corp-2", Manner::Same)]);
    for (member, password) in [("corp-1", "Passw0rd-s3cret"), ("corp-2", "0ther-s3cret")] {
        cluster.member(member).refused(ALICE, password, 5);
    }
    let short = cluster.own.short(ALICE);
    for path in [format!("/api/v1/explain?name={ENCODED_ALICE}"), format!("/api/v1/explain?name={short}")] {
        assert_eq!(cluster.get(&path)["entries"].as_array().map(Vec::len), Some(2));
    }
    assert_eq!(cluster.get("/api/v1/offenders")["offenders"][0]["name"], ALICE, "the report itself has the name");
    cluster.flush(ALICE);
    cluster.flush(&short);
    let frames = cluster.others.frames.lock();
    assert!(frames.len() >= 16, "{}", frames.len());
    for frame in frames.iter() {
        let text = String::from_utf8_lossy(frame).to_lowercase();
        let names = if text.contains("\"pairs\"") { &[][..] } else { &["alice", "secretname", "example", "cn="] };
        for secret in ["s3cret", "passw0rd"].iter().chain(names) {
            assert!(!text.contains(secret), "{secret}: {text}");
        }
    }
}

#[test]
fn an_invalid_query_gets_an_error_and_changes_nothing() {
    let member = Member::new(1);
    member.refused(ALICE, "one", 1);
    let asked = |query: &str| serde_json::from_slice::<Value>(&answer_member(&member.shared, query.as_bytes()));
    assert_eq!(asked(r#"{"kind":"audit"}"#).expect("JSON"), json!({"error": "unknown query"}));
    let long = format!(r#"{{"kind":"flushShort","short":"{}"}}"#, "~".repeat(100_000));
    let deep = "[".repeat(100_000);
    for query in ["", "\0", "{}", r#"{"kind":"flushShort","short":"cn=a"}"#, r#"{"kind":[]}"#, &long, &deep] {
        assert_eq!(asked(query).expect("JSON"), json!({"error": "malformed query"}), "{query:.40}");
    }
    let many = json!({"kind": "explain", "keys": vec!["00000000000000000000000000000000"; 400]}).to_string();
    assert_eq!(asked(&many).expect("JSON")["entries"], json!([]));
    let huge = json!({"kind": "offenders", "limit": u32::MAX}).to_string();
    assert_eq!(asked(&huge).expect("JSON")["pairs"].as_array().map(Vec::len), Some(1));
    assert_eq!(member.failures(), 1);
}
