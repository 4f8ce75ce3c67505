//! Gives the real bind decision logic (`Flow`) access to a simulated process and to the bind being served.

use bindproxy_core::cluster::coordinators::Coordinator;
use bindproxy_core::decision::Accounts;
use bindproxy_core::decision::flow::{FirstLookup, Flow};
use bindproxy_core::decision::step::{Driver, Output, Protection, Request};
use bindproxy_core::store::{BindCache, Credential, Fact, LdapVersion, Source, StoreEffect};
use bindproxy_core::time::Tick;

use super::super::super::login::{Pair, password, spelling, version};
use super::super::Fault;
use super::super::plan::Coordination;
use super::super::process::{Process, Waiter};
use super::super::world::World;

pub(super) struct Bind {
    version: LdapVersion,
    name: String,
    password: String,
}

impl Bind {
    pub(super) fn new(pair: Pair) -> Self {
        let name = spelling(pair.0, pair.1.is_multiple_of(2));
        Self { version: version(pair), name, password: format!("password {}", password(pair)) }
    }
}

pub(super) struct Presented<'a> {
    process: &'a Process,
    session: u64,
    bind: &'a Bind,
    now: Tick,
    asks_coordinators: bool,
}

impl Presented<'_> {
    /// Looks the bind up, and returns whether that granted its rejected password an extra attempt.
    ///
    /// An extra attempt shows as a cached failure that expires exactly at the time of the lookup. So does the copy of a
    /// failure for a new hashing key, if its TTL ends in that millisecond, but that failure had expired before.
    pub(super) fn begin(&self, out: &mut Output<Waiter>) -> (FirstLookup<()>, bool) {
        let request = self.request();
        let credential = self.cache().hasher().credential(request.version, request.name, request.secret);
        let was_live = self.cache().shards().stored_verdict(&credential, self.now).is_some();
        let begun = Flow::begin(self, &credential, Source::local(), Protection::default(), out);
        let ends_now = |fact: &Fact| matches!(fact, Fact::Failure(failure) if failure.expires == self.now);
        let has_ended = out.effects.iter().any(|effect| matches!(effect, StoreEffect::Derived(fact) if ends_now(fact)));
        (begun, was_live && has_ended)
    }
}

impl Driver for Presented<'_> {
    type Waiter = Waiter;
    /// No ticket is needed: a waiting bind has the number of its session, which is enough to find it.
    type Ticket = ();

    fn cache(&self) -> &BindCache<Waiter> {
        &self.process.cache
    }

    fn accounts(&self) -> &Accounts {
        &self.process.accounts
    }

    fn request(&self) -> Request<'_> {
        let Bind { version, name, password } = self.bind;
        Request { version: *version, ..Request::without_controls(name.as_bytes(), password.as_bytes()) }
    }

    fn now(&self) -> Tick {
        self.now
    }

    fn new_waiter(&self) -> (Waiter, ()) {
        (Waiter::Session(self.session), ())
    }

    fn is_owned_by_peer(&self, credential: &Credential) -> bool {
        self.asks_coordinators && self.process.node.coordinators().coordinator_of(credential) != Coordinator::Myself
    }

    fn members(&self) -> u32 {
        self.process.node.coordinators().count()
    }
}

impl World {
    pub(super) fn driver<'a>(&self, process: &'a Process, session: u64, bind: &'a Bind) -> Presented<'a> {
        let asks_coordinators = self.plan.coordination != Coordination::Local && self.fault != Some(Fault::NobodyAsks);
        Presented { process, session, bind, now: process.clock.tick(self.now), asks_coordinators }
    }
}

impl Process {
    /// Returns whether a bind would be rejected from the negative cache at `now`, or `None` if its cached failure gets
    /// an extra attempt. Only for a process at which no bind is under way.
    pub(in super::super) fn refuses(&self, pair: Pair, now: Tick) -> Option<bool> {
        let (bind, mut out) = (Bind::new(pair), Output::default());
        let driver = Presented { process: self, session: 0, bind: &bind, now, asks_coordinators: false };
        let (FirstLookup::Open(mut flow, _), is_extra_try) = driver.begin(&mut out) else { return Some(true) };
        flow.abandon(&self.cache, now, &mut out);
        (!is_extra_try).then_some(flow.was_remembered())
    }

    pub(super) fn is_last_good(&self, pair: Pair) -> bool {
        let Bind { version, name, password } = Bind::new(pair);
        self.cache.shards().is_last_good(&self.cache.hasher().credential(version, name.as_bytes(), password.as_bytes()))
    }
}
