//! Free ports and loopback addresses.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU32, Ordering};

use socket2::{Domain, Socket, Type};

/// Below the kernel's range for outgoing connections (32768 and up), so that no connection of a
/// test can take a port between the moment it was found free and the moment its server binds it.
const FIRST: u32 = 12_000;
const SPAN: u32 = 20_000;

/// A TCP port on 127.0.0.1 that is free, and that no other call in this process returned.
pub fn free() -> u16 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    // Test binaries that run at the same time start their walk at different places.
    let base = std::process::id().wrapping_mul(977);
    for _ in 0..SPAN {
        let step = NEXT.fetch_add(1, Ordering::Relaxed);
        let port = FIRST + base.wrapping_add(step) % SPAN;
        let port = u16::try_from(port).expect("12000 + 20000 fits");
        if is_free(Ipv4Addr::LOCALHOST, port) {
            return port;
        }
    }
    panic!("no free port between {FIRST} and {}", FIRST + SPAN);
}

/// The address 127.0.0.1 with a [`free`] port.
pub fn free_address() -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, free()))
}

/// Several of [`free_address`].
pub fn free_addresses(count: usize) -> Vec<SocketAddr> {
    (0..count).map(|_| free_address()).collect()
}

/// An address in 127.0.0.0/8 on which all of `ports` are free, for a server whose ports are fixed. No other call in this
/// process returns it, so a server that a test has stopped is not replaced by that of another test.
pub fn free_loopback(ports: &[u16]) -> Ipv4Addr {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let seed = std::process::id();
    for _ in 0..60_000 {
        let step = NEXT.fetch_add(1, Ordering::Relaxed);
        let [_, _, high, low] = (seed.wrapping_mul(31).wrapping_add(step)).to_be_bytes();
        if !(1..=254).contains(&low) {
            continue;
        }
        let address = Ipv4Addr::new(127, 77, high, low);
        if ports.iter().all(|&port| is_free(address, port)) {
            return address;
        }
    }
    panic!("no loopback address has the ports {ports:?} free (binding ports below 1024 needs root)");
}

/// Binds without listening. A child process that another test starts has a copy of the socket for a moment, and a copy
/// that listens would keep the server from its port.
fn is_free(address: Ipv4Addr, port: u16) -> bool {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).expect("a socket");
    socket.set_reuse_address(true).expect("set SO_REUSEADDR");
    socket.bind(&SocketAddr::from((address, port)).into()).is_ok()
}
