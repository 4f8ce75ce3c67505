//! Simulates the search cache in a cluster: writes race with searches at other members, amid late answers, late copies
//! of cached results, cut connections and reloads.
//!
//! Every answer from the search cache is checked. It must have been read with the same identity, must reflect every
//! write that the member has acknowledged, and must have been current less than a TTL ago. The cache, the cluster
//! protocol and its frames are the real ones; the sessions are simulated.

mod member;
mod world;

use std::sync::LazyLock;

use bindproxy::codec::frame::{self, Peek};
use bindproxy::metrics::Metrics;
use bindproxy::search_cache::{Coalescing, Lookup, Surroundings as _, Wanted, Write};
use bindproxy_core::search_cache::rule::Identity;
use bindproxy_core::search_cache::update::Answer;
use bindproxy_testkit::ber;
use bindproxy_testkit::request::{self, Scope};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use self::member::{AREAS, Member, TTL_MS};
use self::world::World;
use super::{Report, Violation};

const IDENTITIES: [Identity<'static>; 2] = [Identity::Anonymous, Identity::Bound(b"cn=mail")];
const CLOCKS_APART_MS: u64 = 10;

/// A bug that is injected on purpose, and that the simulation must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    WritesAreNotTold,
    MissedWritesAreNotRepeated,
    CopiesCountFromArrival,
    AbandonedWritesAreOver,
}

pub fn run(seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    static METRICS: LazyLock<Metrics> = LazyLock::new(|| Metrics::new(&[], &[]));
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let count = random.random_range(2..=4);
    let member =
        |number| Member::new(number, 1_000_000 + random.random_range(0..CLOCKS_APART_MS), METRICS.search_cache());
    let mut world = World::new((0..count).map(member).collect(), random, fault);
    let mut at = 0;
    for _ in 0..300 {
        at += if world.random.random_ratio(1, 100) { 900 } else { world.delay() };
        world.after(at, act);
    }
    world.run();
    world.violation.map_or(Ok(world.report), |what| Err(Violation { seed, at: world.now, what }))
}

fn act(world: &mut World) {
    let member = world.random.random_range(0..world.members.len());
    let (area, other) = (world.random.random_range(0..AREAS.len()), world.random.random_range(0..2_u8));
    match world.random.random_range(0..300) {
        0 => world.members[member].reload(&[AREAS[area], AREAS[1 - area]], other),
        1 if other == 0 => world.members[member].reload(&[], 0),
        1..5 => world.cut(),
        5..9 => world.writes[area].push(world.now),
        9..30 => write(world, member, area),
        _ => search(world, member, area, other),
    }
}

fn write(world: &mut World, member: usize, area: usize) {
    let request = request::message(1, &request::modify(AREAS[area], &[]));
    let mut write = Write::of(&world.members[member].cache, &request, &peek(&request));
    if let Some(abandoned) = write.take_if(|_| world.random.random_ratio(1, 40))
        && world.fault == Some(Fault::AbandonedWritesAreOver)
    {
        abandoned.finish(Some(0));
    }
    let delay = if write.is_some() { world.delay() } else { world.random.random_range(0..500) };
    world.after(delay, move |world| {
        world.writes[area].push(world.now);
        let version = world.writes[area].len();
        world.soon(move |world| {
            if let Some(write) = write {
                write.finish(Some(0));
            }
            let written = &mut world.members[member].written[area];
            *written = version.max(*written);
            world.barrier(member);
        });
    });
}

fn search(world: &mut World, member: usize, area: usize, identity: u8) {
    let request = request::message(1, &request::search(AREAS[area], Scope::One, &request::present("cn"), &["cn"], 0));
    let Member { cache, outside, .. } = &world.members[member];
    let Some(wanted) = Wanted::by(cache, IDENTITIES[usize::from(identity)], None, &request, &peek(&request)) else {
        return;
    };
    match wanted.look_up(cache, Coalescing::Allowed, outside.now()) {
        Lookup::Hit(answer) => check(world, &answer, member, area, identity),
        Lookup::Bypass => {}
        Lookup::Wait(_) => {
            world.report.waited += 1;
            world.after(20, move |world| search(world, member, area, identity));
        }
        Lookup::Miss(mut fetch) => world.soon(move |world| {
            let version = world.writes[area].len();
            world.soon(move |world| {
                // The diagnostic message records what was read, for which identity, and by which member.
                let said = [area, identity.into(), version, member].map(|number| u8::try_from(number).expect("small"));
                let entry = request::message(1, &[0x64, 4, 4, 0, 0x30, 0]);
                let done = request::message(1, &ber::constructed(0x65, &[&[10, 1, 0, 4, 0], &ber::octets(said)]));
                fetch.add(&entry, &peek(&entry));
                fetch.finish(&done, &peek(&done), world.members[member].outside.now());
                world.report.late += u64::from(version < world.writes[area].len());
            });
        }),
    }
}

fn check(world: &mut World, answer: &Answer, member: usize, area: usize, identity: u8) {
    let [about, asker, version, origin] = answer.octets.last_chunk().expect("a result").map(usize::from);
    world.report.cached += 1;
    world.report.cached_elsewhere += u64::from(origin != member);
    let promised = world.members[member].promised[area];
    let outdated_for = world.writes[area].get(version).map_or(0, |written| world.now - written);
    let what = if (about, asker) != (area, identity.into()) {
        "the answer to another search".to_owned()
    } else if version < promised {
        format!("version {version} after the write of version {promised}")
    } else if outdated_for > TTL_MS + CLOCKS_APART_MS {
        format!("an answer that has been wrong for {outdated_for} ms")
    } else {
        return;
    };
    world.violation = Some(format!("member {member} gives {what}, fetched by member {origin}"));
}

fn peek(message: &[u8]) -> Peek {
    frame::peek(message, usize::MAX).ok().flatten().expect("a message")
}
