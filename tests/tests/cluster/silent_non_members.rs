//! Clients that are not members hold idle connections to the cluster port, while a new member wants to join.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::login;
use bindproxy_tests::lab::plan::Discovery;
use bindproxy_tests::socket;
use bindproxy_tests::wait;
use socket2::{Domain, Socket, Type};

use crate::fixture::{SOON, slapd, strict_plan};

const NON_MEMBERS: usize = 300;
/// The number of attacker addresses. Each opens so few connections that the per-address limit alone does not keep the
/// attackers out.
const ADDRESSES: u8 = 50;
const NAMES: usize = 10;

/// Connects from one of the machine's addresses.
fn connect(from: Ipv4Addr, to: SocketAddr) -> Option<TcpStream> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).expect("make a socket");
    socket.bind(&SocketAddr::from((from, 0)).into()).expect("bind a socket");
    socket.connect_timeout(&to.into(), Duration::from_secs(1)).ok()?;
    socket.set_nonblocking(true).expect("make a socket non-blocking");
    Some(socket.into())
}

/// Attackers who hold connections to one port until this is dropped, and reconnect whenever one is closed.
struct Siege {
    ends: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Siege {
    fn of(port: SocketAddr, from: Vec<Ipv4Addr>) -> Self {
        let ends = Arc::new(AtomicBool::new(false));
        let told = ends.clone();
        let thread = thread::spawn(move || {
            let mut connections: Vec<Option<TcpStream>> = (0..NON_MEMBERS).map(|_| None).collect();
            while !told.load(Ordering::Relaxed) {
                for (number, connection) in connections.iter_mut().enumerate() {
                    let waits = |error: std::io::Error| error.kind() == ErrorKind::WouldBlock;
                    let is_open =
                        connection.as_mut().is_some_and(|open| socket::read(open, &mut [0]).is_err_and(waits));
                    if !is_open {
                        *connection = connect(from[number % from.len()], port);
                    }
                }
                // Reconnect promptly but not in a tight loop, because this tests idle connections, not a flood.
                thread::sleep(Duration::from_millis(10));
            }
        });
        Self { ends, thread: Some(thread) }
    }
}

impl Drop for Siege {
    fn drop(&mut self) {
        self.ends.store(true, Ordering::Relaxed);
        let _panicked = self.thread.take().map(JoinHandle::join);
    }
}

#[test]
fn idle_connections_to_the_cluster_port_do_not_keep_a_member_from_joining() {
    let limits = "handshakeTimeoutSeconds: 60";
    let mut lab = Lab::prepare(&strict_plan(2).discovery(Discovery::Dns).section("limits", limits));
    lab.announce(&[0]);
    lab.launch(&[0]);
    let non_members = lab.network().non_members(ADDRESSES);
    let dns: Vec<String> = (0..NAMES).map(|number| slapd().add_user(&format!("besieged-{number}"), "right")).collect();
    let _sieges = [0, 1].map(|pod| Siege::of(lab.pod(pod).cluster_address(), non_members.clone()));
    wait::until_true("the strangers to be too many", SOON, || {
        lab.pod(0).metric("bindproxy_cluster_rejected_total", &[]) > 0.0
    });
    lab.announce(&[0, 1]);
    lab.launch(&[1]);
    lab.wait_until_whole(SOON);
    for dn in &dns {
        for pod in lab.pods().iter().rev() {
            assert_eq!(login(pod, dn, "stale").0, 49);
        }
    }
    let binds: usize = dns.iter().map(|dn| slapd().binds(dn)).sum();
    assert_eq!(binds, NAMES, "binds at the directory for {NAMES} names");
    lab.wait_until_whole(SOON);
}
