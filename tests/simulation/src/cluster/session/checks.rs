//! Reports what sessions do to the reference models, which check it. An error names the invariant that was violated.

use std::collections::BTreeMap;
use std::fmt::Display;

use bindproxy_core::decision::step::FlowError;
use bindproxy_core::store::{NotRecorded, PurgeCause, Release, StoreEffect, Verdict, VerdictClass};

use super::super::super::login::{Pair, password, spelling};
use super::super::exact_model::{self, SideEffects};
use super::super::model::{Attempt, Invalidation, Noticed};
use super::super::plan::{Coordination, Micros, SECOND, SLOTS};
use super::super::process::Waiter;
use super::super::world::World;
use super::{HeldLease, REQUEST_TIMEOUT, Session};

/// The longest that a process hangs. A stalled connection is closed sooner than that.
const LONGEST_HOLD: Micros = 13 * SECOND;
/// The longest time that a bind can take: it waits for an identical bind, the coordinating member, one more identical
/// bind, and the directory.
const LONGEST_BIND: Micros = 4 * REQUEST_TIMEOUT;

#[derive(Clone, Copy)]
pub(super) struct EndedAttempt {
    sent: Micros,
    /// The kind of answer that the directory gave. `None` if it gave none.
    class: Option<VerdictClass>,
}

impl World {
    /// Checks a bind that is answered from the negative cache at once.
    pub(super) fn check_remembered(&mut self, slot: usize, id: u64, pair: Pair, code: u32) -> Result<(), String> {
        let run = self.process(slot)?.run;
        self.note_at(slot, || format!("session {id} is told {code} from the store"));
        self.report.cached += 1;
        self.report.cached_elsewhere += u64::from(self.model.was_learned_elsewhere(run, pair));
        let is_right = self.directory.accounts[pair.0].password == password(pair);
        self.report.right_refused += u64::from(is_right && !self.directory.is_locked(pair.0, self.directory_time()));
        if code != 49 {
            return Err(format!("{pair:?} is answered {code} from the store"));
        }
        if let Some(exact) = &self.exact_model {
            exact.told_from_store(pair, self.tick(slot))?;
        }
        self.model.told_from_store(run, pair, code, self.now)
    }

    /// A bind begins to wait for an identical one.
    pub(super) fn check_waiting(&mut self, slot: usize, session: &Session) -> Result<(), String> {
        self.note_at(slot, || format!("session {} waits for an equal bind", session.id));
        self.report.waited += 1;
        // At a name that may be locked, a cached password waits like any other. `check_remembered` has seen it.
        let exact = self.exact_model.as_ref().filter(|_| !session.flow.was_remembered());
        exact.map_or(Ok(()), |exact| exact.waits(session.pair, self.tick(slot)))
    }

    /// A bind goes to the directory.
    pub(super) fn check_sent(&mut self, slot: usize, session: &Session, id: u64) -> Result<(), String> {
        let Session { pair, granted, .. } = *session;
        self.note_at(slot, || format!("attempt {id} of {pair:?} for session {}, {granted:?}", session.id));
        let Some(HeldLease { since, is_shared }) = session.lease else {
            return Err(format!("session {} goes to the directory without a lease", session.id));
        };
        let now = self.tick(slot);
        if let Some(exact) = &mut self.exact_model {
            if since.tick != now {
                return Err(format!("{pair:?} is sent at {now:?} with a lease of {:?}", since.tick));
            }
            exact.begins(id, exact_model::Attempt::new(pair, now, is_shared))?;
        }
        let process = self.process(slot)?;
        // A bind that waited through a key rotation is indexed under the old hashing key, so new binds do not find it
        // and cannot wait for it.
        let is_by_this_key =
            session.flow.credential().name == process.cache.hasher().name_key(spelling(pair.0, true).as_bytes());
        let attempt = Attempt {
            pair,
            run: process.run,
            asked: since.at,
            began: self.now,
            tick: since.tick,
            shared: is_shared && is_by_this_key,
            granted: granted.is_some(),
            ended: None,
            check: None,
            code: 0,
            recorded: None,
            certain: true,
        };
        // A process always knows its own attempts.
        let others = (0..SLOTS).filter(|&other| other != slot).filter_map(|other| self.run_of(other));
        let together: BTreeMap<_, _> = others.filter_map(|other| Some((other, self.together(slot, other)?))).collect();
        self.model.begins(id, attempt, |other| together.get(&other).copied())
    }

    /// Checks the `effects` that the negative cache has reported at the end of a forwarded bind.
    pub(super) fn check_learned(
        &mut self,
        slot: usize,
        id: u64,
        class: Option<VerdictClass>,
        effects: &[StoreEffect],
    ) -> Result<EndedAttempt, String> {
        let Some(&Attempt { pair, run, began, tick: started, .. }) = self.model.attempt(id) else {
            return Err(format!("attempt {id} has ended, but never began"));
        };
        let (now, tick) = (self.now, self.tick(slot));
        let (mut noticed, mut side_effects) = (Noticed { told: true, ..Noticed::default() }, SideEffects::default());
        for effect in effects {
            match effect {
                StoreEffect::Learned { stamp, .. } if stamp.at() != started => {
                    return Err(format!("attempt {id} began at {started:?}, but its failure has the {stamp:?}"));
                }
                StoreEffect::Learned { ttl, level, .. } => noticed.learned = Some((*ttl, *level)),
                // During a key rotation, there is one `Succeeded` effect for each hashing key.
                StoreEffect::Succeeded { replicate, .. } => noticed.told &= *replicate,
                StoreEffect::NotRecorded { reason: NotRecorded::Late, .. } => noticed.late = true,
                StoreEffect::NotRecorded { reason, .. } => return Err(format!("{pair:?} is not recorded: {reason:?}")),
                StoreEffect::Purged { cause: PurgeCause::LastGoodFailed, .. } => side_effects.others_purged = true,
                StoreEffect::Purged { cause, .. } => return Err(format!("the answer to {pair:?} purges: {cause:?}")),
                StoreEffect::UpstreamSuspect { .. } => {
                    side_effects.trust_turned = true;
                    self.report.suspect += 1;
                }
                StoreEffect::UpstreamTrusted { .. } => side_effects.trust_turned = true,
                _ => {}
            }
        }
        self.report.late += u64::from(noticed.late);
        self.report.others_purged += u64::from(side_effects.others_purged);
        if let Some((exact, process)) = self.exact_model.as_mut().zip(self.processes[slot].as_ref()) {
            exact.ended(id, class, side_effects, tick)?;
            exact.break_tie(pair, || process.is_last_good(pair));
        }
        if let Some(fact) = self.model.ended(id, class, noticed, now, tick)? {
            self.tell(slot, fact);
        }
        if side_effects.others_purged {
            // The failure of the last known-good password clears the failures of other attempts that began no later
            // than its own.
            let (name, except, known) = (Some(pair.0), Some(password(pair)), BTreeMap::from([(run, now)]));
            let what = "the last good password failed after that";
            let fact =
                self.model.invalidate(Invalidation { name, only: None, except, at: began, tick: started, known, what });
            self.tell(slot, fact);
        }
        Ok(EndedAttempt { sent: began, class })
    }

    /// Checks whether a cache lookup was allowed to grant a rejected password an extra attempt.
    pub(super) fn check_extra_try(&mut self, slot: usize, pair: Pair) -> Result<(), String> {
        let tick = self.tick(slot);
        self.report.extra_tries += 1;
        let (name, only, known) = (Some(pair.0), Some(password(pair)), BTreeMap::new());
        self.model.invalidate(Invalidation {
            name,
            only,
            except: None,
            at: self.now,
            tick,
            known,
            what: "an extra try",
        });
        self.exact_model.as_mut().map_or(Ok(()), |exact| exact.extra_try(pair, tick))
    }

    /// The binds that waited for a bind with the name and password `pair` are released. `attempt` is set if that bind
    /// reached the directory.
    pub(super) fn check_released(
        &self,
        slot: usize,
        pair: Pair,
        attempt: Option<EndedAttempt>,
        released: &[(Waiter, Release)],
    ) -> Result<(), String> {
        let class = attempt.and_then(|attempt| attempt.class);
        let forwarded = released.iter().filter(|(_, release)| matches!(release, Release::Forward(_))).count();
        if class == Some(VerdictClass::Success) && forwarded < released.len() {
            return Err(format!("a success of {pair:?} is shared"));
        }
        if class != Some(VerdictClass::Success) && forwarded > 1 {
            return Err(format!("{forwarded} waiters go on, though {pair:?} is not known to be right"));
        }
        let judged = attempt.filter(|_| class.is_some_and(|class| class != VerdictClass::NotAboutPassword));
        for (waiter, release) in released {
            let Waiter::Session(id) = waiter else { continue };
            let Some(parked) = self.process(slot)?.parked.get(id) else { continue };
            if parked.pair != pair {
                return Err(format!("{:?} gets what is for {pair:?}", parked.pair));
            }
            if let (Some(exact), Some(session), Some(attempt), Release::Answer(_)) =
                (&self.exact_model, &parked.session, judged, release)
            {
                exact.told_as_waiter(pair, session.began, attempt.sent)?;
            }
        }
        Ok(())
    }

    /// A bind that has waited gets the answer to an identical one.
    pub(super) fn check_refused(&mut self, slot: usize, session: &Session, verdict: &Verdict) -> Result<(), String> {
        let code = verdict.code();
        self.check_ended(slot, session, format_args!("is told {code} after waiting"))?;
        let (pair, now) = (session.pair, self.now);
        match &self.exact_model {
            // The session already had the lease (permission to forward the bind), so it did not wait for another bind,
            // and the answer must come from the cache.
            Some(exact) if session.lease.is_some() => exact.told_from_store(pair, self.tick(slot))?,
            Some(exact) => exact.told_wrong(pair)?,
            None => {}
        }
        let held = if now > self.views_changed + LONGEST_HOLD { 0 } else { LONGEST_HOLD };
        let run = self.process(slot)?.run;
        let told = |code| self.model.told_as_waiter(run, pair, code, session.began, held, now);
        // A cached password gets the response with which the directory has reported the lockout of its name.
        let is_borrowed = verdict.says_locked() && self.model.was_told_locked(pair.0, code);
        told(code).or_else(|error| if is_borrowed { told(49) } else { Err(error) })
    }

    /// A bind gets an error. While the directory answers and the membership is stable, no bind may time out.
    pub(super) fn check_failed(&mut self, slot: usize, session: &Session, error: FlowError) -> Result<(), String> {
        self.check_ended(slot, session, format_args!("fails: {error:?}"))?;
        let is_calm = !self.plan.faults.directory
            && self.plan.coordination != Coordination::Local
            && self.plan.coordinators_answer_in_time()
            && self.now > self.views_changed + REQUEST_TIMEOUT + 2 * SECOND;
        match error {
            FlowError::TimedOut if !is_calm => Ok(()),
            FlowError::TimedOut => Err(format!("a session of node {slot} waited for ten seconds for nothing")),
            FlowError::CoordinatorUnreachable if self.plan.coordination == Coordination::Strict => Ok(()),
            _ => Err(format!("session {} of node {slot} has no reason to fail with {error:?}", session.id)),
        }
    }

    /// Checks a session that has ended, whatever its outcome.
    pub(super) fn check_ended(&mut self, slot: usize, session: &Session, how: impl Display) -> Result<(), String> {
        let (id, took) = (session.id, self.now - session.began);
        self.note_at(slot, || format!("session {id} {how}"));
        if took > LONGEST_BIND {
            return Err(format!("session {id} of node {slot} waited for {} s", took / SECOND));
        }
        if !session.flow.has_ended() || session.granted.is_some() {
            return Err(format!("session {id} of node {slot} ends with a lease"));
        }
        Ok(())
    }
}
