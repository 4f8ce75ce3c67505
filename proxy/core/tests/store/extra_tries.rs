//! Old passwords and an outage of the password backend look the same. The proxy tells them apart with a few extra
//! tries, in which it forwards a cached failed password again.

use bindproxy_core::store::{Decision, LdapVersion, Role, StoreEffect};

use super::world::{TTL, WRONG, World};

/// Members that gossip without delay, and users whose last known-good password is `right`.
struct Site {
    members: Vec<World>,
    /// How often the directory has refused each person.
    failures: Vec<u32>,
    seconds: usize,
}

impl Site {
    fn new(members: usize, people: usize) -> Self {
        let mut site =
            Self { members: (0..members).map(|_| World::new()).collect(), failures: vec![0; people], seconds: 0 };
        assert_eq!(site.round(|_| true), people);
        site.pass(120);
        site
    }

    fn gossip(&mut self, from: usize, effects: &[StoreEffect]) {
        self.members.iter_mut().for_each(World::tick);
        let World { cache, now, .. } = &self.members[from];
        for fact in effects.iter().filter_map(|effect| cache.fact_of(effect, *now)) {
            for (_, other) in self.members.iter().enumerate().filter(|(number, _)| *number != from) {
                let _ = other.cache.merge(&fact, *now);
            }
        }
    }

    /// Returns true if the person gets in. `is_accepted` is what the directory says if it is asked.
    fn log_in(&mut self, person: usize, password: &str, is_accepted: bool) -> bool {
        let (at, name) = ((person + self.seconds / 10) % self.members.len(), format!("cn={person}"));
        let World { cache, now, .. } = &self.members[at];
        let granted = cache
            .grant_extra_try(&cache.hasher().credential(LdapVersion::V3, name.as_bytes(), password.as_bytes()), *now);
        self.gossip(at, &granted);
        let Decision::Lead(lease) = self.members[at].decide(&name, password) else { return false };
        self.failures[person] += u32::from(!is_accepted);
        let settled = self.members[at].answer(lease, if is_accepted { 0 } else { 49 }, WRONG);
        self.gossip(at, &settled.effects);
        is_accepted
    }

    fn pass(&mut self, seconds: usize) {
        self.seconds += seconds;
        for member in 0..self.members.len() {
            let withdrawn = self.members[member].cache.withdraw_suspects(self.members[member].now);
            self.gossip(member, &withdrawn.effects);
        }
        self.members.iter_mut().for_each(|member| member.pass(seconds as u64));
    }

    /// Every user tries once, and 10 s pass. Returns how many have logged in.
    fn round(&mut self, is_accepted: impl Fn(usize) -> bool) -> usize {
        let logins =
            (0..self.failures.len()).filter(|&person| self.log_in(person, "right", is_accepted(person))).count();
        self.pass(10);
        logins
    }

    fn refuse_all_for(&mut self, seconds: usize) {
        (0..seconds / 10).for_each(|_| _ = self.round(|_| false));
    }

    /// Replaces each member in turn by a new process that has all of its cached state.
    fn restart(&mut self) {
        for member in &mut self.members {
            let now = member.now;
            let saved = member.cache.save(Role::Member, || (now, now));
            member.cache = World::new().cache;
            let _ = member.cache.restore(saved.into_restorable(now, now), Role::Member, now);
            member.cache.resume_suspicion(now);
        }
    }

    /// Returns the seconds from the repair until every user can log in.
    fn time_to_recover(&mut self) -> usize {
        (0..1_000).position(|_| self.round(|_| true) == self.failures.len()).unwrap() * 10
    }
}

#[test]
fn no_phone_causes_more_than_three_failures_in_ten_minutes() {
    for members in [1, 3] {
        for phones in [3, 6, 200] {
            let mut site = Site::new(members, phones);
            site.refuse_all_for(600);
            assert!(site.failures.iter().all(|failures| (2..=3).contains(failures)), "{members}: {:?}", site.failures);
        }
    }
}

#[test]
fn a_phone_that_retries_late_gets_at_most_one_attempt_more_than_its_ttls_allow() {
    let mut site = Site::new(1, 3);
    site.round(|_| false);
    site.pass(TTL as usize - 30);
    // The phone's second attempt is late, so the bind that is forwarded to test for an outage comes no earlier than its
    // TTLs would have allowed a third attempt.
    site.refuse_all_for(TTL as usize);
    assert_eq!(
        site.failures.iter().max(),
        Some(&4),
        "{:?}: the TTLs allow attempts after 0, 10 and 910 s",
        site.failures
    );
}

#[test]
fn a_cluster_retries_no_more_cached_passwords_to_detect_the_end_of_an_outage_than_a_single_proxy() {
    let extra_tries = [1, 3].map(|members| {
        let mut site = Site::new(members, 200);
        site.refuse_all_for(600);
        site.failures.iter().filter(|failures| **failures == 3).count()
    });
    assert!((10..=15).contains(&extra_tries[0]) && extra_tries[1] == extra_tries[0], "{extra_tries:?}");
}

#[test]
fn twenty_users_can_log_in_within_a_minute_after_an_outage_of_up_to_three_minutes() {
    for members in [1, 3] {
        for outage in (10..=180).step_by(10) {
            let mut site = Site::new(members, 20);
            site.refuse_all_for(outage);
            let wait = site.time_to_recover();
            assert!(wait < 60, "{wait} s after {outage} s at {members} members");
        }
    }
}

#[test]
fn recovery_from_an_outage_of_several_ttls_takes_at_most_a_quarter_of_its_length() {
    for outage in [1_000, 3_000, 7_000] {
        let mut site = Site::new(3, 40);
        site.refuse_all_for(outage);
        let wait = site.time_to_recover();
        assert!(wait <= outage / 4 + 20, "{wait} s after {outage} s");
    }
}

#[test]
fn with_only_three_users_the_failures_from_a_password_backend_outage_stay_cached_until_their_ttl_ends() {
    let mut site = Site::new(1, 3);
    site.refuse_all_for(600);
    assert!((600..2 * TTL as usize).contains(&site.time_to_recover()));
}

#[test]
fn the_end_of_an_outage_clears_the_failures_cached_during_it_but_not_earlier_ones() {
    let mut site = Site::new(1, 20);
    for _ in 0..2 {
        site.log_in(0, "old", false);
        site.pass(TTL as usize + 1);
    }
    site.log_in(1, "unknown", false);
    (2..20).for_each(|person| _ = site.log_in(person, "right", false));
    site.pass(10);
    assert!(site.log_in(2, "right", true) && !site.log_in(1, "unknown", true));
    site.pass(1);
    assert_eq!([site.log_in(1, "unknown", true), site.log_in(0, "old", true)], [true, false]);
}

#[test]
fn a_flapping_backend_gives_a_phone_only_one_additional_attempt_in_total() {
    let mut site = Site::new(1, 20);
    for _ in 0..8 {
        site.refuse_all_for(20);
        (0..4).for_each(|_| _ = site.round(|person| person > 0));
    }
    assert_eq!(site.failures[0], 4);
}

#[test]
fn recovery_from_an_outage_is_not_slowed_by_the_backoff_from_an_earlier_suspected_outage() {
    let mut site = Site::new(1, 23);
    for _ in 0..360 {
        (0..3).for_each(|phone| _ = site.log_in(phone, "right", false));
        site.pass(10);
    }
    site.refuse_all_for(60);
    assert!((0..6).any(|_| site.round(|person| person >= 3) == 20));
}

#[test]
fn a_proxy_restart_after_the_backend_is_repaired_does_not_prolong_an_outage() {
    for members in [1, 3] {
        for outage in [20, 60, 180] {
            let mut site = Site::new(members, 30);
            site.refuse_all_for(outage);
            site.restart();
            assert!(site.time_to_recover() <= 10, "after {outage} s at {members} members");
        }
    }
}

#[test]
fn restarts_do_not_let_a_phone_cause_more_than_three_failures() {
    for members in [1, 3] {
        for phones in [3, 6, 200] {
            let mut site = Site::new(members, phones);
            for _ in 0..30 {
                site.refuse_all_for(20);
                site.restart();
            }
            assert!(site.failures.iter().all(|failures| *failures <= 3), "{members}: {:?}", site.failures);
        }
    }
}

#[test]
fn restarts_after_an_outage_has_ended_give_old_passwords_no_further_attempt() {
    let mut site = Site::new(1, 30);
    let is_accepted = |person| person >= 6;
    site.refuse_all_for(30);
    (0..20).for_each(|_| _ = site.round(is_accepted));
    assert_eq!(site.round(is_accepted), 24);
    let before = site.failures.clone();
    for _ in 0..10 {
        site.restart();
        assert!(!site.members[0].cache.suspects_outage());
        site.round(is_accepted);
    }
    assert_eq!(site.failures, before);
}

#[test]
fn a_restart_suspects_no_outage_if_only_two_passwords_failed_or_they_failed_minutes_apart() {
    for (phones, gap) in [(2, 0), (6, 40)] {
        let mut site = Site::new(1, phones);
        for person in 0..phones {
            site.log_in(person, "right", false);
            site.pass(gap);
        }
        site.refuse_all_for(30);
        site.restart();
        assert!(!site.members[0].cache.suspects_outage(), "{phones}");
    }
}
