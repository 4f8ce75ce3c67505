//! The proxy that runs on this host.

use std::path::PathBuf;

use bindproxy_client::{Form, Verb};
use bindproxy_help_desk::api::StatusReport;

use super::error::ClusterError;
use crate::cli::ask::{self, RunningProxy};
use crate::cli::{AdminArgs, Output, reload};

/// Makes the proxy with these configuration files apply them. Returns its confirmation.
pub(super) fn reload(files: &[PathBuf]) -> Result<String, ClusterError> {
    let answer = reload::by_admin_port(&find(files)?, false, Form::Text).map_err(failed)?;
    let text = answer.text.trim_end().to_owned();
    if answer.is_good { Ok(text) } else { Err(ClusterError::Failed(text)) }
}

pub(super) fn status(files: &[PathBuf]) -> Result<StatusReport, ClusterError> {
    let answer = find(files)?.ask(&Verb::Status, Form::Json).map_err(failed)?;
    serde_json::from_str(&answer.text).map_err(|error| failed(error.into()))
}

fn find(files: &[PathBuf]) -> Result<RunningProxy, ClusterError> {
    let options = AdminArgs { config: files.to_vec(), admin: None, token_file: None, output: Output::Text };
    let proxy = ask::find_proxy(None, &options).map_err(failed)?;
    proxy.ok_or_else(|| ClusterError::Input("the address of this host's proxy is unknown".to_owned()))
}

fn failed(error: anyhow::Error) -> ClusterError {
    ClusterError::Failed(format!("{error:#}"))
}
