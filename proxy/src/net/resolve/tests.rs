use std::fs;
use std::sync::Arc;

use bindproxy_testkit::ports;
use hickory_resolver::proto::op::{Message, ResponseCode};
use hickory_resolver::proto::rr::rdata::{NS, SRV};
use hickory_resolver::proto::rr::{Name, Record, RecordType};
use parking_lot::Mutex;
use tempfile::TempDir;
use tokio::net::UdpSocket;

use super::*;

const PORT: u16 = 10_053;
const TIMEOUT: Duration = Duration::from_secs(60);
const FIRST: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
const SECOND: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 2));
const IPV6: IpAddr = IpAddr::V6(Ipv6Addr::new(0xfd00, 0, 0, 0, 0, 0, 0, 1));

#[derive(Clone, Copy, Debug)]
enum Says {
    /// Answers with this address, and also with an SRV record that points to `dc.corp.test`.
    Address(IpAddr),
    Code(ResponseCode),
    Referral,
    Nothing,
}

const UNKNOWN: Says = Says::Code(ResponseCode::NXDomain);
const BROKEN: Says = Says::Code(ResponseCode::ServFail);

/// A name server that runs until the end of the test.
struct Server {
    address: Ipv4Addr,
    asked: Arc<Mutex<Vec<String>>>,
}

impl Server {
    async fn start(script: impl Fn(&str, RecordType) -> Says + Send + 'static) -> Self {
        let address = ports::free_loopback(&[PORT]);
        let socket = UdpSocket::bind((address, PORT)).await.unwrap();
        let asked = Arc::new(Mutex::new(Vec::new()));
        let log = asked.clone();
        tokio::spawn(async move {
            let mut bytes = [0; 1500];
            while let Ok((length, client)) = socket.recv_from(&mut bytes).await {
                let request = Message::from_vec(&bytes[..length]).unwrap();
                let name = request.queries[0].name().to_string();
                let says = script(&name, request.queries[0].query_type());
                log.lock().push(name);
                if let Some(answer) = answer(&request, says) {
                    socket.send_to(&answer.to_vec().unwrap(), client).await.unwrap();
                }
            }
        });
        Self { address, asked }
    }

    async fn always(says: Says) -> Self {
        Self::start(move |_, _| says).await
    }

    /// Starts a server that answers `says` for one name, and does not know any other name.
    async fn about(known: &'static str, says: Says) -> Self {
        Self::start(move |name, _| if name == known { says } else { UNKNOWN }).await
    }

    fn closed() -> Self {
        Self { address: ports::free_loopback(&[PORT]), asked: Arc::default() }
    }

    fn was_asked(&self) -> bool {
        !self.asked.lock().is_empty()
    }
}

fn answer(request: &Message, says: Says) -> Option<Message> {
    let query = request.queries[0].clone();
    let mut answer = Message::response(request.metadata.id, request.metadata.op_code);
    let record = |data| Record::from_rdata(query.name().clone(), 5, data);
    let target = Name::from_ascii("dc.corp.test.").unwrap();
    match says {
        Says::Address(address) => {
            let all = [RData::from(address), RData::SRV(SRV::new(0, 50, 389, target))];
            answer.add_answers(all.into_iter().filter(|data| data.record_type() == query.query_type()).map(record));
        }
        Says::Code(code) => answer.metadata.response_code = code,
        Says::Referral => answer.authorities.push(record(RData::NS(NS(target)))),
        Says::Nothing => return None,
    }
    answer.add_query(query);
    Some(answer)
}

/// A resolver with its own folder in the place of `/etc`.
struct Host {
    resolver: Resolver,
    etc: TempDir,
}

impl Host {
    fn without_files() -> Self {
        let etc = TempDir::new().unwrap();
        Self { resolver: Resolver { system: System::new(etc.path(), PORT, MAX_CACHE_TTL) }, etc }
    }

    fn asking(servers: &[&Server], more: &str) -> Self {
        let host = Self::without_files();
        host.ask(servers, more);
        host
    }

    /// Writes a resolv.conf that lists `servers`. With it, a silent server takes longer to time out than [`TIMEOUT`].
    fn ask(&self, servers: &[&Server], more: &str) {
        let lines: Vec<_> = servers.iter().map(|server| format!("nameserver {}", server.address)).collect();
        self.write("resolv.conf", format!("{}\ndomain .\noptions timeout:30 attempts:3\n{more}\n", lines.join("\n")));
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        let new = self.etc.path().join("new");
        fs::write(&new, content).unwrap();
        fs::rename(new, self.etc.path().join(name)).unwrap();
    }

    async fn finds(&self, name: &str) -> Result<Vec<IpAddr>, String> {
        let found = tokio::time::timeout(TIMEOUT, self.resolver.addresses(name)).await;
        found.expect("the lookup waits for a silent server").map_err(|error| error.to_string())
    }
}

#[tokio::test]
async fn the_first_name_servers_answer_is_final_even_if_it_does_not_know_the_name() {
    let (first, second) = (Server::about("dc.test.", Says::Address(FIRST)).await, Server::always(BROKEN).await);
    let host = Host::asking(&[&first, &second], "");
    assert_eq!(host.finds("dc.test").await, Ok(vec![FIRST]));
    let unknown = "cannot resolve other.test: the name server knows no address for this name";
    assert_eq!(host.finds("other.test").await, Err(unknown.to_owned()));
    assert_eq!(host.resolver.address_records("other.test", TIMEOUT).await, (Records::Empty, Records::Empty));
}

#[tokio::test]
async fn a_server_that_fails_is_skipped() {
    let good = Server::always(Says::Address(SECOND)).await;
    let mut bad = vec![Server::closed()];
    for says in
        [BROKEN, Says::Code(ResponseCode::Refused), Says::Code(ResponseCode::NotImp), Says::Referral, Says::Nothing]
    {
        bad.push(Server::always(says).await);
    }
    for (case, bad) in bad.iter().enumerate() {
        let host = Host::asking(&[bad, &good], "");
        assert_eq!(host.finds("dc.test").await, Ok(vec![SECOND]), "case {case}");
        assert_eq!(host.resolver.services("_ldap._tcp.test").await.unwrap(), [("dc.corp.test.".to_owned(), 389)]);
        let Records::Found { records, ttl } = host.resolver.service_records("_gc._tcp.test", TIMEOUT).await else {
            panic!("no SRV record in case {case}")
        };
        assert_eq!(records, [Service { host: "dc.corp.test".to_owned(), port: 389, priority: 0, weight: 50 }]);
        assert!((1..=5).contains(&ttl.as_secs()), "{ttl:?}");
        let (v4, v6) = host.resolver.address_records("dc.corp.test", TIMEOUT).await;
        assert!(matches!((&v4, &v6), (Records::Found { .. }, Records::Empty)), "case {case}: {v4:?} {v6:?}");
    }
}

#[tokio::test]
async fn the_resolver_stops_waiting_for_a_silent_server_until_it_answers_again() {
    let says = Arc::new(Mutex::new(Says::Nothing));
    let script = says.clone();
    let first = Server::start(move |_, _| *script.lock()).await;
    let host =
        Host::asking(&[&first, &Server::about("dc.b.test.", Says::Address(SECOND)).await], "search a.test b.test");
    let head_start = || host.resolver.system.dns().servers[0].head_start();
    assert!(!head_start().is_zero());
    assert_eq!(host.finds("dc").await, Ok(vec![SECOND]));
    assert!(head_start().is_zero());
    *says.lock() = Says::Address(FIRST);
    assert_eq!(host.finds("inner.test.").await, Ok(vec![FIRST]));
    assert!(!head_start().is_zero());
}

#[tokio::test]
async fn queries_to_a_silent_server_do_not_pile_up() {
    let host = Host::asking(&[&Server::always(Says::Nothing).await, &Server::always(Says::Address(SECOND)).await], "");
    for number in 0..50 {
        assert_eq!(host.finds(&format!("dc{number}.test")).await, Ok(vec![SECOND]));
    }
    // Each pending query holds a reference to the server, one for A and one for AAAA.
    let holders = Arc::strong_count(&host.resolver.system.dns().servers[0]);
    assert!(holders < 20, "{holders}");
}

#[tokio::test]
async fn a_slow_answer_from_an_earlier_name_server_takes_precedence_over_not_found_from_a_later_one() {
    let public = Server::always(UNKNOWN).await;
    let asked = public.asked.clone();
    let slow =
        Server::start(move |_, _| if asked.lock().is_empty() { Says::Nothing } else { Says::Address(FIRST) }).await;
    let host = Host::asking(&[&slow, &public], "options timeout:1");
    assert_eq!(host.finds("dc.test").await, Ok(vec![FIRST]));
    assert!(public.was_asked());
}

#[tokio::test]
async fn a_name_is_not_reported_as_nonexistent_while_an_earlier_server_fails() {
    let public = Server::always(UNKNOWN).await;
    for (says, what) in [(BROKEN, "answers \"Server Failure\""), (Says::Nothing, "does not answer")] {
        let inner = Server::always(says).await;
        let expected = format!(
            "cannot resolve _ldap._tcp.test: the name server {} {what} for _ldap._tcp.test., and a later one does not \
             know the name",
            inner.address
        );
        let host = Host::asking(&[&inner, &public], "");
        assert_eq!(host.resolver.service_records("_ldap._tcp.test", TIMEOUT).await, Records::Failed(expected));
    }
}

#[tokio::test]
async fn a_failure_in_one_search_domain_is_skipped_but_reported() {
    let server = Server::start(|name, _| match name {
        "dc.b.test." => Says::Address(SECOND),
        _ if name.ends_with(".a.test.") => BROKEN,
        _ => UNKNOWN,
    })
    .await;
    let host = Host::asking(&[&server], "search a.test b.test");
    assert_eq!(host.finds("dc").await, Ok(vec![SECOND]));
    let cause = format!("the name server {} answers \"Server Failure\" for other.a.test.", server.address);
    assert_eq!(host.finds("other").await, Err(format!("cannot resolve other: {cause}")));
}

#[tokio::test]
async fn an_unanswered_search_domain_falls_back_to_the_name_as_written_but_not_to_later_domains() {
    let server = Server::start(|name, _| match name {
        "dc.corp.test." => Says::Address(FIRST),
        "dc.corp.test.b.test." => Says::Address(SECOND),
        _ => Says::Nothing,
    })
    .await;
    let host = Host::asking(&[&server], "search a.test b.test\noptions ndots:5");
    assert_eq!(host.finds("dc.corp.test").await, Ok(vec![FIRST]));
}

#[tokio::test]
async fn a_lookup_succeeds_with_only_ipv4_or_only_ipv6_addresses() {
    for (v4, v6, expected) in [
        (Says::Address(FIRST), Says::Address(IPV6), &[IPV6, FIRST][..]),
        (Says::Address(FIRST), Says::Nothing, &[FIRST]),
        (Says::Address(FIRST), BROKEN, &[FIRST]),
        (Says::Address(FIRST), UNKNOWN, &[FIRST]),
        (Says::Address(IPV6), Says::Address(IPV6), &[IPV6]),
    ] {
        let server = Server::start(move |_, kind| if kind == RecordType::A { v4 } else { v6 }).await;
        assert_eq!(Host::asking(&[&server], "").finds("dc.test").await.unwrap(), expected, "{v4:?} and {v6:?}");
    }
}

#[tokio::test]
async fn short_cluster_names_are_completed_with_the_search_domains() {
    const PEERS: &str = "corp-peers.mail.svc.cluster.local.";
    let server = Server::about(PEERS, Says::Address(FIRST)).await;
    let host =
        Host::asking(&[&server], "search mail.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5");
    assert_eq!(host.finds(PEERS).await, Ok(vec![FIRST]));
    assert!(server.asked.lock().iter().all(|name| name == PEERS), "a final dot ends the search");
    for name in ["corp-peers", "corp-peers.mail", "corp-peers.mail.svc", "corp-peers.mail.svc.cluster.local"] {
        assert_eq!(host.finds(name).await, Ok(vec![FIRST]), "{name}");
    }
    assert_eq!(host.resolver.services("corp-peers.mail.svc").await.unwrap().len(), 1);
    assert_eq!(host.resolver.address_records("corp-peers", TIMEOUT).await, (Records::Empty, Records::Empty));
}

#[tokio::test]
async fn the_hosts_file_comes_first_and_needs_no_resolv_conf() {
    let host = Host::without_files();
    host.write("hosts", b"# J\xfcrgen's\n10.0.0.1 dc\n10.0.0.1 other.a.test\n");
    assert_eq!(host.finds("dc").await, Ok(vec![FIRST]));
    let server = Server::about("dc.a.test.", Says::Address(SECOND)).await;
    host.ask(&[&server], "search a.test");
    assert_eq!(host.finds("dc").await, Ok(vec![FIRST]));
    let listed = Records::Found { records: vec![FIRST], ttl: Duration::ZERO };
    assert_eq!(host.resolver.address_records("other.a.test", TIMEOUT).await, (listed, Records::Empty));
    assert!(!server.was_asked());
    assert_eq!(host.finds("other").await, Ok(vec![FIRST]));
}

#[tokio::test]
async fn changed_resolver_files_take_effect_at_the_next_lookup() {
    let host = Host::asking(&[&Server::always(Says::Address(FIRST)).await], "");
    assert_eq!(host.finds("dc.test").await, Ok(vec![FIRST]));
    host.ask(&[&Server::always(Says::Address(SECOND)).await], "");
    assert_eq!(host.finds("dc.test").await, Ok(vec![SECOND]));
    host.write("hosts", "fd00::1 dc.test");
    assert_eq!(host.finds("dc.test").await, Ok(vec![IPV6]));
    fs::remove_file(host.etc.path().join("hosts")).unwrap();
    assert_eq!(host.finds("dc.test").await, Ok(vec![SECOND]));
}
