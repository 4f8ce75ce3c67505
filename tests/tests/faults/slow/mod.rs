//! Tests that wait long or need much CPU. `make test` skips every module named `slow`.

mod flood;
mod loops;
mod nginx;
mod slow_reader;
