//! Validates the options of `init`, and reads the files that they name.

use std::io::{self, IsTerminal as _, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bindproxy_terminal::{needs_escaping, whole};
use rustls::RootCertStore;
use zeroize::Zeroizing;

use super::arguments::InitArgs;
use super::self_signed;
use super::servers::{self, Place, ServerUrl};
use crate::cli::error::InitError;
use crate::codec::dn::Dn;
use crate::config::secret::{DirectoryPassword, PasswordDoubt};
use crate::config::{CacheMode, DirectoryLogin, UpstreamTlsMode, read_limited};
use crate::tls::{self, Identity, MaterialError, Sha256Fingerprint};

pub(super) struct Inputs {
    pub(super) servers: Vec<ServerUrl>,
    pub(super) ca: Option<Ca>,
    pub(super) pins: Vec<Sha256Fingerprint>,
    pub(super) account: Option<Account>,
    pub(super) base_dns: Vec<String>,
    pub(super) passes_through: bool,
    pub(super) server_tls: Option<ServerTls>,
    pub(super) mode: CacheMode,
    pub(super) platform: Platform,
    /// True if the BindProxy provides sidecars.
    pub(super) is_sidecar: bool,
}

/// A file that an option names. It is read only once, because it may be a pipe.
pub(super) struct InputFile {
    pub(super) path: PathBuf,
    pub(super) contents: Zeroizing<Vec<u8>>,
}

pub(super) struct Ca {
    pub(super) file: InputFile,
    pub(super) roots: Arc<RootCertStore>,
    /// The certificates in PEM format, whatever the format of the file.
    pub(super) pem: String,
}

pub(super) struct Account {
    pub(super) name: String,
    /// `None` if `init` prompts for the password.
    pub(super) password_file: Option<InputFile>,
}

pub(super) struct ServerTls {
    pub(super) certificate: InputFile,
    pub(super) key: InputFile,
    pub(super) host_names: Vec<String>,
    /// The certificate chain and the key in PEM format, whatever the format of the files.
    pub(super) certificate_pem: String,
    pub(super) key_pem: Zeroizing<String>,
    /// True if `init` has created the certificate and the key, whose paths are then empty.
    pub(super) is_generated: bool,
}

pub(super) enum Platform {
    Host(Listening),
    /// A Kubernetes deployment, with the name of the BindProxy.
    Kubernetes(String),
}

pub(super) struct Listening {
    pub(super) clients: SocketAddr,
    pub(super) admin: SocketAddr,
}

impl Inputs {
    pub(super) fn read(arguments: &InitArgs) -> Result<Self, InitError> {
        let ldap_mode =
            if arguments.insecure_allow_cleartext { UpstreamTlsMode::Disabled } else { UpstreamTlsMode::StartTLS };
        let server_tls = arguments.certificate_file.as_deref().zip(arguments.key_file.as_deref());
        if let Some(base) = arguments.base_dn.iter().find(|base| base.is_empty() || Dn::parse(base).is_none()) {
            let problem = format!("--base-dn \"{}\" is not a DN; use a form such as dc=corp,dc=example", whole(base));
            return Err(InitError::Input(problem));
        }
        let servers = servers::parse(&arguments.servers, ldap_mode)?;
        if arguments.kubernetes.is_some() && servers.iter().any(|it| matches!(it.place, Place::Socket(_))) {
            let problem = "pods cannot reach an ldapi:// socket; with --kubernetes, use ldaps://HOST or ldap://HOST";
            return Err(InitError::Input(problem.to_owned()));
        }
        let platform = Platform::of(arguments)?;
        let serves_other_hosts =
            matches!(&platform, Platform::Host(it) if !it.clients.ip().to_canonical().is_loopback());
        if let Some(server) = servers.iter().find(|it| serves_other_hosts && it.has_one_source()) {
            return Err(InitError::Input(format!(
                "at {}, clients on other hosts would get the directory's permissions for local clients; use \
                 ldap://127.0.0.1 or ldaps://127.0.0.1 instead",
                server.place
            )));
        }
        Ok(Self {
            servers,
            passes_through: arguments.pass_through_authentication,
            ca: arguments.ca_file.as_deref().map(Ca::read).transpose()?,
            pins: arguments.pin_sha256.iter().map(|text| pin(text)).collect::<Result<_, _>>()?,
            account: arguments.bind_dn.as_deref().map(|name| Account::read(name, arguments)).transpose()?,
            base_dns: arguments.base_dn.clone(),
            server_tls: match server_tls {
                Some((certificate, key)) => Some(ServerTls::read(certificate, key)?),
                None if arguments.self_signed.is_empty() => None,
                None => Some(ServerTls::generate(&arguments.self_signed)?),
            },
            mode: if arguments.shadow { CacheMode::Shadow } else { CacheMode::Enforce },
            platform,
            is_sidecar: arguments.sidecar,
        })
    }

    /// Returns the service account with its password, and prompts for the password if no file has it.
    pub(super) fn login(&self, err: &mut impl Write) -> Result<Option<DirectoryLogin>, InitError> {
        let Some(Account { name, password_file }) = &self.account else { return Ok(None) };
        let (origin, contents) = match password_file {
            Some(file) => (format!("--password-file {}", file.path.display()), file.contents.clone()),
            None => {
                let typed = rpassword::prompt_password(format!("Password for {name}: "))
                    .map_err(|error| InitError::Input(format!("the prompt failed: {error}; use --password-file")))?;
                ("the password".to_owned(), Zeroizing::new(typed.into_bytes()))
            }
        };
        let password = DirectoryPassword::from_file_contents(&contents)
            .map_err(|error| InitError::Input(format!("{origin}: {error}; give the password of {name}")))?;
        for doubt in PasswordDoubt::of(&password) {
            // A closed stderr is no reason to stop.
            let _ = writeln!(err, "warning: {}: {doubt}", whole(&origin));
        }
        Ok(Some(DirectoryLogin { name: name.clone(), password }))
    }
}

impl InputFile {
    fn read(option: &str, path: &Path) -> Result<Self, InitError> {
        match read_limited(path) {
            Ok(contents) => Ok(Self { path: path.to_owned(), contents: Zeroizing::new(contents) }),
            Err(error) => Err(InitError::Input(format!("{option} {} cannot be read: {error}", path.display()))),
        }
    }
}

fn unusable(option: &str, path: &Path, error: &MaterialError) -> InitError {
    InitError::Input(format!("{option} {}: {error}; {}", path.display(), error.remedy()))
}

impl Ca {
    fn read(path: &Path) -> Result<Self, InitError> {
        const OPTION: &str = "--ca-file";
        let file = InputFile::read(OPTION, path)?;
        let certificates = tls::certificates(&file.contents).map_err(|error| unusable(OPTION, path, &error))?;
        let pem = certificates.iter().map(tls::to_pem).collect();
        let roots = tls::authorities(certificates).map_err(|error| unusable(OPTION, path, &error))?;
        Ok(Self { file, roots, pem })
    }
}

impl Account {
    fn read(name: &str, arguments: &InitArgs) -> Result<Self, InitError> {
        let name = name.trim();
        if name.is_empty() || name.contains(needs_escaping) {
            return Err(InitError::Input(
                "--bind-dn is empty or contains a control character; give the name of the service account".to_owned(),
            ));
        }
        let password_file = match &arguments.password_file {
            Some(path) => Some(InputFile::read("--password-file", path)?),
            None if io::stdin().is_terminal() => None,
            None => {
                return Err(InitError::Input(
                    "--bind-dn needs a password, and there is no terminal to prompt for it; use --password-file"
                        .to_owned(),
                ));
            }
        };
        Ok(Self { name: name.to_owned(), password_file })
    }
}

impl ServerTls {
    fn read(certificate_path: &Path, key_path: &Path) -> Result<Self, InitError> {
        const CERTIFICATE: &str = "--certificate-file";
        const KEY: &str = "--key-file";
        let certificate = InputFile::read(CERTIFICATE, certificate_path)?;
        let key = InputFile::read(KEY, key_path)?;
        let chain = tls::certificates(&certificate.contents)
            .map_err(|error| unusable(CERTIFICATE, certificate_path, &error))?;
        let private_key = tls::private_key(&key.contents).map_err(|error| unusable(KEY, key_path, &error))?;
        let key_pem = tls::key_to_pem(&private_key);
        let identity = Identity::new(chain, private_key).map_err(|error| match error {
            MaterialError::BadCertificate { .. } | MaterialError::Version1 => {
                unusable(CERTIFICATE, certificate_path, &error)
            }
            _ => unusable(KEY, key_path, &error),
        })?;
        Ok(Self {
            certificate,
            key,
            host_names: identity.host_names(),
            certificate_pem: identity.chain_pem(),
            key_pem,
            is_generated: false,
        })
    }

    fn generate(names: &[String]) -> Result<Self, InitError> {
        let host_names = self_signed::host_names(names)?;
        let generated = self_signed::generate(&host_names)?;
        let file = |pem: &str| InputFile { path: PathBuf::new(), contents: Zeroizing::new(pem.into()) };
        Ok(Self {
            certificate: file(&generated.certificate),
            key: file(&generated.key),
            host_names,
            certificate_pem: generated.certificate.to_string(),
            key_pem: Zeroizing::new(generated.key.to_string()),
            is_generated: true,
        })
    }
}

impl Platform {
    fn of(arguments: &InitArgs) -> Result<Self, InitError> {
        if let Some(name) = &arguments.kubernetes {
            if !servers::is_dns_label(name) {
                return Err(InitError::Input(format!(
                    "--kubernetes \"{}\" is not a valid name; use at most 40 lowercase letters, digits, and hyphens, \
                     starting with a letter",
                    whole(name)
                )));
            }
            return Ok(Self::Kubernetes(name.clone()));
        }
        let has_tls = arguments.certificate_file.is_some() || !arguments.self_signed.is_empty();
        let clients = match arguments.listen {
            Some(address) if !has_tls && !address.ip().is_loopback() => {
                return Err(InitError::Input(format!(
                    "--listen {address} would accept passwords from the network in cleartext; add --certificate-file \
                     and --key-file (for a trial, --self-signed), or use a loopback address"
                )));
            }
            Some(address) => address,
            None if has_tls => (Ipv4Addr::UNSPECIFIED, 3636).into(),
            None => (Ipv4Addr::LOCALHOST, 3389).into(),
        };
        Ok(Self::Host(Listening { clients, admin: arguments.admin_listen }))
    }
}

fn pin(text: &str) -> Result<Sha256Fingerprint, InitError> {
    Sha256Fingerprint::parse(text).ok_or_else(|| {
        InitError::Input(format!(
            "--pin-sha256 \"{}\" is not a SHA-256 fingerprint; use the 64 hexadecimal digits that `openssl x509 -in \
             CERTIFICATE -noout -fingerprint -sha256` prints",
            whole(text)
        ))
    })
}
