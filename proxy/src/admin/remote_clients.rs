//! Tries a directory on this host from the address that it sees for clients on other hosts.
//!
//! An account is read on the connection that carries its bind, so the service account needs the same access from that
//! address as from 127.0.0.1.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::Directory;
use bindproxy_core::client_origin::{ClientOrigin, REMOTE_SOURCE};
use bindproxy_help_desk::api::CheckFinding;

use crate::directory_server::connection::connect::{ConnectError, Dialer};
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::permits::Permits;
use crate::service_account::{ReadError, ServiceAccount};
use crate::upstream::targets::Targets;
use crate::upstream::unpooled_reads;

/// Returns `None` if all clients reach `target` from the same address. `surveyed` is what the service account has found
/// from 127.0.0.1.
pub(super) async fn finding(
    dialer: &Dialer,
    targets: &Targets,
    target: &Arc<Target>,
    surveyed: Option<&Directory>,
    limit: Duration,
) -> Option<CheckFinding> {
    let permit = Permits::new(1).try_take().filter(|_| targets.has_both_origins(target))?;
    let about = format!("{} from {REMOTE_SOURCE}", target.name);
    let mut connection = match dialer.connect_for(ClientOrigin::Remote, target, permit, limit).await {
        Ok(connection) => connection,
        Err(error @ ConnectError::OnlyLocal(_)) => return Some(CheckFinding::failed(about, &error.to_string())),
        Err(error) => return Some(failure(about, &error.to_string(), "let the server accept that address")),
    };
    let Some((service_account, local)) = targets.service_account.as_ref().zip(surveyed) else {
        return Some(match connection.probe(limit).await {
            Ok(()) => CheckFinding::good(about),
            Err(error) => failure(about, &error.to_string(), "let the server accept that address"),
        });
    };
    let problem = match service_account.survey(&mut connection, limit).await {
        Ok(remote) if shows_as_much(service_account, &remote, local) => return Some(CheckFinding::good(about)),
        Ok(_) => "less of the accounts or their policies can be read than from 127.0.0.1".to_owned(),
        Err(ReadError::CredentialsRefused(_)) => "directory.bindDN is rejected, but works from 127.0.0.1".to_owned(),
        Err(error) => error.to_string(),
    };
    // The service account keeps its last survey. A running proxy must not go on with this one.
    let _ = unpooled_reads::survey(dialer, target, Permits::new(1).try_take()?, service_account, limit).await;
    Some(failure(about, &problem, "let directory.bindDN log in and read from that address too"))
}

fn shows_as_much(service_account: &ServiceAccount, remote: &Directory, local: &Directory) -> bool {
    service_account.access_to(remote).reason == service_account.access_to(local).reason
        && remote.gaps.is_subset(&local.gaps)
        && remote.bases_without_accounts == local.bases_without_accounts
        && remote.lockout == local.lockout
}

fn failure(about: String, problem: &str, remedy: &str) -> CheckFinding {
    let message = format!("{problem}; the proxy connects from {REMOTE_SOURCE} for clients on other hosts, so {remedy}");
    CheckFinding::failed(about, &message)
}
