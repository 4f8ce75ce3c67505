//! Hand-written scenarios for cases that are easy to get wrong. They check the directory's failure count, and the binds
//! that reached the directory.

mod budget;
mod busy;
mod changes;
mod counters;
mod flood;
mod limit;
mod load;
mod old_password;
mod one_record;
mod openldap;
mod rotation;
mod user;

use std::thread::sleep;

use crate::directory;
use crate::fixture::{Fixture, Way};
use crate::play::PAUSE;
use crate::setup::{Kind, Setup};

const USER: Way = Way { name: 0, source: 0, member: 0 };
const ATTACKER: Way = Way { source: 1, ..USER };

fn fixture(kind: Kind, user: &str, setup: Setup) -> Fixture<'static> {
    Fixture::set(directory::of(kind), user, setup)
}

impl Fixture<'_> {
    /// Sends enough guesses to lock the account, under three names, each from a different source.
    fn spend_budget(&self, round: usize) {
        for number in 0..self.setup.policy.threshold as usize {
            let way = Way { source: u8::try_from(10 + round * 10 + number).unwrap(), name: number % 3, member: number };
            assert_eq!(self.login(way, &format!("guess-{round}-{number}")), 49);
        }
        assert!(!self.counter().has_locked);
    }

    /// Logs in, and tries again if rejected. Returns the result code of the last attempt.
    fn try_twice(&self, way: Way, password: &str) -> u32 {
        if self.login(way, password) == 0 {
            return 0;
        }
        sleep(PAUSE);
        self.login(way, password)
    }

    /// Returns how often the password has reached the directory since the last call.
    fn forwarded(&self, password: &str) -> usize {
        self.tap.take().iter().filter(|asked| asked.password == password).count()
    }
}
