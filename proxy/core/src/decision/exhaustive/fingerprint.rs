//! Recognizes a state that was reached before through a different order of steps.
//!
//! Times are compared by their order and by their age in whole seconds. If two states are wrongly considered equal, the
//! search misses action sequences; it never invents one.

use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::mem::discriminant;

use super::directory::ACCOUNT;
use super::site::{ModelMember, ModelSite, NAME_KEYS, OpenBind};
use crate::decision::step::Step;
use crate::store::record::{EventKind, FailedAttempt, GuessCount, PreventedLock};
use crate::store::{Fact, NameQuery};
use crate::time::Tick;

/// Limits for exporting the cache. An export allocates room for as many entries as it may return, so the small limit is
/// tried first.
const FACTS: [usize; 2] = [32, 512];

#[derive(Default)]
pub(super) struct Fingerprint {
    hasher: DefaultHasher,
    times: Vec<Option<Tick>>,
}

impl Fingerprint {
    pub(super) fn add(&mut self, value: impl Hash) {
        value.hash(&mut self.hasher);
    }

    pub(super) fn add_site(&mut self, site: &ModelSite) {
        let (directory, now) = (&site.directory, site.now);
        self.add((directory.right, directory.failures(now), directory.is_counting, directory.is_locked));
        self.add((directory.local_failures, directory.version, directory.undated.is_some()));
        self.times.extend([Some(directory.changed), directory.last_failure]);
        site.members.iter().for_each(|member| self.add_member(member, now, directory.threshold));
        let mut binds: Vec<_> = site.binds.iter().map(progress).collect();
        binds.sort_unstable();
        self.add(binds);
        // Binds that wait behind guesses get their turn in this order.
        let waiting =
            site.binds.iter().filter(|bind| matches!(bind.step, Step::AwaitIdentical(())) && bind.release.is_none());
        for member in 0..site.members.len() {
            self.add(waiting.clone().map(|bind| bind.login).filter(|login| login.member == member).collect::<Vec<_>>());
        }
        let mut ordered = self.times.clone();
        ordered.sort_unstable();
        ordered.dedup();
        for time in std::mem::take(&mut self.times) {
            self.add((ordered.binary_search(&time), time.map(|time| now.since(time).as_secs())));
        }
    }

    pub(super) fn finish(self) -> u64 {
        self.hasher.finish()
    }

    fn add_member(&mut self, ModelMember { cache, accounts }: &ModelMember, now: Tick, threshold: u32) {
        let mut exports = FACTS.into_iter().map(|most| cache.export(0, most, now));
        let export = exports.find(|export| export.next.is_none()).expect("raise FACTS");
        let mut facts: Vec<_> = export.facts.iter().map(|fact| summary(fact, now)).collect();
        facts.sort_unstable();
        for (hash, times) in facts {
            self.add(hash);
            self.times.extend(times);
        }
        self.add(accounts.is_block_check_due(ACCOUNT, now));
        self.times.push(accounts.locked.since(ACCOUNT, now));
        for name in *NAME_KEYS {
            let entries = cache.explain(NameQuery::Keys(&[name]), now).into_iter().flat_map(|it| it.entries);
            let mut hits: Vec<_> =
                entries.map(|entry| (entry.digest.table_hash(), entry.hits.min(threshold))).collect();
            hits.sort_unstable();
            let read = accounts.last_read(&name);
            self.add((hits, read.map(|it| (it.current_version, it.throttles_stale, now.since(it.at).as_secs()))));
        }
    }
}

/// Identical binds are interchangeable, so their order and their times are omitted from the state's fingerprint.
fn progress(OpenBind { login, flow, step, release, has_lease, lock, has_slot, .. }: &OpenBind) -> u64 {
    let mut progress = Fingerprint::default();
    progress.add((login, discriminant(step), release.as_ref().map(discriminant), has_lease, lock, has_slot));
    progress.add(flow.progress());
    progress.finish()
}

/// Returns a hash of a cache entry without its times, and the times separately.
fn summary(fact: &Fact, now: Tick) -> (u64, Vec<Option<Tick>>) {
    let mut rest = Fingerprint::default();
    let times = match fact {
        Fact::Failure(it) => {
            rest.add((it.digest, it.level, it.password_version, now.until(it.expires).as_secs()));
            vec![Some(it.stamp.at())]
        }
        Fact::Name(it) => {
            rest.add((it.name, it.successes.map(|success| *success.digest.octets()), it.others_except.octets()));
            let [latest, earlier] = it.successes;
            [latest.at, earlier.at, it.purged, it.last_good_ended, it.others_purged].map(|time| time.tick()).to_vec()
        }
        Fact::FlushedAll(time) => vec![time.tick()],
        Fact::Account(it) => {
            let mut times = vec![Some(it.event.at)];
            let kind = match it.event.kind {
                // The end of the failure's TTL is omitted, because it follows from the failure's time and TTL level.
                EventKind::Failed(failed) => EventKind::Failed(FailedAttempt { until: Tick(0), ..failed }),
                EventKind::Guesses(count) => {
                    let newest_shown = count.newest_shown.map(|time| Tick(time.0 as u64 / 1_000));
                    times.extend([Some(count.since), newest_shown]);
                    EventKind::Guesses(GuessCount { since: Tick(0), newest_shown: None, ..count })
                }
                // The time of the password change is omitted, because it follows from the password version.
                EventKind::PreventedLock(lock) => {
                    times.push(Some(lock.began));
                    rest.add(now.until(lock.until).as_secs());
                    EventKind::PreventedLock(PreventedLock { began: Tick(0), until: Tick(0), changed: None, ..lock })
                }
                other => other,
            };
            rest.add(kind);
            times
        }
    };
    (rest.finish(), times)
}
