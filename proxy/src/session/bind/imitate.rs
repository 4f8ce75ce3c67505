//! Takes as long as a forwarded bind, without sending the password.

use std::time::Duration;

use super::BindExchange;
use crate::directory_server::connection::BindHistory;
use crate::refusal::Unanswered;
use crate::upstream::pool::CheckoutError;

/// A timer fires up to this much too late.
const TIMER_RESOLUTION: Duration = Duration::from_millis(1);

impl BindExchange<'_> {
    /// Reads the rootDSE on the connection that would carry the bind, and waits for the rest of `duration`. Unlike a
    /// pause alone, the read also takes longer when an attacker loads the pool or the directory.
    ///
    /// # Errors
    /// An error means that there is no connection to a directory.
    pub(super) async fn imitate_bind(&mut self, duration: Duration) -> Result<(), Unanswered> {
        let worker = self.session.worker.clone();
        let began = worker.shared.clock.precise();
        self.attach_for_sending().await?;
        // Send and leave behind what a guess would, or an attacker could count the round trips of this bind or the next.
        if self.session.link.would_pass_for_first_bind() {
            self.send_first_bind().await?;
        }
        let mut own = self.session.link.own().ok_or(CheckoutError::Unavailable)?;
        if own.binds() == BindHistory::NoBind {
            self.send_anonymous_bind().await?;
            self.session.link.own().ok_or(CheckoutError::Unavailable)?.count_first_bind_as_rejected();
        } else if own.read_root(worker.with_settings(|settings| settings.request_timeout)).await.is_err() {
            // The client still gets its rejection, because some servers allow no search before a bind.
            self.session.link.drop_connection();
        }
        self.session.link.log_out_and_detach(&worker.pool, &self.session.operations);
        let rest = duration.saturating_sub(began.elapsed() + TIMER_RESOLUTION);
        if !rest.is_zero() {
            tokio::time::sleep(rest).await;
        }
        Ok(())
    }
}
