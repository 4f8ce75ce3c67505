//! Phones that keep sending their users' first password.

use std::net::Ipv4Addr;

use crate::clients::{self, Service};
use crate::directory::{self, Person};

/// Enough attempts to lock an account without the proxy. They are spread over the members, so hardly any single member
/// sees five of them.
pub(crate) const TRIES: usize = 8;

pub(crate) fn address(user: Person) -> Ipv4Addr {
    Ipv4Addr::from_bits(Ipv4Addr::new(127, 64, 0, 1).to_bits() + user.0 as u32)
}

/// Lets all phones try in turn, `tries` times. Returns how many answers were not "wrong password".
pub(crate) fn poll(service: &mut Service, phones: usize, tries: usize) -> usize {
    let round = |_| {
        service.spread(0..phones, |user, member| {
            clients::bind_and_leave(member.connect_from(address(user)), user, &user.first_password()) != 49
        })
    };
    (0..tries).map(round).sum()
}

/// Sends the same binds straight to a second directory with the same policy. Returns how many accounts it locks.
pub(crate) fn locks_without_proxy(phones: usize) -> usize {
    let twin = directory::start(phones);
    directory::change_passwords(&twin, phones);
    let refused = clients::in_parallel(
        clients::PARALLEL_CLIENTS,
        0..phones,
        || twin.endpoint().connect(),
        |client, user| (0..TRIES).all(|_| client.bind(&Person(user).dn(), Person(user).first_password()) == 49),
    );
    assert_eq!(refused, phones);
    directory::locks(&twin)
}
