//! The reasons why somebody can or cannot log in. The page, `explain` and the kubectl plugin show the same sentences.
//!
//! A sentence needs evidence: a [`Diagnosis`] is made only from an [`Account`] and its [`Failures`], and each of them
//! also says what it does not know. This module does no I/O.

mod account;
mod block;
mod bypass;
mod cause;
mod diagnosis;
mod elsewhere;
mod external_failures;
mod failures;
mod history;
mod last_answer;
mod old_passwords;
mod repeats;
mod right_after_all;
mod sentence;
mod standby;
mod throttling;
mod unlock;

pub use account::{Account, Protection};
pub use diagnosis::Diagnosis;
pub use failures::{Coverage, Failures, WrongPassword};
pub use history::{History, ThrottledPassword};

#[cfg(test)]
mod tests;
