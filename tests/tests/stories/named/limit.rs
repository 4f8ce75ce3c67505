//! Attackers who try to exceed the default guess limit. The results go through the same checks as the random scenarios.

use super::{ATTACKER, USER};
use crate::directory;
use crate::fixture::Place;
use crate::play::{Played, play};
use crate::setup::{Kind, Policy, Setup};
use crate::story::{Attack, Manner, Step, Story};

const POLICY: Policy = Policy { threshold: 5, window_seconds: None, lock_seconds: None };
const ONE_ADDRESS: Attack = Attack { way: ATTACKER, has_many_sources: false, manner: Manner::OneByOne };
const MANY_ADDRESSES: Attack = Attack { has_many_sources: true, ..ONE_ADDRESS };

fn tell(kind: Kind, user: &str, setup: Setup, steps: &[Step]) -> Played {
    let story = Story { default: POLICY, setup, steps: steps.to_vec() };
    play(directory::of(kind), user, &story).unwrap_or_else(|report| panic!("{report}"))
}

#[test]
fn guesses_from_one_address_block_only_that_address_until_a_flush() {
    let steps = [Step::Attack(ONE_ADDRESS), Step::Login(USER), Step::Flush(USER), Step::Login(ATTACKER)];
    let played = tell(Kind::OpenLdap, "limit-one", Setup::under(POLICY), &steps);
    assert_eq!(played.blocked, 1, "only the guesser's own try with the right password");
}

#[test]
fn guesses_from_many_addresses_block_all_sources_at_every_member_until_a_password_change() {
    let setup = Setup { members: 3, ..Setup::under(POLICY) };
    let attack = Step::Attack(Attack { manner: Manner::AtOnce, ..MANY_ADDRESSES });
    let steps = [attack, Step::Reset(Place::Elsewhere), Step::Wait { milliseconds: 3_700 }, Step::Login(USER)];
    let played = tell(Kind::OpenLdap, "limit-many", setup, &steps);
    assert_eq!(played.blocked, 1, "only the guesser's own try with the right password");
}

fn sprayed_guesses_are_limited(kind: Kind, user: &str, reserve: Option<u32>, manner: Manner) {
    let setup = Setup { reserve, refuses_sprays: true, ..Setup::under(POLICY) };
    tell(kind, user, setup, &[Step::Attack(Attack { manner, ..ONE_ADDRESS })]);
}

#[test]
fn sprayed_guesses_are_limited_with_the_soft_lockout() {
    sprayed_guesses_are_limited(Kind::OpenLdap, "limit-sprayed", Some(2), Manner::Sprayed);
}

#[test]
fn sprayed_guesses_are_limited_without_the_soft_lockout() {
    sprayed_guesses_are_limited(Kind::OpenLdap, "limit-sprayed-plain", None, Manner::Sprayed);
}

/// 389 DS answers 19 for a locked account, so a 49 from the proxy would say that the guess differs from the password
/// that last worked.
#[test]
fn sprayed_guesses_at_a_locked_account_reveal_nothing_about_the_password() {
    sprayed_guesses_are_limited(Kind::DirectoryServer389, "limit-locked", None, Manner::SprayedWhileLocked);
}
