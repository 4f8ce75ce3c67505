//! The guarantees to the user and to the help desk, checked on copies of the simulated proxies and directory.
//!
//! If the correct password would succeed without the proxy, it succeeds through the proxy by the second try, except for
//! the rejections that the manual lists. And `explain` correctly predicts the result for that password, also after its
//! suggested fix is applied.

use std::collections::BTreeMap;

use super::promises::{FRESH_SOURCE, History, PAUSE};
use super::site::{ModelLogin, ModelSite};
use super::twin::Twin;
use crate::decision::judge::Ruling;

/// The user's address, which is shared with the user's devices, and in some scenarios with an attacker.
const SOURCE: u8 = 1;

/// The cases in which the manual says that the proxy does worse than a direct connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Exception {
    /// One more failure would lock the account, and the password is not known-good.
    OneShortOfLock,
    /// The password is unknown, and the proxy has itself forwarded as many failures as the failure budget allows.
    BudgetSpent,
    /// The password is stale, and its failure would leave no attempt for the user's new password.
    Stale,
    RememberedAsWrong,
    /// The user's source is blocked, and the same failures would have locked the account without the proxy.
    WouldBeLocked,
}

/// For each documented exception to the guarantees, the number of model states in which it applied.
pub(super) type Needed = BTreeMap<Exception, usize>;

impl Exception {
    /// The exceptions that depend on the password.
    const OF_PASSWORD: [Self; 4] = [Self::OneShortOfLock, Self::BudgetSpent, Self::Stale, Self::RememberedAsWrong];

    fn applies(self, history: &History, site: &ModelSite) -> bool {
        let (password, failures) = (site.directory.right, site.directory.failures(site.now));
        match self {
            Self::OneShortOfLock => failures + 1 >= site.directory.threshold && !history.is_good(password),
            Self::BudgetSpent => history.may_be_new(password) && history.has_spent_budget(site),
            Self::Stale => history.may_be_stale(password) && failures >= history.room(site),
            Self::RememberedAsWrong => history.is_wrong(password),
            Self::WouldBeLocked => false,
        }
    }
}

/// Returns the guarantee to the user or the help desk that is broken, if any.
pub(super) fn broken_promise(
    history: &History,
    site: &ModelSite,
    twin: Option<&Twin>,
    needed: &mut Needed,
) -> Option<&'static str> {
    let mut site = site.clone();
    site.wait(PAUSE);
    if twin.is_some() && [SOURCE, FRESH_SOURCE].into_iter().any(|source| !explain_knows_of_block(&site, source)) {
        return Some("explain knows who is stopped");
    }
    let says = site.forecast_for(0, site.directory.right, SOURCE);
    let (has_room, at_try) = (history.has_room_for_new(&site), tries(&mut site));
    if at_try.is_none() && site.was_blocked() {
        if !twin.is_some_and(|twin| twin.may_block(SOURCE)) {
            return Some(
                "the owner is stopped only if she would be locked out, and not by the guesses of one other address",
            );
        }
        *needed.entry(Exception::WouldBeLocked).or_default() += 1;
        return None;
    }
    if (says.now == Ruling::Send) != (at_try == Some(1)) || says.now.is_sent_by_second_try() != at_try.is_some() {
        return Some("explain tells the truth");
    }
    if at_try != Some(1) && has_room {
        return Some("a new password is sent at once while its failure leaves an attempt");
    }
    if at_try.is_some() {
        return None;
    }
    let applying: Vec<_> = Exception::OF_PASSWORD.into_iter().filter(|it| it.applies(history, &site)).collect();
    let Some(&exception) = applying.first() else { return Some("the owner gets in as she would directly") };
    *needed.entry(exception).or_default() += 1;

    let flush_helps = site.forecast_for(0, site.directory.right, SOURCE).after_flush.is_sent_by_second_try();
    let mut flushed = site.clone();
    flushed.flush();
    if tries(&mut flushed).is_some() != flush_helps {
        return Some("explain knows whether a flush helps");
    }
    if !flush_helps && exception != Exception::OneShortOfLock && history.is_owed_attempt_by_flush(site.directory.right)
    {
        return Some("a flush lets the owner in");
    }
    site.directory.reset_count();
    site.flush();
    site.wait(PAUSE);
    (!site.counts_for_itself() && tries(&mut site).is_none()).then_some("a reset of the count and a flush always help")
}

fn explain_knows_of_block(site: &ModelSite, source: u8) -> bool {
    let mut site = site.clone();
    let is_said = site.is_said_to_be_blocked(0, source);
    site.bind(ModelLogin { member: site.members.len() - 1, name: 1, source, password: site.directory.right });
    is_said == site.was_blocked()
}

/// Returns the number of the attempt on which the user's login succeeds.
fn tries(site: &mut ModelSite) -> Option<u32> {
    (1..=2).find(|number| {
        if *number > 1 {
            site.wait(PAUSE);
        }
        site.bind(ModelLogin { member: 0, name: 0, source: SOURCE, password: site.directory.right }).is_some()
    })
}
