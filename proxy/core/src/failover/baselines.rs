//! Decides when a loss is no sign of a rebuild, and becomes a server's new baseline.

use super::checks::{Checks, Loss};
use super::degradation::{Degradation, Diagnosis};
use super::rules::Preference;
use super::view::{BaseAnswer, Bases, answer_for};

/// An address that a health check has reached.
pub(super) struct CheckedAddress<'a> {
    pub(super) checks: &'a mut Checks,
    pub(super) preference: Preference,
    pub(super) is_gone: bool,
}

/// Accepts each loss that all servers share, because an administrator has changed them. Otherwise, they would wait for
/// each other while the port is closed. A preferred server also keeps its clients if no other has what it has lost.
pub(super) fn accept_common_losses(all: &mut [CheckedAddress<'_>]) {
    for is_password_correct in [true, false] {
        let loss_of = |it: &CheckedAddress<'_>| it.checks.loss(&it.checks.latest.answered, is_password_correct);
        let losses: Vec<_> = all.iter().map(loss_of).collect();
        let is_common = |index: usize, loss: &Loss| {
            let own = &all[index];
            let others = || all.iter().zip(&losses).enumerate().filter(move |(other, _)| *other != index);
            let shares = |theirs: &Option<Loss>| theirs.as_ref().is_some_and(|it| overlap(it, loss));
            // A server that was gone before the loss cannot show it. But that alone must not excuse the only server
            // left, or a rebuild during a restart of the primary would go unnoticed.
            let is_shared = others().any(|(_, (_, theirs))| shares(theirs));
            // The service account sees more, so a loss that anonymous clients see must wait for its answer.
            let is_complete = !(matches!(loss, Loss::Anonymous(_)) && own.checks.has_had_account());
            others().all(|(_, (other, theirs))| {
                shares(theirs)
                    || (is_shared && other.is_gone && other.checks.at <= own.checks.changed_at)
                    || (is_complete && own.preference.is_before(other.preference) && provably_lacks(other.checks, loss))
            })
        };
        let accepted = losses.iter().enumerate().map(|(index, loss)| loss.as_ref().filter(|it| is_common(index, it)));
        for (index, loss) in accepted.collect::<Vec<_>>().into_iter().enumerate() {
            loss.into_iter().for_each(|loss| all[index].checks.accept(loss));
        }
    }
}

/// Servers may have different suffixes, so one base in common is enough.
fn overlap(one: &Loss, other: &Loss) -> bool {
    match (one, other) {
        (Loss::Account, Loss::Account) => true,
        (Loss::OfServiceAccount(one), Loss::OfServiceAccount(other))
        | (Loss::Anonymous(one), Loss::Anonymous(other)) => one.iter().any(|it| other.contains(it)),
        _ => false,
    }
}

fn provably_lacks(other: &Checks, loss: &Loss) -> bool {
    let lacks = |bases: &Bases, lost: &Diagnosis, may_be_hidden: bool| match lost
        .base
        .as_ref()
        .and_then(|base| answer_for(bases, base))
    {
        None => !bases.is_empty(),
        Some(BaseAnswer::Missing) => !may_be_hidden,
        Some(BaseAnswer::Unsynchronized) => lost.degradation == Degradation::Incomplete,
        Some(_) => false,
    };
    let view = &other.latest.answered;
    match loss {
        Loss::Account => false,
        Loss::OfServiceAccount(lost) => {
            view.as_service_account().is_some_and(|bases| lost.iter().all(|it| lacks(bases, it, false)))
        }
        Loss::Anonymous(lost) => lost.iter().all(|it| lacks(&view.anonymous, it, true)),
    }
}
