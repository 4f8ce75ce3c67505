//! Tests the scenario that `bindproxy demo` plays.

use std::future::pending;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use bindproxy::demo::{Options, log_in, run, serve_directory};
use bindproxy_directory::client::Client;
use bindproxy_testkit::wait::eventually;

fn options() -> Options {
    let any = "127.0.0.1:0".parse().unwrap();
    Options { listen: any, admin: any, once: true }
}

#[tokio::test]
async fn the_demo_ends_by_showing_the_failures_that_the_directory_counted() {
    let mut out = Vec::new();
    run(options(), pending(), &mut out, false).await.unwrap();
    let text = String::from_utf8(out).unwrap();
    println!("{text}");
    assert_eq!(text.lines().last(), Some("directory counted: direct 20, through bindproxy 1"));
    assert!(text.contains("  locked\n") && text.contains("welcome, dn:uid=alice,ou=people,dc=example,dc=org"));
    assert!(text.lines().all(|line| line.chars().count() <= 100), "no line needs a wide terminal");
    assert!(!text.contains('\x1b'), "no colours where nobody looks");
}

#[tokio::test]
async fn ports_in_use_are_reported_before_anything_starts() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let listen = taken.local_addr().unwrap();
    let mut out = Vec::new();
    let outcome = run(Options { listen, ..options() }, pending(), &mut out, false).await;
    let message = outcome.unwrap_err().to_string();
    assert!(message.contains("--listen") && message.contains(&listen.to_string()), "{message}");
    assert!(out.is_empty());
}

/// A terminal that the test reads while the demo runs.
#[derive(Clone, Default)]
struct Paper(Arc<parking_lot::Mutex<Vec<u8>>>);

impl std::io::Write for Paper {
    fn write(&mut self, octets: &[u8]) -> std::io::Result<usize> {
        self.0.lock().extend_from_slice(octets);
        Ok(octets.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

impl Paper {
    async fn shows(&self, text: &str) -> String {
        let shown = || String::from_utf8(self.0.lock().clone()).unwrap();
        eventually(text, || shown().contains(text)).await;
        shown()
    }
}

#[tokio::test]
async fn the_demo_keeps_serving_and_shows_what_reaches_the_directory() {
    let paper = Paper::default();
    let mut out = paper.clone();
    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let demo = tokio::spawn(async move {
        let stop = async {
            stopped.await.unwrap();
            Ok(())
        };
        let options = Options { once: false, ..options() };
        run(options, stop, &mut out, false).await
    });
    let shown = paper.shows("What reaches the directory").await;
    assert!(shown.contains("directory counted: direct 20, through bindproxy 1\n"));
    let get = async |marker: &str, path: &'static str| {
        let address = shown.split_once(marker).unwrap().1.split(['/', '\n']).next().unwrap().parse().unwrap();
        let (answered, answer) = tokio::sync::oneshot::channel();
        std::thread::spawn(move || answered.send(bindproxy_testkit::scrape::get(address, path)));
        answer.await.unwrap().unwrap().1
    };
    for (marker, path, expected) in [
        ("--admin http://", "/api/v1/explain?name=alice", "Alice Archer can log in. One device still sends an old"),
        ("--admin http://", "/api/v1/explain?name=bob", "Bob Baker cannot log in through Webmail"),
        ("--admin http://", "/api/v1/report", "\"forwarded\":3,\"lockoutsPrevented\":2"),
        ("http://", "/status", "Cannot log in through Webmail"),
    ] {
        let answer = get(marker, path).await;
        assert!(answer.contains(expected), "{answer}");
    }
    let (_, address) = shown.split_once("ldapwhoami -x -H ldap://").unwrap();
    let address: SocketAddr = address.split(' ').next().unwrap().parse().unwrap();
    let mut phone = Client::connect(address).await.unwrap();
    let alice = "uid=alice,ou=people,dc=example,dc=org";
    assert_eq!(phone.bind(alice, "winter").await.unwrap().0, 49);
    assert_eq!(phone.bind(alice, "guess").await.unwrap().0, 49);
    let shown = paper.shows("an incorrect password").await;
    assert!(!shown.contains("an old password"), "the stale password went no further: {shown}");
    assert_eq!(phone.bind(alice, "spring").await.unwrap().0, 0);
    println!("{}", paper.shows("the correct password").await);
    stop.send(()).unwrap();
    demo.await.unwrap().unwrap();
}

#[tokio::test]
async fn without_the_proxy_three_logins_of_the_phone_lock_alices_account() {
    let paper = Paper::default();
    let mut out = paper.clone();
    let directory = tokio::spawn(async move { serve_directory(options().listen, pending(), &mut out, false).await });
    let shown = paper.shows("What reaches the directory").await;
    let address = shown.split_once("ldap://").unwrap().1.split(',').next().unwrap();

    let mut told = Vec::new();
    for (password, times) in [("spring", 1), ("winter", 3), ("spring", 1)] {
        log_in(address, None, password, times, &mut told, false).await.unwrap();
    }
    let told = String::from_utf8(told).unwrap();
    let answers: Vec<_> =
        told.lines().map(|line| line.trim_start().trim_start_matches("alice was told").trim()).collect();
    assert_eq!(answers, ["\"welcome\"", "3 times \"invalid credentials\"", "\"invalid credentials\""]);
    let shown = paper.shows("the correct password, but the account is locked").await;
    assert_eq!(shown.matches("an old password").count(), 3, "{shown}");
    directory.abort();
}

#[tokio::test]
async fn a_login_at_an_address_without_a_port_reports_the_expected_format() {
    let error = log_in("corp", None, "spring", 1, &mut Vec::new(), false).await.unwrap_err();
    assert_eq!(error.to_string(), "no answer from \"corp\", which must be the HOST:PORT of an LDAP server");
}
