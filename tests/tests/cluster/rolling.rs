//! All pods are replaced, one after the other, while stale devices hammer.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::begin_login;
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::request;
use bindproxy_tests::wait::{self, Stopwatch};
use parking_lot::RwLock;

use crate::stage::{SOON, plan, slapd};

const DEVICES: usize = 20;
/// A device's pause between two attempts.
const PACE: Duration = Duration::from_millis(40);

/// What became of one attempt.
enum Attempt {
    Answered(u32),
    /// Notice of Disconnection came instead: the bind was not accepted.
    Noticed,
    /// The connection ended without a word.
    Dropped(String),
}

fn attempt(connection: &mut Connection, name: &str) -> Attempt {
    let id = connection.next_id();
    if let Err(error) = connection.try_send(&request::message(id, &request::bind(name, "stale"))) {
        // What was written to a connection whose other end had closed it was never accepted.
        return match connection.try_frame() {
            Ok(Some(frame)) if frame.message_id() == 0 => Attempt::Noticed,
            _ => Attempt::Dropped(format!("write: {error}")),
        };
    }
    match connection.try_frame() {
        Ok(Some(frame)) if frame.message_id() == 0 => Attempt::Noticed,
        Ok(Some(frame)) => Attempt::Answered(frame.code()),
        Ok(None) => Attempt::Dropped("the connection was closed".to_owned()),
        Err(error) => Attempt::Dropped(error.to_string()),
    }
}

#[test]
fn the_directory_counts_one_failure_of_each_device_over_the_whole_roll() {
    let mut lab = Lab::start(&plan(3).section("drain", "timeoutSeconds: 30"));
    let names: Vec<String> = (0..DEVICES).map(|n| slapd().add_user(&format!("rolled-{n}"), "right")).collect();
    // As a load balancer does, a pod that is about to stop is left out: the kernel resets a connection that arrives between
    // the last accept and the closing of the listener.
    let endpoints: Vec<RwLock<Option<Endpoint>>> =
        lab.pods().iter().map(|pod| RwLock::new(Some(pod.endpoint()))).collect();
    let over = AtomicBool::new(false);
    let (answered, noticed) = (AtomicUsize::new(0), AtomicUsize::new(0));
    thread::scope(|scope| {
        let devices: Vec<_> = names
            .iter()
            .enumerate()
            .map(|(device, name)| {
                let (endpoints, over, answered, noticed) = (&endpoints, &over, &answered, &noticed);
                scope.spawn(move || {
                    let mut dropped = Vec::new();
                    let mut next = device;
                    'connections: while !over.load(Ordering::Relaxed) {
                        next += 1;
                        let Some(mut connection) =
                            endpoints[next % endpoints.len()].read().as_ref().map(Endpoint::connect)
                        else {
                            continue;
                        };
                        // A few attempts on each connection, so that all pods see all devices.
                        for _ in 0..8 {
                            match attempt(&mut connection, name) {
                                Attempt::Answered(49) => answered.fetch_add(1, Ordering::Relaxed),
                                Attempt::Answered(code) => panic!("{name} was answered {code}"),
                                Attempt::Noticed => {
                                    noticed.fetch_add(1, Ordering::Relaxed);
                                    continue 'connections;
                                }
                                Attempt::Dropped(how) => {
                                    dropped.push(how);
                                    continue 'connections;
                                }
                            };
                            thread::sleep(PACE);
                        }
                    }
                    dropped
                })
            })
            .collect();
        lab.wait_until_equal(DEVICES as f64, SOON);
        let watch = Stopwatch::start();
        for (number, endpoint) in endpoints.iter().enumerate() {
            let out_of_service = endpoint.write().take();
            // The listener accepts in order, so every earlier connection is accepted now.
            assert_eq!(lab.pod(number).endpoint().connect().bind(&names[0], "stale"), 49);
            let status = lab.pod_mut(number).stop();
            assert_eq!(status.code(), Some(0), "pod-{number} ends its drain in order");
            lab.pod_mut(number).start();
            *endpoint.write() = out_of_service;
            wait::until_true("devices at the new pod", SOON, || {
                lab.pod(number).metric("bindproxy_lockout_attempts_prevented_total", &[]) >= (8 * DEVICES) as f64
            });
        }
        watch.report("three pods were replaced");
        over.store(true, Ordering::Relaxed);
        let dropped: Vec<String> = devices.into_iter().flat_map(|d| d.join().expect("a device's thread")).collect();
        println!(
            "{} answered, {} turned away with a notice, {} without a word: {dropped:?}",
            answered.load(Ordering::Relaxed),
            noticed.load(Ordering::Relaxed),
            dropped.len()
        );
        assert!(dropped.is_empty(), "binds that were accepted and not answered: {dropped:?}");
    });
    for name in &names {
        assert_eq!((slapd().failures(name), slapd().binds(name)), (1, 1), "{name}");
    }
    lab.wait_until_whole(SOON);
    lab.wait_until_equal(DEVICES as f64, SOON);
}

#[test]
fn clients_in_the_queue_of_a_pod_that_stops_get_an_answer_or_a_notice() {
    let mut lab = Lab::start(&plan(1));
    let name = slapd().add_user("queued", "right");
    lab.pod_mut(0).freeze();
    let queued: Vec<Connection> = (0..DEVICES).map(|_| begin_login(lab.pod(0), &name, "stale")).collect();
    lab.pod(0).terminate();
    lab.pod_mut(0).thaw();
    for mut connection in queued {
        let frame = connection.frame();
        assert!(frame.message_id() == 0 || frame.code() == 49, "{frame:?}");
    }
    assert_eq!(lab.pod_mut(0).wait_for_end(SOON).code(), Some(0));
}
