//! Rules for `upstreams` and `upstreamPolicy`.

use std::collections::HashSet;
use std::net::{IpAddr, Ipv6Addr};

use super::servers::{Kind, ServerFields};
use super::{discover, name};
use crate::problem::Report;
use crate::tree::{quoted, without_password};
use crate::{
    Config, Discover, Listener, RequestPasswordPolicy, SharingMode, Strategy, Upstream, UpstreamPolicy, UpstreamTlsMode,
};

pub(super) fn check(config: &Config, report: &mut Report) {
    let only_relays = !config.listeners.is_empty() && config.listeners.iter().all(|listener| listener.relay.is_some());
    if config.upstreams.is_empty() && !only_relays {
        let example = "add at least one, as in `- {name: dc1, host: dc1.corp.example, tls: {mode: LDAPS}}`";
        report.problem("upstreams", &[], "there is no upstream", example);
    }
    let mut names = HashSet::new();
    for (index, upstream) in config.upstreams.iter().enumerate() {
        let path = format!("upstreams[{index}]");
        name(report, &format!("{path}.name"), &upstream.name, &mut names);
        let server = ServerFields {
            kind: Kind::Upstream,
            path: &path,
            host: upstream.host.as_deref(),
            port: upstream.port,
            socket: upstream.socket.as_deref(),
            tls: &upstream.tls,
        };
        match &upstream.discover {
            Some(wanted) => {
                discover::check(report, &path, upstream, wanted);
                server.check_port(report);
            }
            None => server.check_place(report),
        }
        match upstream.tls.mode {
            UpstreamTlsMode::Disabled => {
                clear_text(report, &path, upstream);
                server.check_no_tls(report);
            }
            UpstreamTlsMode::StartTLS | UpstreamTlsMode::LDAPS => server.check_tls(report),
        }
        remote_clients(config, report, &path, upstream);
    }
    check_reserved_for_binds(&config.upstream_policy, report);
    sharing(config, report);
    if config.upstream_policy.strategy == Strategy::Affinity
        && config.upstreams.iter().all(|upstream| upstream.discover.is_none())
    {
        check_affinity(&config.upstreams, report);
    }
}

/// Warns if `Affinity` has no two servers to spread names over. Servers with weight 0 do not count, because they are
/// used only if no other is up.
fn check_affinity(upstreams: &[Upstream], report: &mut Report) {
    let mut priorities: Vec<u32> =
        upstreams.iter().filter(|upstream| upstream.weight > 0).map(|upstream| upstream.priority).collect();
    priorities.sort_unstable();
    let cause = match upstreams {
        [] => return,
        [_] => "Affinity has no effect, because there is only one upstream",
        [_, _, ..] if priorities.windows(2).all(|pair| pair[0] != pair[1]) => {
            "all names go to the same upstream, because no two with a weight above 0 have the same priority"
        }
        [_, _, ..] => return,
    };
    let remedy = "give the same `priority` to the upstreams that should share the names, or remove the strategy";
    report.warning("upstreamPolicy.strategy", &["upstreams"], cause, remedy);
}

/// Checks that `reservedForBinds < maxConnections`.
fn check_reserved_for_binds(policy: &UpstreamPolicy, report: &mut Report) {
    let max = policy.max_connections;
    report.allow("upstreamPolicy.reservedForBinds", 0..=max.saturating_sub(1));
    // A maximum of zero is reported elsewhere.
    if let Some(reserved) = policy.reserved_for_binds.filter(|reserved| max > 0 && *reserved >= max) {
        report.problem(
            "upstreamPolicy.reservedForBinds",
            &["upstreamPolicy.maxConnections"],
            format!("{reserved} leaves no connection for clients that stay connected"),
            format!("use a value below maxConnections ({max})"),
        );
    }
}

fn sharing(config: &Config, report: &mut Report) {
    let sharing = &config.upstream_policy.sharing;
    let in_flight = 1..=90;
    report.allow("upstreamPolicy.sharing.maxInFlight", in_flight.clone());
    if !in_flight.contains(&sharing.max_in_flight) {
        report.problem(
            "upstreamPolicy.sharing.maxInFlight",
            &[],
            format!("{} is out of range", sharing.max_in_flight),
            "use 1 to 90, because OpenLDAP closes a connection with more than 100 waiting requests",
        );
    }
    if !config.upstream_policy.reuse_connections && sharing.mode.is_some_and(|mode| mode != SharingMode::Off) {
        report.problem(
            "upstreamPolicy.sharing.mode",
            &["upstreamPolicy.reuseConnections"],
            "with reuseConnections: false, clients do not share connections",
            "remove the mode, or use Off",
        );
    }
    if let Some(mode @ (SharingMode::SameCredentials | SharingMode::WhenNeeded)) = sharing.mode
        && config.cache.request_password_policy == RequestPasswordPolicy::Never
    {
        report.problem(
            "upstreamPolicy.sharing.mode",
            &["cache.requestPasswordPolicy"],
            format!(
                "{mode:?} needs cache.requestPasswordPolicy Auto or Always, or users who must change their password \
                 could not be told apart"
            ),
            "or use Anonymous",
        );
    }
    check_sharing_threshold(config, report);
}

/// Checks that `sharing.aboveConnections < maxConnections - reservedForBinds`, and warns if the field has no effect.
fn check_sharing_threshold(config: &Config, report: &mut Report) {
    const PATH: &str = "upstreamPolicy.sharing.aboveConnections";
    let policy = &config.upstream_policy;
    let Some(above) = policy.sharing.above_connections else { return };
    let kept = policy.connections_to_keep();
    let mode = policy.sharing.effective_mode(config.cache.request_password_policy);
    // A `reservedForBinds` that leaves no connections for other requests is reported elsewhere.
    if kept > 0 && above >= kept {
        report.problem(
            PATH,
            &["upstreamPolicy.maxConnections", "upstreamPolicy.reservedForBinds"],
            format!("{above} leaves no room for shared connections"),
            format!("use a value below {kept}, which is maxConnections minus reservedForBinds"),
        );
    } else if !policy.reuse_connections {
        let cause = "it has no effect, because with reuseConnections: false, clients do not share connections";
        report.warning(PATH, &["upstreamPolicy.reuseConnections"], cause, "remove the field");
    } else if mode != SharingMode::WhenNeeded {
        report.warning(
            PATH,
            &["upstreamPolicy.sharing.mode", "cache.requestPasswordPolicy"],
            format!("it has no effect, because the mode is {mode:?}"),
            "remove the field, or set `mode: WhenNeeded`",
        );
    }
}

/// A Unix socket and `::1` have only one source address, so the directory would take remote clients for local ones.
fn remote_clients(config: &Config, report: &mut Report, path: &str, upstream: &Upstream) {
    let is_ipv6_loopback =
        |host: &str| host.parse::<Ipv6Addr>().is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified());
    let field = match (&upstream.socket, &upstream.host) {
        _ if upstream.insecure_allow_anonymous => return,
        (Some(_), None) => "socket",
        (None, Some(host)) if is_ipv6_loopback(host) => "host",
        (_, _) => return,
    };
    if let Some(index) = config.listeners.iter().position(Listener::serves_other_hosts) {
        report.problem(
            format!("{path}.{field}"),
            &[&format!("listeners[{index}]"), &format!("{path}.insecureAllowAnonymous")],
            "clients on other hosts would get the directory's permissions for local clients",
            "use `host: 127.0.0.1` instead, which they reach from 127.0.0.2",
        );
    }
}

/// Passwords in clear text must not leave this host unless the administrator allows it.
fn clear_text(report: &mut Report, path: &str, upstream: &Upstream) {
    let remote = upstream.host.as_deref().filter(|host| !is_loopback(host));
    let Some(host) = remote.or(upstream.discover.as_ref().map(Discover::name)) else { return };
    if upstream.insecure_allow_cleartext {
        return;
    }
    report.problem(
        format!("{path}.tls.mode"),
        &[&format!("{path}.host"), &format!("{path}.insecureAllowCleartext")],
        format!("passwords would go to {} in cleartext", quoted(&without_password(host))),
        "set `tls: {mode: LDAPS}` or `{mode: StartTLS}`, or allow it with `insecureAllowCleartext: true`",
    );
}

/// Accepts only literal loopback addresses and `localhost` (RFC 6761 section 6.3). Any other name could resolve to
/// loopback today and to another host tomorrow.
fn is_loopback(host: &str) -> bool {
    if let Ok(address) = host.parse::<IpAddr>() {
        return address.to_canonical().is_loopback();
    }
    let name = host.strip_suffix('.').unwrap_or(host).to_ascii_lowercase();
    name == "localhost"
}
