//! An application with a connection pool gets the same results with and without the proxy.

mod controls;
mod fixture;
mod forgotten;
mod large_answers;
mod large_requests;
mod leftovers;
mod paging;
mod second_bind;
mod shortage;
mod staying;
