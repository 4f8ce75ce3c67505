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
        if let Some(age) = age_of_cluster(&replies) {
            self.gate.inherit_shadow_age(age);
        }
    }
}

/// Returns the longest time in shadow mode that any member has reported, or `None` if no member has replied. The
/// recommended week in shadow mode then starts again, because a guessed time could lead the report to recommend
/// enforcement after only an hour of shadow mode.
fn age_of_cluster(replies: &[Option<Reply>]) -> Option<Age> {
    let ages = replies.iter().filter_map(|reply| match reply {
        Some(Reply::ShadowAge(age)) => Some(*age),
        Some(_) | None => None,
    });
    ages.max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clusters_time_in_shadow_mode_is_the_longest_that_a_member_reports() {
        let aged = |milliseconds| Some(Reply::ShadowAge(Age(milliseconds)));
        assert_eq!(age_of_cluster(&[aged(5), None, aged(9), Some(Reply::No)]), Some(Age(9)));
        assert_eq!(age_of_cluster(&[None, None]), None);
    }
}
