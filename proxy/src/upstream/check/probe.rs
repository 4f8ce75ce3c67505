//! The probe that decides whether the proxy keeps its listening port open: a read of the rootDSE at every address of
//! every server.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use super::diagnosis::diagnose;
use super::{CheckError, read_root_at, send_unbind};
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::connection::implicit_login::FirstUse;
use crate::directory_server::health::address::Observation;
use crate::directory_server::health::outage::Failure;
use crate::directory_server::target::Target;
use crate::directory_server::target::addresses::Address;
use crate::upstream::targets::Targets;

/// Returns true as soon as one server answers.
///
/// Repeated timeouts do not count against a server. Probes are ten times as frequent as health checks, so a short pause
/// would mark it down.
pub async fn reaches_any(dialer: &Dialer, targets: &Targets, limit: Duration) -> bool {
    let probes: FuturesUnordered<_> = targets.iter().map(|target| reaches(dialer, target, targets, limit)).collect();
    probes.any(std::future::ready).await
}

async fn reaches(dialer: &Dialer, target: &Arc<Target>, targets: &Targets, limit: Duration) -> bool {
    let policy = &targets.policy.health_check;
    let mut errors = Vec::new();
    let addresses = dialer.addresses(target, limit).await.unwrap_or_else(|error| {
        errors.push(error.into());
        Vec::new()
    });
    let probe = |address: Arc<Address>| async {
        let read = read_root_at(dialer, target, address.clone(), &targets.check_mark, FirstUse::Check, limit).await;
        (address, read)
    };
    let mut probes: FuturesUnordered<_> = addresses.into_iter().map(probe).collect();
    let mut is_silent = false;
    while let Some((address, read)) = probes.next().await {
        match read {
            Ok((mut connection, _)) => {
                address.note_received(dialer.clock.now());
                target.observe(&address, Observation::Answered);
                send_unbind(&mut connection).await;
                return true;
            }
            Err(error) if error.failure() == Some(Failure::Timeout) => {
                is_silent = true;
                // A server that no longer refuses connections may be starting, and is worth waiting for.
                if address.health().rejects_connections() {
                    error.note(target, &address, policy, dialer.clock.now());
                }
            }
            Err(error) => {
                error.note(target, &address, policy, dialer.clock.now());
                errors.push(error);
            }
        }
    }
    if !is_silent {
        target.record_check(Err(diagnose(target, &CheckError::most_informative(errors, limit))), policy);
    }
    false
}
