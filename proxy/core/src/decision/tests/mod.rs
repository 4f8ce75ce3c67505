//! Tests each rule through the flow, against a simulated directory that the test controls.

mod bind;
mod budget;
mod bursts;
mod early_retry;
mod failed_reads;
mod forecast;
mod guess_count;
mod guess_limit;
mod guess_queue;
mod lockout;
mod old_passwords;
mod parallel;
mod possible_lockout;
mod preview;
mod site;
mod slow_binds;
mod spent;
mod steps;
mod user;
mod writes;
mod wrong;
