//! Decides whether an upstream's "wrong password" can be trusted.
//!
//! A directory may let another service check passwords (slapd with `{SASL}` and saslauthd). While that service is down,
//! the directory rejects everyone with the same result 49 (invalidCredentials) and no details. The answer alone does
//! not show this, but the rejected names do.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::key::NameKey;
use crate::time::Tick;

/// The number of rejected names from which an outage is assumed.
pub(super) const OUTAGE_NAMES: usize = 3;
/// Time within which the names must be rejected.
pub(super) const OUTAGE_WINDOW: Duration = Duration::from_secs(60);
/// Number of names per upstream whose latest result is kept.
const MAX_RECENT_RESULTS: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TrustChange {
    /// From now on, the upstream's rejections are suspected to be caused by an outage of its password backend, see
    /// [`super::extra_tries`].
    Suspect,
    /// The upstream accepts passwords again.
    Trusted,
}

#[derive(Clone, Copy, Debug)]
struct RecentResult {
    name: NameKey,
    at: Tick,
    refused: bool,
}

/// The recent results of one upstream.
///
/// The upstream becomes suspect when it has rejected known-good passwords of at least [`OUTAGE_NAMES`] names within a
/// minute, and has not accepted passwords of more names than it rejected:
/// * Names are counted, not binds. A device that retries all the time is one name. So is a service that binds before
///   every login with a password that the directory stores itself.
/// * A name counts once for each known-good password. An old device that keeps failing after the user changed the
///   password can neither cause nor prolong the suspect status.
/// * A password that [ends with a code](ends_with_code) (a one-time code) does not count as a sign of an outage,
///   because it is correct only once.
/// * On a day on which many passwords change, most people still log in and outnumber the rejected ones. Expired
///   passwords do not count, because directories report them as expired.
/// * A small site has few logins that could outnumber the rejected names, and sees no more than three names in a
///   minute. Three people might change their passwords in the same minute, and none of them log in with the new one.
///   The server then becomes suspect by mistake, and each of their old devices causes one more failure in the
///   directory.
///
/// The suspect status has no time limit, so that the failures of an outage at night are still attributed to the outage
/// in the morning. It ends when the accepted names outnumber the rejected ones, or fewer than [`OUTAGE_NAMES`] rejected
/// names are left.
#[derive(Clone, Debug, Default)]
pub(super) struct Trust {
    suspect: bool,
    /// The latest result for each name. A name moves to the end when its result changes.
    recent: VecDeque<RecentResult>,
}

impl Trust {
    pub(super) fn is_suspect(&self) -> bool {
        self.suspect
    }

    /// Records that the upstream accepted a password of the name.
    pub(super) fn accepted(&mut self, name: NameKey, now: Tick) -> Option<TrustChange> {
        self.add_result(RecentResult { name, at: now, refused: false });
        if !self.suspect || self.refuses_many() {
            return None;
        }
        self.suspect = false;
        // The old rejections are no evidence for the next outage.
        self.recent.clear();
        Some(TrustChange::Trusted)
    }

    /// Records that the upstream rejected a known-good password of the name.
    pub(super) fn refused_good_password(&mut self, name: NameKey, now: Tick) -> Option<TrustChange> {
        self.add_result(RecentResult { name, at: now, refused: true });
        if self.suspect || !self.refuses_many() {
            return None;
        }
        self.suspect = true;
        Some(TrustChange::Suspect)
    }

    fn add_result(&mut self, new: RecentResult) {
        if !self.suspect {
            self.recent.retain(|result| new.at < result.at.after(OUTAGE_WINDOW));
        }
        if let Some(known) = self.recent.iter_mut().find(|result| result.name == new.name) {
            if known.refused == new.refused {
                known.at = new.at;
                return;
            }
            self.recent.retain(|result| result.name != new.name);
        }
        if self.recent.len() >= MAX_RECENT_RESULTS {
            self.recent.pop_front();
        }
        self.recent.push_back(new);
    }

    fn refuses_many(&self) -> bool {
        let refused = self.recent.iter().filter(|result| result.refused).count();
        refused >= OUTAGE_NAMES && 2 * refused >= self.recent.len()
    }
}

/// Returns whether a password seems to have a one-time code appended: six digits (RFC 4226), or the 44 letters of a
/// YubiKey.
pub(super) fn ends_with_code(password: &[u8]) -> bool {
    let ends_with =
        |count, is_part: fn(&u8) -> bool| password.len() >= count && password.iter().rev().take(count).all(is_part);
    ends_with(6, u8::is_ascii_digit) || ends_with(44, |byte| b"cbdefghijklnrtuv".contains(byte))
}

/// All directory servers by their names.
#[derive(Debug, Default)]
pub(super) struct TrustByServer(Mutex<BTreeMap<Arc<str>, Trust>>);

#[cfg(test)]
impl Clone for TrustByServer {
    fn clone(&self) -> Self {
        Self(Mutex::new(self.0.lock().clone()))
    }
}

impl TrustByServer {
    /// Calls `then` with the state of an upstream. `then` must not take another lock.
    pub(super) fn with<R>(&self, upstream: &Arc<str>, then: impl FnOnce(&mut Trust) -> R) -> R {
        then(self.0.lock().entry(Arc::clone(upstream)).or_default())
    }

    pub(super) fn is_suspect(&self, server: &str) -> bool {
        self.0.lock().get(server).is_some_and(Trust::is_suspect)
    }

    pub(super) fn retain(&self, is_kept: impl Fn(&str) -> bool) {
        self.0.lock().retain(|server, _| is_kept(server));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(number: u32) -> NameKey {
        let mut bytes = [0; 16];
        bytes[..4].copy_from_slice(&number.to_be_bytes());
        NameKey(bytes)
    }

    fn seconds(seconds: u64) -> Tick {
        Tick(1_000_000 + seconds * 1000)
    }

    /// Feeds results to `trust` and returns the time at which the upstream first became suspect.
    fn suspected_at(trust: &mut Trust, events: impl IntoIterator<Item = (u64, u32, bool)>) -> Option<u64> {
        let mut suspected_at = None;
        for (at, who, refused) in events {
            let change = if refused {
                trust.refused_good_password(name(who), seconds(at))
            } else {
                trust.accepted(name(who), seconds(at))
            };
            suspected_at = suspected_at.or((change == Some(TrustChange::Suspect)).then_some(at));
        }
        suspected_at
    }

    #[test]
    fn three_rejected_names_at_a_small_site_make_the_server_suspected_of_an_outage() {
        // Eight people whose devices log in every few minutes, and two services whose binds always succeed.
        let mut trust = Trust::default();
        let logins = (0..8).map(|who| (who * 20, who as u32, false));
        assert_eq!(suspected_at(&mut trust, logins), None);
        let outage = (0..8).flat_map(|who| {
            let at = 200 + who * 20;
            [(at, 100, false), (at, 101, false), (at, who as u32, true)]
        });
        assert_eq!(suspected_at(&mut trust, outage), Some(240));
        assert!(trust.is_suspect());
    }

    #[test]
    fn an_outage_at_a_large_site_is_noticed_at_once() {
        let mut trust = Trust::default();
        let before = (0..5_000).map(|who| (who / 100, who as u32, false));
        let outage = (0..5_000).map(|who| (50 + who / 100, who as u32, true));
        assert_eq!(suspected_at(&mut trust, before.chain(outage)), Some(50));
    }

    #[test]
    fn rejections_far_apart_do_not_make_the_server_suspected_of_an_outage() {
        let mut trust = Trust::default();
        assert_eq!(suspected_at(&mut trust, (0..100).map(|who| (who * 31, who as u32, true))), None);
    }

    #[test]
    fn a_name_counts_once_toward_an_outage_however_often_it_is_rejected() {
        let mut trust = Trust::default();
        assert_eq!(suspected_at(&mut trust, (0..100).map(|at| (at, (at % 2) as u32, true))), None);
    }

    /// Within one morning everyone's password is changed elsewhere, and an old device of each person fails. Each person
    /// also logs in about every five minutes with the new password.
    #[test]
    fn a_morning_of_password_changes_is_not_mistaken_for_a_server_outage() {
        for people in [5, 20, 200, 5_000_u32] {
            let mut trust = Trust::default();
            // A multiplicative hash, so that events do not come at even intervals.
            let chance = |number: u64| number.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32;
            let morning = (0..240_u64).flat_map(|minute| {
                (0..people).filter_map(move |who| {
                    let changes = chance(u64::from(who) + 1) % 240 == minute;
                    let comes = chance(minute * 10_000 + u64::from(who)) % 5 == 0;
                    (changes || comes).then_some((minute * 60, who, changes))
                })
            });
            assert_eq!(suspected_at(&mut trust, morning), None, "{people} people");
        }
    }

    #[test]
    fn a_suspected_server_outage_lasts_through_a_quiet_night_until_users_log_in() {
        let mut trust = Trust::default();
        assert!(suspected_at(&mut trust, (0..5).map(|who| (who, who as u32, true))).is_some());
        let morning = 10 * 3600;
        assert_eq!(trust.accepted(name(100), seconds(morning)), None, "a service");
        assert_eq!(trust.refused_good_password(name(1), seconds(morning)), None);
        assert_eq!(trust.accepted(name(0), seconds(morning + 1)), None);
        assert_eq!(trust.accepted(name(1), seconds(morning + 2)), None);
        assert_eq!(trust.accepted(name(2), seconds(morning + 3)), Some(TrustChange::Trusted));
        assert!(!trust.is_suspect());
        assert_eq!(trust.refused_good_password(name(1), seconds(morning + 4)), None, "it starts anew");
    }
}
