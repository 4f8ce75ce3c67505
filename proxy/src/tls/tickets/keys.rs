//! Encrypts session tickets with keys that every member derives for itself, and that change with time.
//!
//! ```text
//! period | salt | encrypted session | tag
//! ```

use std::time::Duration;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use zeroize::Zeroizing;

/// Includes the version, because the contents of a ticket are specific to one version of rustls.
const CONTEXT: &str = concat!("bindproxy 2026 TLS session tickets: ", env!("CARGO_PKG_VERSION"));

const PERIOD_SECONDS: u32 = 6 * 3_600;
/// The lifetime of a session ticket. Ticket keys change after each period, and a ticket can be decrypted in the period
/// in which it was issued and in the next.
pub(super) const LIFETIME_SECONDS: u32 = 2 * PERIOD_SECONDS;
/// How far the clock of the member that sealed a ticket may be ahead.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(300);
const SALT_BYTES: usize = 24;

type Secret = Zeroizing<[u8; 32]>;

pub(in crate::tls) struct TicketKeys {
    current: Secret,
    previous: Option<Secret>,
}

impl TicketKeys {
    /// Derives the session ticket keys from the negative cache's hashing keys. A ticket can be decrypted only by keys
    /// that were derived with the same `scope`.
    pub(in crate::tls) fn derive(current: &[u8; 32], previous: Option<&[u8; 32]>, scope: &[&[u8]]) -> Self {
        let derive = |key: &[u8; 32]| {
            let mut hasher = Zeroizing::new(blake3::Hasher::new_derive_key(CONTEXT));
            hasher.update(key);
            for part in scope {
                hasher.update(&(part.len() as u64).to_be_bytes()).update(part);
            }
            Zeroizing::new(hasher.finalize().into())
        };
        Self { current: derive(current), previous: previous.map(derive) }
    }

    /// `now` is the time since 1970, and `salt` is random.
    pub(super) fn seal(&self, plain: &[u8], now: Duration, salt: [u8; SALT_BYTES]) -> Option<Vec<u8>> {
        let mut ticket = [&period(now).to_be_bytes()[..], &salt].concat();
        let (key, nonce) = key_of(&self.current, &ticket)?;
        let mut sealed = plain.to_vec();
        key.seal_in_place_append_tag(nonce, Aad::empty(), &mut sealed).ok()?;
        ticket.extend(sealed);
        Some(ticket)
    }

    pub(super) fn open(&self, ticket: &[u8], now: Duration) -> Option<Vec<u8>> {
        let (header, sealed) = ticket.split_at_checked(size_of::<u64>() + SALT_BYTES)?;
        let sealed_in = u64::from_be_bytes(*header.first_chunk()?);
        if !(period(now).saturating_sub(1)..=period(now + MAX_CLOCK_SKEW)).contains(&sealed_in) {
            return None;
        }
        std::iter::once(&self.current).chain(&self.previous).find_map(|secret| {
            let (key, nonce) = key_of(secret, header)?;
            let mut plain = sealed.to_vec();
            let length = key.open_in_place(nonce, Aad::empty(), &mut plain).ok()?.len();
            plain.truncate(length);
            Some(plain)
        })
    }
}

/// The keys of one process. Each is erased when the last of its tickets has expired, and cannot be derived again.
#[derive(Default)]
pub(super) struct RandomKeys(Option<(u64, TicketKeys)>);

impl RandomKeys {
    pub(super) fn at(&mut self, now: Duration, random: impl FnOnce() -> [u8; 32]) -> &TicketKeys {
        let now = period(now);
        let ended = self.0.take_if(|(period, _)| *period != now);
        let previous = ended.filter(|(period, _)| period + 1 == now).map(|(_, keys)| keys.current);
        &self.0.get_or_insert_with(|| (now, TicketKeys { current: Zeroizing::new(random()), previous })).1
    }
}

fn period(now: Duration) -> u64 {
    now.as_secs() / u64::from(PERIOD_SECONDS)
}

/// The salt gives each ticket a key of its own, so the nonce can be constant.
fn key_of(secret: &Secret, header: &[u8]) -> Option<(LessSafeKey, Nonce)> {
    let key = Zeroizing::new(blake3::keyed_hash(secret, header));
    let key = UnboundKey::new(&AES_256_GCM, key.as_bytes()).ok()?;
    Some((LessSafeKey::new(key), Nonce::assume_unique_for_key([0; NONCE_LEN])))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const PERIOD: Duration = Duration::from_secs(PERIOD_SECONDS as u64);
    const BEGIN: Duration = Duration::from_secs(80_000 * PERIOD_SECONDS as u64);

    fn keys(current: u8, previous: Option<u8>) -> TicketKeys {
        TicketKeys::derive(&[current; 32], previous.map(|key| [key; 32]).as_ref(), &[b"ab", b"c"])
    }

    fn ticket(keys: &TicketKeys) -> Vec<u8> {
        keys.seal(b"session", BEGIN, [9; SALT_BYTES]).unwrap()
    }

    #[test]
    fn a_ticket_is_accepted_from_shortly_before_its_key_period_to_the_end_of_the_next_period() {
        let ticket = ticket(&keys(1, None));
        let open = |now| keys(1, None).open(&ticket, now);
        for now in [BEGIN - MAX_CLOCK_SKEW, BEGIN, BEGIN + 2 * PERIOD - SECOND] {
            assert_eq!(open(now).unwrap(), b"session");
        }
        for now in [Duration::ZERO, BEGIN - MAX_CLOCK_SKEW - SECOND, BEGIN + 2 * PERIOD] {
            assert_eq!(open(now), None);
        }
    }

    #[test]
    fn the_previous_key_decrypts_tickets_but_never_encrypts_them() {
        let (old, rotating, new) = (keys(1, None), keys(2, Some(1)), keys(2, None));
        let opened = |sealer| [&old, &rotating, &new].map(|opener| opener.open(&ticket(sealer), BEGIN).is_some());
        assert_eq!(opened(&old), [true, true, false]);
        assert_eq!(opened(&rotating), [false, true, true]);
    }

    #[test]
    fn a_tls_session_ticket_is_rejected_by_keys_derived_from_the_same_secret_with_other_context_strings() {
        let other = TicketKeys::derive(&[1; 32], None, &[b"a", b"bc"]);
        assert_eq!(other.open(&ticket(&keys(1, None)), BEGIN), None);
    }

    #[test]
    fn a_modified_or_truncated_ticket_is_rejected() {
        let keys = keys(1, None);
        let ticket = ticket(&keys);
        for at in 0..ticket.len() {
            let mut changed = ticket.clone();
            changed[at] ^= 1;
            // At this time, the ticket's period and the next one are both accepted.
            assert_eq!(keys.open(&changed, BEGIN + PERIOD), None, "byte {at}");
            assert_eq!(keys.open(&ticket[..at], BEGIN), None, "{at} bytes");
        }
    }

    #[test]
    fn a_random_ticket_key_is_erased_after_two_key_periods_even_if_rarely_used() {
        let at = |periods: u32| Duration::from_secs((periods * PERIOD_SECONDS).into());
        for (visits, is_kept) in [(&[0][..], true), (&[1], true), (&[1, 2], false), (&[2], false), (&[9], false)] {
            let mut keys = RandomKeys::default();
            let ticket = keys.at(at(0), || [0; 32]).seal(b"secret", at(0), [0; SALT_BYTES]).unwrap();
            let opened = visits.iter().map(|&visit| keys.at(at(visit), || [visit as u8; 32]).open(&ticket, at(0)));
            assert_eq!(opened.collect::<Vec<_>>().pop().unwrap().is_some(), is_kept, "{visits:?}");
        }
    }
}
