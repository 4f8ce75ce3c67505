//! The evidence from the proxy's record of an account's logins and failures. All members share that record, and a flush
//! does not erase it.

use std::time::Duration;

use bindproxy_core::store::PasswordTags;
use bindproxy_core::store::record::{HeldPassword, Record};
use bindproxy_core::time::Tick;

/// What has lately happened to the passwords of an account, under all its names. It is empty without `directory`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// For each wrong password, the time since the directory last refused it. Its earlier failures leave no trace.
    pub refused: Vec<Duration>,
    /// The time since a password was refused just as the account became locked. Such failures are not in `refused`.
    pub refused_at_lock: Option<Duration>,
    /// The time since a login. A login that follows a failure is always recorded, but later ones need not be.
    pub last_success: Option<Duration>,
    pub throttled: Vec<ThrottledPassword>,
}

/// A password that the soft lockout has throttled, and that the directory has neither rejected nor accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottledPassword {
    /// The time since the password's last attempt.
    pub age: Duration,
    /// How often the password was tried. Stops growing at 255.
    pub tries: u8,
    /// True if the password is from before the last password change.
    pub is_stale: bool,
}

impl History {
    pub fn of(record: &Record, now: Tick) -> Self {
        let is_untried = |held: &HeldPassword| {
            let password = PasswordTags { current: held.presented.password, previous: None };
            record.failure(password).is_none() && record.good_password(password).is_none()
        };
        let throttled = record.throttled().filter(is_untried).map(|held| ThrottledPassword {
            age: now.since(held.at),
            tries: held.tries,
            is_stale: held.presented.is_stale,
        });
        Self {
            refused: record.failures().map(|(at, _)| now.since(at)).collect(),
            refused_at_lock: record.refused_at_lock().map(|at| now.since(at)),
            // The account's record stores a success with a time one tick after its bind was sent.
            last_success: record.last_success().map(|at| now.next().since(at)),
            throttled: throttled.collect(),
        }
    }
}
