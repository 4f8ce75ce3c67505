use rand::{RngExt as _, SeedableRng as _};

use super::*;
use crate::stats::PasswordCounter;

const HERE: Failed = Failed::Here(PasswordCounter::NONE);
const ACCOUNT: Account = Account { id: None, max_failures: 5, is_known: true };
const POLICY: LockoutPolicy =
    LockoutPolicy { max_failures: 5, window: Some(Duration::from_secs(20)), lockout: Some(Duration::from_secs(10)) };

fn name(number: u32) -> NameKey {
    NameKey(blake3::hash(&number.to_le_bytes()).as_bytes()[..16].try_into().unwrap())
}

/// Three members that exchange their binds at different moments.
#[derive(Default)]
struct Cluster {
    members: [JointLockouts; 3],
    now: Tick,
    told: usize,
    prevented: usize,
}

impl Cluster {
    fn pass(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds {
            self.now = self.now.next();
            let Some(at) = [0, 90, 240].iter().position(|phase| self.now.0 % 250 == *phase) else { continue };
            let own = NodeId(at as u64);
            let notices = self.members[at].collect(own, self.now);
            self.told += notices.len();
            (1..3).for_each(|other| self.members[(at + other) % 3].receive(notices.clone()));
            self.prevented += self.members[at].settle(own, &POLICY, |_| Some(1), self.now).len();
        }
    }

    fn fail(&self, member: usize, number: u32) {
        self.members[member % 3].failed(&name(number), HERE, || ACCOUNT, self.now);
    }

    fn replace(&mut self, member: usize) {
        let new = JointLockouts::default();
        let other = &self.members[(member + 1) % 3];
        new.receive(other.unsettled(None));
        let mut next = Some(0);
        while let Some(first) = next {
            let snapshot = other.snapshot(first);
            next = snapshot.page.next();
            new.restore(snapshot);
        }
        self.members[member] = new;
    }
}

#[test]
fn three_members_count_as_many_lockouts_as_one_that_sees_every_bind() {
    for seed in 0..5 {
        let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(seed);
        let mut cluster = Cluster::default();
        let alone = Lockouts::default();
        let mut expected = 0;
        for _ in 0..2_000 {
            cluster.pass(random.random_range(1..100));
            let member = random.random_range(0..3);
            let number = random.random_range(0..8);
            if random.random_ratio(1, 4) {
                cluster.members[member].logged_in(&name(number), cluster.now);
                alone.succeeded(&name(number), cluster.now);
            } else {
                cluster.fail(member, number);
                expected += usize::from(alone.failed(&name(number), HERE, &POLICY, |_| Some(1), cluster.now));
            }
        }
        cluster.pass(2_000);
        assert!(expected > 20);
        assert_eq!(cluster.prevented, expected, "seed {seed}");
    }
}

#[test]
fn new_members_continue_from_the_failures_and_lockouts_of_the_other_members() {
    let mut cluster = Cluster::default();
    for (member, expected) in [0, 1_000, 1_000, 1_000].into_iter().enumerate() {
        (0..1_000).for_each(|phone| (0..3).for_each(|member| cluster.fail(member, phone)));
        cluster.pass(2_000);
        assert!(cluster.members[member % 3].has_settled(NodeId(member as u64 % 3)));
        cluster.replace(member % 3);
        assert_eq!(cluster.prevented, expected);
    }
}

#[test]
fn ordinary_logins_and_a_rapidly_retrying_device_cause_few_reports_to_other_members() {
    let mut cluster = Cluster::default();
    for number in 0..50_000 {
        cluster.members[0].logged_in(&name(1), cluster.now);
        cluster.fail(0, 0);
        cluster.pass(u64::from(number % 10 == 0));
    }
    assert!(cluster.told < 100, "{}", cluster.told);
    assert_eq!((cluster.prevented, cluster.members[0].lost_until()), (1, None));
}

#[test]
fn a_flood_of_failures_at_real_accounts_is_truncated_and_the_loss_is_reported() {
    let mut cluster = Cluster::default();
    (0..10_000).for_each(|number| cluster.fail(0, number));
    cluster.pass(250);
    assert_eq!((cluster.told, cluster.members[0].lost_until()), (4_096, Some(Tick(250))));
}

#[test]
fn a_flood_of_invented_names_does_not_crowd_out_a_real_accounts_failures() {
    let mut cluster = Cluster::default();
    for number in 1..10_000 {
        cluster.members[0].failed(&name(number), HERE, || Account { is_known: false, ..ACCOUNT }, cluster.now);
    }
    (0..5).for_each(|_| cluster.fail(0, 0));
    cluster.pass(2_000);
    assert_eq!((cluster.told, cluster.prevented), (1_024 + 5, 1));
}
