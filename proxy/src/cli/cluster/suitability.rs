//! Finds the settings of an invitation that do not suit the new host.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use bindproxy_help_desk::api::{CheckFinding, CheckReport};
use futures_util::future::join_all;

use super::addresses;
use crate::cli::output::Layout;
use crate::config::{Cluster, Config, Loaded};

/// The folders that the systemd unit creates when it starts, and the only ones in which it can keep files.
const SERVICE_FOLDERS: [&str; 2] = ["/var/lib/bindproxy", "/var/log/bindproxy"];

/// Adds further results to those of `check --connect` on the new host, whose name is `host`.
pub(super) async fn review(report: &mut CheckReport, loaded: &Loaded, host: &str, layout: Layout) {
    let config = &loaded.config;
    let findings = &mut report.findings;
    for warning in &loaded.warnings {
        findings.push(CheckFinding::warning(warning.path.clone(), &format!("{}; {}", warning.cause, warning.remedy)));
    }
    if layout != Layout::Private {
        review_written_files(findings, config);
    }
    findings.extend(uncovered_host(loaded, host));
    findings.extend(listening_addresses(config).into_iter().filter_map(|(field, it)| foreign_address(field, it)));
    if let Some(cluster) = &config.cluster {
        findings.extend(node_name(cluster));
        if addresses::literal_loopback(host).is_none() {
            findings.extend(unreachable_port(cluster, host));
            findings.extend(unreachable_members(cluster, host).await);
            findings.extend(local_upstreams(config));
        }
    }
}

/// Corrects the results about files that the proxy writes. `check` tests them as the current user, and before the
/// service has created its folders.
fn review_written_files(findings: &mut Vec<CheckFinding>, config: &Config) {
    let audit_file = config.audit.as_ref().and_then(|audit| audit.output.file.as_deref());
    let files = [
        ("cache.stateFile", config.cache.state_file.as_deref(), "/var/lib/bindproxy/failures"),
        ("audit.output.file", audit_file, "/var/log/bindproxy/audit.json"),
    ];
    for (field, file, usual) in files {
        let Some(folder) = file.and_then(Path::parent) else { continue };
        findings.retain(|finding| finding.about != field);
        if !SERVICE_FOLDERS.iter().any(|allowed| folder == Path::new(allowed)) {
            let message =
                format!("the systemd unit does not let the proxy write to {}; use {usual} instead", folder.display());
            findings.push(CheckFinding::warning(field.to_owned(), &message));
        }
    }
}

/// Warns if the certificate does not cover this host. This is only a warning, because applications may connect through
/// another name, such as a load balancer's.
fn uncovered_host(loaded: &Loaded, host: &str) -> Option<CheckFinding> {
    if loaded.config.server_tls.is_none() || loaded.material.server_names.iter().any(|name| covers(name, host)) {
        return None;
    }
    let message = format!(
        "the certificate does not cover {host}, so applications that connect to this name will reject it; replace \
         the certificate and its key on this host"
    );
    Some(CheckFinding::warning("serverTLS.certificateFile".to_owned(), &message))
}

/// Returns true if `name` in a certificate is valid for `host`.
pub(super) fn covers(name: &str, host: &str) -> bool {
    match (name.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((_, own_domain))) => addresses::is_same_host(domain, own_domain),
        _ => addresses::is_same_host(name, host),
    }
}

fn listening_addresses(config: &Config) -> Vec<(String, SocketAddr)> {
    let mut found = Vec::new();
    for (index, listener) in config.listeners.iter().enumerate() {
        found.extend(listener.address.map(|address| (format!("listeners[{index}].address"), address)));
    }
    found.push(("admin.address".to_owned(), config.admin.address));
    found.extend(config.status_page.as_ref().map(|page| ("statusPage.address".to_owned(), page.address)));
    found.extend(config.cluster.as_ref().map(|cluster| ("cluster.address".to_owned(), cluster.address)));
    found
}

fn foreign_address(field: String, address: SocketAddr) -> Option<CheckFinding> {
    const REMEDY: &str = "replace it with an address of this host, or with 0.0.0.0";
    let ip = address.ip();
    match addresses::try_bind(address).map_err(|error| error.kind()) {
        Err(io::ErrorKind::AddrNotAvailable) => {
            let message = format!("{ip} is not an address of this host, so the proxy cannot start; {REMEDY}");
            Some(CheckFinding::failed(field, &message))
        }
        _ if !ip.is_unspecified() && !ip.is_loopback() => {
            let message = format!("{ip} is the address of the inviting host; unless both hosts share it, {REMEDY}");
            Some(CheckFinding::warning(field, &message))
        }
        Err(io::ErrorKind::AddrInUse) => {
            let message =
                format!("{address} is in use on this host; stop the program that uses it, or change the port");
            Some(CheckFinding::warning(field, &message))
        }
        Ok(()) | Err(_) => None,
    }
}

fn node_name(cluster: &Cluster) -> Option<CheckFinding> {
    let name = cluster.node_name.as_ref()?;
    let message = format!(
        "{name} is the name of the inviting member, and each member needs its own; change it, or remove it to use \
         the host name"
    );
    Some(CheckFinding::warning("cluster.nodeName".to_owned(), &message))
}

fn unreachable_port(cluster: &Cluster, host: &str) -> Option<CheckFinding> {
    let needs_ipv6 = host.parse::<IpAddr>().is_ok_and(|address| address.is_ipv6()) && cluster.address.is_ipv4();
    if !needs_ipv6 && !cluster.address.ip().is_loopback() {
        return None;
    }
    let message = format!(
        "other members cannot reach {host} through {}; set it to \"[::]:{}\" on every member",
        cluster.address,
        cluster.address.port()
    );
    Some(CheckFinding::warning("cluster.address".to_owned(), &message))
}

async fn unreachable_members(cluster: &Cluster, host: &str) -> Vec<CheckFinding> {
    let mut members = addresses::listed(cluster);
    members.retain(|member| !addresses::is_same_host(&member.host, host));
    let lookups = join_all(members.iter().map(|member| addresses::resolve(&member.host))).await;
    let mut findings = Vec::new();
    for (member, found) in members.iter().zip(lookups) {
        let problem = match found.as_slice() {
            [] => "does not resolve",
            found if addresses::is_only_loopback(found) => "leads only to a loopback address",
            _ => continue,
        };
        let message = format!(
            "{} {problem} on this host; correct your DNS, or list a name or an address that this host can reach",
            member.host
        );
        findings.push(CheckFinding::warning("cluster.discovery".to_owned(), &message));
    }
    findings
}

fn local_upstreams(config: &Config) -> Vec<CheckFinding> {
    let is_local =
        |host: &str| addresses::literal_loopback(host).is_some() || addresses::is_same_host(host, "localhost");
    let mut findings = Vec::new();
    for (index, upstream) in config.upstreams.iter().enumerate() {
        if upstream.socket.is_some() || upstream.host.as_deref().is_some_and(is_local) {
            let message = "this is a local address, so it leads to a different server than on the inviting host; unless \
                this host runs a replica of the same directory, use the server's name";
            findings.push(CheckFinding::warning(format!("upstreams[{index}]"), message));
        }
    }
    findings
}
