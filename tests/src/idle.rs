//! Checks an idle timeout on a connection to an echo server.

use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use crate::socket;
use crate::wait::Stopwatch;

/// Sends `message` twice a second for longer than `limit`, then nothing. Asserts that the connection is closed, and not
/// before it was quiet for `limit`.
pub fn assert_closed_only_when_idle(connect: impl FnOnce() -> TcpStream, message: &[u8], limit: Duration) {
    let mut quiet = Stopwatch::start();
    let mut stream = connect();
    let busy = Stopwatch::start();
    // The proxy looks for idle connections once a second.
    while busy.elapsed() < limit + Duration::from_millis(1_500) {
        std::thread::sleep(Duration::from_millis(500));
        let sent = Stopwatch::start();
        if let Err(error) = echo(&mut stream, message) {
            // On a busy machine the pause itself can last as long as the limit.
            assert!(quiet.has_reached(limit), "{error} after {:?} of silence", quiet.elapsed());
            return;
        }
        quiet = sent;
    }
    assert_eq!(socket::read(&mut stream, &mut [0]).expect("closed by the proxy"), 0);
    assert!(quiet.has_reached(limit), "closed after {:?} of silence", quiet.elapsed());
}

/// Sends `message` and reads it again.
pub fn echo(stream: &mut TcpStream, message: &[u8]) -> io::Result<()> {
    stream.write_all(message)?;
    let mut echoed = vec![0; message.len()];
    stream.read_exact(&mut echoed)?;
    assert_eq!(echoed, message);
    Ok(())
}
