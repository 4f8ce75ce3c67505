//! Programs that list all users, and treat a missing user as deleted. They must never get a truncated list that looks
//! complete.

use std::io;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;

use bindproxy::codec::{element, op};
use bindproxy_tests::forwarder::{Forwarder, State};
use bindproxy_tests::front::{self, Front, Request, Script};
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{PEOPLE, Settings, Slapd, listed_people};
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{crowd, packages, process};

use crate::page::{Page, SERVICE_PASSWORD};
use crate::postgresql::{self, PostgreSql};
use crate::python;

const USERS: usize = 40;
const LISTED_BEFORE_THE_FAULT: usize = 10;
/// The fields of `upstreamPolicy` for [`fill_pool`].
pub(crate) const SMALL_POOL: &str = "maxConnections: 4, reservedForBinds: 1";

const LDAP3: &str = r#"
import sys, ldap3
url, dn, password, people = sys.argv[1:]
connection = ldap3.Connection(url, dn, password, auto_bind=True)
connection.search(people, '(title=listed)')
print(len(connection.entries))
"#;

const COUNT_ROLES: &str = r#"
import sys, psycopg2
cursor = psycopg2.connect(sys.argv[1]).cursor()
cursor.execute("select count(*) from pg_roles where rolname like 'listed-%'")
print(cursor.fetchone()[0])
"#;

/// Once activated, this script withholds the end of each search result, so that the server fails in the middle of a
/// listing.
#[derive(Default)]
struct Stall {
    is_armed: AtomicBool,
    listings: AtomicUsize,
}

impl Script for Stall {
    fn answer(&self, request: &Request, server: &mut front::Server) -> io::Result<Vec<u8>> {
        let mut answers = server.pass(request)?.octets();
        let is_listing = request.op() == op::SEARCH_REQUEST && request.parts()[0] == PEOPLE.as_bytes();
        if is_listing && self.is_armed.load(Ordering::SeqCst) {
            let mut rest = &answers[..];
            for _ in 0..LISTED_BEFORE_THE_FAULT {
                element::take(&mut rest).expect("an entry");
            }
            answers.truncate(answers.len() - rest.len());
            self.listings.fetch_add(1, Ordering::SeqCst);
        }
        Ok(answers)
    }
}

/// ldap3 and pgldapsync with their default settings, except that pgldapsync needs roles to grant.
struct Programs {
    url: String,
    database: String,
    files: Scratch,
    _postgresql: PostgreSql,
}

#[derive(Debug, PartialEq, Eq)]
struct Outcome {
    /// The number of users that ldap3 has listed. `None` if it has raised an exception.
    counted_by_ldap3: Option<usize>,
    has_synchronized: bool,
    roles: usize,
}

const COMPLETE: Outcome = Outcome { counted_by_ldap3: Some(USERS), has_synchronized: true, roles: USERS };
const FAILED: Outcome = Outcome { counted_by_ldap3: None, has_synchronized: false, roles: USERS };

impl Programs {
    /// Starts PostgreSQL, whose own logins go directly to `server`, and creates the roles.
    fn start(proxy: &Proxy, server: &Slapd) -> Self {
        packages::require(&[&postgresql::path_of("postgres")]);
        let postgresql = PostgreSql::start(&Page::read("postgresql.md"), &server.ldaps());
        let database = format!("host=127.0.0.1 port={} user=postgres password={SERVICE_PASSWORD}", postgresql.port);
        let (url, files) = (proxy.endpoint().url(), Scratch::new("pgldapsync"));
        files.write(
            "config.ini",
            format!(
                "[ldap]\nserver_uri = {url}\nbind_username = {}\nbind_password = {SERVICE_PASSWORD}\n\
                 base_dn = {PEOPLE}\nfilter_string = (title=listed)\nusername_attribute = uid\n\
                 [postgres]\nserver_connstr = {database}\n\
                 [general]\nroles_to_grant = pg_read_all_stats\nroles_to_grant_with_admin = pg_read_all_settings\n",
                Slapd::dn("postgres")
            ),
        );
        let programs = Self { url, database, files, _postgresql: postgresql };
        assert_eq!(programs.run(|| {}), COMPLETE);
        programs
    }

    /// Runs ldap3 and pgldapsync, and calls `meanwhile` while they run.
    fn run(&self, meanwhile: impl FnOnce()) -> Outcome {
        let python = |script| {
            let mut command = Command::new("timeout");
            command.arg("90").arg(python::interpreter()).args(["-c", script]);
            command
        };
        let mut ldap3 = python(LDAP3);
        ldap3.args([&self.url, &Slapd::dn("lister"), SERVICE_PASSWORD, PEOPLE]);
        let mut pgldapsync = python("import pgldapsync; pgldapsync.main()");
        pgldapsync.arg(self.files.join("config.ini"));
        let [count, synchronization] = thread::scope(|scope| {
            let running = [ldap3, pgldapsync].map(|mut command| scope.spawn(move || process::outcome(&mut command)));
            meanwhile();
            running.map(|program| {
                let (status, output) = program.join().unwrap();
                assert!(status.success() || output.contains("ldap3.core.exceptions."), "{status}: {output}");
                status.success().then_some(output)
            })
        });
        Outcome {
            counted_by_ldap3: count.map(|output| output.trim().parse().expect("a count")),
            has_synchronized: synchronization.is_some(),
            roles: process::run(python(COUNT_ROLES).arg(&self.database)).trim().parse().expect("a count"),
        }
    }
}

fn server() -> Slapd {
    let server = Slapd::start(&Settings { entries: listed_people(USERS, 0), ..Settings::default() });
    server.add_user("postgres", SERVICE_PASSWORD);
    server.add_user("lister", SERVICE_PASSWORD);
    server
}

fn fail_during_the_listing(fault: impl FnOnce(&mut Slapd, &Forwarder)) {
    let (mut primary, standby, stall) = (server(), server(), Arc::new(Stall::default()));
    let front = Front::before(primary.endpoint(), stall.clone());
    let network = Forwarder::start(front.endpoint().socket_address());
    let proxy =
        Configuration::in_front_of(&network.endpoint()).upstream("standby", &standby.endpoint(), "priority: 1").start();
    let programs = Programs::start(&proxy, &standby);
    stall.is_armed.store(true, Ordering::SeqCst);
    let interrupted = programs.run(|| {
        wait::until_true("both listings", PATIENCE, || stall.listings.load(Ordering::SeqCst) == 2);
        fault(&mut primary, &network);
    });
    assert_eq!(interrupted, FAILED);
    assert_eq!(programs.run(|| {}), COMPLETE, "at the standby");
}

/// Returns clients that hold all connections of a [`SMALL_POOL`], except the one that is reserved for binds.
pub(crate) fn fill_pool(proxy: &Proxy, server: &Slapd) -> [Connection; 3] {
    [0, 1, 2].map(|number| {
        let dn = server.add_user(&format!("holder-{number}"), "right");
        let mut holder = crowd::log_in(&proxy.endpoint(), &dn, "right");
        assert_eq!(crowd::search(&mut holder, &dn), 0);
        holder
    })
}

#[test]
fn a_primary_crash_during_a_user_listing_raises_an_ldap3_error_and_pgldapsync_drops_no_role() {
    fail_during_the_listing(|primary, network| {
        primary.stop();
        network.set(State::Refused);
    });
}

#[test]
fn a_primary_pause_during_a_user_listing_raises_an_ldap3_error_and_pgldapsync_drops_no_role() {
    // Drop the traffic instead of freezing slapd. With a frozen slapd, the test's scripted `Front` would close its
    // connections after a while.
    fail_during_the_listing(|_, network| network.set(State::Silent));
}

#[test]
fn a_full_connection_pool_raises_an_ldap3_error_for_a_user_listing_and_pgldapsync_drops_no_role() {
    let server = server();
    let proxy = Configuration::in_front_of(&server.endpoint()).section("upstreamPolicy", SMALL_POOL).start();
    let programs = Programs::start(&proxy, &server);
    let holders = fill_pool(&proxy, &server);
    assert_eq!(programs.run(|| {}), FAILED);
    drop(holders);
    assert_eq!(programs.run(|| {}), COMPLETE);
}
