//! Lets one member of the cluster at a time try the password of the service account. All members have the same
//! password, so if it is wrong, five pods that each tried it once could lock the account.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::decision::step::StepResult;
use bindproxy_core::store::{Outcome, Verdict};
use zeroize::Zeroizing;

use super::Gate;
use super::attempt::Attempt;
use super::lease::NoLease;
use crate::codec::code;
use crate::service_account::coordinator::{Asked, Coordinator, Refused, Report};

pub struct ServiceAccountCoordinator(pub Arc<Gate>);

impl Coordinator for ServiceAccountCoordinator {
    fn ask<'a>(&'a self, name: &'a str, attempt: &'a [u8], limit: Duration) -> Asked<'a> {
        Box::pin(async move {
            let Self(gate) = self;
            if let Some(cluster) = gate.cluster() {
                cluster.joined().await;
            }
            match gate.acquire_lease(name.as_bytes(), attempt, tokio::time::sleep(limit)).await {
                Ok(lease) => Ok(report(Arc::clone(gate), lease, name.to_owned(), Zeroizing::new(attempt.to_vec()))),
                Err(NoLease::Refused(verdict)) => Err(Refused::Before(verdict.code())),
                Err(NoLease::Failed(_)) => Err(Refused::Busy),
            }
        })
    }

    fn time_since_flush(&self, name: &str) -> Option<Duration> {
        let Self(gate) = self;
        let now = gate.time().now();
        // A flush is timestamped slightly in the future, so ignore it until then. The failure of an earlier attempt
        // would count as flushed, and would not keep the other members from trying the password.
        let flushed_at = gate.cache().last_flush_of(name.as_bytes()).filter(|at| *at < now)?;
        Some(now.since(flushed_at))
    }
}

fn report(gate: Arc<Gate>, mut lease: Attempt, name: String, password: Zeroizing<Vec<u8>>) -> Report {
    Box::new(move |upstream, result| {
        // Cache only `invalidCredentials`. After any other result, the next member may try the password itself.
        if result == code::INVALID_CREDENTIALS {
            let outcome = Outcome::Verdict { verdict: Verdict::invalid_credentials(), upstream };
            lease.advance(&gate.present(name.as_bytes(), &password), StepResult::Answered(outcome));
        }
    })
}
