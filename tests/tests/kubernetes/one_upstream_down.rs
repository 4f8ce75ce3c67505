//! Scenario 11: one of two directories is down, in each way in which a directory can be.

use std::net::{SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use bindproxy::codec::op;
use bindproxy_directory::script::ScriptedResult;
use bindproxy_directory::{Behaviour, Match, OnAccept, Options, Policy, RunningDirectory, Script};
use socket2::SockRef;

use bindproxy_tests::certificates::Authority;
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::clients::{Outcome, login};
use bindproxy_tests::kubernetes::{Proxies, Upstream, cluster, figures, upstream, with_namespace};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::wait::Stopwatch;

const ALICE: &str = "uid=alice,ou=people,dc=example,dc=org";
const CONNECT: u64 = 1;
const CHECKS: u64 = 2;

fn policy() -> String {
    format!(
        "upstreamPolicy: {{connectTimeoutSeconds: {CONNECT}, requestTimeoutSeconds: 2, healthCheck: {{intervalSeconds: 1, \
         failureThreshold: {CHECKS}, successThreshold: 1}}}}"
    )
}

/// A directory that never locks, so that its failure count equals the failed binds that it received.
fn counting() -> RunningDirectory {
    let policy = Policy { max_failures: None, ..Policy::default() };
    upstream::scripted_with(Options { policy, ..Options::default() })
}

/// Lists dc1 before dc2, so that dc2 is used only while dc1 is down.
fn listed(items: [String; 2]) -> String {
    let [first, second] = items.map(|item| item.trim_start_matches('{').to_owned());
    format!("upstreams: [{{priority: 0, {first}, {{priority: 1, {second}]")
}

/// Asserts that the status names the directory that is down, and that the other directory is enough to stay Ready.
fn told(proxies: &Proxies<'_>, reasons: &[&str]) {
    proxies.condition("UpstreamsHealthy", "False");
    proxies.until(&format!("dc1 to be down for {reasons:?}"), PATIENCE, || {
        let status = proxies.status();
        let dc1 = status.upstreams.iter().find(|upstream| upstream.name == "dc1")?;
        let reason = format!("{:?}", dc1.reason);
        (dc1.healthy_pods == 0 && reasons.iter().any(|word| reason.contains(word))).then_some(())
    });
    assert_eq!(proxies.status().upstream_summary.as_deref(), Some("1/2"));
    proxies.condition("Ready", "True");
}

fn healthy(proxies: &Proxies<'_>) {
    proxies.reason("UpstreamsHealthy", "True", "Healthy");
}

/// Tests the scripted failures in turn: refused connections, no answers, slow answers, and result code 52.
#[test]
fn logins_fail_over_from_a_refusing_silent_slow_or_unavailable_directory() {
    with_namespace("one-down", |namespace| {
        let (first, second) = (counting(), counting());
        let upstreams = listed([upstream::clear("dc1", first.addr()), upstream::clear("dc2", second.addr())]);
        let proxies = namespace.bind_proxy("corp", &format!("replicas: 2\n{upstreams}\n{}", policy()));
        proxies.ready();
        healthy(&proxies);
        let service = proxies.service(389);

        // While both directories are up, a bind that one answers is not sent to the other.
        assert_eq!(login(service, ALICE, "wrong at dc1"), Outcome::Code(49));
        assert_eq!(login(service, ALICE, "wrong at dc1"), Outcome::Code(49));
        assert_eq!((first.failures(ALICE), second.binds(ALICE)), (1, 0), "a 49 of dc1 is final");

        let unavailable = || Behaviour::Result(ScriptedResult::code(52));
        let slow = || Behaviour::Delay(Duration::from_secs(30));
        type Change = Box<dyn Fn(&mut Script)>;
        let ways: [(&str, Change, &[&str]); 3] = [
            ("silent", Box::new(|script: &mut Script| script.on_accept = OnAccept::Hang), &["Unavailable", "Timeout"]),
            (
                "slow",
                Box::new(move |script: &mut Script| {
                    script.when(Match::any(), slow());
                }),
                &["Unavailable", "Timeout"],
            ),
            (
                "answering-52",
                Box::new(move |script: &mut Script| {
                    script.when(Match::bind(), unavailable());
                    script.when(Match::operation(op::SEARCH_REQUEST), unavailable());
                }),
                &["Unavailable"],
            ),
        ];
        refused(&proxies, service, &first, &second);
        for (way, change, reasons) in ways {
            let counts = Counts::of(&first, &second);
            first.script(|script| {
                script.clear();
                change(script);
            });
            let watch = Stopwatch::start();
            let stale = format!("stale while {way}");
            // A bind that was sent to dc1 gets the answer of dc1 or none. The proxy does not repeat it at dc2.
            let failure = if way == "answering-52" { Outcome::Code(52) } else { Outcome::Ended };
            let mut failed = 0;
            proxies.until(&format!("a login while dc1 is {way}"), PATIENCE, || {
                let outcome = login(service, ALICE, "alicepw");
                assert!(outcome == Outcome::Code(0) || outcome == failure, "{way}: {outcome}");
                failed += u64::from(outcome == failure);
                (outcome == Outcome::Code(0)).then_some(())
            });
            figures::record_seconds(&format!("dc1 {way}: until a login at dc2"), watch.elapsed());
            println!("{way}: {failed} logins failed before");
            told(&proxies, reasons);
            for _ in 0..20 {
                assert_eq!(login(service, ALICE, "alicepw"), Outcome::Code(0), "{way}");
            }
            assert_eq!(login(service, ALICE, &stale), Outcome::Code(49));
            assert_eq!(login(service, ALICE, &stale), Outcome::Code(49));
            let made = Counts::of(&first, &second);
            assert_eq!(made.wrong - counts.wrong, 1, "{way}: one stale password at one directory, once");
            assert_eq!(made.second - counts.second, 21 + 1, "{way}: what dc2 was asked");
            assert!(made.first - counts.first <= failed, "{way}: what dc1 was asked");
            first.script(Script::clear);
            healthy(&proxies);
        }
    });
}

struct Counts {
    first: u64,
    second: u64,
    wrong: usize,
}

impl Counts {
    fn of(first: &RunningDirectory, second: &RunningDirectory) -> Self {
        Self {
            first: first.binds(ALICE),
            second: second.binds(ALICE),
            wrong: refused_as_wrong(first) + refused_as_wrong(second),
        }
    }
}

/// Returns the number of failures that a lockout policy would have counted.
fn refused_as_wrong(directory: &RunningDirectory) -> usize {
    directory.log(|log| log.records().iter().filter(|bind| bind.code == Some(49)).count())
}

/// No bind is written to a directory that refuses connections, so even the first login succeeds.
fn refused(proxies: &Proxies<'_>, service: SocketAddr, first: &RunningDirectory, second: &RunningDirectory) {
    let counts = Counts::of(first, second);
    cluster().ask(first.refuse_connections());
    cluster().ask(first.drop_connections());
    let watch = Stopwatch::start();
    assert_eq!(login(service, ALICE, "alicepw"), Outcome::Code(0), "refused");
    figures::record_seconds("dc1 refused: until a login at dc2", watch.elapsed());
    assert_eq!(login(service, ALICE, "stale while refused"), Outcome::Code(49));
    told(proxies, &["ConnectFailed"]);
    let made = Counts::of(first, second);
    assert_eq!((made.first - counts.first, made.second - counts.second), (0, 2));
    assert_eq!(made.wrong - counts.wrong, 1);
    cluster().ask(first.accept_connections()).expect("listen again");
    healthy(proxies);
}

/// An address that drops all packets, so that connections are neither accepted nor refused. A listener with a full
/// queue behaves like that.
struct Blackhole {
    listener: TcpListener,
    _queued: Vec<TcpStream>,
}

impl Blackhole {
    fn start() -> Self {
        let listener = TcpListener::bind((cluster().host_address(), 0)).expect("listen");
        rustix::net::listen(&listener, 0).expect("a queue for one");
        let address = listener.local_addr().expect("its address").into();
        let queued = (0..3)
            .map(|_| {
                let socket =
                    socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).expect("a socket");
                socket.set_nonblocking(true).expect("a socket that does not wait");
                // This connection either enters the listener's queue, or already hangs, as the proxies' connections
                // will.
                let _under_way = SockRef::from(&socket).connect(&address);
                TcpStream::from(socket)
            })
            .collect();
        Self { listener, _queued: queued }
    }

    fn address(&self) -> SocketAddr {
        self.listener.local_addr().expect("its address")
    }
}

/// One directory is unreachable because its packets are dropped, and another has the wrong certificate. Both faults are
/// detected before a bind is written, so clients notice nothing.
#[test]
fn logins_fail_over_from_a_blackholed_directory_or_a_bad_certificate() {
    with_namespace("one-out-of-reach", |namespace| {
        let good = counting();
        let dc2 = || upstream::clear("dc2", good.addr());
        let hole = Blackhole::start();
        let spec = format!("replicas: 1\n{}\n{}", listed([upstream::clear("dc1", hole.address()), dc2()]), policy());
        let blackholed = namespace.bind_proxy("blackholed", &spec);

        let imposter = Upstream::start(Settings::default());
        let alice = imposter.slapd.add_user("alice", "alicepw");
        assert_eq!(alice, ALICE);
        let scratch = Scratch::new("another-authority");
        let authority = std::fs::read_to_string(Authority::new(scratch.path()).ca_file).expect("its certificate");
        namespace.config_map("ca", &[("ca.crt", &authority)]);
        let spec = format!("replicas: 1\n{}\n{}", listed([imposter.ldaps("dc1", "ca"), dc2()]), policy());
        let untrusted = namespace.bind_proxy("untrusted", &spec);

        for (proxies, reasons) in [(&blackholed, ["ConnectTimeout"]), (&untrusted, ["TLSVerifyFailed"])] {
            proxies.ready();
            let before = (good.binds(ALICE), good.failures(ALICE));
            let (service, stale) = (proxies.service(389), format!("stale at {}", proxies.name()));
            let watch = Stopwatch::start();
            for _ in 0..20 {
                assert_eq!(login(service, ALICE, "alicepw"), Outcome::Code(0), "{}", proxies.name());
            }
            figures::record_seconds(&format!("dc1 {}: 20 logins at dc2", proxies.name()), watch.elapsed());
            assert_eq!(login(service, ALICE, &stale), Outcome::Code(49));
            assert_eq!(login(service, ALICE, &stale), Outcome::Code(49));
            told(proxies, &reasons);
            assert_eq!(good.failures(ALICE) - before.1, 1, "{}", proxies.name());
            assert_eq!(good.binds(ALICE) - before.0, 21, "{}", proxies.name());
        }
        assert_eq!(imposter.slapd.binds(ALICE), 0, "no password was shown to whoever has a wrong certificate");
    });
}
