//! Rules that the types cannot express: fields that require, exclude or limit each other.
//!
//! Every rule reports its problem and lets the check continue. No rule reads a file.

mod applications;
mod audit;
mod cluster;
mod directory;
mod discover;
mod elsewhere;
mod filters;
mod listeners;
mod names;
mod relays;
mod search_cache;
mod servers;
mod sources;
pub(crate) mod stated_cleartext;
mod status_page;
mod upstreams;
mod verdicts;

pub use cluster::is_cluster_name;
pub(super) use cluster::{node_name, peers_dns};
pub(super) use names::is_base;

use std::collections::HashSet;

use super::cidr::{Cidr, CidrError};
use super::limit::MAX_COMPARED_ITEMS;
use super::problem::Report;
use super::{Cache, CacheMode, Config, SprayingMode};

/// Checks every rule of `config`, whose paths must be absolute.
pub(crate) fn check(config: &Config, report: &mut Report) {
    listeners::check(config, report);
    upstreams::check(config, report);
    relays::check(config, report);
    ttls(&config.cache, report);
    verdicts::check(&config.cache.verdicts, report);
    cluster::check(config, report);
    if let Some(settings) = &config.directory {
        directory::check(settings, report);
    }
    if let Some(settings) = &config.soft_lockout {
        directory::soft_lockout(settings, config, report);
    }
    shadow_mode(config, report);
    if let Some(settings) = &config.search_cache {
        search_cache::check(settings, config, report);
    }
    sources::check(&config.sources, report);
    applications::check(config, report);
    elsewhere::check(config, report);
    if let Some(settings) = &config.audit {
        audit::check(settings, report);
    }
    if let Some(page) = &config.status_page {
        status_page::check(page, config, report);
    }
    if config.cache.state_file.is_some() {
        state_file(config, report);
    }
    if config.cache.previous_key_file.is_some() && config.cache.key_file.is_none() {
        report.problem(
            "cache.previousKeyFile",
            &["cache.keyFile"],
            "cache.keyFile is missing",
            "set cache.keyFile to the current key's file, or remove this field",
        );
    }
}

/// Warns of the protections that the file names and shadow mode turns off.
fn shadow_mode(config: &Config, report: &mut Report) {
    let in_shadow = config.listeners.iter().filter(|listener| listener.mode(&config.cache) == Some(CacheMode::Shadow));
    let listeners: Vec<&str> = in_shadow.map(|listener| listener.name.as_str()).collect();
    if listeners.is_empty() {
        return;
    }
    let refuses_sprays = config.spraying.as_ref().is_some_and(|spraying| spraying.mode == SprayingMode::Refuse);
    for (path, is_named) in [("softLockout", config.soft_lockout.is_some()), ("spraying.mode", refuses_sprays)] {
        if is_named {
            let cause = format!("it is disabled on the listeners in shadow mode ({})", listeners.join(", "));
            report.warning(path, &["cache.mode"], cause, "use `Enforce` instead of `Shadow` to enable it");
        }
    }
}

fn state_file(config: &Config, report: &mut Report) {
    if config.cache.key_file.is_none() {
        let cause = "without cache.keyFile, every start has a new random key and cannot read the file";
        report.problem("cache.stateFile", &["cache.keyFile"], cause, "set cache.keyFile too");
    }
}

/// `firstTTLSeconds <= ttlSeconds <= maxTTLSeconds`.
fn ttls(cache: &Cache, report: &mut Report) {
    let (first, ttl, max) = (cache.first_ttl_seconds, cache.ttl_seconds, cache.max_ttl_seconds);
    // A TTL of zero is reported elsewhere. This rule would wrongly advise setting the other TTL to zero too.
    if first > ttl && ttl.0 > 0 {
        report.problem(
            "cache.firstTTLSeconds",
            &["cache.ttlSeconds"],
            format!("{} is above ttlSeconds, which is {}", first.0, ttl.0),
            format!("use at most {}, or raise ttlSeconds", ttl.0),
        );
    }
    if ttl > max && max.0 > 0 {
        report.problem(
            "cache.maxTTLSeconds",
            &["cache.ttlSeconds"],
            format!("{} is below ttlSeconds, which is {}", max.0, ttl.0),
            format!("use at least {}, or lower ttlSeconds", ttl.0),
        );
    }
}

/// Checks a name that is used as metric label, log field and DNS label: letters, digits, `-`, `_`, `.`.
fn name<'n>(report: &mut Report, path: &str, name: &'n str, earlier: &mut HashSet<&'n str>) {
    const LONGEST: usize = 63;
    let known = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    if name.is_empty() || name.len() > LONGEST || !name.chars().all(known) {
        report.problem(
            path,
            &[],
            format!("{} cannot be a name", super::tree::quoted(name)),
            format!("use 1 to {LONGEST} letters, digits, `-`, `_` or `.`"),
        );
    } else if !earlier.insert(name) {
        report.problem(path, &[], format!("the name {name} is taken by an earlier one"), "choose another name");
    }
}

/// Reports a list that is too long to compare each of its items with every other.
fn too_many(report: &mut Report, path: &str, items: usize) -> bool {
    if items > MAX_COMPARED_ITEMS {
        report.problem(path, &[], format!("{items} items are too many"), format!("use at most {MAX_COMPARED_ITEMS}"));
    }
    items > MAX_COMPARED_ITEMS
}

/// Checks a network in CIDR notation, and returns it if it is one.
fn network(report: &mut Report, path: impl Into<String>, text: &str) -> Option<Cidr> {
    let error = match text.parse::<Cidr>() {
        Ok(network) => return Some(network),
        Err(error) => error,
    };
    let remedy = match &error {
        CidrError::NoPrefix(meant) | CidrError::HostBits(meant) => format!("use `\"{meant}\"`"),
        CidrError::PrefixTooLong(_) | CidrError::Unparsable => {
            "use a network such as `\"10.0.0.0/8\"` or `\"2001:db8::/32\"`".into()
        }
    };
    report.problem(path, &[], format!("{} {error}", super::tree::quoted(text)), remedy);
    None
}

/// Checks a network whose headers the proxy trusts. `harm` describes what an attacker could do if the network covered
/// all addresses.
fn trusted_network(report: &mut Report, path: String, text: &str, harm: &str) {
    // Also catch a /1 prefix, because some users write "all addresses" as two halves.
    if network(report, &path, text).is_some_and(|network| network.prefix() <= 1) {
        let cause = format!("{text} trusts every address, so a forged header {harm}");
        report.warning(path, &[], cause, "list only the addresses of the hosts that send the header");
    }
}

/// Checks the path of a unix socket, whose address has room for 107 bytes (unix(7)).
fn socket(report: &mut Report, path: &str, socket: &std::path::Path) {
    const LONGEST: usize = 107;
    let length = socket.as_os_str().len();
    if length == 0 {
        report.problem(path, &[], "the path is empty", "specify the path of the socket");
    } else if length > LONGEST {
        let cause = format!("{} has {length} bytes", socket.display());
        report.problem(path, &[], cause, format!("choose a path of at most {LONGEST} bytes"));
    }
}
