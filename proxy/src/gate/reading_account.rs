//! Lets one member of the cluster try a new password of the reading account. All members have the same one, and a wrong
//! one must not lock the account.

use std::sync::Arc;
use std::time::Duration;

use super::{Attempt, Entry, Gate, WaitFor, WaitOutcome};
use crate::account::decide::Retention;
use crate::bind::{LdapVersion, Outcome, Source, Verdict};
use crate::codec::code;
use crate::upstream::reader::first_login::{Asked, FirstLogin, Refused, Report};

const LIMIT: Duration = Duration::from_secs(10);

pub struct ReadingAccount(pub Arc<Gate>);

impl FirstLogin for ReadingAccount {
    fn ask<'a>(&'a self, name: &'a str, password: &'a [u8]) -> Asked<'a> {
        Box::pin(async move {
            let Self(gate) = self;
            if let Some(cluster) = gate.cluster() {
                cluster.joined().await;
            }
            let credential = gate.cache.credential(LdapVersion::V3, name.as_bytes(), password);
            let turn = match gate.enter(&credential, Source::local(), None, gate.clock.now()) {
                Entry::Answer(verdict) => return Err(Refused::Before(verdict.code())),
                Entry::Go(attempt) => return Ok(report(attempt)),
                Entry::Wait(turn) => turn,
                Entry::Check(recheck) => WaitFor::Owner(Box::new(recheck.attempt)),
            };
            match gate.wait(turn, LIMIT).await {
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
