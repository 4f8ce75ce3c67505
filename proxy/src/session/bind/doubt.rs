//! Examines the answer of a server that may be empty or incomplete.
//!
//! A server that lacks an account rejects its correct password too, so the client must not see that rejection. But a
//! server that has the account has counted the failure, and would lock the account if the bind were forwarded again. So
//! unless the server shows the account, the rejection is cached as *unconfirmed*, and neither this bind nor its
//! repetitions get an answer. The failure is removed from the cache when a complete server can take the bind.

use bindproxy_core::store::Verdict;

use super::BindExchange;
use super::answer::{Account, Answer};
use crate::codec::code;
use crate::refusal::Unanswered;
use crate::upstream::pool::Canary;

impl BindExchange<'_> {
    /// Finds out whether the server has the account. `canary` is set if the bind was sent to test the server.
    pub(super) async fn examine(&mut self, mut answer: Answer, canary: Option<Canary>) -> Result<Answer, Unanswered> {
        let (worker, bind) = (self.session.worker.clone(), self.request);
        let routing = &worker.pool.routing;
        let Some(mut own) = self.session.link.own() else { return Err(Unanswered::ConnectionLost) };
        let has_logged_in = answer.refused_at.is_none();
        // slapd sends the password policy control only for an entry that it has.
        let is_shown = !has_logged_in
            && (answer.verdict.as_ref().is_some_and(Verdict::has_password_policy_control)
                || self.account_found_at.as_ref() == Some(&answer.upstream)
                || own.shows_account(routing, bind).await);
        let is_logged_in = canary.is_some() && own.finish_canary_login(routing, bind, has_logged_in).await;
        if is_shown || is_logged_in {
            return Ok(Answer { account: Account::Shown, ..answer });
        }
        // Do not cache this rejection. The client was sent here only to test a primary that looks empty, and its next
        // bind goes to the healthy standby, whose answer is cached. Caching this rejection would keep a correct
        // password from reaching that standby.
        let rejection = answer.verdict.take().filter(|it| it.code() == code::INVALID_CREDENTIALS);
        match rejection.filter(|_| canary != Some(Canary::Writer)) {
            Some(rejection) => {
                Ok(Answer { verdict: Some(rejection.unconfirmed()), account: Account::InDoubt, ..answer })
            }
            None => {
                self.session.link.drop_connection();
                Err(Unanswered::MayLackEntry)
            }
        }
    }
}
