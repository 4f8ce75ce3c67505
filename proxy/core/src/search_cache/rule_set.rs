//! The rules and the hashing key of one configuration. They turn a search into a cache query, and a write into the set
//! of cached results that it invalidates.

use std::hash::{DefaultHasher, Hasher as _};
use std::time::Duration;

use bindproxy_codec::attribute::{may_be_computed, may_be_secret};
use bindproxy_codec::dn::Dn;
use bindproxy_codec::search_request::SearchRequest;
use bindproxy_codec::{oid, shape};
use bindproxy_config as config;
use zeroize::Zeroizing;

use super::rule::{Identity, ParsedSearch, Rule};
use super::update::{Bucket, CacheQuery, ChangeScope, Key, RuleSetId};
use crate::client_origin::ClientOrigin;
use crate::store::Keys;

/// Change this string when a release computes keys differently, so that members do not mix the two kinds of keys during
/// an update.
const KEY_CONTEXT: &str = "bindproxy 2026 search cache: keys of answers";

/// The maximum size of a search request that is compared with the cache rules.
pub const MAX_REQUEST_BYTES: usize = 16 * 1024;

/// Input up to this length is hashed in one call, without blake3's incremental state of 2 KB.
const INLINE_BYTES: usize = 384;

pub struct RuleSet {
    pub id: RuleSetId,
    pub config: config::SearchCache,
    pub rules: Vec<Rule>,
    key: Zeroizing<[u8; 32]>,
}

impl RuleSet {
    /// Returns `None` if there is no rule.
    pub fn new(config: &config::SearchCache, keys: &Keys) -> Option<Self> {
        let rules = config.rules.iter().take(config::SearchCache::MAX_RULES).map(Rule::new);
        let rules = rules.collect::<Option<Vec<_>>>().filter(|rules| !rules.is_empty())?;
        let key = keys.derived(KEY_CONTEXT).into_iter().next()?;
        let mut rule_set = Self { id: RuleSetId::default(), config: config.clone(), rules, key };
        // `DefaultHasher` may differ between compilers. Including one of its hashes gives such builds different rule
        // set IDs, so that they do not misread each other's short hashes of names.
        let described = serde_json::to_vec(&(&config.rules, rule_set.name_hash(KEY_CONTEXT.as_bytes()))).ok()?;
        rule_set.id =
            RuleSetId(u64::from_le_bytes(*blake3::keyed_hash(&rule_set.key, &described).as_bytes().first_chunk()?));
        Some(rule_set)
    }

    /// Returns the position of the first rule that matches the search.
    pub fn rule_for(&self, search: &ParsedSearch<'_>) -> Option<u8> {
        u8::try_from(self.rules.iter().position(|rule| rule.mismatch(search).is_none())?).ok()
    }

    /// Returns the cache query for a search, or `None` if its result must not be cached although `rule` matches the
    /// search.
    pub fn question(&self, rule: u8, search: &ParsedSearch<'_>) -> Option<CacheQuery> {
        if !may_be_kept(search.request) {
            return None;
        }
        let config = &self.rules[usize::from(rule)].config;
        Some(CacheQuery {
            rule_set: self.id,
            key: self.key_of(search, config.ttl_seconds.duration())?,
            rule,
            depends_on_everything: config.depends_on.is_none() || depends_on_everything(search.request),
            identity: self.bucket(search.name().unwrap_or_default()),
            base: self.bucket(search.base()?.folded().as_bytes()),
        })
    }

    fn key_of(&self, search: &ParsedSearch<'_>, ttl: Duration) -> Option<Key> {
        let (kind, name) = match search.identity {
            Identity::Uncertain => return None,
            Identity::Anonymous => (0_u32, &[][..]),
            Identity::Bound(name) => (1, name),
            Identity::BoundAt(name, login) => (u32::try_from(2 + u128::from(login.0) / ttl.as_millis()).ok()?, name),
        };
        // Both origins need a prefix, which no `kind` begins with. Without one, remote clients would share results with
        // members that run 0.10.0, and local clients with members that reach the directory over the network.
        let origin: &[u8] = match search.origin {
            None => b"",
            Some(ClientOrigin::Local) => b"\xFF\xFF\xFF\xFFL",
            Some(ClientOrigin::Remote) => b"\xFF\xFF\xFF\xFFR",
        };
        let name_length = u32::try_from(name.len()).ok()?.to_le_bytes();
        let parts = [origin, &kind.to_le_bytes(), &name_length, name, search.request.octets];
        let hash = match [0; INLINE_BYTES].get_mut(..parts.iter().map(|part| part.len()).sum()) {
            Some(input) => {
                let mut rest = &mut *input;
                for part in parts {
                    rest.split_off_mut(..part.len())?.copy_from_slice(part);
                }
                blake3::keyed_hash(&self.key, input)
            }
            None => blake3::keyed_hash(&self.key, &parts.concat()),
        };
        Some(Key(u128::from_le_bytes(*hash.as_bytes().first_chunk()?)))
    }

    pub fn bucket(&self, folded_name: &[u8]) -> Bucket {
        Bucket(self.name_hash(folded_name) as u16)
    }

    fn name_hash(&self, name: &[u8]) -> u64 {
        let mut hasher = DefaultHasher::new();
        hasher.write(&self.key[..8]);
        hasher.write(name);
        hasher.finish()
    }

    /// Returns which cached search results may be invalidated by adding or modifying `entry`.
    pub fn reach_of(&self, entry: &Dn) -> ChangeScope {
        let concerned = self.rules.iter().enumerate().filter(|(_, rule)| rule.depends_on(entry));
        ChangeScope::Written(concerned.fold(0, |bits, (position, _)| bits | 1 << position))
    }
}

/// Returns false for a search whose controls tie it to a connection or are unknown, and for one whose filter tests a
/// secret attribute.
pub fn may_be_kept(request: &SearchRequest<'_>) -> bool {
    request
        .controls
        .iter()
        .all(|control| control.oid == oid::PAGED_RESULTS || oid::WITHOUT_TRACES.contains(&control.oid))
        && !request.has_cookie
        && !shape::may_test(request.filter, may_be_secret)
}

/// Returns true if a write outside `dependsOn` may change the answer: joining a group changes the user's `memberOf`.
pub fn depends_on_everything(request: &SearchRequest<'_>) -> bool {
    /// Paging and ManageDsaIT. Other controls may carry a filter, or lead to other entries.
    const PLAIN_CONTROLS: [&[u8]; 2] = [oid::PAGED_RESULTS, b"2.16.840.1.113730.3.4.2"];
    request.attributes().any(may_be_computed)
        || shape::may_test(request.filter, may_be_computed)
        || request.controls.iter().any(|control| !PLAIN_CONTROLS.contains(&control.oid))
}
