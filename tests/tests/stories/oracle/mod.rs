//! Judges the promises by what has happened. Every rule takes the measured times in the way that favours the proxy, so
//! a slow machine makes it lenient and never wrong.

pub(crate) mod history;
mod locks;
mod old_password;
mod owner;

use self::history::{History, Login};
use crate::directory::Counter;
use crate::tap::{Forwarded, Span};

/// Logins that were sent together, and what came of them.
pub(crate) struct Batch {
    pub(crate) logins: Vec<Login>,
    pub(crate) forwarded: Vec<Forwarded>,
    /// What the directory showed afterwards.
    pub(crate) reading: (Counter, Span),
    /// Whether `bindproxy_lockout_safe` was 1 when the proxies knew the account, or after a lock.
    pub(crate) said_safe: bool,
}

/// Adds the batch to the history. The error names the promise that it breaks.
pub(crate) fn judge(history: &mut History, batch: Batch) -> Result<(), String> {
    let Batch { logins, forwarded, reading: (counter, read), said_safe } = batch;
    for login in logins.iter().filter(|login| login.code == 0) {
        if !forwarded.iter().any(|asked| asked.password == login.password && asked.code == 0) {
            return Err(format!("{} was let in without the directory", login.password));
        }
    }
    let held_back = |login: &&Login| forwarded.iter().all(|asked| asked.password != login.password);
    let owner = logins.iter().filter(held_back).find(|login| login.password == history.right_password());
    for asked in forwarded.iter().cloned() {
        let failed = asked.code != 0;
        let is_right = asked.password == history.right_password();
        assert!(!failed || !is_right || history.locked.is_some(), "the directory refuses the owner: {asked:?}");
        history.note_forwarded(asked, &logins);
        if failed {
            old_password::judge(history)?;
        }
    }
    if counter.has_locked && history.locked.is_none() {
        locks::judge(history, said_safe)?;
        history.note_lock(read.ended);
    }
    history.note_reading(counter, read);
    if let Some(login) = owner {
        owner::judge(history, login)?;
    }
    history.logins.extend(logins.iter().cloned());
    Ok(())
}
