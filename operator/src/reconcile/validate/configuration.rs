//! Renders the configuration file of the pods and checks it with the proxy's own rules.

use std::fmt::Display;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::num::TryFromIntError;

use bindproxy_config as config;
use bindproxy_config::{Config, RestartOnly, Seconds};

use super::mounts::{Files, ServerMounts, directory_credentials};
use crate::crd::{self, BindProxySpec, Listener, Mode, ProxyProtocolMode};
use crate::identity::Identity;
use crate::reconcile::outcome::{Refusal, RefusalReason};
use crate::reconcile::validated::{ADMIN_PORT, Configuration, ListenerPort, STATUS_PORT};

/// 64 bits are enough to distinguish versions of one object.
const RESTART_HASH_DIGITS: usize = 16;

pub(super) fn render(
    spec: &BindProxySpec,
    identity: &Identity,
    ports: &[ListenerPort],
    cluster_domain: &str,
) -> Result<Configuration, Refusal> {
    let written = configuration(spec, identity, ports, cluster_domain)
        .map_err(|error| invalid(format!("a number is out of range: {error}")))?;
    let unwritable = |error: &dyn Display| invalid(format!("cannot write the configuration: {error}"));
    // Omit the fields that have their default: the API server fills in defaults even for fields that the proxy of
    // `spec.image` may not know.
    let brief = config::brief(&written).map_err(|error| unwritable(&error))?;
    let text = serde_saphyr::to_string(&brief).map_err(|error| unwritable(&error))?;
    let reviewed = config::review(&text).map_err(|problems| invalid(in_terms_of_spec(&problems.0).join("\n")))?;
    if reviewed.config != written {
        return Err(unwritable(&"omitting the defaults changes its meaning"));
    }
    let restart = serde_json::to_vec(&RestartOnly::of(&reviewed.config))
        .map_err(|error| invalid(format!("cannot hash the configuration: {error}")))?;
    let restart_hash = blake3::hash(&restart).to_hex().chars().take(RESTART_HASH_DIGITS).collect();
    let warnings = in_terms_of_spec(&reviewed.warnings);
    Ok(Configuration { text, hash: reviewed.hash, restart_hash, warnings })
}

fn invalid(message: String) -> Refusal {
    Refusal { reason: RefusalReason::InvalidSpec, message }
}

/// The fields of the configuration file have the same names as those of the spec, so adding a prefix is enough.
fn in_terms_of_spec(problems: &[config::Problem]) -> Vec<String> {
    problems.iter().map(|problem| format!("spec.{problem}")).collect()
}

fn configuration(
    spec: &BindProxySpec,
    identity: &Identity,
    ports: &[ListenerPort],
    cluster_domain: &str,
) -> Result<Config, TryFromIntError> {
    let BindProxySpec {
        mode,
        replicas: _,
        paused: _,
        image: _,
        upstreams,
        upstream_policy,
        relays,
        listeners: _,
        server_tls: _,
        cache,
        search_cache,
        directory,
        lockout_policy,
        soft_lockout,
        spraying,
        sources,
        applications,
        elsewhere,
        status_page,
        cluster,
        limits,
        drain,
        rollout: _,
        service: _,
        pod_disruption_budget: _,
        network_policy: _,
        monitoring: _,
        audit,
        logging,
        pod: _,
    } = spec;
    let files = Files::of(spec);
    Ok(Config {
        listeners: spec
            .effective_listeners()
            .iter()
            .zip(ports)
            .map(|(from, port)| listener(from, port, *mode))
            .collect::<Result<_, _>>()?,
        server_tls: spec.effective_server_tls().map(|tls| config::ServerTls {
            certificate_file: files.server_certificate.clone(),
            key_file: files.server_key.clone(),
            client_ca_file: tls.client_ca.as_ref().map(|_| files.client_ca.clone()),
            client_certificate: tls.client_certificate,
            min_version: tls.min_version,
        }),
        upstreams: upstreams.iter().map(upstream).collect::<Result<_, _>>()?,
        upstream_policy: policy_config(upstream_policy)?,
        relays: relays.iter().map(relay).collect::<Result<_, _>>()?,
        cache: cache_config(cache, &files)?,
        search_cache: search_cache.clone(),
        directory: directory.as_ref().map(directory_config).transpose()?,
        lockout_policy: lockout_policy.clone(),
        soft_lockout: soft_lockout.clone(),
        spraying: *spraying,
        sources: sources.clone(),
        applications: applications.iter().cloned().chain(default_application(spec, identity)).collect(),
        elsewhere: elsewhere.clone(),
        limits: limits_config(limits)?,
        drain: config::Drain { timeout_seconds: seconds(drain.timeout_seconds)? },
        admin: config::Admin { address: all_addresses(ADMIN_PORT)?, token_file: None },
        audit: audit.as_ref().map(audit_config).transpose()?,
        status_page: status_page_config(status_page)?,
        logging: config::Logging { level: logging.level, redact_names: logging.redact_dns },
        cluster: Some(config::Cluster {
            name: identity.cluster_name(),
            address: all_addresses(cluster.port)?,
            // Each pod gets its name from the environment, so that all pods have the same file and hash.
            node_name: None,
            discovery: config::Discovery {
                // The final dot avoids a query for every search domain of the pod.
                dns: Some(format!("{}.{}.svc.{cluster_domain}.", identity.peers(), identity.namespace)),
                ..config::Discovery::default()
            },
            certificate_file: files.cluster_certificate,
            key_file: files.cluster_key,
            ca_file: files.cluster_ca,
            coordination: cluster.coordination,
        }),
    })
}

fn listener(from: &Listener, port: &ListenerPort, workload: Mode) -> Result<config::Listener, TryFromIntError> {
    let Listener { name, port: _, tls: _, require_tls, proxy_protocol, relay, cache_mode, when_down } = from;
    let version = match proxy_protocol.mode {
        ProxyProtocolMode::Disabled => None,
        ProxyProtocolMode::V1 => Some(config::ProxyProtocolMode::V1),
        ProxyProtocolMode::V2 => Some(config::ProxyProtocolMode::V2),
    };
    Ok(config::Listener {
        name: name.clone(),
        address: Some(match workload {
            Mode::StatefulSet => all_addresses(port.container)?,
            Mode::Sidecar => (Ipv4Addr::LOCALHOST, u16::try_from(port.container)?).into(),
        }),
        socket: None,
        mode: None,
        tls: from.tls(),
        require_tls: require_tls.unwrap_or_default(),
        proxy_protocol: version
            .map(|mode| config::ProxyProtocol { mode, trusted_cidrs: proxy_protocol.trusted_cidrs.clone() }),
        relay: relay.clone(),
        cache_mode: *cache_mode,
        when_down: *when_down,
    })
}

fn upstream(from: &crd::Upstream) -> Result<config::Upstream, TryFromIntError> {
    let crd::Upstream {
        name,
        host,
        discover,
        port,
        priority,
        weight,
        insecure_allow_cleartext,
        insecure_allow_anonymous,
        tls,
    } = from;
    Ok(config::Upstream {
        name: name.clone(),
        host: host.clone(),
        discover: discover.clone(),
        port: port.map(u16::try_from).transpose()?,
        socket: None,
        priority: u32::try_from(*priority)?,
        weight: u32::try_from(*weight)?,
        tls: client_tls(tls, &ServerMounts::upstream(from)),
        insecure_allow_cleartext: insecure_allow_cleartext.unwrap_or_default(),
        insecure_allow_anonymous: insecure_allow_anonymous.unwrap_or_default(),
    })
}

fn relay(from: &crd::Relay) -> Result<config::Relay, TryFromIntError> {
    let crd::Relay {
        name,
        strategy,
        targets,
        send_proxy_protocol,
        connect_timeout_seconds,
        idle_timeout_seconds,
        rebalance_after_sessions,
    } = from;
    Ok(config::Relay {
        name: name.clone(),
        strategy: *strategy,
        targets: targets.iter().map(|target| relay_target(from, target)).collect::<Result<_, _>>()?,
        // Each pod has an address of its own.
        source_address: None,
        send_proxy_protocol: *send_proxy_protocol,
        connect_timeout_seconds: seconds(*connect_timeout_seconds)?,
        idle_timeout_seconds: seconds(*idle_timeout_seconds)?,
        rebalance_after_sessions: u32::try_from(*rebalance_after_sessions)?,
    })
}

fn relay_target(relay: &crd::Relay, from: &crd::RelayTarget) -> Result<config::RelayTarget, TryFromIntError> {
    let crd::RelayTarget { name, host, port, priority, weight, tls } = from;
    Ok(config::RelayTarget {
        name: name.clone(),
        host: Some(host.clone()),
        port: Some(u16::try_from(*port)?),
        socket: None,
        priority: u32::try_from(*priority)?,
        weight: u32::try_from(*weight)?,
        tls: client_tls(tls, &ServerMounts::target(relay, from)),
    })
}

fn client_tls<TlsMode: Copy + Into<Used>, Used>(
    from: &crd::ClientTls<TlsMode>,
    server: &ServerMounts,
) -> config::ClientTls<Used> {
    let crd::ClientTls {
        mode,
        min_version,
        key_exchange,
        server_name,
        ca,
        pinned_certificate,
        client_certificate_secret_ref,
    } = from;
    let (certificate_file, key_file) = client_certificate_secret_ref.as_ref().map(|_| server.client()).unzip();
    config::ClientTls {
        mode: (*mode).into(),
        ca_file: ca.as_ref().map(|_| server.ca()),
        pinned_certificate_file: pinned_certificate.as_ref().map(|_| server.pinned()),
        server_name: server_name.clone(),
        min_version: *min_version,
        key_exchange: key_exchange.unwrap_or_default(),
        certificate_file,
        key_file,
    }
}

fn policy_config(from: &crd::UpstreamPolicy) -> Result<config::UpstreamPolicy, TryFromIntError> {
    let crd::UpstreamPolicy {
        strategy,
        connect_timeout_seconds,
        request_timeout_seconds,
        max_connections_per_pod,
        reserved_for_binds,
        idle_timeout_seconds,
        reuse_connections,
        sharing:
            crd::Sharing {
                mode,
                above_connections,
                connections_per_identity,
                after_milliseconds,
                max_in_flight,
                max_backlog_bytes,
            },
        tell_client_address,
        health_check,
    } = from;
    Ok(config::UpstreamPolicy {
        strategy: *strategy,
        connect_timeout_seconds: seconds(*connect_timeout_seconds)?,
        request_timeout_seconds: seconds(*request_timeout_seconds)?,
        max_connections: u32::try_from(*max_connections_per_pod)?,
        reserved_for_binds: reserved_for_binds.map(u32::try_from).transpose()?,
        idle_timeout_seconds: seconds(*idle_timeout_seconds)?,
        reuse_connections: reuse_connections.unwrap_or(true),
        sharing: config::Sharing {
            mode: *mode,
            above_connections: above_connections.map(u32::try_from).transpose()?,
            connections: u32::try_from(*connections_per_identity)?,
            after_milliseconds: u32::try_from(*after_milliseconds)?,
            max_in_flight: u32::try_from(*max_in_flight)?,
            max_backlog_bytes: u32::try_from(*max_backlog_bytes)?,
        },
        tell_client_address: *tell_client_address,
        health_check: health_check.clone(),
    })
}

fn cache_config(from: &crd::Cache, files: &Files) -> Result<config::Cache, TryFromIntError> {
    let crd::Cache {
        mode,
        ttl_seconds,
        max_ttl_seconds,
        first_ttl_seconds,
        max_entries,
        key_secret_ref: _,
        previous_key_secret_ref: _,
        answer_delay_milliseconds,
        fold_names,
        verdicts,
        request_password_policy,
        reject_unauthenticated,
    } = from;
    Ok(config::Cache {
        mode: *mode,
        ttl_seconds: seconds(*ttl_seconds)?,
        max_ttl_seconds: seconds(*max_ttl_seconds)?,
        first_ttl_seconds: seconds(*first_ttl_seconds)?,
        max_entries: u32::try_from(*max_entries)?,
        key_file: Some(files.hash_key.clone()),
        previous_key_file: files.previous_hash_key.clone(),
        state_file: None,
        answer_delay_milliseconds: u32::try_from(*answer_delay_milliseconds)?,
        fold_names: *fold_names,
        verdicts: verdicts.clone(),
        request_password_policy: *request_password_policy,
        reject_unauthenticated: *reject_unauthenticated,
    })
}

fn directory_config(from: &crd::Directory) -> Result<config::Directory, TryFromIntError> {
    let crd::Directory { credentials_secret_ref, base_dns, people, check_seconds, pass_through_authentication } = from;
    let (bind_dn_file, password_file) = credentials_secret_ref.as_ref().map(|_| directory_credentials()).unzip();
    Ok(config::Directory {
        bind_dn: None,
        bind_dn_file,
        password_file,
        base_dns: base_dns.clone(),
        people: people.clone(),
        check_seconds: seconds(*check_seconds)?,
        pass_through_authentication: *pass_through_authentication,
    })
}

fn audit_config(from: &crd::Audit) -> Result<config::Audit, TryFromIntError> {
    let crd::Audit { format, output: crd::AuditOutput { stdout, syslog }, interval_seconds, operations } = from;
    let syslog = syslog.as_ref().map(|crd::SyslogServer { host, port, tls }| {
        u16::try_from(*port).map(|port| config::SyslogServer {
            host: host.clone(),
            port,
            tls: client_tls(tls, &ServerMounts::syslog()),
        })
    });
    Ok(config::Audit {
        format: *format,
        output: config::AuditOutput { file: None, stdout: *stdout, syslog: syslog.transpose()? },
        interval_seconds: seconds(*interval_seconds)?,
        operations: operations.clone(),
    })
}

/// Names the application of a sidecar, which the help desk would otherwise see as 127.0.0.1.
fn default_application(spec: &BindProxySpec, identity: &Identity) -> Option<config::Application> {
    let is_wanted = match spec.mode {
        Mode::StatefulSet => false,
        Mode::Sidecar => spec.applications.is_empty(),
    };
    let listeners: Vec<_> =
        spec.effective_listeners().into_iter().filter(|it| it.relay.is_none()).map(|it| it.name).collect();
    (is_wanted && !listeners.is_empty()).then(|| config::Application {
        name: identity.name.clone(),
        listeners,
        hint: None,
    })
}

fn status_page_config(from: &crd::StatusPage) -> Result<Option<config::StatusPage>, TryFromIntError> {
    let crd::StatusPage { enabled, login, proxy_login } = from;
    if !enabled {
        return Ok(None);
    }
    Ok(Some(config::StatusPage {
        address: all_addresses(STATUS_PORT)?,
        login: login.clone(),
        proxy_login: proxy_login.clone(),
        session_seconds: config::StatusPage::SESSION,
    }))
}

fn limits_config(from: &crd::Limits) -> Result<config::Limits, TryFromIntError> {
    let crd::Limits {
        max_connections_per_pod,
        max_connections_per_client,
        max_message_bytes,
        message_timeout_seconds,
        max_pipelined_requests,
        idle_timeout_seconds,
        handshake_timeout_seconds,
        max_connection_age_seconds,
    } = from;
    Ok(config::Limits {
        max_connections: u32::try_from(*max_connections_per_pod)?,
        max_connections_per_client: u32::try_from(*max_connections_per_client)?,
        max_message_bytes: max_message_bytes.map(u32::try_from).transpose()?,
        message_timeout_seconds: seconds(*message_timeout_seconds)?,
        max_pipelined_requests: u32::try_from(*max_pipelined_requests)?,
        idle_timeout_seconds: idle_timeout_seconds.map(seconds).transpose()?,
        handshake_timeout_seconds: seconds(*handshake_timeout_seconds)?,
        max_connection_age_seconds: seconds(*max_connection_age_seconds)?,
        // The proxy never exits after a number of sessions, because Kubernetes decides when pods are replaced.
        retire_after_sessions: 0,
    })
}

fn seconds(from: i32) -> Result<Seconds, TryFromIntError> {
    u32::try_from(from).map(Seconds)
}

/// Listens on all IPv4 and IPv6 addresses.
fn all_addresses(port: i32) -> Result<SocketAddr, TryFromIntError> {
    Ok(SocketAddr::from((Ipv6Addr::UNSPECIFIED, u16::try_from(port)?)))
}
