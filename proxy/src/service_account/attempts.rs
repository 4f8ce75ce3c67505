//! Decides where and when the service account's password may be tried, so that an incorrect one cannot lock the
//! account. Does no I/O.
//!
//! All sessions of all members log in with this password. If an administrator changes it at the directory first, they
//! would together lock the account within moments. So a login normally needs the *lease*, which one login in the whole
//! cluster holds at a time, and the first rejection prevents the other logins.
//!
//! A rejection that no directory counts, such as "no such account", suspends logins at its server for a few seconds. A
//! rejection that may have been counted suspends them in the server's whole [`Group`], because servers may share a
//! failure count.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use super::lease_pacing::LeasePacing;
use super::refusal::Refusal;
use super::server_key::{Group, ServerKey};
use super::server_set::ServerSet;

/// The time after which a login is retried following a rejection that no directory counts. An administrator, or
/// replication, may remove its cause at any moment.
const UNCOUNTED_RETRY_DELAY: Duration = Duration::from_secs(5);
/// The time after which a server that may have been empty gets another attempt, see [`Attempts::may_lack_account`].
const EMPTY_SERVER_RETRY_DELAY: Duration = Duration::from_secs(60);
/// The maximum number of addresses recorded as having accepted the password. The limit is needed because pods change
/// their addresses.
const MAX_ADDRESSES: usize = 4_096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LoginPermission {
    /// Log in at once, because waiting until no other service account login is in flight takes too long.
    WithoutLease,
    /// Log in only when no other session and no other member is logging in at this group of servers.
    WithLease,
    Refused(Refusal),
}

#[derive(Clone, Copy, Debug)]
enum Answer {
    Accepted,
    Uncounted(Refusal),
    /// A rejection that the directory may have counted as a failure, with the server groups (preferred, others) whose
    /// one attempt it has used up. A server changes its group when a server of higher priority is added or removed.
    MayHaveCounted(Refusal, [bool; 2]),
    /// The directory may have counted the rejection, but another attempt is safe by now, or an administrator has asked
    /// for one.
    Ended(Refusal),
}

/// An [`Answer::MayHaveCounted`], with the name that its server had then.
struct Rejection {
    server: ServerKey,
    refusal: Refusal,
    groups: [bool; 2],
    at: ProcessTick,
}

/// What the servers have answered to one password of the service account.
#[derive(Debug, Default)]
pub(super) struct Attempts {
    last: HashMap<ServerKey, (Answer, ProcessTick)>,
    /// The configured location of each server that has rejected the password. Unlike the name, it survives a reload.
    locations: HashMap<ServerKey, String>,
    pub(super) pacing: LeasePacing,
    /// True once any server has accepted the password.
    is_known_good: bool,
    /// The addresses that have sent the password policy control, which a server does only if it has the account.
    sends_policy_control: HashSet<String>,
    /// The servers that have ever accepted the password.
    accepted_by: HashSet<ServerKey>,
    /// The time after which the directory no longer counts a failure and has ended any lockout. `None`: never, or not
    /// known.
    forgotten_after: Option<Duration>,
    /// For each server group, how many retries were allowed after a rejection that the directory may have counted.
    retries: [u32; 2],
    /// The addresses that get no extra attempt with the password when they take over from another server, see
    /// [`Self::follow_servers`]. The extra attempt is meant for a replica that lags. An address that has accepted the
    /// password before does not lag: its rejection means that the password was changed. An address that has had its
    /// extra attempt is listed too, or rotating DNS records would lock the account at a replica that keeps lagging.
    not_behind: HashSet<String>,
    /// Set if the servers have changed since another member may have tried this password.
    moved_to: Option<ServerSet>,
    /// The addresses that rejected this password before the servers were replaced. If one is added again, the password
    /// is not retried there while the new servers reject the password too.
    rejected_before_move: HashMap<String, Refusal>,
    /// Set if a reload has changed the servers while the old ones accepted this password.
    new_servers: Option<ServerSet>,
}

impl Attempts {
    pub(super) fn new(moved_to: Option<ServerSet>) -> Self {
        Self { moved_to, ..Self::default() }
    }

    /// Remembers the rejections of the same password at the `replaced` servers.
    pub(super) fn follow_move(&mut self, replaced: &Self, places: &HashSet<String>) {
        let recent = replaced.last.iter().filter_map(|(server, (answer, _))| match answer {
            Answer::MayHaveCounted(refusal, _) => Some((server.address.clone(), *refusal)),
            Answer::Accepted | Answer::Uncounted(_) | Answer::Ended(_) => None,
        });
        let all = recent.chain(replaced.rejected_before_move.clone());
        self.rejected_before_move = all.filter(|(address, _)| !places.contains(address)).take(MAX_ADDRESSES).collect();
    }

    pub(super) fn note_new_servers(&mut self, servers: ServerSet) {
        self.new_servers = Some(servers);
    }

    /// Returns true if a server has accepted the password, and no rejection that may count toward a lockout is in
    /// effect.
    pub(super) fn is_accepted(&self) -> bool {
        self.is_known_good && !self.is_rejected()
    }

    pub(super) fn is_accepted_at(&self, name: &str) -> bool {
        self.accepted_by.iter().any(|server| *server.name == *name)
    }

    pub(super) fn is_rejected(&self) -> bool {
        self.last.values().any(|(answer, _)| matches!(answer, Answer::MayHaveCounted(..)))
    }

    /// Returns the server's last answer if it was that the account does not exist.
    pub(super) fn missing_account_at(&self, server: &ServerKey) -> Option<Refusal> {
        match self.last.get(server)? {
            (Answer::Uncounted(refusal), _) => Some(*refusal).filter(|it| it.is_of_missing_account()),
            (Answer::Accepted | Answer::MayHaveCounted(..) | Answer::Ended(_), _) => None,
        }
    }

    pub(super) fn note_policy_control(&mut self, server: &ServerKey) {
        if self.sends_policy_control.len() < MAX_ADDRESSES {
            self.sends_policy_control.insert(server.address.clone());
        }
    }

    /// Returns true if `server`, or else any server, has sent the password policy control.
    pub(super) fn has_seen_policy_control(&self, server: Option<&ServerKey>) -> bool {
        server.map_or(!self.sends_policy_control.is_empty(), |it| self.sends_policy_control.contains(&it.address))
    }

    pub(super) fn locate(&mut self, server: &ServerKey, location: &str) {
        self.locations.insert(server.clone(), location.to_owned());
    }

    /// Returns the rejections that may count toward a lockout, from the servers whose configured location or address is
    /// among `places`.
    pub(super) fn rejections_at(&self, places: &HashSet<String>) -> Vec<(ServerKey, Refusal)> {
        let mut rejections = Vec::new();
        for (server, (answer, _)) in &self.last {
            let has_address = places.contains(&server.address);
            if let Answer::MayHaveCounted(refusal, _) = answer
                && (has_address || self.locations.get(server).is_some_and(|location| places.contains(location)))
            {
                rejections.push((server.clone(), *refusal));
            }
        }
        rejections
    }

    /// Returns true if servers have accepted the password, but none of them is among `places`.
    fn is_accepted_only_outside(&self, places: &HashSet<String>) -> bool {
        let mut accepting = self.last.iter().filter(|(_, (answer, _))| matches!(answer, Answer::Accepted)).peekable();
        accepting.peek().is_some() && accepting.all(|(server, _)| !places.contains(&server.address))
    }

    /// Like [`Self::rejections_at`], but omits the rejections that would no longer apply if `places` became the
    /// configured servers.
    pub(super) fn lasting_rejections_at(&self, places: &HashSet<String>) -> Vec<(ServerKey, Refusal)> {
        let mut rejections = self.rejections_at(places);
        if self.is_accepted_only_outside(places) {
            rejections.retain(|(server, _)| self.not_behind.contains(&server.address));
        }
        rejections
    }

    /// Gives a standby another attempt with the password if it takes over from the servers that accept it. The
    /// standby's replication may have lagged when the password was rotated, and accounts could otherwise never be read
    /// again. `places` are the addresses of all servers, and `preferred` those of the preferred one.
    pub(super) fn follow_servers(&mut self, places: &HashSet<String>, preferred: &HashSet<String>) {
        let is_removed = self.is_accepted_only_outside(places);
        let is_demoted = self.is_accepted_only_outside(preferred);
        let mut used = [false; 2];
        for (server, (answer, _)) in &mut self.last {
            let Answer::MayHaveCounted(refusal, groups) = *answer else { continue };
            let is_promoted = is_demoted && preferred.contains(&server.address) && !groups[Group::Preferred as usize];
            if (is_removed || is_promoted) && self.not_behind.insert(server.address.clone()) {
                *answer = Answer::Ended(refusal);
                used = [0, 1].map(|group| used[group] || groups[group]);
            }
        }
        for (retries, was_used) in self.retries.iter_mut().zip(used) {
            *retries += u32::from(was_used);
        }
    }

    pub(super) fn permission(&mut self, server: &ServerKey, group: Group, now: ProcessTick) -> LoginPermission {
        self.end_forgotten(Group::Preferred, now);
        self.end_forgotten(Group::Others, now);
        let of_group = self.last.values().find_map(|(answer, _)| answer.counted_in(group));
        if let Some(refusal) = of_group.or_else(|| self.rejection_by(server).map(|rejection| rejection.refusal)) {
            return LoginPermission::Refused(refusal);
        }
        if let Some(refusal) = self.rejected_before_move.get(&server.address)
            && !self.is_known_good
            && self.is_rejected()
        {
            return LoginPermission::Refused(*refusal);
        }
        match self.last.get(server) {
            Some(&(Answer::Accepted, at)) if self.pacing.may_bypass(group, at, now) => LoginPermission::WithoutLease,
            Some(&(Answer::Uncounted(refusal), at)) if now.since(at) < UNCOUNTED_RETRY_DELAY => {
                LoginPermission::Refused(refusal)
            }
            Some(_) | None => LoginPermission::WithLease,
        }
    }

    /// Returns the rejection from the server with this address. An edit of the server list can rename a server or
    /// change whether it is the preferred one. Neither is a reason to retry the password there.
    fn rejection_by(&self, server: &ServerKey) -> Option<Rejection> {
        self.last.iter().find_map(|(other, &(answer, at))| match answer {
            Answer::MayHaveCounted(refusal, groups) if other.address == server.address => {
                Some(Rejection { server: other.clone(), refusal, groups, at })
            }
            Answer::MayHaveCounted(..) | Answer::Accepted | Answer::Uncounted(_) | Answer::Ended(_) => None,
        })
    }

    /// Allows another attempt once the directory no longer counts the failure. This applies only to a password that
    /// some server has accepted, whose rejection may be due to a lockout or a lagging replica. A password that was
    /// never accepted is most likely mistyped, and is not tried again.
    fn end_forgotten(&mut self, group: Group, now: ProcessTick) {
        let Some(time) = self.forgotten_after.filter(|_| self.is_known_good) else { return };
        let counted = self.last.values().filter(|(answer, _)| answer.counted_in(group).is_some());
        if counted.map(|(_, at)| *at).max().is_none_or(|latest| now.since(latest) < time) {
            return;
        }
        for (answer, _) in self.last.values_mut() {
            *answer = answer.counted_in(group).map_or(*answer, Answer::Ended);
        }
        self.retries[group as usize] += 1;
    }

    /// Allows another attempt after the rejections that came before an administrator flushed the service account's name
    /// from the cache, `age` ago. With the flush, the administrator signals that the cause was in the directory and is
    /// fixed.
    pub(super) fn note_flush(&mut self, age: Duration, now: ProcessTick) {
        for (answer, at) in self.last.values_mut() {
            if let Answer::MayHaveCounted(refusal, _) = *answer
                && now.since(*at) > age
            {
                *answer = Answer::Ended(refusal);
            }
        }
    }

    /// Returns true if this particular server has rejected the password, for a directory such as 389 DS that gives the
    /// same answer for a missing account and an incorrect password.
    ///
    /// The server may have been an empty replica, and may be filled by now. So it gets another attempt when another
    /// server still accepts the password a minute later.
    pub(super) fn may_lack_account(&mut self, server: &ServerKey) -> bool {
        let Some(Rejection { server, refusal, groups, at }) = self.rejection_by(server) else { return false };
        let is_right = |(answer, then): &(Answer, ProcessTick)| {
            matches!(answer, Answer::Accepted) && then.since(at) >= EMPTY_SERVER_RETRY_DELAY
        };
        if self.last.values().any(is_right) {
            self.last.insert(server, (Answer::Ended(refusal), at));
            for (retries, was_used) in self.retries.iter_mut().zip(groups) {
                *retries += u32::from(was_used);
            }
        }
        true
    }

    /// Returns the bytes that are appended to the password to identify this attempt in the negative cache of the
    /// cluster. They are never sent to a directory. Each server group and each retry has its own suffix, or the cached
    /// first failure would prevent the attempt.
    ///
    /// The first attempt uses the bare password, as all releases do. No later one does: a client that uses the same
    /// account may be rejected with the correct password, and that cached failure must not stop the proxy from reading
    /// accounts.
    ///
    /// The members apply a change of the servers at different times, so an attempt at a new server must differ from
    /// those at the old ones. Otherwise its failure would stop the account reads of the members that still use the old
    /// servers, and they would try the password again after their own reload.
    pub(super) fn suffix(&self, server: &ServerKey, group: Group) -> Vec<u8> {
        let new_servers = self.new_servers.filter(|_| !self.accepted_by.contains(server));
        // Identify the attempt by the server sets, so that a change of servers allows one new attempt. A cache flush
        // would allow one for each member that applies the change. Because both server sets are included, a change of
        // servers that was rolled back gets a new attempt when it is repeated.
        let servers: Vec<u8> = [self.moved_to, new_servers].into_iter().flatten().flat_map(|set| set.0).collect();
        let retries = self.retries[group as usize];
        if group == Group::Preferred && (!self.is_known_good || (new_servers.is_some() && retries == 0)) {
            return servers;
        }
        [&[0, group as u8][..], &retries.to_le_bytes(), &servers].concat()
    }

    /// Records a successful login, and returns the earlier rejection that it clears.
    pub(super) fn accepted(&mut self, server: &ServerKey, now: ProcessTick) -> Option<Refusal> {
        // This success comes from a login that was sent before the server's rejection, so it does not clear that
        // rejection.
        if let Some((Answer::MayHaveCounted(..), _)) = self.last.get(server) {
            return None;
        }
        self.is_known_good = true;
        if self.accepted_by.insert(server.clone()) && self.not_behind.len() < MAX_ADDRESSES {
            self.not_behind.insert(server.address.clone());
        }
        self.note(server, Answer::Accepted, now)
    }

    /// Records a rejection, and returns the server's previous one. `counted_in` is `None` if no directory has counted
    /// it.
    pub(super) fn refused(
        &mut self,
        server: &ServerKey,
        refusal: Refusal,
        counted_in: Option<Group>,
        now: ProcessTick,
    ) -> Option<Refusal> {
        let Some(group) = counted_in else { return self.note(server, Answer::Uncounted(refusal), now) };
        let mut groups = match self.last.get(server) {
            Some((Answer::MayHaveCounted(_, groups), _)) => *groups,
            Some(_) | None => [false; 2],
        };
        groups[group as usize] = true;
        self.note(server, Answer::MayHaveCounted(refusal, groups), now)
    }

    pub(super) fn set_forgotten_after(&mut self, time: Option<Duration>) {
        self.forgotten_after = time;
    }

    /// Forgets the servers that are no longer in use, unless a failed login there may still count toward a lockout at
    /// the other servers.
    pub(super) fn retain_servers(&mut self, is_kept: impl Fn(&str) -> bool) {
        let is_kept = |server: &ServerKey| is_kept(&server.name);
        self.pacing.retain_servers(is_kept);
        self.accepted_by.retain(|server| is_kept(server));
        self.last.retain(|server, (answer, _)| is_kept(server) || matches!(answer, Answer::MayHaveCounted(..)));
        self.locations.retain(|server, _| self.last.contains_key(server));
    }

    fn note(&mut self, server: &ServerKey, answer: Answer, now: ProcessTick) -> Option<Refusal> {
        match self.last.insert(server.clone(), (answer, now))? {
            (Answer::Accepted, _) => None,
            (Answer::Uncounted(refusal) | Answer::MayHaveCounted(refusal, _) | Answer::Ended(refusal), _) => {
                Some(refusal)
            }
        }
    }
}

impl Answer {
    fn counted_in(self, group: Group) -> Option<Refusal> {
        match self {
            Self::MayHaveCounted(refusal, groups) if groups[group as usize] => Some(refusal),
            Self::MayHaveCounted(..) | Self::Accepted | Self::Uncounted(_) | Self::Ended(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::server_key::key;
    use super::Group::{Others, Preferred};
    use super::*;

    fn wrong() -> Refusal {
        Refusal::of(49, None)
    }

    #[test]
    fn a_rejection_that_does_not_count_toward_lockout_suspends_logins_only_at_its_server_and_expires() {
        let mut attempts = Attempts::default();
        attempts.refused(&key("b"), wrong(), None, ProcessTick(0));
        assert_eq!(attempts.permission(&key("c"), Others, ProcessTick(1)), LoginPermission::WithLease);
        let permissions = [4_999, 5_000].map(|at| attempts.permission(&key("b"), Others, ProcessTick(at)));
        assert_eq!(permissions, [LoginPermission::Refused(wrong()), LoginPermission::WithLease]);
        assert_eq!(attempts.accepted(&key("b"), ProcessTick(5_001)), Some(wrong()));
    }

    #[test]
    fn a_login_rejected_by_a_possibly_empty_server_is_retried_only_while_another_accepts_the_password() {
        let mut attempts = Attempts::default();
        attempts.refused(&key("b"), wrong(), Some(Others), ProcessTick(0));
        let permissions = [59_999, 60_000].map(|at| {
            attempts.accepted(&key("a"), ProcessTick(at));
            assert_eq!(["a", "b", "c"].map(|server| attempts.may_lack_account(&key(server))), [false, true, false]);
            attempts.permission(&key("b"), Others, ProcessTick(900_000))
        });
        assert_eq!(permissions, [LoginPermission::Refused(wrong()), LoginPermission::WithLease]);
    }

    #[test]
    fn a_login_rejected_by_a_possibly_empty_server_is_retried_after_the_server_is_renamed() {
        let mut attempts = Attempts::default();
        attempts.refused(&key("b 192.0.2.2:389"), wrong(), Some(Others), ProcessTick(0));
        attempts.accepted(&key("a 192.0.2.1:389"), ProcessTick(60_000));
        let renamed = "renamed 192.0.2.2:389";
        assert!(attempts.may_lack_account(&key(renamed)));
        assert_eq!(attempts.permission(&key(renamed), Others, ProcessTick(60_001)), LoginPermission::WithLease);
    }

    #[test]
    fn a_password_that_was_never_accepted_is_tried_once_at_the_preferred_server_and_once_elsewhere() {
        let (mut attempts, mut failures) = (Attempts::default(), Vec::new());
        attempts.set_forgotten_after(Some(Duration::from_secs(1)));
        for hour in 0..3 {
            for (server, group) in [("b", Others), ("a", Preferred), ("c", Others), ("d", Others)] {
                if attempts.permission(&key(server), group, ProcessTick(hour * 3_600_000)) == LoginPermission::WithLease
                {
                    attempts.refused(&key(server), wrong(), Some(group), ProcessTick(hour * 3_600_000));
                    failures.push(server);
                }
            }
            attempts.retain_servers(|server| server != "b");
        }
        assert_eq!(failures, ["b", "a"]);
    }

    #[test]
    fn a_password_that_only_one_server_rejected_is_retried_there_after_the_directorys_failure_count_expires() {
        let mut attempts = Attempts::default();
        attempts.refused(&key("b"), wrong(), Some(Others), ProcessTick(0));
        attempts.accepted(&key("a"), ProcessTick(1));
        let first = attempts.suffix(&key("b"), Others);
        assert_eq!(
            attempts.permission(&key("b"), Others, ProcessTick(900_000)),
            LoginPermission::Refused(wrong()),
            "the policy is not known"
        );
        attempts.set_forgotten_after(Some(Duration::from_secs(1_000)));
        let permissions = [999_999, 1_000_000].map(|at| attempts.permission(&key("b"), Others, ProcessTick(at)));
        assert_eq!(permissions, [LoginPermission::Refused(wrong()), LoginPermission::WithLease]);
        assert_ne!(attempts.suffix(&key("b"), Others), first, "the members still remember the first attempt");
    }

    #[test]
    fn a_server_that_rejected_the_password_is_not_retried_after_a_rename_or_priority_change() {
        let mut attempts = Attempts::default();
        attempts.refused(&key("b 192.0.2.2:389"), wrong(), Some(Preferred), ProcessTick(0));
        for server in ["b 192.0.2.2:389", "renamed 192.0.2.2:389"] {
            assert_eq!(attempts.permission(&key(server), Others, ProcessTick(1)), LoginPermission::Refused(wrong()));
        }
        assert_eq!(attempts.permission(&key("c 192.0.2.3:389"), Others, ProcessTick(1)), LoginPermission::WithLease);
    }

    #[test]
    fn a_lagging_standby_that_rejected_the_password_gets_one_more_login_attempt_when_it_takes_over() {
        let places = |addresses: &[&str]| addresses.iter().map(|it| (*it).to_owned()).collect::<HashSet<_>>();
        let both = places(&["1", "2"]);
        for (all, preferred, is_allowed) in [(&both, "1", false), (&both, "2", true), (&places(&["2"]), "2", true)] {
            let mut attempts = Attempts::default();
            attempts.accepted(&key("primary 1"), ProcessTick(0));
            for is_allowed in [is_allowed, false] {
                attempts.refused(&key("standby 2"), wrong(), Some(Others), ProcessTick(1));
                attempts.follow_servers(all, &places(&[preferred]));
                let permission = attempts.permission(&key("standby 2"), Preferred, ProcessTick(2));
                assert_eq!(permission == LoginPermission::WithLease, is_allowed, "{all:?} {preferred}");
            }
        }
    }

    #[test]
    fn a_rejected_password_is_not_retried_when_another_server_is_removed_from_the_configuration() {
        let mut attempts = Attempts::default();
        attempts.accepted(&key("a 1"), ProcessTick(0));
        attempts.accepted(&key("b 2"), ProcessTick(0));
        attempts.refused(&key("b 2"), wrong(), Some(Others), ProcessTick(1));
        let places = HashSet::from(["2".to_owned()]);
        attempts.follow_servers(&places, &places);
        assert_eq!(attempts.permission(&key("b 2"), Preferred, ProcessTick(2)), LoginPermission::Refused(wrong()));
    }

    fn accepted_at_old(moved_to: Option<ServerSet>) -> Attempts {
        let mut attempts = Attempts::new(moved_to);
        attempts.accepted(&key("old"), ProcessTick(0));
        attempts
    }

    #[test]
    fn all_members_use_the_same_fresh_cache_key_for_the_first_service_account_login_at_a_new_server() {
        let servers = ServerSet([7; 32]);
        let unmoved = accepted_at_old(None);
        let mut moved = accepted_at_old(None);
        moved.note_new_servers(servers);
        for group in [Preferred, Others] {
            let first = moved.suffix(&key("new"), group);
            assert_eq!(first, Attempts::new(Some(servers)).suffix(&key("new"), group));
            assert_ne!(first, unmoved.suffix(&key("old"), group));
            assert_eq!(moved.suffix(&key("old"), group), unmoved.suffix(&key("old"), group));
        }
        moved.accepted(&key("new"), ProcessTick(1));
        assert_eq!(
            moved.suffix(&key("new"), Preferred),
            unmoved.suffix(&key("old"), Preferred),
            "as at a restarted member"
        );
    }

    #[test]
    fn switching_servers_again_after_a_rollback_allows_a_new_service_account_login_attempt() {
        let [first, second] = [None, Some(ServerSet([1; 32]))].map(|rolled_back_to| {
            let mut attempts = accepted_at_old(rolled_back_to);
            attempts.note_new_servers(ServerSet([2; 32]));
            attempts.suffix(&key("new"), Preferred)
        });
        assert_ne!(first, second);
    }
}
