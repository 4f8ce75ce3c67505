//! Lets the binds with one password take long, as a strong hash does. Connecting and all other requests stay fast.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_testkit::ports::free_address;

/// Listens in clear text until it is dropped.
pub(super) struct SlowBinds {
    pub(super) address: SocketAddr,
    has_ended: Arc<AtomicBool>,
}

impl SlowBinds {
    pub(super) fn before(server: SocketAddr, password: &str, delay: Duration) -> io::Result<Self> {
        let (address, has_ended) = (free_address(), Arc::<AtomicBool>::default());
        let (listener, ended, password) = (TcpListener::bind(address)?, has_ended.clone(), password.to_owned());
        thread::spawn(move || {
            for client in listener.incoming().flatten().take_while(|_| !ended.load(Ordering::Relaxed)) {
                let password = password.clone();
                thread::spawn(move || serve(&client, server, password.as_bytes(), delay));
            }
        });
        Ok(Self { address, has_ended })
    }
}

impl Drop for SlowBinds {
    fn drop(&mut self) {
        self.has_ended.store(true, Ordering::Relaxed);
        let _wakes_the_listener = TcpStream::connect(self.address);
    }
}

fn serve(client: &TcpStream, server: SocketAddr, password: &[u8], delay: Duration) -> io::Result<()> {
    let server = &TcpStream::connect(server)?;
    [client, server].iter().try_for_each(|stream| stream.set_nodelay(true))?;
    let is_slow = |request: &[u8]| request.windows(password.len()).any(|window| window == password);
    thread::scope(|scope| {
        scope.spawn(|| pass(server, client, |_| Duration::ZERO));
        pass(client, server, |request| if is_slow(request) { delay } else { Duration::ZERO })
    })
}

fn pass(mut from: &TcpStream, mut to: &TcpStream, delay: impl Fn(&[u8]) -> Duration) -> io::Result<()> {
    let mut bytes = [0; 4096];
    while let Ok(length @ 1..) = from.read(&mut bytes) {
        sleep(delay(&bytes[..length]));
        to.write_all(&bytes[..length])?;
    }
    to.shutdown(Shutdown::Both)
}
