//! Lists the accounts for which the limit on guessing has stopped a source.
//!
//! Every member has the records of all accounts, but they hold no names. Those are known only where the guesses came.

use std::collections::BTreeMap;

use bindproxy_core::account::read;
use bindproxy_core::decision::judge::Stop;
use bindproxy_core::stats::obstacles::Obstacle;
use bindproxy_help_desk::api::{LockedAccounts, StoppedAccount};

use super::query::{Hex, Query};
use super::{Api, hints};
use crate::gate::Gate;

/// Each costs the directory a search.
const MAX_LISTED: usize = 25;

impl Api {
    pub(super) async fn locked_and_stopped(&self) -> LockedAccounts {
        let (locked, (stopped, more_stopped)) = tokio::join!(self.locked_now(), self.stopped_now());
        LockedAccounts { stopped, more_stopped, ..locked }
    }

    /// Also returns whether there may be more.
    pub(super) async fn stopped_now(&self) -> (Vec<StoppedAccount>, bool) {
        let settings = self.settings.load_full();
        let Some(extra_guesses) = settings.config.soft_lockout.as_ref().and_then(|it| it.guess_limit()) else {
            return (Vec::new(), false);
        };
        let answers = self.ask_all(&Query::Stopped { extra_guesses }, view(&self.shared.gate, extra_guesses)).await;
        let names: BTreeMap<Hex, String> = answers.views.into_iter().flat_map(|(_, names)| names).collect();
        let may_be_more = names.len() > MAX_LISTED || !answers.missing.is_empty();
        if names.is_empty() {
            return (Vec::new(), may_be_more);
        }
        let lookup = self.directory_lookup();
        let asked = lookup.ask(|people, directory| {
            let owners = names.values().take(MAX_LISTED).filter_map(|name| people.owner_of(name, directory));
            owners.flat_map(|owner| owner.searches).collect()
        });
        let Ok((server, found)) = asked.await else { return (Vec::new(), true) };
        let mut stopped = BTreeMap::new();
        for (entry, person) in lookup.with_persons(found.entries) {
            let Ok(state) = read::state(&entry, &found.directory, found.now) else { continue };
            let Some(mut stop) = self.account_report(&state, &server, None).stop else { continue };
            hints::describe_stop(&mut stop, &settings, Some(&person), &person.dn);
            stopped.insert(person.dn.clone(), StoppedAccount { sentence: stop.sentence(person.name()), person, stop });
        }
        (stopped.into_values().collect(), may_be_more)
    }
}

/// Returns one bind name for each stopped account of which this member knows one.
pub(super) fn view(gate: &Gate, extra_guesses: u32) -> Vec<(Hex, String)> {
    let refused = gate.blocked_binds().into_iter().filter(|bind| bind.obstacle == Obstacle::Stopped);
    let guessed = gate.devices(|pair| pair.tally.held_back > 0, usize::MAX).pairs;
    let candidates = refused.map(|bind| (bind.key, bind.name)).chain(guessed.into_iter().map(|it| (it.key, it.name)));
    let mut names = BTreeMap::new();
    for (key, name) in candidates {
        let record_key = gate.record_key_without_read(key);
        if Stop::without_read(&gate.cache().record(record_key), extra_guesses, gate.time().now()).is_some() {
            names.entry(Hex(record_key.octets())).or_insert_with(|| String::from_utf8_lossy(&name).into_owned());
        }
        if names.len() > MAX_LISTED {
            break;
        }
    }
    names.into_iter().collect()
}
