//! The directory's answer to a bind.

use std::sync::Arc;

use bindproxy_core::store::{Outcome, Verdict};

use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::upstream::shared::queue::Serial;

pub(super) struct Answer {
    pub(super) message: Vec<u8>,
    /// `None` if the answer is not a readable LDAPResult.
    pub(super) verdict: Option<Verdict>,
    /// The configured name of the server that answered.
    pub(super) upstream: Arc<str>,
    /// The server and address that rejected the bind. `None` for a success.
    pub(super) refused_at: Option<(Arc<Target>, Arc<Address>)>,
    pub(super) has_policy_control: bool,
    /// The sequence number of this bind on its worker. A client shares only connections that logged in no earlier than
    /// it did.
    pub(super) serial: Serial,
}

impl Answer {
    pub(super) fn take_outcome(&mut self) -> Outcome {
        let upstream = self.upstream.clone();
        self.verdict.take().map_or(Outcome::Fault, |verdict| Outcome::Verdict { verdict, upstream })
    }
}
