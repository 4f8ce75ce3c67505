//! Looks for accounts in the naming contexts that the base DNs omit, for `check --connect` and `init`.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::{Directory, policy_discovery, suffixes};
use bindproxy_help_desk::api::{CheckFinding, CheckResult};

use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::permits::Permits;
use crate::service_account::ServiceAccount;
use crate::upstream::unpooled_reads;

pub(crate) struct OmittedSuffix {
    pub(crate) dn: String,
    /// False if the naming context is empty, or its accounts are hidden.
    pub(crate) shows_accounts: bool,
}

pub(crate) async fn find(
    dialer: &Dialer,
    target: &Arc<Target>,
    service_account: &ServiceAccount,
    directory: &Directory,
    limit: Duration,
) -> Vec<OmittedSuffix> {
    let mut omitted = Vec::new();
    for dn in suffixes::omitted(directory) {
        let Some(permit) = Permits::new(1).try_take() else { continue };
        let sample = |directory: &Directory| policy_discovery::samples_below(std::slice::from_ref(dn), directory, 1);
        let found = unpooled_reads::ask(dialer, target, permit, service_account, sample, limit).await;
        omitted.push(OmittedSuffix { dn: dn.clone(), shows_accounts: found.is_ok_and(|it| !it.entries.is_empty()) });
    }
    omitted
}

impl OmittedSuffix {
    pub(super) fn finding(&self, directory: &Directory, server: &str) -> CheckFinding {
        let Self { dn, shows_accounts } = self;
        let message = if *shows_accounts {
            format!(
                "{dn} holds accounts that `explain`, `offenders --locked`, and the status page do not search; to include \
                 them, list it in directory.baseDNs together with {}",
                directory.base_dns.join("; ")
            )
        } else {
            format!(
                "{dn} is not searched and shows no account; if it has accounts, let the service account read them, and \
                 list all suffixes in directory.baseDNs"
            )
        };
        // An administrator who has listed the base DNs may have omitted this naming context on purpose.
        let is_oversight = *shows_accounts && !directory.has_configured_bases;
        CheckFinding {
            result: if is_oversight { CheckResult::Warning } else { CheckResult::Good },
            about: format!("other suffix at {server}"),
            message: Some(message),
        }
    }
}
