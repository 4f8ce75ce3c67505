//! What has happened to an account, as seen by the clients, by the directory, and by the recorder between the proxies
//! and the directory.

use bindproxy_core::decision::LOGIN_DRAIN_TIME;

use crate::directory::Counter;
use crate::fixture::Place;
use crate::setup::{Kind, Policy, Rights, Setup};
use crate::tap::{Forwarded, Span};

/// Seconds after which a proxy must have seen a change at the directory. This is the sum of `checkSeconds` or
/// `firstTTLSeconds`, the two seconds in which a change counts as recent, and the fraction of a second that the
/// directory cuts from its timestamps.
pub(super) const SEEN: f64 = 3.5;
/// Seconds of slack after an observation window or a lockout ends. The proxy adds 1.5 s, and knows the directory's
/// clock only in whole seconds.
pub(super) const ROUNDING: f64 = 2.6;
/// A login that takes more seconds than this may have been decided without the account's state, for which a proxy waits
/// only half a second.
pub(crate) const SLOW: f64 = 0.45;
/// For this many seconds after a name has logged in, its binds do not wait for each other.
const A_MOMENT: f64 = 1.1;

/// A login at a proxy.
#[derive(Clone, Debug)]
pub(crate) struct Login {
    pub(crate) password: String,
    pub(crate) source: u8,
    pub(crate) code: u32,
    pub(crate) span: Span,
    /// False if the service account was disabled at the time.
    pub(crate) had_service_account: bool,
}

impl Login {
    pub(crate) fn may_lack_read(&self) -> bool {
        !self.had_service_account || self.was_slow()
    }

    pub(crate) fn was_slow(&self) -> bool {
        self.span.ended - self.span.began > SLOW
    }
}

/// A login that a proxy forwarded and the directory refused.
#[derive(Clone, Debug)]
pub(super) struct Failure {
    pub(super) name: String,
    pub(super) password: String,
    pub(super) span: Span,
    /// Whether the directory counts this failure. Active Directory does not count binds with the two previous
    /// passwords.
    pub(super) counts: bool,
    pub(super) was_locked: bool,
    pub(super) may_lack_read: bool,
    /// Whether this failure was in flight together with the one before it. The password that last worked is forwarded
    /// without taking the mutex that serializes an account's binds. Other binds wait for it, but not if it is slow, so
    /// after a password change several can fail at once.
    pub(super) has_raced: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    Change(Place),
    Unlock,
    Flush,
    Restart,
    Rename,
}

pub(crate) struct History {
    pub(super) kind: Kind,
    pub(super) default: Policy,
    pub(super) setup: Setup,
    /// All passwords that the account has had. The last is the present one.
    pub(crate) passwords: Vec<String>,
    pub(crate) logins: Vec<Login>,
    pub(super) successes: Vec<Forwarded>,
    pub(super) failures: Vec<Failure>,
    pub(super) events: Vec<(Event, Span)>,
    pub(super) readings: Vec<(Counter, Span)>,
    /// The latest time at which the current lockout can have begun. `None` once the directory's failure count has been
    /// cleared.
    pub(super) locked: Option<f64>,
    /// When the directory's failure count was found cleared after the last lockout.
    pub(super) cleared: Option<f64>,
    /// Whether the proxies may suspect an outage of the server: for three names, the password that last worked has
    /// failed while the account could not be read.
    pub(crate) may_be_suspect: bool,
    /// The lockouts that bypassed the proxies. Each consists of as many failures as the threshold.
    pub(crate) locks_elsewhere: Vec<Span>,
    /// The number of rejections of the correct password that are justified only by the guess limit.
    pub(crate) blocked: usize,
    /// The number of bursts of guesses that the proxies forwarded without protection, because their first read of the
    /// account was late.
    pub(crate) late_first_reads: usize,
}

impl History {
    pub(crate) fn new(kind: Kind, default: Policy, setup: Setup, passwords: Vec<String>) -> Self {
        let (logins, successes, failures, events, readings) = Default::default();
        Self {
            kind,
            default,
            setup,
            passwords,
            logins,
            successes,
            failures,
            events,
            readings,
            locked: None,
            cleared: None,
            may_be_suspect: false,
            locks_elsewhere: Vec::new(),
            blocked: 0,
            late_first_reads: 0,
        }
    }

    pub(crate) fn right_password(&self) -> &str {
        self.passwords.last().unwrap()
    }

    pub(crate) fn note(&mut self, event: Event, span: Span) {
        self.events.push((event, span));
    }

    pub(crate) fn note_lock(&mut self, at: f64) {
        self.locked = Some(at);
    }

    pub(crate) fn note_reading(&mut self, counter: Counter, span: Span) {
        if self.locked.is_some() && counter == (Counter { failures: 0, has_locked: false }) {
            (self.locked, self.cleared) = (None, Some(span.ended));
        }
        self.readings.push((counter, span));
    }

    /// Whether a login has reached the directory since the last start of a proxy.
    pub(crate) fn was_met(&self) -> bool {
        let started = self.last(|event| event == Event::Restart);
        let failures = self.failures.iter().map(|failure| failure.span);
        failures.chain(self.successes.iter().map(|success| success.span)).any(|span| span.began > started)
    }

    /// Whether this password has reached the directory since this time.
    pub(crate) fn has_passed(&self, password: &str, since: f64) -> bool {
        let failures = self.failures.iter().map(|failure| (&failure.password, failure.span));
        let successes = self.successes.iter().map(|success| (&success.password, success.span));
        failures.chain(successes).any(|(other, span)| other == password && span.began >= since)
    }

    /// Whether the password of this login was correct for the whole duration of the login.
    pub(super) fn was_right(&self, login: &Login) -> bool {
        let changes = self.events.iter().filter(|(event, _)| matches!(event, Event::Change(_)));
        let later = changes.clone().filter(|(_, span)| span.began > login.span.ended).count();
        let is_settled = changes.filter(|(_, span)| span.ended > login.span.began).count() == later;
        is_settled && self.passwords.iter().rev().nth(later) == Some(&login.password)
    }

    /// Whether the account was locked when the test last read its state before this time.
    pub(super) fn had_locked(&self, at: f64) -> bool {
        self.readings.iter().rfind(|(_, span)| span.ended <= at).is_some_and(|(counter, _)| counter.has_locked)
    }

    /// Whether a sprayed password has reached the directory and failed, although the account has never logged in, and
    /// there was no flush or password change that would allow an attempt.
    pub(crate) fn has_slipped_through(&self, password: &str) -> bool {
        let is_pardoned = self.events.iter().any(|(event, _)| matches!(event, Event::Flush | Event::Change(_)));
        // During a lockout, every password is forwarded, and the directory checks none.
        let was_checked = |failure: &Failure| failure.password == password && !failure.was_locked;
        !is_pardoned && self.successes.is_empty() && self.failures.iter().any(was_checked)
    }

    /// Whether the given number of further failures may lock the account.
    pub(crate) fn is_close_to_lock(&self, further: usize) -> bool {
        let failures = self.readings.last().map_or(0, |(counter, _)| counter.failures);
        failures + further as u32 >= self.setup.policy.threshold
    }

    /// Records a bind that reached the directory. `logins` are the client logins that may have caused it.
    pub(super) fn note_forwarded(&mut self, forwarded: Forwarded, logins: &[Login]) {
        if forwarded.code == 0 {
            return self.successes.push(forwarded);
        }
        let Forwarded { name, password, code: _, span } = forwarded;
        let is_recent = self.passwords.iter().rev().skip(1).take(2).any(|former| *former == password);
        let counts = !(self.kind.is_active_directory() && is_recent);
        let may_lack_read = logins.iter().any(|login| login.password == password && login.may_lack_read());
        let began = logins.iter().map(|login| login.span.began).fold(f64::MAX, f64::min);
        let is_late = |login: &Login| login.span.ended - login.span.began > LOGIN_DRAIN_TIME.as_secs_f64() * 0.8;
        let mut successes = self.successes.iter().filter(|success| success.password == password).peekable();
        let has_raced = successes.peek().is_some()
            && (logins.iter().all(is_late) || successes.filter(|it| it.span.ended + A_MOMENT > began).count() >= 2)
            && self.failures.last().is_some_and(|last| last.password == password && last.span.began > began);
        // If the directory keeps its failure count after a lockout, a single new failure locks the account again. So
        // assume that the lockout begins anew.
        self.locked = self.locked.map(|_| span.ended);
        self.failures.push(Failure {
            name,
            password,
            span,
            counts,
            was_locked: self.locked.is_some(),
            may_lack_read,
            has_raced,
        });
    }

    /// Returns when the last event of this kind ended, or a time before the scenario began.
    pub(super) fn last(&self, is_meant: impl Fn(Event) -> bool) -> f64 {
        self.events.iter().rfind(|(event, _)| is_meant(*event)).map_or(f64::MIN, |(_, span)| span.ended)
    }

    pub(crate) fn changed(&self) -> f64 {
        self.last(|event| matches!(event, Event::Change(_)))
    }

    /// Returns when the proxies last lost all their state.
    pub(super) fn forgot(&self) -> f64 {
        self.last(|event| event == Event::Restart && self.setup.forgets())
    }

    pub(super) fn last_failure(&self) -> f64 {
        let forwarded = self.failures.last().map_or(f64::MIN, |failure| failure.span.ended);
        forwarded.max(self.locked.unwrap_or(f64::MIN))
    }

    /// Seconds that gossip may take to reach another member.
    pub(crate) fn hearing(&self) -> f64 {
        if self.setup.members == 1 { 0.0 } else { 1.5 }
    }

    /// Whether the proxies can tie a failure to the account and see when its password changes.
    pub(super) fn shows_state(&self) -> bool {
        let mut changes = self.events.iter().rev().filter(|(event, _)| matches!(event, Event::Change(_)));
        // Only Active Directory shows a second change within the same second.
        let is_unseen = changes.next().zip(changes.next()).is_some_and(|((_, last), (_, before))| {
            last.began < before.ended + 1.0 && !self.kind.is_active_directory()
        });
        matches!(self.setup.rights, Rights::Full | Rights::NoPolicy) && !is_unseen
    }

    pub(super) fn knows_policy(&self) -> bool {
        let Setup { rights, is_own_policy, is_policy_written, .. } = self.setup;
        is_policy_written
            || match rights {
                Rights::Full | Rights::NoChange => true,
                Rights::NoPolicy => self.kind.is_active_directory() && !is_own_policy,
                // In FreeIPA, the same permission covers the failure count and the reference to the account's policy.
                Rights::NoCounter => self.kind != Kind::FreeIpa,
            }
    }
}
