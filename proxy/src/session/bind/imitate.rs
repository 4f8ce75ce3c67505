//! Takes as long as a forwarded bind, without sending the password.

use std::time::Duration;

use super::BindExchange;
use crate::refusal::Unanswered;
use crate::upstream::pool::{CheckoutError, Need};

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
        self.attach(Need::SimpleBind).await?;
        let mut own = self.session.link.own().ok_or(CheckoutError::Unavailable)?;
        // The client gets its rejection even if the read fails, because some servers allow no search before a bind.
        if own.read_root(worker.with_settings(|settings| settings.request_timeout)).await.is_err() {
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
