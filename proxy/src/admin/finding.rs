//! The reasons why somebody can or cannot log in, as a closed list. The page, `explain` and the kubectl plugin show the
//! same sentences.

use super::api::{AccountReport, Finding, Offender};

/// A device that was silent for longer no longer sends an old password.
const STILL_SECONDS: u64 = 24 * 3600;
/// One person's devices may have two old passwords. More than this are guesses.
pub(crate) const FEW_PASSWORDS: u32 = 2;

/// What the directories say about an account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Account {
    Known(AccountReport),
    /// The directory has no account of this name.
    Missing,
    /// No directory answers.
    Down,
    /// The configuration has no `directory`, or it may not read accounts.
    Hidden,
}

impl Finding {
    /// Decides by the state of the account and the devices that sent wrong passwords for it.
    #[must_use]
    pub fn of(account: &Account, devices: &[Offender]) -> Self {
        let guesses = lately(devices).any(|device| device.passwords > FEW_PASSWORDS);
        let account = match account {
            Account::Down => return Self::DirectoryDown,
            Account::Missing => return Self::NoAccount,
            Account::Hidden => None,
            Account::Known(account) => Some(account),
        };
        match account {
            Some(AccountReport { disabled: true, .. }) => Self::Disabled,
            Some(AccountReport { locked: true, .. }) => match lately(devices).next() {
                None => Self::LockedElsewhere,
                Some(_) if guesses => Self::LockedByGuesses,
                Some(_) => Self::LockedByOldPassword,
            },
            Some(AccountReport { must_change_password: true, .. }) => Self::MustChangePassword,
            _ if guesses => Self::Guesses,
            _ if with_old_password(devices).next().is_some() => Self::OldPassword,
            Some(_) => Self::NothingWrong,
            None => Self::Unknown,
        }
    }

    /// Describes the finding. `who` is the person's name.
    #[must_use]
    pub fn sentence(self, who: &str, account: &Account, devices: &[Offender]) -> String {
        let locked = || match account {
            Account::Known(AccountReport { locked_until: Some(until), locked_for_seconds, .. }) => {
                let minutes = locked_for_seconds.unwrap_or_default().div_ceil(60);
                let minutes = if minutes == 1 { "1 minute".to_owned() } else { format!("{minutes} minutes") };
                format!("{who} is locked out for {minutes}, until {}", minute_of(until))
            }
            _ => format!("{who} is locked out until an administrator unlocks the account"),
        };
        match self {
            Self::NothingWrong => format!("{who} can log in. Nothing is wrong here."),
            Self::OldPassword => {
                let said = if account == &Account::Hidden { String::new() } else { format!("{who} can log in. ") };
                let whose = if said.is_empty() { format!(" for {who}") } else { String::new() };
                match with_old_password(devices).count() {
                    1 => format!("{said}One device still sends an old password{whose}."),
                    several => format!("{said}{several} devices still send an old password{whose}."),
                }
            }
            Self::Guesses => format!("Somebody tries different passwords for {who}. The account is not locked."),
            Self::LockedByOldPassword => format!("{}, by a device with an old password.", locked()),
            Self::LockedByGuesses => format!("{}, by different passwords.", locked()),
            Self::LockedElsewhere => format!("{}. No failure passed here.", locked()),
            Self::MustChangePassword => format!("{who} must change the password."),
            Self::Disabled => format!("The account of {who} is disabled."),
            Self::DirectoryDown => "The directory is down.".to_owned(),
            Self::NoAccount => format!("No account has the name {who}."),
            Self::Unknown => format!("The directory does not say if {who} is locked out. No failure passed here."),
        }
    }

    /// Returns what to do now, in this order.
    #[must_use]
    pub fn next_steps(self, who: &str, devices: &[Offender]) -> Vec<String> {
        let find = || {
            let device = devices.iter().max_by_key(|device| device.suppressed + device.forwarded);
            match device {
                Some(Offender { source_name: Some(place), hint: Some(hint), .. }) => {
                    format!("Find the device. It comes through {place}, which knows it: {hint}")
                }
                Some(Offender { source_name: Some(place), source, .. }) => {
                    format!("Find the device. It comes through {place} ({source}).")
                }
                Some(Offender { source, .. }) => format!("Find the device. It comes from {source}."),
                None => "Find the device.".to_owned(),
            }
        };
        let steps: &[&str] = match self {
            Self::NothingWrong | Self::Unknown => {
                &["Look at the application's log: no failure of this name passed here."]
            }
            Self::OldPassword => {
                let enter = "Enter the new password there, or remove the account from it. Nothing has to be unlocked.";
                return vec![find(), enter.to_owned()];
            }
            Self::LockedByOldPassword => {
                let unlock = "Enter the new password there. Then unlock the account in the directory.";
                return vec![find(), unlock.to_owned()];
            }
            Self::Guesses => return vec![format!("Ask {who}. If it was somebody else, tell security.")],
            Self::LockedByGuesses => {
                let ask = format!("Ask {who}. If it was somebody else, tell security before you unlock.");
                return vec![ask, "Unlock the account or reset the password in the directory.".to_owned()];
            }
            Self::LockedElsewhere => &[
                "Something binds to the directory directly. On Active Directory, event 4740 in the log of the domain \
                 controller names it.",
            ],
            Self::MustChangePassword => &["Until then the directory refuses everything else."],
            Self::Disabled => &["Only an administrator of the directory can change that."],
            Self::DirectoryDown => &["Nothing is wrong with this account. Tell the administrators of the directory."],
            Self::NoAccount => &["Check the spelling, or try the mail address."],
        };
        steps.iter().map(|&step| step.to_owned()).collect()
    }
}

fn lately(devices: &[Offender]) -> impl Iterator<Item = &Offender> {
    devices.iter().filter(|device| device.last_seen_seconds_ago < STILL_SECONDS)
}

/// Returns the devices that repeat a password. One failure alone is a slip of the finger.
fn with_old_password(devices: &[Offender]) -> impl Iterator<Item = &Offender> {
    lately(devices).filter(|device| device.suppressed + device.forwarded > 1)
}

/// Shortens `2026-12-22T14:31:00Z` to `2026-12-22 14:31 UTC`.
fn minute_of(time: &str) -> String {
    match (time.get(..10), time.get(11..16)) {
        (Some(day), Some(minute)) => format!("{day} {minute} UTC"),
        _ => time.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn device(suppressed: u64, forwarded: u64, passwords: u32) -> Offender {
        Offender {
            source: "10.20.4.17".to_owned(),
            source_name: Some("Mail server".to_owned()),
            suppressed,
            forwarded,
            passwords,
            last_seen_seconds_ago: 60,
            ..Offender::default()
        }
    }

    fn known(change: impl FnOnce(&mut AccountReport)) -> Account {
        let mut account = AccountReport::default();
        change(&mut account);
        Account::Known(account)
    }

    #[test]
    fn the_closed_list() {
        let open = known(|_| {});
        let locked = known(|account| {
            account.locked = true;
            account.locked_until = Some("2026-12-22T14:31:00Z".to_owned());
            account.locked_for_seconds = Some(1375);
        });
        let old = Offender { last_seen_seconds_ago: 2 * STILL_SECONDS, ..device(900, 1, 1) };
        let cases = [
            (&open, vec![], "Alice can log in. Nothing is wrong here."),
            (&open, vec![device(0, 1, 1)], "Alice can log in. Nothing is wrong here."),
            (&open, vec![old.clone()], "Alice can log in. Nothing is wrong here."),
            (&open, vec![device(920, 1, 1)], "Alice can log in. One device still sends an old password."),
            (&open, vec![device(5, 1, 1); 2], "Alice can log in. 2 devices still send an old password."),
            (&open, vec![device(2, 3, 5)], "Somebody tries different passwords for Alice. The account is not locked."),
            (
                &locked,
                vec![device(2, 3, 1)],
                "Alice is locked out for 23 minutes, until 2026-12-22 14:31 UTC, by a device with an old password.",
            ),
            (
                &locked,
                vec![device(0, 5, 5)],
                "Alice is locked out for 23 minutes, until 2026-12-22 14:31 UTC, by different passwords.",
            ),
            (
                &locked,
                vec![old],
                "Alice is locked out for 23 minutes, until 2026-12-22 14:31 UTC. No failure passed here.",
            ),
            (
                &known(|account| account.locked = true),
                vec![],
                "Alice is locked out until an administrator unlocks the account. No failure passed here.",
            ),
            (&known(|account| account.must_change_password = true), vec![], "Alice must change the password."),
            (&known(|account| account.disabled = true), vec![], "The account of Alice is disabled."),
            (&Account::Down, vec![device(9, 9, 1)], "The directory is down."),
            (&Account::Missing, vec![], "No account has the name Alice."),
            (&Account::Hidden, vec![device(9, 1, 1)], "One device still sends an old password for Alice."),
            (&Account::Hidden, vec![], "The directory does not say if Alice is locked out. No failure passed here."),
        ];
        for (account, devices, sentence) in cases {
            let finding = Finding::of(account, &devices);
            assert_eq!(finding.sentence("Alice", account, &devices), sentence);
            assert!(!finding.next_steps("Alice", &devices).is_empty());
        }
    }
}
