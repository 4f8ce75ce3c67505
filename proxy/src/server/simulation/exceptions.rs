//! The cases in which the proxy does worse than a direct connection: the exceptions that the manual states, and the
//! expected failures.

use super::case::Case;
use super::cast::Application::{ListingJob, NeverReconnects};
use super::client::Response::{Disconnected, Error, Refused};
use super::directory::BACKLOG;
use super::oracle::Violation::{
    self, BindAtEmptyServer, EmptyResultFromIncompleteServer, LoginFailedBesideHealthyServer, OldPasswordFailedAgain,
    SearchFailedBesideWorkingServer, ServiceAccountFailedAgain, UnansweredRequestImprovedHealth,
};
use super::site::Condition::{Silent, Stalled, Up};
use super::site::{Data, Event, Server, Site};
use super::twin::Harm::{CorrectPasswordRejected, FewerEntries, MoreFailures, NotServed, Violates};
use crate::codec::code::BUSY;

/// The documented time within which service is restored for every client.
const FAILOVER: u64 = 30;
/// The same, if the only working server looks empty and has to be tested.
const LAST_RESORT: u64 = 45;
/// Enough seconds for the health checks to see that a server is empty, or is back.
const DETECTION: u64 = 18;
/// The proxy waits 25 seconds from the start of the last answered health check, so at least this long.
const PAUSE: u64 = 17;
const REQUEST_TIMEOUT: u64 = 10;
const EVER: u64 = 86_400;

pub struct Exception {
    pub name: &'static str,
    /// Where the manual states the exception. `None` for an expected failure, which is a fault of the proxy.
    pub page: Option<&'static str>,
    pub applies: fn(&Case<'_>) -> bool,
}

const LIMITATIONS: Option<&str> = Some("upstreams.md#failover-limitations");

/// The first one that applies is counted, so an expected failure is a difference that the manual does not excuse.
pub const EXCEPTIONS: &[Exception] = &[
    Exception {
        name: "soft lockout throttles a first login after typos",
        page: Some("limits.md#first-login-attempt-fails-but-the-second-succeeds"),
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
        page: Some("upstreams.md#failover-and-health-checks"),
        applies: |it| {
            let limit = if it.ever(0, Site::has_unlike_servers) { LAST_RESORT } else { FAILOVER };
            let has_changed = it.has_standby() && it.has_event(limit, |event| event != Event::Rename);
            let is_unnoticed = it.at_wrong_answer(DETECTION, |site, server| {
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
        name: "a client must leave a server that is removed or looks empty",
        page: Some("design/upstreams.md#clients-that-stay-connected"),
        applies: |it| {
            let must_move = |site: &Site| site.has(|it| !it.is_in_use()) || site.has_unlike_servers();
            it.is(NotServed) && it.is_of(NeverReconnects) && it.ever(REQUEST_TIMEOUT, must_move)
        },
    },
    Exception {
        name: "no server is healthy, as far as the checks can see",
        page: Some("design/upstreams.md#degraded-servers"),
        applies: |it| {
            let has_none = |site: &Site| !site.has(|it| site.can_see_working(it));
            it.is(NotServed) && (it.has_standby() || it.got(Error(BUSY))) && it.ever(0, has_none)
        },
    },
    Exception {
        name: "concurrent logins of the service account fail together",
        page: Some("design/binds.md#logins-of-the-proxys-service-account"),
        applies: |it| {
            let has_queue = it.ever(REQUEST_TIMEOUT, |site| site.has(|it| matches!(it.condition, Silent | Stalled)));
            it.is(Violates(ServiceAccountFailedAgain)) && has_queue && it.has_event(2, |it| it == Event::ChangePassword)
        },
    },
    Exception {
        name: "a rejection by a server that may be incomplete is withheld",
        page: Some("design/upstreams.md#rejections-by-a-server-that-may-be-incomplete"),
        applies: |it| {
            let is_withheld = it.is(MoreFailures) || (it.is(NotServed) && it.has_incorrect_password());
            let may_be_incomplete = |it: &Server| !it.has_context_csn || it.is_closed || it.data != Data::Complete;
            let has_no_better = |site: &Site| !site.has(|it| it.works() && !may_be_incomplete(it));
            is_withheld
                && it.has_standby()
                && it.ever(DETECTION, |site| site.has(may_be_incomplete) && has_no_better(site))
        },
    },
    Exception {
        name: "a client is sent to a standby, and sees its data",
        page: LIMITATIONS,
        applies: |it| it.is_at_closed_server(),
    },
    Exception {
        name: "an empty server answers while the others are gone",
        page: Some("design/edge-cases.md#failover-and-empty-servers"),
        applies: |it| {
            let is_alone = |site: &Site, _| !site.has(|it| it.data == Data::Complete && !it.is_gone());
            !it.is_cached() && !is_short_list(it) && it.at_wrong_answer(DETECTION, is_alone)
        },
    },
    Exception {
        name: "health checks are disabled, or cannot detect the fault",
        page: Some("limits.md#faults-that-health-checks-cannot-detect"),
        applies: |it| {
            let has_hidden = it.at_wrong_answer(EVER, |site, server| site.servers[server].is_closed)
                && it.at_wrong_answer(DETECTION, |site, _| !site.has_correct_password());
            let has_no_witness = it.at_wrong_answer(DETECTION, |site, server| !site.has_witness_against(server))
                && !is_beside_lost_database(it)
                && !(is_short_list(it) && it.was_seen_incomplete(DETECTION));
            let is_faulty = it.is(NotServed) && it.ever(FAILOVER, |site| site.has(|it| !it.works()));
            let is_unchecked = !it.site().has_health_checks && it.has_standby();
            has_hidden || has_no_witness || (is_unchecked && (is_faulty || it.wrong_answer().is_some()))
        },
    },
    Exception {
        name: "a failure at an empty server stays cached",
        page: Some("limits.md#password-is-rejected-after-a-directory-outage"),
        applies: |it| {
            let lasts = |server: usize| it.ever(DETECTION, |site| !site.servers[server].works());
            it.is_cached() && it.wrong_answer().is_some_and(|wrong| lasts(wrong.server))
        },
    },
    Exception {
        name: "a half-filled standby is trusted, and gives a short list",
        page: None,
        applies: |it| {
            let is_tested = |site: &Site| site.has(|it| it.copied > 0) && !site.has(|it| site.can_see_working(it));
            let stays_trusted = it.is(Violates(UnansweredRequestImprovedHealth))
                || it.is(Violates(SearchFailedBesideWorkingServer))
                || it.is(Violates(BindAtEmptyServer))
                || it.is(Violates(LoginFailedBesideHealthyServer))
                || it.is(Violates(Violation::CorrectPasswordRejected));
            (is_short_list(it) && it.at_wrong_answer(DETECTION, |site, server| !site.has_witness_against(server)))
                || (stays_trusted && it.ever(EVER, is_tested))
        },
    },
    Exception {
        name: "an emptied standby rejects correct passwords",
        page: None,
        applies: |it| {
            is_beside_lost_database(it)
                || (it.is(Violates(EmptyResultFromIncompleteServer)) && it.ever(0, has_lost_database))
        },
    },
    Exception {
        name: "a failure at an incomplete server is not withdrawn",
        page: None,
        applies: |it| it.is_cached() || (it.is(NotServed) && it.got(Disconnected) && it.follows_false_rejection()),
    },
    Exception {
        name: "an old password fails again at a server that hides its account",
        page: None,
        applies: |it| {
            let hides =
                |site: &Site| site.reads_accounts && !site.has_correct_password() && site.has(|it| it.is_closed);
            it.is(Violates(OldPasswordFailedAgain)) && it.ever(EVER, hides)
        },
    },
    Exception {
        name: "a failing second suffix fails requests for the first",
        page: None,
        applies: |it| {
            (it.is(NotServed) || it.is(Violates(LoginFailedBesideHealthyServer)))
                && it.ever(FAILOVER, |site| site.has(|it| it.has_failed_suffix))
        },
    },
    Exception {
        name: "a slow rejection of the proxy's own bind is not awaited",
        page: None,
        applies: |it| {
            let Site { has_service_account, has_soft_lockout, rejection_seconds, .. } = *it.site();
            let is_rejected = |site: &Site| !site.has_correct_password() || site.has(|it| it.data != Data::Complete);
            let is_service_rejected = has_service_account && rejection_seconds > 0 && it.ever(EVER, is_rejected);
            // After a client's bind has failed, the health check binds with an invented name.
            let is_check_rejected = it.has_standby() && it.ever(EVER, |site| site.has(|it| !it.works()));
            let misleads_checks = rejection_seconds > REQUEST_TIMEOUT && (is_service_rejected || is_check_rejected);
            (is_service_rejected
                && (it.is(Violates(ServiceAccountFailedAgain)) || (it.is(NotServed) && has_soft_lockout)))
                || (misleads_checks && (it.is(NotServed) || it.wrong_answer().is_some()))
        },
    },
    Exception {
        name: "a rejected password of the service account is tried again after a rebuild",
        page: None,
        applies: |it| {
            it.is(Violates(ServiceAccountFailedAgain)) && it.ever(EVER, |site| site.has(|it| it.data != Data::Complete))
        },
    },
];

fn is_short_list(case: &Case<'_>) -> bool {
    case.is(FewerEntries) && case.is_of(ListingJob)
}

/// Returns true if an incomplete server has answered while a complete one had only its database unavailable.
fn is_beside_lost_database(case: &Case<'_>) -> bool {
    case.at_wrong_answer(DETECTION, |site, _| has_lost_database(site))
}

fn has_lost_database(site: &Site) -> bool {
    site.has(|it| it.data == Data::Complete && !it.is_gone()) && !site.has(Server::works)
}

#[test]
fn each_exception_names_a_section_of_the_manual() {
    for (file, anchor) in EXCEPTIONS.iter().filter_map(|exception| exception.page?.split_once('#')) {
        let page = std::fs::read_to_string(format!("{}/../docs/{file}", env!("CARGO_MANIFEST_DIR"))).unwrap();
        let mut headings = page.lines().filter_map(|line| line.strip_prefix('#')?.split_once(' '));
        assert!(
            headings.any(|(_, it)| it.to_lowercase().replace([',', '\''], "").replace(' ', "-") == anchor),
            "{anchor}"
        );
    }
}
