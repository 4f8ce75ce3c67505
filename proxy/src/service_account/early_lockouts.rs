//! Detects accounts that were locked earlier than the assumed lockout policy predicts, so that policy discovery can
//! end the safe verdict.

use std::sync::Arc;

use bindproxy_core::account::lockout_witnesses::BeforeRejection;
use bindproxy_core::account::{AccountState, read};

use super::inquiry::Inquiry;
use super::{ReadError, ServiceAccount};

impl ServiceAccount {
    /// Notes a lockout that came earlier than the assumed policy predicts, if `state` shows one. `before` is set if the
    /// account read has followed a rejected bind.
    pub fn note_lockout(&self, server: &Arc<str>, state: &AccountState, before: Option<BeforeRejection>) {
        if state.early_lockout.is_some()
            && self.is_in_bases(server, &state.dn)
            && self.early_lockouts.lock().note(server, state, before, self.clock.now())
        {
            self.to_recheck.survey_request.notify_one();
        }
    }
}

impl Inquiry<'_> {
    pub(super) async fn apply_early_lockouts(&mut self) -> Result<(), ReadError> {
        let (service_account, server) = (self.service_account, self.connection.target.name.clone());
        let policy_dns = service_account.early_lockouts.lock().policy_dns();
        self.fetch_policies(&policy_dns).await?;
        let dns = service_account.early_lockouts.lock().to_read_again(&server, service_account.clock.now());
        for dn in dns {
            let now = service_account.time_of(&server, &self.directory);
            let last_failure = match self.find(dn.as_bytes()).await {
                Ok(account) => read::state(&account.entry, &self.directory, now).ok().and_then(|it| it.last_failure),
                Err(error) if error.is_temporary() => return Err(error),
                Err(_) => None,
            };
            service_account.early_lockouts.lock().note_second_read(&server, &dn, last_failure);
        }
        service_account.early_lockouts.lock().apply(&server, Arc::make_mut(&mut self.directory));
        Ok(())
    }
}
