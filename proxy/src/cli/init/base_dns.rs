//! Verifies that a DN given with `--base-dn` exists.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::{Directory, policy_discovery, suffixes};
use bindproxy_terminal::whole;

use crate::cli::error::InitError;
use crate::codec::search::Search;
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::permits::Permits;
use crate::service_account::ServiceAccount;
use crate::upstream::unpooled_reads;

/// A directory responds to a hidden entry as it does to a missing one. So a base DN is accepted if its whole naming
/// context is hidden, as it is before the service account has its access rule.
pub(super) async fn verify(
    dialer: &Dialer,
    target: &Arc<Target>,
    service_account: &ServiceAccount,
    directory: &Directory,
    base: &str,
    limit: Duration,
) -> Result<(), InitError> {
    let is_visible = async |dn: &str| {
        let searches = |directory: &Directory| {
            let mut searches = policy_discovery::samples_below(&[dn.to_owned()], directory, 1);
            searches.push(Search::of_entry(dn, &["objectClass"]));
            searches
        };
        let found =
            unpooled_reads::ask(dialer, target, Permits::new(1).try_take()?, service_account, searches, limit).await;
        Some(!found.ok()?.entries.is_empty())
    };
    let contexts = &directory.naming_contexts;
    let context = contexts.iter().filter(|context| suffixes::is_within(base, context)).max_by_key(|it| it.len());
    let problem = match (is_visible(base).await, context) {
        (Some(true), _) => return Ok(()),
        (_, None) if contexts.iter().any(|context| !context.is_empty()) => {
            format!("does not exist at {}; use a DN below {}", target.endpoint, whole(&contexts.join(" or ")))
        }
        (Some(false), Some(context)) if is_visible(context).await == Some(true) => format!(
            "does not exist at {}, or is hidden; check the spelling, and if it is correct, {}",
            target.endpoint,
            whole(&service_account.advice_for(directory))
        ),
        (Some(false) | None, _) => return Ok(()),
    };
    Err(InitError::Input(format!("--base-dn \"{}\" {problem}", whole(base))))
}
