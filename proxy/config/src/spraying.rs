//! `spraying`: one password that is tried for many names.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{DAY, Seconds};

/// Password spraying detection finds passwords that fail for many accounts and reports the accounts that use them. Each
/// proxy counts failures separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[schemars(deny_unknown_fields)]
pub struct Spraying {
    /// How the proxy handles a bind with a sprayed password.
    pub mode: SprayingMode,
    /// The number of accounts for which a password must fail before it is considered sprayed.
    #[schemars(range(min = 3, max = 100))]
    pub names: u32,
    /// How long a failure counts toward detection, in seconds.
    #[schemars(range(min = 60, max = 7 * DAY))]
    pub window_seconds: Seconds,
}

impl Default for Spraying {
    fn default() -> Self {
        Self { mode: SprayingMode::Report, names: 10, window_seconds: Seconds(86_400) }
    }
}

/// How the proxy handles a bind with a sprayed password.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SprayingMode {
    /// Report the password, but process the bind normally.
    #[default]
    Report,
    /// Reject the bind as if the password were incorrect, unless the proxy has seen a successful login for that name or
    /// its account.
    Refuse,
}
