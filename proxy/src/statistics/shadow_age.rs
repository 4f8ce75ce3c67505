//! Lets a member that joins find out for how long the cluster has been in shadow mode.

use std::sync::Arc;

use futures_util::future::join_all;

use super::Statistics;
use super::message::{Reply, Request};
use crate::gate::Age;

impl Statistics {
    pub(super) async fn inherit_shadow_age(self: Arc<Self>) {
        let peers = self.peers();
        let replies = join_all(peers.iter().map(|peer| self.ask(peer, &Request::ShadowAge))).await;
        let ages = replies.into_iter().filter_map(|reply| match reply {
            Some(Reply::ShadowAge(age)) => Some(age),
            Some(_) | None => None,
        });
        match ages.max() {
            Some(age) => self.gate.inherit_shadow_age(age),
            // Releases up to 0.6.0 do not know the question. An update must not begin the week anew.
            None if !peers.is_empty() => self.gate.inherit_shadow_age(Age::FOR_EVER),
            None => {}
        }
    }
}
