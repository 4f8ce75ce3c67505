//! Scenarios in which soft lockout blocks a source, followed by a flush or a restart. Few random seeds produce these.

use super::play_steps;
use super::story::Step;
use crate::directory;
use crate::fixture::Way;
use crate::setup::{Kind, Policy, Setup};

#[test]
fn the_help_desk_answers_stay_true_after_a_flush_or_a_restart_while_a_source_is_blocked() {
    let way = Way::default();
    let (login, attack) = (Step::Login { way, tries: 1 }, Step::Guesses { way, count: 40 });
    let (flush, restart) = (Step::Flush(way), Step::Restart { member: 0 });
    let stories: [&[Step]; 4] = [
        &[attack, flush],
        &[attack, restart, flush],
        &[login, attack, restart, flush],
        &[attack, Step::FailElsewhere(2), restart, flush],
    ];
    for members in [1, 2] {
        let setup = Setup { members, has_state_file: true, ..Setup::under(Policy::for_good(5)) };
        for (number, steps) in stories.iter().enumerate() {
            let played = play_steps(directory::of(Kind::OpenLdap), &format!("block{members}x{number}"), &setup, steps);
            played.unwrap_or_else(|story| panic!("{story}"));
        }
    }
}
