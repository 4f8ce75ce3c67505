//! The help desk's answers: their JSON, the conclusions that `explain` draws, and their text. The proxy gathers the evidence,
//! and nothing here does I/O.

pub mod api;
pub mod finding;
pub mod text;
pub mod words;
