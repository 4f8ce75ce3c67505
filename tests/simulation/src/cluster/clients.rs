//! What clients and administrators do to accounts.

use std::collections::BTreeMap;

use bindproxy_core::cluster::event::NodeEvent;
use bindproxy_core::store::FlushScope;
use rand::RngExt;

use super::super::login::{VERSION_2, spelling};
use super::Fault;
use super::input::Input;
use super::model::{FactId, Invalidation};
use super::plan::{Action, Client, MILLISECOND, SECOND, SLOTS};
use super::process::Process;
use super::world::{Event, World};

impl World {
    /// A client presents its password, at one cluster member or at several in the same instant.
    pub(super) fn client(&mut self, client: usize) {
        if self.peace {
            return;
        }
        let Client { name, password, version_2, every, at_once, spread } = self.plan.clients[client].clone();
        let password = password.unwrap_or(self.directory.accounts[name].password);
        let pair = (name, if version_2 { password | VERSION_2 } else { password });
        let serving = self.serving();
        if !serving.is_empty() {
            let one = serving[self.random.random_range(0..serving.len())];
            for _ in 0..at_once {
                let slot = if spread { serving[self.random.random_range(0..serving.len())] } else { one };
                let session = self.number();
                let wait = if self.random.random_bool(0.5) { 0 } else { self.random.random_range(0..2 * MILLISECOND) };
                self.later(slot, wait, Input::Present { session, pair });
            }
        }
        let pause = self.random.random_range(every / 2..every * 3 / 2);
        self.after(pause, Event::Client { client });
    }

    /// Applies an action to an account, at the directory or at a member.
    pub(super) fn action(&mut self, name: usize, action: Action) {
        let serving = self.serving();
        let somewhere = (!serving.is_empty()).then(|| serving[self.random.random_range(0..serving.len())]);
        self.note(|| format!("{action:?} of {name}"));
        match action {
            Action::Change { through } => {
                if self.last_change[name] > 0 && self.now < self.last_change[name] + 10 * SECOND {
                    return;
                }
                self.last_change[name] = self.now.max(1);
                // Half the time, change it to a password that a client may already be sending.
                let known = self.random.random_bool(0.5).then(|| self.random.random_range(0..5));
                self.fresh_password += 1;
                let now = self.directory_time();
                self.directory.change(name, known.unwrap_or(self.fresh_password), now);
                if let Some(slot) = somewhere.filter(|_| through) {
                    let seen = self.random.random_range(200..20 * MILLISECOND);
                    self.later(slot, seen, Input::Changed { name });
                }
            }
            Action::Unlock => self.directory.unlock(name),
            Action::Flush | Action::FlushAll => {
                if let Some(slot) = somewhere {
                    self.later(slot, 0, Input::Wish { name, action });
                }
            }
        }
    }

    fn serving(&self) -> Vec<usize> {
        (0..SLOTS).filter(|&slot| self.processes[slot].as_ref().is_some_and(Process::serves)).collect()
    }

    /// A proxy process sees a password change succeed.
    pub(super) fn changed(&mut self, slot: usize, name: usize) -> Result<(), String> {
        let now = self.moment(slot);
        let seen = if self.fault == Some(Fault::ChangesMissTheirName) { self.plan.names } else { name };
        let effects = self.process(slot)?.cache.password_set(spelling(seen, true).as_bytes(), now.tick);
        self.note_at(slot, || format!("the password of {name} was changed through it"));
        if effects.is_empty() {
            return Err(format!("the change of the password of {name} has no effect"));
        }
        if let Some(exact) = &mut self.exact_model {
            exact.changed_through(name, now);
        }
        self.invalidate(slot, Some(name), "a password change passed through after that");
        self.publish(slot, effects);
        Ok(())
    }

    /// An administrator flushes the cached failures of one name or of all names, and asks all members to acknowledge
    /// it.
    pub(super) fn wish(&mut self, slot: usize, name: usize, action: Action) -> Result<(), String> {
        let (tick, spelled) = (self.tick(slot), spelling(name, false));
        let (scope, of, what) = match action {
            Action::FlushAll => (FlushScope::All, None, "everything was flushed after that"),
            _ => (FlushScope::Name(spelled.as_bytes()), Some(name), "it was flushed after that"),
        };
        let flushed = self.process(slot)?.cache.flush(scope, tick);
        self.note_at(slot, || format!("flushes {of:?}"));
        if let Some(exact) = &mut self.exact_model {
            of.map_or(0..self.plan.names, |name| name..name + 1).for_each(|name| exact.flushed(name, tick));
        }
        let fact = self.invalidate(slot, of, what);
        self.publish(slot, flushed.effects);
        let number = self.number();
        self.process_mut(slot)?.gathers.insert(number, vec![fact]);
        self.tell_node(slot, NodeEvent::Gather { number, query: None });
        Ok(())
    }

    /// Tells the model that a process has invalidated the failures of a name, or of all names.
    pub(super) fn invalidate(&mut self, slot: usize, name: Option<usize>, what: &'static str) -> FactId {
        let known = BTreeMap::from([(self.run_of(slot).unwrap_or_default(), self.now)]);
        let (at, tick) = (self.now, self.tick(slot));
        let fact = self.model.invalidate(Invalidation { name, only: None, except: None, at, tick, known, what });
        self.tell(slot, fact);
        fact
    }
}
