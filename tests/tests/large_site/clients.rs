//! Many clients at once, and the Service that spreads them over the members.

use std::ops::Range;

use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::request;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::directory::Person;

pub(crate) const PARALLEL_CLIENTS: usize = 8;

/// Sends each connection to a random member, as kube-proxy does. Every run makes the same choices.
pub(crate) struct Service {
    members: Vec<Endpoint>,
    random: ChaCha8Rng,
    clients: usize,
}

impl Service {
    pub(crate) fn new(members: Vec<Endpoint>) -> Self {
        Self { members, random: ChaCha8Rng::seed_from_u64(1), clients: PARALLEL_CLIENTS }
    }

    #[must_use]
    pub(crate) fn with_parallel_clients(self, clients: usize) -> Self {
        Self { clients, ..self }
    }

    /// Calls `visit` once for each person, with a randomly chosen member. Returns the number of people for whom it
    /// returned true.
    pub(crate) fn spread(&mut self, people: Range<usize>, visit: impl Fn(Person, &Endpoint) -> bool + Sync) -> usize {
        let choices: Vec<usize> = people.clone().map(|_| self.random.random_range(0..self.members.len())).collect();
        in_parallel(
            self.clients,
            0..choices.len(),
            || (),
            |(), turn| visit(Person(people.start + turn), &self.members[choices[turn]]),
        )
    }

    /// Logs each person in on a new connection. Returns how many were refused.
    pub(crate) fn log_in(&mut self, people: Range<usize>, password: fn(Person) -> String) -> usize {
        self.spread(people, |person, member| bind_and_leave(member.connect(), person, &password(person)) != 0)
    }
}

/// Returns the bind's result code. Waits for the server to close first, because otherwise sockets in TIME_WAIT would
/// use up the client's ports.
pub(crate) fn bind_and_leave(mut connection: Connection, person: Person, password: &str) -> u32 {
    let code = connection.bind(&person.dn(), password);
    let id = connection.next_id();
    connection.send(&request::message(id, &request::unbind()));
    connection.frames_to_end();
    code
}

/// Distributes the numbers among several parallel clients, which call `step` for each. Returns how often `step`
/// returned true.
pub(crate) fn in_parallel<C: Send>(
    clients: usize,
    numbers: Range<usize>,
    new_client: impl Fn() -> C,
    step: impl Fn(&mut C, usize) -> bool + Sync,
) -> usize {
    let step = &step;
    std::thread::scope(|scope| {
        let mut threads = Vec::new();
        for first in 0..clients {
            let mut client = new_client();
            let share = numbers.clone().skip(first).step_by(clients);
            threads.push(scope.spawn(move || share.filter(|&number| step(&mut client, number)).count()));
        }
        threads.into_iter().map(|thread| thread.join().expect("a client has failed")).sum()
    })
}
