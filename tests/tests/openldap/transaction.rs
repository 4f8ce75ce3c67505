//! A client's open transaction (RFC 5805).

use bindproxy_tests::ldap::Connection;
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

    pub(crate) fn write(&mut self, operation: &[u8]) {
        let control = request::control("1.3.6.1.1.21.2", true, Some(&self.identifier));
        let answer = self.client.ask_with(operation, &[control]);
        assert_eq!(answer.code(), 0, "{answer:?}");
    }

    pub(crate) fn end(&mut self, commit: bool) {
        let value = ber::sequence(&[&ber::boolean(commit), &ber::octets(&self.identifier)]);
        let answer = self.client.ask(&request::extended("1.3.6.1.1.21.3", Some(&value)));
        assert_eq!(answer.code(), 0, "{answer:?}");
    }
}
