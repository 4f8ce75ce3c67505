//! Stories in which a fault or a reload overtakes a health check or a login.

use super::cast::Application::*;
use super::habits::Traffic::*;
use super::report::play;
use super::site::Condition::*;
use super::site::Data::*;
use super::site::Event::{self, *};
use super::site::Naming::*;
use super::site::Site;
use super::story::Story;

/// Returns a story with the default TTLs in which only one application logs in.
fn story(offset_milliseconds: u64, site: Site, steps: &[(Event, u64)]) -> Story {
    let site = Site { cache_ttl_seconds: None, ..site };
    Story { traffic: Quiet, applications: vec![TwoAddresses], offset_milliseconds, ..Story::of(site, steps) }
}

#[test]
fn a_correct_password_leaves_the_cache_even_if_no_check_has_seen_its_server_empty() {
    let silent = [(Holds(0, Empty), 4), (Becomes(0, Silent), 13), (Holds(0, Complete), 21), (Becomes(0, Up), 58)];
    let stalled = [(Holds(0, Empty), 1), (Becomes(0, Stalled), 9), (Becomes(0, Up), 4), (Holds(0, Complete), 43)];
    play([
        story(3_825, Site::of(&[Own; 3]).with_service_account(), &silent),
        story(0, Site::of(&[Discovered; 2]).with_service_account(), &stalled),
    ]);
}

#[test]
fn a_correct_password_leaves_the_cache_if_its_server_is_removed_before_the_second_check() {
    let steps = [(Holds(0, Partial), 5), (Remove(0), 1), (Holds(0, Complete), 20), (Add(0), 40)];
    let site = |latency_milliseconds| Site { latency_milliseconds, ..Site::of(&[Own; 2]) };
    play([story(0, site(0), &steps), story(4_975, site(90), &steps)]);
}

#[test]
fn a_silent_server_gets_no_clients_after_it_is_renamed() {
    let site = Site { shows_users: true, ..Site::of(&[Own; 2]) }.after(LacksContextCsn(0));
    play([Story { applications: vec![Sssd], ..story(0, site, &[(Becomes(1, Silent), 52), (Rename, 21)]) }]);
}

#[test]
fn removing_a_server_does_not_close_the_port_while_the_other_has_just_returned() {
    let site = Site { shows_users: true, members: 2, latency_milliseconds: 90, ..Site::of(&[Own; 2]) };
    let steps =
        [(Rename, 1), (Remove(1), 0), (Becomes(0, Refusing), 9), (Becomes(0, Up), 0), (Add(1), 0), (Remove(1), 5)];
    play([Story { applications: Vec::new(), ..story(2_614, site, &steps) }]);
}

#[test]
fn a_slow_rejection_of_the_service_account_is_awaited_just_after_a_stall() {
    let site = Site { shares_connections: true, shows_users: true, rejection_seconds: 2, ..Site::of(&[Own]) };
    let steps = [(Becomes(0, Busy), 22), (ChangePassword, 13), (Becomes(0, Stalled), 21), (Becomes(0, Up), 15)];
    play([Story {
        traffic: BindsFirst,
        applications: Vec::new(),
        ..story(1_612, site.with_service_account(), &steps)
    }]);
}

#[test]
fn binds_from_before_a_reload_do_not_try_a_rejected_service_account_password() {
    let site = Site {
        has_priorities: false,
        has_soft_lockout: true,
        latency_milliseconds: 90,
        rejection_seconds: 2,
        ..Site::of(&[Own; 3])
    };
    let site = site.with_service_account().after(LacksContextCsn(1)).after(LacksContextCsn(2));
    let steps =
        [(Rename, 43), (ChangePassword, 13), (Becomes(0, Silent), 13), (Remove(0), 4), (Becomes(2, Stalled), 20)];
    let applications = vec![Dovecot, TwoAddresses, Sssd, ListingJob, Phone];
    play([Story { traffic: BindsFirst, applications, has_new_phones: true, ..story(873, site, &steps) }]);
}

#[test]
fn a_login_at_a_stalled_server_does_not_keep_the_checks_from_seeing_that_another_has_filled() {
    let site = Site { has_soft_lockout: true, ..Site::of(&[SharedName; 2]) }.with_service_account();
    let steps = [(Becomes(0, Stalled), 22), (Holds(1, Empty), 43), (Holds(1, Complete), 43)];
    play([Story { traffic: SearchesFirst, applications: Vec::new(), has_new_phones: true, ..story(0, site, &steps) }]);
}

#[test]
fn a_server_that_stays_empty_after_a_shared_loss_does_not_replace_a_failing_one_at_once() {
    let site = Site { shows_users: true, ..Site::of(&[Discovered; 2]) }.with_service_account();
    let steps = [(Holds(0, Empty), 4), (Holds(1, Empty), 43), (Holds(1, Complete), 21), (Becomes(1, Busy), 13)];
    play([story(0, site.after(CloseToAnonymous(1)), &steps)]);
}
