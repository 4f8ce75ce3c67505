//! The cases in which the proxy does worse than a direct connection. The manual states each of them.

use super::case::Case;
use super::cast::Application::{NeverReconnects, Partner};
use super::client::Response::{Error, Refused, TimedOut};
use super::directory::BACKLOG;
use super::oracle::Violation::{
    BindAtEmptyServer, ClientStayedTooLong, EmptyResultFromIncompleteServer, LoginFailedBesideHealthyServer,
    OldPasswordFailedAgain, SearchFailedBesideWorkingServer, ServiceAccountFailedConcurrently,
    UnansweredRequestImprovedHealth,
};
use super::site::Condition::{Busy, Silent, Stalled, Up};
use super::site::{Data, Event, Server, Site};
use super::timeline::seconds;
use super::twin::Harm::{CorrectPasswordRejected, MoreFailures, NotServed, Violates};
use crate::codec::code::BUSY;

/// The documented time within which service is restored for every client.
const FAILOVER: u64 = 30;
/// The same, if the only working server has no `contextCSN`.
const LAST_RESORT: u64 = 45;
/// Enough seconds for the health checks to see that a server is empty, or is back.
const DETECTION: u64 = 18;
/// The proxy waits 25 seconds from the start of the last answered health check, so at least this long.
const PAUSE: u64 = 17;
const EJECTION: u64 = 60;
const REQUEST_TIMEOUT: u64 = 10;
const EVER: u64 = 86_400;

pub struct Exception {
    pub name: &'static str,
    /// Where the manual states the exception.
    pub page: &'static str,
    pub applies: fn(&Case<'_>) -> bool,
}

const LIMITATIONS: &str = "upstreams.md#failover-limitations";

/// The first one that applies is counted.
pub const EXCEPTIONS: &[Exception] = &[
    Exception {
        name: "soft lockout throttles a first login after typos",
        page: "limits.md#first-login-attempt-fails-but-the-second-succeeds",
        applies: |it| it.is(CorrectPasswordRejected) && it.site().has_soft_lockout && it.typos_before_first_login() > 0,
    },
    Exception {
        name: "a server fails during a request",
        page: LIMITATIONS,
        applies: |it| {
            let fails = |event| match event {
                Event::Becomes(_, condition) => condition != Up,
                Event::Holds(_, data) => data != Data::Complete,
                _ => false,
            };
            let hangs = |site: &Site| site.has(|it| matches!(it.condition, Silent | Stalled));
            let is_resent = it.is(MoreFailures) && it.has_standby() && it.ever(0, hangs);
            let is_lost = it.has_event(0, fails) && !it.is_pause_of_only_server(PAUSE);
            ((it.is(NotServed) || it.is(MoreFailures)) && is_lost) || is_resent
        },
    },
    Exception {
        name: "time to detect a fault or a recovery",
        page: "upstreams.md#failover-and-health-checks",
        applies: |it| {
            let limit = if it.ever(0, Site::has_unlike_servers) { LAST_RESORT } else { FAILOVER };
            let has_changed = it.has_standby() && it.has_event(limit, |event| event != Event::Rename);
            // The checks wait for the rejection of the service account as long as a client does, one member at a time.
            let is_unnoticed =
                it.at_wrong_answer(DETECTION + it.site().seconds_for_all_rejections(), |site, server| {
                    let own = site.servers[server];
                    own.data == Data::Complete || own.condition != Up || !own.is_in_use()
                });
            (it.is(NotServed) && has_changed) || (is_unnoticed && !it.is_cached() && !it.is_at_closed_server())
        },
    },
    Exception {
        name: "a very slow bind fails when its server is given up",
        page: LIMITATIONS,
        applies: |it| {
            let is_faulty = |site: &Site| site.has(|it| !it.works()) || site.has_unlike_servers();
            let is_slow = it.site().rejection_seconds > REQUEST_TIMEOUT;
            it.is(MoreFailures) && is_slow && it.has_standby() && it.ever(FAILOVER, is_faulty)
        },
    },
    Exception {
        name: "with soft lockout, a password waits for an account read whose login is rejected slowly",
        page: "design/binds.md#when-an-account-is-read",
        applies: |it| {
            let is_slow = it.site().has_soft_lockout && it.site().rejection_seconds > REQUEST_TIMEOUT;
            let lacks_account = |site: &Site| site.has_service_account && !site.has(|it| it.data != Data::Empty);
            it.is(NotServed) && it.got(TimedOut) && is_slow && it.ever(FAILOVER, lacks_account)
        },
    },
    Exception {
        name: "all servers stall for 25 seconds",
        page: LIMITATIONS,
        applies: |it| {
            let all_stall = |site: &Site| !site.has(|it| !it.is_gone() && it.condition != Stalled);
            (it.is(NotServed) || it.is(MoreFailures)) && it.lasts(PAUSE, 0, all_stall)
        },
    },
    Exception {
        name: "the port reopens after the server has responded",
        page: LIMITATIONS,
        applies: |it| {
            let backlog = it.site().accepts_per_second.map_or(0, |rate| BACKLOG as u64 / u64::from(rate));
            it.got(Refused) && it.ever(1 + backlog, |site| !site.has(|it| !it.is_gone()))
        },
    },
    Exception {
        name: "after a pause, the server first accepts the waiting health checks",
        page: LIMITATIONS,
        applies: |it| {
            let (end, site) = (it.difference.to, it.site());
            let is_paused = |site: &Site| site.has(|it| it.is_in_use() && it.condition == Silent);
            let has_just_returned = it.timeline.ever(end.saturating_sub(seconds(site.members as u64)), end, is_paused)
                && !is_paused(it.timeline.at(end));
            it.is(NotServed) && it.got(TimedOut) && site.accepts_per_second.is_some() && has_just_returned
        },
    },
    Exception {
        name: "a client must leave a server that is removed or looks empty",
        page: "design/failover.md#clients-that-stay-connected",
        applies: |it| {
            let must_move = |site: &Site| site.has(|it| !it.is_in_use()) || site.has_unlike_servers();
            it.is(NotServed) && it.is_of(NeverReconnects) && it.ever(REQUEST_TIMEOUT, must_move)
        },
    },
    Exception {
        name: "no server is healthy, as far as the checks can see",
        page: "design/failover.md#degraded-servers",
        applies: |it| {
            let has_none = |site: &Site| !site.has(|it| site.can_see_working(it));
            it.is(NotServed) && (it.has_standby() || it.got(Error(BUSY))) && it.ever(0, has_none)
        },
    },
    Exception {
        name: "a server that has rejected correct passwords stays degraded for 60 seconds",
        page: "design/upstreams.md#logins-that-fail-on-one-server",
        applies: |it| {
            let site = it.timeline.at(it.difference.from);
            let was_incomplete =
                |server: usize| it.ever(EJECTION + DETECTION, |site| site.servers[server].data != Data::Complete);
            let mut working = site.in_use().filter(|server| site.servers[*server].works());
            let stays = it.is(Violates(ClientStayedTooLong)) || it.is(Violates(LoginFailedBesideHealthyServer));
            let is_lost = (it.is(NotServed) && it.got(Error(BUSY))) || stays;
            is_lost && site.has(|it| it.is_in_use() && it.condition == Busy) && working.all(was_incomplete)
        },
    },
    Exception {
        name: "concurrent logins of the service account fail together",
        page: "design/binds.md#logins-of-the-proxys-service-account",
        applies: |it| {
            let hangs = |site: &Site| site.has(|it| matches!(it.condition, Silent | Stalled));
            let has_queue = it.site().rejection_seconds > 0 || it.ever(EVER, hangs);
            it.is(Violates(ServiceAccountFailedConcurrently)) && has_queue
        },
    },
    Exception {
        name: "a password fails again when its account becomes visible to the proxy",
        page: "limits.md#faults-that-health-checks-cannot-detect",
        applies: |it| {
            let hides = |site: &Site| site.reads_accounts && !site.has_service_account && site.has(|it| it.is_closed);
            it.is(Violates(OldPasswordFailedAgain)) && it.ever(EVER, hides)
        },
    },
    Exception {
        name: "a client is sent to a standby, and sees its data",
        page: LIMITATIONS,
        applies: |it| it.is_at_closed_server(),
    },
    Exception {
        name: "an incomplete server answers while the others are gone",
        page: LIMITATIONS,
        applies: |it| {
            let is_alone = |site: &Site, _| !site.has(|it| it.data == Data::Complete && !it.is_gone());
            !it.is_cached() && it.at_wrong_answer(DETECTION, is_alone)
        },
    },
    Exception {
        name: "an incomplete server replaces servers that keep failing",
        page: LIMITATIONS,
        applies: |it| {
            let has_none = |site: &Site| !site.has(|it| site.can_see_working(it));
            let is_wrong = it.at_wrong_answer(DETECTION, |site, _| has_none(site)) && !it.is_cached();
            let lacks_csn = |site: &Site| !site.has(|it| it.works() && it.has_context_csn);
            let has_no_better = it.lasts(PAUSE, DETECTION, has_none)
                || (it.lasts(PAUSE, DETECTION, lacks_csn) && it.ever(0, Site::hides_half_filled_servers));
            (is_wrong && it.lasts(PAUSE, FAILOVER, has_none)) || (is_at_empty_server(it) && has_no_better)
        },
    },
    Exception {
        name: "without a service account, a preferred server that has never shown its entries is used",
        page: LIMITATIONS,
        applies: |it| {
            let is_used = |site: &Site, server: usize| {
                let own = site.servers[server];
                let is_unseen = own.is_closed || own.condition != Up;
                let denies = own.data == Data::Empty || (own.data == Data::Partial && is_unseen);
                denies && site.is_preferred(server) && !site.has_correct_password()
            };
            // A reload that would leave no working server waits, so a removed one may still be in use.
            let has_one = |site: &Site| {
                let is_active = |server: &usize| site.servers[*server].is_in_use() || !site.has(Server::works);
                (0..site.servers.len()).filter(is_active).any(|server| is_used(site, server))
            };
            let is_violation = matches!(it.difference.harm, Violates(_)) && is_about_entries(it);
            it.at_wrong_answer(DETECTION, is_used)
                || it.has_left_wrong_answer(is_used)
                || (is_violation && it.ever(DETECTION, has_one))
        },
    },
    Exception {
        name: "without base DNs, one failing suffix causes no failover",
        page: LIMITATIONS,
        applies: |it| {
            let is_lost = it.is(NotServed) && it.is_of(Partner);
            is_lost && it.ever(0, |site| site.has(|it| it.has_failed_suffix))
        },
    },
    Exception {
        name: "health checks are disabled, or cannot detect the fault",
        page: "limits.md#faults-that-health-checks-cannot-detect",
        applies: |it| {
            let has_hidden = it.at_wrong_answer(EVER, |site, server| site.servers[server].is_closed)
                && it.at_wrong_answer(DETECTION, |site, _| !site.has_correct_password());
            let has_no_witness = it.at_wrong_answer(DETECTION, |site, server| !site.has_witness_against(server));
            let is_faulty = it.is(NotServed) && it.ever(FAILOVER, |site| site.has(|it| !it.works()));
            let is_unchecked = !it.site().has_health_checks && it.has_standby();
            has_hidden
                || has_no_witness
                || it.is_between_checks()
                || (is_unchecked && (is_faulty || it.wrong_answer().is_some()))
        },
    },
    Exception {
        name: "a failure at an empty server stays cached",
        page: "limits.md#password-is-rejected-after-a-directory-outage",
        applies: |it| {
            let lasts = |server: usize| it.ever(DETECTION, |site| !site.servers[server].works());
            it.is_cached() && it.wrong_answer().is_some_and(|wrong| lasts(wrong.server))
        },
    },
];

fn is_at_empty_server(case: &Case<'_>) -> bool {
    case.is(Violates(BindAtEmptyServer)) || case.is(Violates(EmptyResultFromIncompleteServer))
}

fn is_about_entries(case: &Case<'_>) -> bool {
    let others = [UnansweredRequestImprovedHealth, LoginFailedBesideHealthyServer, SearchFailedBesideWorkingServer];
    is_at_empty_server(case) || others.into_iter().any(|it| case.is(Violates(it)))
}

#[test]
fn each_exception_names_a_section_of_the_manual() {
    for (file, anchor) in EXCEPTIONS.iter().map(|exception| exception.page.split_once('#').unwrap()) {
        let page = std::fs::read_to_string(format!("{}/../docs/{file}", env!("CARGO_MANIFEST_DIR"))).unwrap();
        let mut headings = page.lines().filter_map(|line| line.strip_prefix('#')?.split_once(' '));
        assert!(
            headings.any(|(_, it)| it.to_lowercase().replace([',', '\''], "").replace(' ', "-") == anchor),
            "{anchor}"
        );
    }
}
