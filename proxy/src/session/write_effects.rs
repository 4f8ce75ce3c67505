//! Determines how a write affects the negative cache, and when: at its answer, or at the commit of its transaction.

use std::collections::VecDeque;

use bindproxy_core::time::ProcessTick;

use crate::codec::frame::Peek;
use crate::codec::{code, extended, oid, op, transaction};
use crate::directory_server::endpoint::route::Progress;
use crate::gate::{Gate, PasswordChange};

/// The maximum number of a session's writes that wait for a commit. Beyond it, an older password change is treated like
/// one whose answer was lost.
const MAX_UNCOMMITTED: usize = 1024;
/// The directory chooses the identifier of a transaction, but a client can send any.
const MAX_IDENTIFIER_BYTES: usize = 64;

/// The effect of an outstanding operation on the negative cache if it succeeds.
pub enum OnSuccess {
    Nothing,
    PasswordSet(Box<PasswordChange>),
    /// The account is unlocked or created, so a password that was rejected before may be correct now.
    CredentialChanged(Box<[u8]>),
    /// The write is part of a transaction, so its success only means that the directory has queued the write.
    AtCommit(Box<Uncommitted>),
    Commit(TransactionId),
    Abort(TransactionId),
}

#[derive(PartialEq, Eq)]
pub struct TransactionId(Box<[u8]>);

pub struct Uncommitted {
    transaction: TransactionId,
    effect: OnSuccess,
}

/// The writes of a session that wait for the end of their transactions (RFC 5805).
///
/// Suppose a script sets Alice's password in a transaction, and she tries it before the commit. The directory rejects
/// it, and the proxy caches that failure. So her failures must be cleared at the commit, not at the answer to the
/// write.
#[derive(Default)]
pub struct Transactions {
    writes: VecDeque<Uncommitted>,
    /// Boxed, because most sessions never start a transaction.
    open: Option<Box<OpenTransactions>>,
}

struct OpenTransactions {
    count: u32,
    progress: Progress,
}

impl TransactionId {
    fn new(identifier: &[u8]) -> Self {
        Self(identifier.iter().take(MAX_IDENTIFIER_BYTES).copied().collect())
    }
}

impl OnSuccess {
    /// Postpones this effect on the negative cache until the commit, if its write belongs to a transaction.
    pub(super) fn in_transaction(self, identifier: Option<&[u8]>) -> Self {
        match (self, identifier) {
            (effect @ Self::Nothing, _) | (effect, None) => effect,
            (effect, Some(identifier)) => {
                Self::AtCommit(Box::new(Uncommitted { transaction: TransactionId::new(identifier), effect }))
            }
        }
    }

    pub(super) fn end_of_transaction(transaction::End { commit, identifier }: transaction::End<'_>) -> Self {
        let transaction = TransactionId::new(identifier);
        if commit { Self::Commit(transaction) } else { Self::Abort(transaction) }
    }

    /// Notes that the request is on its way to the directory.
    pub(super) fn sent(&mut self) {
        match self {
            Self::PasswordSet(change) => change.sent(),
            Self::AtCommit(write) => write.effect.sent(),
            Self::Nothing | Self::CredentialChanged(_) | Self::Commit(_) | Self::Abort(_) => {}
        }
    }

    /// Applies the effect of an answered write to the negative cache, and returns whether cached failures were cleared.
    /// An unreadable result counts as a success.
    pub(super) fn answered(self, result: Option<u32>, open: &mut Transactions, gate: &Gate, now: ProcessTick) -> bool {
        let is_success = result.is_none_or(|result| result == code::SUCCESS);
        match self {
            Self::PasswordSet(change) => change.answered(result, now),
            Self::CredentialChanged(name) if is_success => {
                gate.password_changed(&name, now);
                true
            }
            Self::Nothing | Self::CredentialChanged(_) => false,
            Self::AtCommit(write) if is_success => {
                open.add(*write);
                false
            }
            Self::AtCommit(write) => write.effect.answered(result, open, gate, now),
            Self::Commit(transaction) => open.end(&transaction, result, gate, now),
            // After an abort none of the writes has happened, so treat them as refused.
            Self::Abort(transaction) => open.end(&transaction, Some(code::UNWILLING_TO_PERFORM), gate, now),
        }
    }
}

impl Transactions {
    /// Notes a forwarded request that may start a transaction, or belong to one.
    pub(super) fn note_request(&mut self, request: &[u8], peek: &Peek, now: ProcessTick) {
        let name =
            extended::parse_request(request, peek).ok().filter(|_| peek.op == op::EXTENDED_REQUEST).map(|it| it.oid);
        let starts = name == Some(oid::START_TRANSACTION);
        if starts && self.open.is_none() {
            self.open = Some(Box::new(OpenTransactions { count: 0, progress: Progress::beginning(now) }));
        }
        if let Some(open) = &mut self.open
            && (starts || name == Some(oid::END_TRANSACTION) || transaction::identifier(request, peek).is_some())
        {
            open.count = open.count.saturating_add(starts.into());
            open.progress.last_step = now;
        }
    }

    pub(super) fn progress(&self) -> Option<Progress> {
        self.open.as_ref().map(|open| open.progress)
    }

    fn add(&mut self, write: Uncommitted) {
        if self.writes.len() >= MAX_UNCOMMITTED {
            self.writes.pop_front();
        }
        self.writes.push_back(write);
    }

    /// Gives each write of a transaction its final result.
    fn end(&mut self, transaction: &TransactionId, result: Option<u32>, gate: &Gate, now: ProcessTick) -> bool {
        match &mut self.open {
            Some(open) if open.count > 1 => open.count -= 1,
            last => *last = None,
        }
        let (ended, others): (VecDeque<_>, _) =
            std::mem::take(&mut self.writes).into_iter().partition(|write| write.transaction == *transaction);
        self.writes = others;
        let mut has_forgotten = false;
        for write in ended {
            has_forgotten |= write.effect.answered(result, self, gate, now);
        }
        has_forgotten
    }
}
