//! Several slapd with the same user, and a name server that lists them.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use serde_json::Value;

use bindproxy_tests::lab::names::{Names, Service};
use bindproxy_tests::proxy::{self, Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::{ports, process, wait};

pub(super) const SRV: &str = "_ldap._tcp.dc._msdcs.corp.test";
pub(super) const ALICE: &str = "uid=alice,ou=people,dc=example,dc=org";
pub(super) const CLEAR: &str = "insecureAllowCleartext: true";
pub(super) const SOON: Duration = Duration::from_secs(30);

pub(super) struct Site {
    /// Each server's certificate names `dcN.corp.test` and `dc.evilcorp.test`.
    pub(super) servers: Vec<Slapd>,
    pub(super) names: Names,
    resolv_conf: PathBuf,
    _scratch: Scratch,
}

impl Site {
    pub(super) fn of(servers: usize) -> Self {
        let start = |number| {
            let names = vec![format!("dc{number}.corp.test"), "dc.evilcorp.test".to_owned()];
            let slapd = Slapd::start(&Settings { names, listens_everywhere: true, ..Settings::default() });
            slapd.add_user("alice", "right");
            slapd
        };
        let servers = (0..servers).map(start).collect();
        let (address, scratch) = (ports::free_loopback(&[53]), Scratch::new("names"));
        let resolv_conf = scratch.write("resolv.conf", format!("nameserver {address}\noptions timeout:1 attempts:1\n"));
        Self { servers, names: Names::start(address), resolv_conf, _scratch: scratch }
    }

    /// Returns an SRV record for a server, and gives the record's target an address.
    pub(super) fn record(&self, number: usize, host: &str) -> Service {
        self.names.set_addresses(host, vec![Ipv4Addr::LOCALHOST.into()]);
        let port = self.servers[number].endpoint().socket_address().port();
        Service { priority: 0, weight: 1, port, host: host.to_owned() }
    }

    /// Publishes SRV records for exactly these servers, each given as index, priority and weight.
    pub(super) fn list(&self, servers: &[(usize, u16, u16)]) {
        let records = servers.iter().map(|&(number, priority, weight)| Service {
            priority,
            weight,
            ..self.record(number, &format!("dc{number}.corp.test"))
        });
        self.names.set_records(SRV, records.collect());
    }

    pub(super) fn without_upstreams(&self) -> Configuration {
        Configuration::default().resolv_conf(&self.resolv_conf)
    }

    pub(super) fn by_srv(&self, more: &str) -> Configuration {
        self.without_upstreams().written_upstream(&format!("name: corp, discover: {{srv: {SRV}}}, {more}"))
    }

    /// Returns the binds of alice in the log of each server.
    pub(super) fn binds(&self) -> Vec<usize> {
        self.servers.iter().map(|server| server.binds(ALICE)).collect()
    }

    /// Logs in `count` times, and returns how many of the binds each server has logged.
    pub(super) fn logins(&self, proxy: &Proxy, count: usize) -> Vec<usize> {
        let before = self.binds();
        (0..count).for_each(|_| assert_eq!(login(&proxy.endpoint(), ALICE, "right"), 0));
        self.binds().iter().zip(before).map(|(after, before)| after - before).collect()
    }

    /// Runs `check --connect` with the proxy's configuration file.
    pub(super) fn check(&self, proxy: &Proxy) -> (bool, String) {
        let mut command = proxy::with_resolv_conf(&Command::new(proxy::binary()), &self.resolv_conf);
        let (status, told) = process::outcome(command.args(["check", "--connect", "--config"]).arg(proxy.file()));
        (status.success(), told)
    }
}

/// Returns what the admin API at `path` says about the first upstream.
pub(super) fn upstream_in(proxy: &Proxy, path: &str) -> Value {
    serde_json::from_str::<Value>(&proxy.get(path).unwrap().1).unwrap()["upstreams"][0].take()
}

/// Returns the numbers of endpoints that are up and down.
pub(super) fn endpoints(proxy: &Proxy) -> [usize; 2] {
    ["up", "down"].map(|state| proxy.metric("bindproxy_upstream_endpoints", &[("state", state)]) as usize)
}

/// Logs in again and again until `condition` holds. No login may fail.
pub(super) fn log_in_until(proxy: &Proxy, what: &str, mut condition: impl FnMut() -> bool) {
    wait::until_true(what, SOON, || {
        assert_eq!(login(&proxy.endpoint(), ALICE, "right"), 0, "while waiting for {what}");
        condition()
    });
}
