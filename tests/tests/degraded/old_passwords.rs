//! Many passwords that are reset at once look like an outage of the password backend. The phones that go on sending the
//! old ones must not lock their accounts, and the victims of a real outage must get in soon after it.

use std::path::PathBuf;
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy::server::state_file::format;
use bindproxy_core::store::Fact;
use bindproxy_core::time::Tick;
use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::releases;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::scratch::{Scratch, memory_copies};
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::server::{RIGHT, entries};
use crate::site::with_service_account;

const BRISK_TRIES: &str = "firstTTLSeconds: 1";
/// With this stored password, slapd answers as it does while saslauthd is down.
const BACKEND_DOWN: &str = "{SASL}nobody@answers";

const CHANGED: &str = "20200101000000Z";
const POLICY: &str = "cn=five,ou=policies,dc=example,dc=org";

fn locking_at_five() -> Slapd {
    let policy = format!(
        "dn: {POLICY}\nobjectClass: device\nobjectClass: pwdPolicy\ncn: five\npwdAttribute: userPassword\n\
         pwdLockout: TRUE\npwdMaxFailure: 5\n"
    );
    Slapd::start(&Settings { entries: entries() + &policy, ..Settings::default() })
}

/// A test deployment, with users who have logged in through its proxies.
struct Site {
    servers: Vec<Slapd>,
    members: Vec<Proxy>,
    people: Vec<String>,
    files: Scratch,
    memory: tempfile::TempDir,
}

impl Site {
    fn start(servers: usize, members: usize, people: usize, cache: &str, has_service_account: bool) -> Self {
        Self::of_programs(servers, &vec![binary(); members], people, cache, has_service_account)
    }

    fn of_programs(
        servers: usize,
        programs: &[PathBuf],
        people: usize,
        cache: &str,
        has_service_account: bool,
    ) -> Self {
        let servers: Vec<Slapd> = (0..servers).map(|_| locking_at_five()).collect();
        let add = |number| {
            servers
                .iter()
                .map(|it| {
                    it.add_user_with(
                        &format!("owner-{number}"),
                        RIGHT,
                        &[("pwdPolicySubentry", POLICY), ("pwdChangedTime", CHANGED)],
                    )
                })
                .collect::<Vec<_>>()
                .remove(0)
        };
        let people: Vec<String> = (0..people).map(add).collect();
        let (files, memory) = (Scratch::new("members"), tempfile::tempdir_in("/dev/shm").unwrap());
        let mut shared = Configuration::default().section("upstreamPolicy", "connectTimeoutSeconds: 60");
        for (number, server) in servers.iter().enumerate() {
            shared = shared.upstream(&format!("ldap{number}"), &server.endpoint(), &format!("priority: {number}"));
        }
        if has_service_account {
            shared = with_service_account(shared, &files);
        }
        let members = if programs.len() == 1 {
            let (key, state) = (files.write("key", new_hash_key()), files.join("state"));
            let cache = format!("{cache}, keyFile: {}, stateFile: {}", key.display(), state.display());
            vec![shared.section("cache", &cache).variable("RUNTIME_DIRECTORY", memory.path()).start()]
        } else {
            cluster(&shared, programs, cache, &files)
        };
        let site = Self { servers, members, people, files, memory };
        assert!(site.round(0).iter().all(|code| *code == 0));
        site
    }

    /// Sets every user's password so that no attribute shows the change, just as no attribute shows an outage of the
    /// password backend.
    fn set_passwords(&self, password: &str) {
        let changes: [(Change, &str, &[&[u8]]); 2] = [
            (Change::Replace, "userPassword", &[password.as_bytes()]),
            (Change::Replace, "pwdChangedTime", &[CHANGED.as_bytes()]),
        ];
        for mut admin in self.servers.iter().map(Slapd::admin) {
            for dn in &self.people {
                let relax = request::control(request::RELAX, true, None);
                assert_eq!(admin.ask_with(&request::modify(dn, &changes), &[relax]).code(), 0);
            }
        }
    }

    /// Each user logs in once, at a different member in each round.
    fn round(&self, number: usize) -> Vec<u32> {
        let fronts: Vec<Endpoint> = self.members.iter().map(Proxy::endpoint).collect();
        self.people.iter().zip(number..).map(|(dn, place)| login(&fronts[place % fronts.len()], dn, RIGHT)).collect()
    }

    fn refused_rounds(&self, count: usize, gap: Duration) {
        for number in 0..count {
            assert!(self.round(number).iter().all(|code| *code == 49));
            sleep(gap);
        }
    }

    /// Restarts one member after the other. A single proxy has a state file, and members have none.
    fn restart(&mut self) {
        let peers = self.members.len() - 1;
        for number in 0..=peers {
            self.members[number].restart();
            for member in self.members.iter().filter(|_| peers > 0) {
                member.wait_for_gauge("bindproxy_cluster_peers", &[("state", "alive")], peers as f64);
            }
        }
    }

    /// Returns how many passwords have failed more than once, according to the copy of a single proxy's state file in
    /// its runtime folder.
    fn saved_repeated_failures(&self) -> usize {
        let key = std::fs::read(self.files.join("key")).unwrap().try_into().unwrap();
        // While the state is being written, the runtime folder has two copies, and the state file matches the older
        // one.
        let [copy] = &memory_copies(self.memory.path())[..] else { return 0 };
        let Ok(contents) = std::fs::read(copy) else { return 0 };
        let facts = format::open(&contents, &[&key], Tick(0).after(Duration::from_secs(1 << 33))).unwrap().facts;
        facts.iter().filter(|fact| matches!(fact, Fact::Failure(failure) if failure.level > 0)).count()
    }

    /// Returns the most failures that one person has caused at all servers together.
    fn most_failures(&self) -> usize {
        let failures = |dn: &String| self.servers.iter().map(|server| server.failures(dn)).sum();
        self.people.iter().map(failures).max().unwrap()
    }
}

fn cluster(shared: &Configuration, programs: &[PathBuf], cache: &str, files: &Scratch) -> Vec<Proxy> {
    let size = programs.len();
    let cluster = Cluster::new(files.path(), "corp", size);
    let start =
        |number: usize| shared.clone().program(&programs[number]).member(&cluster.member(number), cache).start();
    let members: Vec<Proxy> = thread::scope(|scope| {
        let starting: Vec<_> = (0..size).map(|number| scope.spawn(move || start(number))).collect();
        starting.into_iter().map(|member| member.join().unwrap()).collect()
    });
    for member in &members {
        member.wait_for_gauge("bindproxy_cluster_peers", &[("state", "alive")], (size - 1) as f64);
    }
    members
}

#[test]
fn after_a_mass_password_reset_each_phone_with_an_old_password_causes_at_most_three_failures() {
    thread::scope(|scope| {
        for (servers, phones) in [(1, 3), (2, 6)] {
            scope.spawn(move || {
                let site = Site::start(servers, 1, phones, BRISK_TRIES, false);
                site.set_passwords("new");
                site.refused_rounds(14, Duration::from_millis(500));
                assert_eq!(site.most_failures(), 3, "{phones} phones");
            });
        }
    });
}

/// One member sees the outage of the password backend. Half of the users then log in at a member that runs the previous
/// release, and that coordinates the binds of some names.
#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn after_a_password_backend_outage_one_users_successful_login_lets_all_users_log_in_at_all_members() {
    let previous = releases::previous().binary();
    let site = Site::of_programs(1, &[binary(), binary(), previous], 40, BRISK_TRIES, false);
    let fronts: Vec<Endpoint> = site.members.iter().map(Proxy::endpoint).collect();
    let refused = |front, people: &[String]| people.iter().filter(|dn| login(front, dn, RIGHT) != 0).count();
    site.set_passwords(BACKEND_DOWN);
    wait::until_true("two refusals each", PATIENCE, || {
        assert_eq!(refused(&fronts[0], &site.people), 40);
        site.people.iter().all(|dn| site.servers[0].failures(dn) >= 2)
    });
    assert!(site.most_failures() <= 3);
    site.set_passwords(RIGHT);
    let (here, elsewhere) = site.people.split_at(20);
    wait::until_true("the logins", PATIENCE, || refused(&fronts[0], here) == 0);
    wait::until_true("the logins elsewhere", PATIENCE, || refused(&fronts[2], elsewhere) == 0);
}

#[test]
fn account_state_tracking_does_not_delay_logins_after_a_password_backend_outage() {
    let site = Site::start(1, 1, 20, BRISK_TRIES, true);
    site.set_passwords(BACKEND_DOWN);
    site.refused_rounds(3, Duration::from_millis(1_100));
    site.set_passwords(RIGHT);
    wait::until_true("all logins", PATIENCE, || site.round(0).iter().all(|code| *code == 0));
}

#[test]
fn after_a_proxy_restart_users_rejected_during_a_password_backend_outage_can_log_in() {
    let kill: fn(&mut Site) = |site| {
        wait::until_true("the saved failures", 8 * PATIENCE, || site.saved_repeated_failures() >= site.people.len());
        site.members[0].crash_and_restart();
    };
    thread::scope(|scope| {
        for (members, has_service_account, restart) in
            [(1, false, Site::restart as _), (1, true, kill), (2, false, Site::restart as _)]
        {
            scope.spawn(move || {
                let mut site = Site::start(1, members, 30, BRISK_TRIES, has_service_account);
                site.set_passwords(BACKEND_DOWN);
                site.refused_rounds(2, Duration::from_millis(1_100));
                site.set_passwords(RIGHT);
                restart(&mut site);
                wait::until_true("all logins", PATIENCE, || site.round(0).iter().all(|code| *code == 0));
            });
        }
    });
}

#[test]
fn after_a_mass_password_reset_each_phone_causes_at_most_three_failures_despite_proxy_restarts() {
    thread::scope(|scope| {
        for (members, restarts) in [(1, 4), (3, 2)] {
            scope.spawn(move || {
                let mut site = Site::start(1, members, 6, BRISK_TRIES, false);
                site.set_passwords("new");
                for _ in 0..restarts {
                    site.refused_rounds(3, Duration::from_millis(600));
                    site.restart();
                }
                site.refused_rounds(3, Duration::from_millis(600));
                assert_eq!(site.most_failures(), 3, "{members} members");
            });
        }
    });
}

#[test]
#[ignore = "takes ten minutes"]
fn at_full_length_no_phone_causes_more_than_three_failures_through_restarts_after_a_password_reset() {
    thread::scope(|scope| {
        for (members, restarts) in [(1, 4), (3, 2)] {
            for phones in [3, 6, 200] {
                scope.spawn(move || {
                    let mut site = Site::start(1, members, phones, "firstTTLSeconds: 10", false);
                    site.set_passwords("new");
                    // The first restart comes while most phones have not used the one extra attempt that the proxy
                    // grants if it suspects an outage.
                    site.refused_rounds(4, Duration::from_secs(5));
                    for _ in 0..restarts {
                        site.restart();
                        site.refused_rounds(116 / restarts, Duration::from_secs(5));
                    }
                    let most = site.most_failures();
                    println!("{phones} phones, {members} members, {restarts} restarts: at most {most} failures");
                    assert!(most <= 3);
                });
            }
        }
    });
}

#[test]
#[ignore = "takes ten minutes"]
fn at_full_length_no_phone_causes_more_than_three_failures_after_a_mass_password_reset() {
    thread::scope(|scope| {
        for (servers, members) in [(1, 1), (2, 1), (2, 3)] {
            for phones in [3, 6, 200] {
                scope.spawn(move || {
                    let site = Site::start(servers, members, phones, "firstTTLSeconds: 10", false);
                    site.set_passwords("new");
                    site.refused_rounds(120, Duration::from_secs(5));
                    let most = site.most_failures();
                    println!("{phones} phones, {servers} servers, {members} members: at most {most} failures");
                    assert!(most <= 3);
                });
            }
        }
    });
}

#[test]
#[ignore = "takes four minutes"]
fn at_full_length_twenty_people_are_back_within_a_minute_of_an_outage_of_the_password_backend() {
    thread::scope(|scope| {
        for (servers, members, has_service_account) in [(1, 1, false), (2, 1, false), (2, 3, false), (1, 3, true)] {
            scope.spawn(move || {
                let site = Site::start(servers, members, 20, "firstTTLSeconds: 10", has_service_account);
                site.set_passwords(BACKEND_DOWN);
                site.refused_rounds(18, Duration::from_secs(10));
                site.set_passwords(RIGHT);
                let watch = Stopwatch::start();
                while site.round(0).iter().any(|code| *code != 0) {
                    assert!(watch.elapsed() < Duration::from_secs(60), "{servers} servers, {members} members");
                    sleep(Duration::from_secs(10));
                }
                println!(
                    "{servers} servers, {members} members, reader {has_service_account}: back after {:.0?}",
                    watch.elapsed()
                );
            });
        }
    });
}
