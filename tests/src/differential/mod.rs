//! Differential testing: sends the same odd but legal LDAP to a directory, and to a proxy in front of it. The requests
//! are drawn from a seed, and come from a pool of one account and from several other clients at once. Answers,
//! identities and disconnections must be the same, so the directory itself is the oracle. In the end, it must hold no
//! state for clients that have left.
//!
//! Direct and proxied clients have separate accounts, so that a password change by one kind does not affect the other.

pub mod allowed;
pub mod client;
pub mod difference;
pub mod directory;
pub mod fixture;
pub mod leftovers;
pub mod outcome;
pub mod script;
pub mod searches;
pub mod step;
pub mod wire;
pub mod work;

use std::time::Duration;

pub use self::directory::Server;
use self::fixture::{Failure, Fixture, Tally};
use self::script::{Script, Sharing};
use crate::wait::Stopwatch;

/// The time that is spent on shrinking a script that fails.
const SHORTENING: Duration = Duration::from_secs(120);

/// The options of `make differential`.
#[derive(Debug, Default, PartialEq, Eq)]
struct Wishes {
    seed: Option<u64>,
    steps: Option<u64>,
    minutes: Option<u64>,
    sharing: Option<Sharing>,
}

impl Wishes {
    fn from_environment() -> Self {
        let text = |name| std::env::var(format!("BINDPROXY_DIFFERENTIAL_{name}")).ok().filter(|text| !text.is_empty());
        let number = |name| text(name).map(|text| text.parse().unwrap_or_else(|_| panic!("{name} is no number")));
        let sharing = text("SHARING").map(|text| {
            let known = Sharing::ALL.into_iter().find(|sharing| sharing.name() == text);
            known.unwrap_or_else(|| panic!("SHARING is none of {:?}", Sharing::ALL.map(Sharing::name)))
        });
        Self { seed: number("SEED"), steps: number("STEPS"), minutes: number("MINUTES"), sharing }
    }
}

/// Whether this is a run of `make differential`, which is long enough to be worth a directory of its own.
pub fn is_asked_for() -> bool {
    Wishes::from_environment() != Wishes::default()
}

/// Compares the answers with and without the proxy. It runs for the requested minutes or steps, or runs the requested
/// seed, or else the default scripts.
///
/// Panics with the shortest script found for which the proxy and the directory behave differently.
pub fn compare(server: Server<'_>) {
    let wishes = Wishes::from_environment();
    let kind = server.directory().kind();
    let mut fixture = Fixture::set(server);
    let watch = Stopwatch::start();
    let (mut tally, mut steps) = (Tally::default(), 0);
    for (scripts, seed) in (1..).zip(wishes.seed.unwrap_or(1)..) {
        // The test runner shows the seed if the test fails. If a script crashes the server, the seed is the only clue.
        println!("seed {seed}");
        let script = Script::draw(kind, seed, wishes.sharing);
        if let Err(failure) = fixture.play(&script, &mut tally) {
            println!("{}", failure.difference);
            let (shortest, Failure { difference, .. }) = shorten(&mut fixture, &script, failure);
            panic!(
                "{kind:?} and the proxy in front of it differ in {difference}\nafter these steps {shortest}\
                 replay: make differential DIRECTORY={} SEED={seed} SHARING={}",
                kind.suite(),
                script.sharing.name()
            );
        }
        steps += script.steps() as u64;
        let is_enough = match wishes {
            Wishes { minutes: Some(minutes), .. } => watch.has_reached(Duration::from_secs(minutes * 60)),
            Wishes { steps: Some(wanted), .. } => steps >= wanted,
            Wishes { seed: Some(_), .. } => true,
            Wishes { .. } => scripts == kind.usual_scripts(),
        };
        if is_enough {
            break;
        }
    }
    watch.report(&format!("{steps} steps compared, {tally:#?}"));
    if !is_asked_for() {
        assert!(tally.cached_searches > 0.0, "the search cache was not compared");
        assert!(tally.leftovers_gone > 0 || !fixture.has_log(), "no search was found in the directory's log");
    }
}

/// Shrinks a failing script: removes the steps that are not needed to show a difference.
fn shorten(fixture: &mut Fixture<'_>, script: &Script, mut failure: Failure) -> (Script, Failure) {
    let mut shortest = script.clone();
    shortest.rounds.truncate(failure.round + 1);
    let watch = Stopwatch::start();
    let mut size = shortest.steps();
    while size > 1 {
        size = size.div_ceil(2);
        let mut start = 0;
        while start < shortest.steps() && watch.elapsed() < SHORTENING {
            let mut shorter = shortest.without(&(start..start + size));
            match fixture.play(&shorter, &mut Tally::default()) {
                Ok(()) => start += size,
                Err(still) => {
                    shorter.rounds.truncate(still.round + 1);
                    (shortest, failure) = (shorter, still);
                }
            }
        }
    }
    (shortest, failure)
}
