//! Measures the negative cache's store, for `make bench ONLY=store`.

use std::hint::black_box;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use bindproxy::codec::{build, frame};
use bindproxy::config::Verdicts;
use bindproxy_core::store::{
    BindCache, Credential, Decision, Digest, HashKey, Keys, LdapVersion, NameKey, Outcome, Servers, Source,
    StorePolicy, Verdict, VerdictRules,
};
use bindproxy_core::time::Tick;

const ENTRIES: u32 = 1_000_000;
/// The cache's capacity. It is larger than [`ENTRIES`], because names are not spread evenly over the shards.
const ROOM: u32 = 1_100_000;
const START: Tick = Tick(3_600_000);

fn main() -> Result<()> {
    let keys = Keys::new(&HashKey::from_bytes([7; 32]), None, true);
    hashing(&keys);

    let policy = |keys: Keys| StorePolicy {
        ttl: Duration::from_secs(900),
        max_ttl: Duration::from_secs(86_400),
        first_ttl: Duration::from_secs(10),
        servers: Servers::One,
        max_clock_skew: Duration::ZERO,
        rules: VerdictRules::new(&Verdicts::default()),
        keys,
    };
    let verdict = refusal()?;

    let cache: BindCache<()> = BindCache::new(ROOM, policy(keys.clone()));
    let before = resident()?;
    let seconds = timed(|| (0..ENTRIES).for_each(|number| fail(&cache, &made_up(number), number, &verdict)));
    let grown = resident()? - before;
    let stats = cache.stats();
    println!("{} live entries of distinct names", stats.live);
    println!("  RSS growth            {:>8.1} MB, {} octets for each", mb(grown), grown / stats.live);
    println!("  decide and settle     {:>8.0} ns (a new failure, from lease to entry)", each(seconds));
    let found = timed(|| (0..ENTRIES).for_each(|number| look_up(&cache, scattered(number))));
    println!("  decide, hit           {:>8.0} ns (names in random order)", each(found));
    let hot = timed(|| (0..ENTRIES).for_each(|number| look_up(&cache, number % 1000)));
    println!("  decide, hit           {:>8.0} ns (a thousand names)", each(hot));
    let missed = timed(|| (0..ENTRIES).for_each(|number| settle_fault(&cache, &made_up(ENTRIES + number))));
    println!("  decide, miss          {:>8.0} ns (with the lease taken and given back)", each(missed));
    exchange(&cache, policy(keys.clone()))?;
    let mut longest = Duration::ZERO;
    for second in 0..8 {
        let at = START.after(Duration::from_secs(900 + second));
        longest = longest.max(timed(|| cache.sweep(at, bindproxy_core::store::SWEEP_SLOTS_PER_SHARD)));
    }
    println!(
        "  sweep                 {:>8.1} ms at most for a call, {} live left",
        longest.as_secs_f64() * 1e3,
        cache.stats().live
    );
    drop(cache);

    let cache: BindCache<()> = BindCache::new(ENTRIES, policy(keys.clone()));
    (0..ENTRIES).for_each(|number| fail(&cache, &made_up(number), number, &verdict));
    let hammering = keys.credential(LdapVersion::V3, b"uid=alice,ou=people,dc=example,dc=org", b"stale");
    fail(&cache, &hammering, 1, &verdict);
    let before = resident()?;
    let mut refused = 0_u32;
    let seconds = timed(|| {
        for number in 0..ENTRIES {
            fail(&cache, &made_up(2 * ENTRIES + number), number, &verdict);
            if number % 1000 == 0 {
                refused += u32::from(answered(&cache, &hammering));
            }
        }
    });
    println!("spray of {ENTRIES} random names from as many sources into a full store");
    println!("  decide and settle     {:>8.0} ns (with an eviction each)", each(seconds));
    println!(
        "  hammering entry       answered {refused} of {} times, and now: {}",
        ENTRIES / 1000,
        answered(&cache, &hammering)
    );
    println!("  RSS growth            {:>8.1} MB", mb(resident()?.saturating_sub(before)));
    let stats = cache.stats();
    println!("  entries               {} of {}, {} evicted", stats.live + stats.dormant, stats.capacity, stats.evicted);
    Ok(())
}

/// Measures the store operations that a cluster uses: export, merge and comparison.
fn exchange(cache: &BindCache<()>, policy: StorePolicy) -> Result<()> {
    let now = START.after(Duration::from_secs(1));
    let mut facts = Vec::new();
    let exported = timed(|| {
        let mut cursor = Some(0);
        while let Some(at) = cursor {
            let part = cache.export(at, 1000, now);
            facts.extend(part.facts);
            cursor = part.next;
        }
    });
    println!("{} facts", facts.len());
    println!("  export                {:>8.0} ns each", each(exported));
    let peer: BindCache<()> = BindCache::new(ROOM, policy);
    let before = resident()?;
    let taken = timed(|| facts.iter().for_each(|fact| drop(black_box(peer.merge(fact, now)))));
    let grown = resident()? - before;
    println!("  merge, new            {:>8.0} ns each", each(taken));
    println!("  RSS growth            {:>8.1} MB, {} octets for each", mb(grown), grown / peer.stats().live);
    let known = timed(|| facts.iter().for_each(|fact| drop(black_box(peer.merge(fact, now)))));
    println!("  merge, known          {:>8.0} ns each", each(known));
    let mut roots = [0, 0];
    let summed = timed(|| roots = [cache, &peer].map(|cache| cache.tree(now, now).root()));
    println!(
        "  tree                  {:>8.1} ms for each of two, roots equal: {}",
        ms(summed) / 2.0,
        roots[0] == roots[1]
    );
    let mut found = 0;
    let leaves = timed(|| found = peer.on_leaves(&[1, 2, 3, 4], now, now).len());
    println!("  on_leaves             {:>8.1} ms for {found} facts of four leaves", ms(leaves));
    Ok(())
}

fn ms(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1e3
}

fn hashing(keys: &Keys) {
    let rounds = 1_000_000_u32;
    let name = b"uid=alice.liddell,ou=people,dc=example,dc=org";
    let mut password = *b"correct horse 00";
    let seconds = timed(|| {
        for number in 0..rounds {
            password[14] = number as u8;
            black_box(keys.credential(LdapVersion::V3, black_box(name), black_box(&password)));
        }
    });
    println!("credential() of a DN    {:>8.0} ns", seconds.as_nanos() as f64 / f64::from(rounds));
    let rotating = Keys::new(&HashKey::from_bytes([8; 32]), Some(&HashKey::from_bytes([7; 32])), true);
    let seconds = timed(|| {
        for _ in 0..rounds {
            black_box(rotating.credential(LdapVersion::V3, black_box(name), black_box(&password)));
        }
    });
    println!("  with a previous key   {:>8.0} ns", seconds.as_nanos() as f64 / f64::from(rounds));
}

fn fail(cache: &BindCache<()>, credential: &Credential, host: u32, verdict: &Verdict) {
    let source = Source::from(IpAddr::V4(Ipv4Addr::from_bits(host)));
    if let Decision::Lead(lease) = cache.decide(credential, source, START, || ()) {
        let outcome = Outcome::Verdict { verdict: verdict.clone(), upstream: "dc1".into() };
        let _ = black_box(cache.settle(lease, outcome, START));
    }
}

fn settle_fault(cache: &BindCache<()>, credential: &Credential) {
    if let Decision::Lead(lease) = cache.decide(credential, Source::local(), START, || ()) {
        let _ = black_box(cache.settle(lease, Outcome::Fault, START));
    }
}

fn look_up(cache: &BindCache<()>, number: u32) {
    assert!(answered(cache, &made_up(number)), "{number} is stored");
}

fn answered(cache: &BindCache<()>, credential: &Credential) -> bool {
    match cache.decide(credential, Source::local(), START, || ()) {
        Decision::Answer(_) => true,
        Decision::Wait => false,
        Decision::Lead(lease) => {
            let _ = cache.settle(lease, Outcome::Fault, START);
            false
        }
    }
}

/// Makes a credential without hashing, so that only the store is measured.
fn made_up(number: u32) -> Credential {
    let mix = |seed: u64| {
        let mut bits = (u64::from(number) << 8 | seed).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        bits = (bits ^ bits >> 31).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        bits ^ bits >> 29
    };
    let wide = |seed| {
        let mut octets = [0; 16];
        octets[..8].copy_from_slice(&mix(seed).to_le_bytes());
        octets[8..].copy_from_slice(&mix(seed + 1).to_le_bytes());
        octets
    };
    Credential::of(NameKey(wide(1)), Digest(wide(3)))
}

/// Maps the numbers below [`ENTRIES`] to a scattered order, so that the CPU caches do not help.
fn scattered(number: u32) -> u32 {
    (u64::from(number) * 611_953 % u64::from(ENTRIES)) as u32
}

fn refusal() -> Result<Verdict> {
    let bytes = build::bind_response(1, 49, "");
    let Ok(Some(peek)) = frame::peek(&bytes, 1000) else { bail!("a BindResponse of our own can be read") };
    Ok(Verdict::from_response(&bytes, &peek)?)
}

fn resident() -> Result<usize> {
    let status = std::fs::read_to_string("/proc/self/status").context("reading the process's own status")?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).context("no VmRSS in the status")?;
    let kilobytes: usize = line.trim().trim_end_matches(" kB").parse().context("VmRSS is a number of kB")?;
    Ok(kilobytes * 1024)
}

fn mb(octets: usize) -> f64 {
    octets as f64 / 1e6
}

fn each(total: Duration) -> f64 {
    total.as_nanos() as f64 / f64::from(ENTRIES)
}

/// Returns the CPU time of this thread, which other programs on the machine do not distort.
fn timed(work: impl FnOnce()) -> Duration {
    let began = on_core();
    work();
    on_core().saturating_sub(began)
}

fn on_core() -> Duration {
    let text = std::fs::read_to_string("/proc/self/schedstat").unwrap_or_default();
    let nanoseconds = text.split_whitespace().next().and_then(|field| field.parse().ok());
    Duration::from_nanos(nanoseconds.unwrap_or(0))
}
