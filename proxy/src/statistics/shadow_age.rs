//! Lets a member that joins find out for how long the cluster has been in shadow mode.

use std::sync::Arc;

use futures_util::future::join_all;

use super::Statistics;
use super::message::{self, Reply, Request};
use crate::gate::Age;

impl Statistics {
    pub(super) async fn inherit_shadow_age(self: Arc<Self>) {
        let peers = self.peers();
        let replies = join_all(peers.iter().map(|peer| self.exchange(peer, &Request::ShadowAge))).await;
        if let Some(age) = age_of_cluster(&replies) {
            self.gate.inherit_shadow_age(age);
        }
    }
}

/// Returns `None` if no member has replied. The week then begins anew, because a guess could give the signal to enforce
/// after an hour of shadow mode.
fn age_of_cluster(replies: &[Option<Vec<u8>>]) -> Option<Age> {
    let mut oldest = None;
    let mut has_earlier_release = false;
    for reply in replies.iter().flatten() {
        match message::decoded(reply) {
            Some(Reply::ShadowAge(age)) => oldest = oldest.max(Some(age)),
            Some(_) | None => has_earlier_release = true,
        }
    }
    // Releases up to 0.6.0 reply with an error. An update must not begin the week anew.
    if oldest.is_none() && has_earlier_release {
        return Some(Age::FOR_EVER);
    }
    oldest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_reply_lengthens_the_time_in_shadow_mode() {
        let aged = |milliseconds| Some(message::encoded(&Reply::ShadowAge(Age(milliseconds))));
        let error = Some(br#"{"error":"unknown query"}"#.to_vec());
        assert_eq!(age_of_cluster(&[aged(5), None, aged(9), error.clone()]), Some(Age(9)));
        assert_eq!(age_of_cluster(&[None, error]), Some(Age::FOR_EVER));
        assert_eq!(age_of_cluster(&[None, None]), None);
    }
}
