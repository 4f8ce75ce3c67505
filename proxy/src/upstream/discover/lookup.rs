//! Asks DNS for the servers of one upstream.

use std::sync::Arc;
use std::time::Duration;

use super::listing::{Addresses, Answer, LONGEST_INTERVAL};
use super::source::{Choice, DnsSource};
use crate::net::records::{Records, Service};
use crate::net::resolve::Resolver;

const QUERY_TIMEOUT: Duration = Duration::from_secs(3);
/// Each DNS query needs a file descriptor.
const MAX_CONCURRENT_LOOKUPS: usize = 16;

pub async fn ask(source: &DnsSource) -> Answer {
    // A new resolver has an empty cache, so no answer is older than its TTL says.
    let resolver = Arc::new(Resolver::with_max_ttl(LONGEST_INTERVAL));
    match source {
        DnsSource::Addresses { name, port } => {
            Answer::Addresses { addresses: addresses(resolver, name.clone()).await, port: *port }
        }
        DnsSource::Services { name, filter } => {
            let nothing = |targets| Answer::Services { targets, refusals: Vec::new(), left_out: 0 };
            match resolver.service_records(name, QUERY_TIMEOUT).await {
                Records::Found { records, ttl } => {
                    let Choice { accepted, refusals, left_out } = filter.choose(records);
                    Answer::Services { targets: with_addresses(&resolver, &accepted, ttl).await, refusals, left_out }
                }
                Records::Empty => nothing(Records::Empty),
                Records::Failed(problem) => nothing(Records::Failed(problem)),
            }
        }
    }
}

async fn with_addresses(
    resolver: &Arc<Resolver>,
    services: &[Service],
    ttl: Duration,
) -> Records<(Service, Addresses)> {
    let mut records = Vec::with_capacity(services.len());
    for some in services.chunks(MAX_CONCURRENT_LOOKUPS) {
        let asked: Vec<_> =
            some.iter().map(|service| tokio::spawn(addresses(resolver.clone(), service.host.clone()))).collect();
        for (service, asking) in some.iter().zip(asked) {
            match asking.await {
                Ok(addresses) => records.push((service.clone(), addresses)),
                Err(error) => return Records::Failed(error.to_string()),
            }
        }
    }
    Records::Found { records, ttl }
}

async fn addresses(resolver: Arc<Resolver>, host: String) -> Addresses {
    let (v4, v6) = resolver.address_records(&host, QUERY_TIMEOUT).await;
    Addresses { v4, v6 }
}
