//! While its backend is offline, OpenDJ answers every bind with a bare 49, including that of the service account.

use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::guessing::{self, RIGHT, USER, guess, login_from};
use bindproxy_tests::opendj::{OpenDj, SUFFIX};
use bindproxy_tests::proxy::{Configuration, PATIENT, Proxy};
use bindproxy_tests::reading;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use super::SERVER;
use super::site::{Site, WRITTEN_POLICY, settle};

const A_MINUTE: Duration = Duration::from_secs(60);

fn is_read(proxy: &Proxy, dn: &str) -> bool {
    reading::ask(proxy, dn).1["directories"]
        .as_array()
        .is_some_and(|all| all.iter().all(|it| it["account"].is_object()))
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn guesses_lock_no_account_after_the_backend_of_the_only_server_was_offline() {
    let site = Site::new(&SERVER, "reader-in-maintenance");
    let proxy = site.start();
    let dn = site.add_known_account("guessed-after-maintenance", &proxy.endpoint());
    SERVER.set_online(false);
    let was_read = is_read(&proxy, &dn);
    sleep(Duration::from_secs(5));
    SERVER.set_online(true);
    assert!(!was_read);

    wait::until_true("a read", A_MINUTE, || is_read(&proxy, &dn));
    guess(&proxy.endpoint(), &dn, 0..60);
    assert!(!SERVER.locked(&dn));
    assert_eq!(login_from(USER, &proxy.endpoint(), &dn, RIGHT), 0);
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn an_incorrect_service_account_password_fails_once() {
    let site = Site::new(&SERVER, "reader-with-a-typo");
    site.files.write("password", "mistyped");
    let proxy = site.start();
    for _ in 0..12 {
        assert!(!is_read(&proxy, &site.service_account));
        sleep(Duration::from_secs(1));
    }
    assert_eq!(SERVER.failures(&site.service_account), 1);
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn with_two_servers_and_three_members_every_user_can_log_in_within_a_minute() {
    let servers = std::thread::scope(|scope| [(); 2].map(|()| scope.spawn(OpenDj::start)).map(|it| it.join().unwrap()));
    let site = Site::new(&servers[0], "reader");
    let users: Vec<_> = (0..12).map(|number| servers[0].add_user(&format!("owner{number}"), RIGHT, &[])).collect();
    servers[0].replicate_with(&servers[1]);
    let cluster = Cluster::new(site.files.path(), "opendj", 3);
    let password = site.files.join("password");
    let common = Configuration::default()
        .upstream("one", &servers[0].endpoint(), "")
        .upstream("two", &servers[1].endpoint(), "")
        .section("upstreamPolicy", PATIENT)
        .section(
            "directory",
            &format!("bindDN: '{}', passwordFile: {password:?}, baseDNs: ['{SUFFIX}']", site.service_account),
        )
        .section("softLockout", "")
        .section("lockoutPolicy", WRITTEN_POLICY);
    let configurations = [0, 1, 2].map(|number| common.clone().member(&cluster.member(number), ""));
    let members = std::thread::scope(|scope| {
        configurations.each_ref().map(|it| scope.spawn(|| guessing::start(it))).map(|it| it.join().unwrap())
    });
    wait::until_true("the reads", PATIENCE, || members.iter().all(|member| is_read(member, &users[0])));
    settle();
    let is_in =
        |number: usize| members[number % 3].endpoint().connect_from(USER).try_bind(&users[number], RIGHT) == Some(0);
    // The proxies know the passwords of half of the users.
    assert!((0..6).all(is_in));

    servers[0].set_online(false);
    let offline = Stopwatch::start();
    let mut refused = Vec::new();
    while !offline.has_reached(Duration::from_secs(25)) {
        refused.push((0..12).filter(|number| !is_in(*number)).count());
        sleep(Duration::from_secs(2));
    }
    servers[0].set_online(true);
    println!("of 12 right passwords, so many were refused in each round while one backend was offline: {refused:?}");

    let online = Stopwatch::start();
    let mut waiting: Vec<usize> = (0..12).collect();
    while !waiting.is_empty() {
        assert!(!online.has_reached(A_MINUTE), "still refused: {waiting:?}");
        waiting.retain(|number| !is_in(*number));
        sleep(Duration::from_millis(1_100));
    }
    online.report("every owner was in");
    for round in 0..60 {
        for dn in &users {
            guess(&members[round % 3].endpoint(), dn, round..round + 1);
        }
    }
    settle();
    assert!(users.iter().all(|dn| servers.iter().all(|server| !server.locked(dn))));
    assert!((0..12).all(is_in));
}
