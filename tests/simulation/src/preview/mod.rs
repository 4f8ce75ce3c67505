//! Plays a month without soft lockout, and again with it, to compare the preview with what soft lockout really does.

mod month;
mod site;

use bindproxy::config::SoftLockout;
use bindproxy_core::stats::days::Day;
use bindproxy_core::stats::preview::{PreviewKind, preview_id};
use bindproxy_core::time::Tick;

use self::month::Month;
use self::site::Site;

/// The preview's figures beside the real ones, for any number of months.
#[derive(Debug, Default)]
pub struct Comparison {
    pub users: u64,
    /// The users whose correct password soft lockout has throttled or blocked.
    pub rejected_users: u64,
    /// The seed and the number of each such user whom the preview has not named.
    pub missed_users: Vec<(u64, usize)>,
    /// The users whom the preview has named under its cost, and those of them whom soft lockout has never rejected.
    pub named_under_cost: u64,
    pub named_in_vain: u64,
    pub preventable_lockouts: u64,
    pub external_lockouts: u64,
    pub lockouts_without_soft_lockout: u64,
    pub lockouts_with_soft_lockout: u64,
}

impl Comparison {
    /// With `has_other_systems`, some failures bypass the proxy.
    pub fn add_month(&mut self, seed: u64, has_other_systems: bool) {
        let month = Month::of(seed, has_other_systems);
        let [without, with] = [None, Some(SoftLockout::default())].map(|settings| Site::after(&month, settings));
        self.lockouts_without_soft_lockout += without.directory.locks;
        self.lockouts_with_soft_lockout += with.directory.locks;
        for (user, rejections) in with.rejections.into_iter().enumerate() {
            let id = preview_id(without.directory.read(user, Tick(0)).account.0);
            let count = |kind| without.log.since(Day(0)).filter(|it| (it.id, it.kind) == (id, kind)).count() as u64;
            let has_cost = count(PreviewKind::ExactRejection) + count(PreviewKind::EstimatedRejection) > 0;
            let (preventable, is_rejected) = (count(PreviewKind::PreventableLockout), rejections > 0);
            self.users += 1;
            self.rejected_users += u64::from(is_rejected);
            self.missed_users.extend((is_rejected && !has_cost && preventable == 0).then_some((seed, user)));
            self.named_under_cost += u64::from(has_cost);
            self.named_in_vain += u64::from(has_cost && !is_rejected);
            self.preventable_lockouts += preventable;
            self.external_lockouts += count(PreviewKind::ExternalLockout);
        }
    }
}
