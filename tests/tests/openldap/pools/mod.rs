//! An application with a pool of connections gets through the proxy what it gets directly.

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
