//! Says at which servers logins fail or are not protected, for `status` and `check --connect`.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::store::VerdictRules;
use bindproxy_core::time::ProcessTick;

use crate::config::{Config, Directory};
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::answer_fault::AnswerFault;
use crate::upstream::check::trial_bind;
use crate::upstream::targets::Targets;

/// The maximum number of base DNs below which a test bind is tried. It matters only for a server that rejects all of
/// them.
const MAX_BASES: usize = 4;

/// The base for a server that hides its suffixes. slapd answers 49 for a name outside all of its databases, even if
/// `security` forbids every login on this connection. slapd always has this database, and applies its global rules
/// there.
const BASE_OF_EVERY_SLAPD: &str = "cn=config";
/// The text that slapd sends with result 53 when it has `disallow bind_simple`.
const NO_SIMPLE_BINDS_TEXT: &[u8] = b"unwilling to perform simple authentication";
const NO_SIMPLE_BINDS: &str = "logins fail with result 53, because the directory does not accept simple binds; enable \
    them (OpenLDAP: remove disallow bind_simple)";
const TRIED_BLINDLY: &str = "the server hides its suffixes, so only a name below cn=config was tried; with OpenLDAP, \
    set directory.baseDNs to test the database that contains the accounts";

pub(crate) enum LoginProblem {
    /// No login works.
    Failure(String),
    Warning(String),
}

/// The part of the configuration that says where accounts are, and what answers mean.
#[derive(Clone)]
pub(crate) struct Logins {
    rules: VerdictRules,
    bases: Vec<String>,
}

impl Logins {
    pub(crate) fn of(config: &Config) -> Self {
        let bases = config.directory.as_ref().map(Directory::bases).unwrap_or_default();
        Self { rules: VerdictRules::new(&config.cache.verdicts), bases }
    }

    /// Returns the problems that the answers to clients' binds have shown, each with its fix.
    pub(super) fn seen(&self, targets: &Targets, target: &Target, now: ProcessTick) -> Vec<String> {
        let mut faults = target.answers.faults(|verdict| self.rules.has_rule_for(verdict), now);
        if !targets.adds_password_policy(target) {
            faults.retain(|fault| *fault != AnswerFault::UnreadableControl { is_added: true });
        }
        faults.iter().map(|fault| fault.explain(target.is_clear_text())).collect()
    }

    /// Returns the problems of logins at one server, with a test bind under an invented name if necessary. `suffixes`
    /// are those of the rootDSE.
    ///
    /// The test bind is left out if the server has already checked a password, and has not refused a login for lack of
    /// encryption. Monitoring may ask a running proxy for its check every few seconds, and GLAuth blocks an address
    /// after three failed binds in ten seconds. Our own test binds would then lock out every client of the proxy.
    pub(super) async fn check(
        &self,
        dialer: &Dialer,
        targets: &Targets,
        target: &Arc<Target>,
        suffixes: &[String],
        limit: Duration,
    ) -> Vec<LoginProblem> {
        let seen = self.seen(targets, target, dialer.clock.now());
        let mut problems: Vec<_> = seen.into_iter().map(LoginProblem::Warning).collect();
        let was_refused = target.answers.faults(|_| true, dialer.clock.now()).iter().any(AnswerFault::fails_logins);
        if was_refused || !target.answers.has_checked_password() {
            let found = self.try_bind(dialer, targets, target, suffixes, limit).await;
            if matches!(found, Some(LoginProblem::Failure(_))) || problems.is_empty() {
                problems = found.into_iter().collect();
            }
        }
        problems
    }

    /// Binds with an invented name below each base, until the server answers something else than "encryption required".
    ///
    /// slapd can require encryption for one database and not for another. So that answer is a failure only if all bases
    /// get it, and otherwise a warning. Any other answer ends the test, so the server checks at most one password.
    pub(crate) async fn try_bind(
        &self,
        dialer: &Dialer,
        targets: &Targets,
        target: &Arc<Target>,
        suffixes: &[String],
        limit: Duration,
    ) -> Option<LoginProblem> {
        let explain = |fault: &AnswerFault| fault.explain(target.is_clear_text());
        let known = if self.bases.is_empty() { suffixes } else { &self.bases };
        let mut bases: Vec<&str> =
            known.iter().map(String::as_str).filter(|it| !it.is_empty()).take(MAX_BASES).collect();
        let is_guess = bases.is_empty();
        if is_guess {
            bases.push(BASE_OF_EVERY_SLAPD);
        }
        let mut refused: Option<(&str, AnswerFault)> = None;
        for base in bases {
            let answered = trial_bind::with_invented_name(dialer, targets, target, base, limit).await;
            if answered.as_ref().is_some_and(|(_, verdict)| verdict.diagnostic() == NO_SIMPLE_BINDS_TEXT) {
                return Some(LoginProblem::Failure(NO_SIMPLE_BINDS.to_owned()));
            }
            let fault = answered.and_then(|(bind, verdict)| {
                target.answers.note_trial(verdict.code());
                AnswerFault::of(&bind, &verdict, bind.asks_for_password_policy(), |verdict| {
                    self.rules.has_rule_for(verdict)
                })
            });
            let warning = match (fault, &refused) {
                (Some(fault), _) if fault.fails_logins() => {
                    refused.get_or_insert((base, fault));
                    continue;
                }
                (_, Some((base, fault))) => format!("below {base}, {}", explain(fault)),
                // Only a warning: some servers use a different diagnostic for an unknown name than for a wrong
                // password, so the rules may still recognize the latter.
                (Some(AnswerFault::UnknownRefusal { rule }), None) => format!(
                    "the directory rejects a nonexistent name with a response that matches no rule; if an incorrect \
                     password gets the same response, no account is protected; in that case, provided that a locked \
                     account gets a different response, add to cache.verdicts.rules: {rule}"
                ),
                (Some(fault), None) => explain(&fault),
                (None, None) if is_guess && target.is_clear_text() => {
                    format!("they fail if their database does not accept cleartext passwords; {TRIED_BLINDLY}")
                }
                (None, None) => return None,
            };
            return Some(LoginProblem::Warning(warning));
        }
        let problem = explain(&refused?.1);
        Some(LoginProblem::Failure(if is_guess { format!("{problem}; {TRIED_BLINDLY}") } else { problem }))
    }
}
