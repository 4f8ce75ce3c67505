//! Logins by ssh through a relay, to real servers.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};

use bindproxy_tests::process::{Process, run};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::PATIENCE;
use bindproxy_tests::{packages, ports};

use crate::fixture::Relaying;

const PROGRAMS: [&str; 4] = ["/usr/sbin/sshd", "/usr/bin/ssh", "/usr/bin/ssh-keygen", "/usr/bin/openssl"];

/// An ssh server that sets `$SERVER` to its name.
fn sshd(keys: &Scratch, name: &str) -> (Process, SocketAddr) {
    let address = ports::free_address();
    let folder = keys.path().display();
    let configuration = keys.write(
        &format!("{name}.conf"),
        format!(
            "ListenAddress {address}\nHostKey {folder}/host\nAuthorizedKeysFile {folder}/me.pub\nStrictModes no\n\
             PidFile none\nUsePAM no\nPermitRootLogin yes\nSetEnv SERVER={name}\nMaxStartups 100\n"
        ),
    );
    // sshd does not start without this folder.
    std::fs::create_dir_all("/run/sshd").expect("make /run/sshd (needs root)");
    let mut command = Command::new("/usr/sbin/sshd");
    let log = keys.join(&format!("{name}.log"));
    let mut process = Process::start(name, command.args(["-D", "-e", "-f"]).arg(configuration), &log);
    process.wait_until("the port", PATIENCE, || std::net::TcpStream::connect(address).is_ok());
    (process, address)
}

struct Client<'a> {
    keys: &'a Scratch,
}

impl Client<'_> {
    fn command(&self, port: SocketAddr, options: &[&str], remote: &str) -> Command {
        let mut command = Command::new("ssh");
        command.args(["-F", "none", "-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null"]);
        command.args(["-o", "LogLevel=ERROR", "-i"]).arg(self.keys.join("me")).args(options);
        command.args(["-p", &port.port().to_string(), "root@127.0.0.1", remote]);
        command
    }

    fn say(&self, port: SocketAddr, remote: &str) -> String {
        run(&mut self.command(port, &[], remote)).trim().to_owned()
    }

    fn start(&self, port: SocketAddr, remote: &str, input: Stdio) -> Child {
        self.command(port, &[], remote).stdin(input).stdout(Stdio::piped()).spawn().expect("start ssh")
    }
}

#[test]
fn ssh_sessions_work_through_a_relay() {
    packages::require(&PROGRAMS);
    let keys = Scratch::new("ssh");
    for key in ["host", "me"] {
        run(Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(keys.join(key)));
    }
    let ((_old, old), (_new, new)) = (sshd(&keys, "old"), sshd(&keys, "new"));
    let (plain, tls) = (ports::free_address(), ports::free_address());
    let configuration = |target: SocketAddr| {
        format!(
            "listeners: [{{name: plain, address: \"{plain}\", relay: ssh}}, {{name: tls, address: \"{tls}\", relay: ssh, tls: TLS}}]\n\
             serverTLS: {{certificateFile: server.crt, keyFile: server.key}}\n\
             relays: [{{name: ssh, sourceAddress: 127.0.0.9, targets: [{{name: a, host: 127.0.0.1, port: {}}}]}}]",
            target.port()
        )
    };
    let proxy = Relaying::start(&configuration(old));
    let client = Client { keys: &keys };
    assert!(client.say(plain, "echo $SSH_CONNECTION").starts_with("127.0.0.9 "), "the source address");

    // `sha256sum` answers only after the end of its input, so the half-closed connection has to work.
    let mut counting = client.start(plain, "sha256sum | cut -c1-64; echo end", Stdio::piped());
    let octets: Vec<u8> = (0..32_u32 << 20).map(|at| (at.wrapping_mul(2_654_435_761) >> 24) as u8).collect();
    counting.stdin.take().expect("a pipe").write_all(&octets).unwrap();
    let counted = String::from_utf8(counting.wait_with_output().unwrap().stdout).unwrap();
    let file = keys.write("octets", &octets);
    let expected = run(Command::new("sha256sum").arg(file));
    assert_eq!(counted, format!("{}\nend\n", &expected[..64]));

    let ca_file = proxy.authority.ca_file.display();
    let wrapped = format!(
        "ProxyCommand=openssl s_client -quiet -verify_return_error -servername localhost -CAfile {ca_file} -connect {tls}"
    );
    let said = run(&mut client.command(tls, &["-o", &wrapped], "echo $SERVER"));
    assert!(said.starts_with("old\n"), "TLS in front of sshd: {said}");

    let mut session = client.start(plain, "echo $SERVER; read line; echo $SERVER", Stdio::piped());
    let mut lines = BufReader::new(session.stdout.take().expect("a pipe")).lines();
    assert_eq!(lines.next().unwrap().unwrap(), "old");
    proxy.reload(&configuration(new), "success");
    assert_eq!(client.say(plain, "echo $SERVER"), "new");
    session.stdin.take().expect("a pipe").write_all(b"go on\n").unwrap();
    assert_eq!(lines.next().unwrap().unwrap(), "old", "the session from before runs on");
    assert!(session.wait().unwrap().success());
}
