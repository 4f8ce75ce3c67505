//! The ranges of numbers that the proxies of e53b5ad and a7f345f enforce, and that their schemas do not show.

use serde_json::Value;

const HOUR: u32 = 3_600;
const YEAR: u32 = 366 * 86_400;

/// From `proxy/config/src/rules/` of a7f345f.
const RANGES: &[(&str, u32, u32)] = &[
    ("upstreamPolicy.connectTimeoutSeconds", 1, HOUR),
    ("upstreamPolicy.requestTimeoutSeconds", 1, HOUR),
    ("upstreamPolicy.maxConnections", 1, 1_000_000),
    ("upstreamPolicy.idleTimeoutSeconds", 1, YEAR),
    ("upstreamPolicy.sharing.connections", 1, 1_000),
    ("upstreamPolicy.sharing.afterMilliseconds", 0, HOUR * 1_000),
    ("upstreamPolicy.sharing.maxBacklogBytes", 1 << 16, 1 << 30),
    ("upstreamPolicy.healthCheck.intervalSeconds", 1, HOUR),
    ("upstreamPolicy.healthCheck.failureThreshold", 1, 1_000),
    ("upstreamPolicy.healthCheck.successThreshold", 1, 1_000),
    ("cache.ttlSeconds", 1, YEAR),
    ("cache.maxTTLSeconds", 1, YEAR),
    ("cache.firstTTLSeconds", 1, YEAR),
    ("cache.maxEntries", 1, 1_000_000_000),
    ("cache.answerDelayMilliseconds", 0, 60_000),
    ("limits.maxConnections", 1, 10_000_000),
    ("limits.maxConnectionsPerClient", 0, 10_000_000),
    ("limits.maxMessageBytes", 4_096, 1 << 30),
    ("limits.messageTimeoutSeconds", 1, HOUR),
    ("limits.maxPipelinedRequests", 1, 65_536),
    ("limits.idleTimeoutSeconds", 0, YEAR),
    ("limits.handshakeTimeoutSeconds", 1, HOUR),
    ("limits.maxConnectionAgeSeconds", 0, YEAR),
    ("limits.retireAfterSessions", 0, 1_000_000_000),
    ("drain.timeoutSeconds", 0, 24 * HOUR),
    ("directory.checkSeconds", 1, HOUR),
    ("statusPage.sessionSeconds", 60, YEAR),
    ("lockoutPolicy.maxFailures", 0, 1_000_000),
    ("lockoutPolicy.windowSeconds", 0, YEAR),
    ("lockoutPolicy.lockoutSeconds", 0, YEAR),
    ("upstreams[].priority", 0, 1_000_000),
    ("upstreams[].weight", 0, 1_000_000),
    ("relays[].connectTimeoutSeconds", 1, HOUR),
    ("relays[].idleTimeoutSeconds", 0, YEAR),
    ("relays[].rebalanceAfterSessions", 0, 1_000_000_000),
    ("relays[].targets[].priority", 0, 1_000_000),
    ("relays[].targets[].weight", 0, 1_000_000),
    ("searchCache.maxBytes", 1 << 16, 1 << 30),
    ("searchCache.maxAnswerBytes", 1 << 8, 1 << 22),
    ("searchCache.rules[].ttlSeconds", 1, 86_400),
    ("softLockout.reserve", 1, u32::MAX),
    ("audit.intervalSeconds", 1, u32::MAX),
];

/// Writes the ranges into an [inlined](crate::schema::inlined) schema, for those fields that have no maximum there.
pub(crate) fn with_ranges(mut schema: Value) -> Value {
    for &(path, min, max) in RANGES {
        let field = path.replace("[]", ".[]").split('.').try_fold(&mut schema, below);
        if let Some(field) = field.filter(|field| field["maximum"].is_null()) {
            field["minimum"] = min.into();
            field["maximum"] = max.into();
        }
    }
    schema
}

/// Returns the schema of a field or of a list's items, without the `null` of an optional one.
fn below<'s>(schema: &'s mut Value, step: &str) -> Option<&'s mut Value> {
    let part = if step == "[]" { schema.get_mut("items")? } else { schema.get_mut("properties")?.get_mut(step)? };
    if part.get("anyOf").is_some() { part.pointer_mut("/anyOf/0") } else { Some(part) }
}
