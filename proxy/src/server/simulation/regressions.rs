//! Stories that have shown a fault, or that reach a situation which few seeds do.

use super::cast::Application::*;
use super::habits::Traffic::*;
use super::report::play;
use super::site::Condition::*;
use super::site::Data::*;
use super::site::Event::*;
use super::site::Naming::*;
use super::site::Site;
use super::story::Story;

/// Asserts that no application fares worse than in the direct twin, not even with an exception.
#[track_caller]
fn assert_no_difference(story: &Story) {
    let outcome = story.play();
    assert!(outcome.violation.is_none() && outcome.exceptions.is_empty(), "{:?}\n{}", outcome.violation, outcome.trace);
}

#[test]
fn typos_that_are_rejected_slowly_count_as_often_as_directly() {
    for servers in [&[Own][..], &[Own; 2]] {
        let site = Site { members: 2, rejection_seconds: 12, ..Site::of(servers) }.with_service_account();
        assert_no_difference(&Story { applications: vec![Dovecot], ..Story::of(site, &[(Rename, 60)]) });
    }
}

#[test]
fn a_pause_of_the_only_server_ends_no_connection() {
    let steps = [(Becomes(0, Silent), 13), (Becomes(0, Up), 20)];
    let site = Site::of(&[Own]).with_service_account();
    assert_no_difference(&Story { applications: vec![NeverReconnects], ..Story::of(site, &steps) });
}

#[test]
fn the_checks_of_three_members_do_not_overload_a_server_that_has_paused() {
    let site = Site { members: 3, accepts_per_second: Some(20), ..Site::of(&[Own]) };
    play([Story { traffic: Quiet, ..Story::of(site, &[(Becomes(0, Silent), 90), (Becomes(0, Up), 30)]) }]);
}

#[test]
fn a_restart_of_the_primary_gives_no_short_list_from_a_standby_that_is_being_rebuilt() {
    let steps = [(Holds(1, Empty), 21), (Copies(1, 4), 21), (Becomes(0, Refusing), 110)];
    let site = Site::of(&[Own; 2]).with_service_account();
    assert_no_difference(&Story { applications: vec![ListingJob], ..Story::of(site, &steps) });
}

#[test]
fn a_primary_that_hides_more_than_its_standby_keeps_its_clients() {
    let site = Site::of(&[Own; 2]).after(CloseToAnonymous(0));
    assert_no_difference(&Story { applications: vec![NeverReconnects, Dovecot], ..Story::of(site, &[(Rename, 60)]) });
}

#[test]
fn failover_guarantees_hold_beside_incomplete_servers_and_slow_rejections() {
    let site = Site::of(&[Own; 2]).with_service_account();
    let two_suffixes = Site { has_second_suffix: true, shows_users: true, ..site.clone() };
    let story = |application, site, steps: &[_]| Story { applications: vec![application], ..Story::of(site, steps) };
    play([
        story(
            TwoAddresses,
            Site { reads_accounts: true, shows_users: true, ..Site::of(&[Own; 2]) },
            &[(Becomes(0, Busy), 43), (Holds(1, Empty), 43)],
        ),
        story(
            Partner,
            Site {
                has_priorities: false,
                has_affinity: true,
                has_second_suffix: true,
                shows_users: true,
                ..Site::of(&[Own; 2])
            },
            &[(Holds(1, Partial), 0), (Remove(1), 9), (Holds(1, Complete), 21), (Add(1), 76)],
        ),
        Story {
            traffic: SearchesFirst,
            ..story(
                Phone,
                Site { reads_accounts: true, shows_users: true, ..Site::of(&[SharedName; 2]) }
                    .after(CloseToAnonymous(0)),
                &[(Becomes(1, Refusing), 22)],
            )
        },
        story(Sssd, Site { has_soft_lockout: true, ..two_suffixes }, &[(SuffixFails(0), 100)]),
        story(Sssd, Site { rejection_seconds: 2, ..site.clone() }, &[(ChangePassword, 22)]),
        Story {
            applications: vec![TwoAddresses, Sssd],
            ..Story::of(
                Site { members: 3, cache_ttl_seconds: None, ..site },
                &[
                    (ChangePassword, 22),
                    (Holds(1, Empty), 4),
                    (Becomes(0, Stalled), 22),
                    (Copies(1, 4), 22),
                    (Holds(1, Complete), 98),
                ],
            )
        },
    ]);
}

#[test]
fn an_address_that_gets_no_clients_conceals_no_outage_of_the_others_of_its_server() {
    let site = Site { shows_users: true, ..Site::of(&[SharedName; 2]) };
    let with_standby = Site { shows_users: true, ..Site::of(&[SharedName, SharedName, Own]) }.after(LacksContextCsn(2));
    let story = |site, steps: &[_]| Story { applications: vec![TwoAddresses], ..Story::of(site, steps) };
    play([
        story(site, &[(Becomes(1, Refusing), 9), (Holds(0, Partial), 22), (Becomes(1, Up), 21)]),
        story(with_standby.clone(), &[(Becomes(0, Stalled), 21), (Becomes(1, Refusing), 142)]),
        story(with_standby, &[(Becomes(1, Silent), 43), (Holds(0, Empty), 98)]),
    ]);
}

#[test]
fn a_failing_suffix_conceals_no_loss_of_the_other() {
    let site = Site { has_second_suffix: true, shows_users: true, ..Site::of(&[Own; 2]) };
    let story = |steps: &[_]| Story { applications: vec![TwoAddresses], ..Story::of(site.clone(), steps) };
    play([
        story(&[(SuffixFails(0), 9), (Holds(0, Partial), 98)]),
        story(&[(Holds(0, Empty), 0), (SuffixFails(0), 98)]),
    ]);
}

#[test]
fn failover_guarantees_hold_in_rare_situations() {
    play([
        Story {
            offset_milliseconds: 3756,
            ..Story::of(
                Site { reads_accounts: true, has_service_account: true, ..Site::of(&[Discovered, Discovered]) },
                &[
                    (Holds(1, Empty), 0),
                    (ChangePassword, 9),
                    (Becomes(0, Silent), 0),
                    (Becomes(0, Up), 0),
                    (Becomes(1, Stalled), 4),
                    (Becomes(0, Stalled), 43),
                    (Omit(0), 43),
                    (Becomes(0, Up), 9),
                    (Holds(1, Complete), 21),
                    (List(0), 4),
                    (Becomes(1, Up), 1),
                    (Holds(1, Empty), 40),
                ],
            )
        },
        Story {
            offset_milliseconds: 239,
            ..Story::of(
                Site::of(&[Own, Own]),
                &[
                    (Holds(0, Empty), 21),
                    (Becomes(0, Silent), 43),
                    (Rename, 9),
                    (Becomes(0, Up), 4),
                    (Becomes(0, Silent), 22),
                    (Becomes(0, Up), 22),
                    (Holds(1, Partial), 43),
                    (Remove(0), 43),
                    (Becomes(0, Refusing), 9),
                    (Add(0), 22),
                    (Becomes(0, Up), 61),
                ],
            )
        },
        Story {
            offset_milliseconds: 3560,
            ..Story::of(
                Site {
                    reads_accounts: true,
                    has_service_account: true,
                    members: 2,
                    latency_milliseconds: 90,
                    ..Site::of(&[SharedName, SharedName, Own])
                },
                &[
                    (Becomes(0, Busy), 4),
                    (Becomes(0, Up), 43),
                    (Holds(2, Empty), 9),
                    (CloseToAnonymous(2), 1),
                    (Holds(2, Complete), 43),
                    (Holds(1, Partial), 9),
                    (Holds(0, Empty), 21),
                    (Becomes(2, Busy), 22),
                    (Becomes(2, Silent), 41),
                ],
            )
        },
        Story {
            offset_milliseconds: 237,
            ..Story::of(
                Site {
                    reads_accounts: true,
                    has_service_account: true,
                    members: 2,
                    latency_milliseconds: 90,
                    ..Site::of(&[Discovered, Discovered, Own])
                },
                &[
                    (CloseToAnonymous(1), 9),
                    (Rename, 21),
                    (CloseToAnonymous(0), 4),
                    (Holds(0, Partial), 22),
                    (Omit(1), 0),
                    (List(1), 4),
                    (Holds(2, Partial), 4),
                    (Holds(2, Empty), 21),
                    (CloseToAnonymous(2), 22),
                    (ChangePassword, 83),
                ],
            )
        },
        Story {
            offset_milliseconds: 4134,
            ..Story::of(
                Site {
                    has_priorities: false,
                    has_affinity: true,
                    reads_accounts: true,
                    has_service_account: true,
                    ..Site::of(&[SharedName, SharedName])
                },
                &[
                    (Holds(1, Partial), 43),
                    (CloseToAnonymous(0), 0),
                    (Holds(1, Complete), 9),
                    (Rename, 4),
                    (Holds(1, Partial), 9),
                    (ChangePassword, 0),
                    (Becomes(0, Refusing), 1),
                    (SavePassword, 1),
                    (Holds(1, Empty), 21),
                    (Becomes(0, Up), 22),
                    (Rename, 49),
                ],
            )
        },
        Story {
            traffic: Quiet,
            offset_milliseconds: 3545,
            ..Story::of(
                Site { members: 2, latency_milliseconds: 90, ..Site::of(&[Own, Own]) },
                &[
                    (Holds(1, Empty), 22),
                    (Remove(0), 4),
                    (Add(0), 4),
                    (Becomes(1, Busy), 21),
                    (Holds(0, Empty), 1),
                    (Rename, 22),
                    (Becomes(1, Up), 4),
                    (Holds(0, Complete), 9),
                    (Rename, 43),
                    (Holds(1, Partial), 4),
                    (CloseToAnonymous(1), 21),
                    (Becomes(1, Stalled), 61),
                ],
            )
        },
        Story {
            offset_milliseconds: 2396,
            ..Story::of(
                Site {
                    reads_accounts: true,
                    has_service_account: true,
                    members: 2,
                    latency_milliseconds: 90,
                    ..Site::of(&[Discovered, Discovered, Own])
                },
                &[
                    (Omit(0), 340),
                    (Remove(2), 22),
                    (CloseToAnonymous(2), 9),
                    (ChangePassword, 0),
                    (List(0), 1),
                    (SavePassword, 1),
                    (Omit(0), 43),
                    (Becomes(1, Stalled), 0),
                    (List(0), 4),
                    (CloseToAnonymous(0), 40),
                ],
            )
        },
        Story {
            has_new_phones: true,
            offset_milliseconds: 3544,
            ..Story::of(
                Site {
                    has_priorities: false,
                    has_affinity: true,
                    reads_accounts: true,
                    has_service_account: true,
                    shares_connections: true,
                    shows_users: true,
                    members: 2,
                    ..Site::of(&[Own, Own, Own])
                },
                &[
                    (Holds(1, Partial), 4),
                    (Becomes(2, Refusing), 9),
                    (Remove(0), 43),
                    (ChangePassword, 9),
                    (Add(0), 0),
                    (Holds(1, Complete), 21),
                    (Remove(1), 22),
                    (Add(1), 43),
                    (Remove(2), 21),
                    (Becomes(0, Busy), 1),
                    (CloseToAnonymous(1), 1),
                    (Holds(2, Empty), 59),
                ],
            )
        },
        Story {
            offset_milliseconds: 2752,
            ..Story::of(
                Site {
                    has_priorities: false,
                    has_affinity: true,
                    reads_accounts: true,
                    has_service_account: true,
                    shares_connections: true,
                    shows_users: true,
                    latency_milliseconds: 90,
                    ..Site::of(&[Discovered, Discovered])
                }
                .after(LacksContextCsn(0)),
                &[
                    (Becomes(1, Busy), 22),
                    (Becomes(0, Silent), 9),
                    (Omit(1), 340),
                    (List(1), 43),
                    (CloseToAnonymous(0), 9),
                    (Becomes(1, Up), 21),
                    (Becomes(0, Up), 0),
                    (Omit(1), 21),
                    (List(1), 22),
                    (CloseToAnonymous(1), 43),
                    (ChangePassword, 43),
                    (Omit(1), 59),
                ],
            )
        },
        Story {
            traffic: SearchesFirst,
            offset_milliseconds: 4261,
            ..Story::of(
                Site {
                    has_priorities: false,
                    has_affinity: true,
                    reads_accounts: true,
                    has_service_account: true,
                    ..Site::of(&[Discovered, Discovered, Discovered])
                }
                .after(LacksPolicyControl(0))
                .after(LacksContextCsn(1))
                .after(LacksContextCsn(2))
                .after(LacksPolicyControl(2)),
                &[
                    (Becomes(0, Stalled), 0),
                    (Omit(2), 21),
                    (Becomes(0, Silent), 43),
                    (CloseToAnonymous(2), 1),
                    (List(2), 43),
                    (Rename, 0),
                    (Becomes(1, Refusing), 43),
                    (Holds(1, Empty), 22),
                    (Holds(2, Empty), 98),
                ],
            )
        },
        Story {
            traffic: SearchesFirst,
            offset_milliseconds: 4261,
            ..Story::of(
                Site {
                    reads_accounts: true,
                    has_service_account: true,
                    shares_connections: true,
                    ..Site::of(&[Discovered, Discovered, Discovered])
                }
                .after(LacksContextCsn(0)),
                &[
                    (ChangePassword, 0),
                    (SavePassword, 22),
                    (Becomes(0, Stalled), 22),
                    (Becomes(0, Up), 21),
                    (Becomes(2, Silent), 1),
                    (Omit(1), 4),
                    (Holds(2, Empty), 9),
                    (CloseToAnonymous(2), 1),
                    (Becomes(1, Busy), 55),
                ],
            )
        },
        Story {
            has_new_phones: true,
            offset_milliseconds: 1328,
            ..Story::of(
                Site {
                    has_priorities: false,
                    has_affinity: true,
                    reads_accounts: true,
                    has_service_account: true,
                    has_soft_lockout: true,
                    ..Site::of(&[Discovered, Discovered, Discovered])
                }
                .after(LacksContextCsn(2))
                .after(LacksPolicyControl(2)),
                &[
                    (CloseToAnonymous(1), 4),
                    (Rename, 21),
                    (Rename, 4),
                    (Omit(1), 43),
                    (Becomes(1, Stalled), 4),
                    (Becomes(0, Silent), 56),
                ],
            )
        },
        Story {
            traffic: Quiet,
            has_new_phones: true,
            offset_milliseconds: 1884,
            ..Story::of(
                Site {
                    reads_accounts: true,
                    has_service_account: true,
                    shares_connections: true,
                    members: 2,
                    ..Site::of(&[Discovered, Discovered, Discovered])
                }
                .after(LacksPolicyControl(0))
                .after(LacksPolicyControl(1)),
                &[
                    (ChangePassword, 9),
                    (Holds(1, Empty), 4),
                    (CloseToAnonymous(2), 4),
                    (Omit(2), 43),
                    (List(2), 0),
                    (SavePassword, 1),
                    (Omit(0), 1),
                    (Rename, 4),
                    (Omit(1), 43),
                    (CloseToAnonymous(0), 64),
                ],
            )
        },
        Story {
            has_new_phones: true,
            offset_milliseconds: 4904,
            ..Story::of(
                Site {
                    has_priorities: false,
                    has_affinity: true,
                    reads_accounts: true,
                    has_service_account: true,
                    shows_users: true,
                    ..Site::of(&[Discovered, Discovered, Own])
                }
                .after(LacksPolicyControl(0))
                .after(LacksContextCsn(1)),
                &[
                    (Becomes(0, Busy), 4),
                    (Becomes(0, Up), 22),
                    (Rename, 4),
                    (ChangePassword, 4),
                    (Becomes(1, Stalled), 0),
                    (SavePassword, 0),
                    (CloseToAnonymous(0), 9),
                    (Holds(2, Empty), 56),
                ],
            )
        },
        Story {
            traffic: Quiet,
            has_new_phones: true,
            offset_milliseconds: 1572,
            ..Story::of(
                Site {
                    reads_accounts: true,
                    has_service_account: true,
                    has_soft_lockout: true,
                    shows_users: true,
                    latency_milliseconds: 90,
                    ..Site::of(&[Discovered, Discovered, Own])
                }
                .after(LacksContextCsn(1)),
                &[
                    (Holds(1, Empty), 0),
                    (CloseToAnonymous(2), 43),
                    (ChangePassword, 0),
                    (Becomes(0, Silent), 4),
                    (Becomes(0, Up), 9),
                    (Becomes(2, Refusing), 55),
                ],
            )
        },
        Story {
            traffic: Quiet,
            has_new_phones: true,
            offset_milliseconds: 496,
            ..Story::of(
                Site {
                    reads_accounts: true,
                    has_service_account: true,
                    shows_users: true,
                    members: 2,
                    ..Site::of(&[Discovered, Discovered, Own])
                }
                .after(LacksContextCsn(0)),
                &[
                    (Holds(1, Partial), 1),
                    (Rename, 21),
                    (Remove(2), 1),
                    (Holds(1, Empty), 22),
                    (Omit(0), 4),
                    (Add(2), 22),
                    (Holds(1, Partial), 1),
                    (ChangePassword, 4),
                    (Becomes(0, Refusing), 64),
                ],
            )
        },
        Story {
            has_new_phones: true,
            offset_milliseconds: 2823,
            ..Story::of(
                Site {
                    has_priorities: false,
                    has_affinity: true,
                    reads_accounts: true,
                    has_service_account: true,
                    shares_connections: true,
                    members: 2,
                    latency_milliseconds: 90,
                    ..Site::of(&[Discovered, Discovered, Discovered])
                },
                &[
                    (Holds(1, Empty), 4),
                    (Holds(2, Empty), 21),
                    (Omit(2), 21),
                    (ChangePassword, 9),
                    (Holds(1, Complete), 21),
                    (Becomes(0, Busy), 1),
                    (SavePassword, 22),
                    (Holds(2, Complete), 9),
                    (List(2), 22),
                    (Omit(2), 0),
                    (Becomes(2, Busy), 21),
                    (Becomes(1, Stalled), 77),
                ],
            )
        },
        Story {
            offset_milliseconds: 4506,
            ..Story::of(
                Site {
                    has_priorities: false,
                    has_affinity: true,
                    shows_users: true,
                    members: 2,
                    latency_milliseconds: 90,
                    ..Site::of(&[Discovered, Discovered, Own])
                }
                .after(LacksContextCsn(2)),
                &[
                    (Omit(0), 21),
                    (Rename, 43),
                    (Becomes(1, Stalled), 22),
                    (Holds(2, Empty), 43),
                    (Becomes(1, Up), 22),
                    (Becomes(1, Stalled), 98),
                ],
            )
        },
        Story {
            traffic: SearchesFirst,
            has_new_phones: true,
            offset_milliseconds: 1106,
            ..Story::of(
                Site {
                    has_priorities: false,
                    has_affinity: true,
                    reads_accounts: true,
                    has_service_account: true,
                    has_soft_lockout: true,
                    ..Site::of(&[Own, Own])
                }
                .after(LacksPolicyControl(1)),
                &[
                    (Remove(0), 9),
                    (Becomes(0, Stalled), 9),
                    (Becomes(0, Silent), 0),
                    (ChangePassword, 43),
                    (Rename, 1),
                    (Becomes(1, Refusing), 9),
                    (Holds(1, Partial), 0),
                    (Add(0), 43),
                    (Becomes(0, Up), 9),
                    (Remove(0), 9),
                    (CloseToAnonymous(1), 9),
                    (Add(0), 56),
                ],
            )
        },
    ]);
}

#[test]
fn a_failure_is_withdrawn_if_its_empty_server_stops_before_the_next_check() {
    play([Story {
        traffic: Quiet,
        applications: vec![TwoAddresses, Sssd, ListingJob],
        ..Story::of(
            Site {
                has_priorities: false,
                reads_accounts: true,
                has_service_account: true,
                latency_milliseconds: 90,
                cache_ttl_seconds: None,
                ..Site::of(&[Own, Own])
            },
            &[(Holds(1, Empty), 1), (Becomes(1, Refusing), 4), (Holds(1, Complete), 9), (Becomes(1, Up), 77)],
        )
    }]);
}

#[test]
fn an_empty_server_that_hides_its_entries_costs_only_the_logins_that_it_gets() {
    play([Story {
        traffic: Quiet,
        applications: vec![TwoAddresses, ListingJob],
        has_new_phones: true,
        ..Story::of(
            Site {
                members: 2,
                rejection_seconds: 12,
                cache_ttl_seconds: None,
                ..Site::of(&[Discovered, Discovered, Own])
            }
            .after(CloseToAnonymous(0)),
            &[(Holds(0, Empty), 56), (Holds(0, Partial), 115)],
        )
    }]);
}

#[test]
fn a_half_filled_server_gets_no_client_while_its_slow_rejection_of_the_service_account_is_diagnosed() {
    play([Story {
        traffic: SearchesFirst,
        applications: vec![ListingJob, Phone],
        offset_milliseconds: 2477,
        ..Story::of(
            Site {
                has_priorities: false,
                reads_accounts: true,
                has_service_account: true,
                latency_milliseconds: 90,
                rejection_seconds: 12,
                cache_ttl_seconds: None,
                ..Site::of(&[Own, Own])
            },
            &[
                (CloseToAnonymous(1), 21),
                (Holds(1, Empty), 9),
                (Remove(0), 22),
                (Copies(1, 4), 4),
                (Add(0), 9),
                (CloseToAnonymous(0), 43),
            ],
        )
    }]);
}

#[test]
fn a_failure_is_withdrawn_if_a_server_that_hides_its_entries_fills_before_it_has_rejected_the_service_account() {
    play([Story {
        traffic: Quiet,
        applications: vec![ListingJob],
        ..Story::of(
            Site {
                reads_accounts: true,
                has_service_account: true,
                shows_users: true,
                members: 3,
                rejection_seconds: 12,
                cache_ttl_seconds: None,
                ..Site::of(&[Discovered, Discovered, Discovered])
            }
            .after(CloseToAnonymous(0)),
            &[(Holds(0, Empty), 23), (Holds(0, Complete), 64)],
        )
    }]);
}

#[test]
fn slow_rejections_at_a_server_without_the_service_account_do_not_hold_up_the_checks_of_the_others() {
    play([
        Story {
            traffic: SearchesFirst,
            applications: vec![Dovecot, Sssd, ListingJob],
            offset_milliseconds: 3851,
            ..Story::of(
                Site {
                    has_second_suffix: true,
                    reads_accounts: true,
                    has_service_account: true,
                    shows_users: true,
                    rejection_seconds: 12,
                    cache_ttl_seconds: None,
                    ..Site::of(&[SharedName, SharedName, Own])
                }
                .after(LacksContextCsn(2)),
                &[
                    (CloseToAnonymous(1), 43),
                    (Holds(0, Empty), 43),
                    (Becomes(1, Refusing), 9),
                    (Holds(1, Empty), 21),
                    (Becomes(1, Up), 52),
                ],
            )
        },
        Story {
            traffic: Quiet,
            applications: vec![TwoAddresses, ListingJob],
            offset_milliseconds: 2477,
            ..Story::of(
                Site {
                    reads_accounts: true,
                    has_service_account: true,
                    rejection_seconds: 12,
                    cache_ttl_seconds: None,
                    ..Site::of(&[Own, Own])
                },
                &[
                    (CloseToAnonymous(1), 21),
                    (Holds(1, Empty), 9),
                    (Remove(0), 22),
                    (Copies(1, 4), 4),
                    (Add(0), 9),
                    (CloseToAnonymous(0), 43),
                ],
            )
        },
    ]);
}

#[test]
fn the_checks_notice_that_two_servers_with_slow_rejections_have_lost_the_service_account() {
    play([Story {
        traffic: Quiet,
        applications: vec![TwoAddresses, ListingJob, Phone],
        offset_milliseconds: 1878,
        ..Story::of(
            Site {
                has_priorities: false,
                has_affinity: true,
                has_second_suffix: true,
                reads_accounts: true,
                has_service_account: true,
                shows_users: true,
                rejection_seconds: 12,
                cache_ttl_seconds: None,
                ..Site::of(&[Discovered, Discovered, Own])
            }
            .after(LacksContextCsn(0))
            .after(CloseToAnonymous(2)),
            &[(Rename, 0), (Holds(1, Partial), 0), (Holds(2, Empty), 25), (Copies(2, 4), 22)],
        )
    }]);
}
