//! Decides whether a bind may go to a directory, and what its answer says about the name and the account.
//!
//! [`flow`] is the only way in, and [`step`] its interface. Before a bind is sent, `admit` gives its password a standing:
//! good, wrong (`wrong`), or stale or new (`standing`), and [`budget`] says which of those are sent. [`forwarded`] learns
//! from the answer.

pub mod account_lock;
mod accounts;
mod admit;
pub mod ask_owner;
pub mod budget;
#[cfg(test)]
mod exhaustive;
pub mod flow;
pub mod forwarded;
mod spent;
mod standing;
pub mod step;
#[cfg(test)]
mod tests;
mod wrong;

pub use accounts::{Accounts, Found, Read};
pub use admit::LOGIN_ENDS;
