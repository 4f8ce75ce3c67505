//! The random numbers of the code that a simulation runs.

#[cfg(not(test))]
pub use rand::rng;

#[cfg(test)]
pub use self::seeded::{rng, seed};

#[cfg(test)]
mod seeded {
    use std::cell::RefCell;

    use rand::SeedableRng as _;
    use rand_chacha::ChaCha8Rng;

    thread_local! {
        static SOURCE: RefCell<ChaCha8Rng> = RefCell::new(ChaCha8Rng::from_rng(&mut rand::rng()));
    }

    /// Makes this thread's numbers repeatable.
    pub fn seed(seed: u64) {
        SOURCE.set(ChaCha8Rng::seed_from_u64(seed));
    }

    pub fn rng() -> ChaCha8Rng {
        SOURCE.with_borrow_mut(ChaCha8Rng::from_rng)
    }
}
