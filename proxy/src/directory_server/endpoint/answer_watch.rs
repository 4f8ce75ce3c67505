//! Records the problems seen in a server's bind responses, such as unrecognized rejections, until their cause is gone.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bindproxy_core::store::Verdict;
use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;

use super::answer_fault::AnswerFault;
use crate::codec::code;
use crate::directory_server::affinity::NameHash;
use crate::log_throttle::LogThrottle;

/// How long an unrecognized rejection is reported. Its text may have been about one locked account whose user never
/// tries again, so the report cannot wait for an answer that clears it.
const UNKNOWN_REFUSAL_SHOWN_FOR: Duration = Duration::from_secs(3_600);

/// The index for the latest unrecognized rejection of a real account, which rejections of invented names must not
/// replace.
const OF_ACCOUNT: usize = AnswerFault::KINDS;

type Sightings = [Option<Sighting>; AnswerFault::KINDS + 1];

pub struct AnswerWatch {
    /// The latest problematic bind response of each kind.
    sightings: Mutex<Sightings>,
    logs: [LogThrottle; AnswerFault::KINDS],
    has_checked_password: AtomicBool,
    /// Set while a successful bind would clear no recorded problem, so that the usual login need not lock the mutex.
    ignores_success: AtomicBool,
}

#[derive(Clone)]
pub struct Sighting {
    pub fault: AnswerFault,
    pub verdict: Verdict,
    pub name: NameHash,
    pub at: ProcessTick,
}

impl Sighting {
    fn holds(&self, has_rule: impl Fn(&Verdict) -> bool, now: ProcessTick) -> bool {
        let Self { fault, verdict, name: _, at } = self;
        match fault {
            AnswerFault::NeedsEncryption { result: _ } => true,
            AnswerFault::UnreadableControl { .. } => verdict.code() == code::SUCCESS || !has_rule(verdict),
            AnswerFault::UnknownRefusal { rule: _ } => !has_rule(verdict) && now.since(*at) < UNKNOWN_REFUSAL_SHOWN_FOR,
        }
    }

    /// Returns whether a later, normal bind response shows that the cause of this problem is gone.
    fn is_ended_by(&self, result: u32, name: NameHash) -> bool {
        // A normal rejection clears the problem only if it is for the same bind name. A server may answer a mistyped
        // name with a plain 49 while it still gives the faulty answer for its real accounts, and a typo would then
        // clear the warning.
        let is_refused_as_usual = result == code::INVALID_CREDENTIALS && name == self.name;
        match self.fault {
            AnswerFault::NeedsEncryption { result: _ } => result == code::SUCCESS || is_refused_as_usual,
            AnswerFault::UnreadableControl { .. } if self.verdict.code() == code::SUCCESS => result == code::SUCCESS,
            AnswerFault::UnreadableControl { .. } | AnswerFault::UnknownRefusal { rule: _ } => is_refused_as_usual,
        }
    }
}

impl Default for AnswerWatch {
    fn default() -> Self {
        Self {
            sightings: Mutex::default(),
            logs: std::array::from_fn(|_| LogThrottle::every(Duration::from_secs(60))),
            has_checked_password: AtomicBool::new(false),
            ignores_success: AtomicBool::new(false),
        }
    }
}

impl AnswerWatch {
    /// Records a bind response that shows a problem, and returns whether to log it.
    pub(super) fn note_fault(&self, sighting: Sighting) -> bool {
        let (kind, at) = (sighting.fault.kind(), sighting.at);
        self.update(sighting.verdict.code(), |sightings| sightings[kind] = Some(sighting));
        self.logs[kind].is_due(at)
    }

    /// Notes that `name`, which was just rejected, is a real account. `may_count` is false for a response that names
    /// another reason than the password.
    pub fn note_real_account(&self, name: &[u8], may_count: impl Fn(&Verdict) -> bool) {
        let name = NameHash::of(name);
        let mut sightings = self.sightings.lock();
        let is_it = |it: &&Sighting| matches!(it.fault, AnswerFault::UnknownRefusal { .. }) && it.name == name;
        if let Some(found) = sightings.iter().flatten().find(is_it).filter(|it| may_count(&it.verdict)).cloned() {
            sightings[OF_ACCOUNT] = Some(found);
        }
    }

    /// Returns true while the failures of a real account reach the directory because no caching rule matches the
    /// directory's rejection.
    pub fn has_unrecognized_rejection(&self, has_rule: impl Fn(&Verdict) -> bool, now: ProcessTick) -> bool {
        self.sightings.lock()[OF_ACCOUNT].as_ref().is_some_and(|it| it.holds(has_rule, now))
    }

    /// Records a normal bind response, which may clear earlier problems.
    #[inline]
    pub(super) fn note_usual(&self, result: u32, name: &[u8]) {
        if result != code::SUCCESS || !self.ignores_success.load(Ordering::Relaxed) {
            self.update(result, |sightings| {
                for sighting in sightings {
                    sighting.take_if(|it| it.is_ended_by(result, NameHash::of(name)));
                }
            });
        }
    }

    /// Records the result of a test bind that the proxy itself sent. It clears no recorded problem.
    pub fn note_trial(&self, result: u32) {
        self.update(result, |_| {});
    }

    fn update(&self, result: u32, change: impl FnOnce(&mut Sightings)) {
        let mut sightings = self.sightings.lock();
        change(&mut sightings);
        if matches!(result, code::SUCCESS | code::INVALID_CREDENTIALS) {
            self.has_checked_password.store(true, Ordering::Relaxed);
        }
        let awaits_success = sightings.iter().flatten().any(|it| it.is_ended_by(code::SUCCESS, it.name));
        self.ignores_success.store(self.has_checked_password() && !awaits_success, Ordering::Relaxed);
    }

    pub fn has_checked_password(&self) -> bool {
        self.has_checked_password.load(Ordering::Relaxed)
    }

    /// Returns the problems with bind responses that still apply. `has_rule` consults the current caching rules, which
    /// a reload may have changed.
    pub fn faults(&self, has_rule: impl Fn(&Verdict) -> bool, now: ProcessTick) -> Vec<AnswerFault> {
        let mut faults = Vec::new();
        for sighting in self.sightings.lock().iter().flatten().filter(|it| it.holds(&has_rule, now)) {
            if !faults.contains(&sighting.fault) {
                faults.push(sighting.fault.clone());
            }
        }
        faults
    }
}
