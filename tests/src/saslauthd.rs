//! A fake backend for `{SASL}` passwords. The real saslauthd only forwards requests to a backend, so this replaces
//! both.

use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::thread;

/// Answers at `socket` until the process ends. `is_right` gets each password.
pub fn start(socket: &Path, mut is_right: impl FnMut(&[u8]) -> bool + Send + 'static) {
    let listener = UnixListener::bind(socket).expect("listen on a socket");
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            // The request consists of four length-prefixed strings.
            let [_, password, _, _] = [(); 4].map(|()| {
                let mut length = [0; 2];
                client.read_exact(&mut length).expect("a length");
                let mut field = vec![0; u16::from_be_bytes(length).into()];
                client.read_exact(&mut field).expect("a field");
                field
            });
            client.write_all(if is_right(&password) { b"\0\x02OK" } else { b"\0\x02NO" }).expect("answer");
        }
    });
}
