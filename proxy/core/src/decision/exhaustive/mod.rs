//! Checks the promises of the soft lockout in every order of what may happen in a small world, with the product's flow.
//!
//! * **A.** Nothing that passes a member locks the account, unless the member says that it cannot be sure.
//! * **B1.** A good password always passes.
//! * **B2, B3.** While an attempt is left, a new password passes at the first try from a source that has not been
//!   failing, and at the second try from any.
//! * **C.** Stale passwords, and a source that goes on guessing, leave an attempt.
//!
//! `make exhaustive` checks larger worlds.

mod directory;
mod fingerprint;
mod promises;
mod site;
mod world;

use self::world::Action::{self, Change, Device, Flush, Guess, LongPause, Owner, Pause};
use self::world::World;
use crate::account::Kind;

const OWNER: Action = Owner { name: 0, source: 1 };
/// The password that is right at first, under the name of the last login.
const PHONE: Action = Device { password: 0, name: 0, source: 1, times: 1 };

fn is_large() -> bool {
    std::env::var_os("BINDPROXY_EXHAUSTIVE_LARGE").is_some()
}

/// Checks the world at directories of each kind, and at each threshold. `cast` gets the threshold.
fn check(name: &str, members: u64, parallel: usize, prologue: &[Action], cast: impl Fn(u32) -> Vec<(Action, u32)>) {
    let kinds = [Kind::OpenLdap, Kind::ActiveDirectory, Kind::DirectoryServer389, Kind::FreeIpa];
    let all = kinds.into_iter().flat_map(|kind| (2..=5).map(move |threshold| (kind, threshold)));
    let few = [(Kind::OpenLdap, 5), (Kind::FreeIpa, 3)];
    let (mut states, mut broken) = (0, Vec::new());
    for (kind, threshold) in all.filter(|world| is_large() || few.contains(world)) {
        match (World { kind, threshold, members, parallel, prologue: prologue.to_vec(), cast: cast(threshold) }).check() {
            Ok(count) => states += count,
            Err(story) => broken.push(story),
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
    println!("{name}: {states} states");
    assert!(states > 100, "{states}");
}

/// Returns how often something may happen in a small world and in a large one.
fn times(small: u32, large: u32) -> u32 {
    if is_large() { large } else { small }
}

#[test]
fn promises_hold_while_forgotten_devices_meet_a_change() {
    let forgotten = |password| Device { password, name: 1, source: password as u8, times: 1 };
    check("forgotten devices", 1, 1, &[OWNER], |_| {
        let rare = [(Flush, times(0, 1)), (OWNER, times(0, 1))];
        [(forgotten(7), 1), (forgotten(8), 1), (PHONE, times(1, 2)), (Change(1), 1), (Pause, 1)].into_iter().chain(rare).collect()
    });
}

#[test]
fn promises_hold_while_stale_devices_keep_trying() {
    check("stale devices", 1, 1, &[OWNER], |threshold| {
        let device = |password| (Device { password, name: 1, source: 1, times: threshold }, 2);
        vec![device(7), device(8), (PHONE, times(0, 1)), (Change(1), 1), (Pause, 1), (LongPause, times(0, 1))]
    });
}

#[test]
fn promises_hold_while_somebody_guesses() {
    check("guesses", 1, 1, &[OWNER], |_| {
        let guesses = [(Guess { source: 1 }, times(2, 3)), (Guess { source: 2 }, times(1, 2))];
        guesses.into_iter().chain([(PHONE, 1), (Change(1), 1), (Flush, 1), (Pause, times(0, 1))]).collect()
    });
}

#[test]
fn promises_hold_when_the_password_is_reset_to_one_that_was_tried() {
    check("resets", times(1, 2).into(), 1, &[], |_| {
        let tried = Device { password: 1, name: 0, source: 1, times: 1 };
        vec![(tried, 2), (Guess { source: 1 }, 2), (Change(1), 1), (Pause, 1), (Flush, times(0, 1))]
    });
}

#[test]
fn promises_hold_when_the_password_of_a_busy_account_is_changed() {
    check("rotation", 1, 6, &[OWNER], |_| vec![(PHONE, times(6, 7)), (Change(1), 1)]);
}

#[test]
fn promises_hold_for_parallel_binds_at_two_members() {
    check("two members", 2, 2, &[OWNER], |_| {
        let second_name = Device { password: 0, name: 1, source: 1, times: 1 };
        vec![(Guess { source: 2 }, times(1, 2)), (PHONE, times(0, 1)), (second_name, 1), (Change(1), 1)]
    });
}
