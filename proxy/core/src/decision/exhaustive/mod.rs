//! A model checker for the guarantees (*promises*) of soft lockout. It runs the production flow through every order of
//! actions in a small scenario, visits every reachable state, and prints the shortest action sequence that breaks a
//! promise.
//!
//! * **A.** No bind that a member forwards locks the account, unless the member reports it as unprotected for a cause
//!   that the manual lists.
//! * **B1.** A known-good password is always forwarded.
//! * **B2, B3.** While an attempt is left, an unknown password is forwarded on the first try from a source that has not
//!   been failing, and on the second try from any source.
//! * **C.** Stale passwords, and a source that keeps guessing, never use the last attempt.
//! * **D.** Without soft lockout, an unknown password is always forwarded, and no password that a proxy that reads no
//!   account state would have rejected locks the account.
//! * The user can log in whenever that would be possible without the proxy, and `explain` is accurate (`user`).
//! * An attacker checks no more passwords than the stated limit (`allowance`, `attacker`). The guess limit blocks the
//!   user only if the account would be locked without the proxy, and never for the guesses of a single other address
//!   (`twin`). That is the only exception to B and C.
//! * At a locked account, the steps and the response do not depend on the password, and old passwords cause at most
//!   one failure when the lockout ends (`lockout`).
//!
//! One small scenario is a quick test. `make test-slow` checks all scenarios, and `make exhaustive` checks them with
//! larger state spaces.

mod allowance;
mod attacker;
mod directory;
mod fingerprint;
mod limit;
mod lockout;
mod promises;
mod site;
mod story;
mod twin;
mod user;
mod walk;
mod world;

use std::collections::BTreeMap;

use self::directory::Distortion;
use self::world::Action::{
    self, Change, Device, FailureElsewhere, Flush, Guess, LongPause, Pause, ResetCount, Restart, User,
};
use self::world::World;
use crate::account::Kind;

const USER: Action = User { name: 0, source: 1 };
/// A device that sends the initially correct password, under the name of the last login.
const PHONE: Action = Device { password: 0, name: 0, source: 1, times: 1 };

fn is_large() -> bool {
    std::env::var_os("BINDPROXY_EXHAUSTIVE_LARGE").is_some()
}

/// One proxy with soft lockout, at which the user has logged in, and one bind at a time.
fn base_world(kind: Kind, threshold: u32) -> World {
    let (distortion, prologue, actions) = (Distortion::None, vec![USER], Vec::new());
    World {
        kind,
        threshold,
        distortion,
        has_soft_lockout: true,
        extra_guesses: None,
        members: 1,
        parallel: 1,
        prologue,
        actions,
    }
}

/// Checks a scenario with each kind of directory and each threshold. `world` derives the scenario from the base
/// configuration.
fn check(name: &str, world: impl Fn(World) -> Option<World>) -> user::Needed {
    let all = Kind::ALL.iter().flat_map(|&kind| (2..=5).map(move |threshold| (kind, threshold)));
    let few = [(Kind::OpenLdap, 5), (Kind::ActiveDirectory, 4), (Kind::FreeIpa, 3)];
    let chosen = all.filter(|world| is_large() || few.contains(world));
    let (mut worlds, mut states, mut broken, mut needed) = (0, 0, Vec::new(), user::Needed::new());
    let mut by_kind = BTreeMap::new();
    for world in chosen.filter_map(|(kind, threshold)| world(base_world(kind, threshold))) {
        worlds += 1;
        match world.check(&mut needed) {
            Ok(count) => {
                states += count;
                *by_kind.entry(format!("{:?}", world.kind)).or_insert(0) += count;
            }
            Err(story) => broken.push(story),
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
    println!("{name}: {worlds} worlds, {states} states {by_kind:?}; exceptions needed: {needed:?}");
    assert!(states > 100, "{states}");
    needed
}

/// Returns how often an action may happen, depending on whether the small or the large state space is checked.
fn times(small: u32, large: u32) -> u32 {
    if is_large() { large } else { small }
}

fn device(password: u32, times: u32) -> Action {
    Device { password, name: 1, source: 1, times }
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_when_the_password_changes_while_forgotten_devices_send_old_passwords() {
    check("forgotten devices", |world| {
        let forgotten = |password| (Device { password, name: 1, source: password as u8, times: 1 }, 1);
        let mut actions = vec![forgotten(7), forgotten(8), (PHONE, times(1, 2)), (Change(1), 1), (Pause, 1)];
        actions.extend([(Flush, times(0, 1)), (USER, times(0, 1))]);
        Some(World { actions, ..world })
    });
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_while_stale_devices_keep_trying() {
    check("stale devices", |world| {
        let mut actions = vec![(device(7, world.threshold), 2), (device(8, world.threshold), times(1, 2))];
        actions.extend([(PHONE, times(0, 1)), (Change(1), 1), (Pause, 1), (LongPause, times(0, 1))]);
        Some(World { actions, ..world })
    });
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_while_an_attacker_guesses() {
    check("guesses", |world| {
        let mut actions = vec![(Guess { source: 1 }, times(2, 3)), (Guess { source: 2 }, times(1, 2))];
        actions.extend([(PHONE, 1), (Change(1), 1), (Flush, 1), (Pause, times(0, 1))]);
        Some(World { actions, ..world })
    });
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_when_the_password_is_reset_to_one_that_was_tried() {
    check("resets", |world| {
        let actions =
            vec![(device(1, 1), 2), (Guess { source: 1 }, 2), (Change(1), 1), (Pause, 1), (Flush, times(0, 1))];
        Some(World { members: times(1, 2).into(), prologue: Vec::new(), actions, ..world })
    });
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_with_failures_and_logins_that_bypass_the_proxy() {
    check("failures elsewhere", |world| {
        let mut actions = vec![(FailureElsewhere, world.threshold - 1), (Guess { source: 1 }, times(1, 2)), (PHONE, 1)];
        actions.extend([(Change(1), 1), (ResetCount, times(0, 1)), (Restart, 1), (Flush, times(0, 1))]);
        Some(World { actions, ..world })
    });
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_when_all_members_restart_while_an_attacker_guesses() {
    check("restarts", |world| {
        let actions =
            vec![(Guess { source: 1 }, times(3, 5)), (Guess { source: 2 }, 1), (Restart, times(1, 2)), (ResetCount, 1)];
        Some(World { actions, ..world })
    });
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_when_the_same_password_is_set_again() {
    check("set again", |world| {
        let actions = vec![
            (Change(0), 1),
            (Guess { source: 1 }, 2),
            (device(7, 1), times(1, 2)),
            (USER, 1),
            (Pause, 1),
            (Flush, times(0, 1)),
        ];
        Some(World { actions, ..world })
    });
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_with_three_members() {
    check("three members", |world| {
        let actions = vec![(Guess { source: 2 }, 1), (PHONE, times(1, 2)), (Change(1), 1)];
        Some(World { members: 3, parallel: times(2, 3) as usize, actions, ..world }).filter(has_room)
    });
}

fn with_two_changes(world: World) -> World {
    let guesses = (2..=times(3, 4)).map(|source| (Guess { source: source as u8 }, 1));
    let others = [(Change(1), 1), (Change(2), 1), (USER, 1), (device(1, 1), 1), (Flush, times(0, 1))];
    World { actions: guesses.chain(others).collect(), ..world }
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_when_two_changes_come_within_a_second() {
    check("two changes", |world| Some(with_two_changes(world)));
}

/// Returns the scenario with a distortion that only 389 DS has. It replaces one kind of directory at each threshold.
fn at_389(world: World, distortion: Distortion) -> Option<World> {
    match world.kind {
        Kind::FreeIpa => Some(World { kind: Kind::DirectoryServer389, distortion, ..world }),
        Kind::OpenLdap | Kind::DirectoryServer389 | Kind::ActiveDirectory | Kind::OpenDj => None,
    }
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_if_a_password_change_looks_like_any_other_write() {
    check("only modifyTimestamp", |world| at_389(world, Distortion::OnlyModifyTimestamp).map(with_two_changes));
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_if_the_change_time_is_written_after_the_directory_responds() {
    check("late dates", |world| {
        let guesses = (2..=times(3, 4)).map(|source| (Guess { source: source as u8 }, 1));
        let actions = guesses.chain([(Change(1), 1), (USER, 2), (PHONE, 1), (Pause, times(0, 1))]).collect();
        at_389(World { prologue: Vec::new(), actions, ..world }, Distortion::LateDate)
    });
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_when_the_password_of_a_busy_account_is_changed() {
    check("rotation", |world| {
        Some(World { parallel: 6, actions: vec![(PHONE, times(6, 7)), (Change(1), 1)], ..world })
    });
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_when_the_password_changes_while_logins_and_guesses_are_in_flight() {
    check("rotation with guesses", |world| {
        let actions = vec![(PHONE, times(1, 2)), (Guess { source: 2 }, 1), (Guess { source: 3 }, 1), (Change(1), 1)];
        Some(World { parallel: times(2, 3) as usize, actions, ..world }).filter(has_room)
    });
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_for_parallel_binds_at_two_members() {
    check("two members", |world| {
        let actions = vec![(Guess { source: 2 }, times(1, 2)), (PHONE, times(0, 1)), (device(0, 1), 1), (Change(1), 1)];
        Some(World { members: 2, parallel: 2, actions, ..world }).filter(has_room)
    });
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_for_parallel_binds_of_an_account_without_a_record_of_earlier_binds() {
    check("first binds", |world| {
        let guesses = (2..=times(3, 4)).map(|source| (Guess { source: source as u8 }, 1));
        let actions = guesses.chain([(User { name: 1, source: 1 }, 1)]).collect();
        Some(World {
            members: times(1, 2).into(),
            parallel: times(2, 3) as usize,
            prologue: Vec::new(),
            actions,
            ..world
        })
    });
}

/// Each member may have one login in flight. If there are more members than the threshold allows for, the proxy reports
/// the account as unprotected from a lockout.
fn has_room(world: &World) -> bool {
    world.members + 2 <= world.threshold.into()
}

#[test]
fn promises_hold_if_the_visible_failure_count_is_too_low() {
    check("low counters", |world| {
        let distortion = match world.kind {
            Kind::ActiveDirectory => Distortion::ControllerForEachMember,
            Kind::OpenLdap | Kind::OpenDj => Distortion::ClockBehind,
            Kind::DirectoryServer389 | Kind::FreeIpa => return None,
        };
        let actions = (1..=3).map(|source| (Guess { source: source as u8 }, 1)).chain([(Guess { source: 9 }, 2)]);
        Some(World { distortion, members: 2, actions: actions.collect(), ..world })
    });
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn account_state_tracking_without_soft_lockout_is_no_worse_than_the_cache_alone() {
    check("no soft lockout", |world| {
        let mut actions =
            vec![(device(7, 1), times(2, 3)), (device(8, world.threshold), times(0, 2)), (Guess { source: 1 }, 2)];
        actions.extend([(PHONE, times(0, 1)), (Change(7), 1), (Pause, 1)]);
        Some(World { has_soft_lockout: false, actions, ..world })
    });
}
