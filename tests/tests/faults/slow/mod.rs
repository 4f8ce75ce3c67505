//! Tests that wait long or need much CPU. `make test` skips every module of this name.

mod loops;
mod slow_reader;
