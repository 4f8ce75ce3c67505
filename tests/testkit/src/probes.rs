//! Sends liveness probes as the kubelet does, while bursts of other connections flood the admin port.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::wait::Stopwatch;

/// The kubelet restarts a pod after this many failures in a row.
pub const FAILURE_THRESHOLD: usize = 3;

const CONNECTIONS_PER_BURST: usize = 200;
const BURSTS_PER_SECOND: u32 = 20;
const PROBES: usize = 100;

/// Sends liveness probes with this `timeout` during bursts of connections, and returns the longest series of
/// consecutive failures.
pub fn failures_in_a_row(admin: SocketAddr, timeout: Duration) -> Vec<String> {
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| burst_until(&stop, admin));
        let (mut run, mut longest) = (Vec::new(), Vec::new());
        for _ in 0..PROBES {
            match probe(admin, timeout) {
                Ok(()) => run.clear(),
                Err(fault) => run.push(fault),
            }
            if run.len() > longest.len() {
                longest.clone_from(&run);
            }
            if run.len() == FAILURE_THRESHOLD {
                break;
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        stop.store(true, Ordering::Relaxed);
        longest
    })
}

/// Sends one probe. Like the kubelet, it opens a new connection and has one deadline for all steps.
fn probe(address: SocketAddr, timeout: Duration) -> Result<(), String> {
    let watch = Stopwatch::start();
    let left = || timeout.checked_sub(watch.elapsed()).ok_or("too late".to_owned());
    let mut stream = TcpStream::connect_timeout(&address, left()?).map_err(|error| format!("connect: {error}"))?;
    let request = "GET /livez HTTP/1.1\r\nHost: pod\r\nUser-Agent: kube-probe/1.34\r\nConnection: close\r\n\r\n";
    stream.write_all(request.as_bytes()).map_err(|error| format!("write: {error}"))?;
    stream.set_read_timeout(Some(left()?)).map_err(|error| format!("timeout: {error}"))?;
    let mut answer = [0; 12];
    stream.read_exact(&mut answer).map_err(|error| format!("read: {error}"))?;
    if &answer == b"HTTP/1.1 200" { Ok(()) } else { Err(String::from_utf8_lossy(&answer).into_owned()) }
}

/// Opens [`CONNECTIONS_PER_BURST`] connections at once, again and again, and closes them when the next burst is due.
fn burst_until(stop: &AtomicBool, address: SocketAddr) {
    while !stop.load(Ordering::Relaxed) {
        let watch = Stopwatch::start();
        // If the accept queue is full, the kernel repeats the SYN only after a second. The burst does not wait for
        // that.
        let connect = |_| TcpStream::connect_timeout(&address, Duration::from_millis(50)).ok();
        let held: Vec<TcpStream> = (0..CONNECTIONS_PER_BURST).filter_map(connect).collect();
        std::thread::sleep((Duration::from_secs(1) / BURSTS_PER_SECOND).saturating_sub(watch.elapsed()));
        drop(held);
    }
}
