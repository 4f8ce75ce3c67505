//! The configuration from an administrator's point of view: what is rejected and with which message, what is accepted,
//! and what is loaded from the files that it names.

mod cleartext;
mod cluster;
mod command_line;
mod destinations;
mod discover;
mod edited;
mod examples;
mod folder;
mod layers;
mod limits;
mod manual;
mod pasted;
mod problems;
mod properties;
mod relays;
mod restarts;
mod saved_files;
mod search_cache;
mod tls_material;
mod values;
mod warnings;
