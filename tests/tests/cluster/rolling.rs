//! All pods are replaced one after the other, while devices keep sending stale passwords.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::begin_login;
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::proxy::binary;
use bindproxy_tests::releases;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::wait::{self, Stopwatch};
use parking_lot::RwLock;

use crate::fixture::{SOON, plan, slapd};
use crate::password_change::{administrator, change};

const DEVICES: usize = 20;
/// A device's pause between two attempts.
const PACE: Duration = Duration::from_millis(40);

/// The outcome of one attempt.
enum Attempt {
    Answered(u32),
    /// The pod has closed the connection cleanly, and the client connects again.
    Closed,
    /// The connection was reset.
    Dropped(String),
}

fn attempt(connection: &mut Connection, name: &str) -> Attempt {
    let id = connection.next_id();
    // If the pod has closed the connection, the read says how.
    let _ = connection.try_send(&request::message(id, &request::bind(name, "stale")));
    match connection.try_frame() {
        Ok(Some(frame)) if frame.message_id() == 0 => Attempt::Closed,
        Ok(Some(frame)) => Attempt::Answered(frame.code()),
        Ok(None) => Attempt::Closed,
        Err(error) => Attempt::Dropped(error.to_string()),
    }
}

#[test]
fn each_stale_password_reaches_the_directory_once_during_the_whole_rolling_update() {
    roll("rolled", &binary(), &[binary()]);
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn an_update_from_the_previous_release_and_its_rollback_lose_no_cached_failure() {
    let previous = releases::previous().binary();
    roll("updated", &previous, &[binary(), previous.clone()]);
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn a_flush_or_password_change_at_a_pod_of_either_release_clears_the_cached_failures_at_both() {
    let mut lab = Lab::prepare(&plan(2));
    lab.pod_mut(0).set_program(&releases::previous().binary());
    lab.launch(&[0, 1]);
    lab.wait_until_whole(SOON);
    let flush: fn(&Lab, usize, &str) = |lab, pod, name| {
        slapd().modify(name, &[(Change::Replace, "userPassword", &[b"next"])]);
        assert_eq!(lab.pod(pod).flush(name).acknowledged, ["pod-0", "pod-1"]);
    };
    let change_password: fn(&Lab, usize, &str) = |lab, pod, name| {
        change(&mut administrator(lab, pod), name, "next");
        lab.pod(pod).wait_until_heard();
    };
    let log_in = |pod: usize, name: &str| {
        let code = lab.pod(pod).endpoint().connect().bind(name, "next");
        lab.pod(pod).wait_until_heard();
        code
    };
    for user in ["Özlem", "ann  lee"] {
        for (way, end_failures) in [("flush", flush), ("change", change_password)] {
            // A login at one pod clears the cached failure at the other too, so each pod is tested with a separate
            // user.
            for [fails_at, ends_at, logs_in_at] in (0..8).map(|bits| [bits >> 2, (bits >> 1) & 1, bits & 1]) {
                let name = slapd().add_user(&format!("{user}-{way}-{fails_at}-{ends_at}-{logs_in_at}"), "right");
                assert_eq!([fails_at, 0, 1].map(|pod| log_in(pod, &name)), [49; 3], "{name}");
                assert_eq!(slapd().binds(&name), 1, "{name}");
                end_failures(&lab, ends_at, &name);
                assert_eq!(log_in(logs_in_at, &name), 0, "{name}");
            }
        }
    }
}

/// Stops the devices also when the test fails, which would otherwise wait for them for ever.
struct Ending<'a>(&'a AtomicBool);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Each pod caches the failure of one more old password, and all other pods must reject that password.
fn learn_from_each_other(lab: &Lab, users: &str, names: &mut Vec<String>) {
    for learner in lab.pods() {
        let name = slapd().add_user(&format!("{users}-{}", names.len()), "right");
        assert_eq!(learner.endpoint().connect().bind(&name, "stale"), 49);
        lab.wait_until_equal((names.len() + 1) as f64, SOON);
        assert!(lab.pods().iter().all(|pod| pod.endpoint().connect().bind(&name, "stale") == 49));
        names.push(name);
    }
}

/// Starts three pods with the program `first`, and replaces all of them by each of `programs` in turn.
fn roll(users: &str, first: &Path, programs: &[PathBuf]) {
    let mut lab = Lab::prepare(&plan(3).section("drain", "timeoutSeconds: 30"));
    (0..3).for_each(|number| lab.pod_mut(number).set_program(first));
    lab.launch(&[0, 1, 2]);
    lab.wait_until_whole(SOON);
    let mut names: Vec<String> = (0..DEVICES).map(|n| slapd().add_user(&format!("{users}-{n}"), "right")).collect();
    // As a load balancer does, a pod that is about to stop is left out: the kernel resets a connection that arrives between
    // the last accept and the closing of the listener.
    let endpoints: Vec<RwLock<Option<Endpoint>>> =
        lab.pods().iter().map(|pod| RwLock::new(Some(pod.endpoint()))).collect();
    let over = AtomicBool::new(false);
    let (answered, closed) = (AtomicUsize::new(0), AtomicUsize::new(0));
    thread::scope(|scope| {
        let ending = Ending(&over);
        let devices: Vec<_> = names
            .clone()
            .into_iter()
            .enumerate()
            .map(|(device, name)| {
                let (endpoints, over, answered, closed) = (&endpoints, &over, &answered, &closed);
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
                        // Each device sends only a few binds on each connection, so that all pods see all devices.
                        for _ in 0..8 {
                            match attempt(&mut connection, &name) {
                                Attempt::Answered(49) => answered.fetch_add(1, Ordering::Relaxed),
                                Attempt::Answered(code) => panic!("{name} was answered {code}"),
                                Attempt::Closed => {
                                    closed.fetch_add(1, Ordering::Relaxed);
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
        for (program, number) in programs.iter().flat_map(|program| (0..3).map(move |number| (program, number))) {
            let endpoint = &endpoints[number];
            let out_of_service = endpoint.write().take();
            // The listener accepts in order, so every earlier connection is accepted now.
            assert_eq!(lab.pod(number).endpoint().connect().bind(&names[0], "stale"), 49);
            let status = lab.pod_mut(number).stop();
            assert_eq!(status.code(), Some(0), "pod-{number} ends its drain in order");
            lab.pod_mut(number).set_program(program);
            lab.pod_mut(number).start();
            *endpoint.write() = out_of_service;
            wait::until_true("devices at the new pod", SOON, || {
                lab.pod(number).metric("bindproxy_lockout_attempts_prevented_total", &[]) >= (8 * DEVICES) as f64
            });
            learn_from_each_other(&lab, users, &mut names);
        }
        watch.report("the pods were replaced");
        drop(ending);
        let dropped: Vec<String> = devices.into_iter().flat_map(|d| d.join().expect("a device's thread")).collect();
        println!(
            "{} answered, {} closed in order, {} reset: {dropped:?}",
            answered.load(Ordering::Relaxed),
            closed.load(Ordering::Relaxed),
            dropped.len()
        );
        assert!(dropped.is_empty(), "connections that were reset: {dropped:?}");
    });
    for name in &names {
        assert_eq!((slapd().failures(name), slapd().binds(name)), (1, 1), "{name}");
    }
    lab.wait_until_whole(SOON);
    lab.wait_until_equal(names.len() as f64, SOON);
}

#[test]
fn queued_clients_of_a_stopping_pod_get_an_answer_or_a_clean_close() {
    let mut lab = Lab::start(&plan(1));
    let name = slapd().add_user("queued", "right");
    lab.pod_mut(0).freeze();
    let queued: Vec<Connection> = (0..DEVICES).map(|_| begin_login(lab.pod(0), &name, "stale")).collect();
    lab.pod(0).terminate();
    lab.pod_mut(0).thaw();
    for mut connection in queued {
        let frame = connection.try_frame().expect("no reset");
        assert!(frame.as_ref().is_none_or(|frame| frame.code() == 49), "{frame:?}");
    }
    assert_eq!(lab.pod_mut(0).wait_for_end(SOON).code(), Some(0));
}
