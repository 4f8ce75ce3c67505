use std::collections::HashMap;
use std::net::Ipv4Addr;

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;
use crate::stats::PasswordCounter;
use crate::store::Digest;

const DAY: u64 = 86_400_000;
const HERE: Failed = Failed::Here(PasswordCounter::NONE);

fn key(number: u32) -> NameKey {
    let mut bytes = *blake3::hash(&number.to_le_bytes()).as_bytes();
    bytes.reverse();
    NameKey(bytes[..16].try_into().unwrap())
}

fn source(host: u32) -> Source {
    Source::from(std::net::IpAddr::V4(Ipv4Addr::from_bits(0x0A00_0000 + host)))
}

fn ranked<'a>(tables: impl IntoIterator<Item = &'a Offenders>, limit: usize) -> Ranking {
    let lists = tables.into_iter().map(|table| table.list(|_| true, Tick(0)));
    lists.fold(Ranking::default(), Ranking::and).top(limit, Tick(0))
}

fn top(sketch: &Offenders, limit: usize) -> Vec<Offender> {
    ranked([sketch], limit).pairs
}

fn record(sketch: &mut Offenders, name: u32, host: u32, now: u64) {
    send(sketch, key(name), format!("cn={name}").as_bytes(), source(host), HERE, now);
}

fn send(sketch: &mut Offenders, key: NameKey, name: &[u8], source: Source, failed: Failed, now: u64) {
    sketch.record(&Device { key, name, source, listener: &"ldap".into() }, failed, || true, Tick(now));
}

#[test]
fn name_and_source_pairs_are_counted_separately_and_ranked() {
    let mut sketch = Offenders::new(10);
    for now in 0..5 {
        record(&mut sketch, 1, 1, now);
    }
    record(&mut sketch, 1, 2, 7);
    record(&mut sketch, 2, 1, 8);
    record(&mut sketch, 2, 1, 9);
    let top = top(&sketch, 2);
    assert_eq!(top.len(), 2);
    assert_eq!((top[0].key, top[0].source, top[0].failures, top[0].overcount), (key(1), source(1), 5, 0));
    assert_eq!((top[0].first_seen, top[0].last_seen, &*top[0].name), (Tick(0), Tick(4), &b"cn=1"[..]));
    assert_eq!((top[1].key, top[1].failures), (key(2), 2));
}

#[test]
fn only_distinct_passwords_add_to_the_password_count() {
    let mut sketch = Offenders::new(10);
    let password = |number: u32| PasswordCounter::one(&Digest(key(number).0));
    for number in 0..600_u32 {
        let failed =
            if number < 30 { Failed::Forwarded(password(number)) } else { Failed::Here(password(number % 30)) };
        send(&mut sketch, key(1), b"cn=1", source(1), failed, 0);
    }
    let Offender { failures, tally: Tally { forwarded, passwords, .. }, .. } = top(&sketch, 1)[0].clone();
    assert_eq!((failures, forwarded), (600, 30));
    assert!((20..40).contains(&passwords.number(failures)), "{}", passwords.number(failures));
}

#[test]
fn a_flood_of_other_names_does_not_hide_a_repeating_device() {
    let mut sketch = Offenders::new(100);
    for now in 0..20_000 {
        record(&mut sketch, 1_000_000 + now as u32, 1, now);
        if now % 10 == 0 {
            record(&mut sketch, 7, 9, now);
        }
    }
    assert_eq!(sketch.pairs.len(), 100);
    assert_eq!(sketch.index.len(), 100);
    let top = top(&sketch, 1);
    assert_eq!((top[0].key, top[0].source), (key(7), source(9)));
    assert!(top[0].failures >= 2000 && top[0].failures - top[0].overcount <= 2000, "{top:?}");
}

#[test]
fn a_full_device_table_reports_the_time_of_the_latest_bind_that_it_evicted() {
    let mut sketch = Offenders::new(2);
    record(&mut sketch, 1, 1, 5);
    record(&mut sketch, 2, 1, 6);
    assert_eq!(sketch.forgotten_until, None);
    record(&mut sketch, 3, 1, 9);
    assert_eq!(sketch.forgotten_until, Some(Tick(5)));
}

#[test]
fn a_full_table_drops_inactive_devices_first_and_its_counts_are_exact_again_a_day_after_a_flood() {
    let mut table = Offenders::new(4);
    (0..400).for_each(|name| record(&mut table, name, 1, name.into()));
    for now in 40 * DAY..40 * DAY + 8 {
        (1_000..1_003).for_each(|name| record(&mut table, name, 1, now));
    }
    let now = Tick(40 * DAY + 8);
    let Ranking { pairs, unlisted, .. } = table.list(|_| true, now).top(4, now);
    let counts: Vec<_> = pairs.iter().map(|pair| (pair.failures, pair.overcount)).collect();
    assert_eq!((&counts[..], pairs[3].key, unlisted), (&[(8, 0), (8, 0), (8, 0), (100, 99)][..], key(399), 0));
}

#[test]
fn a_devices_failure_count_restarts_only_if_it_sends_a_different_password_after_an_inactive_day() {
    let mut table = Offenders::new(4);
    let counts = [(1, 0), (1, 7 * DAY), (2, 8 * DAY), (3, 10 * DAY)].map(|(password, now)| {
        send(&mut table, key(1), b"cn=1", source(1), Failed::Here(PasswordCounter::one(&Digest([password; 16]))), now);
        let pair = top(&table, 1).remove(0);
        (pair.failures, pair.forgotten_until)
    });
    assert_eq!(counts, [(1, None), (2, None), (3, None), (1, Some(Tick(8 * DAY)))]);
}

#[test]
fn a_device_causes_two_audit_events_in_an_interval_regardless_of_its_attempts() {
    let (mut table, mut counts) = (Offenders::new(10), Vec::new());
    for second in 0..=60 {
        for bind in 0..16 {
            let failed = if second + bind == 0 { Failed::Forwarded(PasswordCounter::NONE) } else { HERE };
            send(&mut table, key(1), b"uid=alice", Source::local(), failed, second * 1000 + bind);
        }
        let due = table.take_unreported(Duration::from_secs(60), 10, Tick(second * 1000 + 999));
        counts.extend(due.iter().map(|due| (due.count, due.forwarded, due.first.0, due.last.0)));
    }
    assert_eq!(counts, [(16, 1, 0, 15), (960, 0, 15, 60_015)]);
    assert_eq!(table.take_unreported(Duration::ZERO, 10, Tick(61_000)), [], "everything is reported");
}

#[test]
fn devices_beyond_the_limit_of_one_audit_batch_come_first_in_the_next() {
    let mut table = Offenders::new(10);
    let readings = [0, 1].map(|now| {
        (0..3).for_each(|host| record(&mut table, 1, host, now));
        let due = table.take_unreported(Duration::ZERO, 2, Tick(now));
        due.iter().map(|due| (due.source, due.count)).collect::<Vec<_>>()
    });
    assert_eq!(readings, [[(source(0), 1), (source(1), 1)], [(source(2), 2), (source(0), 1)]]);
}

#[test]
fn a_ranking_states_the_highest_possible_failure_count_of_the_devices_that_it_omits() {
    let mut sketch = Offenders::new(10);
    for (name, times) in [(1, 7), (2, 5), (3, 3)] {
        (0..times).for_each(|now| record(&mut sketch, name, 1, now));
    }
    let ranking = |limit| {
        let Ranking { pairs, unlisted, truncated, .. } = ranked([&sketch], limit);
        (pairs.len(), unlisted, truncated)
    };
    assert_eq!([1, 2, 3, 4].map(ranking), [(1, 5, true), (2, 3, true), (3, 0, false), (3, 0, false)]);
}

proptest! {
    /// Tests the limits that [`Offenders`] guarantees, with few pairs of name and source that repeat and many that do
    /// not.
    #[test]
    fn counts_are_accurate_to_within_the_stated_error(
        streams in vec((1_usize..12, vec((0_u32..24, 0_u32..3), 0..400)), 1..5),
        limit in 0_usize..40,
    ) {
        let mut sketches = Vec::new();
        let mut truth: HashMap<(NameKey, Source), u64> = HashMap::new();
        let mut error = 0;
        for (capacity, stream) in &streams {
            let mut sketch = Offenders::new(*capacity);
            for (now, (name, host)) in (0..).zip(stream) {
                // The name's number is squared, so that low numbers are frequent. The offset keeps two tables from
                // sharing a name.
                let name = name * name / 24 + 100 * sketches.len() as u32;
                record(&mut sketch, name, *host, now);
                *truth.entry((key(name), source(*host))).or_default() += 1;
            }
            prop_assert_eq!(sketch.counts.iter().sum::<u64>(), stream.len() as u64);
            prop_assert_eq!(sketch.index.len(), sketch.pairs.len());
            error += stream.len() as u64 / *capacity as u64;
            sketches.push(sketch);
        }
        let all = ranked(&sketches, usize::MAX);
        prop_assert!(all.unlisted <= error && !all.truncated);
        let cut = ranked(&sketches, limit);
        for (pair, &times) in &truth {
            for ranking in [&all, &cut] {
                match ranking.pairs.iter().find(|seen| (seen.key, seen.source) == *pair) {
                    Some(seen) => {
                        prop_assert!(seen.failures - seen.overcount <= times && times <= seen.failures);
                        prop_assert!(seen.overcount <= error);
                    }
                    None => prop_assert!(times <= ranking.unlisted),
                }
            }
        }
    }
}

#[test]
fn long_names_are_truncated() {
    let mut sketch = Offenders::new(1);
    send(&mut sketch, key(1), &[b'x'; 5000], Source::local(), HERE, 0);
    assert_eq!(top(&sketch, 1)[0].name.len(), 512);
    record(&mut sketch, 2, 2, 1);
    assert_eq!(top(&sketch, 5).len(), 1);
}

fn hand_over(leaver: &Offenders, heir: &mut Offenders, now: u64) {
    top(leaver, usize::MAX).into_iter().for_each(|pair| heir.inherit(pair, Tick(now)));
}

#[test]
fn binds_taken_over_from_another_member_are_added_and_get_no_second_audit_event() {
    let mut leaver = Offenders::new(10);
    let mut heir = Offenders::new(10);
    (1..=5).for_each(|now| record(&mut leaver, 1, 1, now));
    record(&mut leaver, 2, 1, 6);
    (3..=4).for_each(|now| record(&mut heir, 1, 1, now));
    hand_over(&leaver, &mut heir, 7);
    let counts: Vec<_> = top(&heir, 9).iter().map(|it| (it.failures, it.first_seen.0, it.last_seen.0)).collect();
    assert_eq!(counts, [(7, 1, 5), (1, 6, 6)]);

    let due = |table: &mut Offenders| -> Vec<u64> {
        table.take_unreported(Duration::from_secs(300), 9, Tick(DAY)).iter().map(|due| due.count).collect()
    };
    assert_eq!(due(&mut heir), [2]);
    record(&mut heir, 2, 1, 8);
    assert_eq!(due(&mut heir), [1]);
}

#[test]
fn merging_two_members_statistics_does_not_add_a_devices_long_past_failures_to_a_recent_typo() {
    let table = |password, tries, at| {
        let mut table = Offenders::new(10);
        let failed = Failed::Here(PasswordCounter::one(&Digest([password; 16])));
        (0..tries).for_each(|_| send(&mut table, key(1), b"alice", source(1), failed, at));
        table
    };
    for (leaver, mut heir) in [(table(1, 90, 5), table(2, 1, 9 * DAY)), (table(2, 1, 9 * DAY), table(1, 90, 5))] {
        hand_over(&leaver, &mut heir, 9 * DAY);
        let pair = top(&heir, 1).remove(0);
        assert_eq!((pair.failures, pair.forgotten_until), (1, Some(Tick(5))));
    }
}

#[test]
fn an_inactive_device_taken_over_from_another_member_evicts_no_active_one_and_eventually_expires() {
    let mut leaver = Offenders::new(10);
    (1..=2).for_each(|name| record(&mut leaver, name, 1, 5));
    let mut heir = Offenders::new(2);
    record(&mut heir, 3, 1, 9 * DAY);
    hand_over(&leaver, &mut heir, 9 * DAY);
    assert_eq!(ranked([&heir], 9).forgotten_until, Some(Tick(5)));

    heir.expire(Tick(31 * DAY));
    assert_eq!(top(&heir, 9).len(), 2);
    heir.expire(Tick(32 * DAY));
    record(&mut heir, 3, 1, 32 * DAY);
    assert_eq!(top(&heir, 9).iter().map(|pair| (pair.key, pair.failures)).collect::<Vec<_>>(), [(key(3), 2)]);
}

#[test]
fn a_name_without_a_known_account_is_hidden_until_it_has_recurred_for_ten_minutes() {
    let listener = "ldap".into();
    let device = Device { key: key(1), name: b"s3cret", source: source(1), listener: &listener };
    let shown = |minutes: &[u64]| {
        let mut sketch = Offenders::new(10);
        minutes.iter().for_each(|minute| sketch.record(&device, HERE, || false, Tick(minute * 60_000)));
        let pair = top(&sketch, 1).remove(0);
        assert_eq!(pair.clone().for_handover().name.is_empty(), pair.shown_name().is_none());
        pair.shown_name().is_some()
    };
    assert_eq!([&[0, 1, 2, 9][..], &[0, 600], &[0, 5, 10]].map(shown), [false, false, true]);
}
