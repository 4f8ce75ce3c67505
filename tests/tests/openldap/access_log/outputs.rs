//! Access log outputs that fail or stall.

use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::Command;

use bindproxy_tests::crowd::log_in;
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::process;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::slapd::{PEOPLE, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use rustix::fs::{CWD, Mode, OFlags};
use serde_json::Value;

use super::fixture::{ALL, Log, briefs, logging_to};
use crate::search_cache::EVERYTHING;

const MIB: u64 = 1024 * 1024;

fn events(proxy: &Proxy, result: &str) -> usize {
    proxy.metric("bindproxy_audit_events_total", &[("result", result)]) as usize
}

fn caching(slapd: &Slapd) -> Configuration {
    Configuration::in_front_of(&slapd.endpoint()).section("searchCache", EVERYTHING).argument("--workers=1")
}

/// Sends searches that find nothing, and whose records take more than a kilobyte.
fn search(client: &mut Connection, hundreds: usize) {
    let search = request::search(PEOPLE, Scope::Base, &request::equals("cn", &"x".repeat(1_000)), &["cn"], 0);
    for _ in 0..hundreds {
        let requests: Vec<u8> = (0..100).flat_map(|_| request::message(client.next_id(), &search)).collect();
        client.send(&requests);
        (0..100).for_each(|_| assert_eq!(client.frame().code(), 0));
    }
}

/// Makes a pipe, and opens it for a reader that does not read yet.
fn stalled_pipe(path: &Path) -> File {
    process::run(Command::new("mkfifo").arg(path));
    // Open it for writing too, so that the call does not block until the proxy opens the pipe.
    rustix::fs::openat(CWD, path, OFlags::RDWR | OFlags::CLOEXEC, Mode::empty()).unwrap().into()
}

#[test]
fn at_a_full_disk_clients_are_served_and_every_event_is_counted() {
    let slapd = Slapd::shared();
    let dn = slapd.add_user("access-full", "right");
    let proxy = logging_to(&caching(slapd), Path::new("/dev/full"), "OCSF", ALL).start();
    search(&mut log_in(&proxy.endpoint(), &dn, "right"), 10);
    wait::until_true("the count", PATIENCE, || events(&proxy, "dropped") == 1_001);
    assert_eq!(events(&proxy, "written"), 0);
    assert_eq!(proxy.log().matches("audit events are lost").count(), 1);
}

#[test]
fn a_stalled_log_reader_delays_neither_a_reload_nor_a_shutdown() {
    let slapd = Slapd::shared();
    let (dn, stalled, log) = (slapd.add_user("access-replaced", "right"), Log::new(), Log::new());
    let _pipe = stalled_pipe(&stalled.file);
    let to_pipe = logging_to(&caching(slapd), &stalled.file, "ECS", ALL);
    let proxy = to_pipe.start();
    let mut client = log_in(&proxy.endpoint(), &dn, "right");
    search(&mut client, 5);
    proxy.reconfigure(&logging_to(&caching(slapd), &log.file, "ECS", ALL));
    wait::until_true("the count", PATIENCE, || events(&proxy, "dropped") + events(&proxy, "written") == 501);
    assert_eq!(client.bind("", ""), 0);
    assert_eq!(briefs(&log.after_end_of(proxy)).last().unwrap(), "bind 0 directory");

    let mut proxy = to_pipe.start();
    search(&mut proxy.endpoint().connect(), 5);
    proxy.terminate();
    assert!(proxy.wait(PATIENCE).success());
    assert!(proxy.log().contains("the last ones could not be written"));
}

mod slow {
    use super::*;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn with_a_stalled_log_reader_searches_are_dropped_first_and_memory_stays_bounded() {
        let slapd = Slapd::shared();
        let dn = slapd.add_user("access-stalled", "right");
        let log = Log::new();
        let pipe = stalled_pipe(&log.file);
        let proxy = logging_to(&caching(slapd), &log.file, "ECS", ALL).start();
        let mut client = log_in(&proxy.endpoint(), &dn, "right");
        let before = proxy.process().resident_bytes();
        // Let the log writer thread fill the pipe first. If it first ran after the queue was full, it would make room
        // in the queue again.
        search(&mut client, 2);
        wait::until_true("the writer's turn", PATIENCE, || rustix::io::ioctl_fionread(&pipe).unwrap() > 32 * 1024);
        search(&mut client, 128);
        let full = proxy.process().resident_bytes();
        let dropped = events(&proxy, "dropped");
        assert!(dropped > 0 && full < before + 32 * MIB, "{dropped} are dropped; from {before} to {full} bytes");
        search(&mut client, 70);
        assert_eq!(events(&proxy, "dropped"), dropped + 7_000);
        assert!(proxy.process().resident_bytes() < full + 4 * MIB);
        client.ask(&request::delete(&Slapd::dn("nobody")));
        assert_eq!(login(&proxy.endpoint(), &dn, "old"), 49);
        wait::until_true("the warning", PATIENCE, || proxy.log().contains("the output is too slow"));
        assert!(proxy.get("/api/v1/status").unwrap().1.contains("the output is too slow"));

        let kept = 20_000 - (dropped + 7_000) + 3;
        let action = |line: String| serde_json::from_str::<Value>(&line).unwrap()["event"]["action"].to_string();
        let reader = std::thread::spawn(move || {
            let actions = BufReader::new(pipe).lines().take(kept).map(|line| action(line.unwrap()));
            actions.filter(|action| action != r#""search""#).collect::<Vec<_>>()
        });
        wait::until_true("all that was kept", PATIENCE, || events(&proxy, "written") == kept);
        let mut others = reader.join().unwrap();
        others.sort();
        assert_eq!(others, [r#""bind""#, r#""bind-refused-by-directory""#, r#""delete""#]);
    }

    /// Needs root.
    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_disk_that_fills_up_keeps_only_whole_lines() {
        let slapd = Slapd::shared();
        let log = Log::new();
        let (program, disk) = (log.file.with_file_name("on-small-disk"), log.file.with_file_name("disk"));
        let mount = format!("mount -t tmpfs -o size=64k none {}", disk.display());
        let binary = bindproxy_tests::proxy::binary();
        let script = format!("#!/bin/sh\nexec unshare -m sh -c '{mount} && exec \"$0\" \"$@\"' {binary:?} \"$@\"\n");
        std::fs::create_dir(&disk).unwrap();
        std::fs::write(&log.file, script).unwrap();
        // Let another process copy the executable. If this test wrote it, a child that another thread forks meanwhile
        // would inherit the open file, and running it would fail as busy.
        process::run(Command::new("install").arg(&log.file).arg(&program));
        let file = disk.join("audit.json");
        let proxy = logging_to(&caching(slapd).program(&program), &file, "OCSF", ALL).start();
        search(&mut proxy.endpoint().connect(), 2);
        wait::until_true("the count", PATIENCE, || events(&proxy, "dropped") + events(&proxy, "written") == 200);
        let text = std::fs::read_to_string(format!("/proc/{}/root{}", proxy.process().id(), file.display())).unwrap();
        assert!(text.lines().all(|line| serde_json::from_str::<Value>(line).is_ok()) && text.ends_with('\n'));
        assert_eq!(text.lines().count(), events(&proxy, "written"));
        assert!(events(&proxy, "dropped") > 0);
    }
}
