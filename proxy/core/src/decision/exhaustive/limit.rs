//! Scenarios in which attackers reach the guess limit. They use a small `extraGuesses` to keep the state space small.

use super::attacker::Manner::{self, AtOnce, OneByOne, Sprayed};
use super::user::Exception;
use super::world::Action::{
    self, Attack, Change, FailureElsewhere, Flush, Guess, LockElsewhere, LongPause, NextDay, Pause, ResetCount, User,
};
use super::world::World;
use super::{PHONE, USER, check, has_room, times};

/// The user logs in from an address that no attacker uses.
const USER_ELSEWHERE: Action = User { name: 0, source: 3 };

fn from(source: u8, manner: Manner) -> Action {
    Attack { source: Some(source), manner }
}

fn from_anywhere(manner: Manner) -> Action {
    Attack { source: None, manner }
}

/// Checks a scenario in which the user must be blocked in at least one state; otherwise it would prove nothing about
/// the guarantee that the user is blocked only if the account would be locked without the proxy.
fn check_with_blocks(name: &str, world: impl Fn(World) -> Option<World>) {
    assert!(check(name, world).contains_key(&Exception::WouldBeLocked), "the owner is never stopped");
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn guessing_from_the_users_own_address_is_limited() {
    check_with_blocks("one address", |world| {
        let mut actions = vec![(from(1, OneByOne), 2), (USER_ELSEWHERE, 1), (Change(1), 1), (Flush, 1)];
        actions.extend([(NextDay, times(0, 1))]);
        Some(World { extra_guesses: Some(8), actions, ..world })
    });
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn guessing_from_many_addresses_is_limited() {
    check_with_blocks("many addresses", |world| {
        let mut actions = vec![(from_anywhere(OneByOne), 2), (LongPause, 1), (NextDay, 1), (ResetCount, 1)];
        actions.extend([(Change(1), times(0, 1))]);
        Some(World { extra_guesses: Some(4), members: times(1, 2).into(), actions, ..world })
    });
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn logins_do_not_reset_the_guess_limit_and_one_address_cannot_get_another_blocked() {
    let needed = check("logins between attacks", |world| {
        let actions = vec![(from(2, OneByOne), times(3, 5)), (USER, times(3, 4)), (Pause, times(0, 1))];
        Some(World { extra_guesses: Some(40), actions, ..world })
    });
    assert!(needed.is_empty(), "{needed:?}");
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn guessing_in_bursts_is_limited() {
    check_with_blocks("bursts", |world| {
        let mut actions = vec![(from(1, AtOnce), 1), (from_anywhere(AtOnce), 1), (PHONE, 1), (Flush, times(0, 1))];
        actions.extend([(Pause, 1)]);
        Some(World { extra_guesses: Some(4), members: 2, actions, ..world })
    });
}

/// A reset of the failure count and a failure that bypasses the proxy are tested in separate scenarios. If such a
/// failure follows the reset before the next read, a count without timestamps looks unchanged, and the members keep
/// counting guesses.
#[test]
#[ignore = "takes seconds: make test-slow"]
fn the_user_is_blocked_only_if_the_account_would_be_locked_without_the_proxy() {
    for elsewhere in [ResetCount, FailureElsewhere] {
        check_with_blocks(&format!("no extra guesses, {elsewhere:?}"), |world| {
            let guesses = vec![Guess { source: 2 }; world.threshold as usize - 2];
            let prologue = [world.prologue.clone(), guesses].concat();
            let actions =
                vec![(Guess { source: 2 }, 3), (USER, 1), (Change(1), 1), (elsewhere, 1), (Flush, times(0, 1))];
            Some(World { extra_guesses: Some(0), prologue, actions, ..world })
        });
    }
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn promises_hold_while_parallel_guesses_reach_the_guess_limit() {
    check_with_blocks("parallel guesses at the limit", |world| {
        let guesses = vec![Guess { source: 2 }; world.threshold as usize - 1];
        let prologue = [world.prologue.clone(), guesses].concat();
        let actions = vec![(Guess { source: 2 }, times(2, 3)), (PHONE, 1), (Flush, 1)];
        Some(World { extra_guesses: Some(0), parallel: 3, prologue, actions, ..world }).filter(has_room)
    });
}

fn with_sprayed_guesses(world: World) -> World {
    let actions = vec![(from(1, Sprayed), 2), (USER, 1), (Change(1), 1), (Flush, 1), (LongPause, times(0, 1))];
    World { extra_guesses: Some(4), prologue: Vec::new(), actions, ..world }
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn sprayed_guesses_are_limited() {
    check_with_blocks("sprayed guesses", |world| Some(with_sprayed_guesses(world)));
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn sprayed_guesses_are_limited_without_the_soft_lockout() {
    check("sprayed guesses, no soft lockout", |world| {
        Some(World { has_soft_lockout: false, ..with_sprayed_guesses(world) })
    });
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn an_attacker_cannot_verify_sprayed_passwords_at_a_locked_account() {
    for has_soft_lockout in [true, false] {
        check("sprayed guesses at a locked account", |world| {
            let actions = vec![(from(1, Sprayed), 1), (PHONE, 1), (Flush, 1), (Pause, 1)];
            let prologue = vec![USER, LockElsewhere];
            Some(World { has_soft_lockout, extra_guesses: Some(4), prologue, actions, ..world })
        });
    }
}
