//! Decides whether a bind that the store has not answered may go to a directory, and what its answer says about the
//! account.

mod accounts;
pub mod admit;
pub mod ask_owner;
pub mod budget;
pub mod forwarded;

pub use accounts::{Accounts, Found, Read};
