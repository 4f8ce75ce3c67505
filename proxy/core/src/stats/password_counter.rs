//! Counts the different passwords of a device without keeping their hashes.

use std::array;

use crate::store::Digest;

/// A set of different passwords, of which only the approximate number is known.
///
/// A password sets one bit in each of three 64-bit words, and the word with the most bits set gives the estimate.
/// Reports interpret three passwords as guessing, and fewer as devices with old passwords. With one word, three would
/// look like two in 5 % of the cases; with three words, in 0.01 %.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct PasswordCounter([u64; 3]);

impl PasswordCounter {
    pub const NONE: Self = Self([0; _]);
    /// Up to this number of passwords, [`Self::number`] is never too high and rarely too low.
    pub const EXACT_UP_TO: u32 = 7;

    #[inline]
    pub fn one(digest: &Digest) -> Self {
        Self(array::from_fn(|word| 1 << (digest.0[word] % 64)))
    }

    pub fn and(self, Self(others): Self) -> Self {
        Self(array::from_fn(|word| self.0[word] | others[word]))
    }

    /// Returns true if all passwords of `others` are in the set, or appear to be.
    pub fn includes(self, others: Self) -> bool {
        self.and(others) == self
    }

    /// Returns true if both sets have a password in common, or appear to.
    pub fn overlaps(self, Self(others): Self) -> bool {
        self.0.into_iter().zip(others).all(|(own, other)| own & other != 0)
    }

    /// Estimates the number of different passwords among the given number of `binds` (linear counting). The estimate is
    /// never too high for up to 7 passwords, and is at most 300.
    pub fn number(self, binds: u64) -> u32 {
        let free = self.0.into_iter().map(u64::count_zeros).fold(64, u32::min);
        let estimate = (64.0 * (64.0 / f64::from(free).max(0.6)).ln()).round() as u32;
        estimate.min(u32::try_from(binds).unwrap_or(u32::MAX))
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    /// Returns the estimates for many devices with this number of passwords.
    fn estimates(passwords: u32) -> impl Iterator<Item = u32> {
        let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(1);
        std::iter::repeat_with(move || {
            let sets = (0..passwords).map(|_| PasswordCounter::one(&Digest(random.random())));
            sets.fold(PasswordCounter::NONE, PasswordCounter::and).number(u64::MAX)
        })
    }

    #[test]
    fn three_guesses_are_distinguished_from_two_old_passwords() {
        for passwords in 0..=3 {
            let wrong = estimates(passwords).take(10_000).filter(|&estimate| estimate != passwords).count();
            assert!(wrong <= 5, "{passwords} passwords were miscounted {wrong} times");
        }
    }

    #[test]
    fn many_passwords_are_estimated_up_to_a_limit() {
        assert!(estimates(30).take(1_000).all(|estimate| (20..=40).contains(&estimate)));
        assert_eq!(estimates(5_000).next(), Some(299));
        assert_eq!([0, 1, 0b101, u64::MAX].map(|set| PasswordCounter([set; _]).number(u64::MAX)), [0, 1, 2, 299]);
        assert_eq!(PasswordCounter([u64::MAX; _]).number(200), 200);
    }
}
