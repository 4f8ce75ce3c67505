//! The configuration of the demo's proxy, as a user would write it.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

#[derive(Clone, Copy, Debug)]
pub struct Addresses {
    pub(super) webmail: SocketAddr,
    pub(super) wiki: SocketAddr,
    pub(super) page: SocketAddr,
    pub(super) admin: SocketAddr,
    pub(super) directory: SocketAddr,
}

pub(super) const fn loopback(port: u16) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port)
}

impl Addresses {
    /// The default addresses. The directory's address is the one that `demo directory` uses.
    pub const USUAL: Self = Self {
        webmail: loopback(3389),
        wiki: loopback(3390),
        page: loopback(8443),
        admin: loopback(9390),
        directory: loopback(10389),
    };

    pub fn configuration(&self) -> String {
        let Self { webmail, wiki, page, admin, directory } = self;
        // Other systems have no 127.0.0.2 for remote clients. The demo's directory has no rule for local ones.
        let lacks_source = !cfg!(target_os = "linux") && !webmail.ip().is_loopback();
        let more = if lacks_source { ", insecureAllowAnonymous: true" } else { "" };
        format!(
            r#"listeners:
- {{name: ldap, address: "{webmail}"}}
- {{name: wiki, address: "{wiki}"}}
# After too many guesses for an account, only the application that sent them is blocked.
applications:
- {{name: Webmail, listeners: [ldap], hint: "grep {{login}} /var/log/webmail.log"}}
- {{name: Wiki, listeners: [wiki]}}
upstreams:
- {{name: directory, host: "{}", port: {}{more}}}
# Reads the state of accounts. Most directories need bindDN and passwordFile here.
directory: {{}}
# In production, add cache.stateFile, so that known-good passwords survive a restart.
softLockout: {{}}
# Without login, every user on this host can use the page.
statusPage: {{address: "{page}"}}
admin: {{address: "{admin}"}}
"#,
            directory.ip(),
            directory.port()
        )
    }
}
