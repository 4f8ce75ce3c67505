//! `/etc/resolv.conf`, as the C library reads it.
//!
//! The parser of hickory refuses files that the C library accepts, and obeys lines that the C library ignores.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use hickory_resolver::proto::rr::Name;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct ResolvConf {
    /// How often a query is sent to each name server. At least one.
    pub(super) servers: Vec<IpAddr>,
    search: Vec<String>,
    /// The local domain, from the `domain` line or the host's name. The C library ignores it if there is a `search`
    /// line. A site may depend on it without knowing, so it is tried last.
    own_domain: Option<String>,
    /// A name with at least this many dots is tried as it is written before the search domains.
    ndots: usize,
    pub(super) timeout: Duration,
    /// How often a query is sent to each name server. At least one.
    pub(super) attempts: usize,
    pub(super) edns: bool,
    pub(super) only_tcp: bool,
}

/// A fully qualified name that a configured host name may stand for.
#[derive(Clone, Debug)]
pub(super) struct Candidate {
    pub(super) name: Name,
    pub(super) is_as_written: bool,
}

impl ResolvConf {
    /// Skips what it does not understand. The domain in `host_name` is the default search domain.
    pub(super) fn parse(text: &str, host_name: &str) -> Self {
        let own_domain = host_name.split_once('.').map(|(_, domain)| domain.to_owned());
        let mut conf = Self {
            servers: Vec::new(),
            search: own_domain.iter().cloned().collect(),
            own_domain,
            ndots: 1,
            timeout: Duration::from_secs(5),
            attempts: 2,
            edns: false,
            only_tcp: false,
        };
        for line in text.lines() {
            // A keyword counts only at the very start of its line.
            let Some((keyword, rest)) = line.split_once([' ', '\t']) else { continue };
            let words: Vec<_> = rest.split(['#', ';']).next().unwrap_or_default().split_ascii_whitespace().collect();
            match (keyword, words.as_slice()) {
                ("nameserver", [address, ..]) => {
                    // hickory cannot take the interface of a link-local address, so the kernel chooses one.
                    let address = address.split('%').next().unwrap_or_default();
                    conf.servers.extend(address.parse::<IpAddr>());
                }
                ("domain", [domain, ..]) => {
                    conf.search = vec![(*domain).to_owned()];
                    conf.own_domain = Some((*domain).to_owned());
                }
                ("search", [_, ..]) => conf.search = words.into_iter().map(str::to_owned).collect(),
                ("options", options) => options.iter().for_each(|option| conf.set(option)),
                _ => {}
            }
        }
        if conf.servers.is_empty() {
            conf.servers.push(Ipv4Addr::LOCALHOST.into());
        }
        conf
    }

    /// The bounds are those of resolv.conf(5).
    fn set(&mut self, option: &str) {
        let (name, value) = option.split_once(':').unwrap_or((option, ""));
        match (name, value.parse::<u16>()) {
            ("ndots", Ok(dots)) => self.ndots = dots.min(15).into(),
            ("timeout", Ok(seconds)) => self.timeout = Duration::from_secs(seconds.clamp(1, 30).into()),
            ("attempts", Ok(attempts)) => self.attempts = attempts.clamp(1, 5).into(),
            ("edns0", _) => self.edns = true,
            ("use-vc", _) => self.only_tcp = true,
            _ => {}
        }
    }

    /// Returns the names to ask for, in order. Those that are too long or malformed are left out.
    pub(super) fn candidates(&self, host: &str) -> Vec<Candidate> {
        let first = (host.matches('.').count() >= self.ndots).then_some("");
        let domains = first
            .into_iter()
            .chain(self.search.iter().map(String::as_str))
            .chain([""])
            .chain(self.own_domain.as_deref());
        let domains = domains.map(|domain| domain.trim_matches('.'));
        let mut candidates: Vec<Candidate> = Vec::new();
        for domain in domains.filter(|domain| domain.is_empty() || !host.ends_with('.')) {
            let text = if domain.is_empty() { host.to_owned() } else { format!("{host}.{domain}") };
            let Ok(mut name) = Name::from_str_relaxed(text) else { continue };
            name.set_fqdn(true);
            if candidates.iter().all(|earlier| earlier.name != name) {
                candidates.push(Candidate { name, is_as_written: domain.is_empty() });
            }
        }
        candidates
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resolv_conf_content_that_the_c_library_ignores_is_ignored() {
        let clean = "nameserver 10.0.0.1\nnameserver fe80::1\nsearch a.test b.test\noptions ndots:2 attempts:5 use-vc";
        let untidy = "; made by hand\n nameserver 10.0.0.9\n#nameserver 10.0.0.9\nNameserver 10.0.0.9\nnameserver\n\
                      nameserver ns.test\nnameserver\t10.0.0.1 10.0.0.9 # first\r\nnameserver fe80::1%eth0\n\
                      search c.test\nsearch a.test  b.test\nsearch \nsortlist nonsense\nlookup file bind\n\
                      options rotate timeout:soon ndots:2 new-option:1:2\noptions attempts:99 use-vc\n";
        assert_eq!(ResolvConf::parse(untidy, "host"), ResolvConf::parse(clean, "host"));
        assert_eq!(ResolvConf::parse(clean, "host").servers.len(), 2);
    }

    #[test]
    fn without_resolv_conf_the_name_server_on_localhost_is_used() {
        let written = "nameserver 127.0.0.1\ndomain corp.test\noptions ndots:1 timeout:5 attempts:2";
        assert_eq!(ResolvConf::parse("", "proxy.corp.test"), ResolvConf::parse(written, "proxy"));
    }

    #[test]
    fn search_domains_are_tried_in_the_same_order_as_by_the_c_library() {
        for (text, host, expected) in [
            ("search a.test b.test.", "dc", "dc.a.test. dc.b.test. dc."),
            ("search a.test", "dc.x", "dc.x. dc.x.a.test."),
            ("search a.test\noptions ndots:2", "dc.x", "dc.x.a.test. dc.x."),
            ("search a.test\noptions ndots:0", "dc", "dc. dc.a.test."),
            ("search a.test\noptions ndots:5", "dc.x.", "dc.x."),
            ("search . a.test A.test", "dc", "dc. dc.a.test."),
            ("search a..test b.test", "_ldap", "_ldap.b.test. _ldap."),
            ("search a.test\ndomain b.test", "dc", "dc.b.test. dc."),
            ("domain b.test\nsearch a.test", "dc", "dc.a.test. dc. dc.b.test."),
        ] {
            let candidates = ResolvConf::parse(text, "proxy").candidates(host);
            let names: Vec<_> = candidates.iter().map(|candidate| candidate.name.to_ascii()).collect();
            assert_eq!(names.join(" "), expected, "{host} with {text:?}");
        }
    }
}
