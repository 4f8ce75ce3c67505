//! Gives a client the key exchange that it prefers.
//!
//! As a server, rustls ranks P-384 above X25519 and P-256, whatever the order of the provider's groups. A client that
//! prefers X25519 usually lists P-384 too, but sends no key share for it. It would be asked for one (HelloRetryRequest),
//! and each of its logins would cost a further round trip and the slower curve. So P-384 is offered only to clients that
//! prefer it.

use std::io;
use std::sync::Arc;

use rustls::server::Acceptor;
use rustls::{NamedGroup, ServerConfig};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;
use tokio_rustls::{Accept, LazyConfigAcceptor, StartHandshake};

/// The TLS configurations for accepting clients: one with the P-384 key exchange and one without. Both use the same
/// certificate and session tickets.
#[derive(Clone, Debug)]
pub struct ServerConfigs {
    pub without_p384: Arc<ServerConfig>,
    pub with_p384: Arc<ServerConfig>,
}

pub(super) fn read_hello(stream: TcpStream) -> LazyConfigAcceptor<TcpStream> {
    LazyConfigAcceptor::new(Acceptor::default(), stream)
}

impl ServerConfigs {
    pub async fn handshake(self, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        self.answer(read_hello(stream).await?).await
    }

    pub(super) fn answer(&self, start: StartHandshake<TcpStream>) -> Accept<TcpStream> {
        let supported = &self.with_p384.crypto_provider().kx_groups;
        let offered = start.client_hello().named_groups().unwrap_or_default();
        let preferred = offered.iter().find(|name| supported.iter().any(|group| group.name() == **name));
        let config = if preferred == Some(&NamedGroup::secp384r1) { &self.with_p384 } else { &self.without_p384 };
        start.into_stream(Arc::clone(config))
    }
}
