//! Puts into words what the directory has answered about an account, where no read tells. It may have changed since.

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
        const ADMINISTRATOR: &str = "only an administrator of the directory can change it";
        let (said, remedy) = match obstacle {
            Obstacle::Locked => {
                ("the account was locked", "unlock the account in the directory, or wait until the lock ends")
            }
            Obstacle::Disabled => ("the account was disabled", ADMINISTRATOR),
            Obstacle::AccountExpired => ("the account had expired", ADMINISTRATOR),
            Obstacle::PasswordExpired => {
                ("the password had expired", "have the password changed, or reset it in the directory")
            }
            Obstacle::MustChangePassword => ("the password had to be changed", "have the password changed"),
            Obstacle::NotNowOrHere => (
                "the account could not log in at that time or from that host",
                "look at its logon hours and workstations in the directory",
            ),
            Obstacle::Idle => {
                ("the account had not been used for too long", "set its time of the last login to now in the directory")
            }
            Obstacle::Stopped | Obstacle::Unknown => return None,
        };
        Some(Self { age, said, remedy })
    }

    pub(super) fn sentence(self, who: &str) -> String {
        format!("The directory refused {who} {} ago, because {}.", length(self.age.as_secs()), self.said)
    }

    pub(super) fn step(self) -> String {
        format!("If that is still so, {}.", self.remedy)
    }
}
