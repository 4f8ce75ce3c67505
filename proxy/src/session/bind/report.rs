//! Reports the outcome of a bind to the metrics, the log, and the device reports.

use bindproxy_core::decision::flow::{Flow, FlowNews, PreventedLockout};
use bindproxy_core::decision::judge::{Block, BlockedSources};
use bindproxy_core::decision::step::{BindOutcome, RefusalReason};
use bindproxy_core::stats::obstacles::Obstacle;
use bindproxy_core::stats::{Device, Failed, PasswordCounter};
use bindproxy_core::store::{Credential, NameKey, Verdict, VerdictClass};
use bindproxy_core::time::ProcessTick;
use tracing::level_filters::LevelFilter;

use super::answer::Answer;
use crate::codec::bind::{Bind, Method};
use crate::codec::code;
use crate::directory_server::connection::BindHistory;
use crate::gate::{NewBlock, NewPreventedLockout};
use crate::logged_name::LoggedName;
use crate::metrics::{AuditResult, BindDecision, BindResult, UnprotectedAttempt};
use crate::refusal::{Denial, Refusal, Unanswered};
use crate::service_account::{is_about_account, obstacle_in};
use crate::session::Session;

#[derive(Clone, Copy)]
pub(in crate::session) struct BindReport<'a> {
    session: &'a Session,
}

impl<'a> BindReport<'a> {
    pub(in crate::session) fn new(session: &'a Session) -> Self {
        Self { session }
    }

    /// Counts an answered bind. The metrics include it in the requests, so it must not be counted there again.
    ///
    /// It is private, so that a bind that the proxy rejects can only be counted by [`Self::rejected`], which logs it.
    fn count(self, decision: BindDecision, result: BindResult) {
        self.session.worker.shared.metrics.bind(decision, result);
        let answered = if result == BindResult::Success { BindHistory::OneAccepted } else { BindHistory::NoneAccepted };
        self.session.link.note_answered_bind(answered);
    }

    #[inline]
    fn rejected(self, name: &[u8], decision: BindDecision, result: BindResult, reason: &'static str) {
        self.count(decision, result);
        if LevelFilter::current() >= LevelFilter::DEBUG {
            self.log_rejection(name, decision, reason);
        }
    }

    #[cold]
    fn log_rejection(self, name: &[u8], decision: BindDecision, reason: &'static str) {
        tracing::debug!(
            name = (!name.is_empty()).then(|| tracing::field::display(self.logged_name(name))),
            source = %self.session.source,
            listener = %self.session.listener.name,
            decision = decision.label(),
            reason,
            "bind rejected by the proxy"
        );
    }

    /// Counts a bind that a rule of the proxy forbids.
    pub(in crate::session) fn forbidden(self, name: &[u8], refusal: Refusal) {
        self.rejected(name, BindDecision::LocalRefusal, BindResult::Other, refusal.cause());
    }

    pub(super) fn unavailable(self, name: &[u8], cause: Unanswered) {
        self.rejected(name, BindDecision::Unavailable, BindResult::Error, cause.cause());
    }

    /// Counts a bind that shares the result of an identical one, if that result is not `invalidCredentials`.
    pub(super) fn coalesced(self, name: &[u8]) {
        let (decision, reason) = described(RefusalReason::Coalesced);
        self.rejected(name, decision, BindResult::Other, reason);
    }

    pub(super) fn sasl_step(self, result: BindResult) {
        self.count(BindDecision::Sasl, result);
    }

    /// Counts a password that the proxy rejected as incorrect.
    #[inline]
    pub(in crate::session) fn suppressed(
        self,
        key: NameKey,
        name: &[u8],
        failed: Failed,
        reason: RefusalReason,
        now: ProcessTick,
    ) {
        let (decision, reason) = described(reason);
        self.rejected(name, decision, BindResult::InvalidCredentials, reason);
        self.session.worker.shared.metrics.lockout_attempt_prevented();
        self.failed(key, name, failed, now);
    }

    /// Counts a bind from a blocked source. Its password may be correct, so it does not count as a device's failure.
    pub(in crate::session) fn blocked(self, name: &[u8]) {
        let (decision, reason) = described(RefusalReason::Blocked);
        self.rejected(name, decision, BindResult::InvalidCredentials, reason);
        self.session.worker.shared.gate.record_blocked(name, self.session.source, Obstacle::Blocked);
        Denial::Blocked.log(self.session.client_for_refusal(), || self.logged_name(name));
    }

    /// Reports what a flow that has ended has found out.
    #[inline]
    pub(super) fn news(self, bind: &Bind, flow: &Flow) {
        match flow.news() {
            None => {}
            Some(FlowNews::Previewed(previewed)) => self.session.worker.shared.gate.record_previewed(previewed),
            Some(FlowNews::PreventedLockout(lockout)) => self.prevented_lockout(bind, flow.credential().name, *lockout),
            Some(FlowNews::Block(block)) => self.new_block(bind, block),
        }
    }

    #[cold]
    fn prevented_lockout(self, bind: &Bind, key: NameKey, lockout: PreventedLockout) {
        let Session { worker, listener, source, .. } = self.session;
        let (gate, listener) = (&worker.shared.gate, listener.name.to_string());
        let at = gate.time().now();
        let news = NewPreventedLockout { name: bind.name().into(), key, source: *source, listener, lockout, at };
        if !gate.note_prevented_lockout(news) && worker.with_settings(|it| it.config.audit.is_some()) {
            worker.shared.metrics.audited(AuditResult::Dropped, 1);
        }
    }

    #[cold]
    fn new_block(self, bind: &Bind, block: &Block) {
        let Session { worker, listener, source, .. } = self.session;
        let at = worker.shared.gate.time().now();
        let blocked = if block.sources == BlockedSources::All { "every source" } else { "this source" };
        tracing::warn!(
            name = %self.logged_name(bind.name()),
            %source,
            seconds = at.until(block.until).as_secs(),
            "too many passwords were tried for an account, so {blocked} is blocked for it, even with the correct password"
        );
        let listener = listener.name.to_string();
        worker.shared.gate.note_block(NewBlock {
            name: bind.name().into(),
            source: *source,
            listener,
            block: block.clone(),
            at,
        });
    }

    pub(super) fn answered_by_directory(self, bind: &Bind, answer: &Answer) {
        let anonymous = bind.method() == Method::NoPassword;
        let decision = if anonymous { BindDecision::Anonymous } else { BindDecision::Upstream };
        let verdict = answer.verdict.as_ref();
        let result = verdict.map_or(BindResult::Other, |verdict| BindResult::from_code(verdict.code()));
        if let Some(refusal) = verdict.filter(|verdict| verdict.code() != code::SUCCESS) {
            self.refused_by_directory(bind, refusal);
        } else if verdict.is_some_and(Verdict::is_last_grace_login) {
            self.session.worker.shared.gate.record_blocked(bind.name(), self.session.source, Obstacle::PasswordExpired);
        }
        self.count(decision, result);
        if tracing::enabled!(tracing::Level::DEBUG) && bind.method() != Method::Unreadable {
            tracing::debug!(
                name = %self.logged_name(bind.name()),
                source = %self.session.source,
                listener = %self.session.listener.name,
                upstream = %answer.upstream,
                result = verdict.map(Verdict::code),
                "bind answered by the directory"
            );
        }
    }

    fn refused_by_directory(self, bind: &Bind, verdict: &Verdict) {
        let shared = &self.session.worker.shared;
        if verdict.says_locked() {
            shared.metrics.upstream_lockout_seen();
        }
        let is_unexplained = || {
            bind.method() == Method::Password
                && is_about_account(verdict)
                && shared.gate.cache().classify(verdict) == VerdictClass::NotAboutPassword
        };
        if bind.method() != Method::Unreadable
            && let Some(obstacle) = obstacle_in(verdict).or_else(|| is_unexplained().then_some(Obstacle::Unknown))
        {
            shared.gate.record_blocked(bind.name(), self.session.source, obstacle);
        }
    }

    /// Reports the outcome that the decision flow derived from the directory's answer to a bind.
    pub(super) fn settled(self, bind: &Bind, credential: &Credential, outcome: &BindOutcome) {
        if let Some(reason) = outcome.unprotected {
            self.unprotected(bind, reason);
        }
        let gate = &self.session.worker.shared.gate;
        if outcome.is_idle_lock {
            gate.record_blocked(bind.name(), self.session.source, Obstacle::Idle);
        }
        if let Some((_, VerdictClass::PasswordWasRight)) = outcome.answer {
            gate.note_refused_right_password(bind.name(), self.session.source);
        }
        let Some((code::INVALID_CREDENTIALS, class)) = outcome.answer else { return };
        let passwords = PasswordCounter::one(&credential.digest);
        let is_wrong = class.is_wrong() || outcome.has_helped_to_lock;
        let failed = match outcome.would_be_refused {
            Some(true) if !class.is_right() => Failed::InShadow { passwords, avoidable: true },
            // A locked or disabled account rejects the correct password too, so the rejection does not show that the
            // password is old.
            in_shadow if !is_wrong => Failed::LockedOrDisabled { passwords, is_in_shadow: in_shadow.is_some() },
            Some(avoidable) => Failed::InShadow { passwords, avoidable },
            None => Failed::Forwarded(passwords),
        };
        self.failed(credential.name, bind.name(), failed, self.session.worker.now());
        if let Some(at_lock) = outcome.at_lock {
            gate.record_bind_at_lock(credential.name, bind.name(), self.session.source, at_lock);
        }
        if outcome.would_be_refused.is_some() && outcome.has_locked {
            gate.record_lockout(credential.name);
        }
    }

    /// Logs a bind that the decision rejected without forwarding it.
    pub(super) fn refused(self, bind: &Bind, reason: RefusalReason) {
        if let Some(denial) = Denial::of_bind(reason) {
            denial.log(self.session.client_for_refusal(), || self.logged_name(bind.name()));
        }
        if let RefusalReason::Throttled { began_at: Some(failures) } = reason {
            tracing::warn!(
                name = %self.logged_name(bind.name()),
                source = %self.session.source,
                failures,
                "throttling unknown and stale passwords, because more failures would lock the account"
            );
        }
    }

    pub(super) fn unprotected(self, bind: &Bind, reason: UnprotectedAttempt) {
        let worker = &self.session.worker;
        worker.shared.metrics.unprotected_attempt(reason);
        let service_account = worker.with_settings(|settings| settings.targets.service_account.clone());
        if reason != UnprotectedAttempt::TooManyLogins
            || service_account.is_none_or(|service_account| !service_account.note_too_many_logins())
        {
            return;
        }
        worker.shared.metrics.lockout_safe(false);
        tracing::warn!(
            name = %self.logged_name(bind.name()),
            "an account logs in so often that a change of its password could lock it; exempt it from the lockout policy"
        );
    }

    fn failed(self, key: NameKey, name: &[u8], failed: Failed, now: ProcessTick) {
        let Session { worker, listener, source, .. } = self.session;
        let device = Device { key, name, source: *source, listener: &listener.name };
        worker.shared.gate.record_failure(worker.id, &device, failed, now);
    }

    /// The name is redacted unless the configuration says otherwise.
    fn logged_name(self, name: &[u8]) -> LoggedName<'_> {
        let worker = &self.session.worker;
        let key = worker.shared.gate.cache().hasher().name_key(name);
        LoggedName::new(name, key.short(), worker.with_settings(|it| it.config.logging.redact_names))
    }
}

/// Returns the label for the metrics, and the reason for the log.
#[inline]
fn described(reason: RefusalReason) -> (BindDecision, &'static str) {
    match reason {
        RefusalReason::StillWrong => (BindDecision::CacheRejected, "the password is cached as incorrect"),
        RefusalReason::Coalesced => (BindDecision::Coalesced, "an identical bind has just failed"),
        RefusalReason::Throttled { began_at: _ } => {
            (BindDecision::LockoutRefused, "soft lockout throttled the password to prevent a lockout")
        }
        RefusalReason::NoAccount => {
            (BindDecision::LockoutRefused, "no account has this name, and softLockout.unresolvedNames is Refuse")
        }
        RefusalReason::Sprayed => (BindDecision::SprayRefused, "the password is being sprayed across many accounts"),
        RefusalReason::Blocked => {
            (BindDecision::SourceBlocked, "the source is blocked for this account after too many guesses")
        }
    }
}
