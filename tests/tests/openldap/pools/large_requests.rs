//! slapd accepts requests of up to 16 MiB from a client that has logged in.

use bindproxy_tests::crowd;
use bindproxy_tests::pool::{self, SUCCESS};
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, SUFFIX, Settings, Slapd};

use super::fixture::as_directly;

fn is_written_and_read_again(write: &[u8], dn: &str, attribute: &str) {
    let answers = as_directly(&Settings::default(), "", |slapd, front| {
        slapd.add_user("pictured", "right");
        let mut connection = crowd::log_in(front, ADMIN, ADMIN_PASSWORD);
        vec![pool::ask(&mut connection, write, &[]), pool::ask(&mut connection, &crowd::read(dn, attribute), &[])]
    });
    assert_eq!((answers[0].end, answers[1].end, answers[1].entries), (SUCCESS, SUCCESS, 1));
}

fn photo(dn: &str, bytes: usize) -> Vec<u8> {
    request::modify(dn, &[(Change::Replace, "jpegPhoto", &[&vec![b'x'; bytes]])])
}

#[test]
fn a_group_of_25_000_members_is_written_and_read_back() {
    let members: Vec<String> = (0..25_000).map(|number| Slapd::dn(&format!("member-{number}"))).collect();
    let members: Vec<&[u8]> = members.iter().map(String::as_bytes).collect();
    let dn = format!("cn=everybody,{SUFFIX}");
    let add = request::add(&dn, &[("objectClass", &[b"groupOfNames"]), ("member", &members)]);
    assert!(add.len() > 1 << 20);
    is_written_and_read_again(&add, &dn, "member");
}

#[test]
fn a_photo_of_1_700_kilobytes_is_written_and_read_back() {
    let dn = Slapd::dn("pictured");
    is_written_and_read_again(&photo(&dn, 1_700_000), &dn, "jpegPhoto");
}

mod slow {
    use std::thread;

    use bindproxy_tests::ldap::Connection;

    use super::super::fixture;
    use super::*;

    const JUST_UNDER_16_MIB: usize = (16 << 20) - 200;
    const CLIENTS: u64 = 200;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn two_hundred_clients_send_16_mib_at_once() {
        send_at_once(CLIENTS, "");
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn adding_the_client_address_does_not_copy_a_large_request() {
        send_at_once(40, "tellClientAddress: Always");
    }

    /// The requests target an entry that does not exist, so slapd has little to do but read them.
    fn send_at_once(clients: u64, policy: &str) {
        // The limit on the proxy's memory use that the manual states.
        let bound = clients * (96 << 10) + 3 * (32 << 20);
        let slapd = Slapd::start(&Settings::default());
        let dn = slapd.add_user("application", "right");
        let message = request::message(2, &photo(&format!("cn=missing,ou=scratch,{SUFFIX}"), JUST_UNDER_16_MIB));
        let send = |mut connection: Connection| {
            // Ignore a failed write. A server that has closed the connection may first have sent an answer that says
            // why.
            let _closed = connection.try_send(&message);
            connection.frame()
        };
        let expected = send(crowd::log_in(&slapd.endpoint(), &dn, "right"));
        assert_eq!((expected.message_id(), expected.code()), (2, 32));

        let proxy = fixture::proxy(&slapd.endpoint(), policy);
        let idle = proxy.process().resident_bytes();
        let clients: Vec<_> = (0..clients).map(|_| crowd::log_in(&proxy.endpoint(), &dn, "right")).collect();
        let answers: Vec<_> = thread::scope(|scope| {
            let senders: Vec<_> = clients.into_iter().map(|client| scope.spawn(|| send(client))).collect();
            senders.into_iter().map(|sender| sender.join().unwrap()).collect()
        });
        answers.iter().for_each(|answer| assert_eq!(*answer, expected));
        let growth = proxy.process().peak_resident_bytes().saturating_sub(idle);
        println!("grew by {growth} bytes of {bound}");
        assert!(growth < bound);
    }
}
