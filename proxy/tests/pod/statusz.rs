//! `/statusz` of a real proxy, in front of directories that fail in every way.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use bindproxy_directory::script::ScriptedResult;
use bindproxy_directory::{Behaviour, Directory, Match, OnAccept, Options, RunningDirectory};
use bindproxy_status::{PodCertificate, UpstreamReason};
use bindproxy_testkit::certificates::{Pair, Signer, server, until as ending};
use bindproxy_testkit::ports::free_address;
use bindproxy_testkit::scrape::get;
use bindproxy_testkit::scratch::Scratch;
use bindproxy_testkit::wait::{PATIENCE, until};

use super::fixture::{furnish, start, status};

fn directory(tls: Option<&Pair>) -> RunningDirectory {
    let ldaps = SocketAddr::from(([127, 0, 0, 1], 0));
    let options = Options { listen_ldaps: tls.map(|_| ldaps), tls: tls.map(Pair::server_config), ..Options::default() };
    Directory::start_on_thread(options).unwrap()
}

/// A port whose accept queue is full, so that new connections are dropped as by a firewall.
struct BlackHole {
    address: SocketAddr,
    _socket: socket2::Socket,
    _waiting: Vec<TcpStream>,
}

impl BlackHole {
    fn new() -> Self {
        let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).unwrap();
        socket.bind(&SocketAddr::from(([127, 0, 0, 1], 0)).into()).unwrap();
        socket.listen(0).unwrap();
        let address = socket.local_addr().unwrap().as_socket().unwrap();
        let mut waiting = Vec::new();
        while let Ok(stream) = TcpStream::connect_timeout(&address, Duration::from_millis(300)) {
            waiting.push(stream);
            assert!(waiting.len() < 64, "the queue never fills");
        }
        Self { address, _socket: socket, _waiting: waiting }
    }
}

#[test]
fn statusz_reports_why_each_directory_server_is_not_used() {
    let (authority, foreign_authority) = (Signer::new("ours"), Signer::new("a stranger"));
    let certificate = |signer: &Signer| signer.sign(&server(&[]));
    let folder = Scratch::new("pod");
    folder.write("ca.crt", authority.pem());
    let (good, foreign, mute, busy) = (
        directory(Some(&certificate(&authority))),
        directory(Some(&certificate(&foreign_authority))),
        directory(None),
        directory(None),
    );
    mute.script(|script| script.on_accept = OnAccept::Say(b"SSH-2.0-OpenSSH_9.2\r\n".to_vec()));
    busy.script(|script| {
        let refusal = ScriptedResult::code(52).with_diagnostic("closed by uid=alice,dc=example");
        script.when(Match::search(), Behaviour::Result(refusal));
    });
    let hole = BlackHole::new();
    let tls = "tls: {mode: LDAPS, caFile: ca.crt}";
    let plain = "tls: {mode: Disabled}";
    let upstreams = [
        ("good", format!("host: localhost, port: {}, {tls}", good.ldaps_addr().unwrap().port())),
        ("unknown", format!("host: nobody.invalid, {tls}")),
        ("nobody", format!("host: 127.0.0.1, port: {}, {plain}", free_address().port())),
        ("hole", format!("host: 127.0.0.1, port: {}, {plain}", hole.address.port())),
        ("foreign", format!("host: localhost, port: {}, {tls}", foreign.ldaps_addr().unwrap().port())),
        ("no-tls", format!("host: 127.0.0.1, port: {}, tls: {{mode: StartTLS, caFile: ca.crt}}", mute.addr().port())),
        ("mute", format!("host: 127.0.0.1, port: {}, {plain}", mute.addr().port())),
        ("busy", format!("host: 127.0.0.1, port: {}, {plain}", busy.addr().port())),
    ];
    let upstreams: String = upstreams.iter().map(|(name, fields)| format!("- {{name: {name}, {fields}}}\n")).collect();
    let configuration = folder.write(
        "bindproxy.yaml",
        format!(
            "listeners: [{{name: ldap, address: '127.0.0.1:0'}}]\nadmin: {{address: '127.0.0.1:0'}}\nupstreams:\n{upstreams}\
             upstreamPolicy: {{connectTimeoutSeconds: 1, healthCheck: {{intervalSeconds: 1, failureThreshold: 1, successThreshold: 1}}}}\n"
        ),
    );
    let server = start(&configuration);
    let admin = server.admin_address();
    let expected = [
        ("good", UpstreamReason::Healthy),
        ("unknown", UpstreamReason::DNSFailed),
        ("nobody", UpstreamReason::ConnectFailed),
        ("hole", UpstreamReason::ConnectTimeout),
        ("foreign", UpstreamReason::TLSVerifyFailed),
        ("no-tls", UpstreamReason::Unavailable),
        ("mute", UpstreamReason::Unavailable),
        ("busy", UpstreamReason::Unavailable),
    ];
    // On a busy machine, a check may first fail with the short timeout that is set for the server that drops connection
    // attempts.
    let known = until("every reason is known", PATIENCE, || {
        let upstreams = status(admin).upstreams;
        let reasons: Vec<_> = upstreams.iter().map(|upstream| (upstream.name.as_str(), upstream.reason)).collect();
        println!("{reasons:?}");
        (reasons == expected).then_some(upstreams)
    });
    for upstream in known {
        assert_eq!(upstream.up, upstream.reason == UpstreamReason::Healthy, "{}", upstream.name);
        assert_eq!(upstream.message.is_some(), !upstream.up, "{upstream:?}");
    }
    assert!(!get(admin, "/statusz").unwrap().1.contains("alice"));
    busy.script(|script| script.clear());
    until("it is used again", PATIENCE, || {
        (status(admin).upstreams[7].reason == UpstreamReason::Healthy).then_some(())
    });
    assert!(server.drain(PATIENCE));
}

mod slow {
    use super::*;

    /// Slow, because it waits until the proxy has finished trying to join its cluster.
    #[test]
    #[ignore = "make test-slow"]
    fn statusz_shows_the_active_configuration_and_when_certificates_expire() {
        let folder = Scratch::new("pod");
        furnish(&folder);
        Signer::new("servers").sign(&ending(2099, server(&[]))).write(folder.path(), "server");
        let good = format!(
            "cache: {{keyFile: hash.key}}\nlisteners: [{{name: ldap, address: '127.0.0.1:0', tls: StartTLS}}]\nadmin: {{address: '127.0.0.1:0'}}\n\
         serverTLS: {{certificateFile: server.crt, keyFile: server.key}}\n\
         upstreams: [{{name: dc1, host: 127.0.0.1, port: {port}, tls: {{mode: Disabled}}}}]\n\
         cluster: {{name: mail/corp, address: '127.0.0.1:0', nodeName: corp-0, discovery: {{static: ['{nobody}']}},\n\
         certificateFile: member.crt, keyFile: member.key, caFile: ca.crt}}\n",
            port = free_address().port(),
            nobody = free_address(),
        );
        let path = folder.write("bindproxy.yaml", &good);
        let server = start(&path);
        let admin = server.admin_address();
        let before = status(admin);
        assert_eq!((before.ready, before.draining, before.config_error), (false, false, None));
        let cluster = before.cluster.unwrap();
        assert_eq!((cluster.node.as_str(), cluster.joined, cluster.members.len()), ("corp-0", false, 0));
        let end = |role: &str| PodCertificate { role: role.to_owned(), not_after: "2099-01-01T00:00:00Z".to_owned() };
        for role in ["server", "cluster"] {
            assert!(before.certificates.contains(&end(role)), "{role}: {:?}", before.certificates);
        }
        until("the join is over", 2 * PATIENCE, || status(admin).cluster.unwrap().joined.then_some(()));
        until("the listeners are open", PATIENCE, || status(admin).ready.then_some(()));

        folder.write("bindproxy.yaml", good.replace("mode: Disabled", "mode: Perhaps"));
        tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(server.reloader.reload());
        let refused = status(admin);
        assert_eq!(refused.config_hash, before.config_hash);
        let told = refused.config_error.unwrap();
        assert!(told.starts_with("upstreams[0].tls.mode:"), "{told}");
        assert!(server.drain(PATIENCE));
    }
}
