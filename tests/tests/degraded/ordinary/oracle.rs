//! Decides whether a request went worse through the proxy than directly, and which exception in the manual allows that.

use std::ops::Range;
use std::thread::sleep;
use std::time::Duration;

use bindproxy::codec::code::{BUSY, UNAVAILABLE};

use super::twins::{Fault, Habit, Round};
use crate::clients::SLOW;
use crate::server::Server;

/// A direct request that takes longer than this counts as failed, so the proxy may fail it too.
const DIRECT_LIMIT: Duration = Duration::from_secs(8);
/// If another server is healthy, the proxy gives up on a silent one after this time.
const LONG_SILENCE: Duration = Duration::from_secs(10);
/// A client of a silent primary goes to a standby after 4 s. This is half a second less, for clients that connected
/// just before the pause.
pub(super) const STANDBY_WAIT: Duration = Duration::from_millis(3_500);
/// A client whose writes are rejected and that never pauses is disconnected after 5 s, at the proxy's next check of its
/// sessions. That check runs every second.
const BUSY_WRITER_WAIT: Duration = Duration::from_secs(8);
/// The proxy reopens its port within this time after the only server has returned.
const REOPENING: Duration = Duration::from_secs(1);

/// What has happened to the servers. Times count from the start of the test's day.
#[derive(Debug, Default)]
pub(super) struct Events {
    /// From the moment at which a server is told to stop, until its connections have ended.
    pub(super) stops: Vec<Range<Duration>>,
    /// The periods in which a server's port has opened or closed.
    pub(super) starts: Vec<Range<Duration>>,
    /// The moments at which the only server has opened its port again.
    pub(super) returns: Vec<Duration>,
    /// The times in which one server answered nothing while another was healthy.
    pub(super) lone_silences: Vec<Range<Duration>>,
    /// The times in which no server answered.
    pub(super) total_silences: Vec<Range<Duration>>,
    /// The times in which a new client may have been sent to the standby.
    pub(super) primary_away: Vec<Range<Duration>>,
    /// From the moment at which the proxy is told to stop, until it is ready again.
    pub(super) proxy_away: Vec<Range<Duration>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verdict {
    NoWorse,
    /// Of the direct and the proxied client, one connected before a port opened or closed, and the other after, so they
    /// cannot be compared.
    TwinsApart,
    /// A request in progress is lost when its server stops.
    InProgressAtStop,
    /// A request in progress is lost when its server is silent for 10 s while another is healthy.
    InProgressInSilence,
    /// A single proxy takes no connections while it restarts.
    ProxyAway,
    /// The proxy's port stays closed until a health check has found that the only server is back.
    PortStillClosed,
    /// A client that was sent to the read-only standby while the primary was down has its first write rejected. If it
    /// never pauses, its next writes are rejected too, until it is disconnected.
    FirstWriteAtStandby,
    Harmed,
}

/// A primary that is back gets clients again after two health checks, or after 30 s without health checks.
pub(super) fn time_to_return(has_checks: bool) -> Duration {
    Duration::from_secs(if has_checks { 15 } else { 35 })
}

pub(super) fn judge(round: &Round, events: &Events, has_checks: bool) -> Verdict {
    let Round { habit, began, direct, proxied } = *round;
    // A slow new login counts against the proxy if the proxy closed a connection that stayed open for the direct
    // client. It does not count if a request had failed on that connection: a client whose write was rejected is
    // disconnected immediately, and the server may have paused by the time it logs in again.
    let has_lost_login =
        !proxied.had_failed && direct.new_login.is_none() && proxied.new_login.is_some_and(|login| login > SLOW);
    let has_failed = proxied.result.is_err() && direct.result.is_ok() && direct.ended - began <= DIRECT_LIMIT;
    let overlaps = |event: &Range<Duration>| event.start <= proxied.ended && began <= event.end;
    let is_between_twins =
        |event: &Range<Duration>| event.start <= direct.connected.max(proxied.connected) && began <= event.end;
    let is_refused_write = habit.writes() && proxied.result == Err(Fault::Code(53));
    let is_excused = |away: &Range<Duration>, until_back: Duration| {
        let back = away.end + until_back;
        let is_soon = proxied.failures == 1 || (habit == Habit::BusyWriter && began <= back + BUSY_WRITER_WAIT);
        is_refused_write && is_soon && away.start <= proxied.logged_in && proxied.connected <= back
    };
    if matches!(proxied.result, Err(Fault::Code(BUSY | UNAVAILABLE))) {
        // No directory server in these tests sends this result code, so the proxy has made it up.
        Verdict::Harmed
    } else if !has_failed && !has_lost_login {
        Verdict::NoWorse
    } else if events.primary_away.iter().any(|away| is_excused(away, time_to_return(has_checks))) {
        Verdict::FirstWriteAtStandby
    } else if proxied.result == Err(Fault::Disconnected) && events.proxy_away.iter().any(overlaps) {
        Verdict::ProxyAway
    } else if proxied.was_refused && events.returns.iter().any(|at| (*at..*at + REOPENING).contains(&began)) {
        Verdict::PortStillClosed
    } else if events.stops.iter().any(overlaps) {
        Verdict::InProgressAtStop
    } else if events.lone_silences.iter().any(|it| it.end - it.start >= LONG_SILENCE && overlaps(it))
        && !is_refusal(round)
    {
        Verdict::InProgressInSilence
    } else if events.starts.iter().any(|it| overlaps(it) || is_between_twins(it)) {
        Verdict::TwinsApart
    } else {
        Verdict::Harmed
    }
}

fn is_refusal(round: &Round) -> bool {
    matches!(round.proxied.result, Err(Fault::Code(_)))
}

/// The requests in the logs of all servers while no client works.
#[derive(Clone, Copy, Debug)]
pub(super) struct IdleTraffic {
    binds: usize,
    searches: usize,
}

impl IdleTraffic {
    pub(super) fn so_far(servers: &[Server]) -> Self {
        let log: String = servers.iter().map(Server::log).collect();
        Self { binds: log.matches(" method=128").count(), searches: log.matches(" SRCH base=").count() }
    }

    pub(super) fn during(servers: &[Server], time: Duration) -> Self {
        let before = Self::so_far(servers);
        sleep(time);
        let after = Self::so_far(servers);
        Self { binds: after.binds - before.binds, searches: after.searches - before.searches }
    }

    /// Whether the idle traffic has grown, with some slack: once a server has turned out to be far away, each of its
    /// health checks makes one more search.
    pub(super) fn exceeds(self, earlier: Self) -> bool {
        self.binds > earlier.binds + 2 || self.searches > earlier.searches + 8
    }
}
