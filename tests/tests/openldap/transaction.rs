//! A client's open transaction (RFC 5805).

use bindproxy_tests::ldap::Connection;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ber, request};

pub(crate) struct Transaction {
    pub(crate) client: Connection,
    identifier: Vec<u8>,
}

impl Transaction {
    pub(crate) fn start(mut client: Connection) -> Self {
        let started = client.ask(&request::extended("1.3.6.1.1.21.1", None));
        assert_eq!(started.code(), 0, "{started:?}");
        Self { identifier: started.extended_value().unwrap_or_default().to_vec(), client }
    }

    pub(crate) fn write(&mut self, slapd: &Slapd, operation: &[u8]) {
        let control = request::control("1.3.6.1.1.21.2", true, Some(&self.identifier));
        let answer = self.client.ask_with(operation, &[control]);
        assert_eq!(answer.code(), 0, "{answer:?}");
        wait_until_write_is_queued(slapd);
    }

    pub(crate) fn end(&mut self, commit: bool) {
        let value = ber::sequence(&[&ber::boolean(commit), &ber::octets(&self.identifier)]);
        let answer = self.client.ask(&request::extended("1.3.6.1.1.21.3", Some(&value)));
        assert_eq!(answer.code(), 0, "{answer:?}");
    }
}

/// slapd 2.5 crashes if a transaction ends while the thread that answered the transaction's write is still at work. A
/// bind is one way to end a transaction.
pub(crate) fn wait_until_write_is_queued(slapd: &Slapd) {
    let log = slapd.log();
    let (before, _) = log.rsplit_once(" MOD dn=").expect("a write in the log");
    let (_, operation) = before.rsplit_once("conn=").unwrap();
    let result = format!("conn={operation} RESULT tag=103 ");
    wait::until_true("the end of the write", PATIENCE, || slapd.log().contains(&result) && slapd.process().is_asleep());
}
