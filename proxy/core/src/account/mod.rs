//! The state of an account in its directory: when its password was changed, whether it is locked, and how many failed
//! binds count now. Pure: searches and times go in and out as values.
//!
//! [`policy_discovery`] finds out what kind of directory a server is and how it locks accounts. [`lookup`] turns a bind
//! name into a search, and [`read`] turns the found entry into an [`AccountState`]. [`decide`] derives the consequences
//! for a bind. All searches run as the *service account*, `directory.bindDN`.

mod active_directory;
pub mod assessment;
mod clock;
pub mod controller;
pub mod decide;
pub mod default_policy;
pub mod directory;
mod directory_server_389;
mod early_lockout;
pub mod expiry;
mod free_ipa;
pub mod grace;
pub mod grant;
pub mod guess_rate;
pub mod invisible;
mod kind;
pub mod local_policies;
pub mod lockout;
pub mod lockout_witnesses;
mod login_name;
pub mod lookup;
mod opendj;
mod openldap;
pub mod own_expiry;
pub mod people;
pub mod policy;
pub mod policy_discovery;
mod ppolicy;
pub mod read;
pub mod safety;
pub mod state;
pub mod suffixes;
pub mod system_accounts;
pub mod time;
pub mod visible_entry;

pub use clock::{ClockLead, ClockSample};
pub use directory::Directory;
pub use kind::Kind;
pub use lockout::{AccountPolicy, Lockout, LockoutPolicy, TIMESTAMP_ROUNDING};
pub use state::{
    AccountId, AccountState, AccountStatus, Lock, LockEnd, PasswordChange, PasswordVersion, UnknownStatus, Unreadable,
};
pub use time::DirectoryTime;
