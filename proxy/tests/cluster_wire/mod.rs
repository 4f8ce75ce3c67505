//! The wire format between members: each reads what another writes, and what any release wrote stays readable.

mod golden;
mod hostile;
mod introductions;
mod later_versions;
mod round_trip;
mod samples;
