//! Looks up the devices of given accounts at all members.
//!
//! The list of offenders has only the busiest devices. Alice's phone may be far below them, so `explain` asks the
//! members for her names and her account instead.

use std::time::Duration;

use bindproxy_core::account::AccountId;
use bindproxy_core::account::people::login_of;
use bindproxy_core::stats::obstacles::Obstacle;
use bindproxy_core::stats::offenders::KEPT_FOR;
use bindproxy_core::store::{NameKey, ShortHash};
use bindproxy_core::time::Tick;
use bindproxy_help_desk::api::Offender;
use bindproxy_help_desk::finding::Coverage;
use futures_util::future::join_all;

use super::blocked::{self, Blocked};
use super::merge_offenders::{Complete, MAX_PAIRS, View};
use super::pasted::folded;
use super::query::{Hex, Query, Wanted, milliseconds};
use super::{Answers, Api};
use crate::gate::{Age, Extent};
use crate::worker::Shared;

/// This many accounts fit into one query, together with the hashes of all their names.
const ACCOUNTS_PER_QUERY: usize = 40;
/// The devices of an account are compared with each other, which must stay cheap when a botnet attacks it under many names.
const MAX_DEVICES_PER_ACCOUNT: usize = 4_096;

/// One account to look up, identified by the hashes of its known names and by its ID.
#[derive(Clone, Debug, Default)]
pub(super) struct Sought {
    pub(super) keys: Vec<NameKey>,
    pub(super) id: Option<AccountId>,
}

/// What the members have recorded about one account.
pub(super) struct Recorded {
    pub(super) devices: Vec<Offender>,
    pub(super) coverage: Coverage,
    /// True if a full table of devices has evicted devices that were seen in the last day.
    pub(super) has_overflowed: bool,
    /// The last login obstacle that the directory reported, and how long ago.
    pub(super) last_obstacle: Option<(Obstacle, Duration)>,
    /// The time of the last rejection that proved the password correct.
    pub(super) right_password_at: Option<Tick>,
}

impl Api {
    /// Returns a record for each of `accounts`, in their order.
    pub(super) async fn records(&self, accounts: &[Sought]) -> Vec<Recorded> {
        let asked = accounts.chunks(ACCOUNTS_PER_QUERY).map(|accounts| async move {
            let wanted = Wanted {
                names: accounts.iter().flat_map(|account| &account.keys).map(NameKey::short).collect(),
                accounts: accounts.iter().filter_map(|account| Some(Hex(account.id?.0))).collect(),
                containing: None,
            };
            let found = self.look_up(wanted).await;
            accounts.iter().map(|account| found.of(account)).collect::<Vec<_>>()
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    pub(super) async fn look_up(&self, wanted: Wanted) -> Found {
        let own = view(&self.shared, &wanted);
        let query = Query::Offenders { limit: MAX_PAIRS, wanted: Some(wanted), within_seconds: None };
        let Answers { mut views, missing } = self.ask_all(&query, own).await;
        let devices = self.merge_devices(&mut views, Vec::new()).offenders;
        Found {
            devices,
            have_all_answered: missing.is_empty(),
            coverage: coverage(&views, missing),
            views: views.into_iter().map(|(_, view)| view).collect(),
        }
    }
}

/// The members' answers to one query.
pub(super) struct Found {
    pub(super) devices: Vec<Offender>,
    pub(super) coverage: Coverage,
    pub(super) have_all_answered: bool,
    views: Vec<View>,
}

impl Found {
    pub(super) fn blocked(&self) -> impl Iterator<Item = &Blocked> {
        self.views.iter().flat_map(|view| &view.blocked)
    }

    /// Returns the time of the last rejection that proved a password of these names correct.
    pub(super) fn right_password_at(&self, names: &[u32]) -> Option<Tick> {
        self.blocked().filter(|it| names.contains(&it.short_hash)).filter_map(|it| it.right_password_at).max()
    }

    fn of(&self, account: &Sought) -> Recorded {
        let aliases = self.views.iter().flat_map(|view| &view.aliases);
        let aliases = aliases.filter(|(id, _)| account.id == Some(AccountId(id.0))).map(|(_, short)| *short);
        let names: Vec<u32> = account.keys.iter().map(NameKey::short).chain(aliases).collect();
        let is_own =
            |device: &&Offender| device.short_hash.parse().is_ok_and(|ShortHash(short)| names.contains(&short));
        let answered = self.blocked().filter(|it| it.obstacle != Obstacle::Blocked && names.contains(&it.short_hash));
        let last = answered.min_by_key(|blocked| blocked.milliseconds_ago);
        Recorded {
            last_obstacle: last.map(|blocked| (blocked.obstacle, Duration::from_millis(blocked.milliseconds_ago))),
            right_password_at: self.right_password_at(&names),
            devices: self.devices.iter().filter(is_own).take(MAX_DEVICES_PER_ACCOUNT).cloned().collect(),
            coverage: self.coverage.clone(),
            has_overflowed: self.views.iter().any(View::lacks_active_pairs),
        }
    }
}

/// Returns this member's part of the answer.
pub(super) fn view(shared: &Shared, wanted: &Wanted) -> View {
    let Wanted { names, accounts, containing } = wanted;
    let (gate, now) = (&shared.gate, shared.gate.time().now());
    let aliases = gate.names_of(&accounts.iter().map(|id| AccountId(id.0)).collect::<Vec<_>>());
    let names: Vec<u32> = names.iter().copied().chain(aliases.iter().map(|(_, key)| key.short())).collect();
    let is_wanted = |key: &NameKey, name: &[u8]| {
        names.contains(&key.short())
            || containing.as_ref().is_some_and(|part| folded(&String::from_utf8_lossy(name)).contains(part))
    };
    // A bind name that is hidden because it may be a password is revealed only by a search for its whole login, which
    // the searcher then already knows.
    let is_spelled_out = |name: &[u8]| {
        let name = String::from_utf8_lossy(name);
        containing.as_ref().is_some_and(|part| folded(&name) == *part || folded(&login_of(&name)) == *part)
    };
    let mut ranking = match containing {
        None => gate.devices_of(&names),
        Some(_) => gate.devices(
            |pair| is_wanted(&pair.key, pair.shown_name().unwrap_or_default()) || is_spelled_out(&pair.name),
            usize::MAX,
        ),
    };
    for pair in &mut ranking.pairs {
        pair.is_real_name |= is_spelled_out(&pair.name);
    }
    if containing.is_none() {
        ranking.forgotten_until = gate.drop_accepted_passwords(&mut ranking).max(ranking.forgotten_until);
    }
    let forgotten = ranking.pairs.iter().filter_map(|pair| pair.forgotten_until).chain(ranking.forgotten_until);
    let extent = gate.extent();
    let mut complete = Complete {
        for_milliseconds: milliseconds(shared.status.uptime(shared.clock.now()))
            .min(extent.gap.unwrap_or(Age::FOR_EVER).0),
        has_nameless: gate.has_nameless_failures(),
        extent: Some(extent),
    };
    complete.note_gap(milliseconds(forgotten.map(|until| now.since(until)).fold(KEPT_FOR, Duration::min)));
    let mut view = View::of(&ranking, now);
    view.blocked = blocked::list(gate, |bind| {
        let is_found = is_wanted(&bind.key, &bind.name);
        is_found && (containing.is_none() || gate.is_real_name(bind.key, bind.source) || is_spelled_out(&bind.name))
    });
    view.complete = Some(complete);
    view.aliases = aliases.iter().map(|(id, key)| (Hex(id.0), key.short())).collect();
    view
}

/// Says how far back the members' tables of devices are complete. That is known only if every member has answered and
/// reported the period that its table covers.
fn coverage(views: &[(String, View)], mut incomplete_nodes: Vec<String>) -> Coverage {
    incomplete_nodes.extend(views.iter().filter(|(_, view)| view.complete.is_none()).map(|(node, _)| node.clone()));
    let extents = || views.iter().filter_map(|(_, view)| view.complete);
    let with_inherited = Extent::of_all(&extents().map(|complete| complete.extent).collect::<Vec<_>>());
    match with_inherited.or(extents().map(|complete| Age(complete.for_milliseconds)).min()) {
        _ if extents().any(|complete| complete.has_nameless) => Coverage::Nameless,
        Some(shortest) if incomplete_nodes.is_empty() => Coverage::Exact(shortest.duration()),
        Some(_) | None => Coverage::Untold(incomplete_nodes),
    }
}
