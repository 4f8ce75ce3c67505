//! The proxy resolves its upstream's host name whenever the C library can. The tests compare it with `getent hosts`,
//! using the same files.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use bindproxy_tests::lab::names::{Manner, Names, REFUSED, SERVFAIL};
use bindproxy_tests::proxy::{self, Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::try_login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ports, process};

const FULL: &str = "dc.corp.test";

struct Site {
    slapd: Slapd,
    user: String,
    /// The name servers, each with the placeholder that stands for its address in the resolver files.
    servers: Vec<(&'static str, Ipv4Addr, Option<Names>)>,
}

/// The name resolution files in `/etc` of one simulated machine.
struct Etc {
    resolv_conf: PathBuf,
    hosts: PathBuf,
    _scratch: Scratch,
}

impl Site {
    fn start() -> Self {
        let slapd = Slapd::start(&Settings::default());
        let directory = slapd.endpoint().socket_address();
        let nowhere = ports::free_loopback(&[directory.port()]).into();
        let server = |word, manner, address: Option<_>| {
            let own = ports::free_loopback(&[53]);
            let names = Names::start(own);
            names.set_manner(manner);
            address.into_iter().for_each(|address| names.set_addresses(FULL, vec![address]));
            (word, own, Some(names))
        };
        let servers = vec![
            // This name server always answers later than the others.
            server("GOOD", Manner::Late(Duration::from_millis(10)), Some(directory.ip())),
            server("WRONG", Manner::Prompt, Some(nowhere)),
            server("PUBLIC", Manner::Prompt, None),
            server("SERVFAIL", Manner::Failing(SERVFAIL), None),
            server("REFUSED", Manner::Failing(REFUSED), None),
            server("SILENT", Manner::Silent, None),
            ("CLOSED", ports::free_loopback(&[53]), None),
        ];
        Self { user: slapd.add_user("alice", "right"), slapd, servers }
    }

    fn filled(&self, text: &str) -> String {
        let text = text.replace("DIRECTORY", &self.slapd.endpoint().socket_address().ip().to_string());
        self.servers.iter().fold(text, |text, (word, address, _)| text.replace(word, &address.to_string()))
    }

    fn etc(&self, resolv_conf: &str, hosts: &str) -> Etc {
        let scratch = Scratch::new("etc");
        let resolv_conf = scratch.write("resolv.conf", self.filled(resolv_conf));
        Etc { resolv_conf, hosts: scratch.write("hosts", self.filled(hosts)), _scratch: scratch }
    }

    fn proxy(&self, etc: &Etc, host: &str) -> Proxy {
        let port = self.slapd.endpoint().socket_address().port();
        Configuration::default()
            .resolv_conf(&etc.resolv_conf)
            .hosts(&etc.hosts)
            .written_upstream(&format!("name: dc, host: {host}, port: {port}, insecureAllowCleartext: true"))
            .section("upstreamPolicy", "healthCheck: {intervalSeconds: 1, successThreshold: 1}")
            .start()
    }

    fn c_library_finds(&self, etc: &Etc, host: &str) -> bool {
        let mut getent = Command::new("unshare");
        // Without a name server in the file, the C library would ask whatever listens on 127.0.0.1.
        if !std::fs::read_to_string(&etc.resolv_conf).unwrap().contains("nameserver") {
            getent.arg("--net");
        }
        getent.args(["env", "RES_OPTIONS=timeout:1", "getent", "hosts", host]);
        let getent = proxy::with_file(&getent, &etc.hosts, "/etc/hosts");
        let (_, found) = process::outcome(&mut proxy::with_resolv_conf(&getent, &etc.resolv_conf));
        found.split_whitespace().next() == Some(self.filled("DIRECTORY").as_str())
    }

    fn logs_in(&self, proxy: &Proxy) -> bool {
        try_login(&proxy.endpoint(), &self.user, "right") == Some(0)
    }
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn a_login_works_if_the_c_library_can_resolve_the_directorys_hostname() {
    let site = Site::start();
    let cases = [
        (FULL, "nameserver GOOD\nnameserver SERVFAIL\n", "", true),
        (FULL, "nameserver GOOD\nnameserver REFUSED\n", "", true),
        (FULL, "nameserver GOOD\nnameserver PUBLIC\n", "", true),
        (FULL, "nameserver GOOD\nnameserver WRONG\n", "", true),
        (FULL, "nameserver SERVFAIL\nnameserver REFUSED\nnameserver GOOD\n", "", true),
        (FULL, "nameserver CLOSED\nnameserver SILENT\nnameserver GOOD\n", "", true),
        (FULL, "nameserver PUBLIC\nnameserver GOOD\n", "", false),
        (FULL, "nameserver SERVFAIL\nnameserver REFUSED\n", "", false),
        (FULL, " nameserver PUBLIC\nnameserver dns\nnameserver GOOD # ours\noptions new\nsearch a..test\n", "", true),
        (FULL, "nameserver GOOD\noptions use-vc\n", "", true),
        ("dc", "nameserver SILENT\nnameserver GOOD\nsearch other.test corp.test\n", "", true),
        ("dc", "nameserver GOOD\nsearch corp.test\nsearch other.test\n", "", false),
        ("dc", "nameserver WRONG\nsearch corp.test\n", "DIRECTORY dc\n", true),
        (FULL, "", "DIRECTORY dc.corp.test\n", true),
    ];
    let differs = |&(host, resolv_conf, hosts, is_found): &(&str, &str, &str, bool)| {
        let etc = site.etc(resolv_conf, hosts);
        let case = format!("{host} with {resolv_conf:?} and {hosts:?}");
        assert_eq!(site.c_library_finds(&etc, host), is_found, "the C library: {case}");
        (site.logs_in(&site.proxy(&etc, host)) != is_found).then_some(case)
    };
    let different: Vec<_> = cases.iter().filter_map(differs).collect();
    assert!(different.is_empty(), "the proxy differs from the C library: {different:#?}");
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn changes_to_resolv_conf_and_hosts_need_no_restart() {
    let site = Site::start();
    for (resolv_conf, hosts) in [("nameserver GOOD\n", ""), ("nameserver PUBLIC\n", "DIRECTORY dc.corp.test\n")] {
        let etc = site.etc("nameserver PUBLIC\n", "");
        let proxy = site.proxy(&etc, FULL);
        assert_eq!((site.c_library_finds(&etc, FULL), site.logs_in(&proxy)), (false, false));
        // Overwrite the files in place, because they are mounted. There must be no moment in which no name server is
        // listed.
        for (path, text) in [(&etc.resolv_conf, resolv_conf), (&etc.hosts, hosts)] {
            let file = std::fs::OpenOptions::new().write(true).open(path).unwrap();
            std::os::unix::fs::FileExt::write_all_at(&file, format!("{:80}\n", site.filled(text)).as_bytes(), 0)
                .unwrap();
        }
        assert!(site.c_library_finds(&etc, FULL));
        wait::until_true("a login", PATIENCE, || site.logs_in(&proxy));
    }
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn the_last_addresses_stay_in_use_while_dns_fails_but_not_once_the_name_is_gone() {
    let site = Site::start();
    let etc = site.etc("nameserver GOOD\n", "");
    let (proxy, names) = (site.proxy(&etc, FULL), site.servers[0].2.as_ref().unwrap());
    // Each client keeps its connection, so the next one needs a new connection, and for that an address.
    let mut clients = Vec::new();
    let mut log_in = || {
        let mut client = proxy.endpoint().try_connect().ok()?;
        let code = client.try_bind(&site.user, "right");
        clients.push(client);
        code
    };
    assert_eq!(log_in(), Some(0));
    for manner in [Manner::Failing(SERVFAIL), Manner::Silent] {
        names.set_manner(manner);
        // The TTL of the records is 1 s.
        std::thread::sleep(Duration::from_secs(2));
        assert_eq!([(); 3].map(|()| log_in()), [Some(0); 3]);
    }
    assert!(proxy.log().contains("the DNS lookup failed, so the last known addresses stay in use"), "{}", proxy.log());
    names.remove(FULL);
    names.set_manner(Manner::Prompt);
    wait::until_true("a login to fail", PATIENCE, || log_in().is_none());
}
