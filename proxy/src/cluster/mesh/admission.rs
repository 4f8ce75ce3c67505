//! Decides which pending handshake (greeting) on the cluster port to close when there are too many. Does no I/O.
//!
//! Any client that reaches the port can open connections and say nothing. A member speaks at once, so the connection
//! that has been silent for longest is closed first, and a new one is never turned away.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::IpAddr;

use tokio::sync::oneshot;

/// Closes a connection that is still in its handshake when this value is dropped.
pub(super) type CloseOnDrop = oneshot::Sender<Infallible>;

/// The maximum number of concurrent handshakes (greetings) on the cluster port.
const MAX_GREETINGS: usize = 256;
/// The maximum number of concurrent handshakes (greetings) from one address.
const MAX_GREETINGS_PER_ADDRESS: usize = 8;

/// Identifies a handshake (greeting). Later ones have greater IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct GreetingId(u64);

#[derive(Debug)]
struct Greeting<T> {
    from: IpAddr,
    silent: bool,
    connection: T,
}

/// The handshakes (greetings) in progress. `T` is a handle that closes a connection.
#[derive(Debug)]
pub struct Greetings<T> {
    next: u64,
    under_way: BTreeMap<GreetingId, Greeting<T>>,
}

impl<T> Default for Greetings<T> {
    fn default() -> Self {
        Self { next: 0, under_way: BTreeMap::new() }
    }
}

impl<T> Greetings<T> {
    /// Begins a handshake. If too many are in progress, returns the connection that has to be closed to make room.
    pub fn begin(&mut self, from: IpAddr, connection: T) -> (GreetingId, Option<T>) {
        let from = from.to_canonical();
        let of_this_address = self.under_way.values().filter(|greeting| greeting.from == from).count();
        let too_many_of_it = of_this_address >= MAX_GREETINGS_PER_ADDRESS;
        let closed = if too_many_of_it || self.under_way.len() >= MAX_GREETINGS {
            let candidates = self.under_way.iter().filter(|(_, greeting)| !too_many_of_it || greeting.from == from);
            candidates.min_by_key(|(id, greeting)| (!greeting.silent, **id)).map(|(id, _)| *id)
        } else {
            None
        };
        let closed = closed.and_then(|id| self.end(id));
        let id = GreetingId(self.next);
        self.next += 1;
        self.under_way.insert(id, Greeting { from, silent: true, connection });
        (id, closed)
    }

    /// Notes that the other side has begun its TLS handshake.
    pub fn note_client_hello(&mut self, id: GreetingId) {
        if let Some(greeting) = self.under_way.get_mut(&id) {
            greeting.silent = false;
        }
    }

    /// Removes a pending handshake, however it ended.
    pub fn end(&mut self, id: GreetingId) -> Option<T> {
        self.under_way.remove(&id).map(|greeting| greeting.connection)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(number: usize) -> IpAddr {
        IpAddr::from([10, 0, (number >> 8) as u8, number as u8])
    }

    #[test]
    fn the_oldest_silent_connection_is_closed_for_a_new_one() {
        let mut greetings = Greetings::default();
        let first: Vec<GreetingId> = (0..MAX_GREETINGS)
            .map(|number| {
                let (id, closed) = greetings.begin(address(number), number);
                assert_eq!(closed, None);
                id
            })
            .collect();
        greetings.note_client_hello(first[0]);
        greetings.end(first[1]);
        assert_eq!(greetings.begin(address(MAX_GREETINGS), MAX_GREETINGS).1, None, "there is room again");
        assert_eq!(greetings.begin(address(MAX_GREETINGS + 1), MAX_GREETINGS + 1).1, Some(2));
        assert_eq!(greetings.begin(address(MAX_GREETINGS + 2), MAX_GREETINGS + 2).1, Some(3));
    }

    #[test]
    fn many_connections_from_one_address_do_not_evict_those_from_others() {
        let mut greetings = Greetings::default();
        greetings.begin(address(1), 0);
        for number in 1..=MAX_GREETINGS_PER_ADDRESS {
            assert_eq!(greetings.begin(address(2), number).1, None);
        }
        for number in 1..1_000 {
            // The same address, as a dual-stack socket reports it.
            let mapped = IpAddr::V6("::ffff:10.0.0.2".parse().unwrap());
            assert_eq!(greetings.begin(mapped, number + MAX_GREETINGS_PER_ADDRESS).1, Some(number));
        }
    }

    #[test]
    fn the_oldest_handshake_is_closed_if_no_connection_is_silent() {
        let mut greetings = Greetings::default();
        for number in 0..MAX_GREETINGS_PER_ADDRESS {
            let (id, _) = greetings.begin(address(1), number);
            greetings.note_client_hello(id);
        }
        assert_eq!(greetings.begin(address(1), 100).1, Some(0));
        assert_eq!(greetings.begin(address(1), 101).1, Some(100), "the new one is still silent");
    }
}
