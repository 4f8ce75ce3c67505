//! Tests that wait long or need much CPU. `make test` skips every module of this name.

mod flood;
mod loops;
mod nginx;
mod slow_reader;
