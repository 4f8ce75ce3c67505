//! Messages between members in octets: whatever one writes the other reads, and what was ever written stays
//! readable.

mod golden;
mod hostile;
mod later_versions;
mod round_trip;
mod samples;
