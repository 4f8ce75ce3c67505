//! The part of the cache that learns from the directory's answer to a bind.

use std::sync::Arc;

use super::cache::BindCache;
use super::effect::StoreEffect;
use super::fact::Stamp;
use super::flight::{Conclusion, Lease, Release};
use super::key::{Credential, NameKey};
use super::name_table::SuccessNews;
use super::rules::VerdictClass;
use super::shard::{FromPreviousKey, NewFailure, RecordedSuccess};
use super::trust::TrustChange;
use super::ttl::{EventTime, Ttls};
use super::verdict::Verdict;
use crate::account::decide::{Retention, for_ttl};
use crate::time::Tick;

#[derive(Debug)]
pub enum Outcome {
    Verdict {
        verdict: Verdict,
        /// The configured name of the server that answered.
        upstream: Arc<str>,
    },
    /// Nothing was sent, or no answer arrived.
    Fault,
}

/// The result of reporting a forwarded bind's outcome to the cache.
#[derive(Debug)]
#[must_use = "waiters stay parked until they are told"]
pub struct Settled<W> {
    /// The meaning of the directory's answer. `None` if nothing was sent or no answer arrived.
    pub class: Option<VerdictClass>,
    /// The outcome to send to peers where binds wait for this attempt.
    pub conclusion: Conclusion,
    /// The waiting binds that can continue.
    pub released: Vec<(W, Release)>,
    pub effects: Vec<StoreEffect>,
}

impl<W> BindCache<W> {
    /// Learns from the outcome of an attempt, and releases the binds that wait for it.
    pub fn settle(&self, lease: Lease, outcome: Outcome, now: Tick) -> Settled<W> {
        self.settle_by_state(lease, outcome, Retention::PlainTtl, now)
    }

    /// Like [`Self::settle`]. If the directory rejected the password, `retention` says for how long to remember that.
    pub fn settle_by_state(&self, lease: Lease, outcome: Outcome, retention: Retention, now: Tick) -> Settled<W> {
        let Outcome::Verdict { verdict, upstream } = outcome else {
            return self.conclude(lease, Conclusion::Fault, now);
        };
        let verdict = Arc::new(verdict);
        let policy = self.policy.load();
        let ttls = policy.ttls();
        let class = match (policy.rules.classify(&verdict), retention) {
            (VerdictClass::WrongPassword | VerdictClass::WrongPasswordShort, Retention::Nothing) => {
                VerdictClass::NotAboutPassword
            }
            (VerdictClass::WrongPassword, Retention::Briefly) => VerdictClass::WrongPasswordShort,
            (class, _) => class,
        };
        let mut effects = match class {
            VerdictClass::WrongPassword | VerdictClass::WrongPasswordShort => {
                self.learn_wrong(&lease, (class, retention), &verdict, &upstream, &ttls, now)
            }
            VerdictClass::Success | VerdictClass::PasswordWasRight => {
                self.learn_right(&lease, class, &upstream, &ttls, now)
            }
            VerdictClass::NotAboutPassword => Vec::new(),
        };
        effects.extend(self.sync_legacy_hashes(&lease.credential, now));
        let conclusion = Conclusion::of(class, verdict);
        let released = self.shards.release_waiters(&lease, &conclusion, now);
        Settled { class: Some(class), conclusion, released, effects }
    }

    #[must_use = "effects must be published"]
    fn learn_right(
        &self,
        lease: &Lease,
        class: VerdictClass,
        upstream: &Arc<str>,
        ttls: &Ttls,
        now: Tick,
    ) -> Vec<StoreEffect> {
        let Credential { name, digest, previous, legacy: _ } = lease.credential;
        let effect = |name, digest, right: RecordedSuccess| {
            let RecordedSuccess { removed, news } = right;
            let (replicate, ttl) = (right.replicates(), ttls.max_ttl);
            if class == VerdictClass::Success {
                let is_refresh = !removed && news != SuccessNews::Change;
                StoreEffect::Succeeded { name, digest, removed, replicate, is_refresh, ttl }
            } else {
                StoreEffect::PasswordWasRight { name, digest, removed, replicate, ttl }
            }
        };
        // A password change that passed through before a key rotation has cleared the name's failures under the old key
        // only. The success of an attempt from before that change must not make the former password the last known-good
        // password under the new key, so look for the change under both keys.
        let is_purged = |(name, digest)| self.shards.lock(&name).names.is_closed(&name, &digest, lease.sent_at);
        let is_outdated = previous.is_some_and(|previous| is_purged(previous) || is_purged((name, digest)));
        let record = |name, digest| {
            if is_outdated {
                return RecordedSuccess::OUTDATED;
            }
            self.shards.lock(&name).record_success(&name, &digest, lease, ttls, now)
        };
        if self.suspects.is_active() {
            for (name, digest) in lease.credential.hashes() {
                self.note_suspect_success(&name, &digest, EventTime::at(lease.sent_at), now);
            }
        }
        let mut effects = Vec::new();
        if let Some((name, digest)) = previous {
            let right = record(name, digest);
            if right.removed || right.replicates() {
                effects.push(effect(name, digest, right));
            }
        }
        let right = record(name, digest);
        effects.push(effect(name, digest, right));
        if let Some(TrustChange::Trusted) = self.upstreams.with(upstream, |trust| trust.accepted(name, now)) {
            effects.push(StoreEffect::UpstreamTrusted { upstream: Arc::clone(upstream) });
        }
        effects
    }

    #[must_use = "effects must be published"]
    fn learn_wrong(
        &self,
        lease: &Lease,
        (class, retention): (VerdictClass, Retention),
        verdict: &Arc<Verdict>,
        upstream: &Arc<str>,
        ttls: &Ttls,
        now: Tick,
    ) -> Vec<StoreEffect> {
        let Credential { name, digest: _, previous, legacy: _ } = lease.credential;
        let stamp = Stamp::new(lease.sent_at, self.origin());
        let short = class == VerdictClass::WrongPasswordShort;
        let is_suspect = self.suspects(upstream);
        // A server that is suspected of an outage may not have checked the password. If the failure were tied to a
        // password version that does not change, Alice's correct password would be rejected for a day.
        let password_version = match retention.password_version() {
            _ if short => None,
            Some(version) if is_suspect => Some(for_ttl(version)),
            version => version,
        };
        let may_be_locked = retention == Retention::AsIfUnknown;
        // With account state, a password that was not known-good may get only one retry. It must not be used up after
        // `firstTTLSeconds`, while the outage goes on.
        let is_suspect = is_suspect && password_version.is_none();
        let wrong = NewFailure { verdict, short, is_suspect, may_be_locked, password_version, stamp, ttls };
        let inherited = previous.map_or_else(FromPreviousKey::default, |(name, digest)| {
            self.shards.lock(&name).take_from_previous_key(&name, &digest, lease.sent_at, &wrong, now)
        });
        let interned = self.verdicts.lock().intern(verdict, Some(name));
        let mut effects = match &interned {
            Err(reason) => vec![StoreEffect::NotRecorded { name, reason: *reason }],
            Ok(verdict) => self.shards.lock(&name).learn(lease, &NewFailure { verdict, ..wrong }, inherited, now),
        };
        if let Some((name, digest)) = previous {
            if effects.iter().any(|effect| matches!(effect, StoreEffect::Purged { .. })) {
                effects.push(self.shards.lock(&name).purge_others(&name, &digest, lease.sent_at, ttls));
            } else if inherited.last_good {
                effects.push(StoreEffect::LastGoodEnded { name });
            }
        }
        // A former or expired password and a used one-time code are rejected legitimately. They are no sign that the
        // server's password backend is down, so they must not make the server suspect.
        let is_explained = lease.is_one_time || retention.is_explained_by_state() || verdict.has_no_grace_login();
        self.update_trust(upstream, (name, is_explained), &mut effects, ttls, now);
        effects
    }

    /// Returns whether a directory server is suspect, because it rejects too many known-good passwords.
    pub fn suspects(&self, server: &str) -> bool {
        self.upstreams.is_suspect(server)
    }

    /// Forgets whether directory servers that were removed from the configuration were suspected of an outage.
    pub fn retain_servers(&self, is_kept: impl Fn(&str) -> bool) {
        self.upstreams.retain(is_kept);
    }

    /// Updates, after a rejection, whether the server is suspected of an outage. A rejection by a suspect server starts
    /// or extends the period in which an outage is suspected.
    fn update_trust(
        &self,
        upstream: &Arc<str>,
        (name, is_explained): (NameKey, bool),
        effects: &mut Vec<StoreEffect>,
        ttls: &Ttls,
        now: Tick,
    ) {
        let (mut expires, mut was_good) = (None, false);
        for effect in effects.iter() {
            match effect {
                StoreEffect::Learned { ttl, .. } => expires = Some(now.after(*ttl)),
                StoreEffect::LastGoodEnded { .. } | StoreEffect::Purged { .. } => was_good = !is_explained,
                _ => {}
            }
        }
        let (change, is_suspect) = self.upstreams.with(upstream, |trust| {
            let change = if was_good { trust.refused_good_password(name, now) } else { None };
            (change, trust.is_suspect())
        });
        if change == Some(TrustChange::Suspect) {
            effects.push(StoreEffect::UpstreamSuspect { upstream: Arc::clone(upstream) });
        }
        if is_suspect && let Some(expires) = expires {
            self.suspects.note_failure(was_good, expires, ttls, now);
        }
    }
}
