//! What is written to the store after the proxy has decided to reject a password, and the answer that its client gets.

use std::sync::Arc;

use super::FlowContext;
use crate::account::{Kind, decide};
use crate::decision::accounts::Read;
use crate::decision::judge::{Evidence, ValidFailure, tries};
use crate::decision::step::Driver;
use crate::store::record::{EventKind, FailedAttempt, PresentedPassword, Record, RecordKey};
use crate::store::{BindCache, Credential, PasswordTags, StoreEffect, Verdict};

impl<D: Driver> FlowContext<'_, D> {
    /// Returns the answer to a known-bad password. If the password has failed under another name of the account, the
    /// failure is copied to this name, so that the next attempt is answered from the cache without a read.
    pub(super) fn remember_as_wrong(&mut self, evidence: &Evidence<'_>, read: &Read) -> Arc<Verdict> {
        let (credential, now) = (&self.flow.credential, self.now);
        if let Some(remembered) = self.cache.remembered(credential, now).filter(|_| evidence.is_refused_by_name()) {
            return remembered.verdict;
        }
        let verdict = self.refusal_after(read);
        if let Some((ValidFailure { failure, version }, state)) = evidence.valid_failure().zip(read.state()) {
            self.out.effects.extend(self.cache.copy_failure_to_name(credential, failure, version, &verdict, now));
            self.out.effects.extend(self.cache.link_names(credential.name, state, now));
        }
        verdict
    }

    /// Returns the answer to a password that is throttled.
    ///
    /// The failure of a stale password is copied to this name with its TTL already expired. The cache then rejects it
    /// only for as long as this account read is used: a phone does not cause a read with each attempt, and the password
    /// is still sent as soon as a later read shows that the account can afford another failure.
    pub(super) fn remember_refusal(&mut self, evidence: &Evidence<'_>, is_stale: bool, read: &Read) -> Arc<Verdict> {
        let (credential, verdict, now) = (&self.flow.credential, self.refusal_after(read), self.now);
        let Some(state) = read.state() else { return verdict };
        self.out.effects.extend(self.cache.link_names(credential.name, state, now));
        if is_stale {
            self.accounts.throttle_stale(&credential.name);
            if let Some((at, failed)) = evidence.failure() {
                let ended = (at, FailedAttempt { until: now, ..failed });
                let version = Some(decide::for_ttl(state.password_version));
                self.out.effects.extend(self.cache.copy_failure_to_name(credential, ended, version, &verdict, now));
            }
            self.out.effects.extend(self.cache.keep_ended_failure(credential, state.password_version, now));
        }
        verdict
    }

    /// Counts a throttled password, and records it so that its next attempt is recognized as a repetition. Returns
    /// `spent`, the account's failure count, if it is the first password that is throttled at that count.
    pub(super) fn record_as_throttled(
        &mut self,
        record_key: RecordKey,
        record: Arc<Record>,
        password: PasswordTags,
        is_stale: bool,
        spent: u32,
        read: &Read,
    ) -> Option<u32> {
        let began_at = record.hold_began(spent).is_none().then_some(spent);
        let tries = record.held(password).map_or(0, |held| held.tries).saturating_add(1);
        let counted = self.events_of_guess(&record, password, read);
        // Adding an event would copy the record while we still hold it.
        drop(record);
        self.count_guess(record_key, password, counted, read);
        let (source, version) = (self.flow.source.tag(), read.state().map(|state| state.password_version));
        let presented = PresentedPassword { password: password.current, source, version, is_stale };
        if began_at.is_some() {
            self.add_event(record_key, EventKind::HoldBegan { spent }, self.now);
        }
        self.add_event(record_key, EventKind::Throttled { presented, tries }, self.now);
        began_at
    }

    /// Returns whether a throttled password has yet to be checked by the directory, or `None` if the account's record
    /// does not show it as throttled. It has been checked if it has failed since it was throttled, or since the last
    /// password change, like a phone's password that is throttled after its TTL.
    pub(super) fn is_throttled_untried(&self) -> Option<bool> {
        let selected = self.flow.admission.record_key.map(|(record_key, _)| record_key);
        let record_key = selected.or_else(|| Some(self.cache.record_of(&self.flow.credential)?.0))?;
        let record = self.cache.record(record_key);
        let password = self.cache.hasher().password_tags(record_key, self.secret());
        let held = record.held(password)?;
        let Some((at, failed)) = record.failure(password) else { return Some(true) };
        Some(at < held.at && failed.presented.version != held.presented.version)
    }

    /// The name's last answer may say that the password has expired. The user must not get that answer after changing
    /// the password.
    fn refusal_after(&self, read: &Read) -> Arc<Verdict> {
        let verdict = self.refusal(read.kind);
        if verdict.tells_of_expiry() && read.state().is_some_and(|state| state.expired_password.is_none()) {
            return self.cache.general_refusal().unwrap_or_else(|| Arc::new(Verdict::invalid_credentials()));
        }
        verdict
    }

    pub(super) fn refusal(&self, kind: Option<Kind>) -> Arc<Verdict> {
        wrong_password(self.cache, &self.flow.credential, kind)
    }
}

/// Returns an answer that is indistinguishable from the directory's own answer to an incorrect password. Otherwise, an
/// attacker could see which guesses were never checked, and retry them later.
pub(super) fn wrong_password<W>(cache: &BindCache<W>, credential: &Credential, kind: Option<Kind>) -> Arc<Verdict> {
    cache.usual_refusal(&credential.name).unwrap_or_else(|| {
        Arc::new(match kind {
            Some(Kind::ActiveDirectory) => Verdict::of_active_directory(),
            Some(Kind::OpenLdap | Kind::DirectoryServer389 | Kind::FreeIpa | Kind::OpenDj) | None => {
                Verdict::invalid_credentials()
            }
        })
    })
}

/// Marks a known-bad password as stale in the account's record once it has been sent as many times as the threshold,
/// because it is then probably stored in a device.
///
/// Only this member counts the cache hits, and a flush deletes them. Without the mark, a phone's old password would be
/// unknown again after a flush, and take the attempt that the help desk intended for the user.
#[must_use = "effects must be published"]
pub(super) fn mark_stale_if_from_device<W>(
    cache: &BindCache<W>,
    credential: &Credential,
    secret: &[u8],
    threshold: u32,
) -> Option<StoreEffect> {
    let (record_key, record) = cache.record_of(credential)?;
    let password = cache.hasher().password_tags(record_key, secret);
    let (at, failed) = record.failure(password)?;
    if failed.presented.is_stale || tries(&record, password, cache.shards().hits(credential)) < threshold {
        return None;
    }
    // Adding an event would copy the record while we still hold it.
    drop(record);
    let presented = PresentedPassword { is_stale: true, ..failed.presented };
    cache.add_event(record_key, EventKind::Failed(FailedAttempt { presented, ..failed }), at)
}
