//! A session's login and its upstream connection.

pub mod dedicated;
mod login;
pub mod paging;

pub use self::login::Login;
