//! Keeps a client's later bind from being the first on a connection.
//!
//! An MFA gateway takes the first bind of a connection for the application's service account, and exempts it from the
//! second factor. A user who denies the prompt would then log in. Some gateways count only the binds that succeed.

use std::time::Duration;

use super::BindExchange;
use super::forward::Sent;
use crate::codec::bind::Bind;
use crate::directory_server::connection::{BindHistory, PolicyControl};
use crate::log_throttle::LogThrottle;
use crate::refusal::Unanswered;

impl BindExchange<'_> {
    /// Sends a bind in place of the client's first one: anonymously, or else as the proxy's service account.
    pub(super) async fn send_first_bind(&mut self) -> Result<(), Unanswered> {
        self.send_anonymous_bind().await?;
        // On a dedicated connection, the anonymous bind stands for one that the proxy has rejected. The gateway has now
        // seen what it would see without the proxy, and may reject a third bind.
        let is_dedicated = self.session.link.is_dedicated();
        let Some(mut own) =
            self.session.link.own().filter(|own| own.binds() < BindHistory::OneAccepted && !is_dedicated)
        else {
            return Ok(());
        };
        let worker = &self.session.worker;
        let (service_account, limit) = worker.with_settings(|settings| {
            (settings.targets.service_account.clone(), settings.targets.policy.connect_timeout_seconds.duration())
        });
        let upstream = own.target().upstream.clone();
        // Between the steps of a SASL login, Samba would serve the client as the service account.
        if let Some(service_account) = service_account.filter(|_| self.request.is_simple()) {
            if own.log_in_as(&service_account, limit).await {
                return Ok(());
            }
            if !own.is_clean() {
                self.session.link.drop_connection();
                self.attach_for_sending().await?;
                if self.session.link.would_pass_for_first_bind() {
                    self.send_anonymous_bind().await?;
                }
            }
        }
        // Most directories that reject anonymous binds have no gateway, so the client's bind goes on.
        static LOG: LogThrottle = LogThrottle::every(Duration::from_secs(86_400));
        if LOG.is_due(self.session.worker.now()) {
            tracing::warn!(
                %upstream,
                "the directory rejects anonymous binds, and no service account could log in instead, so an MFA gateway \
                 may exempt a user from the second factor; if this upstream is one, set \
                 upstreamPolicy.reuseConnections: false"
            );
        }
        Ok(())
    }

    pub(super) async fn send_anonymous_bind(&mut self) -> Result<(), Unanswered> {
        let anonymous = Bind::simple(1, "", b"");
        let started = self.session.worker.shared.clock.precise();
        if let Sent::Slow(mut slow) = self.write(&anonymous, PolicyControl::AsSent, started).await? {
            self.wait_while_client_does(&mut slow, &anonymous).await?;
        }
        Ok(())
    }
}
