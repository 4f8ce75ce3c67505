//! `bindproxy probe`, through a proxy and to addresses at which nothing answers.

use std::net::TcpListener;
use std::time::Duration;

use bindproxy_directory::{Directory, Options};
use bindproxy_testkit::certificates::Authority;
use bindproxy_testkit::ports::free_address;
use bindproxy_testkit::scratch::Scratch;
use bindproxy_testkit::wait::{self, PATIENCE, Stopwatch};

use super::fixture::{program, start};

/// Runs the probe, and returns its exit status and the single line that it printed to the expected stream.
fn probe(folder: &Scratch, arguments: &[&str]) -> (Option<i32>, String) {
    probe_within(PATIENCE, folder, arguments)
}

fn probe_within(limit: Duration, folder: &Scratch, arguments: &[&str]) -> (Option<i32>, String) {
    let mut command = program();
    command.current_dir(folder.path()).args(["probe", "--timeout-seconds", &limit.as_secs().to_string()]);
    let output = command.args(arguments).output().unwrap();
    let (said, unsaid) =
        if output.status.success() { (output.stdout, output.stderr) } else { (output.stderr, output.stdout) };
    let line = String::from_utf8(said).unwrap();
    assert_eq!((line.lines().count(), unsaid), (1, Vec::new()), "{line}");
    (output.status.code(), line)
}

#[test]
fn the_probe_command_reads_the_root_dse_through_a_proxy() {
    let folder = Scratch::new("pod");
    let _files = Authority::new(folder.path()).server("tls", &[]);
    let _other = Authority::new(&folder.join("other"));
    let directory = Directory::start_on_thread(Options::default()).unwrap();
    let path = folder.write(
        "bindproxy.yaml",
        format!(
            "listeners: [{{name: ldap, address: '127.0.0.1:0', tls: StartTLS}}, {{name: ldaps, address: '127.0.0.1:0', tls: LDAPS}}]\n\
             admin: {{address: '127.0.0.1:0'}}\nserverTLS: {{certificateFile: tls.crt, keyFile: tls.key}}\n\
             upstreams: [{{name: dc1, host: 127.0.0.1, port: {}, tls: {{mode: Disabled}}}}]\n",
            directory.addr().port()
        ),
    );
    let server = start(&path);
    let [ldap, ldaps] = [0, 1].map(|index| format!("localhost:{}", server.addresses()[index].1.port()));
    let read = |place: &str| (Some(0), format!("{place}: the rootDSE was read\n"));
    assert_eq!(probe(&folder, &["--ldap", &ldap]), read(&ldap));
    assert_eq!(probe(&folder, &["--ldap", &ldap, "--starttls", "--ca", "ca.crt"]), read(&ldap));
    assert_eq!(probe(&folder, &["--ldap", &ldaps, "--tls", "--ca", "ca.crt"]), read(&ldaps));

    for (arguments, cause) in [
        (vec!["--ldap", &ldaps, "--tls", "--ca", "other/ca.crt"], "which this proxy does not trust"),
        (vec!["--ldap", &ldap, "--tls", "--ca", "ca.crt"], "TLS with the server failed: "),
        (vec!["--ldap", &ldaps, "--tls", "--ca", "none.crt"], "--ca none.crt: No such file"),
        (vec!["--ldap", &ldaps, "--tls", "--ca", "tls.key"], "--ca tls.key: it contains no certificate"),
        (vec!["--ldap", "a b"], "--ldap: a b is not a host name"),
    ] {
        let (status, line) = probe(&folder, &arguments);
        assert!(status == Some(1) && line.contains(cause), "{arguments:?}: {status:?} {line}");
    }

    // The proxy is running, but no directory is behind it.
    drop(directory);
    wait::until_true("the port to close", PATIENCE, || {
        let (status, line) = probe(&folder, &["--ldap", &ldap]);
        assert!(status == Some(1) && !line.contains("was answered"), "{status:?} {line}");
        line.contains("refused")
    });
    assert!(server.drain(PATIENCE));
}

#[test]
fn the_probe_command_fails_in_time_at_a_closed_port_and_at_a_silent_server() {
    let folder = Scratch::new("pod");
    let nobody = free_address().to_string();
    let (status, line) = probe(&folder, &["--ldap", &nobody]);
    assert_eq!(status, Some(1));
    assert!(line.starts_with(&format!("bindproxy: {nobody}: cannot connect to {nobody}: ")), "{line}");
    // Connections are completed by the kernel, and nobody reads them.
    let mute = TcpListener::bind("127.0.0.1:0").unwrap();
    let (limit, since) = (Duration::from_secs(1), Stopwatch::start());
    let (status, line) = probe_within(limit, &folder, &["--ldap", &mute.local_addr().unwrap().to_string()]);
    assert!(status == Some(1) && line.contains("no answer within 1 s"), "{line}");
    assert!((limit..PATIENCE).contains(&since.elapsed()), "{:?}", since.elapsed());
}
