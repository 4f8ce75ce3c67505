//! Decides whether a bind may go to a directory, and what its answer says about the name and the account.
//!
//! [`flow`] is the only way in, and [`step`] its interface. It gives a password a standing: good, wrong (`wrong`), or
//! stale or new (`standing`). [`budget`] says which of those are sent at so many failures (`spent`).

pub mod account_lock;
mod accounts;
pub mod ask_owner;
pub mod budget;
#[cfg(test)]
mod exhaustive;
pub mod flow;
mod spent;
mod standing;
pub mod step;
#[cfg(test)]
mod tests;
pub mod unprotected;
mod wrong;

pub use accounts::{Accounts, Found, Read};
pub use flow::LOGIN_ENDS;
