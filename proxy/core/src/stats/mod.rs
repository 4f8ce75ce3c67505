//! Counts failed binds for the reports: by device, by day, and the lockouts that they would have caused. No decision
//! about a bind uses any of it.

pub mod continuity;
pub mod days;
mod early_attempts;
pub mod events;
mod failed;
pub mod joint;
pub mod lock_sightings;
pub mod lockouts;
pub mod obstacles;
pub mod offenders;
mod password_counter;
pub mod preview;
mod ranking;

pub use failed::{Failed, Tally};
pub use offenders::{Attempted, Device, Offenders};
pub use password_counter::PasswordCounter;
pub use ranking::{ACTIVE_FOR, Offender, Ranking};
