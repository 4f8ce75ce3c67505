//! Three controllers that can go down, a name server that lists them, and the configurations of the manual.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;
use std::sync::OnceLock;

use bindproxy_tests::domain::Domain;
use bindproxy_tests::forwarder::Forwarder;
use bindproxy_tests::lab::names::Names;
use bindproxy_tests::proxy::{self, Configuration, PATIENT, Proxy};
use bindproxy_tests::samba::{ADMINISTRATOR, ADMINISTRATOR_PASSWORD, DOMAIN, Samba};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{front, ports, process};
use serde_json::Value;

const GUIDE: &str = include_str!("../../../../docs/prepare-active-directory.md");
const EXAMPLE: &str = include_str!("../../../../deploy/examples/active-directory.yaml");
pub(super) const RIGHT: &str = "right";

pub(super) struct Site {
    pub(super) samba: &'static Samba,
    pub(super) domain: Domain,
    /// The simulated network link to each controller.
    pub(super) links: [Forwarder; 3],
    names: Names,
    resolv_conf: PathBuf,
    service_account_password: PathBuf,
    _scratch: Scratch,
}

/// Five failures lock an account, and its former password works for an hour.
fn samba() -> &'static Samba {
    static SHARED: OnceLock<Samba> = OnceLock::new();
    let start = || {
        let samba = Samba::start_quiet(60);
        front::replace(&mut samba.admin(), DOMAIN, &[("lockoutThreshold", "5")]);
        samba
    };
    SHARED.get_or_init(start)
}

impl Site {
    pub(super) fn of_windows() -> Self {
        Self::with(Domain::of_windows)
    }

    pub(super) fn with(domain: fn(&Samba) -> Domain) -> Self {
        let samba = samba();
        let domain = domain(samba);
        let (address, scratch) = (ports::free_loopback(&[53]), Scratch::new("windows"));
        let site = Self {
            samba,
            links: domain.controllers().map(|controller| Forwarder::start(controller.socket_address())),
            domain,
            names: Names::start(address),
            resolv_conf: scratch.write("resolv.conf", format!("nameserver {address}\n")),
            service_account_password: scratch.write("directory.password", ADMINISTRATOR_PASSWORD),
            _scratch: scratch,
        };
        site.names.set_services("_ldap._tcp.dc._msdcs.corp.example", [0, 1, 2].map(|place| site.record(place)).into());
        site.publish_role(0);
        site
    }

    fn record(&self, place: usize) -> (u16, String) {
        let host = format!("dc{}.corp.example", place + 1);
        self.names.set_addresses(&host, vec![Ipv4Addr::LOCALHOST.into()]);
        (self.links[place].address().port(), host)
    }

    /// Lets DNS name this controller as the PDC emulator.
    pub(super) fn publish_role(&self, place: usize) {
        self.names.set_services("_ldap._tcp.pdc._msdcs.corp.example", vec![self.record(place)]);
    }

    /// Returns a configuration with these controllers as upstreams, each with additional fields.
    pub(super) fn hosts(&self, upstreams: &[(usize, &str)]) -> Configuration {
        upstreams.iter().fold(Configuration::default(), |all, (place, more)| {
            all.upstream(&format!("dc{}", place + 1), &self.links[*place].endpoint(), more)
        })
    }

    /// Returns a configuration with the upstreams from the Active Directory guide. The guide's line for an additional
    /// controller is used twice.
    pub(super) fn by_guide(&self) -> Configuration {
        let block = GUIDE.split("\nupstreams:\n").nth(1).and_then(|rest| rest.split("```").next()).unwrap();
        let [first, further]: [Value; 2] = serde_saphyr::from_str(block).unwrap();
        let priority = |upstream: &Value| format!("priority: {}", upstream["priority"].as_u64().unwrap_or(0));
        self.hosts(&[(0, &priority(&first)), (1, &priority(&further)), (2, &priority(&further))])
    }

    /// Returns a configuration with the upstreams of the example, in cleartext. `more` are additional fields of the
    /// second upstream.
    pub(super) fn by_example(&self, more: &str) -> Configuration {
        let example: Value = serde_saphyr::from_str(EXAMPLE).unwrap();
        assert!(example["upstreamPolicy"]["strategy"].is_null(), "the tests use the default");
        let upstreams = example["upstreams"].as_array().unwrap().iter().zip(["", more]);
        upstreams.fold(Configuration::default(), |all, (upstream, more)| {
            let kept =
                upstream.as_object().unwrap().iter().filter(|(field, _)| !["port", "tls"].contains(&field.as_str()));
            let fields: Vec<String> = kept.map(|(field, value)| format!("{field}: {value}")).collect();
            all.written_upstream(&format!("{}, insecureAllowCleartext: true, {more}", fields.join(", ")))
        })
    }

    /// Adds the service account and the name server.
    pub(super) fn reading(&self, upstreams: Configuration) -> Configuration {
        let service_account =
            format!("bindDN: '{ADMINISTRATOR}', passwordFile: {}", self.service_account_password.display());
        upstreams.resolv_conf(&self.resolv_conf).section("directory", &service_account)
    }

    /// Adds the service account, the name server, and soft lockout. `policy` has additional fields of `upstreamPolicy`.
    pub(super) fn protecting(&self, upstreams: Configuration, policy: &str) -> Configuration {
        let policy = format!("{PATIENT}, {policy}");
        self.reading(upstreams).section("softLockout", "reserve: 2").section("upstreamPolicy", &policy)
    }

    /// Starts a proxy with the soft lockout, and waits until it has discovered the policies of all controllers.
    pub(super) fn start(&self, upstreams: Configuration, policy: &str) -> Proxy {
        let proxy = self.protecting(upstreams, policy).start();
        proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
        proxy
    }

    /// Adds an account that has failed the given number of times at a desktop that uses this controller, and returns
    /// its DN.
    pub(super) fn add_failed_account(&self, user: &str, place: usize, failures: usize) -> String {
        let dn = self.samba.add_user(user, RIGHT);
        (0..failures).for_each(|_| assert!(!self.domain.log_on(place, &dn, "typo")));
        dn
    }

    /// Runs `check --connect` with the proxy's configuration file.
    pub(super) fn check(&self, proxy: &Proxy) -> (Option<i32>, String) {
        let mut command = proxy::with_resolv_conf(&Command::new(proxy::binary()), &self.resolv_conf);
        let (status, told) = process::outcome(command.args(["check", "--connect", "--config"]).arg(proxy.file()));
        (status.code(), told)
    }
}

pub(super) fn json(proxy: &Proxy, path: &str) -> Value {
    serde_json::from_str(&proxy.get(path).unwrap().1).unwrap()
}

pub(super) fn wait_for_log(proxy: &Proxy, words: &str) {
    wait::until_true(words, PATIENCE, || proxy.log().contains(words));
}
