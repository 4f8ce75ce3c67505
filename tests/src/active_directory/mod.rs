//! A small directory that behaves like Active Directory where Samba does not: NTLM by the Sicily
//! binds, and identity by a TLS client certificate.
//!
//! It knows accounts, binds, "Who am I?" and the rootDSE; everything else has one fixed answer.

mod ntlm;
mod session;

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use bindproxy::codec::frame;
use parking_lot::Mutex;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio_rustls::TlsAcceptor;

pub use self::ntlm::ntlm_response;
use self::session::Session;
use crate::certificates::Authority;
use crate::ldap::{Endpoint, Security};
use crate::ports;
use crate::scratch::Scratch;

/// The domain as logon names have it: `CORP\administrator`.
pub const DOMAIN: &str = "CORP";
pub const SUFFIX: &str = "DC=corp,DC=example";

const MESSAGE_LIMIT: usize = 1 << 20;

/// An account of the domain. A simple bind may name it as `CORP\name`, as `name@corp.example` or by
/// its DN.
#[derive(Clone, Debug)]
pub struct Account {
    /// `sAMAccountName`.
    pub name: &'static str,
    /// The password of a simple bind. NTLM accepts any response for a known account.
    pub password: &'static str,
    /// The sub-code of a refusal whatever the password is, such as `775` for a locked account.
    pub refusal: Option<&'static str>,
}

impl Account {
    /// An account that may log in.
    pub fn new(name: &'static str, password: &'static str) -> Self {
        Self { name, password, refusal: None }
    }

    pub fn dn(&self) -> String {
        format!("CN={},CN=Users,{SUFFIX}", self.name)
    }

    /// The answer to "Who am I?".
    pub fn identity(&self) -> String {
        format!("u:{DOMAIN}\\{}", self.name)
    }
}

/// A bind that the directory answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bind {
    /// The connection, counted from 1.
    pub connection: u64,
    /// The authentication method that the client chose.
    pub method: Method,
    /// The name as the request had it; for [`Method::NtlmResponse`] the account in the NTLM message.
    pub name: String,
    pub code: u32,
}

/// The choices of AuthenticationChoice, with those of [MS-ADTS] 5.1.1.1.3.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Method {
    Simple,
    Sasl,
    /// `[9]`: the client asks for the packages.
    PackageDiscovery,
    /// `[10]`: the client names a package and gets the challenge.
    NtlmNegotiate,
    /// `[11]`: the client logs in. The name of the request is empty.
    NtlmResponse,
}

/// A running directory; dropping it closes its ports and connections.
#[derive(Debug)]
pub struct ActiveDirectory {
    _runtime: Runtime,
    state: Arc<State>,
    address: SocketAddr,
    secure_address: SocketAddr,
    authority: Authority,
    _scratch: Scratch,
}

#[derive(Debug)]
struct State {
    accounts: Vec<Account>,
    certificate_account: Option<Account>,
    binds: Mutex<Vec<Bind>>,
    connections: Mutex<u64>,
}

impl ActiveDirectory {
    /// Starts a directory whose accounts have no certificate.
    pub fn start(accounts: &[Account]) -> Self {
        Self::start_with(accounts, None)
    }

    /// Starts a directory in which every client certificate that [`ActiveDirectory::authority`]
    /// signed belongs to `owner`, as with a mapping of the issuer in `altSecurityIdentities`.
    pub fn start_with_certificates_of(owner: &Account, accounts: &[Account]) -> Self {
        Self::start_with(accounts, Some(owner.clone()))
    }

    fn start_with(accounts: &[Account], certificate_account: Option<Account>) -> Self {
        let scratch = Scratch::new("active-directory");
        let authority = Authority::new(scratch.path());
        let tls = TlsAcceptor::from(tls(&authority));
        let state = Arc::new(State {
            accounts: accounts.to_vec(),
            certificate_account,
            binds: Mutex::default(),
            connections: Mutex::default(),
        });
        let (address, secure_address) = (ports::free_address(), ports::free_address());
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("start the directory's runtime");
        let listen = |address| runtime.block_on(TcpListener::bind(address)).expect("listen on a free port");
        let (clear, secure) = (listen(address), listen(secure_address));
        runtime.spawn(accept(clear, None, Arc::clone(&state)));
        runtime.spawn(accept(secure, Some(tls), Arc::clone(&state)));
        Self { _runtime: runtime, state, address, secure_address, authority, _scratch: scratch }
    }

    pub fn endpoint(&self) -> Endpoint {
        Endpoint::tcp(self.address)
    }

    /// LDAPS. A client that shows a certificate is logged in by the handshake.
    pub fn ldaps(&self) -> Endpoint {
        Endpoint::tcp(self.secure_address).secured(Security::Ldaps, &self.authority.ca_file)
    }

    /// Returns [`ActiveDirectory::ldaps`], because this directory does not support StartTLS.
    pub fn start_tls(&self) -> Endpoint {
        self.ldaps()
    }

    /// The CA that signed the server's certificate, and whose clients the server trusts.
    pub fn authority(&self) -> &Authority {
        &self.authority
    }

    /// Every bind that was answered, in order.
    pub fn binds(&self) -> Vec<Bind> {
        self.state.binds.lock().clone()
    }

    pub fn connections(&self) -> u64 {
        *self.state.connections.lock()
    }
}

fn tls(authority: &Authority) -> Arc<ServerConfig> {
    let identity = authority.server("server", &[]);
    let read = |file: &Path| {
        CertificateDer::pem_file_iter(file).expect("read a certificate").collect::<Result<Vec<_>, _>>().expect("PEM")
    };
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(read(&authority.ca_file));
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let clients = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider))
        .allow_unauthenticated()
        .build()
        .expect("an authority that can verify clients");
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("the provider has the default versions")
        .with_client_cert_verifier(clients)
        .with_single_cert(
            read(&identity.certificate_file),
            PrivateKeyDer::from_pem_file(&identity.key_file).expect("read the server's key"),
        )
        .expect("a certificate that matches its key");
    Arc::new(config)
}

async fn accept(listener: TcpListener, tls: Option<TlsAcceptor>, state: Arc<State>) {
    while let Ok((stream, _)) = listener.accept().await {
        stream.set_nodelay(true).expect("set TCP_NODELAY");
        tokio::spawn(welcome(stream, tls.clone(), Arc::clone(&state)));
    }
}

async fn welcome(stream: TcpStream, tls: Option<TlsAcceptor>, state: Arc<State>) {
    let number = {
        let mut connections = state.connections.lock();
        *connections += 1;
        *connections
    };
    let Some(tls) = tls else { return serve(stream, Session::new(number, None), &state).await };
    let Ok(stream) = tls.accept(stream).await else { return };
    let certificate = stream.get_ref().1.peer_certificates().is_some();
    let account = state.certificate_account.clone().filter(|_| certificate);
    serve(stream, Session::new(number, account), &state).await;
}

/// Answers one request after the other, until the client unbinds, closes, or sends something that is not LDAP.
async fn serve(mut stream: impl AsyncRead + AsyncWrite + Unpin, mut session: Session, state: &State) {
    let mut pending = Vec::new();
    loop {
        while let Ok(Some(peek)) = frame::peek(&pending, MESSAGE_LIMIT)
            && pending.len() >= peek.total
        {
            let rest = pending.split_off(peek.total);
            let request = std::mem::replace(&mut pending, rest);
            let Some(answer) = session.answer(state, &request, &peek) else { return };
            if stream.write_all(&answer).await.is_err() || stream.flush().await.is_err() {
                return;
            }
        }
        if frame::peek(&pending, MESSAGE_LIMIT).is_err() || !matches!(stream.read_buf(&mut pending).await, Ok(1..)) {
            return;
        }
    }
}
