//! The proof that a server has the entries that it denies to the health check.
//!
//! An empty slapd and one whose access rules hide its entries give the check the same answer. But nobody can log in at an
//! empty one, except its administrator, whose name and password are in the configuration.

use super::view::{ReaderView, View};
use crate::codec::dn::Dn;
use crate::upstream::select::affinity::NameHash;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Proof {
    #[default]
    None,
    /// This may be the administrator.
    OneLogin(NameHash),
    /// Two names have logged in, or one has read an entry.
    Enough,
}

impl Proof {
    /// Returns the proof after a successful login at the server that shows `view`.
    pub(super) fn after_login(self, name: &[u8], view: &View) -> Self {
        if is_beside_the_point(name, view) {
            return self;
        }
        let name = NameHash::of(name);
        match self {
            Self::OneLogin(first) if first != name => Self::Enough,
            Self::None | Self::OneLogin(_) => Self::OneLogin(name),
            Self::Enough => Self::Enough,
        }
    }

    /// Returns the proof after a check. It ends when nothing is left to prove, and when the reading account goes missing:
    /// that is what a rebuilt server looks like, whatever it has hidden before.
    pub(super) fn after_check(self, before: Option<&View>, view: &View) -> Self {
        let had_reader = before.is_some_and(|before| before.reader != ReaderView::Missing);
        let has_lost_reader = had_reader && view.reader == ReaderView::Missing;
        if has_lost_reader || !view.denies_something() { Self::None } else { self }
    }

    /// Returns the proof after a restart. Access rules outlast one, and a primary that had to prove itself again each time
    /// would lose a write each time. But a server that lacked only the reading account may now lack everything.
    pub(super) fn after_restart(self, last: Option<&View>) -> Self {
        if last.is_some_and(|view| view.reader == ReaderView::Missing) { Self::None } else { self }
    }
}

/// Logins below a suffix that the server shows say nothing about another suffix that it denies.
fn is_beside_the_point(name: &[u8], view: &View) -> bool {
    let Some(name) = Dn::parse(name).filter(|_| view.reader != ReaderView::Missing) else { return false };
    let holds_name = |base: &String| Dn::parse(base).is_some_and(|base| name.is_within(&base));
    view.shown_bases().any(holds_name) && !view.missing_bases().any(holds_name)
}
