//! Runs a scenario, queries the directory after each step, and checks the result against the guarantees.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use bindproxy_tests::coverage::Coverage;
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::spray;
use bindproxy_tests::wait::{self, PATIENCE};
use parking_lot::Mutex;

use crate::directory::{Counter, Directory};
use crate::fixture::{FIRST_PASSWORD, Fixture, NO_ANSWER, Place, SETTLED, Way};
use crate::oracle::history::{Event, History, Login, SLOW};
use crate::oracle::{self, Batch, Said};
use crate::setup::{CHECK_SECONDS, Rights};
use crate::story::{Attack, LuckyBurst, Manner, ServiceAccountOutage, Step, Story};

/// A person's pause between two attempts.
pub(crate) const PAUSE: Duration = Duration::from_millis(1_300);
const SPRAYED: &str = "sprayed-guess";

/// The addresses of an attacker who uses a different one for each password. Each address sends too few guesses to be
/// blocked individually.
const MANY_SOURCES: Range<usize> = 50..190;

/// Statistics of the scenarios in which all guarantees held.
#[derive(Clone, Debug, Default)]
pub(crate) struct Played {
    /// How many logins were really checked, since most of the checks make an exception for a slow login.
    pub(crate) coverage: Coverage,
    pub(crate) logins: usize,
    /// The number of guesses that attackers are known to have tested.
    pub(crate) checked: usize,
    /// The number of rejections of the correct password that are justified only by the guess limit.
    pub(crate) blocked: usize,
}

/// Runs a scenario. The error names the violated guarantee, and lists what happened before.
pub(crate) fn play(directory: &'static dyn Directory, user: &str, story: &Story) -> Result<Played, String> {
    let passwords = vec!["initial".to_owned(), FIRST_PASSWORD.to_owned()];
    let fixture = Fixture::set(directory, user, story.setup.clone());
    fixture.let_members_measure_the_clock();
    let mut play = Play {
        history: History::new(directory.kind(), story.default, fixture.setup.clone(), passwords),
        fixture,
        staying: Vec::new(),
        logins: 0,
        checked: 0,
        lines: Vec::new(),
    };
    for &step in &story.steps {
        play.lines.push(format!("{:6.2} {step:?}", play.fixture.tap.now()));
        let Err(broken) = play.step(step) else { continue };
        let logs = play.fixture.proxies.members.iter().map(|member| member.log()).collect::<String>();
        let warnings = logs.lines().filter(|line| line.contains("WARN") || line.contains("ERROR")).take(8);
        play.lines.extend(warnings.map(|line| line.chars().take(400).collect()));
        return Err(format!(
            "{broken}\n{:?}\nthe default is {:?}\n{}",
            story.setup,
            story.default,
            play.lines.join("\n")
        ));
    }
    let slow = play.history.logins.iter().filter(|login| login.had_service_account && login.was_slow()).count();
    let unread = play.history.logins.iter().filter(|login| !login.had_service_account).count();
    let mut coverage = Coverage::default();
    coverage.add_judged(play.history.logins.len() - slow - unread);
    coverage.add_excused("no reader account", unread);
    coverage.add_excused("slow", slow);
    coverage.add_excused("bursts after a late first read", play.history.late_first_reads);
    Ok(Played { coverage, logins: play.logins, checked: play.checked, blocked: play.history.blocked })
}

struct Play {
    fixture: Fixture<'static>,
    history: History,
    /// Clients that stay connected. If the servers are behind one address, each such client makes the proxy open its
    /// next connection to another server.
    staying: Vec<Connection>,
    logins: usize,
    checked: usize,
    lines: Vec<String>,
}

impl Play {
    fn step(&mut self, step: Step) -> Result<(), String> {
        match step {
            Step::Login(way) => {
                let connection = self.user(way)?;
                self.staying.extend(connection.filter(|_| self.fixture.setup.has_one_address));
            }
            Step::Rotation { way, clients } => self.rotation(way, clients)?,
            Step::Rename(way) => {
                let span = self.fixture.login_while_renamed(way, self.history.right_password());
                self.history.note(Event::Rename, span);
                self.flush_unless(span.ended - span.began <= SLOW, way);
                // The failure of a name without an account is cached for `checkSeconds`.
                thread::sleep(PAUSE);
            }
            Step::Leavers(way) => {
                if !self.fixture.let_others_leave(way) {
                    self.history.may_be_suspect = true;
                }
            }
            Step::TypingError(way) => drop(self.send(&[(way, format!("typing-error-{}", self.logins))])?),
            Step::TooEarly(way) => drop(self.send(&[(way, self.next_password())])?),
            Step::StaleDevice { way, age, times, at_once } => {
                let former = self.history.passwords.iter().rev().nth(age);
                let password = former.cloned().unwrap_or_else(|| format!("never-right-{age}"));
                self.send_all((0..times).map(|time| (way.after(time), password.clone())).collect(), at_once)?;
            }
            Step::Guesses { way, count, sources, at_once } => {
                let guess = |number: usize| {
                    let source = way.source + 10 * (number as u8 % sources);
                    (Way { source, ..way.after(number) }, format!("guess-{}", self.logins + number))
                };
                self.send_all((0..count).map(guess).collect(), at_once)?;
            }
            Step::Burst { way, count } => {
                let guesses = (0..count).map(|number| (way, format!("guess-{}", self.logins + number)));
                self.send_all(guesses.collect(), true)?;
            }
            Step::LuckyBurst(burst) => self.lucky_burst(burst)?,
            Step::Attack(attack) => self.attack(attack)?,
            Step::ServiceAccountOutage(outage) => self.service_account_outage(outage)?,
            Step::Spray(way) => {
                self.fixture.spray(way, SPRAYED);
                self.send(&[(way, SPRAYED.to_owned())])?;
                if self.history.has_slipped_through(SPRAYED) {
                    return Err("a sprayed password reaches the directory".to_owned());
                }
            }
            Step::SprayHits(way) => self.spray_hits(way)?,
            Step::Change(place, way) => self.change(place, way)?,
            Step::Reset(place) => {
                let new = self.next_password();
                self.set_password(place, |fixture| fixture.reset(place, &new));
            }
            Step::LockElsewhere => self.lock_elsewhere(),
            Step::Unlock => self.event(Event::Unlock, |fixture| fixture.unlock()),
            Step::Flush(way) => {
                self.event(Event::Flush, |fixture| fixture.proxies.flush(way.member, fixture.name(way)))
            }
            Step::Restart { member } => self.event(Event::Restart, |fixture| {
                fixture.proxies.restart(member);
                fixture.let_members_measure_the_clock();
            }),
            Step::Wait { milliseconds } => thread::sleep(Duration::from_millis(milliseconds)),
        }
        // These steps send no login, but the directory's state is still read and checked.
        if matches!(step, Step::Change(..) | Step::Reset(_) | Step::LockElsewhere | Step::Unlock) {
            self.send(&[])?;
        }
        Ok(())
    }

    /// Returns the user's connection if the login succeeded.
    fn user(&mut self, way: Way) -> Result<Option<Connection>, String> {
        for pause in [Duration::ZERO, PAUSE] {
            thread::sleep(pause);
            let (code, connection) = self.send(&[(way, self.history.right_password().to_owned())])?.remove(0);
            if code == 0 {
                return Ok(Some(connection));
            }
        }
        Ok(None)
    }

    fn service_account_outage(
        &mut self,
        ServiceAccountOutage { way, has_restart, has_typing_error }: ServiceAccountOutage,
    ) -> Result<(), String> {
        // Wait until the last password change is no longer recent. Without an account read, the proxy cannot tell a
        // login just after a change from one just before it.
        let settled = self.history.changed() + SETTLED.as_secs_f64();
        thread::sleep(Duration::from_secs_f64((settled - self.fixture.tap.now()).max(0.0)));
        self.fixture.tap.take_service_account_away();
        if has_restart {
            self.event(Event::Restart, |fixture| fixture.proxies.restart(way.member));
        }
        // The user's login has cleared the directory's failure count, so not even a proxy that knows no lockout policy
        // may lock the account.
        if self.user(way)?.is_some() && has_typing_error {
            self.step(Step::TypingError(way))?;
        }
        self.fixture.give_service_account_back();
        thread::sleep(Duration::from_secs(CHECK_SECONDS));
        Ok(())
    }

    fn attack(&mut self, Attack { way, has_many_sources, manner }: Attack) -> Result<(), String> {
        // For an account that has never logged in, the proxy is right to reject a sprayed password without forwarding
        // it.
        if self.user(Way { source: 0, ..way })?.is_none() && manner.is_sprayed() {
            return Ok(());
        }
        if manner == Manner::SprayedWhileLocked {
            self.step(Step::LockElsewhere)?;
        }
        let way_of = |number: usize| {
            let another = MANY_SOURCES.start + number % MANY_SOURCES.len();
            // Each member detects sprayed passwords independently, and knows only the names that it has seen.
            let way = if manner.is_sprayed() { way } else { way.after(number) };
            Way { source: if has_many_sources { another as u8 } else { way.source }, ..way }
        };
        let count = self.more_than_limit();
        let guesses: Vec<_> =
            (0..count).map(|number| (way_of(number), format!("guess-{}", self.logins + number))).collect();
        let first = self.history.logins.len();
        for batch in guesses.chunks(if manner == Manner::AtOnce { count } else { 1 }) {
            if manner.is_sprayed() {
                self.fixture.spray(way, &batch[0].1);
            }
            self.send(batch)?;
        }
        let run = self.history.logins[first..].to_vec();
        let right = self.history.right_password().to_owned();
        if manner.is_sprayed() {
            self.fixture.spray(way, &right);
        }
        // A member that has not yet learned of the last guesses would let the right password pass.
        thread::sleep(Duration::from_secs_f64(self.history.hearing()));
        let sent = self.fixture.tap.now();
        self.send(&[(way_of(count), right.clone())])?;
        self.checked += oracle::guessing::judge_run(&self.history, &run, self.history.has_passed(&right, sent))?;
        Ok(())
    }

    fn lucky_burst(&mut self, LuckyBurst { way, place }: LuckyBurst) -> Result<(), String> {
        let count = self.more_than_limit();
        let place = place.unwrap_or(count);
        let mut passwords: Vec<_> = (0..count + 4).map(|number| format!("guess-{}", self.logins + number)).collect();
        passwords.insert(place, self.history.right_password().to_owned());
        self.fixture.tap.slow_reads_down();
        let logins = self.fixture.login_in_order(way, passwords);
        let forwarded = self.fixture.tap.take();
        let reading = self.fixture.tap.timed(|| self.fixture.counter());
        self.lines.push(format!("{:6.2}   behind {place} guesses: {:?}", reading.1.ended, logins[place]));
        self.lines.extend(forwarded.iter().map(|asked| format!("{:6.2}     {asked:?}", asked.span.began)));
        self.logins += logins.len();
        let batch = Batch { logins, forwarded, reading, said: self.said(false, reading.0) };
        let said = Said { too_many_guesses: self.fixture.proxies.unprotected("too_many_guesses") > 0.0, ..batch.said };
        self.checked += oracle::judge_lucky_burst(&mut self.history, Batch { said, ..batch }, place)?;
        Ok(())
    }

    /// Returns a number of guesses that exceeds the guess limit, even if the user's login and the end of an observation
    /// window raise that limit.
    fn more_than_limit(&self) -> usize {
        let setup = &self.fixture.setup;
        let extra_guesses = setup.reserve.and(setup.guess_limit()).unwrap_or_default();
        let of_run = setup.policy.threshold + setup.reserve.unwrap_or_default();
        (3 * of_run + extra_guesses) as usize + 2 * setup.members + 8
    }

    /// Flushes the account unless it was read in time. Without that read, a failure stays cached for its TTL, as it
    /// does without account state tracking.
    fn flush_unless(&mut self, was_read: bool, way: Way) {
        if !was_read {
            self.event(Event::Flush, |fixture| fixture.proxies.flush(way.member, fixture.dn()));
        }
    }

    fn rotation(&mut self, way: Way, clients: usize) -> Result<(), String> {
        let Some(_) = self.user(way)? else { return Ok(()) };
        let (old, new, fixture) = (self.history.right_password().to_owned(), self.next_password(), &self.fixture);
        let (logins, is_over) = (Mutex::new(Vec::new()), AtomicBool::new(false));
        let more = |count| {
            let before = logins.lock().len();
            wait::until_true("more logins", PATIENCE * 9, || logins.lock().len() >= before + count);
        };
        let client = |number| {
            let way = Way { member: way.member + number, ..way };
            while !is_over.load(Ordering::Relaxed) {
                let (code, span) = fixture.tap.timed(|| fixture.login(way, &old));
                logins.lock().push(Login {
                    password: old.clone(),
                    source: way.source,
                    code,
                    span,
                    had_service_account: true,
                });
            }
        };
        let changed = thread::scope(|scope| {
            (0..clients).for_each(|number| drop(scope.spawn(move || client(number))));
            let story =
                || (more(clients), fixture.tap.timed(|| fixture.reset(Place::Elsewhere, &new)), more(2 * clients)).1;
            let changed = scope.spawn(story).join();
            is_over.store(true, Ordering::Relaxed);
            changed.expect("the administrator's thread")
        });
        assert_eq!(changed.0, 0);
        self.history.passwords.push(new);
        self.history.note(Event::Change(Place::Elsewhere), changed.1);
        let (forwarded, reading) = (fixture.tap.take(), fixture.tap.timed(|| fixture.counter()));
        let failures = forwarded.iter().filter(|asked| asked.code != 0).count();
        self.lines.push(format!("{:6.2}     {failures} logins have failed, {:?}", reading.1.ended, reading.0));
        self.logins += logins.lock().len();
        let batch = Batch { logins: logins.into_inner(), forwarded, reading, said: self.said(false, reading.0) };
        oracle::judge_rotation(&mut self.history, batch)
    }

    /// Returns what the proxies report about their protection. They are queried only if the account has been locked.
    fn said(&self, said_safe_before: bool, counter: Counter) -> Said {
        let proxies = &self.fixture.proxies;
        Said {
            safe: said_safe_before || counter.has_locked && proxies.say_safe(),
            last_attempt: counter.has_locked && proxies.unprotected("last_attempt") > 0.0,
            too_little_room: counter.has_locked && proxies.name_too_little_room(),
            too_many_guesses: counter.has_locked && proxies.unprotected("too_many_guesses") > 0.0,
            too_many_logins: counter.has_locked && proxies.too_many_logins() > 0.0 && !proxies.say_safe(),
        }
    }

    fn spray_hits(&mut self, way: Way) -> Result<(), String> {
        let Some(_) = self.user(way)? else { return Ok(()) };
        let password = self.history.right_password().to_owned();
        self.fixture.spray(way, &password);
        let (code, _) = self.send(&[(way, password)])?.remove(0);
        let hits = spray::hits(&spray::report(self.fixture.proxies.member(way.member)));
        if code == 0 && hits == [self.fixture.name(way).to_owned()].into() {
            return Ok(());
        }
        Err(format!("the password of the last login is sprayed and answered {code}; the hits are {hits:?}"))
    }

    fn next_password(&self) -> String {
        format!("right-{}", self.history.passwords.len() - 1)
    }

    fn change(&mut self, place: Place, way: Way) -> Result<(), String> {
        let (old, new) = (self.history.right_password().to_owned(), self.next_password());
        let connection = match place {
            Place::Proxy => self.user(way)?,
            Place::Elsewhere => {
                let mut connection = self.fixture.directory.servers()[0].connect();
                (connection.bind(self.fixture.dn(), &old) == 0).then_some(connection)
            }
        };
        if let Some(mut connection) = connection {
            let change = self.fixture.directory.new_password(self.fixture.dn(), Some(&old), &new);
            self.set_password(place, |_| connection.ask(&change).code());
        }
        Ok(())
    }

    fn set_password(&mut self, place: Place, set: impl FnOnce(&Fixture<'_>) -> u32) {
        const BUSY: u32 = 51;
        let (code, span) = self.fixture.tap.timed(|| set(&self.fixture));
        assert!(matches!(code, 0 | BUSY | NO_ANSWER), "the new password is answered {code}");
        if code == 0 {
            self.history.passwords.push(self.next_password());
            self.history.note(Event::Change(place), span);
        }
    }

    fn lock_elsewhere(&mut self) {
        let mut connection = self.fixture.directory.servers()[0].connect();
        // On a slow machine, the failures may expire before they reach the threshold, so record a lockout in any case.
        let ((), span) = self.fixture.tap.timed(|| {
            for _ in 0..self.fixture.setup.policy.threshold {
                connection.bind(self.fixture.dn(), "elsewhere");
            }
        });
        self.history.locks_elsewhere.push(span);
        wait::until_true("a failure to show", PATIENCE, || self.fixture.counter().failures > 0);
        self.history.note_lock(self.fixture.tap.now());
    }

    fn event(&mut self, event: Event, work: impl FnOnce(&mut Fixture<'_>)) {
        let ((), span) = self.fixture.tap.clone().timed(|| work(&mut self.fixture));
        self.history.note(event, span);
    }

    fn send_all(&mut self, logins: Vec<(Way, String)>, at_once: bool) -> Result<(), String> {
        logins.chunks(if at_once { logins.len() } else { 1 }).try_for_each(|batch| self.send(batch).map(drop))
    }

    /// Sends these logins at once, and returns the code and the connection of each.
    fn send(&mut self, logins: &[(Way, String)]) -> Result<Vec<(u32, Connection)>, String> {
        let fixture = &self.fixture;
        let may_lock = fixture.setup.rights != Rights::Full || fixture.setup.reserve.is_none();
        // The proxies cannot report on an account before they have seen it.
        let is_met = self.history.was_met();
        let said_safe = may_lock && is_met && self.history.is_close_to_lock(logins.len()) && fixture.proxies.say_safe();
        let login = |(way, password): &(Way, String)| {
            let mut connection = fixture.connect(*way);
            let (code, span) =
                fixture.tap.timed(|| connection.try_bind(fixture.name(*way), password).unwrap_or(NO_ANSWER));
            (
                Login {
                    password: password.clone(),
                    source: way.source,
                    code,
                    span,
                    had_service_account: fixture.tap.has_service_account(),
                },
                connection,
            )
        };
        let (answered, connections): (Vec<_>, Vec<_>) = thread::scope(|scope| {
            let clients: Vec<_> = logins.iter().map(|one| scope.spawn(|| login(one))).collect();
            clients.into_iter().map(|client| client.join().expect("a client's thread")).unzip()
        });
        let (forwarded, reading) = (fixture.tap.take(), fixture.tap.timed(|| fixture.counter()));
        for ((way, _), Login { password, source, code, span, .. }) in logins.iter().zip(&answered) {
            let (name, member) = (fixture.name(*way), way.member % fixture.setup.members);
            let reached = forwarded.iter().any(|asked| asked.name == name && asked.password == *password);
            self.lines.push(format!(
                "{:6.2}   {password} as {name:?} from {source} at member {member}: {code} from the {} at {:.2}",
                span.began,
                if reached { "directory" } else { "proxy" },
                span.ended
            ));
        }
        self.lines.push(format!("{:6.2}     {:?}", reading.1.ended, reading.0));
        self.logins += logins.len();
        let said = self.said(said_safe, reading.0);
        let results = answered.iter().map(|login| login.code).zip(connections).collect();
        oracle::judge(&mut self.history, Batch { logins: answered, forwarded, reading, said })?;
        Ok(results)
    }
}
