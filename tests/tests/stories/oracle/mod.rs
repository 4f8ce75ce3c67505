//! The test oracle: checks the guarantees against what has happened. Every rule interprets the measured times in the
//! proxy's favor, so a slow machine makes the checks more lenient, but causes no false alarm.

pub(crate) mod guessing;
pub(crate) mod history;
mod locks;
mod old_password;
mod user;

use self::history::{History, Login};
use crate::directory::Counter;
use crate::tap::{Forwarded, Span};

/// Logins that were sent together, and what came of them.
pub(crate) struct Batch {
    pub(crate) logins: Vec<Login>,
    pub(crate) forwarded: Vec<Forwarded>,
    /// The account's failure count and lock state in the directory after the logins, and when they were read.
    pub(crate) reading: (Counter, Span),
    pub(crate) said: Said,
}

/// What the proxies have said about their protection.
#[derive(Clone, Copy)]
pub(crate) struct Said {
    /// Whether `bindproxy_lockout_safe` was 1, either once the proxies had seen the account or after a lockout.
    pub(crate) safe: bool,
    /// Whether `status` says that there are too many members for the lockout threshold.
    pub(crate) too_little_room: bool,
    /// Whether the metrics say that too many logins were in flight.
    pub(crate) too_many_logins: bool,
    /// Whether a metric says that the password that last worked was forwarded although its failure could lock the
    /// account.
    pub(crate) last_attempt: bool,
    /// Whether a metric says that guesses were forwarded without protection.
    pub(crate) too_many_guesses: bool,
}

/// Adds logins to the history that all used one password while it was being changed. The error names the violated
/// guarantee.
pub(crate) fn judge_rotation(history: &mut History, batch: Batch) -> Result<(), String> {
    let Batch { logins, forwarded, reading: (counter, read), said } = batch;
    let accepted = forwarded.iter().filter(|asked| asked.code == 0).count();
    if logins.iter().filter(|login| login.code == 0).count() > accepted {
        return Err("a client was let in without the directory".to_owned());
    }
    forwarded.into_iter().for_each(|asked| history.note_forwarded(asked, &logins));
    if counter.has_locked && history.locked.is_none() {
        if !locks::excuses_logins_in_flight(history, said) {
            return Err("A: the logins in flight have locked the account".to_owned());
        }
        history.note_lock(read.ended);
    }
    history.note_reading(counter, read);
    history.logins.extend(logins);
    Ok(())
}

/// Checks a burst of guesses that has the correct password at the index `place`, and that ends the scenario. Returns
/// how many of the guesses before it the attacker is known to have tested.
pub(crate) fn judge_lucky_burst(history: &mut History, batch: Batch, place: usize) -> Result<usize, String> {
    let Batch { logins, forwarded, reading: (counter, _), said } = batch;
    judge_successes(&logins, &forwarded)?;
    if locks::was_first_read_late(history, &logins, &forwarded, said) {
        history.late_first_reads += 1;
        return Ok(0);
    }
    forwarded.into_iter().for_each(|asked| history.note_forwarded(asked, &logins));
    if counter.has_locked && history.locked.is_none() {
        locks::judge(history, said)?;
    }
    // Record only the first and the last guess. They tell when a prevented lockout can have begun, and how long the
    // burst has lasted.
    history.logins.extend(logins.first().into_iter().chain(logins.last()).cloned());
    guessing::judge_run(history, &logins[..place], logins[place].code == 0)
}

fn judge_successes(logins: &[Login], forwarded: &[Forwarded]) -> Result<(), String> {
    for login in logins.iter().filter(|login| login.code == 0) {
        if !forwarded.iter().any(|asked| asked.password == login.password && asked.code == 0) {
            return Err(format!("{} was let in without the directory", login.password));
        }
    }
    Ok(())
}

/// Adds the batch of logins to the history. The error names the guarantee that the batch violates.
pub(crate) fn judge(history: &mut History, batch: Batch) -> Result<(), String> {
    let Batch { logins, forwarded, reading: (counter, read), said } = batch;
    judge_successes(&logins, &forwarded)?;
    let was_first_read_late = locks::was_first_read_late(history, &logins, &forwarded, said);
    let throttled = |login: &&Login| forwarded.iter().all(|asked| asked.password != login.password);
    let user = logins.iter().filter(throttled).find(|login| login.password == history.right_password());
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
        if was_first_read_late {
            history.late_first_reads += 1;
        } else {
            locks::judge(history, said)?;
        }
        history.note_lock(read.ended);
    }
    history.note_reading(counter, read);
    if let Some(login) = user
        && let Err(broken) = user::judge(history, login)
    {
        if login.code != 49 || !guessing::may_be_blocked(history, login) {
            return Err(broken);
        }
        history.blocked += 1;
    }
    history.logins.extend(logins.iter().cloned());
    Ok(())
}
