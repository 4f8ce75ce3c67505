//! Clients that share a few connections to slapd (`upstreamPolicy.sharing`).

mod anonymous;
mod identity;
mod neighbours;
mod outage;
