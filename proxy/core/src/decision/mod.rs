//! Decides whether a bind may go to a directory, and what its answer says about the name and the account.
//!
//! The negative cache rejects known-bad passwords. *Soft lockout* also defends against a brute-force attack, in which
//! every password is different: shortly before the directory would lock the account, it throttles all passwords that
//! are not known-good. It resembles the extranet lockout of AD FS. The *guess limit* eventually blocks the attacker, as
//! the lockout would have.
//!
//! [`flow`] takes a bind through its steps, and [`step`] is its interface. [`judge`] has the rules: what kind of
//! password it is, and whether that kind is sent. [`login_queue`] limits the logins of one account that are in flight.

pub mod account_lock;
mod accounts;
pub mod ask_coordinator;
#[cfg(test)]
mod exhaustive;
pub mod flow;
pub mod judge;
mod locked_accounts;
mod locked_flow;
pub mod login_queue;
mod remote_logins;
pub mod step;
#[cfg(test)]
mod tests;
pub mod unprotected;

pub use accounts::{Accounts, Found, Read};
pub use flow::LOGIN_DRAIN_TIME;
