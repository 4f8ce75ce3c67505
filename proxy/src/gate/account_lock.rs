//! The lock on an account: of all members, one session at a time tries a password that was not right before. So each of
//! them sees how many failures the directory has counted.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::decision::admit::AccountLock;
use bindproxy_core::store::LdapVersion;
use bindproxy_core::time::Tick;
use bindproxy_status::MemberState;

use super::{Attempt, Gate, WaitError, WaitOutcome};
use crate::cluster::peers::{ClusterReport, Peers as _};

/// While members are missing, each may try unknown passwords for this long, one after the other.
const SLICE: Duration = Duration::from_millis(100);

/// Members of all releases lock the budget of an account with this password.
const PASSWORD: &[u8] = b"turn";

/// Returns what the cache takes for a client's password, so that no bind is identical to a lock.
#[must_use]
pub fn without_reserved<'p>(name: &[u8], password: &'p [u8]) -> &'p [u8] {
    if password == PASSWORD && name.contains(&0) { b"\0turn" } else { password }
}

impl Gate {
    /// Waits for a lock on an account. It ends when the returned attempt is dropped.
    ///
    /// The lock is the lease of a password that no client sends and that is never recorded, so it passes from one
    /// session to the next as after a transport error, here and at the owner.
    pub async fn lock_account(self: &Arc<Self>, lock: AccountLock, limit: Duration) -> Result<Attempt, WaitError> {
        let (holder, password) = match lock {
            AccountLock::Budget(holder) => (holder, PASSWORD.to_vec()),
            AccountLock::Password(holder, tag) => (holder, tag.0.to_le_bytes().to_vec()),
        };
        let name = [&b"\0account "[..], &holder.octets()].concat();
        let credential = self.cache.credential(LdapVersion::V3, &name, &password);
        match self.take_turn(&credential, limit).await {
            WaitOutcome::Go(turn) => {
                let report = self
                    .cluster
                    .get()
                    .filter(|_| matches!(lock, AccountLock::Budget(_)))
                    .and_then(|cluster| cluster.report());
                if let Some(pause) = report.and_then(|report| pause(&report, self.time.now())) {
                    tokio::time::sleep(pause).await;
                }
                Ok(*turn)
            }
            WaitOutcome::Failed(no_turn) => Err(no_turn),
            WaitOutcome::Answer(_) => Err(WaitError::TimedOut),
        }
    }
}

/// Returns how long this member has to wait for its slice of time, or `None` if no member is missing.
///
/// Members that cannot reach each other cannot take turns by asking, but their clocks agree.
fn pause(report: &ClusterReport, now: Tick) -> Option<Duration> {
    let members = || report.members.iter().filter(|member| member.state != MemberState::Left);
    if members().all(|member| member.state == MemberState::Alive) {
        return None;
    }
    let own = members().filter(|member| member.name < report.node).count() as u64;
    Some(until_slice(own, members().count() as u64 + 1, now))
}

/// Returns how long a member waits for its slice of time. `own` is its position among `all` members.
#[must_use]
pub fn until_slice(own: u64, all: u64, now: Tick) -> Duration {
    let slice = SLICE.as_millis() as u64;
    let (round, at) = (slice * all, now.0 % (slice * all));
    // The second half of a slice is left empty, so that an attempt ends before the next member begins.
    let begins = own * slice;
    let is_inside = (begins..begins + slice / 2).contains(&at);
    Duration::from_millis(if is_inside { 0 } else { (begins + round - at) % round })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::peers::{MemberReport, MemberStanding};

    fn report(node: &str, others: &[(&str, MemberState)]) -> ClusterReport {
        let member = |&(name, state): &(&str, MemberState)| MemberReport {
            name: name.to_owned(),
            state,
            standing: MemberStanding::Joined,
            entries: 0,
        };
        ClusterReport {
            name: "corp".to_owned(),
            node: node.to_owned(),
            joined: true,
            members: others.iter().map(member).collect(),
        }
    }

    #[test]
    fn members_that_are_cut_off_from_each_other_never_try_at_the_same_time() {
        let names = ["a", "b", "c"];
        for now in 0..1_000 {
            let mut trying = Vec::new();
            for name in names {
                let others: Vec<_> =
                    names.iter().filter(|other| **other != name).map(|other| (*other, MemberState::Suspect)).collect();
                let pause = pause(&report(name, &others), Tick(now)).expect("members are missing");
                assert!(pause < SLICE * 3);
                trying.push(now + pause.as_millis() as u64);
            }
            trying.sort_unstable();
            assert!(trying.windows(2).all(|pair| pair[1] - pair[0] >= 50), "{now}: {trying:?}");
        }
    }

    #[test]
    fn nobody_waits_while_all_are_there() {
        let others = [("b", MemberState::Alive), ("c", MemberState::Left)];
        assert_eq!(pause(&report("a", &others), Tick(77)), None);
        assert_eq!(pause(&report("a", &[]), Tick(77)), None);
    }
}
