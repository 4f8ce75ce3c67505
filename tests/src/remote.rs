//! Clients on another host, which a load balancer on loopback announces with the PROXY protocol.

use std::net::SocketAddr;

use bindproxy::proxy_protocol::{Ends, header};

use crate::ldap::{Connection, Endpoint};
use crate::ports;

#[derive(Clone, Copy, Debug)]
pub struct OtherHost {
    listener: SocketAddr,
}

impl Default for OtherHost {
    fn default() -> Self {
        Self { listener: ports::free_address() }
    }
}

impl OtherHost {
    /// Returns the fields of the proxy's listener for these clients.
    pub fn listener(self) -> String {
        format!("name: lb, address: '{}', proxyProtocol: {{mode: V2, trustedCIDRs: [127.0.0.0/8]}}", self.listener)
    }

    pub fn connect(self) -> Connection {
        let mut connection = Endpoint::tcp(self.listener).connect();
        let ends = Ends { client: ([192, 0, 2, 7], 1234).into(), server: ([192, 0, 2, 1], 389).into() };
        connection.send(&header(Some(ends)));
        connection
    }
}
