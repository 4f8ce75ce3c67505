//! The guess limit (`softLockout.extraGuesses`), at a slapd that locks at the fifth failure.
//!
//! A password is *checked* if it would have logged in, had it been the right one. So each test sends wrong passwords, and
//! then the right one.

mod applications;
mod crowds;
mod detours;
mod ends;
mod first_read;
mod forged_writes;
mod limit;
mod nobody_blocked;
mod overtaking;
mod refuse;
mod restarts;
mod service_account_outage;
mod unlockable;
