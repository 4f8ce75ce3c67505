//! Warns before the service account or its password expires.

use std::time::Duration;

use bindproxy_core::account::directory::Expiry;
use bindproxy_core::account::{Directory, DirectoryTime};
use bindproxy_help_desk::words::rfc3339;

use crate::clock::Clock;

const DAY: Duration = Duration::from_secs(86_400);
const URGENT_DAYS: u32 = 14;

/// Returns the warning if the expiry is at most the given number of days away.
pub fn warning(directory: &Directory, days: u32, clock: Clock) -> Option<String> {
    let Expiry { at, is_of_password } = directory.own_expiry?;
    let date = rfc3339(at.unix_seconds());
    (at.since(DirectoryTime::of_unix(clock.since_1970())) <= DAY.saturating_mul(days)).then(|| {
        if is_of_password {
            format!(
                "the password of the service account expires at {date}, which ends account state tracking; exempt the \
                 account from password expiry, or change the password before then"
            )
        } else {
            format!("the service account expires at {date}, which ends account state tracking; extend it")
        }
    })
}

/// Returns the warning for the log and for `status`.
pub fn urgent_warning(directory: &Directory, clock: Clock) -> Option<String> {
    warning(directory, URGENT_DAYS, clock)
}
