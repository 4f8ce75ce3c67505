//! Postfix in front of a relay and behind it.

use std::fmt::Write as _;
use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;

use bindproxy_tests::process::{Process, run};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::PATIENCE;
use bindproxy_tests::{packages, ports, reaper, wait};
use rustix::process::{Pid, Signal, kill_process_group};

use crate::fixture::{Relaying, Silent, one_relay};

const PROGRAMS: [&str; 3] = ["/usr/sbin/postfix", "/usr/sbin/smtp-sink", "/usr/sbin/smtp-source"];
/// How many mails each step sends.
const MAILS: usize = 10;

/// A folder that the users of postfix may enter.
fn open_scratch() -> Scratch {
    let scratch = Scratch::new("mail");
    fs::set_permissions(scratch.path(), fs::Permissions::from_mode(0o755)).unwrap();
    scratch
}

fn own(path: &PathBuf, user: &str) {
    fs::create_dir_all(path).unwrap();
    run(Command::new("chown").arg(user).arg(path));
}

fn answers(address: SocketAddr) -> bool {
    TcpStream::connect(address).is_ok()
}

/// A postfix of its own, with these settings and services.
struct Postfix {
    _process: Process,
    /// The master process, which has a process group of its own.
    master: Pid,
    scratch: Scratch,
}

impl Drop for Postfix {
    fn drop(&mut self) {
        kill_process_group(self.master, Signal::KILL).expect("end postfix");
        reaper::forget_group(self.master.as_raw_pid().unsigned_abs());
    }
}

impl Postfix {
    fn start(settings: &str, services: &str, port: SocketAddr) -> Self {
        let scratch = open_scratch();
        let home = scratch.path().display().to_string();
        fs::create_dir(scratch.join("spool")).unwrap();
        own(&scratch.join("data"), "postfix");
        scratch.write(
            "main.cf",
            format!(
                "compatibility_level = 3.6\nqueue_directory = {home}/spool\ndata_directory = {home}/data\n\
                 maillog_file = {home}/maillog\nmaillog_file_prefixes = {home}\ninet_interfaces = 127.0.0.1\n\
                 inet_protocols = ipv4\nalias_maps =\nmyhostname = filter.example.test\nsmtpd_peername_lookup = no\n{settings}"
            ),
        );
        let mut master = String::from("postlog unix-dgram n - n - 1 postlogd\n");
        for service in
            ["rewrite unix - - n - - trivial-rewrite", "anvil unix - - n - 1 anvil", "proxymap unix - - n - - proxymap"]
        {
            writeln!(master, "{service}").unwrap();
        }
        scratch.write("master.cf", master + services);
        let mut command = Command::new("postfix");
        let mut process = Process::start("postfix", command.arg("-c").arg(&home).arg("start-fg"), &scratch.join("log"));
        process.wait_until("the SMTP port", PATIENCE, || answers(port));
        let master = fs::read_to_string(scratch.join("spool/pid/master.pid")).unwrap();
        let master = master.trim().parse().ok().and_then(Pid::from_raw).expect("the process ID of the master");
        reaper::end_group(master.as_raw_pid().unsigned_abs());
        Self { _process: process, master, scratch }
    }

    fn log(&self) -> String {
        fs::read_to_string(self.scratch.join("maillog")).unwrap_or_default()
    }
}

/// An SMTP server that writes each message to a file.
fn mail_server(scratch: &Scratch, name: &str, address: SocketAddr) -> Process {
    let folder = scratch.join(name);
    own(&folder, "nobody");
    let mut command = Command::new("smtp-sink");
    command.args(["-u", "nobody", "-d", "mail.%s.", "-h", name, "-R"]).arg(folder).arg(address.to_string()).arg("50");
    let mut process = Process::start(name, &mut command, &scratch.join(&format!("{name}.log")));
    process.wait_until("the SMTP port", PATIENCE, || answers(address));
    process
}

#[test]
fn every_mail_is_delivered_at_the_first_try() {
    packages::require(&PROGRAMS);
    let (first, second, front, submission) =
        (ports::free_address(), ports::free_address(), ports::free_address(), ports::free_address());
    let scratch = open_scratch();
    let mut server = mail_server(&scratch, "mx1", first);
    let _other = mail_server(&scratch, "mx2", second);
    let proxy = Relaying::start(&one_relay(front, &[first, second], ""));
    let filter = Postfix::start(
        &format!(
            "mydestination =\nlocal_recipient_maps =\nrelay_domains = corp.example\nmynetworks = 127.0.0.0/8\n\
             smtpd_relay_restrictions = permit_mynetworks, reject\n\
             transport_maps = inline:{{corp.example=smtp:[127.0.0.1]:{}}}\n\
             smtp_connection_cache_on_demand = no\n",
            front.port()
        ),
        &format!(
            "{submission} inet n - n - - smtpd\npickup unix n - n 60 1 pickup\ncleanup unix n - n - 0 cleanup\n\
             qmgr unix n - n 300 1 qmgr\ntlsmgr unix - - n 1000? 1 tlsmgr\nbounce unix - - n - 0 bounce\n\
             defer unix - - n - 0 bounce\ntrace unix - - n - 0 bounce\nsmtp unix - - n - - smtp\n\
             error unix - - n - - error\nscache unix - - n - 1 scache\n"
        ),
        submission,
    );

    let received = |name: &str| fs::read_dir(scratch.join(name)).unwrap().count();
    let send = |step: &str, expected: &str| {
        let (before, tried) = (received(expected), filter.log().matches("status=").count());
        run(Command::new("smtp-source")
            .args(["-s", "5", "-m", &MAILS.to_string(), "-f", "a@filter.example.test", "-t", "b@corp.example"])
            .arg(submission.to_string()));
        wait::until_true(&format!("the deliveries while {step}"), PATIENCE, || {
            filter.log().matches("status=").count() >= tried + MAILS
        });
        let log = filter.log();
        assert_eq!(log.matches("status=").count(), log.matches("status=sent").count(), "{step}:\n{log}");
        assert_eq!(received(expected) - before, MAILS, "{step}: {expected} gets every mail");
    };
    send("both are up", "mx1");
    server.kill();
    send("the first refuses", "mx2");
    let silent = Silent::at(first);
    send("the first is silent", "mx2");
    drop(silent);
    server = mail_server(&scratch, "mx1", first);
    proxy.wait_for_metric("bindproxy_relay_target_up", &[("target", "t0")], 1.0);
    send("the first is back", "mx1");
    drop(server);
}

#[test]
fn a_mail_server_sees_the_client_in_the_proxy_header() {
    packages::require(&PROGRAMS);
    let (plain, with_header) = (ports::free_address(), ports::free_address());
    let server = Postfix::start(
        "",
        &format!(
            "{plain} inet n - n - - smtpd\n\
             {with_header} inet n - n - - smtpd -o smtpd_upstream_proxy_protocol=haproxy\n"
        ),
        plain,
    );
    let front = ports::free_address();
    let _proxy = Relaying::start(&one_relay(front, &[with_header], "sendProxyProtocol: V2, sourceAddress: 127.0.0.9"));
    let client = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).unwrap();
    client.bind(&SocketAddr::from(([127, 0, 0, 77], 0)).into()).unwrap();
    client.connect(&front.into()).unwrap();
    client.shutdown(std::net::Shutdown::Write).unwrap();
    wait::until_true("the client in the log of postfix", PATIENCE, || server.log().contains("[127.0.0.77]"));
    assert!(!server.log().contains("[127.0.0.9]"), "{}", server.log());
    assert!(greeting_of(front).starts_with("220 "), "the server greets first");
}

fn greeting_of(front: SocketAddr) -> String {
    let mut stream = TcpStream::connect(front).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    let mut greeting = [0; 4];
    std::io::Read::read_exact(&mut stream, &mut greeting).unwrap();
    String::from_utf8_lossy(&greeting).into_owned()
}
