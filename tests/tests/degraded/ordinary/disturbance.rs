//! The routine disturbances that can happen in a healthy deployment.

use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::forwarder::State;
use bindproxy_tests::lab::names::{Manner, Names};
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::try_login;
use rand::{Rng, RngExt as _};

use super::office::Office;
use super::oracle::{Events, STANDBY_WAIT};
use super::twins::Habit;
use crate::server::{PHONES, RIGHT};
use crate::site::Site;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Disturbance {
    /// The first server pauses, and an application opens its connection pool meanwhile.
    Pause {
        seconds: u64,
    },
    PauseOfAll {
        seconds: u64,
    },
    Restart,
    RollingRestart,
    RestartOfProxy,
    Rush,
    /// Slow report searches, each sent both directly and through the proxy. Eight or more of these pairs occupy all
    /// threads of the server. Beyond 15, a login waits for 6 s or 12 s depending on its place in the queue, so direct
    /// and proxied logins cannot be compared.
    Reports {
        count: u64,
    },
    ConnectionLimit,
    /// DNS does not answer for longer than the proxy caches an answer.
    SilentDns,
    /// Three people change their passwords elsewhere, and their phones go on sending the old ones.
    PasswordChanges,
}

impl Disturbance {
    pub(super) fn draw(rng: &mut impl Rng) -> Self {
        match (rng.random_range(0..11), rng.random_range(1..=20)) {
            (0 | 1, seconds) => Self::Pause { seconds },
            (2, seconds) => Self::PauseOfAll { seconds },
            (3, _) => Self::Restart,
            (4, _) => Self::RollingRestart,
            (5, _) => Self::Rush,
            (6, count) => Self::Reports { count: count.min(15) },
            (7, _) => Self::ConnectionLimit,
            (8, _) => Self::SilentDns,
            (9, _) => Self::PasswordChanges,
            _ => Self::RestartOfProxy,
        }
    }

    pub(super) fn happen(
        self,
        site: &Site<'_>,
        names: Option<&Names>,
        proxy: Option<&mut Proxy>,
        office: &Office,
        events: &mut Events,
        hire: &impl Fn(Habit),
    ) {
        let (clock, all) = (&office.clock, site.servers.len());
        let began = clock.elapsed();
        let mut answers_again = None;
        match self {
            Self::Pause { seconds } | Self::PauseOfAll { seconds } => {
                let paused = &site.servers[..if matches!(self, Self::Pause { .. }) { 1 } else { all }];
                paused.iter().for_each(|server| server.process().freeze());
                [Habit::Writer; 10].into_iter().for_each(hire);
                office.visits(Habit::Login, 2 * seconds, Duration::from_millis(500), || {
                    paused.iter().for_each(|server| server.process().thaw());
                    let silences =
                        if paused.len() < all { &mut events.lone_silences } else { &mut events.total_silences };
                    silences.push(began..clock.elapsed());
                    // On a busy machine, the server needs a while to serve the connections that have queued up, so wait
                    // until it answers.
                    site.servers[0].endpoint().connect().who_am_i();
                    answers_again = Some(clock.elapsed());
                });
            }
            Self::Restart | Self::RollingRestart => {
                for forwarder in &site.forwarders[..if self == Self::Restart { 1 } else { all }] {
                    let stopping = clock.elapsed();
                    forwarder.set(State::Refused);
                    events.stops.push(stopping..clock.elapsed());
                    sleep(Duration::from_secs(4));
                    let starting = clock.elapsed();
                    forwarder.set(State::Open);
                    events.starts.push(starting..clock.elapsed());
                    events.returns.extend((all == 1).then_some(starting));
                    sleep(Duration::from_secs(1));
                }
            }
            Self::RestartOfProxy => {
                proxy.unwrap().restart();
                return events.proxy_away.push(began..clock.elapsed());
            }
            Self::Rush => return office.visits(Habit::Login, 50, Duration::ZERO, || {}),
            Self::Reports { count } => office.visits(Habit::Report, count, Duration::ZERO, || {}),
            Self::ConnectionLimit => {
                site.forwarders[0].set(State::Full);
                events.starts.push(began..clock.elapsed());
                sleep(Duration::from_secs(20));
                let starting = clock.elapsed();
                site.forwarders[0].set(State::Open);
                events.starts.push(starting..clock.elapsed());
            }
            Self::SilentDns => {
                names.unwrap().set_manner(Manner::Silent);
                sleep(Duration::from_secs(35));
                office.visits(Habit::Login, 30, Duration::ZERO, || sleep(Duration::from_secs(10)));
                return names.unwrap().set_manner(Manner::Prompt);
            }
            Self::PasswordChanges => return change_passwords(site, office, hire),
        }
        let was_only_silent = matches!(self, Self::Pause { .. } | Self::PauseOfAll { .. } | Self::Reports { .. });
        let ended = answers_again.unwrap_or_else(|| clock.elapsed());
        if !was_only_silent || ended - began >= STANDBY_WAIT {
            events.primary_away.push(began..ended);
        }
    }
}

fn change_passwords(site: &Site<'_>, office: &Office, hire: &impl Fn(Habit)) {
    let phones: Vec<_> = (0..PHONES).map(|number| Slapd::dn(&format!("phone-{number}"))).collect();
    let poll = || phones.iter().for_each(|dn| _ = try_login(&office.proxy, dn, RIGHT));
    poll();
    for server in site.servers.iter() {
        phones.iter().for_each(|dn| server.set_password(dn, "new"));
    }
    for _ in 0..3 {
        poll();
        hire(Habit::Writer);
        sleep(Duration::from_secs(6));
    }
}
