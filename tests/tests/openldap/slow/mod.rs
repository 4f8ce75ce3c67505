//! Tests that need root, wait long or need much CPU. `make test` skips every module of this name.

mod differential;
mod discovery;
mod late_survey;
mod moved_server;
mod names;
