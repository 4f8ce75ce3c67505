//! Runs the proxy's own sessions, pools, cluster protocol, health checks, DNS discovery, and reloads in virtual time.
//!
//! Only the network and the [`directory`] are simulated. A [`story`] is a [`site`] (servers, DNS, and configuration)
//! with a sequence of events. It is played twice, through the proxies and without them. The [`oracle`] checks the
//! absolute guarantees, and [`twin`] compares what the applications in [`cast`] have seen in the two runs. Each
//! difference needs one of the [`exceptions`].
//!
//! [`sequences`] enumerates short stories, [`seeds`] draws long ones, and [`regressions`], [`recoveries`], and
//! [`overlaps`] have those worth keeping. [`timers`], [`slow_binds`], and [`probes`] test the exact time limits.

mod case;
mod cast;
mod client;
mod directory;
mod exceptions;
mod habits;
mod member;
mod oracle;
mod overlaps;
mod probes;
mod recoveries;
mod regressions;
mod replica;
mod report;
mod run;
mod seeds;
mod sequences;
mod shrink;
mod site;
mod slow_binds;
mod story;
mod timeline;
mod timers;
mod twin;
