//! Lets one member of the cluster at a time try the password of the reading account. All members have the same one, and a
//! wrong one must not lock the account.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::decide::Retention;
use bindproxy_core::store::{LdapVersion, Outcome, Verdict};

use super::{Attempt, Gate, WaitOutcome};
use crate::codec::code;
use crate::upstream::reader::coordinator::{Asked, Coordinator, Refused, Report};

const LIMIT: Duration = Duration::from_secs(10);

pub struct ReadingAccount(pub Arc<Gate>);

impl Coordinator for ReadingAccount {
    fn ask<'a>(&'a self, name: &'a str, attempt: &'a [u8]) -> Asked<'a> {
        Box::pin(async move {
            let Self(gate) = self;
            if let Some(cluster) = gate.cluster() {
                cluster.joined().await;
            }
            let credential = gate.cache.credential(LdapVersion::V3, name.as_bytes(), attempt);
            gate.learned(gate.cache.align_twins(&credential, gate.time.now()));
            match gate.take_turn(&credential, LIMIT).await {
                WaitOutcome::Go(attempt) => Ok(report(*attempt)),
                WaitOutcome::Answer(verdict) => Err(Refused::Before(verdict.code())),
                WaitOutcome::Failed(_) => Err(Refused::Busy),
            }
        })
    }
}

fn report(attempt: Attempt) -> Report {
    Box::new(move |upstream, result| {
        // After any other result, the next member may try too.
        if result == code::INVALID_CREDENTIALS {
            let verdict = Verdict::invalid_credentials();
            attempt.settle(Outcome::Verdict { verdict, upstream }, Retention::AsWithoutState);
        }
    })
}
