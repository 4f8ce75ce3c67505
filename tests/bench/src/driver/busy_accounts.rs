//! Many logins of one account with the soft lockout, which limits how many of them are in flight.
//!
//! OpenLDAP locks after five failures. Each login is a new connection in clear text, and its time counts from its
//! scheduled start.

use std::net::SocketAddr;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bindproxy_testkit::forwarder::Forwarder;
use bindproxy_testkit::ldap::Endpoint;
use bindproxy_testkit::request;

use super::figure::{Figure, Target, median, percentile};
use super::logins::{log_in, on_schedule};
use super::metrics::{metric, wait_until_ready};
use super::running::Running;
use super::slow_binds::SlowBinds;
use super::systems::{self, Behind, ROOT_DN, ROOT_PASSWORD, account};
use super::works::Bench;
use super::yard::Yard;

const STEADY_ROUND_TRIP: Duration = Duration::from_millis(40);
const STEADY_INTERVAL: Duration = Duration::from_millis(10);
const STEADY_LOGINS: u32 = 1_000;
const BURST_BIND_TIME: Duration = Duration::from_millis(100);
const BURST_LOGINS: u32 = 20;
/// What the soft lockout may add to a login with a known-good password.
const ALLOWED_WAIT_MILLISECONDS: f64 = 150.0;
/// The allowed timing noise for an account whose logins should not wait at all.
const NOISE_MILLISECONDS: f64 = 10.0;
/// At a distant server, a proxy needs this long after it has read the lockout policy to log the service account in
/// ahead of time.
const WARM_UP: Duration = Duration::from_millis(1_500);

const SOFT_LOCKOUT: &str = "softLockout: {reserve: 2}";
const WRITTEN_POLICY: &str = "lockoutPolicy: {maxFailures: 5, windowSeconds: 0, lockoutSeconds: 1800}";
const UNPROTECTED: &str = "bindproxy_unprotected_attempts_total";
const EXEMPT_POLICY: &str = "cn=exempt,dc=example,dc=org";
const EXEMPT_USER: usize = 0;
const SERVICE_USER: usize = 1;

/// How the logins of one account went.
struct Seen {
    /// The durations of the logins, in ascending order.
    milliseconds: Vec<f64>,
    /// By how much [`UNPROTECTED`] rose at all members together.
    unprotected: f64,
}

/// The destinations that receive the logins in turn.
enum Way<'a> {
    Directly(SocketAddr),
    Through(&'a [Running]),
}

impl Bench {
    pub fn busy_accounts(&mut self) -> Result<()> {
        let yard = Yard::new(&self.yard.file("busy-accounts"))?;
        let slapd = systems::slapd_with_lockout(&yard, "ldap")?;
        exempt(&slapd, EXEMPT_USER)?;
        self.steady_logins(&yard, &Forwarder::start(slapd.address).with_round_trip(STEADY_ROUND_TRIP))?;
        let slow = SlowBinds::before(slapd.address, &account(SERVICE_USER).1, BURST_BIND_TIME)?;
        self.bursts(&yard, slow.address)
    }

    /// A service account logs in 100 times a second at three members, and the directory is far away.
    fn steady_logins(&mut self, yard: &Yard, network: &Forwarder) -> Result<()> {
        let measure = |way: Way<'_>, account| way.measure(account, STEADY_LOGINS, STEADY_INTERVAL);
        let direct = measure(Way::Directly(network.address()), account(SERVICE_USER))?;
        let members = cluster(yard, network, "")?;
        let exempt = measure(Way::Through(&members), account(EXEMPT_USER))?;
        let service = measure(Way::Through(&members), account(SERVICE_USER))?;
        let root = measure(Way::Through(&members), (ROOT_DN.to_owned(), ROOT_PASSWORD.to_owned()))?;
        drop(members);
        let written = measure(Way::Through(&cluster(yard, network, WRITTEN_POLICY)?), account(EXEMPT_USER))?;
        let rows = [
            ("directly", &direct, [None; 2]),
            ("exempt account", &exempt, [None; 2]),
            ("service account", &service, [Some(ALLOWED_WAIT_MILLISECONDS); 2]),
            ("root DN", &root, [Some(ALLOWED_WAIT_MILLISECONDS); 2]),
            ("exempt account, lockoutPolicy written", &written, [Some(NOISE_MILLISECONDS), None]),
        ];
        for (who, seen, allowed) in rows {
            for ((what, percent), allowed) in [("median", 50), ("p99", 99)].into_iter().zip(allowed) {
                let target = allowed.map_or(Target::Shown, |more| Target::AtMost(exempt.percentile(percent) + more));
                let remark =
                    format!("slowest {:.0} ms; {} unprotected attempts", seen.percentile(100), seen.unprotected);
                let what = format!("{what} ms, {who}");
                self.figures.push(Figure::single(
                    "busy: 100 a second",
                    &what,
                    target,
                    seen.percentile(percent),
                    remark,
                ));
            }
        }
        Ok(())
    }

    /// A browser sends 20 requests at once to a site with Basic authentication. Each round has new proxies, because those
    /// of the round before would have a connection ready for every login.
    fn bursts(&mut self, yard: &Yard, directory: SocketAddr) -> Result<()> {
        let (behind, reading) = (Behind { address: directory, tls: false }, systems::service_account(yard)?);
        let round = |_| {
            let without = [systems::bindproxy_with(yard, "without", false, behind, &reading)?];
            let with = [systems::bindproxy_with(yard, "with", false, behind, &format!("{reading}\n{SOFT_LOCKOUT}"))?];
            wait_until_ready(&with)?;
            let measure = |way: Way<'_>| way.measure(account(SERVICE_USER), BURST_LOGINS, Duration::ZERO);
            Ok([measure(Way::Directly(directory))?, measure(Way::Through(&without))?, measure(Way::Through(&with))?])
        };
        let rounds = (0..self.rounds).map(round).collect::<Result<Vec<_>>>()?;
        let mut push = |what: String, target, samples| {
            self.figures.push(Figure {
                work: "busy: 20 at once".to_owned(),
                what,
                target,
                samples,
                seen: String::new(),
            });
        };
        for (what, percent) in [("median", 50), ("slowest", 100)] {
            let [direct, without, with] =
                [0, 1, 2].map(|way| rounds.iter().map(|round| round[way].percentile(percent)).collect::<Vec<_>>());
            let target = Target::AtMost(median(&without) + ALLOWED_WAIT_MILLISECONDS);
            push(format!("{what} ms, directly"), Target::Shown, direct);
            push(format!("{what} ms, without softLockout"), Target::Shown, without);
            push(format!("{what} ms, softLockout"), target, with);
        }
        let unprotected = rounds.iter().map(|[.., with]| with.unprotected).sum();
        push("unprotected attempts in all rounds, softLockout".to_owned(), Target::AtMost(0.0), vec![unprotected]);
        Ok(())
    }
}

impl Seen {
    fn percentile(&self, percent: usize) -> f64 {
        percentile(&self.milliseconds, percent)
    }
}

impl Way<'_> {
    /// Logs in once at each member, so that the password is known-good there, and then `count` times.
    fn measure(&self, (name, password): (String, String), count: u32, interval: Duration) -> Result<Seen> {
        let fronts: Vec<_> = match self {
            Self::Directly(directory) => vec![Endpoint::tcp(*directory)],
            Self::Through(members) => members.iter().map(|member| Endpoint::tcp(member.address)).collect(),
        };
        let timed = |number: usize, due| -> Result<f64> {
            let (code, taken) = log_in(&fronts[number % fronts.len()], &name, &password, due)?;
            ensure!(code == 0, "a login of {name} got {code}");
            Ok(taken.as_secs_f64() * 1e3)
        };
        (0..fronts.len()).try_for_each(|number| timed(number, Instant::now()).map(drop))?;
        let before = self.unprotected()?;
        let ends = on_schedule((0..count).map(|number| interval * number), timed)?;
        let mut milliseconds = ends.into_iter().collect::<Result<Vec<_>>>()?;
        milliseconds.sort_by(f64::total_cmp);
        Ok(Seen { milliseconds, unprotected: self.unprotected()? - before })
    }

    fn unprotected(&self) -> Result<f64> {
        let Self::Through(members) = self else { return Ok(0.0) };
        members.iter().map(|member| metric(member, UNPROTECTED, &[]).context(UNPROTECTED)).sum()
    }
}

/// Gives the user a policy of its own that never locks.
fn exempt(slapd: &Running, user: usize) -> Result<()> {
    let mut admin = Endpoint::tcp(slapd.address).try_connect()?;
    ensure!(admin.bind(ROOT_DN, ROOT_PASSWORD) == 0, "the root DN cannot log in");
    let policy: [(&str, &[&[u8]]); 3] = [
        ("objectClass", &[b"device", b"pwdPolicy"]),
        ("pwdAttribute", &[b"userPassword"]),
        ("pwdLockout", &[b"FALSE"]),
    ];
    let reference: &[&[u8]] = &[EXEMPT_POLICY.as_bytes()];
    let naming = request::modify(&account(user).0, &[(request::Change::Add, "pwdPolicySubentry", reference)]);
    for write in [request::add(EXEMPT_POLICY, &policy), naming] {
        let answer = admin.ask_with(&write, &[request::control(request::RELAX, true, None)]);
        ensure!(answer.code() == 0, "cannot exempt an account: {answer:?}");
    }
    Ok(())
}

fn cluster(yard: &Yard, network: &Forwarder, more: &str) -> Result<[Running; 3]> {
    let sections = format!("{}\n{SOFT_LOCKOUT}\n{more}", systems::service_account(yard)?);
    let behind = Behind { address: network.address(), tls: false };
    let members = systems::members(yard, ["first member", "second member", "third member"], false, behind, &sections)?;
    wait_until_ready(&members)?;
    sleep(WARM_UP);
    Ok(members)
}
