//! Stories about the moment at which a server works again.

use super::cast::Application::*;
use super::habits::Traffic::*;
use super::report::play;
use super::site::Condition::*;
use super::site::Data::*;
use super::site::Event::*;
use super::site::Naming::*;
use super::site::Site;
use super::story::Story;

#[test]
fn a_closed_port_reopens_at_once_whatever_has_closed_it() {
    let beside_silent_address = [(Becomes(0, Silent), 22), (Becomes(1, Refusing), 1), (Becomes(1, Up), 21)];
    let after_reload = [
        (Becomes(0, Refusing), 43),
        (Becomes(0, Up), 0),
        (Becomes(1, Refusing), 1),
        (Remove(0), 1),
        (Rename, 13),
        (Becomes(1, Up), 20),
    ];
    let story = |naming, offset_milliseconds, steps| Story {
        traffic: Quiet,
        offset_milliseconds,
        ..Story::of(Site { shows_users: true, cache_ttl_seconds: None, ..Site::of(&[naming; 2]) }, steps)
    };
    play([story(SharedName, 1_167, &beside_silent_address[..]), story(Own, 2_898, &after_reload[..])]);
}

#[test]
fn binds_that_timed_out_while_a_database_stalled_do_not_keep_its_server_degraded() {
    let steps = [(Becomes(0, Stalled), 21), (Becomes(1, Busy), 1), (Becomes(0, Up), 43)];
    let site = Site { shows_users: true, cache_ttl_seconds: None, ..Site::of(&[SharedName; 2]) };
    play([Story { applications: vec![ListingJob], ..Story::of(site, &steps) }]);
}

#[test]
fn the_service_account_logs_in_at_a_standby_that_fills_during_a_slow_rejection() {
    let steps = [
        (Holds(2, Empty), 13),
        (Omit(0), 21),
        (Holds(2, Complete), 43),
        (Holds(2, Empty), 1),
        (Becomes(2, Refusing), 13),
        (Becomes(1, Silent), 1),
        (Becomes(2, Up), 76),
    ];
    let site = Site { rejection_seconds: 12, cache_ttl_seconds: None, ..Site::of(&[Discovered; 3]) };
    play([Story { traffic: Quiet, applications: vec![Sssd], ..Story::of(site.with_service_account(), &steps) }]);
}

#[test]
fn members_do_not_each_leave_a_service_account_login_waiting_at_a_stalled_server() {
    let steps = [(Becomes(0, Busy), 22), (ChangePassword, 34), (Becomes(0, Stalled), 13), (Becomes(0, Up), 1)];
    let site = Site { shows_users: true, members: 3, cache_ttl_seconds: None, ..Site::of(&[Own; 2]) };
    play([Story { traffic: SearchesFirst, ..Story::of(site.with_service_account(), &steps) }]);
}
