//! Finds out which user of this host has opened a loopback connection.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::net::{IpAddr, SocketAddr};

use bindproxy_process::environment;

/// How often the kernel's table of TCP sockets is read. The kernel may skip a line if other sockets are closed during
/// the read.
const ATTEMPTS: usize = 3;
/// The user ID that appears for a user who is not mapped in this process's user namespace.
const OVERFLOW_USER: u32 = 65_534;

/// Returns true if the client at `peer` is root or the proxy's own user.
#[expect(clippy::disallowed_methods, reason = "the kernel's table has a line for each of the proxy's connections")]
pub(crate) async fn is_root_or_own_user(peer: SocketAddr, local: SocketAddr) -> bool {
    let is_trusted = move || {
        let owner = (0..ATTEMPTS).find_map(|_| owner(peer, local));
        let own = rustix::process::geteuid().as_raw();
        owner.is_some_and(|user| user == 0 || user == own || (user == OVERFLOW_USER && is_pod_with_own_users()))
    };
    // On other operating systems, only the demo runs, so the check is skipped.
    !cfg!(target_os = "linux") || tokio::task::spawn_blocking(is_trusted).await.unwrap_or(false)
}

/// `kubectl port-forward` connects as the node's root, which a pod with `hostUsers: false` does not map.
fn is_pod_with_own_users() -> bool {
    let is_own_namespace = |map: String| !map.split_whitespace().eq(["0", "0", "4294967295"]);
    environment::is_pod() && fs::read_to_string("/proc/self/uid_map").is_ok_and(is_own_namespace)
}

fn owner(from: SocketAddr, to: SocketAddr) -> Option<u32> {
    let tables = ["/proc/self/net/tcp", "/proc/self/net/tcp6"].into_iter().filter_map(|path| File::open(path).ok());
    let mut lines = tables.flat_map(|table| BufReader::new(table).lines().map_while(Result::ok));
    lines.find_map(|line| owner_in(&line, from, to))
}

/// Reads a line of `/proc/net/tcp` (proc_net(5)).
fn owner_in(line: &str, from: SocketAddr, to: SocketAddr) -> Option<u32> {
    let mut fields = line.split_ascii_whitespace().skip(1);
    for wanted in [from, to] {
        fields.next().and_then(address).filter(|found| *found == (wanted.ip().to_canonical(), wanted.port()))?;
    }
    let (user, inode) = (fields.nth(4)?, fields.nth(1)?);
    // A socket that its process has closed has no inode, and may show root as its owner.
    user.parse().ok().filter(|_| inode != "0")
}

/// The address is written as 32-bit words in the host's byte order.
fn address(field: &str) -> Option<(IpAddr, u16)> {
    let (words, port) = field.split_once(':')?;
    let number = u128::from_str_radix(words, 16).ok()?;
    let word = |index: usize| ((number >> (96 - 32 * index)) as u32).to_ne_bytes();
    let address = match words.len() {
        8 => IpAddr::from(word(3)),
        _ => IpAddr::from(<[u8; 16]>::try_from([0, 1, 2, 3].map(word).as_flattened()).ok()?),
    };
    Some((address.to_canonical(), u16::from_str_radix(port, 16).ok()?))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn a_connections_user_is_known_only_while_the_client_keeps_it_open() {
        for (listening, dialed) in [("127.0.0.1", "127.0.0.1"), ("::1", "::1"), ("127.0.0.1", "::ffff:127.0.0.1")] {
            let listener = TcpListener::bind((listening, 0)).unwrap();
            let local = listener.local_addr().unwrap();
            let client = TcpStream::connect((dialed, local.port())).unwrap();
            let (_accepted, peer) = listener.accept().unwrap();
            let found = (0..ATTEMPTS).find_map(|_| owner(peer, local));
            assert_eq!(found, Some(rustix::process::geteuid().as_raw()), "{dialed}");
            drop(client);
            assert_eq!(owner(peer, local), None, "{dialed}");
        }
    }
}
