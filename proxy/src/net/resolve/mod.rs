//! Resolves names by the rules of the C library, whose own resolver would block a worker and load NSS modules.
//!
//! `system` follows `/etc/hosts` and `/etc/resolv.conf`. `inquiry` asks the name servers in order, each through a
//! hickory resolver of its own (`name_server`), and `replies` decides what their replies mean together.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use hickory_resolver::proto::rr::RData;
use thiserror::Error;

use self::name_server::Question;
pub use self::recheck::RecheckingResolver;
use self::replies::Reply;
use self::system::{Dns, System};
use super::records::{Records, Service};

mod hosts;
mod inquiry;
mod name_server;
mod recheck;
mod replies;
mod resolv_conf;
mod system;
#[cfg(test)]
mod tests;

/// The longest time that answers are cached, unless [`Resolver::with_max_ttl`] sets another. It is short, so that an
/// upstream that moves is found again soon.
const MAX_CACHE_TTL: Duration = Duration::from_secs(30);

#[derive(Debug, Error)]
pub enum ResolveError {
    /// The name servers do not know the name.
    #[error("cannot resolve {host}: {cause}")]
    Lookup { host: String, cause: String },
    /// The name servers cannot be reached, or answer with an error.
    #[error("cannot resolve {host}: {cause}")]
    Failed { host: String, cause: String },
    #[error("cannot resolve {host}: the name server did not answer within {:.1} s", limit.as_secs_f32())]
    Timeout { host: String, limit: Duration },
}

/// A resolver with a cache of its own. It reads no file before its first use, because IP addresses need none.
pub struct Resolver {
    system: System,
}

impl Default for Resolver {
    fn default() -> Self {
        Self::with_max_ttl(MAX_CACHE_TTL)
    }
}

impl Resolver {
    /// Creates a resolver that caches answers for at most `max_cache_ttl`, even if their TTL is longer.
    pub fn with_max_ttl(max_cache_ttl: Duration) -> Self {
        Self { system: System::new("/etc".as_ref(), 53, max_cache_ttl) }
    }

    /// Returns all addresses of `host`, those of IPv6 first.
    pub async fn addresses(&self, host: &str) -> Result<Vec<IpAddr>, ResolveError> {
        if host.eq_ignore_ascii_case("localhost") {
            // RFC 6761 section 6.3: `localhost` is never looked up at a name server, and works without /etc/hosts.
            return Ok(vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()]);
        }
        #[cfg(test)]
        if let Some(found) = super::simulated::with(|network| network.addresses(host)) {
            return Ok(found);
        }
        let hosts = self.system.hosts();
        if let Some(listed) = hosts.addresses(host) {
            return Ok(listed.to_vec());
        }
        let dns = self.system.dns();
        search(&dns, host, Question::Addresses, RData::ip_addr).await.or_else(|error| {
            // Also look up the name with the search domains appended in /etc/hosts. The C library does not do that, but
            // a site may depend on it without knowing.
            let completed = dns.conf.candidates(host);
            let listed = completed.iter().find_map(|candidate| hosts.addresses(&candidate.name.to_ascii()));
            listed.map(<[IpAddr]>::to_vec).ok_or(error)
        })
    }

    fn clear_cache(&self) {
        self.system.dns().servers.iter().for_each(|server| server.clear_cache());
    }

    /// Returns the targets and ports of the SRV records of `name` (RFC 2782). Priorities and weights are ignored,
    /// because callers connect to all targets.
    pub async fn services(&self, name: &str) -> Result<Vec<(String, u16)>, ResolveError> {
        let read = |data: &RData| {
            let RData::SRV(service) = data else { return None };
            Some((service.target.to_ascii(), service.port))
        };
        search(&self.system.dns(), name, Question::Services, read).await
    }

    /// Returns the SRV records of a full name.
    pub async fn service_records(&self, name: &str, limit: Duration) -> Records<Service> {
        #[cfg(test)]
        if let Some(found) = super::simulated::with(|network| network.services()) {
            return found;
        }
        let read = |data: &RData| {
            let RData::SRV(record) = data else { return None };
            let host = record.target.to_ascii().trim_end_matches('.').to_ascii_lowercase();
            Some(Service { host, port: record.port, priority: record.priority, weight: record.weight })
        };
        records(name, self.full_name(name, Question::Services, limit).await.main, read)
    }

    /// Returns the A and the AAAA records of a full name.
    pub async fn address_records(&self, name: &str, limit: Duration) -> (Records<IpAddr>, Records<IpAddr>) {
        #[cfg(test)]
        if let Some(found) = super::simulated::with(|network| network.addresses(name)) {
            return (Records::of(found, Duration::MAX), Records::Empty);
        }
        if let Some(listed) = self.system.hosts().addresses(name) {
            let of = |is_of_kind: fn(&IpAddr) -> bool| {
                Records::of(listed.iter().copied().filter(is_of_kind).collect(), Duration::ZERO)
            };
            return (of(IpAddr::is_ipv4), of(IpAddr::is_ipv6));
        }
        let Reply { main, ipv6 } = self.full_name(name, Question::Addresses, limit).await;
        let ipv6 = ipv6.unwrap_or_else(|| Records::Failed("the name server does not answer for IPv6".to_owned()));
        (records(name, main, RData::ip_addr), records(name, ipv6, RData::ip_addr))
    }

    async fn full_name(&self, name: &str, question: Question, limit: Duration) -> Reply {
        let dns = self.system.dns();
        let only = dns.conf.candidates(&format!("{}.", name.trim_end_matches('.')));
        let asked = tokio::time::timeout(limit, inquiry::ask(&dns.servers, only, question)).await;
        asked.unwrap_or_else(|_| Reply::failed("no name server answers".to_owned()))
    }
}

/// Asks for `host` in the search domains, and returns at least one record.
async fn search<T>(
    dns: &Dns,
    host: &str,
    question: Question,
    read: fn(&RData) -> Option<T>,
) -> Result<Vec<T>, ResolveError> {
    let reply = inquiry::ask(&dns.servers, dns.conf.candidates(host), question).await;
    let found: Vec<T> = reply.records().filter_map(read).collect();
    if !found.is_empty() {
        return Ok(found);
    }
    if let Some(cause) = reply.failure() {
        return Err(ResolveError::Failed { host: host.to_owned(), cause: cause.to_owned() });
    }
    let cause = match question {
        Question::Addresses => "the name server knows no address for this name",
        Question::Services => "the name server knows no SRV record with this name",
    };
    Err(ResolveError::Lookup { host: host.to_owned(), cause: cause.to_owned() })
}

fn records<T>(name: &str, data: Records<RData>, read: fn(&RData) -> Option<T>) -> Records<T> {
    match data {
        Records::Found { records, ttl } => Records::of(records.iter().filter_map(read).collect(), ttl),
        Records::Empty => Records::Empty,
        Records::Failed(cause) => Records::Failed(ResolveError::Failed { host: name.to_owned(), cause }.to_string()),
    }
}
