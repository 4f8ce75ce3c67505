//! Generates `plans.txt` from real observations, and checks properties over all of its rows.

use std::fmt::Write as _;

use super::super::view::BaseAnswer::{self, Fails, Missing, Synchronized, Unsynchronized};
use super::super::view::{BindAnswer, ServiceAccountView, View};
use super::super::{Advice, LoginHash, Observation, Observer, Plan, ReachFailure, Tier};
use super::{Site, anonymous, bases};
use crate::time::ProcessTick;

const HEADER: &str = "\
The plans for all states of two servers. `make generate` writes this file.

A state has two characters.
  Reach:    a answering   f full   p paused   d down, and paused   r refusing   s silent   o refusing for two minutes
  The rest: U usable   S logins are suspect   L logins fail   F checks fail   G checks have failed for 25 s
            P lacks a contextCSN   D denies its base entry   A lacks the service account
            E has lost its base entry, for anonymous clients   R is being rebuilt

Each row is a state of the first server, and each column a state of the second. A cell has a character for each.
  The tier:  H healthy   D down   S substitute   F failing   X skipped
  It is in lower case if the server's sessions must leave. A dot after the cell means that the ports are closed.
";

const REACHES: [char; 7] = ['a', 'f', 'p', 'd', 'r', 's', 'o'];
const RESTS: [char; 10] = ['U', 'S', 'L', 'F', 'G', 'P', 'D', 'A', 'E', 'R'];

type State = (char, char);

fn states() -> impl Iterator<Item = State> + Clone {
    REACHES.into_iter().flat_map(|reach| RESTS.map(|rest| (reach, rest)))
}

/// Returns what a check sees at a server in this state, with or without the fault that begins late.
fn view(rest: char, is_late: bool) -> View {
    let open = |answer: BaseAnswer| View {
        service_account: ServiceAccountView::LoggedIn(bases(&[answer])),
        ..anonymous(&[answer])
    };
    match (rest, is_late) {
        ('P', _) | ('R', true) => open(Unsynchronized),
        ('D', _) | ('E', true) => anonymous(&[Missing]),
        ('E', false) => anonymous(&[Synchronized]),
        ('A', _) => View { service_account: ServiceAccountView::Missing { is_certain: true }, ..open(Missing) },
        ('F', true) => View { bind_answer: Some(BindAnswer::of(52)), ..open(Synchronized) },
        ('G', true) => open(Fails(52)),
        _ => open(Synchronized),
    }
}

fn plan(states: [State; 2], has_priorities: bool) -> Plan {
    let mut site = Site::of(2);
    site.servers[1].priority = has_priorities.into();
    for second in (0..=180).step_by(5) {
        site.pass(5_000);
        for (number, (reach, rest)) in states.into_iter().enumerate() {
            let (last_check, failure, times) = match reach {
                'f' => (180, ReachFailure::Busy, 1),
                'p' => (180, ReachFailure::Timeout, 1),
                'd' => (180, ReachFailure::Timeout, 3),
                'r' => (180, ReachFailure::Other, 3),
                's' => (155, ReachFailure::Timeout, 3),
                'o' => (55, ReachFailure::Other, 3),
                _ => (180, ReachFailure::Other, 0),
            };
            let last_faultless = last_check - if rest == 'G' { 35 } else { 10 };
            if [0, last_faultless, last_check - 5, last_check].contains(&second) {
                site.check_one(number, &view(rest, second > last_faultless));
            }
            if second == last_check {
                let (login, now) = (LoginHash([0; 16]), site.now);
                if matches!(rest, 'S' | 'L') {
                    site.observe(number, Observation::RefusedGoodPassword { login, is_suspect: true, now });
                    site.observe(number, Observation::LoginElsewhere { login, is_accepted: rest == 'L', now });
                }
                site.fail(number, failure, Observer::Check, times);
            } else if second > last_check && failure == ReachFailure::Other {
                site.fail(number, failure, Observer::Check, 1);
            }
        }
    }
    site.plan()
}

fn tiers(plan: &Plan) -> [Tier; 2] {
    [0, 1].map(|number| plan.servers[number].0.tier)
}

fn cell(plan: &Plan) -> String {
    let letter = |(_, addresses): &(_, Vec<super::AddressPlan>)| {
        let letter = ['H', 'D', 'S', 'F', 'X'][addresses[0].tier as usize];
        if addresses[0].advice(ProcessTick(u64::MAX)) == Advice::Stay { letter } else { letter.to_ascii_lowercase() }
    };
    plan.servers.iter().map(letter).chain([if plan.is_cut_off { '.' } else { ' ' }]).collect()
}

fn check_properties(states: [State; 2], has_priorities: bool, found: &Plan) {
    let ([(first_reach, first), (second_reach, second)], tier) = (states, tiers(found));
    let case = format!("{states:?}, priorities: {has_priorities}, {tier:?}");
    let is_gone = |reach| matches!(reach, 'r' | 's' | 'o');
    for (number, (reach, rest)) in states.into_iter().enumerate() {
        let (server, addresses) = &found.servers[number];
        let may_get_clients = tier[number] != Tier::Skipped;
        assert!(is_gone(reach) || !may_get_clients || !found.is_cut_off, "the port stays open: {case}");
        assert!(may_get_clients || !server.is_chosen, "a skipped server is not chosen: {case}");
        assert!(may_get_clients || !"USLFG".contains(rest), "a complete server is never skipped: {case}");
        if reach == 'a' && "US".contains(rest) {
            let advice = addresses[0].advice(ProcessTick(u64::MAX));
            assert_eq!((tier[number], advice), (Tier::Healthy, Advice::Stay), "{case}");
        }
        if reach == 'a' && states[1 - number].0 == 'o' {
            assert!(may_get_clients, "no outage lasts beside a server that answers: {case}");
        }
    }
    let is_left = |number: usize| !is_gone(states[number].0) && tier[number] != Tier::Skipped;
    assert_eq!(found.is_cut_off, !is_left(0) && !is_left(1), "{case}");
    if second == 'R' && first != 'R' && first_reach != 'o' && second_reach != 'o' && !"FG".contains(first) {
        assert_eq!(tier[1], Tier::Skipped, "a restart of the primary sends no client to a rebuild: {case}");
    }
    if has_priorities && states[0] == ('a', 'D') {
        assert!(found.servers[0].0.is_chosen, "a primary that hides its entries keeps its clients: {case}");
    }
    if first_reach == 'a' {
        let paused = tiers(&plan([('p', first), states[1]], has_priorities));
        assert_eq!(paused, tier, "a short pause changes no tier: {case}");
        let silent = tiers(&plan([('s', first), states[1]], has_priorities));
        assert!(silent[0] >= tier[0] || second_reach == 'o', "silence never improves a server's tier: {case}");
    }
}

#[test]
fn the_plans_for_two_servers_are_those_in_the_committed_file() {
    let mut text = HEADER.to_owned();
    for (has_priorities, title) in [(true, "The first server is preferred"), (false, "Equal priorities")] {
        let columns: String = states().map(|(reach, rest)| format!("{reach}{rest} ")).collect();
        write!(text, "\n{title}\n    {}\n", columns.trim_end()).unwrap();
        for first in states() {
            let mut row = format!("{}{}  ", first.0, first.1);
            for second in states() {
                let found = plan([first, second], has_priorities);
                check_properties([first, second], has_priorities, &found);
                row += &cell(&found);
            }
            writeln!(text, "{}", row.trim_end()).unwrap();
        }
    }
    if let Some(path) = std::env::var_os("BINDPROXY_WRITE_PLANS") {
        return std::fs::write(path, text).unwrap();
    }
    let committed = include_str!("../plans.txt");
    assert_eq!(text.lines().zip(committed.lines()).find(|(new, old)| new != old), None, "run `make generate`");
    assert_eq!(text.len(), committed.len(), "run `make generate`");
}
