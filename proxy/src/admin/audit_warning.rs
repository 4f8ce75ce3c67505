//! The warning of `status` about an audit output that cannot be written.

use crate::config::{Config, unwritable_audit_file};
use crate::status::Status;

/// Returns a warning if audit events are being lost. An audit file that cannot be written is reported even before its
/// first event is lost.
pub(super) fn audit_warning(config: &Config, status: &Status) -> Option<String> {
    match status.audit_loss(&config.audit.as_ref()?.output) {
        Some(reason) => Some(format!("audit.output: the latest audit events are lost: {reason}")),
        None => unwritable_audit_file(config).map(|problem| problem.to_string()),
    }
}
