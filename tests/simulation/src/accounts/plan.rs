//! The scenario of a simulation run, generated from a seed.

use std::fmt;
use std::net::IpAddr;
use std::ops::Range;
use std::time::Duration;

use bindproxy_core::store::Source;
use bindproxy_core::time::Tick;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::super::directory::{Kind, Settings};

/// One of the two names of an account. Members do not know that both belong together until they have read the account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Name {
    pub(super) account: usize,
    pub(super) is_second: bool,
}

/// A password that a client presents to a member.
#[derive(Clone, Copy, Debug)]
pub(super) struct Login {
    pub(super) member: usize,
    pub(super) name: Name,
    pub(super) password: u32,
    pub(super) source: Source,
    /// True if the password has failed for many other names, and `spraying` is set to `Refuse`.
    pub(super) is_sprayed: bool,
}

impl fmt::Display for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { member, name, password, source, is_sprayed } = self;
        let sprayed = if *is_sprayed { "sprayed " } else { "" };
        write!(f, "{sprayed}{password} of {name:?} from {source} at member {member}")
    }
}

/// A device, program, person or attacker.
#[derive(Clone, Debug)]
pub(super) struct Client {
    pub(super) name: Name,
    pub(super) source: Source,
    pub(super) presents: Presents,
    pub(super) every: Duration,
    /// The number of concurrent binds.
    pub(super) at_once: u32,
    pub(super) active: Range<Tick>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presents {
    /// The user's current password.
    Right,
    Always(u32),
    /// A different password each time.
    Guesses,
}

/// An attack that sends several series of incorrect passwords, each followed by the correct one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Attack {
    pub(super) at: Tick,
    pub(super) name: Name,
    /// The source of the attack. `None`: a different source for each password.
    pub(super) source: Option<Source>,
    /// The member that is attacked. `None`: any member, chosen for each password.
    pub(super) member: Option<usize>,
    pub(super) manner: Manner,
    pub(super) runs: u32,
    /// The number of guesses before each attempt with the correct password.
    pub(super) guesses: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Manner {
    OneByOne,
    AtOnce,
    /// The passwords are sent one by one, each after it was sprayed across other names.
    Sprayed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cast {
    WithAttacks,
    WithoutLimit,
    OldPasswords,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    /// An administrator sets a password at the first server.
    Change(usize),
    Unlock(usize),
    /// The help desk flushes the account at a member.
    Flush(usize),
    /// Another application sends a wrong password, bypassing the proxies.
    Elsewhere(usize),
}

impl Action {
    pub(super) fn account(self) -> usize {
        match self {
            Self::Change(account) | Self::Unlock(account) | Self::Flush(account) | Self::Elsewhere(account) => account,
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) members: usize,
    /// The replication lag of each directory server. The first server has none.
    pub(super) lags: Vec<Duration>,
    /// True if all binds of a name go to the same server.
    pub(super) affinity: bool,
    pub(super) settings: Settings,
    /// The number of failures that soft lockout reserves for binds that bypass the proxy. `None`: soft lockout is
    /// disabled.
    pub(super) reserve: Option<u32>,
    /// `None`: guessing is not limited.
    pub(super) extra_guesses: Option<u32>,
    /// True if one in twenty reads of an account fails.
    pub(super) reads_fail: bool,
    pub(super) accounts: usize,
    pub(super) clients: Vec<Client>,
    pub(super) attacks: Vec<Attack>,
    /// The number of old passwords that the lockout verdict tolerates, if each account gets no other failures.
    pub(super) old_passwords: Option<u32>,
    pub(super) actions: Vec<(Tick, Action)>,
    /// The time of a partition, in which no member reaches another.
    pub(super) parted: Range<Tick>,
    pub(super) end: Tick,
}

pub(super) const START: Tick = Tick(3_600_000);
/// Passwords with this number or higher are guesses.
pub(super) const GUESSES: u32 = 1_000_000;
/// The numbers of the hosts from which clients and attacks come.
pub(super) const HOSTS: Range<u8> = 1..5;

pub(super) fn host(number: u8) -> Source {
    IpAddr::from([192, 0, 2, number]).into()
}

impl Plan {
    pub(super) fn new(random: &mut ChaCha8Rng) -> Self {
        let minutes = random.random_range(5..90);
        let end = START.after(Duration::from_secs(minutes * 60));
        let window = Duration::from_secs([60, 600, 1800][random.random_range(0..3)]);
        let kind = match random.random_range(0..4) {
            0 => Kind::OpenLdap { window: None },
            1 => Kind::OpenLdap { window: Some(window) },
            2 => Kind::ActiveDirectory { window },
            _ => Kind::DirectoryServer389 { window },
        };
        let lock = [None, Some(Duration::from_secs(60)), Some(Duration::from_secs(900))][random.random_range(0..3)];
        let threshold = random.random_range(2..9);
        let members = random.random_range(1..5);
        let reserve = random.random_bool(0.7).then(|| random.random_range(1..threshold as u32));
        let lags = (0..random.random_range(1..4)).map(|server| match server {
            0 => Duration::ZERO,
            _ => Duration::from_millis(random.random_range(1..30_000)),
        });
        let lags = lags.collect();
        let accounts = random.random_range(1..4);
        let at = |random: &mut ChaCha8Rng| Tick(random.random_range(START.0..end.0));
        let parted = match at(random) {
            // Start the network partition early, so that it can overlap with an attacker's guesses.
            _ if members > 1 && random.random_bool(0.3) => {
                let from = START.after(Duration::from_secs(random.random_range(0..120)));
                from..from.after(Duration::from_secs(60))
            }
            from => from..from,
        };
        let mut plan = Self {
            members,
            lags,
            affinity: random.random_bool(0.5),
            settings: Settings { kind, threshold, lock },
            reserve,
            extra_guesses: None,
            reads_fail: random.random_bool(0.2),
            accounts,
            clients: Vec::new(),
            attacks: Vec::new(),
            old_passwords: None,
            actions: Vec::new(),
            parted,
            end,
        };
        let others_fail_too = random.random_bool(0.3);
        for account in 0..accounts {
            plan.populate(account, random);
            for _ in 0..random.random_range(0..4) {
                plan.actions.push((at(random), Action::Change(account)));
            }
            for _ in 0..random.random_range(0..3) {
                plan.actions.push((at(random), Action::Unlock(account)));
                plan.actions.push((at(random), Action::Flush(account)));
            }
            for _ in 0..if others_fail_too { random.random_range(0..20) } else { 0 } {
                plan.actions.push((at(random), Action::Elsewhere(account)));
            }
        }
        plan
    }

    /// Sets a guess limit, and adds attackers who try to exceed it.
    pub(super) fn add_attacks(&mut self, random: &mut ChaCha8Rng) {
        self.extra_guesses = [None, Some(0), Some(4), Some(8), Some(16), Some(40), Some(40)][random.random_range(0..7)];
        let limit = self.extra_guesses.unwrap_or_default() + 2 * self.settings.threshold as u32;
        for _ in 0..random.random_range(0..3 * self.accounts) {
            let manner = match self.reserve {
                Some(_) => [Manner::OneByOne, Manner::AtOnce, Manner::Sprayed][random.random_range(0..3)],
                None => Manner::Sprayed,
            };
            // One long series of guesses must be blocked. Short series may get through, but the login that ends each
            // must not reset the count against `extraGuesses`.
            let is_long = random.random_bool(0.6);
            // The user and the user's devices have the first two addresses.
            let source = host(random.random_range(HOSTS));
            self.attacks.push(Attack {
                at: Tick(random.random_range(START.0..self.end.0)),
                name: Name { account: random.random_range(0..self.accounts), is_second: random.random_bool(0.3) },
                source: random.random_bool(0.6).then_some(source),
                member: random.random_bool(0.5).then_some(random.random_range(0..self.members)),
                manner,
                runs: if is_long { 1 } else { 6 },
                guesses: if is_long { 3 * limit + 20 } else { random.random_range(1..limit / 2 + 4) },
            });
        }
    }

    fn populate(&mut self, account: usize, random: &mut ChaCha8Rng) {
        let mut client = |presents, every: Range<u64>, at_once, active| {
            let name = Name { account, is_second: random.random_bool(0.3) };
            let every = Duration::from_millis(random.random_range(every));
            let source = host(random.random_range(1..3));
            self.clients.push(Client { name, source, presents, every, at_once, active });
        };
        client(Presents::Right, 5_000..300_000, 1, START..self.end);
        // Password 0 is correct at first. A password change may make one of the devices' passwords correct.
        for device in 0..account as u32 + 1 {
            client(Presents::Always(device), 500..60_000, 1 + device, START..self.end);
        }
        client(Presents::Always(0), 2_000..60_000, 1, START..self.end);
        let from = START.after(Duration::from_secs(60 * account as u64));
        client(Presents::Guesses, 100..3_000, 1 + account as u32 * 2, from..from.after(Duration::from_secs(30)));
    }
}
