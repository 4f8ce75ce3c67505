//! Finds out which sources a flush has unblocked, and which accounts remain blocked.
//!
//! Every member has the records of all accounts, so this member's records decide. A flush therefore reports the blocks
//! that it ended even if the directory is down, or the guesses came through another member.

use std::time::Duration;

use bindproxy_core::account::AccountId;
use bindproxy_core::store::record::RecordKey;
use bindproxy_core::time::ProcessTick;
use bindproxy_help_desk::api::FlushedBlocks;

use super::blocked_accounts::AccountBlock;
use super::{Api, hints};

/// Time limit for looking up the names of the users who remain blocked. It is longer than the wait for a member that
/// does not answer.
const NAMING_TIMEOUT: Duration = Duration::from_secs(4);
/// The name lookup also ends this long after the request began. If the HTTP request reached its 15 s limit, a flush
/// that has taken effect would be reported as failed.
const NAMING_ENDS_AFTER: Duration = Duration::from_secs(13);

/// The blocks of sources that were in force just before a flush.
pub(super) struct BlocksBefore {
    extra_guesses: u32,
    blocks: Vec<AccountBlock>,
}

impl Api {
    /// Returns `None` if the configuration blocks no source.
    pub(super) fn blocks_before_flush(&self) -> Option<BlocksBefore> {
        let extra_guesses = self.enforced_guess_limit()?;
        Some(BlocksBefore { extra_guesses, blocks: self.blocks(extra_guesses) })
    }

    /// Returns a message if the user who was just flushed is still blocked, or may be. `failed_lookup` says why the
    /// user's account is unknown.
    pub(super) fn still_blocked(&self, accounts: &[AccountId], failed_lookup: Option<&str>) -> Option<String> {
        let extra_guesses = self.enforced_guess_limit()?;
        if let Some(problem) = failed_lookup {
            return (!self.blocks(extra_guesses).is_empty()).then(|| {
                format!(
                    "This user may still be blocked, because the account could not be looked up: {problem}. Repeat the \
                     flush when the directory answers."
                )
            });
        }
        let mut records = accounts.iter().map(|account| self.shared.gate.cache().record(RecordKey::Account(*account)));
        let block = records.find_map(|record| self.block_in(&record, extra_guesses))?;
        Some(format!("This user still cannot log in {}. Repeat the flush.", block.place()))
    }

    pub(super) async fn blocks_after_flush(
        &self,
        before: Option<BlocksBefore>,
        began: ProcessTick,
    ) -> Option<FlushedBlocks> {
        let BlocksBefore { extra_guesses, blocks } = before?;
        let mut result = FlushedBlocks::default();
        let mut still_blocked = 0;
        for AccountBlock { account, last_flush, mut report } in blocks {
            let record = self.shared.gate.cache().record(account);
            if self.block_in(&record, extra_guesses).is_some() {
                still_blocked += 1;
            } else if record.failures_forgotten_at() != last_flush {
                hints::describe_block(&mut report, &self.settings.load(), None, "");
                // A hint for finding the attacker needs the user's login, which the account's record does not have.
                report.sources.iter_mut().for_each(|source| source.hint = None);
                result.ended.push(report);
            }
        }
        if still_blocked > 0 {
            let limit = naming_limit(self.shared.clock.now().since(began));
            let named = tokio::time::timeout(limit, self.blocked_now()).await;
            result.remaining = named.map(|list| list.blocked).unwrap_or_default();
            result.more_may_remain = result.remaining.len() < still_blocked;
        }
        Some(result)
    }
}

fn naming_limit(elapsed: Duration) -> Duration {
    NAMING_TIMEOUT.min(NAMING_ENDS_AFTER.saturating_sub(elapsed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn looking_up_blocked_users_is_limited_to_the_requests_remaining_time() {
        let limits = [0, 9, 12, 14].map(|seconds| naming_limit(Duration::from_secs(seconds)).as_secs());
        assert_eq!(limits, [4, 4, 1, 0]);
    }
}
