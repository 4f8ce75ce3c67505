//! Identifies the member that created a cache entry.

/// A 20-bit node tag that orders timestamps of the same millisecond.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Origin(u32);

impl Origin {
    /// Keeps the lowest 20 bits of `bits`.
    pub fn new(bits: u64) -> Self {
        Self((bits & 0xF_FFFF) as u32)
    }

    pub(crate) fn bits(self) -> u32 {
        self.0
    }
}
