//! Scenarios in which the help desk runs `explain` and `report`, with and without shadow mode. The answers are compared
//! with what has really happened, and with the result of the next bind.

mod applications;
mod blocks;
mod listing;
mod oracle;
mod story;

use std::thread;
use std::time::Duration;

use bindproxy_tests::coverage::Coverage;
use bindproxy_tests::reading::ask;
use serde_json::Value;

use self::listing::Listing;
use self::oracle::{Bind, Truth};
use self::story::{Probe, Step};
use crate::directory::Directory;
use crate::fixture::{FIRST_PASSWORD, Fixture, NO_ANSWER, Place, Way};
use crate::oracle::history::SLOW;
use crate::play::PAUSE;
use crate::setup::{SHORT_MAX_TTL_SECONDS, Setup};

/// After this time, gossip has arrived and no member relies on an account read from before the last step.
const HEARD: Duration = Duration::from_millis(1_500);
/// After this time, no password change counts as recent, and all short TTLs have expired.
const STEADY: Duration = Duration::from_millis(SHORT_MAX_TTL_SECONDS * 1_000 + 600);

/// Runs the scenario for a seed, and returns how many answers were checked. The error lists the false statements and
/// the scenario's steps.
pub(crate) fn play(directory: &'static dyn Directory, seed: u64) -> Result<Coverage, String> {
    let (setup, steps) = story::draw(seed, directory.rights());
    play_steps(directory, &format!("h{seed:x}"), &setup, &steps)
}

fn play_steps(
    directory: &'static dyn Directory,
    name: &str,
    setup: &Setup,
    steps: &[Step],
) -> Result<Coverage, String> {
    let fixture = Fixture::set(directory, name, setup.clone());
    let passwords = vec!["initial".to_owned(), FIRST_PASSWORD.to_owned()];
    let mut play = Play {
        fixture,
        passwords,
        truth: Truth::new(setup.clone()),
        lines: Vec::new(),
        coverage: Coverage::default(),
        falsehoods: Vec::new(),
    };
    for &step in steps {
        play.lines.push(format!("{:6.2} {step:?}", play.fixture.tap.now()));
        play.step(step);
    }
    if play.falsehoods.is_empty() {
        return Ok(play.coverage);
    }
    Err(format!("{}\n{setup:?}\n{}", play.falsehoods.join("\n"), play.lines.join("\n")))
}

struct Play {
    fixture: Fixture<'static>,
    /// All passwords of the account. The last one is the current one.
    passwords: Vec<String>,
    truth: Truth,
    lines: Vec<String>,
    coverage: Coverage,
    falsehoods: Vec<String>,
}

impl Play {
    fn step(&mut self, step: Step) {
        match step {
            Step::Login { way, tries } => drop(self.log_in(way, tries)),
            Step::TypingError(way) => drop(self.send(way, &self.new_password(), 1)),
            Step::TooEarly(way) => drop(self.send(way, &self.next_password(), 1)),
            Step::Phone { way, times, at_once } => {
                let former = self.passwords[self.passwords.len() - 2].clone();
                let (rounds, together) = if at_once { (1, times) } else { (times, 1) };
                (0..rounds).for_each(|_| drop(self.send(way, &former, together)));
            }
            Step::Guesses { way, count } => (0..count).for_each(|_| drop(self.send(way, &self.new_password(), 1))),
            Step::FailElsewhere(times) => self.fail_directly(0, times),
            Step::FailAtStandby(times) => self.fail_directly(1, times),
            Step::Bypass => self.fixture.proxies.bypass(),
            Step::Reset(place) => {
                if self.fixture.reset(place, &self.next_password()) == 0 {
                    self.passwords.push(self.next_password());
                }
                if place == Place::Proxy {
                    self.truth.forget();
                }
            }
            Step::Unlock => self.fixture.unlock(),
            Step::Flush(way) => {
                self.fixture.proxies.flush(way.member, self.fixture.dn());
                self.truth.forget();
                self.ask(way, Probe::Right, Duration::ZERO);
            }
            Step::Restart { member } => {
                self.fixture.proxies.restart(member);
                self.truth.forget();
                self.truth.has_restarted = true;
                self.ask(self.truth.last_way(member), Probe::Right, HEARD);
            }
            Step::Ask { way, probe, is_late } => self.ask(way, probe, if is_late { STEADY } else { HEARD }),
        }
    }

    fn fail_directly(&mut self, server: usize, times: u32) {
        let mut direct = self.fixture.directory.servers()[server].connect();
        (0..times).for_each(|_| assert_ne!(direct.bind(self.fixture.dn(), "elsewhere"), 0));
        self.truth.has_failed_elsewhere = true;
    }

    fn ask(&mut self, way: Way, probe: Probe, after: Duration) {
        thread::sleep(after);
        let member = self.fixture.proxies.member(way.member);
        let (status, explained) = ask(member, self.fixture.dn());
        let report: Value = serde_json::from_str(&member.get("/api/v1/report").unwrap().1).unwrap();
        let locked: Value = serde_json::from_str(&member.get("/api/v1/locked").unwrap().1).unwrap();
        let listing = Listing::of(&locked, self.fixture.dn());
        let counter = self.fixture.counter();
        self.lines.push(format!("         {counter:?} {listing:?}\n         {explained}\n         {report}"));
        // If a member or a server was too slow, the answer of `explain` or `report` names it, and makes fewer claims.
        let has_error = |server: &Value| server["error"].is_string();
        let is_whole = explained["missing"][0].is_null() && report["devices"]["missing"][0].is_null();
        if status != 200 || !is_whole || explained["directories"].as_array().unwrap().iter().any(has_error) {
            return self.coverage.add_excused("incomplete answer", 1);
        }
        let mut found = self.truth.judge_history(&explained, &report, counter);

        let failed = self.truth.last_remembered().filter(|_| probe == Probe::Failed);
        let (way, password) = match failed {
            Some(bind) => (Way { member: way.member, ..bind.way }, bind.password.clone()),
            None if probe == Probe::New => (way, self.new_password()),
            None => (way, self.passwords.last().unwrap().clone()),
        };
        let before = self.truth.clone();
        let blocked_before = self.blocked_binds(way);
        let bind = self.send(way, &password, 1);
        let was_blocked = self.blocked_binds(way) > blocked_before;
        let mut is_slow = bind.is_slow;
        let mut gets_in = bind.code == 0;
        if bind.was_right && !gets_in {
            thread::sleep(PAUSE);
            let again = self.send(way, &password, 1);
            is_slow |= again.is_slow;
            gets_in = again.code == 0;
        }
        // A slow bind may have been decided without the state of the account.
        if is_slow {
            self.coverage.add_excused("slow bind", 1);
        } else {
            self.coverage.add_judged(1);
            found.extend(before.judge_forecast(&explained, &bind, gets_in, after == STEADY));
            found.extend(before.judge_first_sentence(&explained, &bind, gets_in, was_blocked));
            found.extend(listing.judge(&bind, gets_in, was_blocked));
            found.extend(listing.judge_throttling(&explained, before.was_last_bind_throttled(), gets_in));
        }
        let at = self.fixture.tap.now();
        self.falsehoods.extend(found.into_iter().map(|what| format!("false at {at:.2}: {what}")));
    }

    fn blocked_binds(&self, way: Way) -> f64 {
        self.fixture.proxies.member(way.member).metric("bindproxy_binds_total", &[("decision", "source_stopped")])
    }

    fn log_in(&mut self, way: Way, tries: u32) -> bool {
        let password = self.passwords.last().unwrap().clone();
        (0..tries).any(|number| {
            thread::sleep(if number == 1 { PAUSE } else { Duration::ZERO });
            self.send(way, &password, 1).code == 0
        })
    }

    fn new_password(&self) -> String {
        format!("once-{}", self.truth.binds.len())
    }

    fn next_password(&self) -> String {
        format!("right-{}", self.passwords.len() - 1)
    }

    /// Sends the given number of identical binds at once, and returns the last.
    fn send(&mut self, way: Way, password: &str, together: usize) -> Bind {
        let fixture = &self.fixture;
        let was_locked = fixture.counter().has_locked;
        // The proxy answers the anonymous bind only once it has counted the previous bind.
        let login = || {
            let mut client = fixture.connect(way);
            let answer = fixture.tap.timed(|| client.try_bind(fixture.name(way), password).unwrap_or(NO_ANSWER));
            client.try_bind("", "");
            answer
        };
        let answers: Vec<_> = thread::scope(|scope| {
            let clients: Vec<_> = (0..together).map(|_| scope.spawn(login)).collect();
            clients.into_iter().map(|client| client.join().unwrap()).collect()
        });
        let forwarded = fixture.tap.take().iter().filter(|asked| asked.password == password).count();
        for (number, (code, span)) in answers.into_iter().enumerate() {
            let bind = Bind {
                way,
                password: password.to_owned(),
                was_right: self.passwords.last().unwrap() == password,
                was_locked,
                was_forwarded: number < forwarded,
                was_alone: together == 1,
                is_slow: span.ended - span.began > SLOW,
                code,
            };
            self.lines.push(format!("{:6.2}   {bind:?}", span.began));
            self.truth.binds.push(bind);
        }
        self.truth.binds.last().unwrap().clone()
    }
}
