//! The directory behind the proxies. Usually it is a real slapd on this machine, outside the pods, and tests check its
//! own failure counts. Tests that need a misbehaving directory use a scripted one.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::OnceLock;

use bindproxy_directory::{Directory, Options, RunningDirectory};

use crate::slapd::{Settings, Slapd};

use super::cluster::cluster;

/// A slapd that pods reach.
#[derive(Debug)]
pub struct Upstream {
    /// The server: users, counters, log; `stop` and `start_again`, `process().freeze()` and `thaw()`.
    pub slapd: Slapd,
    host: Ipv4Addr,
}

impl Upstream {
    /// The slapd that is shared by all tests that neither stop nor reconfigure it. Each test uses users of its own.
    pub fn shared() -> &'static Self {
        static SHARED: OnceLock<Upstream> = OnceLock::new();
        SHARED.get_or_init(|| Self::start(Settings::default()))
    }

    /// Starts a slapd for one test, which may stop it, freeze it, or configure it differently.
    pub fn start(settings: Settings) -> Self {
        let host = cluster().host_address();
        let mut names = settings.names.clone();
        names.push(host.to_string());
        let settings = Settings { listens_everywhere: true, names, ..settings };
        let slapd = Slapd::start(&settings);
        Self { slapd, host }
    }

    /// An item of `spec.upstreams` in YAML's flow style, in clear text: `format!("upstreams: [{}]", dc.clear("dc1"))`.
    pub fn clear(&self, name: &str) -> String {
        clear(name, self.address())
    }

    /// An item of `spec.upstreams` with LDAPS, for a ConfigMap `ca` with [`Upstream::ca`] in its key `ca.crt`.
    pub fn ldaps(&self, name: &str, ca: &str) -> String {
        let SocketAddr::V4(address) = self.secure_address() else { unreachable!("it is made of an IPv4 address") };
        format!(
            "{{name: {name}, host: {}, port: {}, tls: {{mode: LDAPS, ca: {{kind: ConfigMap, name: {ca}}}}}}}",
            address.ip(),
            address.port()
        )
    }

    /// As [`Upstream::ldaps`], with StartTLS.
    pub fn start_tls(&self, name: &str, ca: &str) -> String {
        format!(
            "{{name: {name}, host: {}, port: {}, tls: {{mode: StartTLS, ca: {{kind: ConfigMap, name: {ca}}}}}}}",
            self.host,
            self.address().port()
        )
    }

    /// The CA that signed the server's certificate, as PEM.
    pub fn ca(&self) -> String {
        std::fs::read_to_string(&self.slapd.authority().ca_file).expect("read the authority's file")
    }

    /// The cleartext address at which pods reach the server.
    pub fn address(&self) -> SocketAddr {
        SocketAddr::from((self.host, self.slapd.endpoint().socket_address().port()))
    }

    /// The TLS address at which pods reach the server.
    pub fn secure_address(&self) -> SocketAddr {
        SocketAddr::from((self.host, self.slapd.ldaps().socket_address().port()))
    }
}

/// A scripted directory that pods can reach. On demand, it answers late or incorrectly, stays silent, or resets
/// connections. Its entries are those of `Options::default()`: `uid=alice,ou=people,dc=example,dc=org` has the password
/// `alicepw`.
pub fn scripted() -> RunningDirectory {
    scripted_with(Options::default())
}

/// Like [`scripted`], with custom options (TLS, policy, entries). It always listens on an address that pods can reach.
pub fn scripted_with(options: Options) -> RunningDirectory {
    let listen = SocketAddr::from((cluster().host_address(), 0));
    Directory::start_on_thread(Options { listen, ..options }).expect("start the scripted directory")
}

/// An item of `spec.upstreams` in YAML's flow style, in clear text, for any address.
pub fn clear(name: &str, address: SocketAddr) -> String {
    format!(
        "{{name: {name}, host: {}, port: {}, insecureAllowCleartext: true, tls: {{mode: Disabled}}}}",
        address.ip(),
        address.port()
    )
}
