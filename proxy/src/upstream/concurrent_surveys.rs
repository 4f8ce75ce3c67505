//! Surveys several servers at once, so that the timeouts of silent ones do not add up. A survey finds out how a
//! directory locks accounts, and whether their state can be read.
//!
//! Only the service account's logins take turns, in the order of the configuration. They all need the same permission
//! to try that account's password, so the login at a healthy server would otherwise spend its time limit waiting for
//! the login at a silent server.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::Directory;
use futures_util::future::join_all;
use tokio::sync::oneshot;

use super::unpooled_reads::InquiryError;
use crate::directory_server::connection::UpstreamConnection;
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::permits::Permits;
use crate::service_account::{ReadError, ServiceAccount};

/// What was found out about a server's lockout policy and account state, or `None` if the server was not asked.
pub(super) type SurveyResult = Option<Result<Arc<Directory>, InquiryError>>;

/// Returns one result for each of `targets`.
pub(super) async fn run(
    dialer: &Dialer,
    targets: &[&Arc<Target>],
    service_account: &ServiceAccount,
    limit: Duration,
) -> Vec<SurveyResult> {
    let mut results = once(dialer, targets, service_account, limit).await;
    for (target, result) in targets.iter().zip(&mut results) {
        if matches!(result, Some(Ok(_))) && service_account.has_new_evidence_for(&target.name) {
            *result = once(dialer, &[target], service_account, limit).await.pop().flatten();
        }
    }
    results
}

async fn once(
    dialer: &Dialer,
    targets: &[&Arc<Target>],
    service_account: &ServiceAccount,
    limit: Duration,
) -> Vec<SurveyResult> {
    let mut surveys = Vec::new();
    let mut last_turn = None;
    for target in targets {
        let (turn, end_of_turn) = oneshot::channel();
        let previous_turn = last_turn.replace(end_of_turn);
        surveys.push(async move {
            let connection = connect(dialer, target, service_account, limit, targets.len() > 1).await;
            if let Some(previous_turn) = previous_turn {
                let _ = previous_turn.await;
            }
            let result = match connection? {
                Ok(mut connection) => {
                    service_account.survey_in_turn(&mut connection, limit, turn).await.map_err(Into::into)
                }
                Err(error) => Err(error),
            };
            service_account.note_survey_attempt();
            Some(result)
        });
    }
    join_all(surveys).await
}

/// Connects to a server. If other servers are surveyed at the same time (`has_rivals`), this one must also respond
/// first, so that the service account's login there cannot delay its logins at the others.
async fn connect(
    dialer: &Dialer,
    target: &Arc<Target>,
    service_account: &ServiceAccount,
    limit: Duration,
    has_rivals: bool,
) -> Option<Result<UpstreamConnection, InquiryError>> {
    let permits = Permits::new(u32::MAX);
    let mut connection = match dialer.connect(target, permits.try_take()?, limit).await {
        Ok(connection) => connection,
        Err(error) => return Some(Err(error.into())),
    };
    if !has_rivals || service_account.id().is_none() {
        return Some(Ok(connection));
    }
    Some(match service_account.await_response(&mut connection, limit).await {
        Ok(()) => Ok(connection),
        Err(silence @ ReadError::TakesNoBinds(_)) => Err(silence.into()),
        // Some servers close the connection of an anonymous client, but accept logins.
        Err(_) => dialer.connect(target, permits.try_take()?, limit).await.map_err(Into::into),
    })
}
