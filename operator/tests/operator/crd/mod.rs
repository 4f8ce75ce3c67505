//! Tests the custom resource definition. The suite `kubernetes` of the crate `bindproxy-tests` runs the same cases on a
//! real API server.

mod cases;
mod generated;
mod rules;
mod schema;
