//! Notes what a search finds at a server that is not healthy.

use std::sync::Arc;

use crate::codec::frame::Peek;
use crate::codec::op;
use crate::codec::search::Entry;
use crate::directory_server::endpoint::addresses::Address;

pub struct Findings {
    pub address: Arc<Address>,
    /// True if the search tests whether a standby that looks empty has its entries. An empty result is then not passed
    /// to the client.
    pub is_test: bool,
    /// True if the search has found entries other than containers. Containers prove nothing, because an incomplete
    /// server has them too.
    pub has_data: bool,
}

impl Findings {
    pub fn at(address: Arc<Address>, is_test: bool) -> Self {
        Self { address, is_test, has_data: false }
    }

    /// Inspects the start of a non-final response to the search.
    pub fn add(&mut self, message: &[u8], peek: &Peek) {
        if peek.op == op::SEARCH_RESULT_ENTRY && !self.has_data {
            let is_data = |name| !is_container(name) && !self.address.health().is_base(name);
            self.has_data = Entry::name_in(message, peek).is_some_and(is_data);
        }
    }
}

fn is_container(name: &[u8]) -> bool {
    let attribute = name.split(|byte| *byte == b'=').next().unwrap_or_default().trim_ascii();
    ["ou", "dc", "o", "c", "l"].iter().any(|container| attribute.eq_ignore_ascii_case(container.as_bytes()))
}
