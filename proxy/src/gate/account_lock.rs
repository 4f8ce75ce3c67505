//! The per-account lock, which lets one bind in the whole cluster at a time try a password of an account.
//!
//! Without this lock, ten guesses that arrive together would each see an account with no failures, and together lock
//! the account. The account's coordinating member grants the lock. While members are missing, the members also take
//! turns in time slices.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::decision::account_lock::{AccountLock, slices_after_partition, time_until_own_slice};
use bindproxy_core::decision::step::FlowError;
use bindproxy_core::store::Source;
use bindproxy_core::time::Tick;
use bindproxy_help_desk::api::ClusterReport;
use bindproxy_status::MemberState;

use super::Gate;
use super::attempt::{Attempt, unless};
use super::lease::NoLease;
use crate::cluster::peers::Peers as _;

/// Holds a lock on an account until it is dropped.
#[must_use = "dropping it releases the lock"]
pub struct AccountGuard {
    _lease: Attempt,
}

impl Gate {
    /// Performs [`Step::Lock`](bindproxy_core::decision::step::Step::Lock), until `stop` completes.
    pub async fn lock_account(
        self: &Arc<Self>,
        lock: AccountLock,
        source: Source,
        stop: impl Future<Output = ()>,
    ) -> Result<AccountGuard, FlowError> {
        let mut stop = pin!(stop);
        // Each client address queues only one bind for the lock, so that Alice does not wait behind a thousand binds of
        // an attacker.
        let _place = match lock {
            AccountLock::Budget(account) => {
                let place = self.login_slots.place_in_queue(account, source.tag(), self.clock.now());
                Some(unless(&mut stop, place).await.flatten().ok_or(FlowError::TimedOut)?)
            }
            AccountLock::Password(..) => None,
        };
        let (name, password) = lock.login();
        let lease = self.acquire_lease(&name, &password, stop).await.map_err(|no_lease| match no_lease {
            NoLease::Failed(error) => error,
            NoLease::Refused(_) => FlowError::TimedOut,
        })?;
        if let AccountLock::Budget(_) = lock
            && let Some(cluster) = self.cluster()
            && let Some(report) = cluster.report()
            && let Some(pause) = pause(&report, cluster.time_since_partition(), self.time.now())
        {
            tokio::time::sleep(pause).await;
        }
        Ok(AccountGuard { _lease: lease })
    }
}

/// Returns how long this member has to wait for the time slice in which it may try passwords, or `None` if no member is
/// missing or has just returned.
///
/// If the network splits the cluster, each part grants the lock by itself, and two members could use up the account's
/// last attempt at the same moment. They cannot ask each other, but their clocks still agree. So each tries passwords
/// only in its own slice, in the order of their names.
fn pause(report: &ClusterReport, since_partition: Option<Duration>, now: Tick) -> Option<Duration> {
    let members = || report.members.iter().filter(|member| member.state != MemberState::Left);
    let all = members().count() as u64 + 1;
    let was_partitioned = since_partition.is_some_and(|time| time < slices_after_partition(all));
    if !was_partitioned && members().all(|member| member.state == MemberState::Alive) {
        return None;
    }
    let own = members().filter(|member| member.name < report.node).count() as u64;
    Some(time_until_own_slice(own, all, now))
}

#[cfg(test)]
mod tests {
    use bindproxy_core::decision::account_lock::SLICE;
    use bindproxy_help_desk::api::{MemberReport, MemberStanding};

    use super::*;

    fn report(node: &str, others: &[(&str, MemberState)]) -> ClusterReport {
        let member = |&(name, state): &(&str, MemberState)| MemberReport {
            unlisted: false,
            different_key: false,
            removed: false,
            comparison: None,
            lockout: None,
            name: name.to_owned(),
            state,
            standing: MemberStanding::Joined,
            entries: 0,
            mode: Default::default(),
        };
        ClusterReport {
            missing: Vec::new(),
            name: "corp".to_owned(),
            node: node.to_owned(),
            joined: true,
            members: others.iter().map(member).collect(),
        }
    }

    #[test]
    fn partitioned_members_never_try_passwords_at_the_same_time() {
        let names = ["a", "b", "c"];
        for now in 0..1_000 {
            let mut trying = Vec::new();
            for name in names {
                let others: Vec<_> =
                    names.iter().filter(|other| **other != name).map(|other| (*other, MemberState::Suspect)).collect();
                let pause = pause(&report(name, &others), None, Tick(now)).expect("members are missing");
                assert!(pause < SLICE * 3);
                trying.push(now + pause.as_millis() as u64);
            }
            trying.sort_unstable();
            assert!(trying.windows(2).all(|pair| pair[1] - pair[0] >= 50), "{now}: {trying:?}");
        }
    }

    #[test]
    fn members_take_turns_at_trying_passwords_only_while_a_member_is_missing() {
        let others = [("b", MemberState::Alive), ("c", MemberState::Left)];
        assert_eq!(pause(&report("a", &others), None, Tick(77)), None);
        assert_eq!(pause(&report("a", &[]), None, Tick(77)), None);
    }

    #[test]
    fn members_forward_guesses_only_in_their_own_time_slice_for_one_more_round_after_a_partition_ends() {
        let whole = report("b", &[("a", MemberState::Alive), ("c", MemberState::Alive)]);
        let pauses = [0, 399, 400].map(|since| pause(&whole, Some(Duration::from_millis(since)), Tick(0)));
        assert_eq!(pauses, [Some(SLICE), Some(SLICE), None]);
    }
}
