//! The simulated members, servers, clients, and administrators.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bindproxy::gate::LoginSlots;
use bindproxy_core::account::Lockout;
use bindproxy_core::account::decide::Retention;
use bindproxy_core::decision::account_lock::AccountLock;
use bindproxy_core::decision::{Accounts, Found, Read};
use bindproxy_core::store::record::ServerTag;
use bindproxy_core::store::{BindCache, Credential, Fact, FlushScope, LdapVersion, Release, Servers, StoreEffect};
use bindproxy_core::time::Tick;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use super::super::directory::{Check, Directory, Kind};
use super::super::policy::{Ttls, policy};
use super::super::{Report, Violation};
use super::Fault;
use super::applications::Applications;
use super::attack::attack;
use super::explain::Device;
use super::limit::Guessing;
use super::old_passwords::send_old_passwords;
use super::plan::{Action, Cast, Client, GUESSES, Login, Name, Plan, Presents, START};
use super::timeline::Timeline;

pub(super) type Waiter = oneshot::Sender<Release>;

/// `directory.checkSeconds`.
pub(super) const CHECK: Duration = Duration::from_secs(2);
pub(super) const TTLS: Ttls = Ttls {
    ttl: Duration::from_secs(60),
    max_ttl: Duration::from_secs(600),
    first_ttl: Duration::from_secs(5),
    servers: Servers::Several,
};
/// The longest that a bind may take. Nothing times out in this simulation, so a bind may wait behind a flood of other
/// binds for a whole network partition.
const LONGEST_BIND: Duration = Duration::from_secs(240);
/// How many events the report of a violation shows.
const HISTORY: usize = 40;
/// The longest time that gossip takes to reach the other members.
const NEWS: Duration = Duration::from_millis(20);

pub(super) struct Member {
    pub(super) cache: BindCache<Waiter>,
    pub(super) accounts: Accounts,
    pub(super) login_slots: LoginSlots,
}

/// What only one session at a time may hold: the permission to forward a password (its lease), or the mutex for an
/// account's binds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Turn {
    Password(Name, u32),
    Account(AccountLock),
}

/// The last attempt with a password.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tried {
    pub(super) server: usize,
    /// When the directory server checked the password.
    pub(super) checked_at: Tick,
    /// When the member had both the server's answer and the account read that followed it.
    pub(super) at: Tick,
    /// The sequence number of this failure among the account's failures.
    pub(super) number: u32,
    pub(super) retention: Retention,
    /// The members may reject the password until this time, even if it has become correct.
    pub(super) refused_until: Tick,
    /// True if the password has never succeeded, and has not had its one retry after the TTL.
    pub(super) awaits_retry: bool,
}

/// What the checks need to know about an account at one server.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct History {
    /// When this server got the present password.
    pub(super) changed: Tick,
    /// When this server got a password that was set in the same second as the one before, so that the entry shows no
    /// change.
    pub(super) changed_unseen: Tick,
    pub(super) unlocked: Tick,
    /// The time of the last failed bind that bypassed the members.
    pub(super) failed_elsewhere: Tick,
    /// The time of the last failed bind that a member forwarded.
    pub(super) failed_here: Tick,
    /// When a failure last began a new observation window, and the failure count that an account read would have shown
    /// `checkSeconds` earlier.
    pub(super) count_before_new_window: Option<(Tick, u32)>,
    /// The last failure of a former password that the member still had to treat as known-good.
    pub(super) failed_unforeseen: Option<Tick>,
    /// Set if, since the last successful login, a member has reported forwarding a password although it could not read
    /// the account. The value is `checkSeconds` after that failed read.
    pub(super) unprotected_until: Option<Tick>,
}

pub(super) struct World {
    pub(super) plan: Plan,
    pub(super) applications: Applications,
    pub(super) fault: Option<Fault>,
    pub(super) time: Timeline,
    pub(super) members: Vec<Member>,
    pub(super) servers: RefCell<Vec<Directory>>,
    pub(super) histories: RefCell<BTreeMap<(usize, usize), History>>,
    pub(super) tried: RefCell<HashMap<(usize, u32), Tried>>,
    /// How often each password of an account was presented.
    pub(super) tries: RefCell<HashMap<(usize, u32), u32>>,
    /// When each member last throttled a password for a name, and at which server it had read the account.
    pub(super) throttled: RefCell<HashMap<(usize, Name), (Tick, usize)>>,
    /// When a password last succeeded under a name.
    pub(super) succeeded: RefCell<HashMap<(Name, u32), Tick>>,
    /// For each account and password, the time of the first failure that the members have cached since its last
    /// success.
    pub(super) failed_since_login: RefCell<HashMap<(usize, u32), Tick>>,
    /// The number of failed binds that members have forwarded for each account.
    pub(super) failures: RefCell<HashMap<usize, u32>>,
    pub(super) flushed: RefCell<HashMap<usize, Tick>>,
    /// The passwords with which an account has logged in through a member.
    pub(super) were_right: RefCell<HashSet<(usize, u32)>>,
    /// The password of each account's last login, also if it has failed since.
    pub(super) last_login: RefCell<HashMap<usize, u32>>,
    pub(super) were_wrong: RefCell<HashSet<(usize, u32)>>,
    /// The password of each account's last login, and when and at which server that password first succeeded.
    pub(super) let_in: RefCell<HashMap<usize, (u32, Tick, usize)>>,
    /// For each account, the forwarded failures that the members keep to report devices with old passwords.
    pub(super) devices: RefCell<HashMap<usize, Device>>,
    /// For each account, the state for verifying the guess limit and the blocking of sources.
    pub(super) guessing: RefCell<Vec<Guessing>>,
    pub(super) first_logins: RefCell<HashMap<Name, Tick>>,
    /// The binds that have no answer yet, with their start times, oldest first.
    pub(super) under_way: RefCell<BTreeMap<u64, (Login, Tick)>>,
    /// For each member and account, the time `checkSeconds` after the last failed account read.
    pub(super) unread_until: RefCell<HashMap<(usize, usize), Tick>>,
    pub(super) report: RefCell<Report>,
    /// The semaphores for passwords and accounts. The key includes the side of a network partition, because members
    /// that are cut off cannot exclude each other.
    turns: RefCell<HashMap<(usize, Turn), Arc<Semaphore>>>,
    random: RefCell<ChaCha8Rng>,
    violation: RefCell<Option<String>>,
    /// The latest events, with the account that they are about. `None`: they are not written down.
    history: Option<RefCell<Vec<(usize, String)>>>,
    fresh_password: Cell<u32>,
    arrivals: Cell<u64>,
}

pub(super) fn run(seed: u64, cast: Cast, fault: Option<Fault>, writes: bool) -> Result<Report, Violation> {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut plan = Plan::new(&mut random);
    match cast {
        Cast::WithAttacks => plan.add_attacks(&mut random),
        Cast::WithoutLimit => {}
        Cast::OldPasswords => plan.keep_only_old_passwords(&mut random),
    }
    let member = |_| Member {
        cache: BindCache::new(1 << 20, policy(TTLS, 3, None)),
        accounts: Accounts::default(),
        login_slots: LoginSlots::default(),
    };
    let world = Rc::new(World {
        applications: Applications::of_seed(seed),
        fault,
        time: Timeline::starting(START),
        members: (0..plan.members).map(member).collect(),
        servers: RefCell::new(plan.lags.iter().map(|_| Directory::new(plan.settings, plan.accounts)).collect()),
        histories: RefCell::default(),
        tried: RefCell::default(),
        tries: RefCell::default(),
        throttled: RefCell::default(),
        succeeded: RefCell::default(),
        failed_since_login: RefCell::default(),
        failures: RefCell::default(),
        flushed: RefCell::default(),
        were_right: RefCell::default(),
        last_login: RefCell::default(),
        were_wrong: RefCell::default(),
        let_in: RefCell::default(),
        devices: RefCell::default(),
        guessing: RefCell::new((0..plan.accounts).map(|_| Guessing::new(&plan)).collect()),
        first_logins: RefCell::default(),
        under_way: RefCell::default(),
        unread_until: RefCell::default(),
        report: RefCell::new(Report { seeds: 1, ..Report::default() }),
        turns: RefCell::default(),
        random: RefCell::new(random),
        violation: RefCell::default(),
        history: writes.then(RefCell::default),
        fresh_password: Cell::new(100),
        arrivals: Cell::new(0),
        plan,
    });
    for client in &world.plan.clients {
        world.time.spawn(present(world.clone(), client.clone()));
    }
    for &planned in &world.plan.attacks {
        world.time.spawn(attack(world.clone(), planned));
    }
    if let Some(tolerated) = world.plan.old_passwords {
        for account in 0..world.plan.accounts {
            world.time.spawn(send_old_passwords(world.clone(), account, tolerated));
        }
    }
    for &(at, action) in &world.plan.actions {
        let world = world.clone();
        world.clone().time.spawn(async move {
            world.time.sleep(at.since(START)).await;
            world.perform_action(action).await;
        });
    }
    let healing = world.clone();
    world.time.spawn(async move { healing.heal().await });
    world.time.run(world.plan.end, || world.violation.borrow().is_some());
    let (at, violation) = (world.time.now().since(START).as_millis() as u64, world.violation.take());
    let mut report = world.report.take();
    report.locks = world.servers.borrow().iter().map(|server| server.locks).sum();
    match violation {
        Some(what) => Err(Violation { seed, at, what }),
        None => Ok(report),
    }
}

async fn present(world: Rc<World>, client: Client) {
    let Client { name, source, presents, every, at_once, active } = client;
    world.time.sleep(active.start.since(START)).await;
    while world.time.now() < active.end {
        for _ in 0..at_once {
            let password = match presents {
                Presents::Right => world.right_password(name.account),
                Presents::Always(password) => password,
                Presents::Guesses => GUESSES + world.fresh_password(),
            };
            let (world, member) = (world.clone(), world.pick(world.members.len()));
            let login = Login { member, name, password, source, is_sprayed: false };
            world.clone().time.spawn(async move {
                world.present(login).await;
            });
        }
        let pause = world.pick_time(every / 2..every * 3 / 2);
        world.time.sleep(pause).await;
    }
}

impl World {
    pub(super) fn now(&self) -> Tick {
        self.time.now()
    }

    pub(super) fn pick(&self, below: usize) -> usize {
        self.random.borrow_mut().random_range(0..below)
    }

    pub(super) fn pick_time(&self, range: std::ops::Range<Duration>) -> Duration {
        self.random.borrow_mut().random_range(range)
    }

    pub(super) fn right_password(&self, account: usize) -> u32 {
        self.servers.borrow()[0].accounts[account].password
    }

    pub(super) fn fresh_password(&self) -> u32 {
        self.fresh_password.replace(self.fresh_password.get() + 1)
    }

    pub(super) fn next_arrival(&self) -> u64 {
        self.arrivals.replace(self.arrivals.get() + 1)
    }

    /// Returns the number of the new bind. A bind that waits forever would violate no other check, so it is detected
    /// here.
    pub(super) fn note_begin(&self, login: Login) -> u64 {
        let mut under_way = self.under_way.borrow_mut();
        if let Some((oldest, _)) = under_way.values().next().filter(|(_, at)| self.now().since(*at) > LONGEST_BIND) {
            self.violated(oldest.name.account, format!("{oldest} gets no answer"));
        }
        let number = under_way.keys().next_back().map_or(0, |last| last + 1);
        under_way.insert(number, (login, self.now()));
        number
    }

    /// Logs an event of an account, if this run keeps a log.
    pub(super) fn note(&self, account: usize, what: impl FnOnce() -> String) {
        if let Some(history) = &self.history {
            history.borrow_mut().push((account, format!("{:>9} ms  {}", self.now().since(START).as_millis(), what())));
        }
    }

    pub(super) fn violated(&self, account: usize, what: String) {
        let history = self.history.iter().flat_map(|history| history.take());
        let events: Vec<_> = history.filter(|(about, _)| *about == account).map(|(_, event)| event).collect();
        let latest =
            events[events.len().saturating_sub(super::super::events_asked_for().unwrap_or(HISTORY))..].join("\n");
        let plan = &self.plan;
        let about = format!(
            "{} members, {:?}, reserve {:?}, extra guesses {:?}, reads fail {}, lags {:?}, affinity {}, parted {:?}",
            plan.members,
            plan.settings,
            plan.reserve,
            plan.extra_guesses,
            plan.reads_fail,
            plan.lags,
            plan.affinity,
            plan.parted
        );
        self.violation.borrow_mut().get_or_insert(format!("{what}\n{about}\nthe last events:\n{latest}\n"));
    }

    /// Returns the server that a bind of this name goes to.
    pub(super) fn server_of(&self, name: Name) -> usize {
        let servers = self.plan.lags.len();
        if self.plan.affinity { (name.account + usize::from(name.is_second)) % servers } else { self.pick(servers) }
    }

    pub(super) fn spelling(Name { account, is_second }: Name) -> String {
        if is_second { format!("user{account}@example") } else { format!("uid=user{account}") }
    }

    pub(super) fn text_of(password: u32) -> String {
        format!("password {password}")
    }

    pub(super) fn server_name(server: usize) -> String {
        format!("dc{server}")
    }

    pub(super) fn credential(&self, member: usize, name: Name, password: u32) -> Credential {
        let (name, password) = (Self::spelling(name), Self::text_of(password));
        self.members[member].cache.hasher().credential(LdapVersion::V3, name.as_bytes(), password.as_bytes())
    }

    pub(super) fn is_parted(&self) -> bool {
        self.plan.parted.contains(&self.now())
    }

    /// Returns true if a partition may have lost gossip at any time since `since`.
    pub(super) fn was_parted_since(&self, since: Tick) -> bool {
        let parted = &self.plan.parted;
        !parted.is_empty() && since < parted.end.after(NEWS * 2) && parted.start <= self.now()
    }

    /// Waits for exclusive use of a password or an account. During a network partition, this excludes only the sessions
    /// of the same member.
    pub(super) async fn turn(&self, member: usize, turn: Turn) -> OwnedSemaphorePermit {
        let side = if self.is_parted() { member + 1 } else { 0 };
        let one = self.turns.borrow_mut().entry((side, turn)).or_insert_with(|| Arc::new(Semaphore::new(1))).clone();
        let permit = one.acquire_owned().await.unwrap_or_else(|_| unreachable!("nobody closes it"));
        // When a partition ends, a member's sessions still wait for those that have begun during it.
        let of_partition = self.turns.borrow().get(&(member + 1, turn)).filter(|_| side == 0).cloned();
        if let Some(earlier) = of_partition {
            drop(earlier.acquire().await);
        }
        permit
    }

    /// Reads an account on the connection to a server.
    pub(super) async fn read(&self, server: usize, Login { member, name, .. }: Login) -> Read {
        self.time.sleep(self.pick_time(Duration::from_micros(500)..Duration::from_millis(3))).await;
        let mut state = self.servers.borrow()[server].read(name.account, self.now());
        state.dn = Self::spelling(Name { is_second: false, ..name }).into();
        let (kind, lockout) = (Some(state.directory), state.policy.limits().map(Lockout::After));
        let found = match self.plan.reads_fail.then(|| self.pick(40)) {
            Some(0) => Found::Late,
            Some(1) => Found::Unreadable,
            Some(_) | None => Found::Account(state),
        };
        if !matches!(found, Found::Account(_)) {
            self.unread_until.borrow_mut().insert((member, name.account), self.now().after(CHECK));
        }
        Read { found, server: ServerTag::of(&Self::server_name(server)).into(), kind, lockout }
    }

    /// Gossips what one member has learned to the others.
    pub(super) async fn publish(&self, from: usize, effects: Vec<StoreEffect>) {
        let now = self.now();
        let facts: Vec<_> = effects.iter().filter_map(|effect| self.members[from].cache.fact_of(effect, now)).collect();
        if facts.is_empty() || self.is_parted() {
            return;
        }
        self.time.sleep(self.pick_time(Duration::from_millis(1)..NEWS)).await;
        let merge = |facts: &[Fact], except: Option<usize>| -> Vec<Fact> {
            let others = self.members.iter().enumerate().filter(|(member, _)| Some(*member) != except);
            let merged = others.flat_map(|(_, member)| facts.iter().map(|fact| member.cache.merge(fact, self.now())));
            merged.filter_map(|merged| merged.newer).collect()
        };
        // A member that has a newer cache record replies with it. In the real proxy, the other members get that record
        // when they next compare caches; here they get it at once.
        merge(&merge(&facts, Some(from)), None);
    }

    /// Anti-entropy: all members exchange what they know as soon as the partition ends.
    async fn heal(&self) {
        self.time.sleep(self.plan.parted.end.since(START)).await;
        let now = self.now();
        let all: Vec<_> =
            self.members.iter().flat_map(|member| member.cache.export(0, usize::MAX, now).facts).collect();
        for fact in &all {
            self.members.iter().for_each(|member| {
                let _ = member.cache.merge(fact, now);
            });
        }
    }

    async fn perform_action(&self, action: Action) {
        let now = self.now();
        self.note(action.account(), || format!("{action:?}"));
        match action {
            Action::Change(account) => {
                // Half the time, change to a password that a device already sends.
                let password = if self.pick(2) == 0 { self.pick(4) as u32 } else { self.fresh_password() };
                self.tally_change(account);
                let clears_counter = !matches!(self.plan.settings.kind, Kind::ActiveDirectory { .. });
                self.at_each_server(account, |number, server, history, at| {
                    if clears_counter || server.is_locked(account, at) {
                        self.tally_cleared(account, number);
                    }
                    let before = server.read(account, at).password_version;
                    server.change(account, password, now);
                    if server.read(account, at).password_version == before {
                        history.changed_unseen = at;
                    }
                    history.changed = at;
                })
                .await;
            }
            Action::Unlock(account) => {
                self.at_each_server(account, |number, server, history, at| {
                    if server.read(account, at).failures == Some(0) && !server.is_locked(account, at) {
                        self.tally_unseen_reset(account);
                    } else {
                        self.tally_cleared(account, number);
                    }
                    server.unlock(account);
                    history.unlocked = at;
                })
                .await;
            }
            Action::Flush(account) => {
                self.flushed.borrow_mut().insert(account, now);
                self.tally_flush(account);
                let member = self.pick(self.members.len());
                let name = Self::spelling(Name { account, is_second: false });
                self.publish(member, self.members[member].cache.flush(FlushScope::Name(name.as_bytes()), now).effects)
                    .await;
            }
            Action::Elsewhere(account) => {
                let server = self.pick(self.plan.lags.len());
                let password = GUESSES + self.fresh_password();
                if self.servers.borrow_mut()[server].bind(account, password, now) == Check::Wrong {
                    self.histories.borrow_mut().entry((server, account)).or_default().failed_elsewhere = now;
                }
                self.tally_failure_elsewhere(account);
                self.must_be_explained(0, server, account);
            }
        }
    }

    /// Applies a change at the first server now, and at each replica after its lag.
    async fn at_each_server(&self, account: usize, action: impl Fn(usize, &mut Directory, &mut History, Tick)) {
        let mut lags: Vec<_> = self.plan.lags.iter().copied().enumerate().collect();
        lags.sort_by_key(|&(_, lag)| lag);
        let began = self.now();
        for (server, lag) in lags {
            self.time.sleep(self.now().until(began.after(lag))).await;
            let mut histories = self.histories.borrow_mut();
            let history = histories.entry((server, account)).or_default();
            action(server, &mut self.servers.borrow_mut()[server], history, self.now());
        }
    }
}
