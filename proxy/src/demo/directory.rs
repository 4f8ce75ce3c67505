//! The demo's built-in directory, and the failed binds that it has counted.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use bindproxy_directory::entry::{BASE, default_entries, fold_name};
use bindproxy_directory::{BindRecord, Directory, Entry, Options, PasswordKind, Policy, RunningDirectory, StartError};

use super::screen::{Screen, Tone};
use crate::clock::Clock;
use crate::codec::code;

pub(super) struct User {
    pub(super) login: &'static str,
    pub(super) dn: &'static str,
    pub(super) password: &'static str,
}

pub(super) const ALICE: User = User { login: "alice", dn: "uid=alice,ou=people,dc=example,dc=org", password: "spring" };
pub(super) const BOB: User = User { login: "bob", dn: "uid=bob,ou=people,dc=example,dc=org", password: "bobpw" };
/// Alice's former password, which her phone still sends.
pub(super) const STALE_PASSWORD: &str = "winter";
/// How long before the demo Alice changed her password.
const PASSWORD_AGE: Duration = Duration::from_secs(2 * 3600);
/// Interval between reads of the directory's log while serving.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Starts a directory that locks an account after `threshold` failures. `lock_time` is both the observation window and
/// the lockout duration. Without it, both are unlimited.
pub(super) async fn start(
    listen: SocketAddr,
    threshold: u32,
    lock_time: Option<Duration>,
) -> Result<RunningDirectory, StartError> {
    let mut entries = default_entries();
    for person in entries.iter_mut().filter(|entry| entry.values("uid").is_some()) {
        for name in person.values("cn").unwrap_or_default().to_vec() {
            person.add_value("displayName", name);
        }
        if person.dn == ALICE.dn {
            person.password = Some(ALICE.password.into());
            person.former_passwords = vec![STALE_PASSWORD.into()];
            person.password_changed = Some(Duration::ZERO);
        }
    }
    let seconds = lock_time.unwrap_or_default().as_secs().to_string();
    let attributes = [
        ("objectClass", "pwdPolicy"),
        ("cn", "policy"),
        ("pwdLockout", "TRUE"),
        ("pwdMaxFailure", &threshold.to_string()),
        ("pwdFailureCountInterval", &seconds),
        ("pwdLockoutDuration", &seconds),
    ];
    entries.push(Entry::new(&format!("cn=policy,{BASE}"), &attributes));
    let policy = Policy {
        max_failures: Some(threshold),
        lockout_duration: lock_time,
        failure_window: lock_time,
        tell_locked: true,
        ..Policy::default()
    };
    let epoch = Clock::start().since_1970().saturating_sub(PASSWORD_AGE);
    let directory =
        Directory::start(Options { listen, entries, policy, shows_accounts: true, epoch, ..Options::default() })
            .await?;
    directory.advance(PASSWORD_AGE);
    Ok(directory)
}

pub(super) fn introduce(screen: &mut Screen<'_>, directory: &RunningDirectory, threshold: u32) -> io::Result<()> {
    screen.title("bindproxy demo")?;
    let described = format!("ldap://{}, locks an account after {threshold} failures", directory.addr());
    screen.fact("the directory", &described, Tone::Plain)?;
    screen.fact("alice", "has a new password; her phone still sends the old one", Tone::Plain)
}

/// Prints how many failed binds of an account the directory has seen, and whether it has locked it.
pub(super) fn report(
    screen: &mut Screen<'_>,
    directory: &RunningDirectory,
    user: &User,
    failed: u64,
) -> io::Result<()> {
    let (state, tone) = if directory.locked(user.dn) { ("locked", Tone::Bad) } else { ("not locked", Tone::Good) };
    screen.fact("the directory saw", &bindproxy_help_desk::words::counted(failed, "failed bind"), tone)?;
    screen.fact(&format!("{}'s account", user.login), state, tone)
}

/// Prints the binds that reach the directory, until the future is dropped.
pub(super) async fn watch(screen: &mut Screen<'_>, directory: &RunningDirectory, threshold: u32) -> io::Result<()> {
    let mut seen = directory.total_binds();
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        if directory.total_binds() == seen {
            continue;
        }
        let (total, records) = directory.log(|log| (log.total_binds(), log.records()));
        let fresh = usize::try_from(total - seen).unwrap_or(usize::MAX).min(records.len());
        seen = total;
        for record in &records[records.len() - fresh..] {
            // Skips anonymous binds, which the proxy sends to reset a connection before reusing it.
            if !record.name.is_empty() {
                let (text, tone) = describe(record);
                let counted = match directory.counted(&record.name) {
                    0 => String::new(),
                    failures => format!(", {failures} of {threshold} failures counted"),
                };
                screen.fact(&short_name(&record.name), &format!("{text}{counted}"), tone)?;
            }
        }
    }
}

fn describe(record: &BindRecord) -> (&'static str, Tone) {
    match record.password {
        PasswordKind::Right if record.code == Some(code::SUCCESS) => ("the correct password", Tone::Good),
        PasswordKind::Right => ("the correct password, but the account is locked", Tone::Bad),
        PasswordKind::Former(_) => ("an old password", Tone::Bad),
        PasswordKind::Other(_) => ("an incorrect password", Tone::Bad),
        PasswordKind::Empty => ("no password", Tone::Plain),
        PasswordKind::NotSimple => ("a SASL bind", Tone::Plain),
    }
}

/// Returns the value of the first naming attribute, which is enough to recognise the account.
fn short_name(name: &str) -> String {
    let folded = fold_name(name);
    let first = folded.split(',').next().unwrap_or_default();
    first.split_once('=').map_or(first, |(_, value)| value).chars().take(20).collect()
}
