//! A cluster of three moves to a copy of its directory with a new CA and a new service account password, under load.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::ldap::{Connection, Endpoint, Security};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{crowd, reading};

use crate::nslcd::Nslcd;
use crate::page::SERVICE_PASSWORD;
use crate::sssd::add_unix_user;

/// Every member notices a changed file within this time.
const NOTICED: Duration = Duration::from_secs(5);
/// The manual guarantees that the old server is no longer used after this time.
const OLD_SERVER_UNUSED_AFTER: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(300);

#[derive(Clone, Copy, Debug)]
enum File {
    Configuration,
    Ca,
    Password,
}

struct Site {
    old: Slapd,
    new: Slapd,
    cluster: Cluster,
    files: Scratch,
}

impl Site {
    fn start() -> Self {
        let [old, new] = ["old password", "new password"].map(|password| {
            let slapd = Slapd::start(&Settings::default());
            add_unix_user(&slapd);
            slapd.add_user("nslcd", SERVICE_PASSWORD);
            slapd.add_user("reader", password);
            slapd.add_user("alice", "right");
            slapd.add_user("guessed", "right");
            slapd
        });
        let files = Scratch::new("migration");
        files.write("password", "old password");
        fs::copy(&old.authority().ca_file, files.join("directory-ca.crt")).unwrap();
        Self { old, new, cluster: Cluster::new(files.path(), "corp", 3), files }
    }

    fn configuration(&self, number: usize, server: &Slapd) -> Configuration {
        let service_account =
            format!("bindDN: '{}', passwordFile: {:?}", Slapd::dn("reader"), self.files.join("password"));
        Configuration::in_front_of(&server.ldaps().secured(Security::Ldaps, &self.files.join("directory-ca.crt")))
            .section("directory", &service_account)
            .section("softLockout", "reserve: 1")
            // Use `Strict` coordination. With `Lease`, a member that a busy machine delays for 100 ms would cause a
            // second failed bind at the directory.
            .member(&self.cluster.member(number).with_coordination("Strict"), "")
    }

    fn deliver(&self, file: File, members: &[Proxy]) {
        match file {
            File::Configuration => {
                for (number, member) in members.iter().enumerate() {
                    member.write(&self.configuration(number, &self.new));
                }
            }
            File::Ca => drop(self.files.write("directory-ca.crt", fs::read(&self.new.authority().ca_file).unwrap())),
            File::Password => drop(self.files.write("password", "new password")),
        }
    }
}

/// Writes on one logged-in connection, and opens another only when that one is closed.
fn write_until(is_over: &AtomicBool, member: &Endpoint) {
    let write = request::modify(&Slapd::dn("alice"), &[(Change::Replace, "description", &[b"written"])]);
    let mut pooled: Option<Connection> = None;
    while !is_over.load(Ordering::Relaxed) {
        let connection = pooled.get_or_insert_with(|| crowd::log_in(member, ADMIN, ADMIN_PASSWORD));
        let id = connection.next_id();
        let answer = connection.try_send(&request::message(id, &write)).and_then(|()| connection.try_frame());
        match answer {
            Ok(Some(frame)) if frame.message_id() == id => assert_eq!(frame.code(), SUCCESS),
            Ok(_) | Err(_) => pooled = None,
        }
        sleep(PAUSE);
    }
}

/// Ends the load even if the test panics.
struct EndOfLoad<'a>(&'a AtomicBool);

impl Drop for EndOfLoad<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

fn migrate(order: [File; 3]) {
    let site = Site::start();
    let members: Vec<Proxy> = thread::scope(|scope| {
        let site = &site;
        let starts = [0, 1, 2].map(|number| scope.spawn(move || site.configuration(number, &site.old).start()));
        starts.map(|start| start.join().unwrap()).into()
    });
    let reads_accounts = |member: &Proxy| reading::explain(member, &Slapd::dn("alice"))["account"].is_object();
    wait::until_true("the surveys", PATIENCE, || members.iter().all(reads_accounts));
    wait::until_true("the cluster", PATIENCE, || {
        members.iter().all(|member| member.metric("bindproxy_cluster_peers", &[("state", "alive")]) == 2.0)
    });
    let hashes: Vec<String> = members.iter().map(Proxy::configuration_hash).collect();
    let nslcd = Nslcd::start(&members[0].endpoint().url(), &site.old.authority().ca_file);
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let _end = EndOfLoad(&is_over);
        scope.spawn(|| write_until(&is_over, &members[1].endpoint()));
        scope.spawn(|| {
            while !is_over.load(Ordering::Relaxed) {
                assert!(nslcd.login("unixuser", "right"), "{order:?}");
                for member in &members {
                    assert_eq!(login(&member.endpoint(), &Slapd::dn("alice"), "right"), SUCCESS, "{order:?}");
                }
                sleep(PAUSE);
            }
        });
        for file in order {
            sleep(NOTICED);
            site.deliver(file, &members);
        }
        wait::until_true("the change", PATIENCE, || {
            members.iter().zip(&hashes).all(|(member, hash)| member.configuration_hash() != *hash)
        });
        wait::until_true("the end of all connections to the old server", OLD_SERVER_UNUSED_AFTER, || {
            site.old.connections().open == 0
        });
        wait::until_true("a write to the new server", PATIENCE, || site.new.logged("MOD attr=description") > 0);
        wait::until_true("reads of the new server", PATIENCE, || members.iter().all(reads_accounts));
    });

    let guessed = Slapd::dn("guessed");
    for guess in 0..12 {
        assert_eq!(login(&members[guess % 3].endpoint(), &guessed, &format!("guess {guess}")), INVALID_CREDENTIALS);
    }
    for slapd in [&site.old, &site.new] {
        let failures = slapd.refused_binds(&Slapd::dn("reader"));
        assert!(failures <= 1, "{order:?}: {failures} failures of the service account");
        assert!(["reader", "alice", "unixuser", "nslcd", "guessed"].iter().all(|user| !slapd.locked(&Slapd::dn(user))));
    }
}

#[test]
fn moving_to_a_new_directory_works_in_any_order_of_updating_the_config_ca_and_password_files() {
    use File::{Ca, Configuration, Password};
    for first in [[Configuration, Ca, Password], [Ca, Password, Configuration], [Password, Configuration, Ca]] {
        let [one, two, three] = first;
        thread::scope(|scope| {
            scope.spawn(|| migrate(first));
            scope.spawn(|| migrate([one, three, two]));
        });
    }
}
