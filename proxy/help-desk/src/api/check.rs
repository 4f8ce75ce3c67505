//! The answer of `check --connect`.

use bindproxy_terminal::explanation;
use serde::{Deserialize, Serialize};

/// The answer to `/api/v1/check`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CheckReport {
    pub findings: Vec<CheckFinding>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CheckFinding {
    pub result: CheckResult,
    /// What was checked: a server, or one of its properties, such as `lockout at dc1`.
    pub about: String,
    /// The problem and its fix, or a detail about a check that passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CheckResult {
    Good,
    Warning,
    Failed,
}

impl CheckReport {
    pub fn is_good(&self) -> bool {
        self.findings.iter().all(|finding| finding.result != CheckResult::Failed)
    }
}

impl CheckFinding {
    pub fn good(about: String) -> Self {
        Self { result: CheckResult::Good, about, message: None }
    }

    pub fn warning(about: String, message: &str) -> Self {
        Self { result: CheckResult::Warning, ..Self::failed(about, message) }
    }

    /// Escapes `error`, which may contain text from the server.
    pub fn failed(about: String, error: &str) -> Self {
        Self { result: CheckResult::Failed, about, message: Some(explanation(error)) }
    }
}
