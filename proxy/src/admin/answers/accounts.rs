//! What the directories say about an account.

use std::time::Duration;

use super::inquirer::Inquirer;
use crate::account::people::{People, Person, bind_names};
use crate::account::{AccountState, Change, DirectoryTime, Lock, Standing, read};
use crate::admin::api::{AccountReport, DirectoryReport};
use crate::admin::finding::Account;
use crate::status::rfc3339;
use crate::upstream::reader::ReadError;
use crate::upstream::reader::search::Found;
use crate::upstream::target::permits::Permits;
use crate::upstream::unpooled_reads::{self, InquiryError};

/// The answer of one upstream about an account.
pub(super) struct Asked {
    upstream: String,
    state: Result<AccountReport, InquiryError>,
}

/// Asks every upstream, because each server may count failures by itself. Returns nothing if `directory` is not
/// configured.
pub(super) async fn ask(inquirer: &Inquirer, name: &str) -> Vec<Asked> {
    let Some(reader) = &inquirer.targets.reader else { return Vec::new() };
    let permits = Permits::new(u32::MAX);
    let mut asked = Vec::new();
    for target in inquirer.targets.iter() {
        let Some(permit) = permits.try_take() else { continue };
        let (dialer, target, reader, name) = (inquirer.dialer.clone(), target.clone(), reader.clone(), name.to_owned());
        let (upstream, limit) = (target.name.to_string(), inquirer.limit);
        let asking =
            async move { unpooled_reads::account(&dialer, &target, permit, &reader, name.as_bytes(), limit).await };
        asked.push((upstream, tokio::spawn(asking)));
    }
    let mut answers = Vec::with_capacity(asked.len());
    for (upstream, asking) in asked {
        // A task that panicked has no answer.
        let Ok(state) = asking.await else { continue };
        let state = state.map(|state| report(&state, inquirer.held_back_from(&upstream)));
        answers.push(Asked { upstream, state });
    }
    answers
}

/// Returns the state that decides if the person can log in: a lock at one server is enough to keep them out.
pub(super) fn decisive(asked: &[Asked]) -> Account {
    let known = || asked.iter().filter_map(|asked| asked.state.as_ref().ok());
    if let Some(account) = known().find(|account| account.locked).or_else(|| known().next()) {
        return Account::Known(account.clone());
    }
    let failed = || asked.iter().filter_map(|asked| asked.state.as_ref().err());
    if failed().any(|error| matches!(error, InquiryError::Read(ReadError::NotFound))) {
        Account::Missing
    } else if !asked.is_empty() && failed().all(|error| matches!(error, InquiryError::Connect(_))) {
        Account::Down
    } else {
        Account::Hidden
    }
}

pub(super) fn reports(asked: Vec<Asked>) -> Vec<DirectoryReport> {
    let report = |Asked { upstream, state }| match state {
        Ok(account) => DirectoryReport { upstream, account: Some(account), error: None },
        Err(error) => DirectoryReport { upstream, account: None, error: Some(error.to_string()) },
    };
    asked.into_iter().map(report).collect()
}

/// The locked accounts of a directory.
pub(super) struct Locked {
    pub(super) accounts: Vec<LockedEntry>,
    pub(super) truncated: bool,
}

pub(super) struct LockedEntry {
    pub(super) person: Person,
    pub(super) names: Vec<String>,
    pub(super) account: AccountReport,
}

/// Returns the accounts that the first directory that answers has locked.
pub(super) async fn locked(inquirer: &Inquirer) -> Result<Locked, String> {
    let (upstream, Found { directory, now, entries, truncated }) = inquirer.ask(People::locked).await?;
    let accounts = inquirer.with_persons(entries).into_iter().filter_map(|(entry, person)| {
        let state = read::state(&entry, &directory, now).ok().filter(|state| state.lock.is_in_force())?;
        let account = report(&state, inquirer.held_back_from(&upstream));
        Some(LockedEntry { person, names: bind_names(&entry, &directory), account })
    });
    Ok(Locked { accounts: accounts.collect(), truncated })
}

fn report(state: &AccountState, held_back_from: Option<u32>) -> AccountReport {
    let text = |time: DirectoryTime| rfc3339(time.unix_seconds());
    let (password_changed, entry_changed) = match state.changed {
        Change::Never => (None, None),
        Change::Password(time) => (Some(text(time)), None),
        Change::Entry(time) => (None, Some(text(time))),
    };
    let until = match state.lock {
        Lock::Until(time) => Some(time),
        Lock::Open | Lock::Over | Lock::ForGood => None,
    };
    AccountReport {
        locked: state.lock.is_in_force(),
        must_change_password: state.standing == Standing::MustChangePassword,
        disabled: state.standing == Standing::Disabled,
        locked_until: until.map(text),
        locked_for_seconds: until.map(|until| until.since(state.read_at)).as_ref().map(Duration::as_secs),
        password_changed,
        entry_changed,
        failures: state.failures,
        held_back_from,
    }
}
