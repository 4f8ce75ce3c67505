//! Warns if soft lockout reads failure counts from a Windows domain controller that does not show all failures.

use std::sync::Arc;

use bindproxy_core::account::{Directory, controller};
use bindproxy_terminal::safe;

use super::targets::Targets;
use crate::directory_server::endpoint::Target;

/// Returns the problem and its remedy if `target` gets unknown passwords although the PDC emulator is another server.
///
/// Alice fails three times at her desktop, whose controller passes the failures to the PDC emulator. A third controller
/// still shows 0, so the soft lockout would forward the guesses that lock her account.
///
/// Health plays no part: while the PDC emulator is down, there is nothing to correct in the configuration.
pub fn warning(targets: &Targets, target: &Arc<Target>, directory: &Directory) -> Option<String> {
    let domain = &directory.domain;
    let has_soft_lockout = targets.service_account.as_ref()?.soft_lockout.is_some();
    if !has_soft_lockout || domain.is_pdc_emulator(domain.controller.as_ref()?)? || !targets.has_best_priority(target) {
        return None;
    }
    let (owner, dns) = (safe(controller::short_name(domain.pdc_emulator.as_ref()?)), safe(&domain.dns));
    Some(format!(
        "this controller has the best priority, but only the PDC emulator {owner} counts the failures on all \
         controllers, so guesses can lock accounts despite softLockout; list {owner} in upstreams with priority: 0, \
         and set priority: 1 on all others; discover.srv: _ldap._tcp.pdc._msdcs.{dns} follows the role as soon as DNS \
         is updated"
    ))
}
