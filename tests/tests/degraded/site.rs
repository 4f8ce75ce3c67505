//! Several servers that fail one at a time. Each has a forwarder in front of it, which simulates the network.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::forwarder::{Forwarder, State};
use bindproxy_tests::lab::names::{Names, Service};
use bindproxy_tests::ldap::{Endpoint, Security};
use bindproxy_tests::ports;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;

use crate::clients::Clients;
use crate::server::{RIGHT, Server};

/// The manual promises that all clients are served again within this time after a server fails.
pub(crate) const PROMISE: Duration = Duration::from_secs(30);
/// How long all clients must keep being served after [`PROMISE`].
const CALM: Duration = Duration::from_secs(5);
/// Health checks at a fifth of the default interval, for the tests that are not about the guarantee of failover within
/// 30 s.
pub(crate) const BRISK: &str = "healthCheck: {intervalSeconds: 1}";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Illness {
    Refused,
    Reset,
    Silent,
    Frozen,
    Slow,
    Empty,
    /// See [`Server::lose_database`].
    NoDatabase,
    Restarting,
    BadCertificate,
}

pub(crate) const ILLNESSES: [Illness; 9] = {
    use Illness::{BadCertificate, Empty, Frozen, NoDatabase, Refused, Reset, Restarting, Silent, Slow};
    [Refused, Reset, Silent, Frozen, Slow, Empty, NoDatabase, Restarting, BadCertificate]
};

pub(crate) struct Site<'a> {
    pub(crate) servers: &'a mut [Server],
    /// One forwarder for each server. All forwarders listen on the same port.
    pub(crate) forwarders: Vec<Forwarder>,
    /// The CAs of all servers. `None` without TLS.
    ca_file: Option<PathBuf>,
    /// A server whose certificate comes from another CA.
    untrusted_server: SocketAddr,
    pub(crate) scratch: Scratch,
}

impl<'a> Site<'a> {
    pub(crate) fn new(servers: &'a mut [Server], has_tls: bool) -> Self {
        let (scratch, port) = (Scratch::new("sick"), ports::free());
        let forwarder = |server: &Server| {
            let endpoint = if has_tls { server.ldaps() } else { server.endpoint() };
            Forwarder::start_at((ports::free_loopback(&[port]), port).into(), endpoint.socket_address())
        };
        let authority = |server: &Server| std::fs::read_to_string(server.ldaps().ca_file.unwrap()).unwrap();
        let ca_file = has_tls.then(|| scratch.write("ca.crt", servers.iter().map(authority).collect::<String>()));
        let untrusted_server = Slapd::shared().ldaps().socket_address();
        Self { forwarders: servers.iter().map(forwarder).collect(), servers, ca_file, untrusted_server, scratch }
    }

    pub(crate) fn server_name(&self) -> String {
        self.servers[0].ldaps().server_name
    }

    /// Returns where clients and the proxy reach each server.
    pub(crate) fn endpoints(&self) -> Vec<Endpoint> {
        let endpoint = |forwarder: &Forwarder| match &self.ca_file {
            Some(file) => {
                Endpoint { server_name: self.server_name(), ..forwarder.endpoint().secured(Security::Ldaps, file) }
            }
            None => forwarder.endpoint(),
        };
        self.forwarders.iter().map(endpoint).collect()
    }

    /// Returns a configuration with an upstream for each server, of which the first is preferred.
    pub(crate) fn by_upstreams(&self) -> Configuration {
        self.endpoints().iter().enumerate().fold(Configuration::default(), |all, (number, endpoint)| {
            all.upstream(&format!("ldap{number}"), endpoint, &format!("priority: {number}"))
        })
    }

    /// Returns a configuration with one upstream, whose name has the addresses of all servers.
    pub(crate) fn by_name(&self) -> Configuration {
        let hosts: String =
            self.forwarders.iter().map(|forwarder| format!("{} corp.test\n", forwarder.address().ip())).collect();
        let hosts = self.scratch.write("hosts", hosts);
        Configuration::default().hosts(&hosts).written_upstream(&self.upstream("corp", "corp.test"))
    }

    /// Like [`Self::by_upstreams`], with host names that only the returned name server knows.
    pub(crate) fn by_dns(&self) -> (Configuration, Names) {
        let address = ports::free_loopback(&[53]);
        let (names, file) =
            (Names::start(address), self.scratch.write("resolv.conf", format!("nameserver {address}\n")));
        let mut configuration = Configuration::default().resolv_conf(&file);
        for (number, forwarder) in self.forwarders.iter().enumerate() {
            let (name, host) = (format!("ldap{number}"), format!("ldap{number}.corp.test"));
            names.set_addresses(&host, vec![forwarder.address().ip()]);
            configuration =
                configuration.written_upstream(&format!("{}, priority: {number}", self.upstream(&name, &host)));
        }
        (configuration, names)
    }

    /// Like [`Self::by_dns`], with one upstream whose SRV records list the servers with their priorities.
    pub(crate) fn by_srv(&self) -> (Configuration, Names) {
        let (_, names) = self.by_dns();
        let record = |(priority, forwarder): (u16, &Forwarder)| Service {
            priority,
            weight: 1,
            port: forwarder.address().port(),
            host: format!("ldap{priority}.corp.test"),
        };
        names.set_records("_ldap._tcp.corp.test", (0..).zip(&self.forwarders).map(record).collect());
        let upstream = format!("name: corp, discover: {{srv: _ldap._tcp.corp.test}}, {}", self.security());
        (Configuration::default().resolv_conf(&self.scratch.join("resolv.conf")).written_upstream(&upstream), names)
    }

    fn upstream(&self, name: &str, host: &str) -> String {
        format!("name: {name}, host: {host}, port: {}, {}", self.forwarders[0].address().port(), self.security())
    }

    fn security(&self) -> String {
        match &self.ca_file {
            Some(file) => {
                format!("tls: {{mode: LDAPS, serverName: {}, caFile: {}}}", self.server_name(), file.display())
            }
            None => "insecureAllowCleartext: true".to_owned(),
        }
    }

    pub(crate) fn infect(&mut self, number: usize, illness: Illness) {
        let (server, forwarder) = (&mut self.servers[number], &self.forwarders[number]);
        match illness {
            Illness::Refused => forwarder.set(State::Refused),
            Illness::Reset => forwarder.set(State::Reset),
            Illness::Silent => forwarder.set(State::Silent),
            Illness::Slow => forwarder.set(State::Slow),
            Illness::BadCertificate => forwarder.set(State::Diverted(self.untrusted_server)),
            Illness::Frozen => server.process().freeze(),
            Illness::Empty => server.empty(),
            Illness::NoDatabase => server.lose_database(),
            Illness::Restarting => {
                server.stop();
                sleep(Duration::from_secs(2));
                server.start_again();
            }
        }
    }

    pub(crate) fn heal(&mut self, number: usize, illness: Illness) {
        let (server, forwarder) = (&mut self.servers[number], &self.forwarders[number]);
        match illness {
            Illness::Frozen => server.process().thaw(),
            Illness::Empty => {
                // The import that restores the entries makes the database unavailable, so refuse connections meanwhile.
                forwarder.set(State::Refused);
                server.restore();
            }
            Illness::NoDatabase => server.find_database(),
            _ => {}
        }
        forwarder.set(State::Open);
    }

    /// Makes a server fail in the given way, and returns the time until all clients were served again.
    pub(crate) fn suffer(&mut self, number: usize, illness: Illness, clients: &Clients) -> Result<Duration, String> {
        let since = clients.now();
        self.infect(number, illness);
        sleep((since + PROMISE + CALM).saturating_sub(clients.now()));
        let served = clients.served_again(since, since + PROMISE);
        self.heal(number, illness);
        served
    }
}

/// Adds the proxy's service account to the configuration.
pub(crate) fn with_service_account(configuration: Configuration, scratch: &Scratch) -> Configuration {
    let file = scratch.write("reader-password", RIGHT);
    configuration
        .section("directory", &format!("bindDN: \"{}\", passwordFile: {}", Slapd::dn("reader"), file.display()))
}
