//! The scenarios that must pass with each directory.

use std::thread;
use std::time::Duration;

use bindproxy_tests::wait::Stopwatch;

use crate::directory::{ALICES, Directory, MAX_FAILURES, PASSWORD, STAFF, TYPISTS};
use crate::logins::{Outcome, Route, Tally, assert_no_worse};

/// The environment variable that sets the minimum duration of the ordinary logins, in minutes.
const MINUTES_VARIABLE: &str = "BINDPROXY_DIRECTORIES_MINUTES";

const OLD_PASSWORD_TRIES: usize = 20;
const LOGINS: usize = 2_000;
const CLIENTS: usize = 4;
const LOGINS_PER_CLIENT_AND_ROUND: usize = 25;

/// Long enough for the proxy to probe an idle connection before it uses it, and for a health check.
const PAUSE: Duration = Duration::from_secs(6);

/// Generates a test function for each scenario.
macro_rules! tests_at {
    ($directory:expr) => {
        $crate::stories::tests_at!($directory;
            an_old_password_reaches_the_directory_once,
            logins_fail_no_more_often_than_directly,
            logins_work_after_a_typo_and_a_pause
        );
    };
    ($directory:expr; $($story:ident),+) => {$(
        #[test]
        #[ignore = "needs a server that `make directories` installs"]
        fn $story() {
            $crate::stories::$story($directory);
        }
    )+};
}
pub(crate) use tests_at;

pub fn an_old_password_reaches_the_directory_once(directory: &impl Directory) {
    let play = |route: &Route, alice: &str| {
        let name = directory.dn(alice);
        let mut phone = Tally::default();
        phone.extend((0..OLD_PASSWORD_TRIES).map(|_| route.login(&name, "old-password")));
        assert_eq!(phone.failed(), OLD_PASSWORD_TRIES);
        // Read the failure count first, because the user's login would clear it.
        let counted = directory.failures(alice);
        let login = route.login(&name, PASSWORD);
        print!("\n  {alice}: the directory counts {counted}, and her login is {login:?}. Her phone: {phone}");
        (counted, login)
    };
    let [direct, proxied] = Route::both(directory);
    let (counted_directly, direct_login) = play(&direct, ALICES[0]);
    let through_the_proxy = play(&proxied, ALICES[1]);
    println!();

    assert!(counted_directly >= MAX_FAILURES, "directly, every try counts until the lock");
    assert!(matches!(direct_login, Outcome::Refused(..)), "directly, Alice is locked out");
    assert_eq!(through_the_proxy, (1, Outcome::Success));
}

pub fn logins_fail_no_more_often_than_directly<D: Directory>(directory: &D) {
    let routes = Route::both(directory);
    let mut tallies = [Tally::default(), Tally::default()];
    let (watch, duration) = (Stopwatch::start(), duration());
    let mut pauses = (0..=PAUSE.as_secs()).cycle().map(Duration::from_secs);
    while tallies[0].total() < LOGINS || watch.elapsed() < duration {
        // A long run adds pauses, to resemble a working day on which connections are sometimes idle.
        if tallies[0].total() >= LOGINS {
            thread::sleep(pauses.next().unwrap());
        }
        // The direct path and the path through the proxy take turns in short rounds, so that both see the same machine
        // load and the same server state.
        for (route, tally) in routes.iter().zip(&mut tallies) {
            tally.extend(round(directory, route));
        }
    }
    assert_no_worse::<D>(&tallies);
}

pub fn logins_work_after_a_typo_and_a_pause<D: Directory>(directory: &D) {
    let routes = Route::both(directory);
    for (route, typist) in routes.iter().zip(TYPISTS) {
        let typo = route.login(&directory.dn(typist), "correct-hrose");
        assert!(matches!(typo, Outcome::Refused(49, _)), "{typist}: {typo:?}");
    }
    thread::sleep(PAUSE);

    let mut tallies = [Tally::default(), Tally::default()];
    for ((route, typist), tally) in routes.iter().zip(TYPISTS).zip(&mut tallies) {
        let people = [typist].into_iter().chain(STAFF).cycle().take(50);
        tally.extend(people.map(|user| route.login(&directory.dn(user), PASSWORD)));
    }
    assert_no_worse::<D>(&tallies);
}

/// Lets all clients log in at once, each with one account after the other.
fn round(directory: &impl Directory, route: &Route) -> Vec<Outcome> {
    thread::scope(|scope| {
        let clients: [_; CLIENTS] = std::array::from_fn(|client| {
            let people = STAFF.into_iter().cycle().skip(client).take(LOGINS_PER_CLIENT_AND_ROUND);
            scope.spawn(move || people.map(|user| route.login(&directory.dn(user), PASSWORD)).collect::<Vec<_>>())
        });
        clients.into_iter().flat_map(|client| client.join().expect("a client's thread")).collect()
    })
}

fn duration() -> Duration {
    let minutes = std::env::var(MINUTES_VARIABLE).ok().filter(|minutes| !minutes.is_empty());
    Duration::from_secs(60 * minutes.map_or(0, |minutes| minutes.parse().expect("MINUTES is a whole number")))
}
