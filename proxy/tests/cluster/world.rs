//! A directory, an authority, and members that are started and stopped.

use std::net::SocketAddr;
use std::path::PathBuf;

use bindproxy::config;
use bindproxy::server::Server;
use bindproxy_directory::client::Client;
use bindproxy_directory::{Directory, Options, RunningDirectory};
use bindproxy_testkit::certificates::{self, Signer};
use bindproxy_testkit::ports::free_addresses;
use bindproxy_testkit::scratch::Scratch;
use bindproxy_testkit::wait::{PATIENCE, eventually};

pub(crate) const CLUSTER: &str = "mail/corp";
pub(crate) const ALICE: &str = "uid=alice,ou=people,dc=example,dc=org";

/// Writes the files of one member, signed by `authority` for `cluster`.
pub(crate) fn member_files(authority: &Signer, cluster: &str) -> Scratch {
    let files = Scratch::new("member");
    files.write("ca.crt", authority.pem());
    authority.sign(&certificates::member(cluster)).write(files.path(), "member");
    files.write("hash.key", (1..=32).collect::<Vec<u8>>());
    files
}

/// A member that runs.
pub(crate) struct Member {
    pub(crate) server: Server,
    /// They go when the member does.
    _papers: Scratch,
}

/// What differs between members.
#[derive(Clone)]
pub(crate) struct Wanted<'a> {
    pub(crate) name: &'a str,
    pub(crate) cluster: &'a str,
    pub(crate) coordination: &'a str,
    pub(crate) address: SocketAddr,
    pub(crate) others: &'a [SocketAddr],
    pub(crate) upstream: SocketAddr,
}

/// Starts a member; it may not have joined yet.
pub(crate) fn start(wanted: &Wanted<'_>, papers: Scratch) -> Member {
    let path = write(wanted, &papers);
    let loaded = config::load(&path).unwrap_or_else(|problems| panic!("{problems}"));
    let server = Server::start(&loaded, 1, None).unwrap();
    Member { server, _papers: papers }
}

/// Writes a member's configuration to its papers.
pub(crate) fn write(wanted: &Wanted<'_>, papers: &Scratch) -> PathBuf {
    let Wanted { name, cluster, coordination, address, others, upstream } = wanted;
    let others: Vec<String> = others.iter().map(|other| format!("'{other}'")).collect();
    let text = format!(
        "listeners: [{{name: ldap, address: '127.0.0.1:0'}}]\n\
         upstreams: [{{name: a, host: 127.0.0.1, port: {port}}}]\n\
         upstreamPolicy: {{requestTimeoutSeconds: 60}}\n\
         admin: {{address: '127.0.0.1:0'}}\n\
         cache: {{keyFile: hash.key}}\n\
         cluster:\n  name: {cluster}\n  address: '{address}'\n  nodeName: {name}\n  coordination: {coordination}\n  \
         discovery: {{static: [{others}]}}\n  \
         certificateFile: member.crt\n  keyFile: member.key\n  caFile: ca.crt\n",
        port = upstream.port(),
        others = others.join(", "),
    );
    papers.write("bindproxy.yaml", text)
}

impl Member {
    pub(crate) fn ldap(&self) -> SocketAddr {
        self.server.addresses()[0].1
    }

    pub(crate) async fn bind(&self, name: &str, password: &str) -> u32 {
        Client::connect(self.ldap()).await.unwrap().bind(name, password).await.unwrap().0
    }

    /// One series of its metrics.
    pub(crate) fn metric(&self, series: &str) -> f64 {
        let text = self.server.shared.metrics.render();
        let line = text.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' ')).map(str::to_owned);
        line.unwrap_or_else(|| panic!("{series} is missing")).parse().unwrap()
    }

    pub(crate) fn entries(&self) -> usize {
        self.server.shared.gate.cache().stats().live
    }

    pub(crate) fn is_open(&self) -> bool {
        self.server.shared.status.started()
    }

    pub(crate) fn stop(self) {
        assert!(self.server.drain(PATIENCE));
    }
}

pub(crate) async fn directory() -> RunningDirectory {
    Directory::start(Options::default()).await.unwrap()
}

/// `count` members that list all of them, themselves included, and have joined.
pub(crate) async fn cluster(count: usize, coordination: &str, directory: &RunningDirectory) -> Vec<Member> {
    let authority = Signer::new("members");
    let addresses = free_addresses(count);
    let members: Vec<Member> = addresses
        .iter()
        .enumerate()
        .map(|(index, &address)| {
            let wanted = Wanted {
                name: &format!("corp-{index}"),
                cluster: CLUSTER,
                coordination,
                address,
                others: &addresses,
                upstream: directory.addr(),
            };
            start(&wanted, member_files(&authority, CLUSTER))
        })
        .collect();
    eventually("all members are open and see each other", || {
        members.iter().all(|member| {
            member.is_open() && member.metric("bindproxy_cluster_peers{state=\"alive\"}") == (count - 1) as f64
        })
    })
    .await;
    members
}
