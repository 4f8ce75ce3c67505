//! Resolves host names with hickory. The resolver of libc would block a worker and load NSS modules.

use std::net::IpAddr;
use std::time::Duration;

use hickory_resolver::TokioResolver;
use hickory_resolver::config::{ResolverConfig, ResolverOpts};
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::net::{DnsError, NetError};
use hickory_resolver::proto::op::ResponseCode;
use hickory_resolver::proto::rr::{Name, RData, RecordType};
use hickory_resolver::system_conf::read_system_conf;
use thiserror::Error;

use super::records::{Records, Service};

/// The longest time that answers are cached, unless [`Resolver::keeping`] sets another. It is short, so that an
/// upstream that moves is found again soon.
const LONGEST_KEPT: Duration = Duration::from_secs(30);
/// The longest time that the absence of a name is cached.
const LONGEST_KEPT_NEGATIVE: Duration = Duration::from_secs(2);

#[derive(Debug, Error)]
pub enum ResolveError {
    /// There is no usable `/etc/resolv.conf`.
    #[error("no resolver: {0}; write /etc/resolv.conf or give an IP address as `host`")]
    NoResolver(String),
    /// The name server does not know the name or does not answer.
    #[error("cannot resolve {host}: {cause}")]
    Lookup { host: String, cause: String },
    #[error("cannot resolve {host}: the name server did not answer within {:.1} s", limit.as_secs_f32())]
    Timeout { host: String, limit: Duration },
}

/// The resolver of the process. It is created at the first use, because upstreams with IP addresses need none.
pub struct Resolver {
    inner: std::sync::OnceLock<Result<TokioResolver, String>>,
    longest_kept: Duration,
}

impl Default for Resolver {
    fn default() -> Self {
        Self::keeping(LONGEST_KEPT)
    }
}

impl Resolver {
    /// Creates a resolver that caches answers for at most `longest_kept`, even if their TTL is longer.
    #[must_use]
    pub fn keeping(longest_kept: Duration) -> Self {
        Self { inner: std::sync::OnceLock::new(), longest_kept }
    }

    /// Returns the targets and ports of the SRV records of `name` (RFC 2782). Priorities and weights are ignored,
    /// because callers connect to all targets.
    pub async fn services(&self, name: &str) -> Result<Vec<(String, u16)>, ResolveError> {
        let lookup_error = |cause: String| ResolveError::Lookup { host: name.to_owned(), cause };
        let found = self.inner()?.srv_lookup(name).await.map_err(|error| lookup_error(in_words(&error)))?;
        let targets = found.answers().iter().filter_map(|record| match &record.data {
            RData::SRV(service) => Some((service.target.to_utf8(), service.port)),
            _ => None,
        });
        let targets: Vec<_> = targets.collect();
        if targets.is_empty() { Err(lookup_error("no SRV record".to_owned())) } else { Ok(targets) }
    }

    /// Returns the SRV records of a full name.
    pub async fn service_records(&self, name: &str, limit: Duration) -> Records<Service> {
        let read = |data: &RData| {
            let RData::SRV(record) = data else { return None };
            let host = record.target.to_ascii().trim_end_matches('.').to_ascii_lowercase();
            Some(Service { host, port: record.port, priority: record.priority, weight: record.weight })
        };
        self.records(name, RecordType::SRV, read, limit).await
    }

    /// Returns the A and the AAAA records of a full name.
    pub async fn address_records(&self, name: &str, limit: Duration) -> (Records<IpAddr>, Records<IpAddr>) {
        let of = |kind| self.records(name, kind, RData::ip_addr, limit);
        tokio::join!(of(RecordType::A), of(RecordType::AAAA))
    }

    /// Asks without search domains: "no such name" in one of them would hide that the real lookup failed.
    async fn records<T>(
        &self,
        name: &str,
        kind: RecordType,
        read: fn(&RData) -> Option<T>,
        limit: Duration,
    ) -> Records<T> {
        let failed = |cause| Records::Failed(ResolveError::Lookup { host: name.to_owned(), cause }.to_string());
        let (resolver, mut full) = match (self.inner(), Name::from_ascii(name)) {
            (Ok(resolver), Ok(full)) => (resolver, full),
            (Err(error), _) => return Records::Failed(error.to_string()),
            (Ok(_), Err(error)) => return failed(error.to_string()),
        };
        full.set_fqdn(true);
        match tokio::time::timeout(limit, resolver.lookup(full, kind)).await.unwrap_or(Err(NetError::Timeout)) {
            Ok(found) => {
                let seconds = found.answers().iter().map(|record| record.ttl).min().unwrap_or(0);
                let records = found.answers().iter().filter_map(|record| read(&record.data)).collect();
                Records::Found { records, ttl: Duration::from_secs(seconds.into()) }
            }
            Err(NetError::Dns(DnsError::NoRecordsFound(_))) => Records::Empty,
            Err(error) => failed(in_words(&error)),
        }
    }

    fn inner(&self) -> Result<&TokioResolver, ResolveError> {
        let inner = self.inner.get_or_init(|| build(self.longest_kept));
        inner.as_ref().map_err(|cause| ResolveError::NoResolver(cause.clone()))
    }

    /// Returns all addresses of `host`, in the resolver's order.
    pub async fn addresses(&self, host: &str) -> Result<Vec<IpAddr>, ResolveError> {
        if host.eq_ignore_ascii_case("localhost") {
            // RFC 6761 section 6.3: `localhost` is never looked up at a name server, and works without /etc/hosts.
            return Ok(vec![IpAddr::from([127, 0, 0, 1]), IpAddr::V6(std::net::Ipv6Addr::LOCALHOST)]);
        }
        let resolver = self.inner()?;
        let lookup_error = |cause: String| ResolveError::Lookup { host: host.to_owned(), cause };
        let found = resolver.lookup_ip(host).await.map_err(|error| lookup_error(in_words(&error)))?;
        let addresses: Vec<IpAddr> = found.iter().collect();
        if addresses.is_empty() { Err(lookup_error("no address".to_owned())) } else { Ok(addresses) }
    }
}

/// Replaces the resolver's own messages, which quote its data structures.
fn in_words(error: &NetError) -> String {
    match error {
        NetError::Dns(DnsError::NoRecordsFound(none)) if none.response_code == ResponseCode::NXDomain => {
            "the name server does not know this name".to_owned()
        }
        NetError::Dns(DnsError::NoRecordsFound(_)) => "the name has no such record".to_owned(),
        NetError::Dns(DnsError::ResponseCode(code)) => format!("the name server answers: {code}"),
        NetError::Timeout | NetError::NoConnections | NetError::Io(_) => "no name server answers".to_owned(),
        other => other.to_string(),
    }
}

fn build(longest_kept: Duration) -> Result<TokioResolver, String> {
    let (config, options) = read_system_conf().map_err(|error| error.to_string())?;
    with(config, options, longest_kept)
}

fn with(config: ResolverConfig, options: ResolverOpts, longest_kept: Duration) -> Result<TokioResolver, String> {
    let mut builder = TokioResolver::builder_with_config(config, TokioRuntimeProvider::default());
    *builder.options_mut() = options;
    let options = builder.options_mut();
    options.positive_max_ttl = Some(longest_kept);
    options.negative_max_ttl = Some(LONGEST_KEPT_NEGATIVE);
    options.cache_size = 64;
    builder.build().map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, UdpSocket};
    use std::sync::Arc;

    use hickory_resolver::proto::op::Message;
    use hickory_resolver::proto::rr::Record;
    use hickory_resolver::proto::rr::rdata::{A, SRV};
    use hickory_resolver::system_conf::parse_resolv_conf;
    use parking_lot::Mutex;

    use super::*;

    const PEERS: &str = "corp-peers.mail.svc.cluster.local.";
    const SERVICE: &str = "_peers._tcp.corp-peers.mail.svc.cluster.local.";

    /// Starts a name server that knows one headless Service and records the queries.
    fn name_server() -> (u16, Arc<Mutex<Vec<String>>>) {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        let port = socket.local_addr().unwrap().port();
        let asked = Arc::new(Mutex::new(Vec::new()));
        let log = asked.clone();
        std::thread::spawn(move || {
            let mut octets = [0; 1500];
            while let Ok((length, client)) = socket.recv_from(&mut octets) {
                let request = Message::from_vec(&octets[..length]).unwrap();
                let query = request.queries[0].clone();
                let name = query.name().to_string();
                let mut answer = Message::response(request.metadata.id, request.metadata.op_code);
                let record = |data| Record::from_rdata(query.name().clone(), 5, data);
                match (name.as_str(), query.query_type()) {
                    (PEERS, RecordType::A) => {
                        for last in [5, 6] {
                            answer.add_answer(record(RData::A(A(Ipv4Addr::new(10, 244, 0, last)))));
                        }
                    }
                    // The name exists, but has no address of this kind.
                    (PEERS, _) => {}
                    (SERVICE, RecordType::SRV) => {
                        let target = Name::from_ascii(format!("corp-0.{PEERS}")).unwrap();
                        answer.add_answer(record(RData::SRV(SRV::new(0, 50, 7946, target))));
                    }
                    ("a.b.c.d.e.broken.test.", _) => answer.metadata.response_code = ResponseCode::ServFail,
                    _ => answer.metadata.response_code = ResponseCode::NXDomain,
                }
                log.lock().push(name);
                answer.add_query(query);
                socket.send_to(&answer.to_vec().unwrap(), client).unwrap();
            }
        });
        (port, asked)
    }

    /// Creates a resolver with the resolv.conf that the kubelet writes for a pod in the namespace `mail`.
    fn in_a_pod(port: u16) -> Resolver {
        let text = "search mail.svc.cluster.local svc.cluster.local cluster.local\n\
                    nameserver 127.0.0.1\noptions ndots:5\n";
        let (mut config, options) = parse_resolv_conf(text).unwrap();
        for connection in config.name_servers.iter_mut().flat_map(|server| &mut server.connections) {
            connection.port = port;
        }
        let resolver = Resolver::keeping(Duration::from_secs(1));
        assert!(resolver.inner.set(with(config, options, Duration::from_secs(1))).is_ok());
        resolver
    }

    #[tokio::test(flavor = "current_thread")]
    async fn records_have_their_ttl_and_a_failure_is_no_empty_answer() {
        let (resolver, limit) = (in_a_pod(name_server().0), Duration::from_secs(10));
        let Records::Found { records, ttl } = resolver.service_records(SERVICE, limit).await else { panic!("none") };
        let host = "corp-0.corp-peers.mail.svc.cluster.local".to_owned();
        assert_eq!(records, [Service { host, port: 7946, priority: 0, weight: 50 }]);
        assert!((1..=5).contains(&ttl.as_secs()), "{ttl:?}");
        assert_eq!(resolver.address_records("corp-peers", limit).await, (Records::Empty, Records::Empty));
        assert!(matches!(resolver.service_records("a.b.c.d.e.broken.test", limit).await, Records::Failed(_)));
    }

    #[tokio::test(flavor = "current_thread")]
    async fn short_names_of_a_cluster_are_completed() {
        let (port, asked) = name_server();
        let resolver = in_a_pod(port);
        let pods = [5, 6].map(|last| IpAddr::from([10, 244, 0, last]));
        let service = "corp-peers.mail.svc.cluster.local";
        for name in ["corp-peers", "corp-peers.mail", "corp-peers.mail.svc", service, PEERS] {
            let mut found = resolver.addresses(name).await.unwrap_or_else(|error| panic!("{name}: {error}"));
            found.sort();
            assert_eq!(found, pods, "{name}");
        }
        let services = resolver.services("_peers._tcp.corp-peers.mail.svc").await.unwrap();
        assert_eq!(services, [(format!("corp-0.{PEERS}"), 7946)]);
        let error = resolver.addresses("nobody.mail.svc").await.unwrap_err().to_string();
        assert!(error.starts_with("cannot resolve nobody.mail.svc: "), "{error}");
        asked.lock().clear();
        let fresh = in_a_pod(port);
        fresh.addresses(PEERS).await.unwrap();
        assert!(asked.lock().iter().all(|name| name == PEERS), "a final dot ends the search: {:?}", asked.lock());
    }
}
