//! Scenarios that compare the first sentence with a login through each of the user's applications, after 0 to 4 typos.
//! A login resets the failure count, so each application gets a scenario of its own.

use std::thread;

use bindproxy_tests::coverage::{Coverage, Run};

use super::play_steps;
use super::story::{Probe, Step};
use crate::directory::Directory;
use crate::directory::openldap::{self, WithStandby};
use crate::fixture::{Place, Way};
use crate::setup::{Policy, Setup};

const THRESHOLD: u32 = 5;
const MAIL: Way = Way { name: 0, source: 0, member: 0 };
const WIKI: Way = Way { source: 1, ..MAIL };

#[test]
fn the_first_sentence_holds_in_each_application_after_typos() {
    play_all(openldap::shared(), "typos", &setup(), &[]);
}

#[test]
fn the_first_sentence_holds_in_each_application_while_the_account_is_locked_on_a_standby() {
    let setup = Setup { strategy: "Priority", has_priorities: true, ..setup() };
    play_all(WithStandby::shared(), "standby", &setup, &[Step::FailAtStandby(THRESHOLD)]);
}

#[test]
fn the_first_sentence_holds_in_each_application_during_a_bypass() {
    play_all(openldap::shared(), "bypass", &setup(), &[Step::Bypass]);
}

fn setup() -> Setup {
    Setup::under(Policy::for_good(THRESHOLD))
}

/// The user logs in to both applications, may get a new password that the phone lacks, and mistypes in the wiki.
/// `circumstances` are the steps just before the help desk asks.
fn play_all(directory: &'static dyn Directory, name: &str, setup: &Setup, circumstances: &[Step]) {
    let change = [Step::Reset(Place::Elsewhere), Step::Phone { way: MAIL, times: 3, at_once: false }];
    let mut coverage = Coverage::default();
    for history in [&[][..], &change] {
        thread::scope(|scope| {
            let mut players = Vec::new();
            for (typos, way) in (0..=4).flat_map(|typos| [(typos, MAIL), (typos, WIKI)]) {
                let mut steps = vec![Step::Login { way: MAIL, tries: 1 }, Step::Login { way: WIKI, tries: 1 }];
                steps.extend(history);
                steps.extend(vec![Step::TypingError(WIKI); typos]);
                steps.extend(circumstances);
                steps.push(Step::Ask { way, probe: Probe::Right, is_late: false });
                let name = format!("{name}{}x{typos}x{}", history.len(), way.source);
                players.push(scope.spawn(move || play_steps(directory, &name, setup, &steps)));
            }
            for player in players {
                coverage += player.join().unwrap().unwrap_or_else(|story| panic!("{story}"));
            }
        });
    }
    coverage.assert_enough(Run::of(None, None));
}
