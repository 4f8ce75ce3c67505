//! What an upstream asks DNS for, and which SRV records it accepts. Does no I/O.

use std::cmp::Reverse;
use std::collections::HashSet;

use rustls::pki_types::DnsName;

use super::rank::Rank;
use crate::config::Upstream;
use crate::net::records::Service;

/// The most servers of one upstream that are used.
pub const MAX_ENDPOINTS: usize = 64;

/// Everything in the configuration that decides which servers are found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DnsSource {
    Services { name: String, filter: Filter },
    Addresses { name: String, port: u16 },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Filter {
    /// Replaces the port of each record.
    port: Option<u16>,
    /// The domain in which the targets must lie. The certificate is checked against the target, so without this a
    /// forged answer could name any server that has a certificate (RFC 4513 section 3.1.3).
    domain: Option<String>,
}

/// The SRV records of one answer, divided into accepted and rejected ones.
#[derive(Debug, Default)]
pub struct Choice {
    pub accepted: Vec<Service>,
    /// One sentence for each refused record.
    pub refusals: Vec<String>,
    /// The number of acceptable records beyond [`MAX_ENDPOINTS`].
    pub left_out: usize,
}

impl DnsSource {
    /// Returns `None` for an upstream without `discover`.
    pub fn of(upstream: &Upstream) -> Option<Self> {
        let discover = upstream.discover.as_ref()?;
        let name = discover.name().to_owned();
        Some(match discover.domain() {
            Some(domain) => {
                let domain = upstream.tls.server_name.is_none().then_some(domain);
                Self::Services { name, filter: Filter { port: upstream.port, domain } }
            }
            None => Self::Addresses { name, port: upstream.effective_port() },
        })
    }

    pub fn name(&self) -> &str {
        match self {
            Self::Services { name, filter: _ } | Self::Addresses { name, port: _ } => name,
        }
    }
}

impl Filter {
    /// Chooses the best SRV records. Their order in the DNS answer does not matter, so all members of a cluster choose
    /// the same ones.
    pub fn choose(&self, mut records: Vec<Service>) -> Choice {
        records.sort_by_cached_key(|Service { host, port, priority, weight }| {
            (Rank { priority: *priority, weight: *weight }.tier(), Reverse(*weight), host.clone(), *port)
        });
        let (mut choice, mut seen) = (Choice::default(), HashSet::new());
        for mut record in records {
            record.port = self.port.unwrap_or(record.port);
            // The target "." says that the service is not offered.
            if record.host.is_empty() || !seen.insert((record.host.clone(), record.port)) {
                continue;
            }
            match self.refusal(&record.host) {
                Some(refusal) => choice.refusals.push(refusal),
                None if choice.accepted.len() < MAX_ENDPOINTS => choice.accepted.push(record),
                None => choice.left_out += 1,
            }
        }
        choice
    }

    fn refusal(&self, host: &str) -> Option<String> {
        // Also refuses a dot within a label, which would deceive the comparison below.
        if DnsName::try_from(host).is_err() {
            return Some(format!(
                "the SRV target {host} is rejected because it is not a host name; correct the record"
            ));
        }
        let domain = self.domain.as_deref()?;
        let is_inside = host.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
        (!is_inside).then(|| {
            format!(
                "the SRV target {host} is rejected because it is outside {domain}; correct the record, or set \
                 tls.serverName to a name that all the certificates contain"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(host: &str, priority: u16) -> Service {
        Service { host: host.to_owned(), port: 389, priority, weight: 100 }
    }

    #[test]
    fn only_srv_targets_in_the_allowed_domain_are_accepted() {
        let filter = Filter { port: None, domain: Some("corp.example".to_owned()) };
        for host in ["dc1.corp.example", "dc1.child.corp.example", "corp.example"] {
            assert_eq!(filter.choose(vec![record(host, 0)]).accepted, [record(host, 0)]);
        }
        for host in ["evilcorp.example", "corp.example.evil.example", "evil\\.corp.example", "example", "10.1.2.3"] {
            let choice = filter.choose(vec![record(host, 0)]);
            assert!(choice.accepted.is_empty() && choice.refusals[0].contains(host), "{choice:?}");
        }
    }

    #[test]
    fn the_configured_port_overrides_the_srv_port_and_duplicates_are_removed() {
        let records = vec![Service { port: 3268, ..record("dc1", 5) }, record("dc1", 0), record("", 0)];
        let choice = Filter { port: Some(636), domain: None }.choose(records);
        assert_eq!((choice.accepted, choice.refusals), (vec![Service { port: 636, ..record("dc1", 0) }], vec![]));
    }

    #[test]
    fn the_best_64_records_are_used_regardless_of_their_order_in_the_answer() {
        let filter = Filter { port: None, domain: None };
        let records = || (0..70).map(|number| record(&format!("dc{number}"), u16::from(number != 9)));
        let choice = filter.choose(records().collect());
        assert_eq!((choice.accepted.len(), choice.left_out, &*choice.accepted[0].host), (64, 6, "dc9"));
        assert_eq!(filter.choose(records().rev().collect()).accepted, choice.accepted);
    }
}
