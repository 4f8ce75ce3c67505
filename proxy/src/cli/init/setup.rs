//! What `init` has decided to configure, independent of the file's format.

use std::time::Duration;

use bindproxy_core::account::{Directory, Kind, Lockout};
use bindproxy_help_desk::words;

use super::inputs::{Ca, Inputs};
use super::servers::Place;
use super::trust::{Server, Verification};
use crate::cli::quote;
use crate::config::{Cache, CacheMode, DirectoryLogin, UpstreamTlsMode};

pub(super) const CA_FILE: &str = "directory-ca.crt";
pub(super) const PASSWORD_FILE: &str = "directory.password";
pub(super) const CERTIFICATE_FILE: &str = "server.crt";
pub(super) const KEY_FILE: &str = "server.key";

pub(super) const SOFT_LOCKOUT_COMMENT: [&str; 2] = [
    "# Soft lockout keeps a brute-force attack from locking accounts. It requires `directory`.",
    "# softLockout: {reserve: 2}",
];

/// The margin by which a cached failure outlasts the directory's observation window for failed binds.
const TTL_MARGIN: Duration = Duration::from_secs(300);
/// The maximum TTL that the configuration allows.
const MAX_TTL_SECONDS: u64 = 366 * 86_400;

pub(super) struct Setup {
    pub(super) inputs: Inputs,
    /// The first server is preferred. The others are standbys, because replicas may count failures separately.
    pub(super) servers: Vec<Server>,
    /// The service account, if the configuration uses one.
    pub(super) login: Option<DirectoryLogin>,
    pub(super) tracking: Tracking,
    /// `None` if the directory is of an unsupported kind, or does not show its kind.
    pub(super) kind: Option<Kind>,
    pub(super) base_dns: Vec<String>,
    /// `directory.baseDNs`. It is empty if the directory's default is sufficient.
    pub(super) written_base_dns: Vec<String>,
    /// The strictest policy that could be read.
    pub(super) lockout: Option<Lockout>,
    pub(super) has_unknown_policy: bool,
}

/// Whether the proxy can read the state of accounts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Tracking {
    Readable,
    /// The service account can log in but lacks a right. The configuration works as soon as it has that right.
    NeedsRights,
    /// Anonymous clients cannot read the state, and no service account was given.
    NeedsAccount,
    Unsupported,
}

impl Tracking {
    pub(super) fn is_configured(&self) -> bool {
        match self {
            Self::Readable | Self::NeedsRights => true,
            Self::NeedsAccount | Self::Unsupported => false,
        }
    }
}

impl Setup {
    /// Returns a TTL that outlasts the observation window, so that the directory resets its failure count before the
    /// proxy forwards an old password again.
    pub(super) fn ttl_seconds(&self) -> u64 {
        let default = Cache::default().ttl_seconds.duration();
        let window = self.lockout.and_then(Lockout::policy).and_then(|policy| policy.window);
        window.map_or(default, |window| default.max(window.saturating_add(TTL_MARGIN))).as_secs().min(MAX_TTL_SECONDS)
    }

    /// Returns the options of the section `cache` that are the same in a file and in a BindProxy, without indentation.
    pub(super) fn cache_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if self.inputs.mode == CacheMode::Shadow {
            lines.push("# Shadow mode forwards every bind. To protect accounts, change it to Enforce.".to_owned());
            lines.push("mode: Shadow".to_owned());
        } else {
            lines.push("# To forward every bind, as in an emergency, change this to Shadow.".to_owned());
            lines.push("mode: Enforce".to_owned());
        }
        let ttl = self.ttl_seconds();
        lines.push("# Keep this longer than the time after which the directory resets the failure count.".to_owned());
        lines.push(format!("ttlSeconds: {ttl}"));
        if ttl > Cache::default().max_ttl_seconds.duration().as_secs() {
            lines.push(format!("maxTTLSeconds: {ttl}"));
        }
        lines
    }

    /// Returns the options of the section `directory`, except for the service account.
    pub(super) fn directory_options(&self) -> Vec<String> {
        let quoted: Vec<String> = self.written_base_dns.iter().map(|base| quote::yaml(base)).collect();
        let bases = (!quoted.is_empty()).then(|| format!("baseDNs: [{}]", quoted.join(", ")));
        bases
            .into_iter()
            .chain(self.inputs.passes_through.then(|| "passThroughAuthentication: true".to_owned()))
            .collect()
    }

    /// Returns the list `upstreams`. `trust_option` returns the option that names the CA or the pinned certificate.
    pub(super) fn upstream_lines(&self, trust_option: impl Fn(&Server) -> Option<String>) -> Vec<String> {
        let mut lines = vec!["upstreams:".to_owned()];
        for (position, server) in self.servers.iter().enumerate() {
            lines.push(format!("- name: {}", quote::yaml(&server.url.name)));
            match &server.url.place {
                Place::Network(place) => {
                    lines.push(format!("  host: {}", quote::yaml(&place.host)));
                    lines.push(format!("  port: {}", place.port));
                }
                Place::Socket(path) => lines.push(format!("  socket: {}", quote::yaml(&path.to_string_lossy()))),
            }
            if position > 0 {
                lines.push("  priority: 1  # used only while the first server is down".to_owned());
            }
            let mode = match server.url.mode {
                _ if matches!(server.url.place, Place::Socket(_)) => continue,
                UpstreamTlsMode::Disabled => "Disabled",
                UpstreamTlsMode::StartTLS => "StartTLS",
                UpstreamTlsMode::LDAPS => "LDAPS",
            };
            let trust = trust_option(server).map(|option| format!(", {option}")).unwrap_or_default();
            lines.push(format!("  tls: {{mode: {mode}{trust}}}"));
            if server.url.mode == UpstreamTlsMode::Disabled {
                lines.push("  insecureAllowCleartext: true".to_owned());
            }
        }
        lines
    }

    /// Returns the CA file's contents if a server needs them.
    pub(super) fn used_ca(&self) -> Option<&Ca> {
        let is_used = self.servers.iter().any(|server| matches!(server.verification, Verification::CaFile));
        self.inputs.ca.as_ref().filter(|_| is_used)
    }

    /// Returns what was detected, as labels and values.
    pub(super) fn facts(&self) -> Vec<(&'static str, String)> {
        let mut facts = vec![("Directory", self.kind.map_or("not recognized", kind_name).to_owned())];
        if !self.base_dns.is_empty() {
            facts.push(("Base DNs", self.base_dns.join("; ")));
        }
        let policy = match self.lockout {
            Some(Lockout::Never) if self.has_unknown_policy => {
                "unknown, because the directory hides a policy".to_owned()
            }
            Some(_) if self.has_unknown_policy => {
                format!("{}; a hidden policy may be stricter", describe(self.lockout))
            }
            Some(_) | None => describe(self.lockout),
        };
        facts.push(("Lockout policy", policy));
        facts
    }

    /// Returns the comment at the top of the file.
    pub(super) fn heading_lines(&self) -> Vec<String> {
        let facts = self.facts().into_iter().map(|(label, value)| format!("#   {label}: {}", quote::comment(&value)));
        ["# Written by `bindproxy init`, which detected:".to_owned()].into_iter().chain(facts).collect()
    }
}

pub(super) fn pin_file(server: &Server) -> String {
    format!("{}.pem", server.url.name)
}

/// Returns the rank of a server: the PDC emulator is first, because only it counts the failures at all domain
/// controllers, and a read-only controller is last.
pub(super) fn rank(directory: &Directory) -> u8 {
    let domain = &directory.domain;
    match domain.controller.as_deref().and_then(|controller| domain.is_pdc_emulator(controller)) {
        Some(true) => 0,
        Some(false) | None if directory.is_read_only() => 2,
        Some(false) | None => 1,
    }
}

fn kind_name(kind: Kind) -> &'static str {
    match kind {
        Kind::OpenLdap => "OpenLDAP",
        Kind::DirectoryServer389 => "389 Directory Server",
        Kind::FreeIpa => "FreeIPA",
        Kind::ActiveDirectory => "Active Directory or Samba",
        Kind::OpenDj => "OpenDJ",
    }
}

fn describe(lockout: Option<Lockout>) -> String {
    let policy = match lockout {
        None => return "unknown".to_owned(),
        Some(Lockout::Never) => return "no known policy locks accounts".to_owned(),
        Some(Lockout::After(policy)) => policy,
    };
    let failures = words::counted(u64::from(policy.max_failures), "failure");
    let window = match policy.window {
        Some(window) => format!("within {}", exact(window)),
        None => "without a successful login".to_owned(),
    };
    let duration = match policy.lockout {
        Some(duration) => format!("for {}", exact(duration)),
        None => "until an administrator unlocks it".to_owned(),
    };
    format!("after {failures} {window}, an account is locked {duration}")
}

fn exact(duration: Duration) -> String {
    match duration.as_secs() {
        seconds if seconds.is_multiple_of(3600) => words::counted(seconds / 3600, "hour"),
        seconds if seconds.is_multiple_of(60) => words::counted(seconds / 60, "minute"),
        seconds => words::counted(seconds, "second"),
    }
}
