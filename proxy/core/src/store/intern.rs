//! Interns directory answers, so that equal answers are stored once. Directories use only a few different responses for
//! an incorrect password.

use std::collections::HashMap;
use std::sync::Arc;

use super::NameKey;
use super::effect::NotRecorded;
use super::rules::has_built_in_text;
use super::verdict::Verdict;

/// Maximum number of different answers that are stored with their text.
const MAX_VERDICTS: usize = 1024;
/// Room for further answers without their text, which then differ only in code and controls.
const MAX_VERDICTS_WITHOUT_TEXT: usize = 64;
/// Length in bytes of the longest answer that is stored.
const MAX_VERDICT_BYTES: usize = 4096;

/// The bind names that have received an answer from a directory through this process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Recipients {
    Unknown,
    One(NameKey),
    Several,
}

impl Recipients {
    fn and(self, name: Option<NameKey>) -> Self {
        match (self, name) {
            (Self::Unknown, Some(name)) => Self::One(name),
            (Self::One(first), Some(name)) if first != name => Self::Several,
            _ => self,
        }
    }
}

/// Finds equal directory answers. The cache entries own them through their `Arc`s.
#[derive(Clone, Debug, Default)]
pub(super) struct Interner {
    verdicts: HashMap<Arc<Verdict>, Recipients>,
}

impl Interner {
    /// Returns the shared copy of the answer to `name`, or the reason why it cannot be stored. A failure from a peer
    /// gives no `name`, because it may be a copy stored under another hash of the same name.
    ///
    /// A configured rule may match a text that differs for each name or each attempt. Once such texts have filled the
    /// table, answers are stored without their text, because a failure that is not cached can lock its account.
    pub(super) fn intern(
        &mut self,
        verdict: &Arc<Verdict>,
        name: Option<NameKey>,
    ) -> Result<Arc<Verdict>, NotRecorded> {
        let verdict = verdict.without_name().map_or_else(|| Arc::clone(verdict), Arc::new);
        if verdict.len() > MAX_VERDICT_BYTES {
            return Err(NotRecorded::TooLarge);
        }
        self.share(&verdict, name, MAX_VERDICTS)
            .or_else(|| {
                self.share(&Arc::new(verdict.with_diagnostic(b"")), name, MAX_VERDICTS + MAX_VERDICTS_WITHOUT_TEXT)
            })
            .ok_or(NotRecorded::TooManyVerdicts)
    }

    fn share(&mut self, verdict: &Arc<Verdict>, name: Option<NameKey>, capacity: usize) -> Option<Arc<Verdict>> {
        if let Some((known, &recipients)) = self.verdicts.get_key_value(verdict) {
            let known = Arc::clone(known);
            if recipients.and(name) != recipients {
                self.verdicts.insert(Arc::clone(&known), recipients.and(name));
            }
            return Some(known);
        }
        if self.verdicts.len() >= capacity {
            // Drop answers that only this table still holds.
            self.verdicts.retain(|verdict, _| Arc::strong_count(verdict) > 1);
            if self.verdicts.len() >= capacity {
                return None;
            }
        }
        self.verdicts.insert(Arc::clone(verdict), Recipients::Unknown.and(name));
        Some(Arc::clone(verdict))
    }

    /// Returns a matching answer that may be sent to any name. The choice does not depend on the order in which the
    /// answers arrived.
    ///
    /// An unrecognized diagnostic message that only Alice has received may contain her name, so Bob must not see it.
    pub(super) fn find(&self, fits: impl Fn(&Verdict) -> bool) -> Option<Arc<Verdict>> {
        let general = self.verdicts.iter().filter(|(it, to)| **to == Recipients::Several || has_built_in_text(it));
        general.map(|(verdict, _)| verdict).filter(|verdict| fits(verdict)).min_by_key(|it| it.octets()).cloned()
    }

    pub(super) fn len(&self) -> usize {
        self.verdicts.len()
    }
}

#[cfg(test)]
mod tests {
    use super::super::verdict::tests::verdict;
    use super::*;

    const ALICE: Option<NameKey> = Some(NameKey([1; 16]));
    const BOB: Option<NameKey> = Some(NameKey([2; 16]));

    #[test]
    fn equal_answers_share_one_allocation() {
        let mut interner = Interner::default();
        let first = interner.intern(&Arc::new(verdict(49, b"x")), ALICE).unwrap();
        let second = interner.intern(&Arc::new(verdict(49, b"x")), BOB).unwrap();
        assert!(Arc::ptr_eq(&first, &second));
        assert_eq!(interner.intern(&Arc::new(verdict(49, &[b'x'; 5000])), ALICE), Err(NotRecorded::TooLarge));
    }

    #[test]
    fn the_table_is_bounded_and_drops_answers_that_no_entry_uses() {
        let mut interner = Interner::default();
        let numbered = |code, number: usize| Arc::new(verdict(code, number.to_string().as_bytes()));
        let mut held: Vec<_> = (0..MAX_VERDICTS).map(|it| interner.intern(&numbered(49, it), ALICE).unwrap()).collect();
        for code in 1..=MAX_VERDICTS_WITHOUT_TEXT as u8 {
            let stored = interner.intern(&numbered(code, MAX_VERDICTS), ALICE).unwrap();
            assert_eq!(*stored, verdict(code, b""));
            held.push(stored);
        }
        assert_eq!(interner.intern(&numbered(100, MAX_VERDICTS), ALICE), Err(NotRecorded::TooManyVerdicts));
        held.truncate(10);
        interner.intern(&numbered(49, MAX_VERDICTS), ALICE).unwrap();
        assert_eq!(interner.len(), 11);
    }

    #[test]
    fn an_unrecognized_error_text_is_reused_for_other_names_only_after_two_names_received_it() {
        let (mut interner, answer) = (Interner::default(), Arc::new(verdict(49, b"no")));
        for (name, is_general) in [(ALICE, false), (ALICE, false), (None, false), (BOB, true), (ALICE, true)] {
            interner.intern(&answer, name).unwrap();
            assert_eq!(interner.find(|_| true).is_some(), is_general);
        }
    }
}
