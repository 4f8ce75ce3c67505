//! One name server, with its cache.
//!
//! Each server has its own hickory resolver, because one resolver for all servers takes the first SERVFAIL or REFUSED
//! as the answer, and forgets the failures of all search domains but the last.

use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use hickory_resolver::TokioResolver;
use hickory_resolver::config::{NameServerConfig, ResolveHosts, ResolverConfig};
use hickory_resolver::lookup::Lookup;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::net::{DnsError, NetError};
use hickory_resolver::proto::op::ResponseCode;
use hickory_resolver::proto::rr::{Name, RData, RecordType};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::replies::{Reply, unanswered};
use super::resolv_conf::ResolvConf;
use crate::net::records::Records;

/// How long to wait for a server before also asking the next one. hickory repeats a datagram after 333 ms.
const HEAD_START: Duration = Duration::from_millis(500);
/// A name server counts as silent after this time. It is slightly less than `HEAD_START`, so that the server is already
/// marked when the query to the next one is sent.
const SILENT_AFTER: Duration = Duration::from_millis(450);
/// How long to wait for the IPv6 answer after the IPv4 answer. Some firewalls drop AAAA queries.
const IPV6_GRACE: Duration = Duration::from_millis(250);
/// The longest time that the absence of a name is cached.
const MAX_NEGATIVE_TTL: Duration = Duration::from_secs(2);
const MAX_CACHED_ANSWERS: u64 = 64;
/// The maximum number of queries that stay pending after their lookup has ended. Each needs up to six file descriptors.
const MAX_LINGERING_QUESTIONS: usize = 4;

#[derive(Clone, Copy)]
pub(super) enum Question {
    /// A and AAAA. One server answers both, because the next one may have different records for the name.
    Addresses,
    Services,
}

pub(super) struct NameServer {
    pub(super) address: IpAddr,
    resolver: Result<TokioResolver, NetError>,
    /// True if the server did not answer before the next server was asked, and has not answered since.
    is_silent: AtomicBool,
    is_silent_for_ipv6: AtomicBool,
    lingering: Semaphore,
}

impl NameServer {
    pub(super) fn new(address: SocketAddr, conf: &ResolvConf, max_cache_ttl: Duration) -> Self {
        let mut server = if conf.only_tcp {
            NameServerConfig::tcp(address.ip())
        } else {
            NameServerConfig::udp_and_tcp(address.ip())
        };
        server.connections.iter_mut().for_each(|connection| connection.port = address.port());
        let config = ResolverConfig::from_parts(None, Vec::new(), vec![server]);
        let mut builder = TokioResolver::builder_with_config(config, TokioRuntimeProvider::default());
        let options = builder.options_mut();
        options.use_hosts_file = ResolveHosts::Never;
        options.timeout = conf.timeout;
        // hickory counts only the retries, not the first attempt.
        options.attempts = conf.attempts - 1;
        options.edns0 = conf.edns;
        options.positive_max_ttl = Some(max_cache_ttl);
        options.negative_max_ttl = Some(MAX_NEGATIVE_TTL);
        options.cache_size = MAX_CACHED_ANSWERS;
        Self {
            address: address.ip(),
            resolver: builder.build(),
            is_silent: AtomicBool::new(false),
            is_silent_for_ipv6: AtomicBool::new(false),
            lingering: Semaphore::new(MAX_LINGERING_QUESTIONS),
        }
    }

    pub(super) fn clear_cache(&self) {
        if let Ok(resolver) = &self.resolver {
            resolver.clear_cache();
        }
    }

    /// Returns how long to wait for this server before also asking the next one.
    pub(super) fn head_start(&self) -> Duration {
        unless(&self.is_silent, HEAD_START)
    }

    /// Calls `tell` with the reply. If the IPv6 answer is late, `tell` is first called without it.
    ///
    /// A few queries continue after `unwanted`, so that a late reply is cached and shows that the server is back.
    pub(super) async fn ask(
        self: Arc<Self>,
        name: Name,
        question: Question,
        tell: impl Fn(Reply),
        unwanted: impl Future<Output = ()>,
    ) {
        let mut asking = pin!(self.reply(name, question, tell));
        tokio::select! {
            biased;
            () = &mut asking => return,
            () = unwanted => {}
        }
        if let Ok(_permit) = self.lingering.try_acquire() {
            asking.await;
        }
    }

    async fn reply(self: &Arc<Self>, name: Name, question: Question, tell: impl Fn(Reply)) {
        let mut for_ipv6 = JoinSet::new();
        let kind = match question {
            Question::Services => RecordType::SRV,
            Question::Addresses => {
                let (server, name) = (self.clone(), name.clone());
                for_ipv6
                    .spawn(async move { server.records(&name, RecordType::AAAA, &server.is_silent_for_ipv6).await });
                RecordType::A
            }
        };
        let mut asking = pin!(self.records(&name, kind, &self.is_silent));
        let main = match timeout(SILENT_AFTER, &mut asking).await {
            Ok(main) => main,
            Err(_) => {
                self.is_silent.store(true, Ordering::Relaxed);
                asking.await
            }
        };
        let ipv6 = match timeout(unless(&self.is_silent_for_ipv6, IPV6_GRACE), for_ipv6.join_next()).await {
            Ok(ipv6) => ipv6,
            Err(_) => {
                self.is_silent_for_ipv6.store(true, Ordering::Relaxed);
                tell(Reply { main: main.clone(), ipv6: None });
                for_ipv6.join_next().await
            }
        };
        let ipv6 = ipv6.unwrap_or(Ok(Records::Empty)).unwrap_or_else(|error| Records::Failed(error.to_string()));
        tell(Reply { main, ipv6: Some(ipv6) });
    }

    /// Resets `is_silent` if the server says anything.
    async fn records(&self, name: &Name, kind: RecordType, is_silent: &AtomicBool) -> Records<RData> {
        let result = match &self.resolver {
            Ok(resolver) => resolver.lookup(name.clone(), kind).await,
            Err(error) => Err(error.clone()),
        };
        if matches!(result, Ok(_) | Err(NetError::Dns(_))) {
            is_silent.store(false, Ordering::Relaxed);
        }
        let failed = |what: &str| Records::Failed(format!("the name server {} {what} for {name}", self.address));
        match result {
            Ok(found) => of_kind(&found, kind),
            // A referral (RFC 2308 section 2.2) comes from a server that does not resolve names for this host.
            Err(NetError::Dns(DnsError::NoRecordsFound(none)))
                if none.response_code == ResponseCode::NoError && none.ns.is_some() && none.soa.is_none() =>
            {
                failed("refers to other servers")
            }
            Err(NetError::Dns(DnsError::NoRecordsFound(_))) => Records::Empty,
            Err(NetError::Dns(DnsError::ResponseCode(code))) => failed(&format!("answers \"{code}\"")),
            Err(NetError::Timeout | NetError::NoConnections | NetError::Io(_)) => {
                Records::Failed(unanswered(self.address, name))
            }
            Err(other) => failed(&format!("gives no usable answer ({other})")),
        }
    }
}

fn unless(is_silent: &AtomicBool, wait: Duration) -> Duration {
    if is_silent.load(Ordering::Relaxed) { Duration::ZERO } else { wait }
}

fn of_kind(found: &Lookup, kind: RecordType) -> Records<RData> {
    let seconds = found.answers().iter().map(|record| record.ttl).min().unwrap_or(0);
    let records = found.answers().iter().filter(|record| record.record_type() == kind);
    Records::of(records.map(|record| record.data.clone()).collect(), Duration::from_secs(seconds.into()))
}
