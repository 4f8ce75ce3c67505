//! Tells the directory which client is behind a request, so that its log names the client and not only the proxy.

use std::net::IpAddr;

use bindproxy_core::client_origin::ClientOrigin;

use super::Session;
use crate::codec::bind::Bind;
use crate::codec::control::session_tracking;
use crate::codec::frame::{self, Peek};
use crate::codec::{edit, oid};

/// The address of the client.
pub struct ClientAddress {
    address: IpAddr,
    /// `None` for a visitor of the status page.
    port: Option<u16>,
    origin: ClientOrigin,
    /// The encoded control. Built for the first request that needs it.
    control: Option<Box<[u8]>>,
    /// LDAPv2 has no controls, and slapd refuses requests that carry one after an LDAPv2 bind.
    speaks_v2: bool,
}

impl ClientAddress {
    pub fn new(address: IpAddr, port: Option<u16>, origin: ClientOrigin) -> Self {
        Self { address: address.to_canonical(), port, origin, control: None, speaks_v2: false }
    }

    pub(super) fn address(&self) -> IpAddr {
        self.address
    }

    pub(super) fn port(&self) -> Option<u16> {
        self.port
    }

    pub(super) fn origin(&self) -> ClientOrigin {
        self.origin
    }

    fn control(&mut self, listener: &str) -> &[u8] {
        let address = self.address;
        self.control.get_or_insert_with(|| session_tracking(&address.to_string(), listener).into())
    }
}

impl Session {
    /// Returns the request with the address of the client, or `None` if it is sent as it is.
    pub(super) fn with_client_address(&mut self, request: &[u8], peek: &Peek) -> Option<Vec<u8>> {
        if !self.sends_client_address() {
            return None;
        }
        let client = self.address.as_mut().filter(|client| !client.speaks_v2)?;
        edit::with_control(request, peek, oid::SESSION_TRACKING, client.control(&self.listener.name)).ok()
    }

    /// Adds the address of the client to a large request, within its buffer.
    pub(super) fn put_client_address(&mut self, request: &mut Vec<u8>) {
        let tells = self.sends_client_address();
        if let Some(client) = self.address.as_mut().filter(|client| tells && !client.speaks_v2)
            && let Ok(Some(peek)) = frame::peek_tolerant(request, usize::MAX)
        {
            // If the request's controls cannot be parsed, forward it unchanged and let the directory answer.
            let _ = edit::put_control(request, &peek, oid::SESSION_TRACKING, client.control(&self.listener.name));
        }
    }

    /// Returns the bind with the address of the client, or `None` if it is sent as it is.
    pub(super) fn bind_with_client_address(&mut self, bind: &Bind) -> Option<Bind> {
        let tells = self.sends_client_address();
        let client = self.address.as_mut()?;
        client.speaks_v2 = bind.version() == 2;
        if tells { bind.with_control(oid::SESSION_TRACKING, client.control(&self.listener.name)) } else { None }
    }

    fn sends_client_address(&self) -> bool {
        let attached = self.link.attached();
        let tells = |settings: &crate::worker::settings::Settings| {
            attached.is_some_and(|attached| settings.targets.tells_client_address(attached.target()))
        };
        self.worker.with_settings(tells)
    }
}
