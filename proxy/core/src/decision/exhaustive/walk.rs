//! The search through all action sequences of a scenario.

use std::collections::{HashSet, VecDeque};

use super::story::StoryState;
use super::user::Needed;
use super::world::{Action, World};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Move {
    /// The action with this index, at this member.
    Act(usize, usize),
    /// The next step of the bind with this index.
    GoOn(usize),
}

impl World {
    /// Visits all states, shortest action sequences first. Returns the number of states, or the broken guarantee and
    /// the sequence that breaks it.
    pub(super) fn check(&self, needed: &mut Needed) -> Result<usize, String> {
        let mut seen = HashSet::new();
        let mut queue = VecDeque::from([Vec::new()]);
        let (start, mut path) = (self.replay(&[]), Vec::new());
        while let Some(story) = queue.pop_front() {
            // States are large, so the queue holds only the action sequences that lead to them.
            let state = self.follow(&start, &mut path, &story);
            for next in self.moves(state) {
                let mut after = state.clone();
                let broken = self.play(&mut after, next, true);
                if broken.is_none() && !seen.insert(after.fingerprint()) {
                    continue;
                }
                let story = [&story[..], &[next]].concat();
                match broken.or_else(|| after.broken_promise(self, needed)) {
                    Some(promise) => return Err(self.tell(promise, &story)),
                    None if after.site.directory.is_locked && !after.is_locked_elsewhere => {}
                    None => queue.push_back(story),
                }
            }
        }
        Ok(seen.len())
    }

    /// Returns the state after an action sequence. `path` holds the states of the previous sequence, which usually
    /// shares a prefix with this one.
    fn follow<'s>(
        &self,
        start: &'s StoryState,
        path: &'s mut Vec<(Move, StoryState)>,
        story: &[Move],
    ) -> &'s StoryState {
        let shared = path.iter().zip(story).take_while(|((played, _), next)| played == *next).count();
        path.truncate(shared);
        for next in &story[shared..] {
            let mut state = path.last().map_or(start, |(_, state)| state).clone();
            self.play(&mut state, *next, false);
            path.push((*next, state));
        }
        path.last().map_or(start, |(_, state)| state)
    }

    fn replay(&self, story: &[Move]) -> StoryState {
        let mut state = StoryState::new(self);
        for action in &self.prologue {
            state.act(*action, 0, false, false);
        }
        for next in story {
            self.play(&mut state, *next, false);
        }
        state
    }

    fn moves(&self, StoryState { site, left, .. }: &StoryState) -> Vec<Move> {
        let mut moves: Vec<_> = (0..site.binds.len()).filter(|bind| site.can_go_on(*bind)).map(Move::GoOn).collect();
        assert!(site.binds.is_empty() || !moves.is_empty(), "all binds wait for each other");
        for (place, (action, _)) in self.actions.iter().enumerate().filter(|(place, _)| left[*place] > 0) {
            let members = match action {
                Action::Attack { .. } => usize::from(site.binds.is_empty()),
                Action::Pause | Action::LongPause | Action::NextDay => usize::from(site.binds.is_empty()),
                Action::Restart | Action::LockElsewhere => usize::from(site.binds.is_empty()),
                Action::FailureElsewhere => usize::from(site.directory.failures(site.now) + 1 < self.threshold),
                Action::Change(_) | Action::Flush | Action::ResetCount | Action::Unlock => 1,
                _ if site.binds.len() < self.parallel => site.members.len(),
                _ => 0,
            };
            moves.extend((0..members).map(|member| Move::Act(place, member)));
        }
        moves
    }

    fn play(&self, state: &mut StoryState, next: Move, is_judged: bool) -> Option<&'static str> {
        let broken = match next {
            Move::Act(place, member) => {
                state.left[place] -= 1;
                state.act(self.actions[place].0, member, self.parallel > 1, is_judged)
            }
            Move::GoOn(bind) => {
                if let Some(sent) = state.site.go_on(bind) {
                    state.note_sent(sent);
                }
                None
            }
        };
        state.note_refused();
        broken
    }

    fn tell(&self, promise: &str, story: &[Move]) -> String {
        let line = |length: usize| {
            let (before, after) = (self.replay(&story[..length]).site, self.replay(&story[..=length]).site);
            let what = match story[length] {
                Move::Act(place, member) => format!("{:?} at member {member}", self.actions[place].0),
                Move::GoOn(bind) => format!("{:?}: {:?}", before.binds[bind].login, before.binds[bind].step),
            };
            format!("\n  {what}; the counter is {}", after.directory.failures(after.now))
        };
        let Self { kind, threshold, extra_guesses, prologue, .. } = self;
        let lines: String = (0..story.len()).map(line).collect();
        format!(
            "{promise} is broken at {kind:?} with a threshold of {threshold} and {extra_guesses:?} extra guesses, after {prologue:?}:{lines}"
        )
    }
}
