//! Plays a story, asks the directory after each step, and lets the oracle judge.

use std::thread;
use std::time::Duration;

use bindproxy_tests::ldap::Connection;
use bindproxy_tests::spray;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::directory::Directory;
use crate::fixture::{FIRST_PASSWORD, Fixture, Place, Way};
use crate::oracle::history::{Event, History, Login};
use crate::oracle::{self, Batch};
use crate::setup::Rights;
use crate::story::{Step, Story};

/// A person's, between two tries.
pub(crate) const PAUSE: Duration = Duration::from_millis(1_300);
const SPRAYED: &str = "sprayed-guess";

/// Returns the number of logins, or the promise that was broken and what happened before.
pub(crate) fn play(directory: &'static dyn Directory, user: &str, story: &Story) -> Result<usize, String> {
    let passwords = vec!["initial".to_owned(), FIRST_PASSWORD.to_owned()];
    let mut play = Play {
        fixture: Fixture::set(directory, user, story.setup.clone()),
        history: History::new(directory.kind(), story.default, story.setup.clone(), passwords),
        logins: 0,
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
    Ok(play.logins)
}

struct Play {
    fixture: Fixture<'static>,
    history: History,
    logins: usize,
    lines: Vec<String>,
}

impl Play {
    fn step(&mut self, step: Step) -> Result<(), String> {
        match step {
            Step::Login(way) => drop(self.owner(way)?),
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
            Step::Restart { member } => self.event(Event::Restart, |fixture| fixture.proxies.restart(member)),
            Step::Wait { milliseconds } => thread::sleep(Duration::from_millis(milliseconds)),
        }
        // No login, but the directory is asked.
        if matches!(step, Step::Change(..) | Step::Reset(_) | Step::LockElsewhere | Step::Unlock) {
            self.send(&[])?;
        }
        Ok(())
    }

    /// Returns her connection if she was let in.
    fn owner(&mut self, way: Way) -> Result<Option<Connection>, String> {
        for pause in [Duration::ZERO, PAUSE] {
            thread::sleep(pause);
            let (code, connection) = self.send(&[(way, self.history.right_password().to_owned())])?.remove(0);
            if code == 0 {
                return Ok(Some(connection));
            }
        }
        Ok(None)
    }

    fn spray_hits(&mut self, way: Way) -> Result<(), String> {
        let Some(_) = self.owner(way)? else { return Ok(()) };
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
            Place::Proxy => self.owner(way)?,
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
        assert!(matches!(code, 0 | BUSY), "the new password is answered {code}");
        if code == 0 {
            self.history.passwords.push(self.next_password());
            self.history.note(Event::Change(place), span);
        }
    }

    fn lock_elsewhere(&mut self) {
        let mut connection = self.fixture.directory.servers()[0].connect();
        // On a slow machine the failures may age before there are enough, so it counts as a lock in any case.
        for _ in 0..self.fixture.setup.policy.threshold {
            connection.bind(self.fixture.dn(), "elsewhere");
        }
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
        // The proxies cannot speak of an account before they have met it.
        let is_met = self.history.was_met();
        let said_safe = may_lock && is_met && self.history.is_close_to_lock(logins.len()) && fixture.proxies.say_safe();
        let login = |(way, password): &(Way, String)| {
            let mut connection = fixture.connect(*way);
            let (code, span) = fixture.tap.timed(|| connection.bind(fixture.name(*way), password));
            (Login { password: password.clone(), source: way.source, code, span }, connection)
        };
        let (answered, connections): (Vec<_>, Vec<_>) = thread::scope(|scope| {
            let clients: Vec<_> = logins.iter().map(|one| scope.spawn(|| login(one))).collect();
            clients.into_iter().map(|client| client.join().expect("a client's thread")).unzip()
        });
        let (forwarded, reading) = (fixture.tap.take(), fixture.tap.timed(|| fixture.counter()));
        for ((way, _), Login { password, source, code, span }) in logins.iter().zip(&answered) {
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
        let said_safe = said_safe || reading.0.has_locked && fixture.proxies.say_safe();
        let results = answered.iter().map(|login| login.code).zip(connections).collect();
        oracle::judge(&mut self.history, Batch { logins: answered, forwarded, reading, said_safe })?;
        Ok(results)
    }
}
