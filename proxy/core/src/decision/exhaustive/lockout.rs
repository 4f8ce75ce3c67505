//! Checks the proxy's guarantees during a lockout, and when the lockout ends.

use std::mem::discriminant;

use super::directory::Password;
use super::promises::PAUSE;
use super::site::{ModelLogin, ModelSite};
use super::world::Action::{Change, Device, Flush, Guess, LockElsewhere, Pause, ResetCount, Unlock};
use super::world::World;
use super::{PHONE, USER, check, device, times};
use crate::decision::step::Step;

/// The initial password, the devices' passwords, a guess that an action sequence may have sent, and one that is never
/// sent.
const PASSWORDS: [Password; 6] = [0, 1, 7, 8, 1_001, 9_998];
const UNTRIED: Password = 9_997;

/// Returns true if, once a member has read the lockout, the steps and the response of a bind do not depend on its
/// password.
pub(super) fn treats_passwords_alike(site: &ModelSite) -> bool {
    let mut site = site.clone();
    site.wait(PAUSE);
    (0..2).all(|name| {
        let login = |password| ModelLogin { member: 0, name, source: 1, password };
        site.bind(login(UNTRIED));
        let of_right = trace(&site, login(site.directory.right));
        PASSWORDS.into_iter().all(|password| trace(&site, login(password)) == of_right)
    })
}

/// Returns what a client could observe of a bind, on a copy of the simulated proxies and directory.
fn trace(site: &ModelSite, login: ModelLogin) -> Vec<String> {
    let (mut site, mut steps) = (site.clone(), Vec::new());
    site.refused.clear();
    site.begin(login);
    while let Some(bind) = site.binds.first() {
        let pause =
            if let Step::Lock { after, .. } | Step::Read { after, .. } = bind.step { Some(after) } else { None };
        let flow = (bind.flow.is_second_try(), bind.flow.hides_correct_password());
        steps.push(format!("{:?} {pause:?} {flow:?}", discriminant(&bind.step)));
        site.go_on(0);
    }
    steps.push(format!("{:?}", site.last_reason()));
    steps
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn all_passwords_are_treated_alike_while_the_account_is_locked() {
    for has_soft_lockout in [true, false] {
        check("a locked account", |world| {
            let mut actions = vec![(device(7, 2), 1), (PHONE, 1), (Change(1), 1), (Guess { source: 2 }, 1)];
            actions.extend([(LockElsewhere, 1), (Flush, times(0, 1)), (Pause, times(0, 1))]);
            Some(World { has_soft_lockout, members: times(1, 2).into(), actions, ..world })
        });
    }
}

#[test]
#[ignore = "takes seconds: make test-slow"]
fn old_passwords_cause_at_most_one_failure_when_a_lockout_ends() {
    for has_soft_lockout in [true, false] {
        check("the end of a lockout", |world| {
            let phones = [7, 8, 9].map(|password| Device { password, name: 0, source: password as u8, times: 1 });
            let cached = phones.into_iter().flat_map(|phone| [phone, ResetCount, Pause]);
            let prologue = [USER].into_iter().chain(cached).chain([LockElsewhere, Pause]).collect();
            let actions = phones.into_iter().chain([Unlock]).map(|action| (action, 1)).collect();
            Some(World { has_soft_lockout, members: times(1, 2).into(), parallel: 3, prologue, actions, ..world })
        });
    }
}
