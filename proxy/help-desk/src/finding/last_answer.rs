//! Describes the directory's last answer to a bind, for use when no account read shows the state. The state may have
//! changed since.

use std::time::Duration;

use bindproxy_core::stats::obstacles::Obstacle;

use crate::words::length;

#[derive(Clone, Copy, Debug)]
pub(super) struct LastAnswer {
    age: Duration,
    said: &'static str,
    remedy: &'static str,
}

impl LastAnswer {
    pub(super) fn of(obstacle: Obstacle, age: Duration) -> Option<Self> {
        const ADMINISTRATOR: &str = "only a directory administrator can change it";
        let (said, remedy) = match obstacle {
            Obstacle::Locked => {
                ("the account was locked", "unlock the account in the directory, or wait until the lockout ends")
            }
            Obstacle::Disabled => ("the account was disabled", ADMINISTRATOR),
            Obstacle::AccountExpired => ("the account had expired", ADMINISTRATOR),
            Obstacle::PasswordExpired => {
                ("the password had expired", "ask the user to change the password, or reset it in the directory")
            }
            Obstacle::MustChangePassword => ("the password had to be changed", "ask the user to change the password"),
            Obstacle::NotNowOrHere => (
                "the account could not log in at that time or from that host",
                "check the account's logon hours and workstations in the directory",
            ),
            Obstacle::Idle => (
                "the account had not been used for too long",
                "set the account's last login time to the current time in the directory",
            ),
            Obstacle::Restricted => (
                "a restriction of the account forbade the login",
                "check whether the account is in the group Protected Users, or may not log on from the network",
            ),
            Obstacle::Unknown => {
                ("of a reason that the entry does not show", "look up the reason in the directory's log")
            }
            Obstacle::Blocked => return None,
        };
        Some(Self { age, said, remedy })
    }

    pub(super) fn sentence(self, who: &str) -> String {
        format!("The directory rejected {who} {} ago, because {}.", length(self.age.as_secs()), self.said)
    }

    pub(super) fn step(self) -> String {
        format!("If that is still the case, {}.", self.remedy)
    }
}
