//! `/etc/hosts`, as the C library reads it.

use std::collections::HashMap;
use std::net::IpAddr;

pub(super) struct Hosts(HashMap<String, Vec<IpAddr>>);

impl Hosts {
    /// Skips the lines that it does not understand.
    pub(super) fn parse(text: &str) -> Self {
        let mut names: HashMap<String, Vec<IpAddr>> = HashMap::new();
        for line in text.trim_start_matches('\u{feff}').lines() {
            let mut words = line.split('#').next().unwrap_or_default().split_ascii_whitespace();
            let Some(Ok(address)) = words.next().map(str::parse::<IpAddr>) else { continue };
            for name in words {
                let addresses = names.entry(key(name)).or_default();
                if !addresses.contains(&address) {
                    addresses.push(address);
                    addresses.sort_by_key(IpAddr::is_ipv4);
                }
            }
        }
        Self(names)
    }

    /// Returns the addresses of all lines with this name, those of IPv6 first.
    pub(super) fn addresses(&self, name: &str) -> Option<&[IpAddr]> {
        self.0.get(&key(name)).map(Vec::as_slice)
    }
}

fn key(name: &str) -> String {
    name.trim_end_matches('.').to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_lines_for_a_name_are_used_and_malformed_lines_are_skipped() {
        let hosts = Hosts::parse(
            "# 10.0.0.9 dc1\n10.0.0.300 dc1\n10.0.0.8\n\t10.0.0.2\tDC1.corp.test dc1 # old\r\n10.0.0.1 dc1 dc1\nfd00::1 dc1",
        );
        let all = ["fd00::1", "10.0.0.2", "10.0.0.1"].map(|address| address.parse::<IpAddr>().unwrap());
        assert_eq!(hosts.addresses("dc1"), Some(&all[..]));
        assert_eq!(hosts.addresses("dc1.CORP.test."), Some(&all[1..2]));
        assert_eq!(hosts.addresses("old"), None);
    }
}
