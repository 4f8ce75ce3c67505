//! Counts and logs the changes of the negative cache.

use bindproxy_core::store::{PurgeCause, ShortHash, StoreEffect};

use crate::metrics::{Metrics, Removal};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    Here,
    /// The change came from another member, which informs all other members itself.
    Cluster,
}

pub(super) fn count_and_log(metrics: &Metrics, effects: &[StoreEffect], origin: Origin) {
    let cache = metrics.cache();
    for effect in effects {
        match effect {
            StoreEffect::Learned { name, ttl, level, .. } => {
                match origin {
                    Origin::Here => cache.inserted.inc(),
                    Origin::Cluster => cache.inserted_by_cluster.inc(),
                }
                tracing::debug!(name = %ShortHash(name.short()), life_seconds = ttl.as_secs(), level, "failed bind recorded");
            }
            StoreEffect::NotRecorded { name, reason } => {
                tracing::debug!(name = %ShortHash(name.short()), ?reason, "failed bind not recorded");
            }
            StoreEffect::Succeeded { removed, .. } | StoreEffect::PasswordWasRight { removed, .. } => {
                cache.removed(Removal::SuccessSeen, u64::from(*removed));
            }
            StoreEffect::Recorded(_) | StoreEffect::Derived(_) => {}
            StoreEffect::LastGoodEnded { name } => {
                tracing::debug!(name = %ShortHash(name.short()), "the known-good password is no longer valid");
            }
            StoreEffect::UpstreamSuspect { upstream } => {
                tracing::warn!(
                    %upstream,
                    "the directory server is rejecting the known-good passwords of many accounts; unless they were all \
                     changed, check its password backend (saslauthd or a remote server); the proxy clears these \
                     failures as soon as one of the passwords is accepted again"
                );
            }
            StoreEffect::UpstreamTrusted { upstream } => {
                tracing::info!(%upstream, "the directory server accepts passwords again");
            }
            StoreEffect::Purged { name, removed, cause, .. } => {
                let reason = match cause {
                    PurgeCause::PasswordChanged | PurgeCause::AccountChanged | PurgeCause::LastGoodFailed => {
                        Removal::PasswordChanged
                    }
                    PurgeCause::Flush => Removal::Flushed,
                };
                cache.removed(reason, *removed as u64);
                let name = name.map(|name| ShortHash(name.short()).to_string());
                tracing::debug!(name, ?cause, removed, "cached failures cleared");
            }
        }
    }
}
