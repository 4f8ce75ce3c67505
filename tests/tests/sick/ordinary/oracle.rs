//! Decides whether the proxy has done worse than the direct path, and which exception of the manual covers that.

use std::ops::Range;
use std::time::Duration;

use super::twins::{Fault, Habit, Round};
use crate::clients::SLOW;

/// A direct client that waits longer has failed too.
const DIRECT_LIMIT: Duration = Duration::from_secs(8);
/// Beside a healthy server, the proxy gives a silent one up after this time.
const LONG_SILENCE: Duration = Duration::from_secs(10);

/// What has happened to the servers, by the clock of the day.
#[derive(Debug, Default)]
pub(super) struct Events {
    /// The moments in which a server has stopped or started.
    pub(super) stops: Vec<Range<Duration>>,
    /// The pauses of one server beside a healthy one.
    pub(super) lone_pauses: Vec<Range<Duration>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verdict {
    NoWorse,
    /// A request in progress is lost when its server stops.
    InProgressAtStop,
    /// The same, when its server is silent for 10 s beside a healthy one.
    InProgressInSilence,
    /// A client that was sent to the standby has a write refused. The end of the day shows that it comes back.
    WriteAtStandby,
    Harmed,
}

pub(super) fn judge(round: &Round, events: &Events, has_standby: bool) -> Verdict {
    let Round { habit, began, direct, proxied } = *round;
    let has_lost_login = direct.new_login.is_none() && proxied.new_login.is_some_and(|login| login > SLOW);
    let has_failed = proxied.result.is_err() && direct.result.is_ok() && direct.ended - began <= DIRECT_LIMIT;
    let overlaps = |event: &Range<Duration>| event.start <= proxied.ended && began <= event.end;
    if !has_failed && !has_lost_login {
        Verdict::NoWorse
    } else if events.stops.iter().any(overlaps) {
        Verdict::InProgressAtStop
    } else if events.lone_pauses.iter().any(|pause| pause.end - pause.start >= LONG_SILENCE && overlaps(pause)) {
        Verdict::InProgressInSilence
    } else if has_standby && habit == Habit::Writer && proxied.result == Err(Fault::Code(53)) {
        Verdict::WriteAtStandby
    } else {
        Verdict::Harmed
    }
}
