//! Delays the binds with one password, as a strong password hash would. Connecting and all other requests stay fast.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_testkit::ports::free_address;

/// Listens in clear text until it is dropped.
pub(super) struct SlowBinds {
    pub(super) address: SocketAddr,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    password: Vec<u8>,
    delay: Duration,
    has_ended: AtomicBool,
    connections: AtomicUsize,
    binds_in_flight: AtomicUsize,
    most_binds_in_flight: AtomicUsize,
}

impl SlowBinds {
    /// Delays every request that contains `password`.
    pub(super) fn before(server: SocketAddr, password: &str, delay: Duration) -> io::Result<Self> {
        let shared = Arc::new(Shared { password: password.into(), delay, ..Shared::default() });
        let this = Self { address: free_address(), shared: shared.clone() };
        let listener = TcpListener::bind(this.address)?;
        thread::spawn(move || {
            for client in listener.incoming().flatten().take_while(|_| !shared.has_ended.load(Ordering::Relaxed)) {
                let shared = shared.clone();
                thread::spawn(move || {
                    shared.connections.fetch_add(1, Ordering::Relaxed);
                    let _ended = shared.serve(&client, server);
                    shared.connections.fetch_sub(1, Ordering::Relaxed);
                });
            }
        });
        Ok(this)
    }

    pub(super) fn open_connections(&self) -> usize {
        self.shared.connections.load(Ordering::Relaxed)
    }

    pub(super) fn most_binds_in_flight(&self) -> usize {
        self.shared.most_binds_in_flight.load(Ordering::Relaxed)
    }
}

impl Drop for SlowBinds {
    fn drop(&mut self) {
        self.shared.has_ended.store(true, Ordering::Relaxed);
        let _wakes_the_listener = TcpStream::connect(self.address);
    }
}

impl Shared {
    fn serve(&self, client: &TcpStream, server: SocketAddr) -> io::Result<()> {
        let server = &TcpStream::connect(server)?;
        [client, server].iter().try_for_each(|stream| stream.set_nodelay(true))?;
        thread::scope(|scope| {
            scope.spawn(|| pass(server, client, |_| {}));
            pass(client, server, |request| self.delay_if_slow(request))
        })
    }

    fn delay_if_slow(&self, request: &[u8]) {
        if request.windows(self.password.len()).any(|window| window == self.password) {
            let in_flight = self.binds_in_flight.fetch_add(1, Ordering::Relaxed) + 1;
            self.most_binds_in_flight.fetch_max(in_flight, Ordering::Relaxed);
            sleep(self.delay);
            self.binds_in_flight.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

fn pass(mut from: &TcpStream, mut to: &TcpStream, before_sending: impl Fn(&[u8])) -> io::Result<()> {
    let mut bytes = [0; 4096];
    while let Ok(length @ 1..) = from.read(&mut bytes) {
        before_sending(&bytes[..length]);
        to.write_all(&bytes[..length])?;
    }
    to.shutdown(Shutdown::Both)
}
