//! What a health check has seen at one address.

use std::time::Duration;

use super::degradation::Degradation;
use bindproxy_codec::code;

/// A server's answer to the read of a base entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BaseAnswer {
    /// The entry with a `contextCSN`, which an OpenLDAP replica gets when its first copy is complete.
    Synchronized,
    /// The entry, which is known to have no `contextCSN`.
    Unsynchronized,
    /// The entry, which may have a `contextCSN` that is hidden or that nobody has looked for.
    Entry,
    /// The entry, but the search for its `contextCSN` got no answer.
    CsnUnanswered,
    /// `insufficientAccessRights`: the server has the entry, but may not show it.
    Forbidden,
    /// `noSuchObject`: the server lacks the entry, or hides it.
    Missing,
    /// A result that no working database gives, see [`is_server_fault`].
    Fails(u32),
    /// An internal error. Some healthy servers always give anonymous clients this answer, so it counts only if another
    /// server shows the entry.
    Errs(u32),
    /// The server closed the connection. This counts against the server only if another server shows the entry.
    Dropped,
    Unanswered(Duration),
    /// A refusal that says nothing about the entry.
    Unknown,
}

/// What the answer to a bind says about its server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BindAnswer {
    /// The server has checked the name and the password, whether it accepts them or not.
    Checked,
    /// No working server gives this answer, so it counts against the server without a comparison with other servers.
    Fails(Degradation),
    /// Some working servers give this answer for every unknown name, or delay every rejection. So it counts against the
    /// server only if another server answers normally.
    Errs(Degradation),
}

/// The answers of one server to one identity's reads of the base entries, by base DN in lower case.
pub type Bases = Vec<(String, BaseAnswer)>;

/// What the server shows to the service account.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ServiceAccountView {
    /// There is no service account, or its password is rejected.
    #[default]
    Unknown,
    /// The service account's login got no answer, or could not be sent during this check.
    Unanswered,
    /// The server rejects the service account, and may not have its entry. Unless that is certain, the password may
    /// have been changed.
    Missing { is_certain: bool },
    /// The answers for the base entries after the service account has logged in.
    LoggedIn(Bases),
}

/// What one health check has seen.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct View {
    /// True if a domain controller says that it has not finished its first replication.
    pub is_unsynchronized: bool,
    /// True if `directory.baseDNs` names the bases, so that all of them are known to be in use.
    pub has_configured_bases: bool,
    pub anonymous: Bases,
    pub service_account: ServiceAccountView,
    /// Changes when a reload changes the service account's name or password.
    pub credentials: Option<u64>,
    /// True if the service account has logged in during this check, and not on a connection from an earlier one.
    pub has_new_login: bool,
    /// The answer to a bind that the proxy itself sent during the check, if there was one.
    pub bind_answer: Option<BindAnswer>,
}

/// Returns true for the results with which a server says that it cannot look an entry up.
pub fn is_server_fault(code: u32) -> bool {
    matches!(code, code::REFERRAL | code::BUSY | code::UNAVAILABLE)
}

impl BindAnswer {
    pub const DROPPED: Self = Self::Errs(Degradation::Disconnects);

    pub fn none_within(limit: Duration) -> Self {
        Self::Errs(Degradation::BindsUnanswered(limit))
    }

    pub fn of(result: u32) -> Self {
        match result {
            code::SUCCESS | code::INVALID_CREDENTIALS | code::NO_SUCH_OBJECT | code::CONSTRAINT_VIOLATION => {
                Self::Checked
            }
            _ if is_server_fault(result) => Self::Fails(Degradation::BindsFail(result)),
            _ => Self::Errs(Degradation::BindsFail(result)),
        }
    }
}

impl BaseAnswer {
    /// Returns how much of the directory the server has, if the answer tells: 0 for nothing, 1 for the base entry, and
    /// 2 for a complete copy.
    pub(super) fn completeness(self) -> Option<u8> {
        match self {
            Self::Missing => Some(0),
            Self::Unsynchronized | Self::Entry | Self::CsnUnanswered | Self::Forbidden => Some(1),
            Self::Synchronized => Some(2),
            Self::Fails(_) | Self::Errs(_) | Self::Dropped | Self::Unanswered(_) | Self::Unknown => None,
        }
    }

    pub fn is_fault(self) -> bool {
        matches!(self, Self::Fails(_) | Self::Errs(_) | Self::Dropped | Self::Unanswered(_))
    }

    pub(super) fn proves_entry(self) -> bool {
        self.completeness() > Some(0)
    }
}

impl View {
    pub(super) fn errs_at_binds(&self) -> bool {
        matches!(self.bind_answer, Some(BindAnswer::Errs(_)))
    }

    pub fn lacks_service_account(&self) -> bool {
        matches!(self.service_account, ServiceAccountView::Missing { .. })
    }

    pub(super) fn has_same_entries(&self, other: &Self) -> bool {
        (self.is_unsynchronized, &self.anonymous, &self.service_account)
            == (other.is_unsynchronized, &other.anonymous, &other.service_account)
    }

    /// Returns true if the server shows entries that it did not show `before`.
    pub(super) fn has_more_than(&self, before: &Self) -> bool {
        match (&self.service_account, &before.service_account) {
            (_, _) if before.is_unsynchronized => !self.is_unsynchronized,
            (ServiceAccountView::LoggedIn(_), ServiceAccountView::Missing { .. }) => true,
            (ServiceAccountView::LoggedIn(now), ServiceAccountView::LoggedIn(before)) => has_more(now, before),
            (_, _) => has_more(&self.anonymous, &before.anonymous),
        }
    }

    /// Returns these check results with the `earlier` answer in place of each request that has timed out or met a
    /// server error. Such a request does not show that the entries have changed.
    pub(super) fn completed_by(&self, earlier: &Self) -> Self {
        let anonymous = completed(&self.anonymous, &earlier.anonymous);
        let service_account = match (&self.service_account, &earlier.service_account) {
            (ServiceAccountView::LoggedIn(now), ServiceAccountView::LoggedIn(before)) => {
                ServiceAccountView::LoggedIn(completed(now, before))
            }
            // What the service account saw before must not conceal a rebuild that anonymous clients see.
            (ServiceAccountView::Unanswered, ServiceAccountView::LoggedIn(_))
                if has_more(&earlier.anonymous, &anonymous) =>
            {
                ServiceAccountView::Unanswered
            }
            (ServiceAccountView::Unanswered, before) => before.clone(),
            (now, _) => now.clone(),
        };
        Self { anonymous, service_account, ..*self }
    }

    /// Returns true if the server may still be receiving its initial replication. A base entry without a `contextCSN`
    /// does not rule that out, because it is the first entry that a new replica gets.
    pub(super) fn may_be_incomplete(&self) -> bool {
        let is_doubtful =
            |answer: BaseAnswer| answer != BaseAnswer::Forbidden && matches!(answer.completeness(), Some(0 | 1));
        self.is_unsynchronized || self.lacks_service_account() || self.bases().iter().any(|(_, it)| is_doubtful(*it))
    }

    pub(super) fn denies_something(&self) -> bool {
        self.lacks_service_account() || self.bases().iter().any(|(_, answer)| *answer == BaseAnswer::Missing)
    }

    pub fn hides_everything(&self) -> bool {
        self.denies_something() && !self.shows_base()
    }

    /// Returns true if the read of a base entry has timed out, was cut off, or has met a fault of the server.
    pub fn has_unanswered_base(&self) -> bool {
        self.bases().iter().any(|(_, it)| it.is_fault() && !matches!(it, BaseAnswer::Errs(_)))
    }

    pub(super) fn has_timeout(&self) -> bool {
        self.bases().iter().any(|(_, it)| matches!(it, BaseAnswer::Unanswered(_)))
    }

    pub fn shows_base(&self) -> bool {
        self.bases().iter().any(|(_, answer)| answer.proves_entry())
    }

    /// Returns the answers to the identity that sees the most.
    pub(super) fn bases(&self) -> &Bases {
        self.as_service_account().unwrap_or(&self.anonymous)
    }

    pub fn as_service_account(&self) -> Option<&Bases> {
        match &self.service_account {
            ServiceAccountView::LoggedIn(bases) => Some(bases),
            ServiceAccountView::Unknown | ServiceAccountView::Unanswered | ServiceAccountView::Missing { .. } => None,
        }
    }
}

fn has_more(now: &Bases, before: &Bases) -> bool {
    now.iter().any(|(base, answer)| {
        answer_for(before, base).and_then(BaseAnswer::completeness).is_some_and(|it| answer.completeness() > Some(it))
    })
}

fn completed(now: &Bases, before: &Bases) -> Bases {
    let mut bases = now.clone();
    // The earlier answer for a suffix that fails would conceal that the only other one has lost its entries.
    let is_loss = |(base, answer): &(String, BaseAnswer)| {
        let lacks = matches!(answer, BaseAnswer::Missing | BaseAnswer::Unsynchronized);
        lacks && answer_for(before, base).is_some_and(|earlier| earlier.completeness() > answer.completeness())
    };
    let has_lost = now.iter().any(is_loss);
    for (base, answer) in &mut bases {
        let Some(earlier) = answer_for(before, base).filter(|earlier| !earlier.is_fault()) else { continue };
        *answer = match *answer {
            // A server that was empty at the earlier check still counts as having no `contextCSN`. Otherwise, a replica
            // that is too busy with its initial replication to respond would count as complete.
            BaseAnswer::CsnUnanswered if earlier == BaseAnswer::Missing => BaseAnswer::Unsynchronized,
            BaseAnswer::CsnUnanswered if earlier.proves_entry() => earlier,
            BaseAnswer::Fails(_) if has_lost => *answer,
            fault if fault.is_fault() => earlier,
            answered => answered,
        };
    }
    // A check that loses its connection does not ask for the remaining bases.
    if now.last().is_some_and(|(_, answer)| answer.is_fault() || *answer == BaseAnswer::CsnUnanswered) {
        bases.extend(before.iter().skip(now.len()).cloned());
    }
    bases
}

pub(super) fn answer_for(bases: &Bases, base: &str) -> Option<BaseAnswer> {
    bases.iter().find_map(|(other, answer)| (other == base).then_some(*answer))
}
