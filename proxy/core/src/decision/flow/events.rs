//! Updates the record of an account (the history that all members share) with the results of reads and the directory's
//! answers.

use std::sync::Arc;

use super::{FlowContext, Forwarded};
use crate::account::decide::{self, Refused};
use crate::account::{AccountState, PasswordVersion};
use crate::decision::accounts::Read;
use crate::decision::judge::LEVEL_AFTER_RETRY;
use crate::decision::step::Driver;
use crate::store::record::{EventKind, FailedAttempt, PresentedPassword, Record, RecordKey, Validity};
use crate::store::{PasswordTags, StoreEffect, VerdictClass};
use crate::time::Tick;

/// A bind that the directory has answered.
pub(super) struct Answered<'a> {
    pub(super) sent: &'a Forwarded,
    /// The account read that followed the directory's rejection of the bind.
    pub(super) after: Option<&'a Read>,
    /// Set if the read after the rejection has found the account.
    pub(super) refused: Option<Refused<'a>>,
    /// True if the directory rejects every password of the account, because it has no grace login left.
    pub(super) is_for_expiry: bool,
}

type Events = Vec<(EventKind, Tick)>;

/// The account record in which the directory's answer to a bind is stored.
struct TargetRecord {
    record_key: RecordKey,
    record: Arc<Record>,
    password: PasswordTags,
}

impl<D: Driver> FlowContext<'_, D> {
    /// Notes which of the forwarded failures this server's failure count now includes.
    ///
    /// An OpenLDAP consumer shows a failure only after the provider has replicated it back, so the proxy counts the
    /// failure itself until then. Without this note, the proxy would mistake the help desk's unlock for such a delay,
    /// and keep throttling the user's password for minutes.
    pub(super) fn note_shown_failures(&mut self, record_key: RecordKey, read: &Read) {
        let Some(counter) = read.state().and_then(|state| state.failures) else { return };
        let is_shown =
            |(_, failed): &(Tick, FailedAttempt)| failed.shown_by.is_none() && (1..=counter).contains(&failed.spent);
        let shown: Vec<_> = self.cache.record(record_key).failures().filter(is_shown).collect();
        for (at, failed) in shown {
            let shown = FailedAttempt { shown_by: Some(read.server.current), ..failed };
            self.add_event(record_key, EventKind::Failed(shown), at);
        }
    }

    /// Records a change of the password, if the read shows a password version that differs from the one in the
    /// account's record.
    ///
    /// Routine logins read nothing, so the other members would keep sending the former password as known-good,
    /// concurrently with any guesses. Once they have this event, the former password needs the mutex on the account
    /// like any other.
    pub(super) fn note_change(&mut self, record_key: RecordKey, read: &Read) {
        let Some(version) = read.state().map(|state| state.password_version) else { return };
        let known =
            Some(self.cache.record(record_key)).and_then(|record| record.last_success().zip(record.last_version()));
        if let Some((succeeded_at, _)) = known.filter(|(_, known)| *known != version) {
            // The member that has seen the last success may have a clock that is ahead. The password change must still
            // sort after it, or it would look as if the user had logged in since.
            let at = self.now.max(succeeded_at.next());
            self.add_event(record_key, EventKind::Changed(version), at);
        }
    }

    /// Writes the directory's answer into the account's record. `effects` has what the cache has learned for the name,
    /// and gets what is learned for the account.
    pub(super) fn record_answer(&self, answered: &Answered<'_>, class: VerdictClass, effects: &mut Vec<StoreEffect>) {
        // If a busy service's password is changed, the logins in flight can lock its account. None of them would be
        // recorded as a failure, and `explain` would send the help desk to look for failures that bypassed the proxy.
        if let Some(refused) = answered.refused
            && !class.is_wrong()
            && refused.may_have_locked()
        {
            let record_key = RecordKey::Account(refused.after.account);
            effects.extend(self.cache.add_event(record_key, EventKind::RefusedAtLock, answered.sent.at));
        }
        let Some(target) = self.target_record(answered, class) else { return };
        let (cache, credential, Answered { sent, after, .. }) = (self.cache, &self.flow.credential, answered);
        let events = if class.is_right() {
            self.success_events(sent, &target)
        } else {
            self.failure_events(answered, &target, effects)
        };
        let TargetRecord { record_key, record, password } = target;
        // The user tried a new password too early under one name, and now it succeeds under another. The first name
        // must stop rejecting it. That name's entries are hashed together with the name, so this password cannot be
        // singled out, and all of them are cleared.
        if class.is_right() && record.failure(password).is_some() {
            let others = record.names().filter(|name| !credential.name_keys().has(*name));
            effects.extend(others.map(|name| cache.end_failures(&name, sent.at)));
        }
        // Adding an event would copy the record while we still hold it.
        drop(record);
        effects.extend(events.into_iter().filter_map(|(kind, at)| cache.add_event(record_key, kind, at)));
        if let Some(state) = after.and_then(Read::state).or(sent.state()).filter(|_| class.is_wrong()) {
            effects.extend(cache.link_names(credential.name, state, self.now));
        }
        if let Some(after) = after {
            self.accounts.note(cache, credential.name, after, self.now);
        }
    }

    /// Returns the account record in which the directory's answer is stored, or `None` if it is not worth recording.
    fn target_record(&self, answered: &Answered<'_>, class: VerdictClass) -> Option<TargetRecord> {
        let Answered { sent, after, .. } = answered;
        let (credential, selected) = (&self.flow.credential, self.flow.admission.record_key.map(|(key, _)| key));
        let is_worth_recording = class.is_wrong() || (class.is_right() && selected.is_some());
        if !is_worth_recording || !self.flow.protection.reads_accounts() {
            return None;
        }
        // The latest read decides. If the account was deleted or renamed meanwhile, this failure says nothing about its
        // password, and must not go into its record.
        let read = after.and_then(|read| read.record_key(credential.name));
        let record_key = read.or(selected).or_else(|| Some(self.cache.record_of(credential)?.0))?;
        let record = self.cache.record(record_key);
        // A name without an account needs a record only for the soft lockout, which counts its failures there.
        let is_needed =
            record_key.account().is_some() || sent.spent.is_some() || !record.has_no_attempts_since_success();
        if !is_needed {
            return None;
        }
        let mut password = self.cache.hasher().password_tags(record_key, self.secret());
        // The failure counts, but the password may be correct and merely expired. If the failure were recorded against
        // this password, the password would become stale, and could be throttled after the expiry was lifted.
        if answered.is_for_expiry && class.is_wrong() {
            password = password.unrecognizable();
        }
        Some(TargetRecord { record_key, record, password })
    }

    fn success_events(&self, sent: &Forwarded, TargetRecord { record_key, record, password }: &TargetRecord) -> Events {
        let read = sent.state().map(|state| state.password_version);
        let known = record.good_password(*password);
        // The account's record knows this password and this name, and there is no failure to clear. An event for each
        // such login would be gossiped to all members for nothing.
        if read.is_none()
            && known.is_some()
            && record.has_no_attempts_since_success()
            && record.logins().any(|name| name == self.flow.credential.name)
        {
            return Vec::new();
        }
        let failed = record.failure(*password);
        if self.flow.admission.judgment.is_good() && failed.is_some() {
            // A service has two logins in flight when its password is changed. This one reached the directory just
            // before the change, but the other one's failure was answered first. Recording the success now would make
            // the former password known-good again, and it would be sent and fail once more.
            return Vec::new();
        }
        // Date the success by when it was sent, not by when it was answered. A guess that was answered in between may
        // have reached the directory after this login had reset the failure count, so it must keep counting.
        let at = sent.at.max(failed.map_or(Tick(0), |(at, _)| at)).next();
        let version = read.or_else(|| known?.version);
        let mut events = vec![(EventKind::Succeeded { password: password.current, version }, at)];
        if matches!(record_key, RecordKey::Account(_)) {
            events.push((EventKind::LoggedInAs(self.flow.credential.name), at));
        }
        // The password now succeeds although it failed earlier, and the account's password version is the same as then.
        // So it was changed where no attribute shows it, and an unchanged version must no longer keep this account's
        // failures cached for a day.
        let failed_under_this_version = |(_, failed): (Tick, FailedAttempt)| {
            failed.validity == Validity::UntilChange && failed.presented.version == read
        };
        events.extend(
            read.filter(|_| failed.is_some_and(failed_under_this_version))
                .map(|version| (EventKind::ChangedUnseen(version), at)),
        );
        events
    }

    fn failure_events(&self, answered: &Answered<'_>, target: &TargetRecord, learned: &[StoreEffect]) -> Events {
        let &Answered { sent, after, refused, is_for_expiry } = answered;
        let TargetRecord { record, password, .. } = target;
        let state = refused.map(|refused| refused.after).or(sent.state());
        let version = state.map(|state| state.password_version);
        let was_counted = refused.is_some_and(|refused| refused.was_counted());
        // A read-only domain controller shows no failure count, but passes the failure on to a writable one, where it
        // counts. So record the failure as already included in the count. Otherwise, two seconds later, a read at a
        // third controller would take it for a failure that was never counted, and allow more guesses than the
        // threshold.
        let is_counted_elsewhere = state.is_some_and(|it| it.failures.is_none() && it.directory.counts_per_server());
        let is_former = refused.is_some_and(|refused| refused.is_former_password());
        let earlier = record.failure(*password);
        let is_stale = sent.is_stale || is_former || earlier.is_some_and(|(_, it)| it.presented.is_stale);
        let source = self.flow.source.tag();
        let mut failed = FailedAttempt {
            presented: PresentedPassword { password: password.current, source, version, is_stale },
            validity: Validity::ThisNameOnly,
            until: self.now,
            level: 0,
            spent: failure_count_after(sent, refused),
            shown_by: after.map(|after| after.server.current).filter(|_| was_counted || is_counted_elsewhere),
        };
        let learned = learned.iter().find_map(|effect| match effect {
            StoreEffect::Learned { ttl, level, password_version, .. } => Some((*ttl, *level, *password_version)),
            _ => None,
        });
        // A password that bypassed the cache because the account was locked may still have its earlier failure in the
        // cache.
        let has_skipped_cache = self.flow.is_at_lockout() && learned.is_none();
        let identical =
            earlier.filter(|(at, it)| (*at >= sent.at || has_skipped_cache) && it.presented.version == version);
        if let Some((_, identical)) = identical.filter(|(_, identical)| identical.validity != Validity::ThisNameOnly) {
            // An identical bind was in flight too, and has failed first. The cache learns nothing from the second
            // failure, so keep the validity and the TTL of the first, and only raise the failure count.
            failed = FailedAttempt { spent: failed.spent.max(identical.spent), shown_by: failed.shown_by, ..identical };
        } else if let Some((ttl, level, tied_to)) = learned {
            let validity = validity(state, tied_to, was_counted, is_former);
            let level = if sent.is_retry { level.max(LEVEL_AFTER_RETRY) } else { level };
            failed = FailedAttempt { validity, until: self.now.after(ttl), level, ..failed };
        } else if is_former {
            // The cache has not stored this failure, as happens if a login with the same password succeeded while this
            // one was in flight. But the read shows a password change, so the password is incorrect now. Without this,
            // it would be sent again and cost another failure.
            failed.validity = Validity::Settling;
        }
        if is_for_expiry {
            failed.validity = Validity::ThisNameOnly;
        }
        // A success is dated one tick after it was sent, which may be later than `now`. The failure must sort after it,
        // or it would count as cleared by that login.
        let at = self.now.max(record.last_success().map_or(Tick(0), Tick::next));
        let purged_at = self.cache.record_purged_at(target.record_key, record);
        let unseen = state.filter(|_| was_counted).and_then(|state| unseen_change(target, state, purged_at, at));
        // This may be the first read that shows a password change. Record that now, so that the next password waits for
        // the logins that are still in flight with the former one.
        let has_logins = is_former || record.last_success().is_some();
        let changed = version.filter(|_| has_logins && record.last_version() != version).map(EventKind::Changed);
        unseen.into_iter().chain(changed.map(|kind| (kind, at))).chain([(EventKind::Failed(failed), at)]).collect()
    }
}

/// Returns the account's failure count including this failure, or 0 if the directory is known not to have counted it.
///
/// Active Directory does not count a recent former password, so a phone's old password must not use up the user's
/// failure budget there. OpenDJ counts nothing for an account that its policy exempts, so five guesses within a second
/// must not look like a prevented lockout. And if a password change has cleared the count between the two reads, the
/// earlier failures are gone, and this one is at most the first.
pub(super) fn failure_count_after(sent: &Forwarded, refused: Option<Refused<'_>>) -> u32 {
    let was_cleared = |it: Refused<'_>| it.has_changed_meanwhile() && !it.after.directory.keeps_failures_after_change();
    let own_count = sent.spent.filter(|_| !refused.is_some_and(was_cleared)).unwrap_or(0).saturating_add(1);
    let Some((refused, counter)) = refused.and_then(|it| Some((it, it.after.failures?))) else { return own_count };
    if refused.after.directory.counts_before_answering() && !refused.was_counted() { 0 } else { own_count.max(counter) }
}

/// Returns how long a failure stays valid under the account's other names. `tied_to` is the password version that the
/// cache has stored with it for its own name.
fn validity(
    state: Option<&AccountState>,
    tied_to: Option<PasswordVersion>,
    was_counted: bool,
    is_former: bool,
) -> Validity {
    let Some(state) = state else { return Validity::ForTtl };
    // Active Directory rejects the correct password like an incorrect one if it does not accept the name, as with a
    // name from another domain, but does not count that failure. If this failure applied to all names, one
    // misconfigured client would keep the user out everywhere.
    if state.directory.refuses_names_like_passwords() && !was_counted && !is_former {
        return Validity::ThisNameOnly;
    }
    if tied_to == Some(state.password_version) {
        return Validity::UntilChange;
    }
    if is_former && decide::is_settling(state) { Validity::Settling } else { Validity::ForTtl }
}

/// Detects a password change that no attribute shows, as with a password behind `{SASL}`.
///
/// A known-good password has failed, although the entry shows the same password version as when it succeeded. Without
/// this event, a new password that the user tried too early would stay known-bad for a day. If another password has
/// succeeded since, the change is dated at that success, so that the other password stays known-good.
fn unseen_change(
    target: &TargetRecord,
    state: &AccountState,
    purged_at: Option<Tick>,
    failed_at: Tick,
) -> Option<(EventKind, Tick)> {
    let (record, version) = (&target.record, state.password_version);
    let good = record.good_password(target.password).filter(|good| good.version == Some(version))?;
    if state.directory.spares_former_password() || purged_at >= Some(good.at) {
        return None;
    }
    let followed_at = record.last_success().filter(|at| *at > good.at);
    Some((EventKind::ChangedUnseen(version), followed_at.unwrap_or(failed_at)))
}
