//! Runs the proxy's own sessions, pools, health checks, DNS discovery, and reloads in virtual time.
//!
//! Only the network and the directory are simulated. A [`story`] is a scenario: a [`site`] (servers, DNS, and
//! configuration) with a sequence of events. [`run`] plays it, and the [`oracle`] checks the guarantees. [`sequences`]
//! enumerates short stories and draws long ones from seeds, and [`timers`], [`slow_binds`], and [`probes`] test the
//! exact time limits.

mod client;
mod directory;
mod habits;
mod member;
mod oracle;
mod probes;
mod run;
mod sequences;
mod site;
mod slow_binds;
mod story;
mod timers;
