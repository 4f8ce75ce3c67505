//! Notes what a search finds at a server that is not healthy.

use std::sync::Arc;

use crate::codec::frame::Peek;
use crate::codec::op;
use crate::codec::search::Entry;
use crate::upstream::server::addresses::Address;

pub struct Findings {
    pub address: Arc<Address>,
    /// True if the search tests a standby, so that an empty result is no answer.
    pub is_test: bool,
    pub has_entry: bool,
    /// True if the search has found more than the rootDSE and the base entries, which an incomplete server has too.
    pub has_data: bool,
}

impl Findings {
    pub fn at(address: Arc<Address>, is_test: bool) -> Self {
        Self { address, is_test, has_entry: false, has_data: false }
    }

    /// Takes the start of an answer that is not the final one.
    pub fn add(&mut self, message: &[u8], peek: &Peek) {
        if peek.op == op::SEARCH_RESULT_ENTRY && !self.has_data {
            self.has_entry = true;
            self.has_data = Entry::name_in(message, peek).is_some_and(|name| !self.address.health().is_base(name));
        }
    }
}
