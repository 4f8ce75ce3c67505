//! Decides which directory servers get clients. The rules are in `docs/design/failover.md`.
//!
//! Health checks and sessions report what they see as an [`Observation`] of an [`AddressHealth`], or as a result for a
//! [`ServerHealth`]. Nothing outside this module can read those two. [`plan`] turns them into one [`Plan`] for all
//! servers, and everything else reads only that.
//!
//! Each address has three independent states: its [`reach`], its data (the [`findings`] of its [`checks`], alone and in
//! [`comparison`] with other servers), and its [`failed_logins`]. The [`rules`] give each address a tier from the states
//! of all of them. `plans.txt` lists the result for two servers, so that a change of a rule shows its side effects.

mod address;
pub mod availability;
mod baselines;
mod checks;
mod comparison;
mod degradation;
mod failed_logins;
mod findings;
mod planning;
mod plans;
mod reach;
mod rules;
mod server;
#[cfg(test)]
mod tests;
mod timers;
pub mod view;
mod withdrawal;

pub use self::address::{AddressHealth, Observation};
pub use self::degradation::{Degradation, Diagnosis};
pub use self::failed_logins::{LoginHash, Logins, lacks_logon_server};
pub use self::planning::{AddressInput, ServerInput, plan};
pub use self::plans::{AddressPlan, Advice, Plan, ServerPlan, ShownState, Standing};
pub use self::reach::{MAX_SERVER_PAUSE, MIN_WAIT_FOR_SILENT_SERVER, Observer, Reach, ReachFailure};
pub use self::rules::{Preference, Tier};
pub use self::server::{Fault, ServerHealth};
pub use self::withdrawal::DueFailures;
