//! Encodes an event of an account's history, such as a failed bind. Fields that its kind does not have are 0. Each is
//! listed with its offset and its size:
//!
//! ```text
//! 0 record key 16 | 16 key is a name 1 | 17 kind 1 | 18 time 8 | 26 name 16, or password 8 and password version 8 |
//! 42 source 4 | 46 is stale 1 | 47 validity 1 | 48 until 8 | 56 level or tries 1 | 57 spent 4 | 61 shown by 4
//! ```
//!
//! The guess limit events each use the bytes from offset 26 on differently:
//!
//! ```text
//! count:           26 last password 8 | 34 newest shown 8 | 42 member 4 | 48 since 8 | 57 guesses 4
//! prevented lock:  26 began 8 | 34 password version 8 | 46 stops sources 1 | 47 has stopped all 1 | 48 until 8 | 57 changed 8
//! guessing source: 26 IPv6 address 16 | 46 is a Unix socket 1 | 47 was stopped 1 | 56 guesses 1
//! ```
//!
//! A named application that is the source of guesses has `ff00:0:HASH::` as its address. Its client's address is in the
//! following bytes, and may be `::` in stored data:
//!
//! ```text
//! 42 is a Unix socket 1 | 48 first half of the IPv6 address 8 | 57 second half 8
//! ```

use std::net::{IpAddr, Ipv6Addr};

use super::reader::part;
use crate::account::{AccountId, DirectoryTime, PasswordVersion};
use crate::store::record::{
    AccountEvent, AccountFact, EventKind, FailedAttempt, GuessCount, GuessingSource, PresentedPassword, PreventedLock,
    RecordKey, ServerTag, SourceTag, Validity,
};
use crate::store::{ApplicationId, NameKey, Origin, PasswordTag, Source};
use crate::time::Tick;

pub(super) const RECORD_BYTES: usize = 65;

const VALIDITIES: [Validity; 4] = [Validity::ThisNameOnly, Validity::ForTtl, Validity::Settling, Validity::UntilChange];

pub(super) fn put(out: &mut Vec<u8>, &AccountFact { record_key, event: AccountEvent { at, kind } }: &AccountFact) {
    let mut record = [0; RECORD_BYTES];
    let mut set = |start: usize, bytes: &[u8]| record[start..start + bytes.len()].copy_from_slice(bytes);
    let bits = |version: Option<PasswordVersion>| version.map_or(0, PasswordVersion::bits).to_le_bytes();
    let time_bits = |time: Option<DirectoryTime>| time.map_or(0, |time| time.0).to_le_bytes();
    let code = match kind {
        EventKind::LoggedInAs(_) => 1,
        EventKind::Named(_) => 2,
        EventKind::Succeeded { .. } => 3,
        EventKind::Failed(_) => 4,
        EventKind::Throttled { .. } => 5,
        EventKind::HoldBegan { .. } => 6,
        EventKind::ChangedUnseen(_) => 7,
        EventKind::FailuresForgotten => 8,
        EventKind::Changed(_) => 9,
        EventKind::Guesses(_) => 10,
        EventKind::PreventedLock(_) => 11,
        EventKind::GuessingSource(_) => 12,
        EventKind::CounterReset => 13,
        EventKind::RefusedAtLock => 14,
    };
    set(0, &record_key.octets());
    set(16, &[u8::from(matches!(record_key, RecordKey::Name(_))), code]);
    set(18, &at.0.to_le_bytes());
    match kind {
        EventKind::LoggedInAs(name) | EventKind::Named(name) => set(26, &name.0),
        EventKind::Succeeded { password, version } => {
            set(26, &password.0.to_le_bytes());
            set(34, &bits(version));
        }
        EventKind::Failed(FailedAttempt { presented, .. }) | EventKind::Throttled { presented, .. } => {
            let PresentedPassword { password, source, version, is_stale } = presented;
            set(26, &password.0.to_le_bytes());
            set(34, &bits(version));
            set(42, &source.0.to_le_bytes());
            set(46, &[u8::from(is_stale)]);
        }
        EventKind::HoldBegan { spent } => set(57, &spent.to_le_bytes()),
        EventKind::ChangedUnseen(version) | EventKind::Changed(version) => set(34, &bits(Some(version))),
        EventKind::FailuresForgotten | EventKind::CounterReset | EventKind::RefusedAtLock => {}
        EventKind::Guesses(GuessCount { member, since, guesses, last_password, newest_shown }) => {
            set(26, &last_password.0.to_le_bytes());
            set(34, &time_bits(newest_shown));
            set(42, &member.bits().to_le_bytes());
            set(48, &since.0.to_le_bytes());
            set(57, &guesses.to_le_bytes());
        }
        EventKind::PreventedLock(PreventedLock { began, until, version, changed, blocks_sources, has_blocked_all }) => {
            set(26, &began.0.to_le_bytes());
            set(34, &bits(version));
            set(46, &[u8::from(blocks_sources), u8::from(has_blocked_all)]);
            set(48, &until.0.to_le_bytes());
            set(57, &time_bits(changed));
        }
        EventKind::GuessingSource(GuessingSource { source, guesses, was_blocked }) => {
            match source.counted_address() {
                Some(address) => set(26, &octets(address)),
                None => set(46, &[1]),
            }
            if source.application().is_some() {
                match source.address().map(octets) {
                    Some(client) => {
                        set(48, &client[..8]);
                        set(57, &client[8..]);
                    }
                    None => set(42, &[1]),
                }
            }
            set(47, &[u8::from(was_blocked)]);
            set(56, &[guesses]);
        }
    }
    if let EventKind::Throttled { presented: _, tries } = kind {
        set(56, &[tries]);
    }
    if let EventKind::Failed(FailedAttempt { presented: _, validity, until, level, spent, shown_by }) = kind {
        set(47, &[VALIDITIES.iter().take_while(|known| **known != validity).count() as u8]);
        set(48, &until.0.to_le_bytes());
        set(56, &[level]);
        set(57, &spent.to_le_bytes());
        set(61, &shown_by.map_or(0, |server| server.0).to_le_bytes());
    }
    out.extend_from_slice(&record);
}

/// Returns `None` for an event that only later versions know. `tick` converts a received timestamp and limits it to the
/// valid range.
pub(super) fn read(record: &[u8; RECORD_BYTES], tick: fn(u64) -> Tick) -> Option<AccountFact> {
    let long = |start| u64::from_le_bytes(part(record, start));
    let short = |start| u32::from_le_bytes(part(record, start));
    let time = |start| Some(DirectoryTime(i64::from_le_bytes(part(record, start)))).filter(|time| time.0 != 0);
    let record_key = match record[16] {
        0 => RecordKey::Account(AccountId(part(record, 0))),
        1 => RecordKey::Name(NameKey(part(record, 0))),
        _ => return None,
    };
    let (password, version, spent) = (PasswordTag(long(26)), PasswordVersion::from_bits(long(34)), short(57));
    let presented = PresentedPassword { password, source: SourceTag(short(42)), version, is_stale: record[46] != 0 };
    let kind = match record[17] {
        1 => EventKind::LoggedInAs(NameKey(part(record, 26))),
        2 => EventKind::Named(NameKey(part(record, 26))),
        3 => EventKind::Succeeded { password, version },
        4 => EventKind::Failed(FailedAttempt {
            presented,
            validity: VALIDITIES.get(usize::from(record[47])).copied().unwrap_or(Validity::ThisNameOnly),
            until: tick(long(48)),
            level: record[56],
            spent,
            shown_by: Some(ServerTag(short(61))).filter(|server| server.0 != 0),
        }),
        5 => EventKind::Throttled { presented, tries: record[56] },
        6 => EventKind::HoldBegan { spent },
        7 => EventKind::ChangedUnseen(version?),
        8 => EventKind::FailuresForgotten,
        9 => EventKind::Changed(version?),
        10 => EventKind::Guesses(GuessCount {
            member: Origin::new(short(42).into()),
            since: tick(long(48)),
            guesses: short(57),
            last_password: password,
            newest_shown: time(34),
        }),
        11 => EventKind::PreventedLock(PreventedLock {
            began: tick(long(26)),
            until: tick(long(48)),
            version,
            changed: time(57),
            blocks_sources: record[46] != 0,
            has_blocked_all: record[47] != 0,
        }),
        12 => {
            let source = read_source(record);
            EventKind::GuessingSource(GuessingSource { source, guesses: record[56], was_blocked: record[47] != 0 })
        }
        13 => EventKind::CounterReset,
        14 => EventKind::RefusedAtLock,
        _ => return None,
    };
    Some(AccountFact { record_key, event: AccountEvent { at: tick(long(18)), kind } })
}

fn octets(address: IpAddr) -> [u8; 16] {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().octets(),
        IpAddr::V6(address) => address.octets(),
    }
}

fn read_source(record: &[u8; RECORD_BYTES]) -> Source {
    if record[46] != 0 {
        return Source::local();
    }
    let counted = Ipv6Addr::from_octets(part(record, 26));
    let Some(application) = ApplicationId::from_address(counted) else { return Source::from(IpAddr::V6(counted)) };
    let half = |start| u128::from(u64::from_be_bytes(part(record, start)));
    let address = IpAddr::V6(Ipv6Addr::from_bits(half(48) << 64 | half(57)));
    let client = if record[42] == 0 { Source::from(address) } else { Source::local() };
    client.with_application(Some(application))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_guessing_event_without_the_client_address_replaces_only_an_event_with_a_lower_guess_count() {
        let event = |address: &str, guesses| {
            let client = Source::from(address.parse::<IpAddr>().unwrap());
            let source = client.with_application(Some(ApplicationId::of("Webmail")));
            let kind = EventKind::GuessingSource(GuessingSource { source, guesses, was_blocked: false });
            AccountEvent { at: Tick(10), kind }
        };
        let original = event("10.0.0.1", 2);
        let mut bytes = Vec::new();
        put(&mut bytes, &AccountFact { record_key: RecordKey::Account(AccountId([9; 16])), event: original });
        bytes[48..56].fill(0);
        bytes[57..].fill(0);
        let copy = read(&bytes.try_into().unwrap(), Tick).unwrap().event;
        assert_eq!(copy, event("::", 2));
        assert!(event("2001:db8::1", 1) < copy && copy < original);
    }

    #[test]
    fn guess_limit_events_round_trip() {
        let count = GuessCount {
            member: Origin::new(0xF_0001),
            since: Tick(2),
            guesses: 1_003,
            last_password: PasswordTag(u64::MAX - 4),
            newest_shown: Some(DirectoryTime::from_unix_seconds(1_800_000_005)),
        };
        let lock = PreventedLock {
            began: Tick(6),
            until: Tick(7),
            version: PasswordVersion::from_bits(u64::MAX - 8),
            changed: count.newest_shown,
            blocks_sources: true,
            has_blocked_all: false,
        };
        let unread =
            PreventedLock { version: None, changed: None, blocks_sources: false, has_blocked_all: true, ..lock };
        let mut kinds = vec![
            EventKind::Guesses(count),
            EventKind::Guesses(GuessCount { newest_shown: None, ..count }),
            EventKind::PreventedLock(lock),
            EventKind::PreventedLock(unread),
            EventKind::CounterReset,
            EventKind::RefusedAtLock,
        ];
        let addresses = ["192.0.2.1", "2001:db8::1", "::"].map(|text| Source::from(text.parse::<IpAddr>().unwrap()));
        for (source, was_blocked) in addresses.into_iter().chain([Source::local()]).zip([true, false, true, false]) {
            for source in [source, source.with_application(Some(ApplicationId::of("Webmail")))] {
                kinds.push(EventKind::GuessingSource(GuessingSource { source, guesses: 3, was_blocked }));
            }
        }
        for kind in kinds {
            let record_key = RecordKey::Account(AccountId([9; 16]));
            let fact = AccountFact { record_key, event: AccountEvent { at: Tick(10), kind } };
            let mut bytes = Vec::new();
            put(&mut bytes, &fact);
            assert_eq!(read(&bytes.try_into().unwrap(), Tick), Some(fact));
        }
    }
}
