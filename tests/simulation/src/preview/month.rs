//! Draws a month of logins, typos, password changes, phones, and attacks.

use std::time::Duration;

use bindproxy_core::time::Tick;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use crate::directory::{Kind, Settings};

pub(super) const USERS: usize = 10;
const DAYS: u64 = 28;
const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;
/// The mail server is also the source of the phones.
const APPLICATIONS: [u8; 3] = [1, 2, 3];

#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    /// The user types the correct password, and again if it is rejected.
    LogIn {
        source: u8,
    },
    Send {
        source: u8,
        password: u32,
    },
    FailElsewhere,
    Change {
        password: u32,
    },
    /// The help desk unlocks the account if it is locked.
    Unlock,
}

pub(super) struct Month {
    pub(super) settings: Settings,
    pub(super) actions: Vec<(Tick, usize, Action)>,
}

struct Draft {
    rng: ChaCha8Rng,
    actions: Vec<(Tick, usize, Action)>,
    /// Typos and guesses have higher numbers than real passwords.
    last_guess: u32,
}

impl Month {
    /// With `has_other_systems`, some failures bypass the proxy.
    pub(super) fn of(seed: u64, has_other_systems: bool) -> Self {
        let mut draft = Draft { rng: ChaCha8Rng::seed_from_u64(seed), actions: Vec::new(), last_guess: 1_000 };
        let rng = &mut draft.rng;
        let window = Duration::from_mins(*[10, 30, 24 * 60].choose(rng).unwrap());
        let kinds = [
            Kind::OpenLdap { window: None },
            Kind::OpenLdap { window: Some(window) },
            Kind::ActiveDirectory { window },
            Kind::DirectoryServer389 { window },
        ];
        let settings = Settings {
            kind: *kinds.choose(rng).unwrap(),
            threshold: *[3, 5, 5, 5, 10].choose(rng).unwrap(),
            lock: *[Some(window.max(Duration::from_mins(30))), None].choose(rng).unwrap(),
        };
        for user in 0..USERS {
            draft.add_logins(user);
            draft.add_changes(user);
            draft.add_attacks(user, has_other_systems);
        }
        draft.actions.sort_by_key(|(at, ..)| *at);
        Self { settings, actions: draft.actions }
    }
}

impl Draft {
    fn add(&mut self, at: u64, user: usize, action: Action) {
        self.actions.push((Tick(HOUR + at), user, action));
    }

    fn add_wrong(&mut self, at: u64, user: usize, source: u8) {
        self.last_guess += 1;
        self.add(at, user, Action::Send { source, password: self.last_guess });
    }

    fn add_login(&mut self, mut at: u64, user: usize, typo_rate: f64) {
        let source = *APPLICATIONS.choose(&mut self.rng).unwrap();
        while self.rng.random_bool(typo_rate) {
            self.add_wrong(at, user, source);
            at += self.rng.random_range(3_000..20_000);
        }
        self.add(at, user, Action::LogIn { source });
    }

    fn add_logins(&mut self, user: usize) {
        let (per_day, typo_rate) = (self.rng.random_range(1..4), self.rng.random_range(0.02..0.25));
        for day in 0..DAYS {
            self.add(day * DAY + 8 * HOUR, user, Action::Unlock);
            for _ in 0..per_day {
                let at = day * DAY + self.rng.random_range(7 * HOUR..18 * HOUR);
                self.add_login(at, user, typo_rate);
            }
        }
    }

    /// A new password is mistyped more often, and a phone keeps the old one for a while.
    fn add_changes(&mut self, user: usize) {
        let mut updates = vec![(0, 0)];
        for password in 1..=self.rng.random_range(0..3) {
            let at = u64::from(password - 1) * 13 * DAY + self.rng.random_range(DAY..12 * DAY);
            self.add(at, user, Action::Change { password });
            let login_at = at + self.rng.random_range(MINUTE..HOUR);
            self.add_login(login_at, user, 0.45);
            updates.push((at + self.rng.random_range(MINUTE..2 * DAY), password));
        }
        if self.rng.random_bool(0.4) {
            for at in (0..DAYS * DAY).step_by(usize::try_from(HOUR + 7 * MINUTE).unwrap()) {
                let (_, password) = *updates.iter().rfind(|(since, _)| *since <= at).unwrap();
                self.add(at, user, Action::Send { source: APPLICATIONS[0], password });
            }
        }
    }

    fn add_attacks(&mut self, user: usize, has_other_systems: bool) {
        for _ in 0..*[0, 0, 1, 2].choose(&mut self.rng).unwrap() {
            let (began, pause) =
                (self.rng.random_range(0..25 * DAY), *[200, MINUTE, HOUR].choose(&mut self.rng).unwrap());
            let sources = [1..2, 9..10, 10..200].choose(&mut self.rng).unwrap().clone();
            for number in 0..*[2, 3, 4, 6, 12, 60].choose(&mut self.rng).unwrap() {
                let source = self.rng.random_range(sources.clone());
                self.add_wrong(began + number * pause, user, source);
            }
        }
        for _ in 0..if has_other_systems { self.rng.random_range(0..4) } else { 0 } {
            let began = self.rng.random_range(0..DAYS * DAY);
            (0..self.rng.random_range(1..7))
                .for_each(|number| self.add(began + number * 5_000, user, Action::FailElsewhere));
        }
    }
}
