//! Puts a diagnosis into words.

use super::account::Account;
use super::cause::{Cause, Guessing, Seen};
use super::diagnosis::{Bar, Case, Diagnosis, Unknown};
use super::external_failures::ExternalFailures;
use super::failures::Coverage;
use super::old_passwords::{find, on, still_sending, update, with_old_password};
use super::throttling;
use super::unlock::Unlock;
use crate::api::{AccountReport, Place, Product, Remedy, Throttled};
use crate::words::{capitalised, counted, exact_length, length, minute_of, shortened};

pub(super) const FLUSH: &str = "clear the cached failures (flush)";
const WITHOUT_PDC_EMULATOR: &str =
    "The PDC emulator was not read, so failures on other domain controllers are not included.";
const UNKNOWN_END: &str =
    "The end of the lockout is not known, because the directory does not show which of its policies applies.";
const TRYING: &str = "Someone is trying different passwords";
const TYPED_TWICE: &str = "the user to enter the password carefully, and again after a few seconds";
/// A longer sentence fills the screen of a phone if all of it is a heading.
const MAX_HEADLINE_CHARACTERS: usize = 80;

impl Diagnosis<'_> {
    /// `who` is the person's name.
    pub fn sentence(&self, who: &str) -> String {
        let mut sentences = vec![self.sentence_with_numbers(&shortened(who))];
        sentences.extend(self.remark_on_bypass().into_iter().chain(self.remarks_on_standbys()));
        match &self.case {
            _ if self.account.lacks_pdc_emulator() => sentences.push(WITHOUT_PDC_EMULATOR.to_owned()),
            Case::Locked(lock, _) if lock.lock_end_unknown => sentences.push(UNKNOWN_END.to_owned()),
            _ => {}
        }
        sentences.join(" ")
    }

    /// Returns the first clause of the sentence, without its punctuation, if the whole is too long for a heading.
    pub fn headline(&self, who: &str) -> Option<String> {
        if let Some(block) = self.account.block().filter(|_| !self.is_refused_by_directory()) {
            return Some(block.headline(who));
        }
        let (sentence, who) = (self.sentence(who), shortened(who));
        if sentence.chars().count() <= MAX_HEADLINE_CHARACTERS {
            return None;
        }
        // The period in `John Q. Public` ends no sentence.
        let masked = sentence.replace(&*who, &"x".repeat(who.len()));
        let end = [". ", ": "].into_iter().filter_map(|mark| masked.find(mark)).min()?;
        sentence.get(..end).map(str::to_owned)
    }

    fn sentence_with_numbers(&self, who: &str) -> String {
        let numbers = self.external.and_then(ExternalFailures::in_words);
        if let Some(block) = self.account.block() {
            let numbers = numbers.map(|numbers| format!(" {}.", capitalised(&numbers))).unwrap_or_default();
            return format!("{}{numbers}", self.sentence_of_block(block, who));
        }
        match (&self.case, numbers) {
            (_, None) => self.sentence_of_case(who),
            (Case::Open(Seen::Few(_) | Seen::Nothing(_)), Some(numbers)) => {
                format!("{who} can log in, but {numbers}.")
            }
            (Case::Locked(lock, cause), Some(numbers)) => {
                format!("{}. {}. {}.", locked(who, lock), capitalised(&numbers), capitalised(&in_words(cause)))
            }
            (_, Some(numbers)) => format!("{} {}.", self.sentence_of_case(who), capitalised(&numbers)),
        }
    }

    pub(super) fn sentence_of_case(&self, who: &str) -> String {
        match &self.case {
            Case::Open(Seen::Few(_) | Seen::Nothing(_)) if self.may_lack_repeats => {
                format!("{who} can log in. No old password is known, but {}.", self.failed.coverage.gap())
            }
            Case::Open(seen) => open_account(who, seen) + &self.shadow_warning(seen),
            Case::Unknown(unknown, seen) => {
                let present = unknown_account(*unknown, who, seen) + &self.shadow_warning(seen);
                match self.last_answer {
                    Some(answer) => format!("{} {present}", answer.sentence(who)),
                    None => present,
                }
            }
            Case::Throttled { passwords, seen } => {
                let unknown = match self.account {
                    Account::Missing => " No account has this name, but it could be a root DN.",
                    Account::Read { reports, .. } if reports.iter().all(|report| !report.lock_hidden) => "",
                    _ => " The directory does not say if the account is locked.",
                };
                let sentence = throttling::sentence(who, *passwords, self.refusals, self.failed.last_login);
                let guesses = match seen {
                    Seen::Guesses(guessing) => format!(" {}", guesses(guessing, "Someone is guessing the password")),
                    Seen::OldPassword(_) | Seen::Few(_) | Seen::Nothing(_) => String::new(),
                };
                sentence + &guesses + unknown
            }
            Case::StaleThrottled(_) => format!(
                "{who} may not be able to log in: after {}, bindproxy throttles a password that was used before the \
                 last password change and may still be correct.",
                counted(self.refusals.spent.into(), "failure")
            ),
            Case::SprayRefused => {
                format!(
                    "{who} may not be able to log in. A password was rejected because it failed for many other \
                     accounts, and it may be the correct one."
                )
            }
            Case::Locked(lock, cause) if cause.is_known() => {
                format!("{}, by {}.", locked(who, lock), in_words(cause))
            }
            Case::Locked(lock, cause) => format!("{}. {}.", locked(who, lock), capitalised(&in_words(cause))),
            Case::LockedOrDisabled(Bar::Disabled) => format!("The account of {who} is disabled."),
            Case::LockedOrDisabled(Bar::AccountExpired) => format!("The account of {who} has expired."),
            Case::LockedOrDisabled(Bar::PasswordExpired) => format!("The password of {who} has expired."),
            Case::LockedOrDisabled(Bar::MustChangePassword) if self.refusals.unknown.is_some() => {
                format!(
                    "{who} must change the password, but bindproxy throttles the temporary password to prevent a \
                     lockout."
                )
            }
            Case::LockedOrDisabled(Bar::MustChangePassword) => format!("{who} must change the password."),
            Case::LockedOrDisabled(Bar::NotNow) => {
                format!("The directory does not allow {who} to log in at this time.")
            }
            Case::Missing if self.failed.last_login.is_none() => format!("No account has the name {who}."),
            Case::Missing => {
                format!("A login as {who} has succeeded, but the directory shows no entry for this name.")
            }
            Case::Down => "The directory is down.".to_owned(),
        }
    }

    /// Nothing keeps a phone's old password from the directory during a bypass, or if its listener is in shadow mode.
    fn shadow_warning(&self, seen: &Seen<'_>) -> String {
        let (Seen::OldPassword(old) | Seen::Guesses(Guessing { old, .. })) = seen else { return String::new() };
        if !old.places.iter().any(|place| place.origin.total().is_in_shadow) {
            return String::new();
        }
        let cause = if self.bypass.is_some() { "The bypass" } else { "Shadow mode" };
        let counters = self.account.reports().iter().filter(|report| !report.failures_hidden);
        match counters.filter_map(|report| report.max_failures?.checked_sub(report.failures)).min() {
            Some(1) => format!(" {cause} forwards it, and the next failure locks the account."),
            Some(left @ 2..) => format!(" {cause} forwards it, and {left} more failures lock the account."),
            Some(0) | None => format!(" {cause} forwards it, so it can lock the account."),
        }
    }

    /// Returns the part of the sentence that states the cause of a lockout, worded to stand alone.
    pub fn cause(&self) -> Option<String> {
        let Case::Locked(_, cause) = &self.case else { return None };
        Some(capitalised(&in_words(cause)))
    }

    /// Returns the steps that the help desk should take, in order. `places` are the systems that check passwords
    /// without the proxy.
    pub fn next_steps(&self, who: &str, places: &[Place]) -> Vec<String> {
        let mut steps = self.steps_for_servers_in_use(who, places);
        steps.extend(self.step_for_bypass().into_iter().chain(self.step_for_standbys()));
        steps
    }

    fn steps_for_servers_in_use(&self, who: &str, places: &[Place]) -> Vec<String> {
        let Some(block) = self.account.block() else { return self.steps_without_block(who, places) };
        let mut steps = self.steps_of_block(block, &shortened(who));
        if self.is_refused_by_directory() {
            // The first step for a blocked source is to ask the user, which is also the first step for a lockout caused
            // by guesses.
            if matches!(self.case, Case::Locked(_, Cause::Guesses)) {
                steps.remove(0);
            }
            return [self.steps_without_block(who, places), steps].concat();
        }
        if self.refusals.unknown == Some(Remedy::ResetCount) {
            steps.push(format!(
                "One more failure would lock the account. To allow a new password, also {}.",
                self.reset_count()
            ));
        }
        [steps, self.steps_elsewhere(places)].concat()
    }

    /// Returns the unlock command if the account is locked. One of the help desk's next steps ends with this command.
    pub fn unlock_command(&self) -> Option<String> {
        self.unlock().map(|unlock| unlock.command)
    }

    fn unlock(&self) -> Option<Unlock> {
        let Case::Locked(lock, _) = &self.case else { return None };
        Unlock::of(lock)
    }

    fn with_unlock_command(&self, step: &str) -> String {
        match self.unlock() {
            Some(unlock) => format!("{step} {}", unlock.sentence()),
            None => step.to_owned(),
        }
    }

    fn steps_without_block(&self, who: &str, places: &[Place]) -> Vec<String> {
        let mut steps = [self.steps_of_case(who), self.steps_elsewhere(places)].concat();
        match (&self.case, self.refusals.unknown) {
            (Case::LockedOrDisabled(Bar::MustChangePassword | Bar::PasswordExpired), Some(remedy)) => {
                steps.insert(0, format!("First {}.", self.advice(remedy)));
            }
            // Unlocking comes after the search for the cause, because the cause would lock the account again.
            (Case::Locked(lock, cause), _) if !cause.is_known() => {
                let wait = if lock.locked_until.is_some() { ", or wait until the lockout ends" } else { "" };
                let unlock = format!(
                    "Unlock the account in the directory{wait}. If the failures continue, it will be locked again."
                );
                steps.push(self.with_unlock_command(&unlock));
            }
            _ => steps.extend(self.step_for_right_password()),
        }
        steps
    }

    fn steps_of_case(&self, who: &str) -> Vec<String> {
        let who = &*shortened(who);
        let one = |step: &str| vec![step.to_owned()];
        match &self.case {
            Case::Open(seen @ Seen::OldPassword(_)) if self.step_for_standbys().is_none() => {
                let mut steps = about(seen, who);
                steps
                    .last_mut()
                    .into_iter()
                    .for_each(|step| step.push_str(" The account does not need to be unlocked."));
                steps
            }
            Case::Open(Seen::Nothing(_)) if self.external.is_some() => Vec::new(),
            Case::Open(seen) => about(seen, who),
            Case::Unknown(Unknown::Silent, _) => one("Notify the directory administrators."),
            Case::Unknown(unknown, seen) => match (self.last_answer, seen) {
                (None, _) if matches!(unknown, Unknown::Unsure(_)) && self.account.shows_locks() => {
                    [one("Check the account in the directory."), about(seen, who)].concat()
                }
                (None, _) => {
                    [one("Check the account in the directory, and unlock it if it is locked."), about(seen, who)]
                        .concat()
                }
                (Some(answer), Seen::Few(_) | Seen::Nothing(_)) => vec![answer.step()],
                (Some(answer), Seen::Guesses(_) | Seen::OldPassword(_)) => {
                    [vec![answer.step()], about(seen, who)].concat()
                }
            },
            Case::Throttled { passwords, seen, .. } => {
                let wait = match passwords {
                    Throttled::Unproven if self.refusals.unknown == Some(Remedy::ResetCount) => format!(
                        "One more failure would lock the account, so a flush does not help. Instead, {}.",
                        self.reset_count()
                    ),
                    Throttled::Unproven if self.account.reports().iter().all(|report| report.failures_hidden) => {
                        format!(
                            "{}, even after an unlock or a password reset, which bindproxy may not detect. Then ask \
                             {TYPED_TWICE}.",
                            capitalised(FLUSH)
                        )
                    }
                    Throttled::Unproven => format!("{}. Then ask {TYPED_TWICE}.", capitalised(FLUSH)),
                    Throttled::Repeated => format!("Ask {TYPED_TWICE}."),
                };
                match seen {
                    Seen::Guesses(_) | Seen::OldPassword(_) => [about(seen, who), vec![wait]].concat(),
                    Seen::Few(_) | Seen::Nothing(_) => vec![wait],
                }
            }
            Case::StaleThrottled(remedy) => vec![
                format!(
                    "If {who} kept the same password, or tried the new one before it was set, {}.",
                    self.advice(*remedy)
                ),
                "Otherwise, the password comes from a device that was not updated, and a new password works by the \
                 second attempt."
                    .to_owned(),
            ],
            Case::SprayRefused => vec![format!(
                "If {who} cannot log in, set a different password. Alternatively, clear the cached failures (flush), \
                 so that bindproxy forwards the next password. Then ask the user to change that password, because \
                 attackers are trying it."
            )],
            Case::Locked(_, Cause::OldPassword(old)) => {
                let enter = format!("Enter the new password {}. Then unlock the account in the directory.", on(old));
                [find(old), vec![self.with_unlock_command(&enter)]].concat()
            }
            Case::Locked(_, Cause::Guesses) => vec![
                format!(
                    "Ask {who} about these attempts. If someone else made them, notify your security team before you \
                     unlock the account."
                ),
                self.with_unlock_command(
                    "Unlock the account in the directory. If the user has forgotten the password, reset it too.",
                ),
            ],
            Case::Locked(_, Cause::OldPasswordAndElsewhere(old)) => update(old),
            Case::Locked(..) => Vec::new(),
            Case::LockedOrDisabled(Bar::MustChangePassword) => {
                one("Until the password is changed, the directory rejects all other operations.")
            }
            Case::LockedOrDisabled(Bar::PasswordExpired) => {
                one("Ask the user to change the password, or reset it in the directory.")
            }
            Case::LockedOrDisabled(Bar::Disabled | Bar::AccountExpired) => {
                one("Only a directory administrator can change that.")
            }
            Case::LockedOrDisabled(Bar::NotNow) => {
                one("In the directory, check the account's logon hours, its start date, and any delay after failed \
                     logins.")
            }
            Case::Missing if self.failed.last_login.is_none() => one("Check the spelling, or try the email address."),
            Case::Missing => {
                one("This is normal for a root DN. Otherwise, the account has since been deleted or renamed, or it is \
                     hidden from the service account of bindproxy and is not fully protected.")
            }
            Case::Down => one("Notify the directory administrators. Until the directory is back, no user can log in \
                               through bindproxy."),
        }
    }

    pub(super) fn advice(&self, remedy: Remedy) -> String {
        match remedy {
            Remedy::Flush => FLUSH.to_owned(),
            Remedy::ResetCount => format!("{}. Then {FLUSH}", self.reset_count()),
        }
    }

    fn reset_count(&self) -> String {
        let how = match self.account.product() {
            Some(Product::OpenLdap) => ": delete the account's pwdFailureTime with ldapmodify -e relax",
            Some(Product::DirectoryServer389) => ": set the account's passwordRetryCount to 0",
            Some(Product::OpenDj) => ": run manage-account clear-authentication-failure-times",
            Some(Product::ActiveDirectory | Product::Samba | Product::FreeIpa) => {
                ": unlock the account, although it is not locked"
            }
            None => "",
        };
        format!("reset the failure count in the directory{how}")
    }
}

fn open_account(who: &str, seen: &Seen<'_>) -> String {
    match seen {
        Seen::Guesses(guessing) => format!("{who} can log in. {}", guesses(guessing, TRYING)),
        Seen::OldPassword(old) => format!("{who} can log in. {}.", still_sending(old)),
        Seen::Few(_) | Seen::Nothing(_) => format!("{who} can log in. Nothing is wrong here."),
    }
}

fn unknown_account(unknown: Unknown<'_>, who: &str, seen: &Seen<'_>) -> String {
    let verdict = match unknown {
        Unknown::Hidden => format!("The directory does not say if {who} is locked out."),
        Unknown::Silent => format!("The directory is not responding, so {who} may not be able to log in."),
        Unknown::NotConfigured => {
            format!(
                "It is not known if {who} is locked out, because `directory` is not set in bindproxy's configuration."
            )
        }
        Unknown::Nameless => {
            format!(
                "It is not known if {who} is locked out, because bindproxy needs the full name to search the \
                 directory."
            )
        }
        Unknown::Unsure(why) => format!("It is not known if the directory allows {who} to log in: {why}."),
        Unknown::Unread(servers) => format!("{} did not say if {who} is locked out.", servers.join(", ")),
    };
    match seen {
        Seen::Guesses(guessing) => format!("{verdict} {}", guesses(guessing, TRYING)),
        // Without the state of the account, a refused password need not be an old one: the account may have been locked.
        Seen::OldPassword(old) if unknown.lacks_account() && !old.is_cleared() => {
            let sending = match old.devices {
                1 => "One device keeps".to_owned(),
                several => format!("{several} devices keep"),
            };
            format!("{verdict} {sending} sending a password that the directory has rejected.")
        }
        Seen::OldPassword(old) => format!("{verdict} {}.", still_sending(old)),
        Seen::Few(_) | Seen::Nothing(_) => verdict,
    }
}

/// `ongoing` is the sentence for guessing that has not ended.
fn guesses(Guessing { ended_seconds_ago, old }: &Guessing<'_>, ongoing: &str) -> String {
    let guesses = match ended_seconds_ago {
        Some(ago) => format!("Someone tried different passwords, most recently {} ago.", length((*ago).max(1))),
        None => format!("{ongoing}."),
    };
    if old.devices == 0 { guesses } else { format!("{guesses} {}.", still_sending(old)) }
}

fn locked(who: &str, lock: &AccountReport) -> String {
    match &lock.locked_until {
        _ if lock.lock_may_be_over => format!("{who} may still be locked out"),
        _ if lock.lock_end_unknown => format!("{who} is locked out for an unknown time"),
        Some(until) => {
            format!("{who} is locked out {}", for_and_until(lock.locked_for_seconds.unwrap_or_default(), until))
        }
        None if lock.max_failures.is_some() => {
            format!("{who} is locked out until an administrator unlocks the account")
        }
        // Without the lockout policy, a temporary lockout looks like a permanent one.
        None => format!("{who} is locked out"),
    }
}

fn in_words(cause: &Cause<'_>) -> String {
    match cause {
        Cause::OldPassword(old) => with_old_password(old),
        Cause::OldPasswordAndElsewhere(old) => {
            format!("the causes are {} and failures that bypassed bindproxy", with_old_password(old))
        }
        Cause::Guesses => "different passwords".to_owned(),
        Cause::RefusedAtLock => {
            "logins through bindproxy failed just as the account was locked, and may or may not be the cause".to_owned()
        }
        Cause::TooFew => "the failures that bindproxy saw are too few to have caused the lockout".to_owned(),
        Cause::Elsewhere { has_later_ones: true } => {
            "no failed login came through bindproxy before the lockout".to_owned()
        }
        Cause::Elsewhere { .. } => "no failed login came through bindproxy".to_owned(),
        Cause::Unknown(coverage) => format!("the cause is not known: {}", coverage.gap()),
    }
}

fn about(seen: &Seen<'_>, who: &str) -> Vec<String> {
    let look = |what: String| vec![format!("Check the application's log: {what}.")];
    match seen {
        Seen::Guesses(Guessing { old, .. }) => {
            let ask = format!("Ask {who} about these attempts. If someone else made them, notify your security team.");
            [vec![ask], if old.devices > 0 { update(old) } else { Vec::new() }].concat()
        }
        Seen::OldPassword(old) => update(old),
        Seen::Few(seconds) => vec![format!("A login failed {} ago. Ask {who} to try again.", length(*seconds))],
        Seen::Nothing(Coverage::Exact(time)) => look(format!(
            "no failed login for this name came through bindproxy in the last {}",
            length(time.as_secs().min(24 * 3600))
        )),
        Seen::Nothing(coverage) => look(format!("no failed login is known for this name, but {}", coverage.gap())),
    }
}

/// Writes the remaining time of a lockout or a block, as in `for 23 minutes, until 2026-12-22 14:31 UTC`.
pub(super) fn for_and_until(seconds: u64, until: &str) -> String {
    format!("for {}, until {}", exact_length(seconds), minute_of(until))
}
