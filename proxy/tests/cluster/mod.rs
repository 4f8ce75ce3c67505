//! Several proxies in one process that are one: real sockets, real TLS, an embedded directory.

#![allow(clippy::disallowed_methods, reason = "the members run in real time, over real connections")]

mod admin;
mod members;
mod mute;
mod world;
