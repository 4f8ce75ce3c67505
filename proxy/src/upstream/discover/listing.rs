//! The servers that DNS lists for one upstream, kept from one answer to the next. Does no I/O.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use super::rank::Rank;
use super::source::{DnsSource, MAX_ENDPOINTS};
use crate::net::records::{Records, Service};

const SHORTEST_INTERVAL: Duration = Duration::from_secs(5);
pub const LONGEST_INTERVAL: Duration = Duration::from_secs(300);
/// For this long, the last servers stay in use after DNS has stopped listing any. A zone that is being reloaded, or a
/// Service whose pods all fail one readiness probe, gives an empty answer while the servers work, and must not end all
/// logins.
const EMPTY_ANSWER_GRACE: Duration = Duration::from_secs(300);
/// A server that DNS omits keeps its clients for this long. Consul returns only some of its records, and a DNS cache then
/// repeats that response.
pub const UNLISTED_GRACE: Duration = Duration::from_secs(300);
const MAX_UNLISTED: usize = 4 * MAX_ENDPOINTS;
/// The most addresses of one SRV target that are tried.
const MAX_ADDRESSES: usize = 8;
const MAX_PROBLEMS: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedServer {
    /// The target of the SRV record, or the name that has the address. The certificate must carry it.
    pub host: String,
    /// Identifies the server among the others: host or address, and port.
    pub place: String,
    /// Kept here, so that new connections need no name server.
    pub addresses: Vec<IpAddr>,
    pub port: u16,
    pub rank: Rank,
}

/// The A and AAAA records of one name.
pub struct Addresses {
    pub v4: Records<IpAddr>,
    pub v6: Records<IpAddr>,
}

/// All results of one lookup.
pub enum Answer {
    Services { targets: Records<(Service, Addresses)>, refusals: Vec<String>, left_out: usize },
    Addresses { addresses: Addresses, port: u16 },
}

#[derive(Clone, Debug)]
pub struct Listing {
    pub source: DnsSource,
    pub servers: Vec<ListedServer>,
    /// The servers that DNS has omitted without interruption, and since when. The most recent come first.
    pub unlisted: Vec<(ListedServer, ProcessTick)>,
    /// The number of servers beyond [`MAX_ENDPOINTS`].
    pub left_out: usize,
    /// What was wrong with the last answer.
    pub problems: Vec<String>,
    /// The time of the next lookup; `None` before the first.
    pub due: Option<ProcessTick>,
    empty_since: Option<ProcessTick>,
}

impl Listing {
    pub fn new(source: DnsSource) -> Self {
        Self {
            source,
            servers: Vec::new(),
            unlisted: Vec::new(),
            left_out: 0,
            problems: Vec::new(),
            due: None,
            empty_since: None,
        }
    }

    /// Returns the new list of servers that results from this list and a DNS answer.
    pub fn after(&self, answer: Answer, now: ProcessTick) -> Self {
        let mut reading = Reading { before: self, ttl: LONGEST_INTERVAL, problems: Vec::new(), has_failed: false };
        let (servers, left_out) = reading.servers(answer);
        let Reading { before: _, ttl, mut problems, has_failed } = reading;
        let interval = if has_failed || servers.is_empty() { SHORTEST_INTERVAL } else { ttl.max(SHORTEST_INTERVAL) };
        let (servers, left_out, empty_since) = if !servers.is_empty() {
            (servers, left_out, None)
        } else if has_failed {
            (self.servers.clone(), self.left_out, None)
        } else {
            if problems.is_empty() {
                let name = self.source.name();
                problems
                    .push(format!("DNS lists no server under {name}; add records, or use the full name in discover"));
            }
            let since = self.empty_since.unwrap_or(now);
            (if now.since(since) < EMPTY_ANSWER_GRACE { self.servers.clone() } else { servers }, 0, Some(since))
        };
        problems.dedup();
        problems.truncate(MAX_PROBLEMS);
        let mut unlisted = self.all_unlisted_since(self.empty_since.unwrap_or(now));
        // A server that DNS omits is kept for a grace period, which only a later lookup can end. With a timer, a single
        // incomplete response with a TTL of five minutes would be enough to remove a server.
        unlisted.retain(|(old, since)| {
            now.since(*since) < UNLISTED_GRACE
                && !servers.iter().any(|it| it.place == old.place && it.addresses == old.addresses)
        });
        unlisted.truncate(MAX_UNLISTED);
        let interval =
            unlisted.iter().map(|(_, since)| now.until(since.after(UNLISTED_GRACE))).fold(interval, Duration::min);
        let due = Some(now.after(interval.max(SHORTEST_INTERVAL)));
        Self { source: self.source.clone(), servers, unlisted, left_out, problems, due, empty_since }
    }

    fn all_unlisted_since(&self, since: ProcessTick) -> Vec<(ListedServer, ProcessTick)> {
        self.servers.iter().map(|server| (server.clone(), since)).chain(self.unlisted.iter().cloned()).collect()
    }

    /// Returns what the administrator should know about the last answer.
    pub fn remarks(&self) -> Vec<String> {
        let left_out = (self.left_out > 0)
            .then(|| format!("only {MAX_ENDPOINTS} of {} servers are used", MAX_ENDPOINTS + self.left_out));
        self.problems.iter().cloned().chain(left_out).collect()
    }
}

/// Collects the TTL and the problems of a DNS answer while its records are read.
struct Reading<'a> {
    before: &'a Listing,
    ttl: Duration,
    problems: Vec<String>,
    has_failed: bool,
}

impl Reading<'_> {
    /// Returns the servers to use, and the number of those beyond the limit.
    fn servers(&mut self, answer: Answer) -> (Vec<ListedServer>, usize) {
        match answer {
            Answer::Services { targets, refusals, left_out } => {
                self.problems.extend(refusals);
                let targets = self.records(targets).unwrap_or_default().into_iter();
                (targets.filter_map(|(service, addresses)| self.target(service, addresses)).collect(), left_out)
            }
            Answer::Addresses { addresses, port } => {
                let host = self.before.source.name();
                let addresses = self.addresses(host, addresses);
                let servers = addresses.iter().take(MAX_ENDPOINTS).map(|&address| ListedServer {
                    host: host.to_owned(),
                    place: SocketAddr::new(address, port).to_string(),
                    addresses: vec![address],
                    port,
                    rank: Rank::default(),
                });
                (servers.collect(), addresses.len().saturating_sub(MAX_ENDPOINTS))
            }
        }
    }

    fn target(
        &mut self,
        Service { host, port, priority, weight }: Service,
        addresses: Addresses,
    ) -> Option<ListedServer> {
        if addresses.v4 == Records::Empty && addresses.v6 == Records::Empty {
            self.problems.push(format!("the SRV target {host} has no address; add one, or remove the record"));
        }
        let mut addresses = self.addresses(&host, addresses);
        addresses.truncate(MAX_ADDRESSES);
        let (place, rank) = (format!("{host}:{port}"), Rank { priority, weight });
        (!addresses.is_empty()).then_some(ListedServer { host, place, addresses, port, rank })
    }

    /// Returns the addresses of `host` in a fixed order. A family whose lookup failed keeps those that it had.
    fn addresses(&mut self, host: &str, Addresses { v4, v6 }: Addresses) -> Vec<IpAddr> {
        let known = self.before.servers.iter().filter(|server| server.host == host);
        let (known_v4, known_v6) = known.flat_map(|server| server.addresses.iter().copied()).partition(IpAddr::is_ipv4);
        let mut all = [self.records(v4).unwrap_or(known_v4), self.records(v6).unwrap_or(known_v6)].concat();
        all.sort_unstable();
        all.dedup();
        all
    }

    /// Returns `None` if the lookup failed.
    fn records<T>(&mut self, records: Records<T>) -> Option<Vec<T>> {
        match records {
            Records::Found { records, ttl } => {
                self.ttl = self.ttl.min(ttl);
                Some(records)
            }
            Records::Empty => Some(Vec::new()),
            Records::Failed(problem) => {
                self.problems.push(problem);
                self.has_failed = true;
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unasked() -> Listing {
        Listing::new(DnsSource::Addresses { name: "ldap.example".to_owned(), port: 389 })
    }

    fn found(last: impl IntoIterator<Item = u8>, ttl: u64) -> Records<IpAddr> {
        let records = last.into_iter().map(|last| IpAddr::from([10, 0, 0, last])).collect();
        Records::Found { records, ttl: Duration::from_secs(ttl) }
    }

    fn failed<T>() -> Records<T> {
        Records::Failed("no name server answers".to_owned())
    }

    fn addresses(v4: Records<IpAddr>) -> Answer {
        Answer::Addresses { addresses: Addresses { v4, v6: Records::Empty }, port: 389 }
    }

    fn services(targets: Records<(Service, Addresses)>) -> Answer {
        Answer::Services { targets, refusals: Vec::new(), left_out: 0 }
    }

    fn two_targets(first: Records<IpAddr>) -> Answer {
        let records = [("dc1", first), ("dc2", found([2], 600))].map(|(host, v4)| {
            (Service { host: host.to_owned(), port: 389, priority: 0, weight: 1 }, Addresses { v4, v6: Records::Empty })
        });
        services(Records::Found { records: records.into(), ttl: Duration::from_secs(600) })
    }

    #[test]
    fn the_next_lookup_follows_the_shortest_ttl_within_bounds() {
        for (ttl, due) in [(0, 5_000), (30, 30_000), (86_400, 300_000)] {
            assert_eq!(unasked().after(two_targets(found([1], ttl)), ProcessTick(0)).due, Some(ProcessTick(due)));
        }
    }

    #[test]
    fn a_ten_minute_dns_outage_does_not_change_the_listed_servers() {
        let outages: [(Answer, fn() -> Answer); 3] = [
            (addresses(found([1, 2], 5)), || addresses(failed())),
            (two_targets(found([1], 5)), || services(failed())),
            (two_targets(found([1], 5)), || two_targets(failed())),
        ];
        for (first, outage) in outages {
            let mut listing = unasked().after(first, ProcessTick(0));
            let servers = listing.servers.clone();
            assert_eq!(servers.len(), 2);
            for now in (5_000..=605_000).step_by(5_000).map(ProcessTick) {
                assert_eq!(listing.due, Some(now));
                listing = listing.after(outage(), now);
                assert_eq!(listing.servers, servers);
                assert_eq!(listing.remarks(), ["no name server answers"]);
            }
        }
    }

    #[test]
    fn empty_answers_remove_the_servers_only_after_five_consecutive_minutes() {
        let mut listing = unasked();
        for (second, records, servers) in [
            (0, found([1], 5), 1),
            (10, Records::Empty, 1),
            (200, found([1], 5), 1),
            (400, Records::Empty, 1),
            (699, Records::Empty, 1),
            (700, Records::Empty, 0),
            (705, found([1, 2], 5), 2),
        ] {
            listing = listing.after(addresses(records), ProcessTick(second * 1_000));
            assert_eq!(listing.servers.len(), servers, "at {second} s");
        }
    }

    #[test]
    fn an_srv_target_without_an_address_is_dropped_and_reported() {
        let listing = unasked()
            .after(two_targets(found([1], 5)), ProcessTick(0))
            .after(two_targets(Records::Empty), ProcessTick(1));
        assert_eq!(listing.servers.iter().map(|server| &server.place).collect::<Vec<_>>(), ["dc2:389"]);
        assert!(listing.problems[0].contains("dc1 has no address"));
    }

    #[test]
    fn addresses_beyond_the_server_limit_are_counted_as_left_out() {
        let listing = unasked().after(addresses(found(1..=70, 5)), ProcessTick(0));
        assert_eq!(listing.servers.len(), 64);
        assert_eq!(listing.remarks(), ["only 64 of 70 servers are used"]);
        assert_eq!(listing.after(addresses(found((1..=70).rev(), 5)), ProcessTick(1)).servers, listing.servers);
    }
}
