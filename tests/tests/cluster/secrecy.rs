//! The messages, logs and metrics of a member contain no password and no name, nor a hash that anybody could compute.
//! Only two reports, which other members have to ask for, contain names: the ranking of the sources of failed logins,
//! and the accounts that a sprayed password logged in to.

use std::io::Write as _;
use std::process::{Command, Stdio};

use bindproxy_core::cluster::message::Message;
use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::login;
use bindproxy_tests::lab::impostor::Impostor;
use bindproxy_tests::{request, scrape, wait};

use crate::fixture::{SOON, plan, slapd};
use crate::forged::lab_with_a_listener;

const STALE: &str = "stale-Pa55word-that-must-not-be-seen";
const RIGHT: &str = "right-Pa55word-that-must-not-be-seen";
const UID: &str = "secret-Person-of-the-lab";

/// Returns the secrets that must not appear in any output, each with a label for the assertion message.
fn forbidden(dn: &str) -> Vec<(String, Vec<u8>)> {
    with_hashes(&[STALE, RIGHT, UID, dn, &dn.to_lowercase(), &UID.to_lowercase(), &dn.to_uppercase()])
}

fn with_hashes(texts: &[&str]) -> Vec<(String, Vec<u8>)> {
    let mut all = Vec::new();
    for &text in texts {
        all.push((text.to_owned(), text.as_bytes().to_vec()));
        for algorithm in ["-md5", "-sha1", "-sha256", "-sha512", "-blake2b512"] {
            let hash = openssl(&["dgst", algorithm, "-binary"], text.as_bytes());
            let hex: String = hash.iter().map(|octet| format!("{octet:02x}")).collect();
            let base64 = openssl(&["base64", "-A"], &hash);
            all.push((format!("{algorithm} of {text} in base64"), base64[..20].to_vec()));
            all.push((format!("{algorithm} of {text} in hexadecimal"), hex.as_bytes()[..32].to_vec()));
            // Search for the first 16 bytes of each hash, because a leaked hash may be truncated to that length.
            all.push((format!("{algorithm} of {text}"), hash[..16].to_vec()));
        }
    }
    all
}

fn openssl(arguments: &[&str], input: &[u8]) -> Vec<u8> {
    let mut child = Command::new("openssl")
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("start openssl");
    child.stdin.take().expect("a pipe").write_all(input).expect("write to openssl");
    let output = child.wait_with_output().expect("wait for openssl");
    assert!(output.status.success());
    output.stdout
}

fn contains(octets: &[u8], wanted: &[u8]) -> bool {
    octets.windows(wanted.len()).any(|part| part == wanted)
}

#[test]
fn cluster_messages_logs_and_metrics_contain_no_passwords_or_names() {
    let (lab, waiting) = lab_with_a_listener();
    let dn = slapd().add_user(UID, RIGHT);
    for pod in lab.pods() {
        assert_eq!(login(pod, &dn, STALE).0, 49);
        assert_eq!(login(pod, &dn, RIGHT).0, 0);
    }
    let mut user = lab.pod(0).endpoint().connect();
    assert_eq!(user.bind(&dn, RIGHT), 0);
    assert_eq!(user.ask(&request::password_modify(None, Some(RIGHT), STALE)).code(), 0);
    assert_eq!(login(lab.pod(0), &dn, "yet-another").0, 49);
    // Include the admin API's queries to other members, and their replies.
    let _explained = lab.pod(0).ask_api(&format!("/api/v1/explain?name={dn}"));
    let _offenders = lab.pod(0).ask_api("/api/v1/offenders?limit=10");
    let _flushed = lab.pod(0).flush(&dn);
    waiting.wait_to_hear("a query", |message| matches!(message, Message::Query { .. }));

    let heard = waiting.end();
    let messages: Vec<&Message> = heard.iter().flat_map(|heard| &heard.messages).collect();
    let told = messages.iter().filter(|message| matches!(message, Message::Facts { .. })).count();
    let asked = messages.iter().filter(|message| matches!(message, Message::Query { .. })).count();
    println!("{} messages, {told} with facts, {asked} queries", messages.len());
    assert!(told > 0 && asked > 0, "nothing was captured that could give anything away: {messages:?}");

    let mut places: Vec<(String, Vec<u8>)> =
        heard.into_iter().map(|heard| ("a frame".to_owned(), heard.octets)).collect();
    for pod in lab.pods() {
        let (_, metrics) = scrape::get(pod.admin(), "/metrics").expect("metrics");
        places.push((format!("the metrics of {}", pod.name()), metrics.into_bytes()));
        places.push((format!("the log of {}", pod.name()), pod.log().into_bytes()));
    }
    for (what, wanted) in forbidden(&dn) {
        for (place, octets) in &places {
            assert!(!contains(octets, &wanted), "{place} contains {what}");
        }
        // Check that the search would find a secret if one were present.
        assert!(contains(&[b"...", &wanted[..], b"..."].concat(), &wanted));
    }
}

#[test]
fn a_sprayed_password_is_never_revealed_even_as_a_hash() {
    let lab = Lab::start(&plan(1).section("spraying", "names: 3").section("audit", "output: {stdout: true}"));
    let (pod, credentials) = (lab.pod(0), lab.credentials());
    for (number, password) in ["a", "b", "c", STALE].into_iter().enumerate() {
        let dn = slapd().add_user(&format!("sprayed-{number}"), password);
        assert_eq!(login(pod, &dn, STALE).0, if password == STALE { 0 } else { 49 });
    }
    wait::until_true("the audit event", SOON, || pod.log().contains("sprayed-password-accepted"));
    let (cluster, authority) = (&credentials.cluster, &credentials.authority);
    let mut member = Impostor::new(&authority.member("genuine", cluster), &authority.ca_file, cluster, cluster);
    let greeting = member.dial(pod.cluster_address(), &[]).hello().expect("a greeting").clone();
    (member.hello.now, member.hello.keys) = (greeting.now, greeting.keys);
    let query = Message::Query { number: 1, body: br#"{"kind":"sprays"}"#.to_vec() };
    let heard = member.dial(pod.cluster_address(), &[query]);
    let reply = heard.messages.iter().find_map(|message| match message {
        Message::Reply { number: _, body } => Some(String::from_utf8_lossy(body).into_owned()),
        _ => None,
    });
    let reply = reply.unwrap_or_else(|| panic!("no reply in {:?}", heard.messages));
    assert!(reply.contains("uid=sprayed-3,"), "{reply}");
    // The key of the hash is not known here, but a hash would be a long run of digits.
    assert!(reply.split(|c: char| !c.is_ascii_hexdigit()).all(|digits| digits.len() < 6), "{reply}");

    let (_, metrics) = scrape::get(pod.admin(), "/metrics").expect("metrics");
    for (what, wanted) in with_hashes(&[STALE]) {
        for octets in [&heard.octets, metrics.as_bytes(), pod.log().as_bytes()] {
            assert!(!contains(octets, &wanted), "{what} is in {}", String::from_utf8_lossy(octets));
        }
    }
}
