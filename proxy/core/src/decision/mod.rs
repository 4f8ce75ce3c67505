//! Decides whether a bind may go to a directory, and what its answer says about the name and the account.
//!
//! [`flow`] is the only way in, and [`step`] its interface. The rules for accounts are in `admit` before the bind is sent,
//! in [`budget`] for the soft lockout, and in [`forwarded`] after it.

pub mod account_lock;
mod accounts;
mod admit;
pub mod ask_owner;
pub mod budget;
#[cfg(test)]
mod exhaustive;
pub mod flow;
pub mod forwarded;
pub mod step;

pub use accounts::{Accounts, Found, Read};
pub use admit::LOGIN_ENDS;
