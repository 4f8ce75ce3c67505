//! The waits that the proxy adds to a login, and the connections that it keeps open to avoid them.
//!
//! OpenLDAP locks an account after five failures. Each login uses a new connection without TLS.

use std::net::SocketAddr;
use std::slice;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bindproxy_testkit::forwarder::Forwarder;
use bindproxy_testkit::ldap::Endpoint;

use super::figure::{Figure, Target};
use super::logins::{log_in, on_schedule};
use super::metrics::wait_until_ready;
use super::running::Running;
use super::slow_binds::SlowBinds;
use super::systems::{self, Behind, USERS, account};
use super::works::Bench;
use super::yard::Yard;

const ROUND_TRIP: Duration = Duration::from_millis(40);
const STEADY_INTERVAL: Duration = Duration::from_millis(10);
const STEADY_LOGINS: usize = 200;
const SLOW_BIND_TIME: Duration = Duration::from_millis(100);
/// Every password of the directory begins with this.
const ANY_PASSWORD: &str = "pw0";
const IDLE_WORKERS: usize = 32;
/// Long enough to open the spare connections of all workers one at a time.
const IDLE_TIME: Duration = Duration::from_secs(10);
/// Long enough to replace the spare connections that a login has used.
const REFILL_TIME: Duration = Duration::from_secs(2);

impl Bench {
    pub fn waits(&mut self) -> Result<()> {
        let yard = Yard::new(&self.yard.file("waits"))?;
        let slapd = systems::slapd_with_lockout(&yard, "ldap")?;
        let sections = format!("{}\nsoftLockout: {{}}", systems::service_account(&yard)?);
        self.identical_logins(&yard, slapd.address)?;
        self.idle_workers(&yard, slapd.address, &sections)?;
        self.slow_hash(&yard, slapd.address, &sections)
    }

    /// A web application binds its service account before each of 100 logins per second.
    fn identical_logins(&mut self, yard: &Yard, directory: SocketAddr) -> Result<()> {
        let network = Forwarder::start(directory).with_round_trip(ROUND_TRIP);
        let proxy = systems::bindproxy_with(yard, "identical", false, clear_text(network.address()), "")?;
        let mean_time = |accounts: usize| -> Result<f64> {
            let schedule = (0..).map(|number| STEADY_INTERVAL * number).take(STEADY_LOGINS);
            let times = on_schedule(schedule, |number, _| time_login(&proxy, account(number % accounts), 0))?;
            Ok(times.into_iter().sum::<Result<Duration>>()?.as_secs_f64() / STEADY_LOGINS as f64)
        };
        // This first run only opens the connections, and is not measured.
        mean_time(STEADY_LOGINS)?;
        let ratio = |_| Ok(mean_time(1)? / mean_time(STEADY_LOGINS)?);
        let samples = (0..self.rounds).map(ratio).collect::<Result<_>>()?;
        let what = "mean time, one account / different accounts";
        self.figures.push(Figure::of_rounds("identical logins", what, Target::AtMost(1.2), samples));
        Ok(())
    }

    fn idle_workers(&mut self, yard: &Yard, directory: SocketAddr, sections: &str) -> Result<()> {
        let (_, password) = account(USERS - 1);
        let observer = SlowBinds::before(directory, &password, ROUND_TRIP / 2)?;
        let network = Forwarder::start(observer.address).with_round_trip(ROUND_TRIP);
        let behind = clear_text(network.address());
        let proxy = systems::bindproxy_with_workers(yard, "idle", IDLE_WORKERS, behind, sections)?;
        wait_until_ready(slice::from_ref(&proxy))?;
        sleep(IDLE_TIME);
        for (what, most, count) in [
            ("connections", 40.0, observer.open_connections()),
            ("concurrent logins of the service account", 1.0, observer.most_binds_in_flight()),
        ] {
            let work = format!("{IDLE_WORKERS} idle workers");
            self.figures.push(Figure::single(&work, what, Target::AtMost(most), count as f64, String::new()));
        }
        Ok(())
    }

    fn slow_hash(&mut self, yard: &Yard, directory: SocketAddr, sections: &str) -> Result<()> {
        let slow = SlowBinds::before(directory, ANY_PASSWORD, SLOW_BIND_TIME)?;
        let proxy = systems::bindproxy_with(yard, "slow hash", false, clear_text(slow.address), sections)?;
        wait_until_ready(slice::from_ref(&proxy))?;
        // These logins teach the proxy that binds are slow.
        (USERS - 4..USERS - 1).try_for_each(|user| time_login(&proxy, account(user), 0).map(drop))?;
        let (mut first_logins, mut typos) = (Vec::new(), Vec::new());
        for (name, password) in (0..self.rounds).map(account) {
            let typo = format!("{password}-");
            for (samples, password, code) in [(&mut first_logins, password, 0), (&mut typos, typo, 49)] {
                sleep(REFILL_TIME);
                samples.push(time_login(&proxy, (name.clone(), password), code)?.div_duration_f64(SLOW_BIND_TIME));
            }
        }
        for (what, samples) in [("first login, bind times", first_logins), ("typo, bind times", typos)] {
            self.figures.push(Figure::of_rounds("slow hash", what, Target::AtMost(1.2), samples));
        }
        Ok(())
    }
}

fn clear_text(address: SocketAddr) -> Behind {
    Behind { address, tls: false }
}

fn time_login(proxy: &Running, (name, password): (String, String), expected: u32) -> Result<Duration> {
    let (code, taken) = log_in(&Endpoint::tcp(proxy.address), &name, &password, Instant::now())?;
    ensure!(code == expected, "a login of {name} got {code}");
    Ok(taken)
}
