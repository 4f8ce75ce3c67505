//! Takes a bind through the steps of [`Admit`] and, if it may be sent, records the answer.

use bindproxy_core::account::AccountId;
use bindproxy_core::decision::Read;
use bindproxy_core::decision::admit::{self, AccountLock, Admit, AdmitStep, Protection, RefusalReason};
use bindproxy_core::decision::forwarded::{Answered, Forwarded};
use bindproxy_core::stats::Failed;
use bindproxy_core::store::sprays::{Login, SprayEvidence};
use bindproxy_core::store::{Credential, LdapVersion, NameKey, Outcome, Verdict};
use zeroize::Zeroizing;

use super::Session;
use super::bind_controls::password_with_controls;
use super::forward_bind::{Answer, Unanswered};
use crate::codec::bind::Bind;
use crate::codec::bind_request::{Authentication, BindRequest};
use crate::codec::code;
use crate::gate::{Attempt, WaitError};
use crate::logged_name::LoggedName;
use crate::metrics::{BindDecision, Would};
use crate::upstream::select::affinity::NameHash;

/// A bind that may be sent.
pub(super) struct Admitted {
    attempt: Attempt,
    forwarded: Forwarded,
    /// Ends after the attempt, so that the next session knows its outcome.
    _lock: Option<Attempt>,
}

/// The password of a bind as the cache takes it.
enum Password<'b> {
    AsSent(&'b [u8]),
    WithControls(Zeroizing<Vec<u8>>),
}

impl<'b> Password<'b> {
    fn of(bind: &'b Bind) -> Self {
        match bind.parsed() {
            Some(BindRequest { authentication: Authentication::Simple(password), controls, .. }) => {
                password_with_controls(password, controls).map_or(Self::AsSent(password), Self::WithControls)
            }
            Some(_) | None => Self::AsSent(&[]),
        }
    }

    fn octets(&self) -> &[u8] {
        match self {
            Self::AsSent(password) => password,
            Self::WithControls(joined) => joined,
        }
    }
}

impl Session {
    /// If the password must not be tried, answers the client and returns `None`.
    pub(super) async fn admit(&mut self, bind: &Bind, mut attempt: Attempt) -> Option<Admitted> {
        let worker = self.worker.clone();
        let (gate, protection) = (&worker.shared.gate, self.protection());
        let password =
            if matches!(protection, Protection::ByName) { Password::AsSent(&[]) } else { Password::of(bind) };
        let presented =
            admit::Bind { credential: *attempt.credential(), password: password.octets(), source: self.source };
        let mut admit = Admit::new(&gate.cache, &gate.accounts, protection, presented);
        let now = worker.now();
        let is_sprayed = |account| {
            let login = self.login_of(bind, presented.credential.name, account);
            gate.sprays.refuse(bind.password().unwrap_or_default(), &login, now)
        };
        let may_refuse = gate.sprays.may_refuse(now) && !self.is_in_shadow();
        let sprayed = may_refuse.then(|| admit.refuse_sprayed(gate.time.of(now), is_sprayed)).flatten();
        let (mut next, mut lock) = (sprayed.unwrap_or_else(|| admit.start(gate.time.of(now))), None);
        loop {
            gate.learned(admit.take_effects());
            let account = admit.counted_account().filter(|_| worker.with_settings(|it| it.targets.counts_apart()));
            self.counted_at = account.map(NameHash::of_account);
            next = match next {
                AdmitStep::Lock(wanted) => {
                    drop(lock.take());
                    match (Box::pin(self.lock_account(wanted)).await, wanted) {
                        (Ok(taken), _) => lock = Some(taken),
                        (Err(_), AccountLock::Password(..)) => {}
                        (Err(error), AccountLock::Budget(_)) => {
                            self.answer_without_turn(bind, error);
                            return None;
                        }
                    }
                    admit.locked(gate.time.now())
                }
                AdmitStep::Read => match Box::pin(self.read_account(bind)).await {
                    Ok(read) => admit.read(read, gate.time.now()),
                    Err(Unanswered { code, text }) => {
                        self.answer_unavailable(bind, code, &text);
                        return None;
                    }
                },
                AdmitStep::ReadAfter(pause) => {
                    Box::pin(tokio::time::sleep(pause)).await;
                    AdmitStep::Read
                }
                AdmitStep::Send(forwarded) => {
                    if forwarded.was_known_wrong {
                        attempt.would_be_refused();
                    }
                    if let Some(reason) = forwarded.unprotected {
                        worker.shared.metrics.unprotected_attempt(reason);
                    }
                    return Some(Admitted { attempt, forwarded, _lock: lock });
                }
                AdmitStep::Refuse(verdict, refusal) => {
                    let password = attempt.password();
                    drop(lock);
                    attempt.refuse(&verdict);
                    self.note_tried(bind, presented.credential.name, || admit.spray_evidence(refusal));
                    let decision = self.note_refusal(bind, refusal);
                    self.answer_locally(bind, &verdict, decision, password).await;
                    return None;
                }
                AdmitStep::Busy => {
                    let text = "the directory does not tell how many failed binds the account has; try again";
                    self.answer_unavailable(bind, code::BUSY, text);
                    return None;
                }
            };
        }
    }

    /// Records the directory's answer for the name, its account and the reports.
    pub(super) async fn learn(&mut self, bind: &Bind, admitted: Admitted, answer: &mut Answer) {
        let Admitted { mut attempt, forwarded, _lock } = admitted;
        let worker = self.worker.clone();
        let (gate, verdict) = (&worker.shared.gate, answer.verdict.take());
        let is_refused = verdict.as_ref().is_some_and(|verdict| verdict.code() == code::INVALID_CREDENTIALS);
        let needs_read = verdict.as_ref().is_some_and(|verdict: &Verdict| forwarded.needs_read(verdict));
        let after = if needs_read { Box::pin(self.read_after(bind, &forwarded)).await } else { None };
        attempt.rehash(|| self.credential_of(bind));
        let has_locked = forwarded.has_locked(after.as_ref());
        let is_usual_login = forwarded.is_usual() && verdict.as_ref().is_some_and(|it| it.code() == code::SUCCESS);
        let password = if is_usual_login { Password::AsSent(&[]) } else { Password::of(bind) };
        if is_refused {
            attempt.inspect(bind.password().unwrap_or_default());
        }
        let (credential, passwords, now) = (*attempt.credential(), attempt.password(), gate.time.of(worker.now()));
        let (cache, accounts) = (&*gate.cache, &gate.accounts);
        let answered =
            Answered { cache, accounts, credential, password: password.octets(), source: self.source, after, now };
        let upstream = answer.upstream.clone();
        let outcome = verdict.map_or(Outcome::Fault, |verdict| Outcome::Verdict { verdict, upstream });
        let retention = forwarded.retention(&answered);
        let mut class = None;
        let would = attempt.settle_with(outcome, retention, |meaning, learned| {
            class = meaning.0;
            forwarded.record(&answered, meaning, learned)
        });
        self.note_tried(bind, credential.name, || forwarded.spray_evidence(&answered, class?));
        if is_refused {
            let failed = match would {
                None => Failed::Forwarded(passwords),
                Some(would) => Failed::InShadow { passwords, avoidable: would == Would::Refuse },
            };
            self.record_failure(credential.name, bind.name(), failed, worker.now());
            if would.is_some() && has_locked {
                gate.record_lockout(credential.name);
            }
        }
    }

    pub(super) fn credential_of(&self, bind: &Bind) -> Option<Credential> {
        let version = LdapVersion::from_number(bind.version())?;
        Some(self.worker.shared.gate.cache.credential(version, bind.name(), Password::of(bind).octets()))
    }

    /// Tells `spraying` what a bind has shown about its password.
    fn note_tried(&self, bind: &Bind, key: NameKey, tried: impl FnOnce() -> Option<SprayEvidence>) {
        let sprays = &self.worker.shared.gate.sprays;
        let Some(tried) = sprays.is_on().then(tried).flatten() else { return };
        let (password, now) = (bind.password().unwrap_or_default(), self.worker.now());
        match tried {
            SprayEvidence::Guess(account) => sprays.failed(password, &self.login_of(bind, key, account), now),
            SprayEvidence::Right => sprays.accepted(password, &self.login_of(bind, key, None), now),
        }
    }

    fn login_of<'a>(&'a self, bind: &'a Bind, key: NameKey, account: Option<AccountId>) -> Login<'a> {
        Login { name: bind.name(), key, account, source: self.source, listener: &self.listener.name }
    }

    async fn read_after(&mut self, bind: &Bind, forwarded: &Forwarded) -> Option<Read> {
        let (mut after, mut reads) = (self.read_account(bind).await.ok(), 1);
        while let Some(pause) = forwarded.pause_for_count(after.as_ref(), reads) {
            tokio::time::sleep(pause).await;
            (after, reads) = (self.read_account(bind).await.ok(), reads + 1);
        }
        after
    }

    fn protection(&self) -> Protection {
        let configured = self
            .worker
            .with_settings(|settings| settings.targets.reader.as_ref().map(|_| settings.config.soft_lockout.clone()));
        match configured {
            None => Protection::ByName,
            Some(_) if self.is_in_shadow() => Protection::Shadow,
            Some(soft_lockout) => soft_lockout.map_or(Protection::ByAccount, Protection::SoftLockout),
        }
    }

    async fn lock_account(&mut self, lock: AccountLock) -> Result<Attempt, WaitError> {
        // A session that waits must not keep a connection, because the one that has the lock needs one.
        self.become_anonymous();
        self.detach();
        let limit = self.worker.with_settings(|settings| settings.request_timeout);
        self.worker.shared.gate.lock_account(lock, limit).await
    }

    fn note_refusal(&self, bind: &Bind, refusal: RefusalReason) -> BindDecision {
        let began_at = match refusal {
            RefusalReason::StillWrong => return BindDecision::CacheRejected,
            RefusalReason::Sprayed => return BindDecision::SprayRefused,
            RefusalReason::HeldBack { began_at } => began_at,
        };
        if let Some(failures) = began_at {
            let name = self.worker.shared.gate.cache.name_key(bind.name());
            let redact = self.worker.with_settings(|settings| settings.config.logging.redact_names);
            tracing::warn!(
                name = %LoggedName::new(bind.name(), name.short(), redact),
                source = %self.source,
                failures,
                "passwords that were not right before are held back, because more failures would lock the account"
            );
        }
        BindDecision::LockoutRefused
    }
}
