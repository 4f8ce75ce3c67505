//! The first steps of a bind, which depend only on its name: the negative cache, single-flight, and permission (a
//! lease) from the member that coordinates the name.

use std::sync::Arc;
use std::time::Duration;

use super::lockout::{LockedStage, locked_account};
use super::old_password::note_rejection;
use super::origin::is_due_own_attempt;
use super::possible_lockout::possible_lockout;
use super::refusal::{mark_stale_if_from_device, wrong_password};
use super::screen::{AccountRead, Screening, first_screening, needs_place};
use super::shadow::Shadow;
use super::{Admission, FirstLookup, Flow, FlowContext, Stage, waiter};
use crate::account::AccountId;
use crate::account::decide::{self, CurrentVersion, RetryDecision};
use crate::decision::accounts::{LastRead, Read};
use crate::decision::ask_coordinator::CoordinatorAnswer;
use crate::decision::step::{Driver, FlowError, Output, Protection, RefusalReason, Step};
use crate::store::{CachedFailure, Credential, Decision, Lease, Rejected, Release, Source, StoredFailure, Verdict};
use crate::time::Tick;

/// What the negative cache says about a bind.
enum LookedUp<Ticket> {
    Remembered(Arc<Verdict>),
    /// The password has a cached failure, but the name may be locked.
    Disguised,
    /// The bind has the lease, which is the right to ask the directory while identical binds wait. In shadow mode, this
    /// also records whether `Enforce` would have answered from the cache.
    Leads {
        lease: Lease,
        shadow: Shadow,
        has_failed_before: bool,
    },
    /// The bind waits for an identical bind. The store has registered it as a waiter, so the ticket on which it waits
    /// is present.
    Waits(Option<Ticket>),
}

impl Flow {
    /// Looks the bind up. A cached failure and a blocked source are answered without an allocation.
    pub fn begin<D: Driver>(
        driver: &D,
        credential: &Credential,
        source: Source,
        protection: Protection,
        out: &mut Output<D::Waiter>,
    ) -> FirstLookup<D::Ticket> {
        let (cache, accounts, now) = (driver.cache(), driver.accounts(), driver.now());
        let passed = match first_screening(driver, credential, source, protection.guess_limit(), now) {
            Screening::Skipped => None,
            Screening::Passed(account, record, queue) => Some((account, record, queue)),
            Screening::Blocked => return FirstLookup::Blocked(wrong_password(cache, credential, None)),
            Screening::Open(account) => {
                let mut flow = Self::new(credential, source, protection);
                let step = FlowContext { flow: &mut flow, driver, cache, accounts, now, out }
                    .screen_and_go_on(account, AccountRead::NotYet);
                return FirstLookup::Open(flow, step);
            }
        };
        let locked_account = locked_account(driver, credential, &protection, now);
        let lookup = match look_up(driver, credential, source, &protection, locked_account, now, out) {
            LookedUp::Remembered(verdict) => return FirstLookup::Remembered(verdict),
            open => open,
        };
        let mut flow = Self::new(credential, source, protection);
        // The guess limit's queue has stayed locked since it was found to have room, so that binds on other threads
        // cannot all take its last place.
        if let Some((account, record, queue)) = passed {
            flow.admission.screened = Some(account);
            if matches!(lookup, LookedUp::Leads { .. })
                && needs_place(driver, &flow, account, &record, locked_account.is_some())
            {
                flow.place = Some(queue.enter(source.tag(), || driver.new_waiter().0));
            }
        }
        let step =
            FlowContext { flow: &mut flow, driver, cache, accounts, now, out }.on_looked_up(lookup, locked_account);
        FirstLookup::Open(flow, step)
    }

    #[inline]
    fn new(credential: &Credential, source: Source, protection: Protection) -> Box<Self> {
        Box::new(Self {
            credential: *credential,
            source,
            protection,
            admission: Admission::default(),
            is_second_try: false,
            may_be_locked: false,
            is_disguised: false,
            has_imitated: false,
            shadow: Shadow::Off,
            lease: None,
            place: None,
            spray_evidence: None,
            news: None,
            was_throttled: false,
            counted_in_advance: None,
            has_waited_under_other_key: false,
            stage: Stage::Ended,
        })
    }
}

#[inline]
fn look_up<D: Driver>(
    driver: &D,
    credential: &Credential,
    source: Source,
    protection: &Protection,
    locked_account: Option<AccountId>,
    now: Tick,
    out: &mut Output<D::Waiter>,
) -> LookedUp<D::Ticket> {
    let cache = driver.cache();
    if cache.suspects_outage() {
        out.effects.extend(cache.grant_extra_try(credential, now));
    }
    out.add_effects(cache.sync_legacy_hashes(credential, now));
    if credential.previous.is_some() {
        out.effects.extend(cache.align_keys(credential, now));
    }
    // Shadow mode forwards every bind anyway, and its report assumes that the cache has prevented the lockout.
    if locked_account.is_some() && !protection.is_shadow {
        return skip_cache(driver, credential, source, now);
    }
    let (last, mut reached_threshold) = (protection.reread_after.and_then(|_| last_read(driver, credential)), None);
    let (mut has_failed_before, mut is_proof, mut is_flagged) = (false, false, false);
    let holds = |StoredFailure { password_version, hits, long_lived_since, proves_old_password, may_be_locked }| {
        has_failed_before = true;
        (is_proof, is_flagged) = (proves_old_password, may_be_locked);
        let within = protection.reread_after?;
        // `hits` includes neither the failure itself nor this attempt, so the password has been sent `hits + 2` times.
        reached_threshold = last.and_then(|it| it.threshold.failures()).filter(|it| *it == hits.saturating_add(2));
        let Some(version) = password_version else {
            // The account read was too slow when this failure was cached, so there is no password version to compare.
            // Only the time of the last password change can show a later reset.
            let sent = long_lived_since.filter(|_| !protection.is_shadow)?;
            return last.is_none_or(|it| it.is_outdated(within, now) || it.shows_reset_since(sent)).then_some(false);
        };
        last.map_or(Some(false), |last| last.holds(version, within, now))
    };
    if protection.is_shadow {
        let (is_remembered, lease) = cache.decide_in_shadow(credential, source, holds, now);
        if is_remembered && is_proof {
            note_rejection(driver, credential, Rejected::AsIncorrect, now);
        }
        let shadow = if is_remembered { Shadow::WouldAnswerFromCache } else { Shadow::WouldForward };
        return LookedUp::Leads { lease, shadow, has_failed_before };
    }
    let mut ticket = None;
    match cache.decide_by_state(credential, source, holds, now, || waiter(driver, &mut ticket)) {
        Decision::Answer(_) if is_due_own_attempt(driver, credential, now) => {
            skip_cache(driver, credential, source, now)
        }
        Decision::Answer(verdict) => {
            if let Some(threshold) = reached_threshold {
                out.effects.extend(mark_stale_if_from_device(cache, credential, driver.request().secret, threshold));
            }
            if is_proof {
                note_rejection(driver, credential, Rejected::AsIncorrect, now);
            }
            // During a key rotation, neither hash of the name may have enough failures by itself to be flagged.
            if (is_flagged || credential.previous.is_some())
                && possible_lockout(cache, credential, protection, now).is_some()
            {
                return LookedUp::Disguised;
            }
            LookedUp::Remembered(verdict)
        }
        Decision::Lead(lease) => LookedUp::Leads { lease, shadow: Shadow::Off, has_failed_before },
        Decision::Wait => LookedUp::Waits(ticket),
    }
}

/// Takes the lease or waits for an identical bind, even if the password has a cached failure.
#[cold]
fn skip_cache<D: Driver>(driver: &D, credential: &Credential, source: Source, now: Tick) -> LookedUp<D::Ticket> {
    let mut ticket = None;
    match driver.cache().decide_by_state(credential, source, |_| Some(false), now, || waiter(driver, &mut ticket)) {
        Decision::Lead(lease) => LookedUp::Leads { lease, shadow: Shadow::Off, has_failed_before: false },
        Decision::Wait | Decision::Answer(_) => LookedUp::Waits(ticket),
    }
}

impl<D: Driver> FlowContext<'_, D> {
    /// Looks up a bind that the guess limit has kept waiting. The hashing key may have been rotated meanwhile.
    pub(super) fn look_up_again(&mut self) -> Step<D::Ticket> {
        let request = self.driver.request();
        self.flow.credential = self.cache.hasher().credential(request.version, request.name, request.secret);
        let Flow { credential, source, protection, .. } = &*self.flow;
        let locked_account = locked_account(self.driver, credential, protection, self.now);
        let lookup = look_up(self.driver, credential, *source, protection, locked_account, self.now, self.out);
        self.on_looked_up(lookup, locked_account)
    }

    #[inline]
    fn on_looked_up(&mut self, lookup: LookedUp<D::Ticket>, locked_account: Option<AccountId>) -> Step<D::Ticket> {
        match lookup {
            LookedUp::Remembered(verdict) => self.refuse(verdict, RefusalReason::StillWrong),
            LookedUp::Disguised => self.take_steps_of_guess(),
            LookedUp::Leads { lease, shadow, has_failed_before } => {
                self.flow.is_second_try = has_failed_before
                    && self.cache.is_second_try(lease.credential(), self.now)
                    && !self.flow.may_be_locked_in(self.cache)
                    && self.possible_lockout().is_none();
                self.flow.lease = Some(lease);
                self.flow.shadow = shadow;
                match locked_account {
                    Some(account) => self.go_on_at_lockout(account, None),
                    None => self.lead(),
                }
            }
            LookedUp::Waits(Some(ticket)) => {
                self.leave_queue();
                self.flow.admission.locked_account = locked_account;
                self.flow.stage = match locked_account {
                    Some(_) => Stage::AtLockout(LockedStage::AwaitingIdentical),
                    None => Stage::AwaitingIdentical,
                };
                Step::AwaitIdentical(ticket)
            }
            LookedUp::Waits(None) => self.fail(FlowError::NoDirectory),
        }
    }

    #[cold]
    fn take_steps_of_guess(&mut self) -> Step<D::Ticket> {
        self.flow.is_disguised = true;
        self.on_looked_up(skip_cache(self.driver, &self.flow.credential, self.flow.source, self.now), None)
    }

    /// Continues as the one bind that may ask the directory (it holds the lease), while identical binds wait for it.
    fn lead(&mut self) -> Step<D::Ticket> {
        if self.flow.protection.is_shadow {
            return self.admit();
        }
        // Without a cached failure, a password that is in doubt takes the usual steps.
        if self.driver.origin().is_some()
            && self.cache.failure(&self.flow.credential.name, &self.flow.credential.digest, self.now).is_some()
            && let Some(step) = self.send_if_in_doubt()
        {
            return step;
        }
        if self.flow.protection.reads_accounts()
            && let Some(remembered) = self.cache.remembered(&self.flow.credential, self.now)
        {
            return self.read(Stage::Rechecking(remembered), Duration::ZERO);
        }
        if self.flow.protection.reads_accounts()
            && let Some((verdict, sent)) = self.cache.unversioned(&self.flow.credential, self.now)
        {
            return self.read(Stage::LookingForReset { verdict, sent }, Duration::ZERO);
        }
        self.ask_coordinator().unwrap_or_else(|| self.admit())
    }

    /// Returns the step that asks for permission to forward the bind, if another member coordinates the name. A
    /// password that logs in constantly skips this step, or each login of a busy service would wait for the previous
    /// one.
    fn ask_coordinator(&mut self) -> Option<Step<D::Ticket>> {
        let credential = &self.flow.credential;
        if !self.driver.is_owned_by_peer(credential)
            || self.cache.shards().has_just_succeeded_again(credential, self.now)
        {
            return None;
        }
        self.flow.stage = Stage::AskingCoordinator;
        Some(Step::AskCoordinator)
    }

    pub(super) fn on_released(&mut self, release: Option<Release>) -> Step<D::Ticket> {
        match release {
            None | Some(Release::Turn) => Step::Fail(FlowError::TimedOut),
            Some(Release::Answer(verdict)) => self.refuse(verdict, RefusalReason::Coalesced),
            Some(Release::Forward(lease)) => {
                self.take_lease(lease);
                self.retry()
            }
        }
    }

    pub(super) fn take_lease(&mut self, lease: Lease) {
        self.flow.credential = *lease.credential();
        self.flow.lease = Some(lease);
    }

    /// Continues after an account read that checked whether a cached failure is still valid.
    pub(super) fn on_rechecked(&mut self, remembered: CachedFailure, read: Option<&Read>) -> Step<D::Ticket> {
        let current = read.and_then(|read| self.note_recheck(read));
        if let Some(account) = read.and_then(|read| self.lockout_in(read)) {
            return self.go_on_at_lockout(account, None);
        }
        self.refuse_if_still_wrong(remembered, read, current).unwrap_or_else(|| self.retry())
    }

    /// Continues after an account read that checked whether the password was reset since a failure that was cached
    /// without a password version.
    pub(super) fn on_looked_for_reset(
        &mut self,
        verdict: Arc<Verdict>,
        sent: Tick,
        read: Option<&Read>,
    ) -> Step<D::Ticket> {
        if let Some(read) = read {
            self.note_recheck(read);
        }
        if let Some(account) = read.and_then(|read| self.lockout_in(read)) {
            return self.go_on_at_lockout(account, None);
        }
        self.refuse_unless_reset(verdict, sent, read).unwrap_or_else(|| self.retry())
    }

    fn note_recheck(&self, read: &Read) -> Option<CurrentVersion> {
        self.accounts.note(self.cache, self.flow.credential.name, read, self.now)
    }

    fn retry(&mut self) -> Step<D::Ticket> {
        self.ask_coordinator().unwrap_or_else(|| self.after_waiting())
    }

    pub(super) fn refuse_if_still_wrong(
        &mut self,
        remembered: CachedFailure,
        read: Option<&Read>,
        current: Option<CurrentVersion>,
    ) -> Option<Step<D::Ticket>> {
        let decision = match current.map(|current| decide::repeated(&remembered.failure, current)) {
            Some(decision) if decision.refuses() && read.is_some_and(|read| self.deserves_retry(read)) => {
                RetryDecision::NewChance
            }
            Some(decision) => decision,
            None if remembered.has_expired => RetryDecision::Retry,
            None => RetryDecision::Refuse,
        };
        self.carry_out(decision, remembered.verdict, read)
    }

    fn deserves_retry(&self, read: &Read) -> bool {
        let Some(record_key) = read.record_key(self.flow.credential.name) else { return false };
        let password = self.cache.hasher().password_tags(record_key, self.secret());
        self.evidence(record_key, &self.cache.record(record_key), password, read, None).deserves_retry()
    }

    pub(super) fn refuse_unless_reset(
        &mut self,
        verdict: Arc<Verdict>,
        sent: Tick,
        read: Option<&Read>,
    ) -> Option<Step<D::Ticket>> {
        let age = read.and_then(Read::state).and_then(decide::age_of_reset);
        let is_reset = age.is_some_and(|age| age < self.now.since(sent));
        self.carry_out(if is_reset { RetryDecision::NewChance } else { RetryDecision::Refuse }, verdict, read)
    }

    /// Applies the decision on whether a password with a cached failure is tried again. Returns `None` if it is.
    fn carry_out(
        &mut self,
        decision: RetryDecision,
        verdict: Arc<Verdict>,
        read: Option<&Read>,
    ) -> Option<Step<D::Ticket>> {
        let (cache, credential, now) = (self.cache, &self.flow.credential, self.now);
        if decision.refuses() {
            cache.confirm(credential, decision == RetryDecision::StillWrong, now);
            note_rejection(self.driver, credential, Rejected::AsIncorrect, now);
            let threshold = read.and_then(Read::policy).map(|policy| policy.max_failures);
            self.out
                .effects
                .extend(threshold.and_then(|it| mark_stale_if_from_device(cache, credential, self.secret(), it)));
            return Some(self.refuse(verdict, RefusalReason::StillWrong));
        }
        if decision == RetryDecision::NewChance {
            // Clear the failure on all members. Otherwise, the coordinator of the name would answer from its own copy,
            // and the user's new password would not reach the directory.
            self.out.effects.extend(cache.account_changed(credential, now));
        }
        None
    }

    pub(super) fn on_coordinator_answered(&mut self, answer: CoordinatorAnswer) -> Step<D::Ticket> {
        match answer {
            CoordinatorAnswer::Go => self.refuse_if_failed_meanwhile().unwrap_or_else(|| self.after_waiting()),
            CoordinatorAnswer::Verdict(verdict) => self.refuse(verdict, RefusalReason::Coalesced),
            CoordinatorAnswer::Busy => self.fail_after_wait(FlowError::CoordinatorUnreachable),
            CoordinatorAnswer::TimedOut => self.fail_after_wait(FlowError::TimedOut),
        }
    }

    /// Continues after a wait, during which the hashing key may have been rotated. An identical bind that began after
    /// the rotation has other hashes, so look for its failure or wait for it now. Otherwise both would reach the
    /// directory.
    fn after_waiting(&mut self) -> Step<D::Ticket> {
        if self.rehash()
            && let Some(refusal) = self.refuse_if_failed_meanwhile()
        {
            return refusal;
        }
        let mut ticket = None;
        // Wait for an identical bind under the other hashing key only once. Two members that hash with different keys
        // may each consider the other the coordinator of the name. Each member's bind would find the attempt that its
        // member has permitted the other to make, and yield to it forever.
        if let Some(lease) = &self.flow.lease
            && !self.flow.has_waited_under_other_key
        {
            self.cache.join_under_other_key(lease, || waiter(self.driver, &mut ticket));
        }
        let Some(ticket) = ticket else { return self.admit() };
        self.flow.has_waited_under_other_key = true;
        self.flow.abandon(self.cache, self.now, self.out);
        self.flow.stage = Stage::AwaitingIdentical;
        Step::AwaitIdentical(ticket)
    }
}

/// Returns the last read of the name's account, as it applies to this password.
///
/// That read may have shown too many failures to forward a stale password. If the password has succeeded under another
/// name since, it is known-good, and this name must not keep rejecting it until the next read.
fn last_read<D: Driver>(driver: &D, credential: &Credential) -> Option<LastRead> {
    let (cache, mut last) = (driver.cache(), driver.accounts().last_read(&credential.name)?);
    if last.throttles_stale
        && let Some((record_key, record)) = cache.record_of(credential)
    {
        let password = cache.hasher().password_tags(record_key, driver.request().secret);
        last.throttles_stale = record.good_password(password).is_none();
    }
    Some(last)
}
