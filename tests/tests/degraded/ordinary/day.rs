//! Simulates one "day" of a deployment: clients work with and without the proxy while routine disturbances occur.

use std::collections::BTreeMap;
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::slapd::{SecondSuffix, Settings};
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::disturbance::Disturbance;
use super::office::Office;
use super::oracle::{Events, IdleTraffic, Verdict, judge, time_to_return};
use super::twins::Habit;
use crate::haproxy::{self, Front};
use crate::programs::Program;
use crate::server::{Server, slapd};
use crate::site::{Site, with_service_account};

const HABITS: [Habit; 6] = [Habit::Login, Habit::Login, Habit::Pool, Habit::Writer, Habit::BusyWriter, Habit::Pages];
const BETWEEN_DISTURBANCES: Duration = Duration::from_secs(12);
const VPN_ROUND_TRIP: Duration = Duration::from_millis(30);
const SETTLING: Duration = Duration::from_secs(2);
/// An idle period that is long enough for three health checks.
const IDLE: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Servers {
    One,
    WithReadOnlyStandby,
    TwoWritable,
}

/// Which servers show their entries to anonymous clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    Open,
    Closed,
    StricterPrimary,
}

#[derive(Debug)]
pub(super) struct Day {
    pub(super) servers: Servers,
    pub(super) access: Access,
    /// A database that no client uses is empty at the primary, and filled at the other server.
    pub(super) has_unused_suffix: bool,
    pub(super) is_far: bool,
    pub(super) has_tls: bool,
    pub(super) has_service_account: bool,
    pub(super) has_checks: bool,
    /// Whether real client programs take part. They search before each disturbance and at the end, and are idle in
    /// between.
    pub(super) has_programs: bool,
    pub(super) disturbances: Vec<Disturbance>,
}

pub(super) type Tally = BTreeMap<Verdict, usize>;

pub(super) struct Outcome {
    pub(super) tally: Tally,
    /// The traffic before the clients connected, and after they left.
    pub(super) idle: [IdleTraffic; 2],
    pub(super) harm: Vec<String>,
    /// The events, and the proxy's log.
    pub(super) story: String,
}

impl Day {
    pub(super) fn draw(seed: u64, disturbances: usize) -> Self {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        Self {
            servers: *[Servers::One, Servers::WithReadOnlyStandby, Servers::WithReadOnlyStandby, Servers::TwoWritable]
                .choose(rng)
                .unwrap(),
            access: *[Access::Open, Access::Closed, Access::StricterPrimary].choose(rng).unwrap(),
            has_unused_suffix: rng.random_bool(0.3),
            is_far: rng.random_bool(0.3),
            has_tls: rng.random_bool(0.7),
            has_service_account: rng.random_bool(0.5),
            has_checks: rng.random_bool(0.8),
            has_programs: true,
            disturbances: (0..disturbances).map(|_| Disturbance::draw(rng)).collect(),
        }
    }

    fn start_servers(&self) -> Vec<Server> {
        let settings = |is_primary: bool| {
            let is_closed = self.access == Access::Closed || (self.access == Access::StricterPrimary && is_primary);
            let others = if is_closed { "by users read by * none" } else { "by * read" };
            let second_suffix = match (self.has_unused_suffix, is_primary) {
                (false, _) => SecondSuffix::None,
                (true, true) => SecondSuffix::Empty,
                (true, false) => SecondSuffix::Filled,
            };
            let access = vec![format!("to * by self write {others}")];
            Settings { access, second_suffix, has_slow_entry: true, ..Settings::default() }
        };
        let second = match self.servers {
            Servers::One => None,
            // Only the administrator can write to the standby. The test uses those writes in place of replication.
            Servers::WithReadOnlyStandby => Some(Settings { is_replica: true, ..settings(false) }),
            Servers::TwoWritable => Some(settings(false)),
        };
        [settings(true)].into_iter().chain(second).map(|settings| Server::Slapd(slapd(settings))).collect()
    }

    pub(super) fn play(&self, front: Front) -> Outcome {
        let mut servers = self.start_servers();
        let site = Site::new(&mut servers, self.has_tls);
        site.forwarders.iter().filter(|_| self.is_far).for_each(|forwarder| forwarder.delay_requests(VPN_ROUND_TRIP));
        let (configuration, names) = match self.disturbances.contains(&Disturbance::SilentDns).then(|| site.by_dns()) {
            Some((configuration, names)) => (configuration, Some(names)),
            None => (site.by_upstreams(), None),
        };
        let plain = configuration.section("upstreamPolicy", &format!("healthCheck: {{enabled: {}}}", self.has_checks));
        let (mut proxy, mut haproxy) = (None, None);
        let endpoint = match front {
            Front::Bindproxy if self.has_service_account => {
                proxy.insert(with_service_account(plain.keep_read_limit(), &site.scratch).start()).endpoint()
            }
            Front::Bindproxy => proxy.insert(plain.start()).endpoint(),
            Front::Haproxy => haproxy.insert(haproxy::start(&site)).1.clone(),
        };
        let mut programs = if self.has_programs { Vec::from(Program::both(&endpoint)) } else { Vec::new() };
        // The measurement includes the start, because the proxy reads the lockout policy then, as it does once a
        // minute.
        sleep(SETTLING + IDLE);
        let idle_before = IdleTraffic::so_far(site.servers);

        let office = Office::new(site.endpoints(), endpoint);
        let mut events = Events::default();
        let mut failed_look_ups = Vec::new();
        let mut look_up = || failed_look_ups.extend(programs.iter_mut().filter_map(|program| program.look_up().err()));
        thread::scope(|scope| {
            let office = &office;
            let hire = |habit| drop(scope.spawn(move || office.work(habit)));
            HABITS.into_iter().for_each(hire);
            for (number, disturbance) in self.disturbances.iter().enumerate() {
                sleep(if number == 0 { Duration::from_secs(3) } else { BETWEEN_DISTURBANCES });
                look_up();
                disturbance.happen(&site, names.as_ref(), proxy.as_mut(), office, &mut events, &hire);
            }
            sleep(time_to_return(self.has_checks));
            look_up();
            office.close();
        });
        drop(programs);
        sleep(SETTLING);
        let idle = [idle_before, IdleTraffic::during(site.servers, IDLE)];

        let (rounds, stranded) = office.into_results();
        let (mut tally, mut harm) = (Tally::new(), Vec::new());
        for round in rounds {
            let verdict = judge(&round, &events, self.has_checks);
            *tally.entry(verdict).or_default() += 1;
            harm.extend((verdict == Verdict::Harmed).then(|| format!("{round:.1?}")));
        }
        harm.truncate(5);
        harm.extend(failed_look_ups);
        harm.extend((stranded > 0).then(|| format!("{stranded} writers still fail at the end of the day")));
        harm.extend(idle[1].exceeds(idle[0]).then(|| format!("the idle traffic has grown: {idle:?}")));
        let log = proxy.map(|proxy| proxy.log()).unwrap_or_default();
        Outcome { tally, idle, harm, story: format!("{events:.1?}\n{log}") }
    }
}
