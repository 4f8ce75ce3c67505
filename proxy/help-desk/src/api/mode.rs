//! Whether a process enforces its decisions or is in shadow mode, as `status` shows it.

use std::fmt;

use bindproxy_config::{CacheMode, Config};
use serde::{Deserialize, Serialize};

/// The mode of the LDAP listeners of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Mode {
    Enforce,
    Shadow,
    /// Some listeners are in shadow mode, and others are not.
    Mixed,
    /// `bindproxy bypass` overrides the configuration.
    Bypass,
    /// The process did not answer, or its release does not tell its mode.
    #[default]
    #[serde(other)]
    Unknown,
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Enforce => "Enforce",
            Self::Shadow => "Shadow",
            Self::Mixed => "mixed",
            Self::Bypass => "Bypass",
            Self::Unknown => "unknown",
        })
    }
}

/// What a member tells the others about its mode.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ModeReport {
    pub mode: Mode,
    /// The listeners in shadow mode, sorted. Empty unless the mode is mixed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shadow_listeners: Vec<String>,
}

impl ModeReport {
    pub fn of(config: &Config) -> Self {
        let listeners_in = |mode| {
            let listeners = config.listeners.iter().filter(|listener| listener.mode(&config.cache) == Some(mode));
            listeners.map(|listener| listener.name.clone()).collect::<Vec<_>>()
        };
        let mut shadow_listeners = listeners_in(CacheMode::Shadow);
        shadow_listeners.sort();
        if shadow_listeners.is_empty() {
            Self { mode: Mode::Enforce, shadow_listeners }
        } else if listeners_in(CacheMode::Enforce).is_empty() {
            Self { mode: Mode::Shadow, shadow_listeners: Vec::new() }
        } else {
            Self { mode: Mode::Mixed, shadow_listeners }
        }
    }
}

impl fmt::Display for ModeReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.mode {
            Mode::Mixed => write!(f, "Shadow only at {}", self.shadow_listeners.join(" and ")),
            Mode::Enforce | Mode::Shadow | Mode::Bypass | Mode::Unknown => self.mode.fmt(f),
        }
    }
}
