//! Runs a test script twice: directly against the directory, and through a proxy that is started for the script.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::time::Duration;

use super::allowed::{ALLOWED, Case, SharingLimits};
use super::client::{ANSWER_PATIENCE, Client, Side};
use super::difference::differences;
use super::directory::{Directory, Server};
use super::leftovers::Log;
use super::outcome::Outcome;
use super::script::{LONERS, POOL, Round, Script};
use super::step::{Login, Request, Step, USERS};
use super::wire::Accounts;
use crate::proxy::{Configuration, Proxy};
use crate::wait::{self, PATIENCE, Stopwatch};

/// Search cache rules that cover the suffixes of all test directories.
const EVERY_SEARCH: &str = "rules: [{name: a, base: dc=org}, {name: b, base: dc=test}, {name: c, base: dc=example}]";
/// The prefixes of the account names that are used directly, and through the proxy.
const STEMS: [&str; 2] = ["side-d", "side-p"];

/// A directory with the accounts and entries of all scripts.
pub struct Fixture<'a> {
    server: Server<'a>,
    accounts: [Accounts; 2],
    scripts: u32,
}

/// Counts what happened in the scripts.
#[derive(Debug, Default)]
pub struct Tally {
    pub cached_searches: f64,
    pub restarts: usize,
    /// The number of searches that could leave state at the directory, and whose connection was closed in the end.
    pub leftovers_gone: usize,
    pub allowed_differences: BTreeMap<&'static str, usize>,
}

/// The first difference between the directory and the proxy that is not an allowed exception.
#[derive(Debug)]
pub struct Failure {
    pub round: usize,
    pub difference: String,
}

impl<'a> Fixture<'a> {
    pub fn set(server: Server<'a>) -> Self {
        let directory = server.directory();
        directory.fill();
        let accounts = STEMS.map(|stem| std::array::from_fn(|user| directory.account(&format!("{stem}-user{user}"))));
        Self { server, accounts, scripts: 0 }
    }

    pub fn has_log(&self) -> bool {
        self.server.directory().log_file().is_some()
    }

    /// Runs a test script with and without the proxy, up to the first difference that is not an allowed exception.
    pub fn play(&mut self, script: &Script, tally: &mut Tally) -> Result<(), Failure> {
        self.scripts += 1;
        let directory = self.server.directory();
        self.accounts.iter().flat_map(|side| &side[..USERS]).for_each(|account| directory.reset_password(account));
        let mut log = Log::from_now(directory, script.secure);
        let proxy = start_proxy(directory, script);
        let [direct, proxied] = self.sides(script, &proxy);
        let bystanders = bystanders(script, &proxied);
        let mut clients = [(&direct, STEMS[0]), (&proxied, STEMS[1])].map(|(side, stem)| {
            let name = |client| format!("{stem}-{}-{client}", self.scripts);
            let client = |client| Client::new(side, (client >= LONERS).then_some(Login::POOL), name(client));
            (0..LONERS + POOL).map(client).collect::<Vec<_>>()
        });
        let mut totals = SharingLimits::default();
        for (number, round) in script.rounds.iter().enumerate() {
            let everybody = |step| vec![step; LONERS + POOL];
            let (steps, outcomes) = match (round, &mut self.server) {
                (Round::Steps(steps), _) => (steps.clone(), play_steps(&mut clients, steps)),
                (Round::Rest(time), _) => {
                    let outcomes = play_steps(&mut clients, &everybody(Step::Idle));
                    std::thread::sleep(*time);
                    (everybody(Step::Idle), outcomes)
                }
                (Round::Restart, Server::Shared(_)) => continue,
                (Round::Restart, Server::Own(directory)) => {
                    directory.stop();
                    let outcomes = play_steps(&mut clients, &everybody(Step::Outage));
                    directory.start_again();
                    wait::until_true("the proxy's port", PATIENCE, || proxy.endpoint().try_connect().is_ok());
                    clients[0].iter_mut().for_each(Client::reconnect);
                    // After a restart, the directory numbers its connections from the beginning.
                    log = Log::from_now(&**directory, script.secure);
                    tally.restarts += 1;
                    (everybody(Step::Outage), outcomes)
                }
            };
            log.iter_mut().for_each(Log::look_at_ports);
            let failure = |difference| Failure { round: number, difference: format!("round {number}, {difference}") };
            let limits = if script.sharing.is_on() { limits_since(&mut totals, &proxy) } else { totals };
            if self.judge(script, &steps, outcomes, limits, &mut clients, tally).map_err(failure)?.is_break() {
                break;
            }
        }
        drop(bystanders);
        let [_, clients] = clients;
        let marks: Vec<String> = clients.into_iter().flat_map(Client::leave).collect();
        if let Some(log) = &mut log {
            let failure = |difference| Failure { round: script.rounds.len(), difference };
            tally.leftovers_gone += wait_for_release(log, &marks).map_err(failure)?;
        }
        if script.caches {
            tally.cached_searches += proxy.metric("bindproxy_search_cache_lookups_total", &[("result", "hit")]);
        }
        Ok(())
    }

    fn sides(&self, script: &Script, proxy: &Proxy) -> [Side; 2] {
        let directory = self.server.directory();
        let side = |accounts: &Accounts, [clear, secure, start_tls]: [_; 3]| Side {
            kind: directory.kind(),
            accounts: accounts.clone(),
            server: if script.secure { secure } else { clear },
            start_tls,
            shares: script.sharing.is_on(),
        };
        [
            side(&self.accounts[0], [directory.endpoint(), directory.ldaps(), directory.start_tls()]),
            side(&self.accounts[1], [proxy.endpoint(), proxy.ldaps(), proxy.start_tls()]),
        ]
    }

    /// Compares the outcomes of one step of all clients, with and without the proxy. After an allowed difference, that
    /// client reconnects both to the directory and to the proxy.
    fn judge(
        &self,
        script: &Script,
        steps: &[Step],
        [direct, proxied]: [Vec<Outcome>; 2],
        limits: SharingLimits,
        clients: &mut [Vec<Client>; 2],
        tally: &mut Tally,
    ) -> Result<ControlFlow<()>, String> {
        let directory = self.server.directory();
        let (kind, shares) = (directory.kind(), script.sharing.is_on());
        let own_identity = script.secure && directory.upstream().identity.is_some();
        for (client, (direct, proxied)) in direct.iter().zip(proxied).enumerate() {
            let (step, proxied) = (&steps[client], &proxied.replacing(STEMS[1], STEMS[0]));
            let case = Case { kind, shares, own_identity, limits, step, direct, proxied };
            let mut reason = None;
            for difference in differences(direct, proxied) {
                let allowed = case.allowed_by(ALLOWED, &difference);
                reason = Some(allowed.ok_or_else(|| format!("client {client}, {step:?}: {difference}"))?);
            }
            let Some(reason) = reason else { continue };
            *tally.allowed_differences.entry(reason).or_default() += 1;
            if step.changes_password() {
                // The account that is used directly and the one used through the proxy may have different passwords
                // now.
                return Ok(ControlFlow::Break(()));
            }
            clients.iter_mut().for_each(|side| side[client].start_over());
        }
        Ok(ControlFlow::Continue(()))
    }
}

/// Apart from the script's settings, only timeouts are set, so that an overloaded machine causes no difference.
fn start_proxy(directory: &dyn Directory, script: &Script) -> Proxy {
    let upstream = if script.secure { directory.upstream() } else { directory.endpoint() };
    let (sharing, patience) = (script.sharing_fields(), ANSWER_PATIENCE.as_secs());
    let policy =
        format!("sharing: {{{sharing}}}, connectTimeoutSeconds: {patience}, requestTimeoutSeconds: {patience}");
    let configuration = Configuration::in_front_of(&upstream)
        .section("upstreamPolicy", &policy)
        .section("limits", &format!("handshakeTimeoutSeconds: {patience}"))
        .argument(&format!("--workers={}", script.workers));
    if script.caches { configuration.section("searchCache", EVERY_SEARCH) } else { configuration }.start()
}

/// Returns how much the proxy's counters of connection sharing limits have grown beyond `totals`, and updates `totals`.
fn limits_since(totals: &mut SharingLimits, proxy: &Proxy) -> SharingLimits {
    let growth = |total: &mut f64, name| {
        let now = proxy.metric(name, &[]);
        now - std::mem::replace(total, now)
    };
    SharingLimits {
        refused_requests: growth(&mut totals.refused_requests, "bindproxy_shared_refused_total"),
        backlogs: growth(&mut totals.backlogs, "bindproxy_shared_backlog_closed_total"),
    }
}

/// Returns one extra client for each identity, so that the script's independent clients share an upstream connection
/// from their first request on.
fn bystanders(script: &Script, side: &Side) -> Vec<Client> {
    let logins = (0..USERS).map(|user| Request::Bind(Login { user, password: 0 }));
    let bystander = |request| {
        let mut client = Client::new(side, None, String::new());
        client.play(&Step::Ask(vec![request]));
        client
    };
    logins.chain([Request::RootDse]).filter(|_| script.sharing.is_on()).map(bystander).collect()
}

/// Runs one step at every client, both direct and proxied, all at the same time.
fn play_steps(clients: &mut [Vec<Client>; 2], steps: &[Step]) -> [Vec<Outcome>; 2] {
    std::thread::scope(|scope| {
        let playing = clients.each_mut().map(|side| {
            let play = |(client, step): (_, _)| scope.spawn(move || Client::play(client, step));
            side.iter_mut().zip(steps).map(play).collect::<Vec<_>>()
        });
        playing.map(|side| side.into_iter().map(|client| client.join().expect("a client")).collect())
    })
}

/// Waits until every connection is closed that carried a search with one of the `marks` in its filter. Returns the
/// number of those searches.
fn wait_for_release(log: &mut Log, marks: &[String]) -> Result<usize, String> {
    let watch = Stopwatch::start();
    loop {
        let leftovers = log.leftovers(marks);
        let Some(held) = leftovers.iter().find(|leftover| leftover.is_held) else { return Ok(leftovers.len()) };
        if watch.has_reached(PATIENCE) {
            return Err(format!("the end: all clients have gone, but this connection is open\n  {}", held.line));
        }
        std::thread::sleep(Duration::from_millis(50));
    }
}
