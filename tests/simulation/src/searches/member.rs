//! One simulated cluster member: the real search cache and cluster protocol, with a virtual clock.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bindproxy::config::Verdicts;
use bindproxy::metrics::SearchCacheMetrics;
use bindproxy::search_cache::{SearchCache, Surroundings};
use bindproxy::worker::settings::CLOCKS_APART;
use bindproxy_core::cluster::message::{KeyId, KeyIds, NodeId};
use bindproxy_core::cluster::node::{Node, NodeSettings};
use bindproxy_core::cluster::waiter::Waiter;
use bindproxy_core::search_cache::rule_set::RuleSet;
use bindproxy_core::search_cache::update::SearchUpdate;
use bindproxy_core::store::{BindCache, HashKey, Keys, Servers, StorePolicy, VerdictRules};
use bindproxy_core::time::Tick;
use parking_lot::Mutex;
use serde_json::json;

/// Subtrees of the directory. Each has a cache rule that depends only on that subtree.
pub(super) const AREAS: [&str; 2] = ["ou=groups,dc=org", "ou=people,dc=org"];
pub(super) const TTL_MS: u64 = 1_000;

/// The version of each directory subtree, which is the number of writes to it.
pub(super) type Versions = [usize; AREAS.len()];

#[derive(Clone, Default)]
pub(super) struct Outside {
    pub(super) clock: Arc<AtomicU64>,
    pub(super) untold: Arc<Mutex<Vec<SearchUpdate>>>,
}

impl Surroundings for Outside {
    fn now(&self) -> Tick {
        Tick(self.clock.load(Ordering::Relaxed))
    }

    fn clocks_apart(&self) -> Duration {
        CLOCKS_APART
    }

    fn tell(&self, update: SearchUpdate) {
        self.untold.lock().push(update);
    }
}

pub(super) struct Member {
    pub(super) cache: Arc<SearchCache>,
    pub(super) node: Node,
    pub(super) binds: BindCache<Waiter<()>>,
    pub(super) outside: Outside,
    /// The subtree versions that writes through this member have produced.
    pub(super) written: Versions,
    /// This member must not answer a search with subtree versions older than these.
    pub(super) promised: Versions,
}

impl Member {
    pub(super) fn new(number: usize, clock: u64, metrics: SearchCacheMetrics) -> Self {
        let outside = Outside { clock: Arc::new(clock.into()), ..Outside::default() };
        let life = Duration::from_secs(60);
        let policy = StorePolicy {
            ttl: life,
            max_ttl: life,
            first_ttl: life,
            servers: Servers::One,
            max_clock_skew: CLOCKS_APART,
            rules: VerdictRules::new(&Verdicts::default()),
            keys: keys(0),
        };
        let member = Self {
            cache: SearchCache::new(Box::new(outside.clone()), metrics),
            node: Node::new(NodeSettings {
                cluster: "simulated".to_owned(),
                node: NodeId(number as u64),
                name: number.to_string(),
                port: 1,
                keys: KeyIds { current: KeyId(1), previous: None },
                lease_life: life,
            }),
            binds: BindCache::new(1, policy),
            outside,
            written: Versions::default(),
            promised: Versions::default(),
        };
        member.reload(&AREAS, 0);
        member
    }

    pub(super) fn reload(&self, areas: &[&str], key: u8) {
        let rule = |area| json!({"name": area, "base": area, "dependsOn": [area], "ttlSeconds": TTL_MS / 1_000});
        let config = serde_json::from_value(json!({"rules": areas.iter().map(rule).collect::<Vec<_>>()}));
        self.cache.configure(RuleSet::new(&config.expect("rules"), &keys(key)));
    }

    pub(super) fn promise(&mut self, versions: Versions) {
        self.promised = std::array::from_fn(|area| self.promised[area].max(versions[area]));
    }
}

fn keys(key: u8) -> Keys {
    Keys::new(&HashKey::from_bytes([key; 32]), None, true)
}
