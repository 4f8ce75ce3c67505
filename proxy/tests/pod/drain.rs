//! A pod that is told to stop drains in the right order, and within its timeout.

use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use bindproxy_directory::client::Client;
use bindproxy_directory::{Behaviour, Directory, Match, Options};
use bindproxy_status::MemberState;
use bindproxy_testkit::cluster::Cluster;
use bindproxy_testkit::ports::free_address;
use bindproxy_testkit::scrape::get;
use bindproxy_testkit::scratch::Scratch;
use bindproxy_testkit::wait::{PATIENCE, Stopwatch, until, until_true};
use rustix::process::{Pid, Signal, kill_process};

use super::fixture::{program, start, status};
use crate::cluster::world::{ALICE, CLUSTER, PATIENT, write};

#[test]
fn a_member_runs_its_shutdown_steps_in_order_and_its_admin_port_answers_until_the_end() {
    let directory = Directory::start_on_thread(Options::default()).unwrap();
    let hold = directory.hold(Match::bind().named(ALICE));
    let folder = Scratch::new("pod");
    let cluster = Cluster::new(folder.path(), CLUSTER, 2);
    let [going, staying] =
        [0, 1].map(|number| start(&write(&cluster.member(number), directory.addr().port(), PATIENT, &folder)));
    let (admin, ldap) = (going.admin_address(), going.addresses()[0].1);
    for server in [&going, &staying] {
        until("both are there", PATIENCE, || {
            let told = status(server.admin_address());
            (told.ready && told.cluster.unwrap().members.len() == 1).then_some(())
        });
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let mut idle = runtime.block_on(Client::connect(ldap)).unwrap();
    let binding = std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let mut client = Client::connect(ldap).await.unwrap();
            let (code, _) = client.bind(ALICE, "stale").await.unwrap();
            (code, client.receive().await.is_err())
        })
    });
    until("the bind is at the directory", PATIENCE, || (directory.binds(ALICE) == 1).then_some(()));

    let drain = std::thread::spawn(move || going.drain(Duration::from_secs(120)));
    until("it is not ready", PATIENCE, || (get(admin, "/readyz").unwrap().0 == 503).then_some(()));
    assert!(runtime.block_on(idle.receive()).is_err(), "an idle client is closed without a notice");
    assert!(!binding.is_finished(), "an idle client does not wait for the others");
    drop(idle);
    until_true("the listener is closed", PATIENCE, || runtime.block_on(Client::connect(ldap)).is_err());
    let told = status(admin);
    assert_eq!((told.ready, told.draining), (false, true));
    assert_eq!(get(admin, "/livez").unwrap().0, 200);
    assert!(get(admin, "/metrics").unwrap().1.contains("\nbindproxy_draining 1\n"));

    hold.release();
    let (code, is_closed) = binding.join().unwrap();
    assert_eq!(code, 49, "what is in flight is answered");
    assert!(is_closed, "nothing follows the answer");
    until_true("the drain ends with the last client", PATIENCE, || drain.is_finished());
    assert!(drain.join().unwrap(), "nothing was cut short");
    assert_eq!(get(admin, "/livez"), None);

    until_true("the other member knows that it has left", PATIENCE, || {
        let told = status(staying.admin_address()).cluster.unwrap();
        told.members.iter().all(|member| member.state == MemberState::Left)
    });
    let mut client = runtime.block_on(Client::connect(staying.addresses()[0].1)).unwrap();
    assert_eq!(runtime.block_on(client.bind(ALICE, "stale")).unwrap().0, 49);
    assert_eq!(directory.binds(ALICE), 1, "what was learned last was handed over");
    drop(client);
    assert!(staying.drain(PATIENCE));
}

/// Starts the program, calls `during` once `line` is in its log, sends SIGTERM, and expects the exit status 0. Returns
/// how long it took to exit, and the rest of its log.
fn terminated_after(configuration: &Path, line: &str, during: impl FnOnce()) -> (Duration, String) {
    let mut command = program();
    command.args(["run", "--log-format", "json", "--config"]).arg(configuration);
    let mut process = command.stderr(Stdio::piped()).spawn().unwrap();
    let mut log = BufReader::new(process.stderr.take().unwrap());
    let mut read = String::new();
    while !read.contains(line) {
        assert_ne!(log.read_line(&mut read).unwrap(), 0, "never: {line}\n{read}");
    }
    // Keep reading its log, or a full pipe would block it.
    let rest = std::thread::spawn(move || {
        let mut rest = String::new();
        log.read_to_string(&mut rest).unwrap();
        rest
    });
    during();
    let since = Stopwatch::start();
    kill_process(Pid::from_child(&process), Signal::TERM).unwrap();
    let code = until("it ends", PATIENCE, || process.try_wait().unwrap()).code();
    let took = since.elapsed();
    assert_eq!(code, Some(0));
    (took, rest.join().unwrap())
}

#[test]
fn a_member_that_is_still_joining_stops_at_once() {
    let folder = Scratch::new("pod");
    // The other member's address accepts connections but never answers, so joining the cluster would last until its
    // timeout.
    let mute = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let cluster = Cluster::at(folder.path(), CLUSTER, &[free_address(), mute.local_addr().unwrap()]);
    let configuration = write(&cluster.member(0), 389, "", &folder);
    let (_, log) = terminated_after(&configuration, "joining the cluster", || {});
    for end_of_the_join in ["\"joined the cluster\"", "took too long", "the listeners are open"] {
        assert!(!log.contains(end_of_the_join), "{log}");
    }
}

/// The test of `DrainTimes` shows that all parts of a drain together fit into the timeout.
#[test]
fn the_drain_timeout_cuts_off_a_request_that_is_never_answered() {
    let directory = Directory::start_on_thread(Options::default()).unwrap();
    directory.script(|script| {
        script.when(Match::bind(), Behaviour::Silence { evaluated: true });
    });
    let folder = Scratch::new("pod");
    let (cluster, ldap) = (Cluster::new(folder.path(), CLUSTER, 1), free_address());
    let more = format!("{PATIENT}drain: {{timeoutSeconds: 4}}\n");
    let configuration = write(&cluster.member(0), directory.addr().port(), &more, &folder);
    let text = std::fs::read_to_string(&configuration).unwrap();
    std::fs::write(&configuration, text.replacen("127.0.0.1:0", &ldap.to_string(), 1)).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let mut client = None;
    let (took, log) = terminated_after(&configuration, "the listeners are open", || {
        runtime.block_on(async {
            let mut connected = Client::connect(ldap).await.unwrap();
            let id = connected.next_id();
            connected.send(&bindproxy::codec::build::simple_bind(id, ALICE, b"stale")).await.unwrap();
            client = Some(connected);
        });
        until("the bind is at the directory", PATIENCE, || (directory.binds(ALICE) == 1).then_some(()));
    });
    assert!(took >= Duration::from_secs(1), "{took:?}");
    assert!(log.contains("drain timeout reached"), "{log}");
}
