//! An attacker who guesses for as long as guessing pays off, and the test of whether a guess was checked.
//!
//! A guess is *checked* if it would have logged in had it been correct. To test that, the correct password is sent in
//! its place to a copy of the simulated proxies and directory. This module never relies on the members' own counts.

use super::site::{ModelLogin, ModelSite, Sent};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Manner {
    OneByOne,
    /// All guesses begin before the first is answered.
    AtOnce,
    /// Each guess has failed for many other names before, and `spraying` is set to `Refuse`.
    Sprayed,
}

/// Returns how many of these guesses an attacker can check (tell whether they are correct) by sending them at once.
pub(super) fn checked(site: &ModelSite, guesses: &[ModelLogin]) -> u32 {
    let is_checked = |place: &usize| {
        let mut with_right = guesses.to_vec();
        with_right[*place].password = site.directory.right;
        let Some(sent) = outcome(site, &with_right, with_right[*place]) else { return false };
        // A locked account accepts no login. But the directory's response differs from a member's, so it reveals the
        // correct password if only that password is forwarded.
        sent.is_right || outcome(site, guesses, guesses[*place]).is_none()
    };
    (0..guesses.len()).filter(is_checked).count() as u32
}

/// Sends the logins concurrently to a copy of the simulated proxies and directory, and returns the directory's result
/// for one of them.
fn outcome(site: &ModelSite, logins: &[ModelLogin], watched: ModelLogin) -> Option<Sent> {
    let mut site = site.clone();
    logins.iter().for_each(|login| site.begin(*login));
    let mut turn = 0;
    while site.binds.iter().any(|bind| bind.login == watched) {
        if let Some(sent) = site.go_on_in_turn(&mut turn)
            && sent.login == watched
        {
            return Some(sent);
        }
    }
    None
}
