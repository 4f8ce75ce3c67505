//! Session tickets, so that the proxy stores nothing for clients that may come back.
//!
//! Tickets of TLS 1.3 are sealed with keys that all members derive, so a client resumes at any of them. Those of TLS
//! 1.2 are not: they hold the secret of the connection itself, so a key that can be derived again would decrypt
//! recorded passwords. TLS 1.2 tickets are sealed with random keys that belong to this configuration, which are erased
//! after twelve hours.

mod keys;
mod session;

use std::fmt;
use std::time::Duration;

use parking_lot::Mutex;
use rand::RngExt as _;
use rustls::ServerConfig;
use rustls::server::ProducesTickets;

use self::keys::RandomKeys;
pub(super) use self::keys::TicketKeys;
use self::session::TlsSession;
use crate::clock::Clock;

pub(super) struct Tickets {
    shared: Option<TicketKeys>,
    own: Mutex<RandomKeys>,
    clock: Clock,
}

impl Tickets {
    pub(super) fn new(shared: Option<TicketKeys>) -> Self {
        Self { shared, own: Mutex::default(), clock: Clock::start() }
    }

    fn open(&self, ticket: &[u8], now: Duration) -> Option<Vec<u8>> {
        let shared = self.shared.as_ref().and_then(|keys| keys.open(ticket, now));
        let plain = shared.or_else(|| self.own.lock().at(now, random).open(ticket, now))?;
        // Check the client certificate's expiry. Each resumption issues a new ticket and verifies nothing, so the
        // certificate would otherwise never expire.
        TlsSession::read(&plain)?.is_valid_at(now).then_some(plain)
    }
}

impl ProducesTickets for Tickets {
    fn enabled(&self) -> bool {
        true
    }

    fn lifetime(&self) -> u32 {
        keys::LIFETIME_SECONDS
    }

    fn encrypt(&self, plain: &[u8]) -> Option<Vec<u8>> {
        let now = self.clock.since_1970();
        match &self.shared {
            Some(keys) if TlsSession::read(plain)?.is_tls_1_3() => keys.seal(plain, now, rand::rng().random()),
            Some(_) | None => self.own.lock().at(now, random).seal(plain, now, rand::rng().random()),
        }
    }

    fn decrypt(&self, ticket: &[u8]) -> Option<Vec<u8>> {
        self.open(ticket, self.clock.since_1970())
    }
}

/// Erases the expired keys. rustls gives access to them only through a ticket.
pub fn erase_old_ticket_keys(config: &ServerConfig) {
    config.ticketer.decrypt(&[]);
}

fn random() -> [u8; 32] {
    rand::rng().random()
}

impl fmt::Debug for Tickets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tickets").field("shared", &self.shared.is_some()).finish_non_exhaustive()
    }
}
