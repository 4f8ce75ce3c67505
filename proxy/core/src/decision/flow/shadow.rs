//! What `Enforce` would have done with a bind that shadow mode forwards.

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Shadow {
    /// The bind is not in shadow mode.
    Off,
    WouldForward,
    /// The cache had an answer for this password under this name.
    WouldAnswerFromCache,
    /// The cache had no answer, but the account's record or an identical bind shows that the password is known-bad.
    WouldRefuseLater,
}

impl Shadow {
    /// Notes that `Enforce` would have rejected the bind after its cache lookup, unless the cache would have answered
    /// first.
    pub(super) fn note_refusal(&mut self) {
        if *self == Self::WouldForward {
            *self = Self::WouldRefuseLater;
        }
    }

    /// Returns whether `Enforce` would have kept the bind from the directory, or `None` outside shadow mode.
    #[inline]
    pub(super) fn would_be_refused(self) -> Option<bool> {
        match self {
            Self::Off => None,
            Self::WouldForward => Some(false),
            Self::WouldAnswerFromCache | Self::WouldRefuseLater => Some(true),
        }
    }
}
