use std::sync::LazyLock;

use bindproxy_config::Seconds;
use rand::{RngExt as _, SeedableRng as _};

use super::*;

const RULES: Spraying = Spraying { mode: SprayingMode::Refuse, names: 10, window_seconds: Seconds(600) };
const INTERVAL: Option<Duration> = Some(Duration::from_secs(300));
const WINTER: PasswordHash = PasswordHash(7);

fn bind(number: u32) -> ObservedBind<'static> {
    static LISTENER: LazyLock<Arc<str>> = LazyLock::new(|| "ldap".into());
    let key = NameKey(*blake3::hash(&number.to_le_bytes()).as_bytes().first_chunk().unwrap());
    ObservedBind { name: b"uid=somebody", key, account: None, source: Source::local(), listener: &LISTENER }
}

fn spray(sprays: &mut Sprays, hash: PasswordHash, names: std::ops::Range<u32>, second: u32) {
    for name in names {
        sprays.failed(hash, &bind(name), tick(second));
    }
}

fn is_sprayed(sprays: &Sprays, second: u32) -> bool {
    let any = sprays.sprayed(tick(second)).next().is_some();
    assert_eq!(any, tick(second) < sprays.quiet_from());
    any
}

#[test]
fn only_failures_of_distinct_accounts_within_the_window_count_as_spraying() {
    let mut sprays = Sprays::new(RULES, None);
    spray(&mut sprays, WINTER, 0..5, 0);
    (0..3).for_each(|_| spray(&mut sprays, WINTER, 5..9, 599));
    assert!(!is_sprayed(&sprays, 599), "nine names");
    spray(&mut sprays, WINTER, 9..13, 600);
    assert!(!is_sprayed(&sprays, 600), "the first five are too old");
    for spelling in 100..200 {
        sprays.failed(WINTER, &ObservedBind { account: Some(AccountId([1; 16])), ..bind(spelling) }, tick(600));
    }
    assert!(!is_sprayed(&sprays, 600), "a hundred names of one account");
    spray(&mut sprays, WINTER, 13..14, 601);
    let [found] = sprays.sprayed(tick(601)).collect::<Vec<_>>()[..] else { panic!("one password") };
    assert_eq!((found.number, found.names, found.first, found.last), (1, 10, tick(599), tick(601)));
}

#[test]
fn failures_and_rejections_extend_a_passwords_sprayed_status_but_successes_do_not() {
    let mut sprays = Sprays::new(RULES, None);
    spray(&mut sprays, WINTER, 0..10, 0);
    spray(&mut sprays, WINTER, 10..11, 599);
    assert!(sprays.refuse(WINTER, &bind(11), tick(1198)));
    assert!(sprays.accepted(WINTER, &bind(12), tick(1797)) && is_sprayed(&sprays, 1797));
    assert_eq!(sprays.refused_ago(bind(11).key.short(), tick(1797)), Some(Duration::from_secs(599)));
    assert!(!sprays.accepted(WINTER, &bind(12), tick(1798)) && !sprays.refuse(WINTER, &bind(11), tick(1798)));
    assert_eq!(sprays.refused_ago(bind(11).key.short(), tick(1798)), None);
    spray(&mut sprays, WINTER, 0..9, 1798);
    assert!(!is_sprayed(&sprays, 1798), "the count begins anew");
}

#[test]
fn the_estimated_number_of_names_is_close_to_the_real_one() {
    let mut sprays = Sprays::new(RULES, None);
    for names in [30, 300, 3_000] {
        spray(&mut sprays, WINTER, 0..names, 0);
        let estimate = sprays.sprayed(tick(0)).map(|spray| spray.names).sum::<u32>();
        assert!(estimate.abs_diff(names) <= names / 15, "{estimate} for {names}");
    }
}

#[test]
fn a_login_with_a_sprayed_password_is_reported_once_per_interval_even_if_the_table_is_full() {
    let mut sprays = Sprays::new(RULES, INTERVAL);
    spray(&mut sprays, WINTER, 0..20, 0);
    for second in 0..=300 {
        sprays.accepted(WINTER, &bind(99), tick(second));
    }
    let events = sprays.take_events().0;
    assert!(matches!(
        events[..],
        [SprayEvent::Sprayed(..), SprayEvent::Hit(Hit { count: 1, .. }), SprayEvent::Hit(Hit { count: 301, .. })]
    ));
    for name in 0..MAX_EVENTS as u32 + 5 {
        sprays.accepted(WINTER, &bind(100 + name), ProcessTick(301_000 + u64::from(name)));
    }
    let (events, lost) = sprays.take_events();
    assert_eq!((sprays.hits().count(), events.len(), lost), (MAX_HITS, MAX_EVENTS, 5));
}

/// Returns the bytes that the tables have allocated, with 16 more for each allocation.
fn allocated(sprays: &Sprays) -> usize {
    fn table<K, V>(table: &HashMap<K, V>) -> usize {
        (table.len() * 8 / 7).next_power_of_two() * 2 * (size_of::<(K, V)>() + 1)
    }
    let accounts = sprays.counted.iter().flatten().map(|counted| counted.accounts.capacity() * 8 + 16);
    let sets = sprays.counted.iter().map(|set| set.capacity() * size_of::<CountedPassword>() + 16);
    let refused = sprays.refused.iter().map(|names| names.capacity() * 8 / 7 * 9);
    accounts.chain(sets).chain(refused).sum::<usize>()
        + (table(&sprays.sprayed) + sprays.sprayed.len() * (256 + 16))
        + (table(&sprays.hits) + sprays.hits.values().map(|hit| hit.name.len() + 32).sum::<usize>())
}

mod slow {
    use super::*;

    #[test]
    #[ignore = "make test-slow"]
    fn a_million_random_passwords_evict_no_sprayed_password_and_the_tables_stay_small() {
        let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(1);
        let (mut sprays, summer) = (Sprays::new(RULES, None), PasswordHash(8));
        let binds: Vec<_> = (0..3 * REFUSED_NAMES_PER_GENERATION as u32).map(bind).collect();
        spray(&mut sprays, WINTER, 0..10, 0);
        spray(&mut sprays, summer, 0..2, 0);
        let flood = binds.iter().cycle().take(1_000_000);
        let evicted =
            flood.filter(|bind| sprays.failed(PasswordHash(random.random()), bind, tick(1)) == Insertion::Evicted);
        assert_eq!(evicted.count(), 1_000_001 - SETS * PASSWORDS_PER_SET);
        spray(&mut sprays, summer, 2..10, 2);
        assert!(sprays.refuse(WINTER, &bind(10), tick(2)) && sprays.refuse(summer, &bind(10), tick(2)));

        for bind in &binds {
            sprays.refuse(WINTER, bind, tick(4));
        }
        for bind in &binds[..2 * MAX_HITS] {
            sprays.accepted(WINTER, &ObservedBind { name: &[b'x'; 5_000], ..*bind }, tick(4));
        }
        for (passwords, names) in [(2 * MAX_SPRAYED, 10), (2 * SETS * PASSWORDS_PER_SET, 9)] {
            for hash in random.clone().random_iter().take(passwords).map(|hash: u64| hash ^ names as u64) {
                binds[..names].iter().for_each(|bind| _ = sprays.failed(PasswordHash(hash), bind, tick(3)));
            }
        }
        assert_eq!(sprays.sprayed(tick(4)).count(), MAX_SPRAYED);
        assert!(sprays.refuse(WINTER, &bind(10), tick(4)), "the one that was seen longest ago goes");
        assert!(allocated(&sprays) < 4 << 20, "{} octets", allocated(&sprays));
    }
}
