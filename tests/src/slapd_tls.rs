//! Restricts the TLS of a slapd. Debian 12 builds it with GnuTLS and Debian 13 with OpenSSL, which take different settings.

use std::process::Command;
use std::sync::LazyLock;

use crate::process;

static HAS_GNUTLS: LazyLock<bool> =
    LazyLock::new(|| process::run(Command::new("ldd").arg("/usr/sbin/slapd")).contains("libgnutls"));

/// The versions of TLS and the cipher suites that a server offers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TlsOffer {
    #[default]
    All,
    Version12,
    /// TLS 1.2, with neither AES-GCM nor ChaCha20.
    WithoutAead,
}

impl TlsOffer {
    /// Returns the line for `slapd.conf`.
    pub(crate) fn directive(self) -> &'static str {
        match self {
            Self::All => "",
            Self::Version12 if *HAS_GNUTLS => "TLSCipherSuite NORMAL:-VERS-TLS1.3",
            Self::Version12 => "",
            Self::WithoutAead if *HAS_GNUTLS => "TLSCipherSuite NORMAL:-VERS-TLS1.3:-AEAD",
            Self::WithoutAead => "TLSCipherSuite DEFAULT:!AESGCM:!CHACHA20",
        }
    }

    /// Returns the file that `OPENSSL_CONF` names. With OpenSSL, `slapd.conf` cannot turn TLS 1.3 off.
    pub(crate) fn openssl_configuration(self) -> &'static str {
        match self {
            Self::All => "",
            Self::Version12 | Self::WithoutAead => {
                "openssl_conf = init\n[init]\nssl_conf = ssl\n[ssl]\nsystem_default = tls\n[tls]\nMaxProtocol = TLSv1.2\n"
            }
        }
    }
}
