//! Explains whether the answer to a search would be cached, and by which rule.

use bindproxy_core::search_cache::rule::{Identity, Mismatch, Rule};
use bindproxy_core::search_cache::rule_set::{MAX_REQUEST_BYTES, depends_on_everything, may_be_kept};
use bindproxy_help_desk::api::{CachedBy, PassedOver, SearchExplanation};
use serde::Deserialize;

use crate::codec::search::{Filter, Scope, Search};
use crate::codec::search_request::SearchRequest;
use crate::codec::{build, frame};
use crate::config::SearchRule;

/// The parameters of `/api/v1/explain-search`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SearchQuery {
    base: String,
    filter: String,
    /// Separated by commas.
    #[serde(default)]
    attributes: String,
    /// The bind name. Empty for an anonymous client.
    #[serde(default)]
    identity: String,
}

/// Encodes the search as a client would, and evaluates the search cache's rules against it. The error is a
/// human-readable message.
pub fn explain(query: SearchQuery, rules: &[SearchRule]) -> Result<SearchExplanation, String> {
    let SearchQuery { base, filter, attributes, identity } = query;
    let filter = Filter::parse(&filter).map_err(|error| format!("filter: {error}"))?;
    let attributes = attributes.split(',').filter(|name| !name.is_empty()).map(str::to_owned).collect();
    let message = build::search(1, Search { base, scope: Scope::Subtree, filter, attributes, size_limit: 0 }, 0);
    let peek = frame::peek(&message, MAX_REQUEST_BYTES).ok().flatten();
    let request = peek.and_then(|peek| SearchRequest::parse(&message, &peek).ok());
    let request = request.ok_or("the search is too long to be cached")?;
    let identity = if identity.is_empty() { Identity::Anonymous } else { Identity::Bound(identity.as_bytes()) };

    let mut explanation = SearchExplanation::default();
    for rule in rules.iter().filter_map(Rule::new) {
        let because = match rule.explain(identity, &request) {
            Some(Mismatch::Attributes) => "a requested attribute is not among the rule's attributes",
            Some(Mismatch::Filter) => "the filter has a different shape",
            Some(Mismatch::Base) => "the base is outside the rule's base",
            Some(Mismatch::Identities) => "the client is not among the rule's identities",
            None if !may_be_kept(&request) => "the filter may test a password or a key",
            None => {
                explanation.cached_by = Some(CachedBy {
                    ttl_seconds: rule.config.ttl_seconds.0,
                    negative_ttl_seconds: rule.config.effective_negative_ttl().0,
                    depends_on: rule.config.depends_on.filter(|_| !depends_on_everything(&request)),
                    rule: rule.config.name,
                });
                break;
            }
        };
        explanation.passed_over.push(PassedOver { rule: rule.config.name, because });
    }
    Ok(explanation)
}
