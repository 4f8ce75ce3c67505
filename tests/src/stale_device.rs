//! The device that keeps presenting an old password, and the checks that every directory shares.

use std::sync::Barrier;
use std::thread;

use crate::ldap::{Endpoint, Frame};
use crate::request;
use crate::test_directory::TestDirectory;

/// The number of attempts that the device makes.
pub const ATTEMPTS: usize = 20;
/// The number of concurrent connections that the device uses.
pub const CONNECTIONS: usize = 8;

/// Binds [`ATTEMPTS`] times over [`CONNECTIONS`] connections that start in the same moment; returns
/// every answer.
pub fn hammer(front: &Endpoint, name: &str, password: &str) -> Vec<Frame> {
    let barrier = Barrier::new(CONNECTIONS);
    thread::scope(|scope| {
        let devices: Vec<_> = (0..CONNECTIONS)
            .map(|device| {
                let barrier = &barrier;
                scope.spawn(move || {
                    let mut connection = front.connect();
                    barrier.wait();
                    let attempts = (device..ATTEMPTS).step_by(CONNECTIONS);
                    attempts.map(|_| connection.ask(&request::bind(name, password))).collect::<Vec<_>>()
                })
            })
            .collect();
        devices.into_iter().flat_map(|device| device.join().expect("a device's thread")).collect()
    })
}

/// [`hammer`], where every answer must have this code.
pub fn hammer_expecting(code: u32, front: &Endpoint, name: &str, password: &str) {
    let answers = hammer(front, name, password);
    assert_eq!(answers.len(), ATTEMPTS);
    for answer in answers {
        assert_eq!(answer.code(), code, "{name}: {answer:?}");
    }
}

/// Sends one bind on a new connection, and returns its result code.
pub fn login(front: &Endpoint, name: &str, password: &str) -> u32 {
    front.connect().bind(name, password)
}

/// Like [`login`]. Returns `None` if the connection is refused, or ends without an answer.
pub fn try_login(front: &Endpoint, name: &str, password: &str) -> Option<u32> {
    front.try_connect().ok()?.try_bind(name, password)
}

/// However often the device tries, the directory counts one failure, and the user logs in before, meanwhile and
/// afterwards.
///
/// `name` has the password `right`; `stale` was never its password.
pub fn one_stale_password_counts_once(
    directory: &dyn TestDirectory,
    front: &Endpoint,
    name: &str,
    right: &str,
    stale: &str,
) {
    let before = directory.binds(name);
    assert_eq!(login(front, name, right), 0, "the owner logs in before");
    assert_eq!(directory.binds(name) - before, 1);

    hammer_expecting(49, front, name, stale);
    directory.assert_failures(name, 1);
    assert_eq!(directory.binds(name) - before, 2, "binds in the directory's log");

    // A successful login clears the directory's failure count, so from here on the binds are counted in the directory's
    // log.
    let user = thread::scope(|scope| {
        let user = scope.spawn(|| (0..5).map(|_| login(front, name, right)).collect::<Vec<_>>());
        hammer_expecting(49, front, name, stale);
        user.join().expect("the owner's thread")
    });
    assert_eq!(user, [0; 5], "the owner logs in meanwhile");
    assert_eq!(login(front, name, right), 0, "the owner logs in afterwards");
    assert_eq!(directory.failures(name), 0, "no failure after the owner's last success");
    assert_eq!(directory.binds(name) - before, 8, "one failure and seven logins in the directory's log");
    assert!(!directory.locked(name));
}

/// Binds three times with the same name and password: each bind must reach the directory, and the client must get
/// `code`.
pub fn never_from_the_cache(directory: &dyn TestDirectory, front: &Endpoint, name: &str, password: &str, code: u32) {
    for attempt in 1..=3 {
        let before = directory.binds(name);
        let answer = directory.bind_and_await_counter(front, name, password);
        assert_eq!(answer.code(), code, "{name}, attempt {attempt}: {answer:?}");
        assert_eq!(directory.binds(name) - before, 1, "{name}, attempt {attempt}: binds in the directory's log");
    }
}

/// Binds three times with the same name and password. Only the first bind may reach the directory, and the client must
/// get the same answer each time. Returns the answer.
pub fn cached(directory: &dyn TestDirectory, front: &Endpoint, name: &str, password: &str) -> Frame {
    let before = directory.binds(name);
    let first = front.connect().ask(&request::bind(name, password));
    assert_eq!(first.code(), 49, "{name}: {first:?}");
    for _ in 0..2 {
        let again = front.connect().ask(&request::bind(name, password));
        assert_eq!(again.octets, first.octets, "{name}: the replay differs");
    }
    assert_eq!(directory.binds(name) - before, 1, "{name}: binds in the directory's log");
    first
}
