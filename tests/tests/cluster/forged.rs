//! A peer with false credentials gets no gossip, and nothing that it says is accepted.

use std::net::SocketAddr;

use bindproxy_core::cluster::message::{HelloRefusal, Message};
use bindproxy_core::store::{Digest, Fact, FailureFact, NameKey, Origin, Stamp, Verdict};
use bindproxy_core::time::Tick;
use bindproxy_tests::certificates::Authority;
use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::login;
use bindproxy_tests::lab::impostor::{Heard, Impostor, Recorder, Waiting, replay};
use bindproxy_tests::lab::plan::Discovery;
use bindproxy_tests::ldap::Frame;
use bindproxy_tests::wait;

use crate::fixture::{SOON, plan, slapd};

/// The port of the first impostor. The others listen on the following ports.
const FIRST_PORT: u16 = 7950;

/// Two pods that connect to each other and to addresses of the test process, where fake peers may listen.
fn lab(impostors: u16) -> Lab {
    let mut lab = Lab::prepare(&plan(2).discovery(Discovery::Static));
    let mut list: Vec<SocketAddr> = lab.pods().iter().map(|pod| pod.cluster_address()).collect();
    list.extend((0..impostors).map(|number| lab.root(FIRST_PORT + number)));
    let list: Vec<String> = list.iter().map(|address| format!("\"{address}\"")).collect();
    for number in 0..2 {
        lab.pod_mut(number).set_discovery(&format!("{{static: [{}]}}", list.join(", ")));
    }
    lab.launch(&[0, 1]);
    lab.wait_until_whole(SOON);
    lab
}

fn rejected(lab: &Lab) -> f64 {
    lab.pods().iter().map(|pod| pod.metric("bindproxy_cluster_rejected_total", &[])).sum()
}

/// Returns a message with forged failed binds for `count` nonexistent names.
fn invented(count: u8, now: Tick) -> Message {
    // The shortest answer of a directory: invalidCredentials.
    let verdict = Verdict::from_octets(&[0x61, 7, 0x0A, 1, 49, 4, 0, 4, 0]).expect("a verdict");
    let facts = (0..count)
        .map(|number| {
            Fact::Failure(FailureFact {
                name: NameKey([number; 16]),
                digest: Digest([number; 16]),
                stamp: Stamp::new(now, Origin::new(7)),
                expires: now.after(std::time::Duration::from_secs(600)),
                level: 1,
                password_version: None,
                verdict: std::sync::Arc::new(verdict.clone()),
            })
        })
        .collect();
    Message::Facts { sent: now, facts }
}

struct Case {
    what: &'static str,
    impostor: Impostor,
    /// The metric label under which this fake peer's connection is counted as rejected. `None` for the genuine member,
    /// a control which shows that the fake peers could have received gossip.
    counted: Option<&'static str>,
}

fn cases(lab: &Lab, other_authority: &Authority) -> Vec<Case> {
    let cluster = &lab.credentials().cluster;
    let authority = &lab.credentials().authority;
    let ca = &authority.ca_file;
    let member = authority.member("genuine", cluster);
    let knowing = |identity, says: &str| Impostor::new(identity, ca, cluster, says).with_the_right_keys();
    vec![
        Case {
            what: "another authority",
            impostor: knowing(&other_authority.member("other-authority", cluster), cluster),
            counted: Some("auth"),
        },
        Case {
            what: "the right authority, another identity",
            impostor: knowing(&authority.member("other-identity", "lab/other"), cluster),
            counted: Some("identity"),
        },
        Case {
            what: "the right authority, no identity",
            impostor: knowing(&authority.client("no-identity", "a client"), cluster),
            counted: Some("identity"),
        },
        Case { what: "another cluster's name", impostor: knowing(&member, "lab/other"), counted: Some("cluster") },
        Case {
            what: "another hashing key",
            impostor: Impostor::new(&member, ca, cluster, cluster),
            counted: Some("key"),
        },
        Case { what: "nothing wrong", impostor: knowing(&member, cluster), counted: None },
    ]
}

/// Counts the received messages that reveal something. Queries for a peer's settings (its profile) are excluded for a
/// peer with the cluster's certificate, which is asked so that `status` can name its hashing key.
fn knowledge(heard: &Heard, counted: Option<&str>) -> usize {
    let is_profile = |body: &[u8]| body.starts_with(br#"{"kind":"profile","#);
    let profiles = heard.messages.iter().filter(|it| matches!(it, Message::Query { body, .. } if is_profile(body)));
    heard.knowledge() - if counted == Some("key") { profiles.count() } else { 0 }
}

/// Waits until both pods have greeted each other and the genuine test member, which does not dial back.
fn wait_until_dialled(lab: &Lab) {
    wait::until_true("the genuine one to be told things", SOON, || {
        lab.pods().iter().all(|pod| pod.links("out") >= 2.0)
    });
}

/// Two pods, and a genuine member that answers their pings and nothing else.
pub(crate) fn lab_with_a_listener() -> (Lab, Waiting) {
    let lab = lab(1);
    let cluster = &lab.credentials().cluster;
    let authority = &lab.credentials().authority;
    let member = authority.member("genuine", cluster);
    let genuine = Impostor::new(&member, &authority.ca_file, cluster, cluster).with_the_right_keys();
    let waiting = genuine.wait_at(lab.root(FIRST_PORT));
    wait_until_dialled(&lab);
    (lab, waiting)
}

/// The coordinating member's connections stay open, so binds for its names proceed only when the wait for its
/// permission times out.
#[test]
fn binds_are_still_forwarded_if_the_coordinating_member_answers_pings_but_not_permission_requests() {
    let (lab, coordinator) = lab_with_a_listener();
    // Enough names that the silent member coordinates some of them.
    for number in 0..60 {
        let dn = slapd().add_user(&format!("unanswered-{number}"), "right");
        assert_eq!(login(lab.pod(number % 2), &dn, "stale").0, 49);
        assert_eq!(login(lab.pod(number % 2), &dn, "right").0, 0);
    }
    coordinator.wait_to_hear("a question for a lease", |message| matches!(message, Message::Ask { .. }));
    coordinator.end();
}

/// Each impostor dials a member that has cached failures, sends it forged ones, and requests all of its data. Then all
/// impostors listen where members dial them, while the members cache new failures.
#[test]
fn a_peer_that_is_no_member_gets_no_gossip() {
    let lab = lab(6);
    let target = lab.pod(0).cluster_address();
    let other_authority = Authority::new(&lab.scratch().join("other-authority"));
    let before = slapd().add_user("forged-before", "right");
    assert_eq!(login(lab.pod(0), &before, "stale").0, 49);
    lab.wait_until_equal(1.0, SOON);

    let mut cases = cases(&lab, &other_authority);
    let greeting = cases.last().expect("the genuine one").impostor.dial(target, &[]);
    let greeting = greeting.hello().expect("a genuine member is greeted").clone();
    for Case { what, impostor, counted } in &mut cases {
        impostor.hello.now = greeting.now;
        if counted.is_none() {
            impostor.hello.keys = greeting.keys;
        }
        let count = |reason| lab.pod(0).metric("bindproxy_cluster_rejected_total", &[("reason", reason)]);
        let before = counted.map(count);
        let heard = impostor.dial(target, &[invented(5, greeting.now), Message::SnapshotRequest { cursor: 0 }]);
        println!(
            "{what}, dialling: {} messages, {} with knowledge, end {:?}",
            heard.messages.len(),
            heard.knowledge(),
            heard.end
        );
        assert_eq!(knowledge(&heard, *counted) > 0, counted.is_none(), "{what}: {heard:?}");
        if let (Some(reason), Some(before)) = (*counted, before) {
            wait::until_true(&format!("{what} to be counted as {reason}"), SOON, || count(reason) > before);
            assert_eq!(lab.pod(0).entries(), 1.0, "{what} was believed");
        }
        if *counted == Some("cluster") {
            let refused = |message: &Message| matches!(message, Message::Refused(HelloRefusal::OtherCluster));
            assert!(heard.messages.iter().any(refused), "{what}: {heard:?}");
        }
    }
    lab.wait_until_equal(6.0, SOON);

    let waiting: Vec<_> = cases
        .into_iter()
        .zip(FIRST_PORT..)
        .map(|(Case { what, impostor, counted }, port)| (what, counted, impostor.wait_at(lab.root(port))))
        .collect();
    for (what, _, waiting) in &waiting {
        wait::until_true(&format!("both pods to dial {what}"), SOON, || waiting.connections() >= 2);
    }
    wait_until_dialled(&lab);
    let news = slapd().add_user("forged-news", "right");
    assert_eq!(login(lab.pod(0), &news, "stale").0, 49);
    wait::until_true("the news at the other pod", SOON, || lab.pod(1).entries() == 7.0);
    let (.., genuine) = waiting.last().expect("the genuine one");
    genuine.wait_to_hear("the news at the genuine one", |message| matches!(message, Message::Facts { .. }));
    for (what, counted, waiting) in waiting {
        let connections = waiting.connections();
        let all = waiting.end();
        let knowledge: usize = all.iter().map(|heard| knowledge(heard, counted)).sum();
        println!("{what}, waiting: {connections} connections, {knowledge} messages with knowledge");
        assert_eq!(knowledge > 0, counted.is_none(), "{what}: {all:?}");
    }
    assert_eq!(slapd().binds(&news), 1);
    for pod in lab.pods() {
        assert_eq!(pod.metric("bindproxy_panics_total", &[]), 0.0);
    }
}

/// Replays the recorded bytes that a genuine member sent on a cluster connection.
#[test]
fn a_replayed_connection_gets_no_gossip() {
    let lab = Lab::start(&plan(2));
    let cluster = lab.credentials().cluster.clone();
    let authority = &lab.credentials().authority;
    let member = authority.member("genuine", &cluster);
    let mut genuine = Impostor::new(&member, &authority.ca_file, &cluster, &cluster);
    let target = lab.pod(0).cluster_address();
    let greeted = genuine.dial(target, &[]);
    let hello = greeted.hello().expect("a genuine member is greeted");
    (genuine.hello.keys, genuine.hello.now) = (hello.keys, hello.now);
    let recorder = Recorder::before(target);
    let heard = genuine.dial(recorder.address, &[invented(3, hello.now), Message::SnapshotRequest { cursor: 0 }]);
    assert!(heard.knowledge() > 0, "the first time it is believed and answered: {heard:?}");
    lab.wait_until_equal(3.0, SOON);
    let recorded = recorder.recorded();
    assert!(recorded.len() > 1_000, "{} octets were recorded", recorded.len());
    let _flushed = lab.pod(0).flush_all();
    lab.wait_until_equal(0.0, SOON);

    let refused = || lab.pod(0).metric("bindproxy_cluster_rejected_total", &[("reason", "auth")]);
    let counted = refused();
    let answer = replay(target, &recorded);
    println!("{} octets were replayed, {} came back", recorded.len(), answer.len());
    // The answer is only the first flight of a TLS handshake, which cannot be read or continued without the key of the
    // recorded connection.
    assert!(answer.len() < 4_000, "{} octets came back", answer.len());
    wait::until_true("the replay to be counted", SOON, || refused() > counted);
    for pod in lab.pods() {
        assert_eq!(pod.entries(), 0.0, "{} believed a replay", pod.name());
    }
    assert_eq!(lab.pod(0).peers("alive"), 1.0, "the other pod alone");
}

/// Sends bytes to the cluster port that are not a member's greeting at all.
#[test]
fn garbage_on_the_cluster_port_is_rejected_and_does_no_harm() {
    let lab = Lab::start(&plan(2));
    let target = lab.pod(0).cluster_address();
    let counted = rejected(&lab);
    for octets in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0; 100], &[0xFF; 70_000], &[0x16, 3, 1, 0x40, 0]] {
        let answer = replay(target, octets);
        assert!(answer.len() < 100, "{}", answer.escape_ascii());
    }
    wait::until_true("the noise to be counted", SOON, || rejected(&lab) > counted);
    lab.wait_until_whole(SOON);
    let dn = slapd().add_user("noise", "right");
    let answer: Frame = lab.pod(0).endpoint().connect().ask(&bindproxy_tests::request::bind(&dn, "stale"));
    assert_eq!(answer.code(), 49);
    lab.wait_until_equal(1.0, SOON);
    assert_eq!(lab.pod(0).metric("bindproxy_panics_total", &[]), 0.0);
}
