//! Devices that present one stale password to several pods at once.

use std::sync::Barrier;
use std::thread;
use std::time::Duration;

use crate::ldap::Connection;
use crate::request;
use crate::stale_device::{ATTEMPTS, CONNECTIONS};
use crate::wait::Stopwatch;

use super::pod::Pod;

/// The result code of every answer, and the longest response time at each pod.
#[derive(Clone, Debug)]
pub struct Answers {
    pub codes: Vec<u32>,
    /// The longest time from sending a bind to its answer, for each pod.
    pub slowest: Vec<Duration>,
}

impl Answers {
    /// Panics unless every answer had this result code.
    pub fn expect(self, code: u32) -> Self {
        assert!(self.codes.iter().all(|&answer| answer == code), "not all answers are {code}: {:?}", self.codes);
        self
    }
}

/// Sends [`ATTEMPTS`] binds on each of [`CONNECTIONS`] connections to each of `pods`, all starting at the same moment.
pub fn storm(pods: &[&Pod], name: &str, password: &str) -> Answers {
    let barrier = Barrier::new(pods.len() * CONNECTIONS);
    let answers: Vec<(usize, u32, Duration)> = thread::scope(|scope| {
        let devices: Vec<_> = (0..pods.len() * CONNECTIONS)
            .map(|device| {
                let (barrier, pod) = (&barrier, pods[device % pods.len()]);
                scope.spawn(move || {
                    let mut connection = pod.endpoint().connect();
                    barrier.wait();
                    (0..ATTEMPTS)
                        .map(|_| {
                            let watch = Stopwatch::start();
                            (
                                device % pods.len(),
                                connection.ask(&request::bind(name, password)).code(),
                                watch.elapsed(),
                            )
                        })
                        .collect::<Vec<_>>()
                })
            })
            .collect();
        devices.into_iter().flat_map(|device| device.join().expect("a device's thread")).collect()
    });
    let slowest_at = |pod| answers.iter().filter(|(at, ..)| *at == pod).map(|(.., took)| *took).max();
    Answers {
        codes: answers.iter().map(|(_, code, _)| *code).collect(),
        slowest: (0..pods.len()).filter_map(slowest_at).collect(),
    }
}

/// Sends one bind on a new connection. Returns the result code and the response time.
pub fn login(pod: &Pod, name: &str, password: &str) -> (u32, Duration) {
    let mut connection = pod.endpoint().connect();
    let watch = Stopwatch::start();
    let code = connection.bind(name, password);
    (code, watch.elapsed())
}

/// Sends one bind on a connection of its own, and leaves the answer to be read.
pub fn begin_login(pod: &Pod, name: &str, password: &str) -> Connection {
    let mut connection = pod.endpoint().connect();
    connection.send(&request::message(1, &request::bind(name, password)));
    connection
}
