//! The same odd but legal LDAP for a directory and for a proxy in front of it, drawn from a seed, by
//! several clients at once that share accounts. Answers, identity and closing must be the same: the
//! directory itself is the oracle.
//!
//! Each side has accounts of its own, so that a password changed on one does not change the other.

pub mod allowed;
pub mod client;
pub mod difference;
pub mod directory;
pub mod step;
pub mod wire;

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngSeed, TestRunner};

use self::allowed::{ALLOWED, Case};
use self::client::{Client, Outcome};
use self::difference::{Difference, differences};
use self::directory::Directory;
use self::step::{CLIENTS, Kind, Login, Request, Round, Script, Step, USERS};
use self::wire::Accounts;
use crate::proxy::Configuration;
use crate::wait::Stopwatch;

const ROUNDS: usize = 30;
/// Covers the suffixes of all directories.
const EVERY_SEARCH: &str = "rules: [{name: a, base: dc=org}, {name: b, base: dc=test}, {name: c, base: dc=example}]";
/// How long a script that fails is made shorter.
const SHORTENING: Duration = Duration::from_secs(120);

/// Compares until the number of steps is reached, or runs the one seed that is asked for.
///
/// Panics with the shortest script that was found to make a difference.
pub fn compare(directory: &dyn Directory) {
    let number = |variable| std::env::var(variable).ok().map(|text| text.parse::<u64>().expect("a number"));
    let first = number("BINDPROXY_DIFFERENTIAL_SEED");
    let wanted = number("BINDPROXY_DIFFERENTIAL_STEPS").unwrap_or(if first.is_some() {
        1
    } else {
        directory.kind().usual_steps()
    });
    let watch = Stopwatch::start();
    let (mut played, mut hits) = (0, 0.0);
    let mut seed = first.unwrap_or(1);
    while played < wanted {
        // Shown when the test fails, and all that is known when a server does not survive a script.
        println!("seed {seed}");
        let script = script(directory.kind(), seed);
        hits += play(directory, &script).unwrap_or_else(|failure| {
            println!("{}", failure.difference);
            report(directory, seed, &script, failure)
        });
        played += script.steps() as u64;
        seed += 1;
    }
    watch.report(&format!("{played} steps compared, {hits} searches answered from memory"));
    assert!(first.is_some() || hits > 0.0, "the search cache was not compared");
}

fn script(kind: Kind, seed: u64) -> Script {
    let config = Config { rng_seed: RngSeed::Fixed(seed), failure_persistence: None, ..Config::default() };
    let drawn = step::script(kind, ROUNDS).new_tree(&mut TestRunner::new(config));
    let script = drawn.expect("nothing is rejected").current();
    if seed.is_multiple_of(2) { script.with_cache() } else { script }
}

/// The first difference that is not allowed.
struct Failure {
    round: usize,
    difference: String,
}

/// Fails the test with the steps that are needed for the difference.
fn report(directory: &dyn Directory, seed: u64, script: &Script, mut failure: Failure) -> ! {
    let mut shortest = script.clone();
    shortest.rounds.truncate(failure.round + 1);
    let watch = Stopwatch::start();
    let mut size = shortest.steps();
    while size > 1 {
        size = size.div_ceil(2);
        let mut start = 0;
        while start < shortest.steps() && watch.elapsed() < SHORTENING {
            let mut shorter = shortest.without(&(start..start + size));
            match play(directory, &shorter) {
                Ok(_) => start += size,
                Err(still) => {
                    shorter.rounds.truncate(still.round + 1);
                    (shortest, failure) = (shorter, still);
                }
            }
        }
    }
    let kind = directory.kind();
    panic!(
        "{kind:?} and the proxy in front of it differ in {}\nafter these steps {shortest}\
         replay: make differential DIRECTORY={} SEED={seed}",
        failure.difference,
        kind.suite()
    );
}

/// Plays a script on both sides, with accounts and a proxy of its own, up to the first difference
/// that is not allowed. Returns the number of searches that were answered from memory.
fn play(directory: &dyn Directory, script: &Script) -> Result<f64, Failure> {
    static RUNS: AtomicU32 = AtomicU32::new(0);
    let run = RUNS.fetch_add(1, Ordering::Relaxed);
    let [direct, proxied] = ["d", "p"].map(|side| format!("{side}{run:06}"));
    let (server, upstream) = if script.secure {
        (directory.ldaps(), directory.upstream())
    } else {
        (directory.endpoint(), directory.endpoint())
    };
    // One worker: the clients share every connection to the directory.
    let sharing =
        if script.shares { "sharing: {connections: 1, afterMilliseconds: 0}" } else { "sharing: {mode: Off}" };
    let configuration =
        Configuration::in_front_of(&upstream).section("upstreamPolicy", sharing).argument("--workers=1");
    let proxy = if script.caches { configuration.section("searchCache", EVERY_SEARCH) } else { configuration }.start();
    let hits =
        || if script.caches { proxy.metric("bindproxy_search_cache_lookups_total", &[("result", "hit")]) } else { 0.0 };
    let front = if script.secure { proxy.ldaps() } else { proxy.endpoint() };
    let kind = directory.kind();
    let accounts: [Accounts; 2] =
        [&direct, &proxied].map(|stem| std::array::from_fn(|user| directory.account(&format!("{stem}-user{user}"))));
    let direct_client = |_| Client::new(kind, &accounts[0], &server, &directory.start_tls());
    let proxied_client = |_| Client::new(kind, &accounts[1], &front, &proxy.start_tls());
    let mut sides = [std::array::from_fn(direct_client), std::array::from_fn(proxied_client)];
    // With one more client of each identity, the others share from their first request on.
    let mut bystanders: [Client; USERS + 1] = std::array::from_fn(proxied_client);
    for (user, bystander) in bystanders.iter_mut().enumerate().filter(|_| script.shares) {
        let request = if user < USERS { Request::Bind(Login { user, password: 0 }) } else { Request::RootDse };
        bystander.play(&Step::Ask(vec![request]));
    }
    for (number, round) in script.rounds.iter().enumerate() {
        let [left, right] = play_round(&mut sides, round);
        for (client, (left, right)) in left.iter().zip(right).enumerate() {
            let step = &round[client];
            let right = right.replacing(&proxied, &direct);
            let found = differences(left, &right);
            let case = Case { kind, step, direct: left, proxied: &right };
            let allowed = |difference: &&Difference| ALLOWED.iter().any(|row| (row.explains)(case, difference));
            if let Some(difference) = found.iter().find(|difference| !allowed(difference)) {
                let difference = format!("round {number}, client {client}, {step:?}: {difference}");
                return Err(Failure { round: number, difference });
            }
            if !found.is_empty() && step.changes_password() {
                // The accounts of the two sides may have different passwords now.
                return Ok(hits());
            }
            if !found.is_empty() {
                sides.iter_mut().for_each(|side| side[client].start_over());
            }
        }
    }
    Ok(hits())
}

/// All clients of both sides at the same time.
fn play_round(sides: &mut [[Client; CLIENTS]; 2], round: &Round) -> [Vec<Outcome>; 2] {
    std::thread::scope(|scope| {
        let playing = sides.each_mut().map(|side| {
            let play = |(client, step): (_, _)| scope.spawn(move || Client::play(client, step));
            side.iter_mut().zip(round).map(play).collect::<Vec<_>>()
        });
        playing.map(|side| side.into_iter().map(|client| client.join().expect("a client")).collect())
    })
}
