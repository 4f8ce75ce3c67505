//! The latest binds that failed regardless of their password: for a locked or expired account, or from a blocked
//! source.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::offenders::MAX_NAME;
use super::ranking::ACTIVE_FOR;
use crate::store::{NameKey, Source};
use crate::time::Tick;

/// A full table drops its older half.
const CAPACITY: usize = 4_096;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Obstacle {
    /// The guess limit blocked the bind. All other variants are responses from the directory.
    #[serde(rename = "stopped")]
    Blocked,
    Locked,
    Disabled,
    AccountExpired,
    PasswordExpired,
    MustChangePassword,
    NotNowOrHere,
    /// The account has not been used for too long. No account read shows that.
    Idle,
    /// A restriction such as Protected Users forbids simple binds. No account read shows that.
    Restricted,
    /// A reason for rejection that only a later release knows, or an answer without a known reason.
    #[serde(other)]
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockedBind {
    pub key: NameKey,
    /// Cut to [`MAX_NAME`] bytes.
    pub name: Arc<[u8]>,
    pub source: Source,
    pub obstacle: Obstacle,
    pub at: Tick,
    /// The binds that the guess limit has rejected.
    pub blocked: u64,
    /// The forwarded binds that the directory has not counted, because the account was already locked.
    pub uncounted: u64,
    /// The last rejection that proved the password correct, as `data 532` does. The store records it as a login.
    pub right_password_at: Option<Tick>,
}

impl BlockedBind {
    /// Returns true if the reason for the rejection shows that the name has an account.
    pub fn shows_account(&self) -> bool {
        self.obstacle != Obstacle::Unknown
    }
}

/// For each name and source, the latest bind that failed regardless of its password.
#[derive(Debug, Default)]
pub struct BlockedBinds(BTreeMap<(NameKey, Source), BlockedBind>);

impl BlockedBinds {
    pub fn get(&self, key: NameKey, source: Source) -> Option<&BlockedBind> {
        self.0.get(&(key, source))
    }

    pub fn record(&mut self, key: NameKey, name: &[u8], source: Source, obstacle: Obstacle, now: Tick) {
        let blocked = u64::from(obstacle == Obstacle::Blocked);
        if let Some(known) = self.0.get_mut(&(key, source)) {
            known.blocked += blocked;
            known.obstacle = obstacle;
            known.at = now;
            return;
        }
        if self.0.len() >= CAPACITY {
            let mut times: Vec<Tick> = self.0.values().map(|bind| bind.at).collect();
            let (_, &mut median, _) = times.select_nth_unstable(CAPACITY / 2);
            self.0.retain(|_, bind| bind.at > median);
        }
        let name = name[..name.len().min(MAX_NAME)].into();
        self.0.insert(
            (key, source),
            BlockedBind { key, name, source, obstacle, at: now, blocked, uncounted: 0, right_password_at: None },
        );
    }

    /// Records a forwarded bind that failed only because the account was already locked.
    pub fn note_uncounted(&mut self, key: NameKey, name: &[u8], source: Source, now: Tick) {
        self.renew(key, name, source, Obstacle::Locked, now, |known| known.uncounted += 1);
    }

    /// Notes that the last rejection of this name and source has proved the password correct.
    pub fn note_right_password(&mut self, key: NameKey, name: &[u8], source: Source, now: Tick) {
        self.renew(key, name, source, Obstacle::Unknown, now, |known| known.right_password_at = Some(now));
    }

    /// Updates the entry for a name and source. `obstacle` is used if the entry has to be created.
    fn renew(
        &mut self,
        key: NameKey,
        name: &[u8],
        source: Source,
        obstacle: Obstacle,
        now: Tick,
        change: impl FnOnce(&mut BlockedBind),
    ) {
        if !self.0.contains_key(&(key, source)) {
            self.record(key, name, source, obstacle, now);
        }
        if let Some(known) = self.0.get_mut(&(key, source)) {
            known.at = now;
            change(known);
        }
    }

    /// Drops the entries that are older than a day.
    pub fn expire(&mut self, now: Tick) {
        self.0.retain(|_, bind| now <= bind.at.after(ACTIVE_FOR));
    }

    pub fn list(&self) -> Vec<BlockedBind> {
        self.0.values().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_of_locked_out_and_blocked_binds_stays_bounded_under_a_flood_and_keeps_the_latest() {
        let mut binds = BlockedBinds::default();
        for number in 1..=10_000_u64 {
            let key = NameKey(u128::from(number).to_be_bytes());
            binds.record(key, b"x", Source::local(), Obstacle::Locked, Tick(number));
            binds.record(NameKey([0; 16]), b"hugo", Source::local(), Obstacle::Blocked, Tick(number));
        }
        assert!(binds.list().len() <= CAPACITY);
        binds.expire(Tick(10_000).after(ACTIVE_FOR));
        assert_eq!(
            binds.list().iter().map(|bind| bind.obstacle).collect::<Vec<_>>(),
            [Obstacle::Blocked, Obstacle::Locked]
        );
    }
}
