//! Ends a session whose request the directory has not answered, at a moment that lets the client fail over.

use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use super::{Next, Session};
use crate::config::WhenDown;
use crate::metrics::{Operation, RequestResult, UpstreamResult};
use crate::net::stream::Transport;
use crate::refusal::{Closing, End, Unanswered};
use bindproxy_core::failover::{Observation, Reach};

/// While the proxy's port or Unix socket is open, a client that gets no answer keeps its connection for at least this long. Dovecot
/// reconnects without a pause, and would do so hundreds of times a second.
const MIN_CONNECTION_AGE: Duration = Duration::from_secs(1);
/// How long a client waits for the proxy to decide whether it closes its listening port.
const DECISION_TIMEOUT: Duration = Duration::from_secs(1);

impl Session {
    /// Counts the outstanding operations as failed, and disconnects the client.
    pub(super) fn give_up(&self, result: UpstreamResult, end: End) -> Next {
        for request in self.operations.requests() {
            let kind = Operation::from_tag(request);
            self.worker.shared.metrics.request(kind, RequestResult::Error);
            if let Some(attached) = self.link.attached() {
                attached.target().metrics.request(kind, result);
            }
        }
        Next::Disconnect(end)
    }

    /// Disconnects the client if the directory has not answered an extended operation in time.
    pub(super) fn expire_extended(&self) -> Next {
        let timeout = self.worker.with_settings(|settings| settings.request_timeout);
        match self.operations.oldest_extended() {
            Some(since) if self.worker.now().since(since) >= timeout => {
                self.give_up(UpstreamResult::Timeout, Unanswered::TimedOut.into())
            }
            Some(_) | None => Next::Continue,
        }
    }

    /// Reports a request that has waited since `since`. Returns true if the proxy's listening port is closed and the
    /// request will get no answer. Its client would otherwise wait until TCP gives up, although its next address may
    /// work.
    pub(super) fn waits_in_vain(&self, since: ProcessTick) -> bool {
        let Some(attached) = self.link.attached().filter(|it| it.address().plan().reach != Reach::Answering) else {
            return false;
        };
        attached.target().observe(attached.address(), Observation::Unanswered { since });
        self.listener.when_down == WhenDown::Refuse
            && self.worker.shared.dialer.reachability.is_cut_off()
            && attached.address().plan().has_lost_request(self.worker.now().since(since))
    }

    /// Waits until the client's connection may be closed.
    ///
    /// libldap tries its next address only if it cannot connect, and many applications reconnect only once. So if no
    /// server can be reached, the proxy must close its listening port before it disconnects the client.
    pub(super) async fn wait_before_closing(&self, end: &End) {
        let (is_lost, may_be_outage) = match end {
            End::Unanswered(Unanswered::ConnectionLost) | End::Explained(Closing::AnswerCutShort, _) => (true, true),
            End::Unanswered(cause) => (false, *cause == Unanswered::NoServer),
            _ => return,
        };
        let reachability = &self.worker.shared.dialer.reachability;
        let waiting = async {
            if may_be_outage && !self.worker.with_settings(|settings| settings.targets.has_untroubled_server()) {
                let _ = tokio::time::timeout(DECISION_TIMEOUT, reachability.confirm()).await;
            }
            // A client that has lost its server should go on to a healthy one at once.
            let has_working_server = self.worker.with_settings(|settings| settings.targets.has_working_server());
            if !(is_lost && has_working_server) || reachability.is_cut_off() {
                tokio::time::sleep(MIN_CONNECTION_AGE.saturating_sub(self.handle.age(self.worker.now()))).await;
            }
        };
        // A Unix socket stays open, so its client could reconnect at once.
        let closes_port =
            self.listener.when_down == WhenDown::Refuse && !matches!(self.client.transport, Transport::Unix(_));
        tokio::select! {
            biased;
            () = reachability.until_ports_are_closed(), if closes_port => {}
            () = waiting => {}
        }
    }
}
