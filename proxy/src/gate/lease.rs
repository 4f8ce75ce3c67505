//! Gets the lease (the cluster-wide right to go ahead) for one of the proxy's own attempts: logging in the service
//! account, or taking the per-account lock. These go through the same decision flow as the binds of clients, so that
//! only one member makes them at a time. The metrics leave them out.

use std::pin::pin;
use std::sync::Arc;

use bindproxy_core::decision::step::{FlowError, Protection, Request, Step, StepResult};
use bindproxy_core::store::{LdapVersion, Source, Verdict};
use futures_util::future::maybe_done;

use super::Gate;
use super::attempt::{Attempt, Lookup, Presented, await_equal};

/// The reason why an attempt does not get the lease, the right to be sent to the directory.
pub(super) enum NoLease {
    /// The directory has given this answer to the same name and password.
    Refused(Arc<Verdict>),
    Failed(FlowError),
}

impl Gate {
    pub(super) fn present<'a>(self: &'a Arc<Self>, name: &'a [u8], password: &'a [u8]) -> Presented<'a> {
        let request = Request::without_controls(name, password);
        Presented { gate: self, request, now: self.clock.now(), origin: None, sprays: None }
    }

    /// Returns the attempt at [`Step::Send`], as soon as no member has an identical attempt in flight. Gives up
    /// when `stop` completes.
    pub(super) async fn acquire_lease(
        self: &Arc<Self>,
        name: &[u8],
        password: &[u8],
        stop: impl Future<Output = ()>,
    ) -> Result<Attempt, NoLease> {
        let credential = self.cache.hasher().credential(LdapVersion::V3, name, password);
        let begun = self.present(name, password).begin(&credential, Source::local(), Protection::default());
        let (mut attempt, mut step) = match begun {
            Lookup::Remembered(verdict) | Lookup::Blocked(verdict) => return Err(NoLease::Refused(verdict)),
            Lookup::Open(attempt, step) => (attempt, step),
        };
        // A wait may succeed at the very moment at which it is stopped, so the next wait may poll `stop` again.
        let mut stop = pin!(maybe_done(stop));
        loop {
            let happened = match step {
                Step::AwaitIdentical(ticket) => await_equal(ticket, &mut stop).await,
                Step::AskCoordinator => attempt.ask_coordinator(&mut stop).await,
                // No client can observe the timing of the proxy's own attempts.
                Step::Imitate { duration: _ } => StepResult::Imitated(Ok(())),
                Step::Send { unprotected: _ } => return Ok(attempt),
                Step::Refuse { verdict, .. } => return Err(NoLease::Refused(verdict)),
                Step::Fail(error) => return Err(NoLease::Failed(error)),
                // These steps occur only if account state is read, or after the bind was sent.
                Step::Lock { .. } | Step::TakeSlot(_) | Step::Read { .. } | Step::PassAnswer(_) => {
                    return Err(NoLease::Failed(FlowError::NoDirectory));
                }
            };
            (step, _) = attempt.advance(&self.present(name, password), happened);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::worker::tests::worker;

    #[test]
    fn a_bind_is_forwarded_at_once_after_thousands_of_identical_waiting_binds_were_abandoned() {
        let gate = &worker().shared.gate;
        let credential = gate.cache.hasher().credential(LdapVersion::V3, b"uid=alice", b"secret");
        let begin = || gate.present(b"uid=alice", b"secret").begin(&credential, Source::local(), Protection::default());
        let Lookup::Open(first, Step::Send { .. }) = begin() else { panic!("the first one goes") };
        for _ in 0..100_000 {
            assert!(
                matches!(begin(), Lookup::Open(_, Step::AwaitIdentical(_))),
                "dropped, as by a client that gave up"
            );
        }
        drop(first);
        assert!(matches!(begin(), Lookup::Open(_, Step::Send { .. })), "nobody is left before it");
    }
}
