//! The guess limit.
//!
//! Soft lockout would forward the known-good password, so each password that it throttles tells an attacker as much as
//! a failure at the directory. The members therefore count these *guesses*. When the directory would have locked the
//! account for them, a *prevented lockout* begins, and lasts as long as the real lockout would. It allows
//! `extraGuesses` more guesses: at half of that number, the guessing sources are *blocked*, and at the full number, all
//! sources are.

use std::time::Duration;

use super::spent::FailureCount;
use crate::account::guess_rate::GUESSES_OF_ATTACKER;
use crate::account::{AccountState, DirectoryTime, PasswordVersion};
use crate::store::record::{AccountEvent, EventKind, GuessCount, GuessingSource, PreventedLock, Record, SourceTag};
use crate::store::{Origin, PasswordTag, PasswordTags, Source};
use crate::time::Tick;

impl Block {
    /// Returns the blocked sources according to the account's record alone. A read of the account may show that a new
    /// password has ended the block.
    pub fn without_read(record: &Record, extra: u32, now: Tick) -> Option<Self> {
        GuessLimit { record, extra, state: None, flushed_at: record.failures_forgotten_at(), now }.block()
    }
}

/// The guesses at one account at one moment.
#[derive(Clone, Copy, Debug)]
pub(in crate::decision) struct GuessLimit<'a> {
    pub record: &'a Record,
    /// `extraGuesses`.
    pub extra: u32,
    /// `None` if the account has not been read.
    pub state: Option<&'a AccountState>,
    /// The last flush of this account.
    pub flushed_at: Option<Tick>,
    pub now: Tick,
}

/// The blocked sources of an account, which get "wrong password" for every password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    pub sources: BlockedSources,
    /// The end of the prevented lockout, the period for which the account would be locked without the proxy.
    pub until: Tick,
    /// The number of guesses since the prevented lockout began.
    pub guesses: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BlockedSources {
    All,
    /// The guessing sources; never empty. A client of a named application stands for all its clients, and any other
    /// IPv6 address for its /64.
    Guessing(Vec<Source>),
}

/// A bind whose source is blocked.
#[derive(Clone, Copy, Debug)]
pub(in crate::decision) struct BindOfBlockedSource {
    /// Set for the first blocked bind, which is reported. This event tells all members not to report later ones.
    pub first: Option<AccountEvent>,
}

/// A password that counts toward the guess limit.
#[derive(Clone, Copy, Debug)]
pub(in crate::decision) struct Guess {
    pub member: Origin,
    pub password: PasswordTag,
    pub source: Source,
}

impl Block {
    pub fn applies_to(&self, source: Source) -> bool {
        match &self.sources {
            BlockedSources::All => true,
            BlockedSources::Guessing(sources) => sources.iter().any(|blocked| blocked.tag() == source.tag()),
        }
    }
}

/// Returns true if the password would be a guess that has not been counted. `version` is the account's present one.
///
/// A device that repeats its old password or token learns nothing new. After a password change, a repeated password
/// does reveal something, so it counts again: otherwise, an attacker could retry all earlier guesses against each new
/// password for free. The former password is not a guess at all, and Active Directory would not count it either.
pub(in crate::decision) fn is_uncounted(
    record: &Record,
    password: PasswordTags,
    version: Option<PasswordVersion>,
) -> bool {
    if record.successes().any(|right| password.has(right)) {
        return false;
    }
    match record.held(password) {
        Some(held) => {
            let has_changed = held.presented.version.zip(version).is_some_and(|(then, now)| then != now);
            has_changed || record.last_unseen_change() > Some(held.at)
        }
        // A password whose bind got an error was counted as a guess, but not recorded as throttled. It must not count
        // again, because a service would retry its new password all the time.
        None => !record.guess_counts().any(|(_, count)| password.has(count.last_password)),
    }
}

impl GuessLimit<'_> {
    /// Returns the prevented lockout (the period for which the account would be locked without the proxy) that is in
    /// force, with the time at which it was recorded.
    #[inline]
    fn lock(&self) -> Option<(Tick, PreventedLock)> {
        self.unread_lock().filter(|(_, lock)| !self.is_ended_by_read(lock))
    }

    /// Like [`Self::lock`], but from the account's record alone, without an account read.
    #[inline]
    fn unread_lock(&self) -> Option<(Tick, PreventedLock)> {
        self.record.prevented_lock().filter(|(_, lock)| self.now < lock.until && self.flushed_at < Some(lock.began))
    }

    /// Returns true if the password was changed during the prevented lockout, or the account has become exempt or
    /// ceased to be.
    fn is_ended_by_read(&self, lock: &PreventedLock) -> bool {
        if self.state.is_none() {
            return false;
        }
        let (version, _) = self.newest_version();
        version != lock.version || lock.blocks_sources != self.can_block_sources()
    }

    /// Returns the password version of the read with the time of its change, or those of the last prevented lockout if
    /// they are newer.
    ///
    /// A lagging replica keeps showing the former version. If each switch between the two counted as a change, an
    /// attacker whose binds reach both servers would have no limit.
    fn newest_version(&self) -> (Option<PasswordVersion>, Option<DirectoryTime>) {
        let changed = self.state.and_then(|state| state.changed.time());
        match self.record.prevented_lock() {
            Some((_, lock)) if changed < lock.changed => (lock.version, lock.changed),
            Some(_) | None => (self.state.map(|state| state.password_version), changed),
        }
    }

    /// Returns true if the directory is known to lock the account. For the root DN or an exempt service account the
    /// directory may never lock it, and an attacker must not be able to halt an application by typing the name of its
    /// account.
    fn can_block_sources(&self) -> bool {
        self.state.is_some_and(|state| !state.policy.is_exempt())
    }

    fn end_of(&self, lock: &PreventedLock) -> Tick {
        self.flushed_at.filter(|flushed| *flushed >= lock.began).map_or(lock.until, |flushed| flushed.min(lock.until))
    }

    /// Returns the guesses since the prevented lockout began. A login does not reset them, or a polling phone would
    /// reset the guess limit every minute.
    fn guesses_in(&self, lock: &PreventedLock) -> u32 {
        self.sum(|count| count.since > lock.began)
    }

    fn sum(&self, counts: impl Fn(&GuessCount) -> bool) -> u32 {
        let counting = self.record.guess_counts().filter(|(_, count)| counts(count));
        counting.fold(0, |sum, (_, count)| count.guesses.saturating_add(sum))
    }

    /// Returns the last time at which the directory would have reset its failure count. Four guesses between any two
    /// logins would not lock the account in the directory, so they must not add up here.
    fn restarted_at(&self) -> Tick {
        let lock_ended = self.record.prevented_lock().map(|(_, lock)| self.end_of(&lock));
        let restarts = [lock_ended, self.flushed_at, self.record.last_success(), self.record.counter_reset_at()];
        restarts.into_iter().flatten().max().unwrap_or_default()
    }

    /// Returns the sources that are blocked.
    pub fn block(&self) -> Option<Block> {
        let (_, lock) = self.lock().filter(|(_, lock)| lock.blocks_sources)?;
        let guesses = self.guesses_in(&lock);
        if guesses >= self.extra {
            return Some(Block { sources: BlockedSources::All, until: lock.until, guesses });
        }
        let blocked = self.record.guessing_sources(&lock).filter(|(_, it)| self.is_blocked_alone(it, guesses));
        let sources: Vec<Source> = blocked.map(|(_, guessing)| guessing.source).collect();
        (!sources.is_empty()).then_some(Block {
            sources: BlockedSources::Guessing(sources),
            until: lock.until,
            guesses,
        })
    }

    /// Returns `None` unless this source is blocked. It does not allocate.
    #[inline]
    pub fn blocked_bind(&self, source: Source) -> Option<BindOfBlockedSource> {
        let (at, lock) = self.lock().filter(|(_, lock)| lock.blocks_sources)?;
        let guesses = self.guesses_in(&lock);
        // The event that notes the first blocked bind is dated immediately after the one that it replaces. So two
        // members write the same event, and it cannot replace the later event of a prevented lockout that has ended in
        // the meantime.
        let (at, kind, is_known) = if guesses >= self.extra {
            (at, EventKind::PreventedLock(PreventedLock { has_blocked_all: true, ..lock }), lock.has_blocked_all)
        } else {
            let guessing = self.record.guessing_source(&lock, source.tag());
            let (at, guessing) = guessing.filter(|(_, guessing)| self.is_blocked_alone(guessing, guesses))?;
            (at, EventKind::GuessingSource(GuessingSource { was_blocked: true, ..guessing }), guessing.was_blocked)
        };
        Some(BindOfBlockedSource { first: (!is_known).then_some(AccountEvent { at: at.next(), kind }) })
    }

    /// Blocking the attacker's source at half of the guess limit keeps the other half from being used. So the user
    /// loses access to the attacked mail server, but not to the VPN or the wiki.
    fn is_blocked_alone(&self, guessing: &GuessingSource, guesses: u32) -> bool {
        guesses >= self.extra / 2 && guessing.guesses >= GUESSES_OF_ATTACKER
    }

    /// Returns true if this source has guessed, and was blocked until less than `time` ago.
    pub(super) fn has_blocked_within(&self, source: SourceTag, time: Duration) -> bool {
        let Some((_, lock)) = self.record.prevented_lock() else { return false };
        let Some((_, guessing)) = self.record.guessing_source(&lock, source) else { return false };
        (guessing.was_blocked || lock.has_blocked_all) && self.now < self.end_of(&lock).after(time)
    }

    /// Returns true if this password has been throttled during the current prevented lockout, so that it is not counted
    /// again.
    ///
    /// A change would have ended the prevented lockout, so another version only means that a replica is behind. If each
    /// switch between the two servers counted, a phone with one old password would get its address blocked.
    pub fn has_throttled(&self, password: PasswordTags) -> bool {
        let Some(((_, lock), held)) = self.lock().zip(self.record.held(password)) else { return false };
        held.at > lock.began && self.record.last_unseen_change() <= Some(held.at)
    }

    /// Returns true if no more passwords may be throttled, because the attacker cannot be blocked. The directory then
    /// decides, as it does without the proxy.
    pub fn leaves_it_to_directory(&self) -> bool {
        self.lock().is_some_and(|(_, lock)| !lock.blocks_sources && self.guesses_in(&lock) >= self.extra / 2)
    }

    /// Returns the event by which all members learn what this read has shown: that the prevented lockout is over, or
    /// that the guess count restarts, as after a Kerberos logon. `was_emptied` says whether the directory's failure
    /// count has gone back to 0, and is `None` if no lockout policy is known.
    pub fn event_of_read(&self, was_emptied: Option<bool>) -> Option<AccountEvent> {
        if let Some((at, lock)) = self.unread_lock() {
            let (version, changed) = self.newest_version();
            let ended = EventKind::PreventedLock(PreventedLock { until: self.now, version, changed, ..lock });
            return self.is_ended_by_read(&lock).then_some(AccountEvent { at: self.now.max(at.next()), kind: ended });
        }
        let last_began = self.record.guess_counts().map(|(_, count)| count.since).max()?;
        if last_began <= self.restarted_at() {
            return None;
        }
        // The failure count was reset only if it has lost all of its failures. OpenLDAP expires them one by one, and an
        // attacker could spread them out to restart the guess count with each expiry.
        let oldest = self.state.and_then(|state| state.failures_began);
        let has_only_newer = oldest.zip(self.newest_shown()).is_some_and(|(oldest, known)| oldest > known);
        // A password change leaves Active Directory's failure count as it is. But if the guesses at the former password
        // went on counting, the first attempt with the new password could begin a prevented lockout.
        let has_changed = self.state.and_then(|state| state.changed.time()) > self.newest_shown();
        let is_reset = was_emptied? || has_only_newer || has_changed;
        is_reset.then_some(AccountEvent { at: self.now.max(last_began), kind: EventKind::CounterReset })
    }

    fn newest_shown(&self) -> Option<DirectoryTime> {
        self.record.guess_counts().filter_map(|(_, count)| count.newest_shown).max()
    }

    /// Returns the events that count a guess.
    pub fn events_of_guess(&self, guess: Guess, failures: &FailureCount<'_>) -> Vec<AccountEvent> {
        if let Some((_, lock)) = self.lock() {
            let count = self.raised_count(guess, lock.began, |count| count.since > lock.began);
            return [count].into_iter().chain(self.raised_source(guess.source, &lock, 1)).collect();
        }
        let restarted_at = self.restarted_at();
        let counts = |count: &GuessCount| {
            count.since > restarted_at && failures.policy.window.is_none_or(|it| self.now < count.since.after(it))
        };
        let count = self.raised_count(guess, restarted_at, counts);
        // In 389 DS and Samba, the failures outlast a lockout. The account is then not locked, but one failure short of
        // the next lockout.
        let spent = failures.spent_for_certain().min(failures.policy.max_failures.saturating_sub(1));
        let all_failures = spent.saturating_add(self.sum(counts)).saturating_add(1);
        // Reaching the threshold is not enough, because one of these passwords may be the user's new password.
        if all_failures <= failures.policy.max_failures {
            return vec![count];
        }
        let began = self.record.guess_counts().map(|(_, count)| count.since).fold(count.at, Tick::max);
        let (version, changed) = self.newest_version();
        let lock = PreventedLock {
            began,
            until: began.after(failures.policy.prevented_lock_time()),
            version,
            changed,
            blocks_sources: self.can_block_sources(),
            has_blocked_all: false,
        };
        let at = self.record.prevented_lock().map_or(began, |(earlier, _)| began.max(earlier.next()));
        let event = AccountEvent { at, kind: EventKind::PreventedLock(lock) };
        [count, event].into_iter().chain(self.raised_source(guess.source, &lock, 0)).collect()
    }

    /// Returns this member's guess count for the account, increased by one. If `counts` says that the earlier guesses
    /// no longer count, the count restarts after `restarted_at`.
    fn raised_count(&self, guess: Guess, restarted_at: Tick, counts: impl Fn(&GuessCount) -> bool) -> AccountEvent {
        let own = self.record.guess_counts().find(|(_, count)| count.member == guess.member);
        let now = self.now.max(restarted_at.next());
        let (since, earlier) = match own {
            Some((_, own)) if counts(&own) => (own.since, own.guesses),
            Some(_) | None => (now, 0),
        };
        let shown = self.state.and_then(|state| state.last_failure.max(state.failures_began).max(state.changed.time()));
        let count = GuessCount {
            member: guess.member,
            since,
            guesses: earlier.saturating_add(1),
            last_password: guess.password,
            newest_shown: shown.max(self.newest_shown()),
        };
        AccountEvent { at: own.map_or(now, |(at, _)| now.max(at.next())), kind: EventKind::Guesses(count) }
    }

    /// Returns the event that adds `more` guesses to this source's count, unless it has enough guesses to be blocked
    /// already.
    fn raised_source(&self, source: Source, lock: &PreventedLock, more: u8) -> Option<AccountEvent> {
        let known = self.record.guessing_source(lock, source.tag());
        let (at, earlier) = known.map_or((lock.began, 0), |(at, guessing)| (at, guessing.guesses));
        if earlier >= GUESSES_OF_ATTACKER {
            return None;
        }
        let kind = EventKind::GuessingSource(GuessingSource { source, guesses: earlier + more, was_blocked: false });
        Some(AccountEvent { at: self.now.max(at.next()), kind })
    }
}
