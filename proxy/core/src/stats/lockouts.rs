//! Counts the failed binds of each name as a directory does, with and without the cache. This shows which lockouts the
//! cache prevents.
//!
//! An unclear case is not counted as a prevented lockout. Directories differ: some expire each failure after the
//! window, and others reset the whole count after a window without failures. The lockout must occur without the cache
//! under both rules, and the cache must prevent it under both.

use std::collections::VecDeque;
use std::sync::LazyLock;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::failed::Failed;
use super::password_counter::PasswordCounter;
use super::ranking::ACTIVE_FOR;
use crate::account::{LockoutPolicy, TIMESTAMP_ROUNDING};
use crate::store::NameKey;
use crate::time::Tick;

/// Up to `SETS * NAMES_PER_SET` names are counted at the same time. Each name hashes to one set. In a full set, an
/// inactive name or the one with the fewest failures is evicted, so that a flood of names does not displace one that
/// repeats.
const SETS: usize = 1024;
const NAMES_PER_SET: usize = 32;
/// The time of each failure is kept, so a very high threshold leaves room for fewer names.
const FAILURES_PER_SET: usize = 4 * MAX_FAILURES as usize;
/// The maximum number of failures that are counted for a name. Active Directory's threshold is at most 999.
const MAX_FAILURES: u32 = 1000;
/// If a lockout does not end by itself, an administrator is assumed to end it within this time.
const UNLOCKED_WITHIN: Duration = Duration::from_secs(86_400);
/// Several parallel binds may each see that they have locked the account. Within this time that counts as one lockout.
const SAME_LOCKOUT_WITHIN: Duration = Duration::from_secs(10);

/// The failures of the names that failed lately.
pub struct Lockouts(LazyLock<Box<[Mutex<Set>]>>);

#[derive(Default)]
struct Set {
    streaks: Vec<FailureStreak>,
    /// The time of the latest failure that was lost because its name was evicted from this full set while the directory
    /// still counted that failure.
    lost_until: Option<Tick>,
}

/// The failures of one name since its last success, without a pause after which the directory forgets them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct FailureStreak {
    name: NameKey,
    /// The times at which clients sent the latest failures. Only as many as are needed to prove a lockout are kept.
    sent: VecDeque<Tick>,
    /// The throttled passwords. One of them may be correct.
    #[serde(rename = "held_back")]
    throttled: PasswordCounter,
    /// How many of the failures have reached the directory.
    reached: u32,
    /// How many of the failures would have reached the directory in `Enforce` mode.
    unavoidable: u32,
    last: Tick,
    /// Until then, the account would be locked without the cache, and the directory would count nothing.
    locked_until: Tick,
}

/// A copy of a part of the table of failures by name, for a member that joins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    first: usize,
    sets: Vec<Vec<FailureStreak>>,
}

impl Page {
    /// The approximate size of one page of the copied table. A page ends with the set of names that takes it beyond
    /// this size.
    const BYTES: usize = 64 * 1024;

    /// Returns the index of the set of names with which the next page of the table begins.
    pub fn next(&self) -> Option<usize> {
        Some(self.first.saturating_add(self.sets.len())).filter(|next| *next < SETS)
    }

    pub(super) fn covers(&self, name: &NameKey) -> bool {
        (self.first..self.next().unwrap_or(SETS)).contains(&set_of(name))
    }
}

fn set_of(name: &NameKey) -> usize {
    name.short() as usize % SETS
}

impl Default for Lockouts {
    fn default() -> Self {
        Self(LazyLock::new(|| (0..SETS).map(|_| Mutex::default()).collect()))
    }
}

/// Returns the time for which an account stays locked.
pub fn duration(policy: &LockoutPolicy) -> Duration {
    policy.lockout.unwrap_or(UNLOCKED_WITHIN)
}

impl Lockouts {
    /// Counts a failed bind. Returns true if the account would be locked now without the cache.
    ///
    /// `known` is called before a prevented lockout is reported. It returns the number of failures that all members
    /// together sent to the directory within the window, or `None` if the directory may not have counted the failures
    /// since the given time.
    pub fn failed(
        &self,
        name: &NameKey,
        failed: Failed,
        policy: &LockoutPolicy,
        known: impl FnOnce(Tick) -> Option<u32>,
        now: Tick,
    ) -> bool {
        if policy.max_failures > MAX_FAILURES {
            return false;
        }
        let mut set = self.set(name).lock();
        let streak = FailureStreak::of(&mut set, name, policy, now);
        if now < streak.locked_until {
            return false;
        }
        streak.count(failed, policy, now);
        let would_lock = streak.sent.len() >= streak.needed(policy);
        let is_prevented = would_lock
            && streak.reached < policy.max_failures
            && streak.sent.front().copied().and_then(known).is_some_and(|reached| reached < policy.max_failures);
        if is_prevented {
            streak.restart(now.after(duration(policy)));
        }
        is_prevented
    }

    /// Notes that the directory locked the account just now, in shadow mode. Returns whether `Enforce` would have
    /// prevented it, or `None` if the lockout is known already. `known` has the same meaning as in [`Self::failed`].
    pub fn locked(&self, name: &NameKey, policy: &LockoutPolicy, known: u32, now: Tick) -> Option<bool> {
        let mut set = self.set(name).lock();
        let streak = FailureStreak::of(&mut set, name, policy, now);
        if now < streak.locked_until {
            return None;
        }
        let is_preventable = streak.reached > streak.unavoidable && streak.unavoidable.max(known) < policy.max_failures;
        streak.restart(now.after(SAME_LOCKOUT_WITHIN));
        Some(is_preventable)
    }

    /// Forgets the failures of a name after a success, as directories do.
    pub fn succeeded(&self, name: &NameKey, now: Tick) {
        let mut set = self.set(name).lock();
        // Without the cache, the account would be locked, and the bind would have failed.
        if let Some(at) = set.streaks.iter().position(|streak| streak.name == *name && now >= streak.locked_until) {
            set.streaks.swap_remove(at);
        }
    }

    /// Returns the time of the latest failure for which there was no room. Lockouts up to then may have gone unnoticed.
    pub fn lost_until(&self) -> Option<Tick> {
        self.0.iter().filter_map(|set| set.lock().lost_until).max()
    }

    /// Returns until when the account would be locked without the cache, or `None` if the name has no failures.
    pub(super) fn locked_until(&self, name: &NameKey) -> Option<Tick> {
        self.set(name).lock().streaks.iter().find(|streak| streak.name == *name).map(|streak| streak.locked_until)
    }

    pub(super) fn page(&self, first: usize) -> Page {
        let mut page = Page { first, sets: Vec::new() };
        let mut bytes = 0;
        for set in self.0.iter().skip(first) {
            for streak in &*page.sets.push_mut(set.lock().streaks.clone()) {
                bytes += size_of::<FailureStreak>() + streak.sent.len() * size_of::<Tick>();
            }
            if bytes > Page::BYTES {
                break;
            }
        }
        page
    }

    pub(super) fn replace(&self, page: Page) {
        for (set, streaks) in self.0.iter().skip(page.first).zip(page.sets) {
            set.lock().streaks = streaks;
        }
    }

    fn set(&self, name: &NameKey) -> &Mutex<Set> {
        &self.0[set_of(name)]
    }
}

impl FailureStreak {
    /// Returns the series of consecutive failures of a name, and begins a new one if there is none or the directory has
    /// forgotten it.
    fn of<'a>(set: &'a mut Set, name: &NameKey, policy: &LockoutPolicy, now: Tick) -> &'a mut Self {
        let is_forgotten = |streak: &Self| {
            now >= streak.locked_until
                && policy.window.is_some_and(|window| now > streak.last.after(window + TIMESTAMP_ROUNDING))
        };
        let weight = |streak: &Self| {
            let is_active = now <= streak.last.after(ACTIVE_FOR);
            (now < streak.locked_until, is_active, streak.sent.len())
        };
        let new = || Self {
            name: *name,
            sent: VecDeque::new(),
            throttled: PasswordCounter::NONE,
            reached: 0,
            unavoidable: 0,
            last: now,
            locked_until: Tick(0),
        };
        let Set { streaks, lost_until } = set;
        let own = streaks.iter().position(|streak| streak.name == *name);
        if let Some(at) = own.or_else(|| streaks.iter().position(is_forgotten)) {
            if is_forgotten(&streaks[at]) {
                streaks[at] = new();
            }
            return &mut streaks[at];
        }
        let is_full =
            streaks.len() >= NAMES_PER_SET || streaks.len() * policy.max_failures as usize >= FAILURES_PER_SET;
        if is_full && let Some(at) = (0..streaks.len()).min_by_key(|&at| weight(&streaks[at])) {
            *lost_until = Some(streaks.swap_remove(at).last).max(*lost_until);
        }
        streaks.push_mut(new())
    }

    /// Returns the number of failed binds that prove a lockout.
    ///
    /// Without the proxy, a throttled password might have logged in and reset the failure count. With twice the
    /// threshold, there are enough failures on one side of that login.
    fn needed(&self, policy: &LockoutPolicy) -> usize {
        let threshold = policy.max_failures as usize;
        if self.throttled == PasswordCounter::NONE { threshold } else { 2 * threshold }
    }

    fn count(&mut self, failed: Failed, policy: &LockoutPolicy, now: Tick) {
        let (reached, unavoidable) = match failed {
            Failed::Here(_) => (0, 0),
            Failed::Throttled(password) => {
                // The user may be retyping the correct password, in which case each attempt would have been a login.
                if self.throttled.includes(password) {
                    self.sent.clear();
                }
                self.throttled = self.throttled.and(password);
                (0, 0)
            }
            Failed::Forwarded(_) | Failed::LockedOrDisabled { .. } => (1, 1),
            Failed::InShadow { passwords: _, avoidable } => (1, u32::from(!avoidable)),
        };
        self.reached = self.reached.saturating_add(reached);
        self.unavoidable = self.unavoidable.saturating_add(unavoidable);
        self.last = now;
        let counts = |sent: &Tick| policy.window.is_none_or(|window| now < sent.after(window));
        while self.sent.len() >= self.needed(policy) || self.sent.front().is_some_and(|sent| !counts(sent)) {
            self.sent.pop_front();
        }
        self.sent.push_back(now);
    }

    fn restart(&mut self, locked_until: Tick) {
        let Self { name: _, sent, throttled, reached, unavoidable, last: _, locked_until: locked } = self;
        sent.clear();
        *throttled = PasswordCounter::NONE;
        (*reached, *unavoidable, *locked) = (0, 0, locked_until);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Digest;

    const MINUTE: u64 = 60_000;
    const ALICE: NameKey = NameKey([1; 16]);
    const HERE: Failed = Failed::Here(NONE);
    const FORWARDED: Failed = Failed::Forwarded(NONE);
    const NONE: PasswordCounter = PasswordCounter::NONE;

    fn in_shadow(avoidable: bool) -> Failed {
        Failed::InShadow { passwords: NONE, avoidable }
    }

    /// Five failures within 30 minutes lock the account for 30 minutes.
    fn policy() -> LockoutPolicy {
        let half_an_hour = Some(Duration::from_secs(1800));
        LockoutPolicy { max_failures: 5, window: half_an_hour, lockout: half_an_hour }
    }

    /// Returns the minutes at which a lockout was prevented.
    fn prevented(policy: &LockoutPolicy, binds: impl IntoIterator<Item = (u64, Failed)>) -> Vec<u64> {
        let lockouts = Lockouts::default();
        let counts = |&(minute, failed): &(u64, Failed)| {
            lockouts.failed(&ALICE, failed, policy, |_| Some(1), Tick(minute * MINUTE))
        };
        binds.into_iter().filter(counts).map(|(minute, _)| minute).collect()
    }

    #[test]
    fn a_device_that_keeps_sending_an_old_password_counts_as_a_prevented_lockout() {
        let every = |minutes: u64, last: u64| {
            (0..=last).step_by(minutes as usize).map(|minute| (minute, if minute == 0 { FORWARDED } else { HERE }))
        };
        // The fifth failure locks the account for 30 minutes, and then counting restarts.
        assert_eq!(prevented(&policy(), every(5, 120)), [20, 70, 120]);
        // Some directories forget each failure after half an hour, and never count five.
        assert_eq!(prevented(&policy(), every(10, 600)), [] as [u64; 0]);
        let permanent = LockoutPolicy { window: None, lockout: None, ..policy() };
        assert_eq!(prevented(&permanent, every(60, 60 * 48)), [240, 240 + 60 * 28]);
        let huge = LockoutPolicy { max_failures: 1_000_000, ..policy() };
        assert_eq!(prevented(&huge, every(1, 2000)), [] as [u64; 0]);
    }

    #[test]
    fn a_lockout_caused_by_forwarded_guesses_is_not_counted_as_prevented() {
        assert_eq!(prevented(&policy(), (0..20).map(|minute| (minute, FORWARDED))), [] as [u64; 0]);
        let mixed = [FORWARDED, HERE, FORWARDED, HERE, FORWARDED];
        assert_eq!(prevented(&policy(), (0..).zip(mixed)), [4]);
    }

    #[test]
    fn a_throttled_password_is_treated_as_possibly_correct() {
        let throttled = |password: u64| Failed::Throttled(PasswordCounter::one(&Digest([password as u8; 16])));
        assert_eq!(prevented(&policy(), (0..25).map(|minute| (minute, throttled(1)))), [] as [u64; 0]);
        let beside_a_phone = (0..25).map(|minute| (minute, if minute % 4 == 0 { throttled(1) } else { HERE }));
        assert_eq!(prevented(&policy(), beside_a_phone), [] as [u64; 0]);
        assert_eq!(prevented(&policy(), (0..25).map(|minute| (minute, throttled(minute)))), [9]);
    }

    #[test]
    fn a_lockout_is_not_counted_as_prevented_if_the_account_may_not_exist_or_was_locked_anyway() {
        let lockouts = Lockouts::default();
        let fail =
            |known: Option<u32>, minute| lockouts.failed(&ALICE, HERE, &policy(), |_| known, Tick(minute * MINUTE));
        assert!((0..6).all(|minute| !fail(None, minute)), "there may be no such account");
        assert!(!fail(Some(5), 6), "other members sent enough to lock it");
        assert!(fail(Some(4), 7));
    }

    #[test]
    fn a_success_ends_the_failure_streak() {
        let lockouts = Lockouts::default();
        let fail = |minute| lockouts.failed(&ALICE, HERE, &policy(), |_| Some(1), Tick(minute * MINUTE));
        assert!((0..4).all(|minute| !fail(minute)));
        lockouts.succeeded(&ALICE, Tick(4 * MINUTE));
        assert!((4..8).all(|minute| !fail(minute)));
        assert!(fail(8));
        lockouts.succeeded(&ALICE, Tick(9 * MINUTE));
        assert!((9..30).all(|minute| !fail(minute)), "without the cache, it would still be locked");
    }

    #[test]
    fn shadow_mode_reports_which_lockouts_enforce_would_prevent() {
        let lock = |avoidable: [bool; 5], known| {
            let lockouts = Lockouts::default();
            for (minute, avoidable) in (0..).zip(avoidable) {
                let failed = in_shadow(avoidable);
                assert!(!lockouts.failed(&ALICE, failed, &policy(), |_| Some(0), Tick(minute * MINUTE)));
            }
            let result = lockouts.locked(&ALICE, &policy(), known, Tick(5 * MINUTE));
            assert_eq!(lockouts.locked(&ALICE, &policy(), known, Tick(5 * MINUTE)), None, "it is the same");
            result
        };
        assert_eq!(lock([false, true, true, true, true], 1), Some(true));
        assert_eq!(lock([false; 5], 5), Some(false), "different passwords each time");
        assert_eq!(lock([false, true, true, false, true], 5), Some(false), "other members would have sent more");
        assert_eq!(lock([false, false, false, false, true], 4), Some(true));
    }

    #[test]
    fn a_flood_of_names_does_not_evict_a_name_that_fails_repeatedly() {
        let lockouts = Lockouts::default();
        let fail = |name: NameKey, minute| lockouts.failed(&name, HERE, &policy(), |_| Some(1), Tick(minute * MINUTE));
        assert!(!fail(ALICE, 0));
        for minute in 0..3 {
            assert!(!fail(ALICE, minute));
            for other in 2..=200_u8 {
                let mut bytes = [1; 16];
                bytes[15] = other;
                assert!(!fail(NameKey(bytes), minute));
            }
        }
        assert!(fail(ALICE, 3));
        assert_eq!(lockouts.lost_until(), Some(Tick(2 * MINUTE)));
    }
}
