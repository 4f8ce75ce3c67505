//! Gives each account as many old passwords as the lockout verdict tolerates, and every occasion for a retry.

use std::rc::Rc;
use std::time::Duration;

use bindproxy_core::account::assessment::{self, Observed, Options, Survey};
use bindproxy_core::account::safety::TtlRange;
use bindproxy_status::Safety;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::super::directory::Directory;
use super::plan::{Action, Client, Login, Name, Plan, Presents, START, host};
use super::promises::DAY;
use super::world::{TTLS, World};

const MINUTE: Duration = Duration::from_secs(60);
/// The time until the first old password is sent. By then, every replica has the password change.
const PRELUDE: Duration = Duration::from_secs(300);
/// How often the devices send their passwords.
const ROUNDS: u32 = 60;
/// The passwords from this number on were replaced before the proxy was installed.
const NEVER_SEEN: u32 = 10;

impl Plan {
    /// Replaces the clients, and removes what the verdict does not cover: guesses, failures that bypass the proxy,
    /// flushes, partitions, and reads that fail.
    pub(super) fn keep_only_old_passwords(&mut self, random: &mut ChaCha8Rng) {
        self.reserve = None;
        self.reads_fail = false;
        self.parted = START..START;
        self.end = START.after([20 * MINUTE, 180 * MINUTE, 8 * DAY][random.random_range(0..3)]);
        self.clients.clear();
        self.actions.clear();
        for account in 0..self.accounts {
            if random.random_bool(0.5) {
                self.clients.push(Client {
                    name: Name { account, is_second: false },
                    source: host(1),
                    presents: Presents::Right,
                    every: MINUTE,
                    at_once: 1,
                    active: START..START.after(MINUTE),
                });
            }
            if random.random_bool(0.7) {
                self.actions.push((START.after(2 * MINUTE), Action::Change(account)));
            }
        }
        self.old_passwords = Some(self.tolerated_old_passwords());
    }

    fn tolerated_old_passwords(&self) -> u32 {
        let ttls = TtlRange { first_ttl: TTLS.first_ttl, ttl: TTLS.ttl, max_ttl: TTLS.max_ttl };
        let options = Options { reads_accounts: true, soft_lockout: None, lockout: None, in_shadow: false, ttls };
        let directory = Directory::new(self.settings, self.accounts).description();
        match assessment::assess(&options, Survey::Known(&directory), Observed::default()) {
            Safety::Safe { old_passwords, .. } => old_passwords,
            other => panic!("{:?}: {other}", self.settings),
        }
    }
}

/// Lets the devices of an account send their passwords, all at the same moment, while a job may edit the entry. Most
/// devices begin late, when the retries of the others have already added to the failure count.
pub(super) async fn send_old_passwords(world: Rc<World>, account: usize, devices: u32) {
    world.time.sleep(PRELUDE).await;
    let pause = world.now().until(world.plan.end) / ROUNDS;
    let is_edited = world.pick(2) == 0;
    let has_former_password = world.right_password(account) != 0 && world.pick(2) == 0;
    let first_rounds: Vec<_> = (0..devices).map(|_| world.pick(4) as u32 * ROUNDS / 4).collect();
    for round in 0..ROUNDS {
        for device in (0..devices).filter(|device| first_rounds[*device as usize] <= round) {
            let password = if device == 0 && has_former_password { 0 } else { NEVER_SEEN + device };
            let name = Name { account, is_second: device % 3 == 1 };
            let member = world.pick(world.members.len());
            let login = Login { member, name, password, source: host(1), is_sprayed: false };
            let sender = world.clone();
            world.time.spawn(async move {
                sender.present(login).await;
            });
        }
        world.time.sleep(pause / 2).await;
        if is_edited && world.pick(3) == 0 {
            world.note(account, || "the entry is edited".to_owned());
            world.servers.borrow_mut().iter_mut().for_each(|server| server.edit(account, world.now()));
        }
        world.members.iter().for_each(|member| member.cache.sweep(world.now(), 64));
        world.time.sleep(pause / 2).await;
    }
}
