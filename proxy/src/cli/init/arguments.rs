//! The command line of `init`.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;

/// Arguments of `init`.
#[derive(Clone, Debug, Args)]
pub struct InitArgs {
    /// The directory servers, preferred server first: ldaps://HOST, ldap://HOST for StartTLS, or ldapi://PATH. A port
    /// is optional.
    #[arg(value_name = "URL", required = true)]
    pub servers: Vec<String>,
    /// The proxy's service account, as a DN or, in Active Directory, as USER@DOMAIN [default: read anonymously].
    #[arg(long, short = 'D', value_name = "NAME")]
    pub bind_dn: Option<String>,
    /// File with the password of the service account [default: prompt for it].
    #[arg(long, value_name = "FILE", requires = "bind_dn")]
    pub password_file: Option<PathBuf>,
    /// Certificate of the CA that signed the servers' certificates [default: the system's trust store].
    #[arg(long, value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
    /// Trust the server certificate with this SHA-256 fingerprint, such as a self-signed one. Can be repeated.
    #[arg(long, value_name = "FINGERPRINT")]
    pub pin_sha256: Vec<String>,
    /// Connect to ldap:// servers without StartTLS. Passwords then cross the network in cleartext.
    #[arg(long)]
    pub insecure_allow_cleartext: bool,
    /// Where the accounts are. Can be repeated [default: the directory's naming contexts].
    #[arg(long, value_name = "DN")]
    pub base_dn: Vec<String>,
    /// The directory passes binds to another service, as OpenLDAP does with saslauthd or remoteauth.
    #[arg(long)]
    pub pass_through_authentication: bool,
    /// Certificate for the proxy's clients, with its chain. Enables LDAPS on all addresses.
    #[arg(long, value_name = "FILE", requires = "key_file")]
    pub certificate_file: Option<PathBuf>,
    /// Private key of --certificate-file.
    #[arg(long, value_name = "FILE", requires = "certificate_file")]
    pub key_file: Option<PathBuf>,
    /// For a trial, create a self-signed certificate for this host name or IP address, and enable LDAPS. Can be repeated.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["certificate_file", "key_file", "kubernetes", "sidecar"])]
    pub self_signed: Vec<String>,
    /// Address for clients [default: 127.0.0.1:3389, or 0.0.0.0:3636 with a certificate].
    #[arg(long, value_name = "ADDRESS", conflicts_with = "kubernetes")]
    pub listen: Option<SocketAddr>,
    /// Address for the metrics and the admin API.
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:9390", conflicts_with = "kubernetes")]
    pub admin_listen: SocketAddr,
    /// Start in shadow mode: forward every bind, and only report what the proxy would have rejected.
    #[arg(long)]
    pub shadow: bool,
    /// Write a BindProxy with this name to NAME.yaml, instead of bindproxy.yaml.
    #[arg(long, value_name = "NAME")]
    pub kubernetes: Option<String>,
    /// With --kubernetes, write a BindProxy that provides sidecars to an application's pods.
    #[arg(long, requires = "kubernetes", conflicts_with = "certificate_file")]
    pub sidecar: bool,
    /// Directory for the files. With /etc/bindproxy, they are prepared for the systemd service.
    #[arg(long, short, value_name = "DIR", default_value = ".")]
    pub output: PathBuf,
}
