//! The examples in `deploy/` are accepted and match the program.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use bindproxy::config::{self, Config, Drain, Limits, Overrides, Peers};
use tempfile::TempDir;

use super::folder::Folder;

const AUDIT_FILE: &str = "/var/log/bindproxy/audit.json";

fn deploy() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy")
}

/// Returns a folder with the files that the examples refer to, and a copy of the example.
fn furnished() -> Folder {
    let folder = Folder::furnished();
    let ca = fs::read(folder.path().join("ca.crt")).unwrap();
    for name in ["ldap-ca.crt", "ds-ca.crt", "ad-ca.crt", "ipa-ca.crt"] {
        folder.write(name, &ca);
    }
    folder
}

#[test]
fn every_example_is_accepted_without_a_warning() {
    let folder = furnished();
    let mut seen = Vec::new();
    for entry in fs::read_dir(deploy().join("examples")).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_none_or(|extension| extension != "yaml") {
            continue;
        }
        let name = path.file_name().unwrap().to_str().unwrap().to_owned();
        folder.write(&name, fs::read(&path).unwrap());
        let loaded = config::load(&folder.path().join(&name)).unwrap_or_else(|problems| panic!("{name}:\n{problems}"));
        assert_eq!(loaded.warnings, [], "{name}");
        assert_eq!(loaded.material.files[0], folder.path().join(&name));
        seen.push(name);
    }
    seen.sort();
    let expected = [
        "389ds.yaml",
        "active-directory.yaml",
        "freeipa.yaml",
        "minimal.yaml",
        "opendj.yaml",
        "openldap.yaml",
        "sidecar.yaml",
    ];
    assert_eq!(seen, expected);
}

#[test]
fn the_small_examples_have_account_state_tracking() {
    for name in ["minimal.yaml", "sidecar.yaml", "cluster/base.yaml"] {
        let text = fs::read_to_string(deploy().join("examples").join(name)).unwrap();
        assert!(text.contains("\ndirectory: {}\n"), "{name}");
    }
}

#[test]
fn the_example_for_each_directory_has_account_state_tracking_and_a_status_page_login() {
    let folder = furnished();
    for name in ["openldap", "389ds", "active-directory", "freeipa", "opendj"] {
        let text = fs::read_to_string(deploy().join(format!("examples/{name}.yaml"))).unwrap();
        let config = folder.load(&text).unwrap().config;
        let has_login = config.status_page.expect(name).login.is_some();
        assert_eq!([config.directory.is_some(), config.soft_lockout.is_none(), has_login], [true; 3], "{name}");
        let enabled = folder.load(&text.replace("# softLockout:", "softLockout:")).unwrap();
        assert!(enabled.config.soft_lockout.is_some(), "{name}");
        assert!(config.upstreams.len() > 1 || config.upstreams[0].discover.is_some(), "{name}");
        assert!(config.cache.state_file.expect(name).starts_with("/var/lib/bindproxy"), "{name}");
        assert_eq!(config.audit.expect(name).output.file, Some(AUDIT_FILE.into()), "{name}");
    }
    let unit = fs::read_to_string(deploy().join("bindproxy.service")).unwrap();
    assert!(unit.contains("\nStateDirectory=bindproxy\n"), "the service must be able to write the state file");
}

#[test]
fn the_compose_example_writes_to_its_volumes() {
    let text = fs::read_to_string(deploy().join("examples/compose/config/bindproxy.yaml")).unwrap();
    let config = furnished().load(&text).unwrap().config;
    assert!(config.cache.state_file.unwrap().starts_with("/var/lib/bindproxy"));
    assert_eq!(config.audit.unwrap().output.file, Some(AUDIT_FILE.into()));
    let compose = fs::read_to_string(deploy().join("examples/compose/compose.yaml")).unwrap();
    for volume in ["- state:/var/lib/bindproxy\n", "- logs:/var/log/bindproxy\n"] {
        assert!(compose.contains(volume), "{volume}");
    }
}

#[test]
fn the_sidecar_example_accepts_ldap_only_on_loopback_and_needs_no_secrets() {
    let text = fs::read_to_string(deploy().join("examples/sidecar.yaml")).unwrap();
    let config = furnished().load(&text).unwrap().config;
    assert!(config.listeners.iter().all(|listener| listener.address.unwrap().ip().is_loopback()));
    assert_eq!(config.admin.address.to_string(), "[::]:9390");
    assert_eq!((config.cluster, config.cache.key_file, config.admin.token_file), (None, None, None));
}

#[test]
fn each_example_sets_the_bind_response_preset_that_matches_its_directory_product() {
    let folder = furnished();
    for (name, preset) in [
        ("openldap", config::VerdictPreset::OpenLdap),
        ("389ds", config::VerdictPreset::DirectoryServer389),
        ("active-directory", config::VerdictPreset::ActiveDirectory),
        ("freeipa", config::VerdictPreset::FreeIpa),
        ("minimal", config::VerdictPreset::Auto),
    ] {
        let text = fs::read_to_string(deploy().join(format!("examples/{name}.yaml"))).unwrap();
        assert_eq!(folder.load(&text).unwrap().config.cache.verdicts.preset, preset, "{name}");
    }
}

/// A copy of the cluster's example.
fn cluster() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    for name in ["base.yaml", "certificates.sh", "start.sh"] {
        fs::copy(deploy().join("examples/cluster").join(name), folder.path().join(name)).unwrap();
    }
    folder
}

/// Runs a script of the example, with a program that does nothing in place of the proxy.
fn script(folder: &TempDir, name: &str, arguments: &[&str]) -> String {
    let mut command = Command::new("bash");
    let output = command.arg(folder.path().join(name)).args(arguments).env("BINDPROXY_BIN", "true").output().unwrap();
    String::from_utf8(if output.status.success() { output.stdout } else { output.stderr }).unwrap()
}

/// Loads files of the example without a warning.
fn merged(folder: &TempDir, names: &[&str]) -> config::Loaded {
    let files: Vec<_> = names.iter().map(|name| folder.path().join(name)).collect();
    let loaded = config::load_with(&files, &Overrides::default()).unwrap_or_else(|problems| panic!("{problems}"));
    assert_eq!(loaded.warnings, [], "{names:?}");
    loaded
}

#[test]
fn the_start_script_writes_the_configuration_of_each_member_and_the_balancer() {
    let folder = cluster();
    let said = script(&folder, "start.sh", &["4"]);
    assert!(
        said.contains("made ca.crt") && said.contains("made member.crt") && said.contains("made hash.key"),
        "{said}"
    );
    let mut places = Vec::new();
    let mut behind = Vec::new();
    let addresses = [7946, 7947, 7948, 7949].map(|port| format!("127.0.0.1:{port}"));
    for (number, address) in addresses.iter().enumerate() {
        let file = format!("node-{number}.yaml");
        assert_eq!(fs::read_to_string(folder.path().join(&file)).unwrap().lines().count(), 3);
        let config = merged(&folder, &["base.yaml", &file]).config;
        let cluster = config.cluster.unwrap();
        assert_eq!((cluster.effective_node_name(), &cluster.address.to_string()), (format!("node-{number}"), address));
        let Some(Peers::Static(peers)) = cluster.peers() else { panic!("{file} lists its peers") };
        assert_eq!(peers.iter().map(ToString::to_string).collect::<Vec<_>>(), addresses);
        behind.push(config.listeners[0].address.unwrap());
        places.extend([cluster.address, config.admin.address, config.listeners[0].address.unwrap()]);
    }
    let balancer = merged(&folder, &["balancer.yaml"]).config;
    let targets = &balancer.relays[0].targets;
    assert_eq!(targets.iter().map(|target| target.port).collect::<Vec<_>>(), [3390, 3391, 3392, 3393].map(Some));
    places.extend([balancer.admin.address, balancer.listeners[0].address.unwrap()]);
    let number = places.len();
    places.sort();
    places.dedup();
    assert_eq!(places.len(), number, "each has addresses of its own");
    assert!(!script(&folder, "start.sh", &["2"]).contains("made"), "keys that are there stay");
    assert!(script(&folder, "start.sh", &["none"]).contains("\"none\" is not a number of members"));
}

#[test]
fn the_cluster_examples_certificate_script_rotates_the_ca_step_by_step() {
    let folder = cluster();
    script(&folder, "start.sh", &["1"]);
    let load = || merged(&folder, &["base.yaml", "node-0.yaml"]);
    let certificates = |arguments: &[&str]| script(&folder, "certificates.sh", arguments);
    let file = |name: &str| fs::read_to_string(folder.path().join(name)).unwrap();
    let (old_authority, old_key) = (file("ca.crt"), file("hash.key"));
    certificates(&["--rotate-ca"]);
    assert_eq!(file("ca.crt").matches("BEGIN CERTIFICATE").count(), 2);
    assert!(file("ca.crt").contains(&old_authority));
    load();
    let both = file("ca.crt");
    let refused = certificates(&["--rotate-ca"]);
    assert!(refused.contains("finish that rotation first"), "{refused}");
    assert_eq!(file("ca.crt"), both);
    fs::remove_file(folder.path().join("member.crt")).unwrap();
    certificates(&[]);
    load();
    fs::copy(folder.path().join("authority/ca.crt"), folder.path().join("ca.crt")).unwrap();
    assert_eq!(file("ca.crt").matches("BEGIN CERTIFICATE").count(), 1);
    assert!(file("ca.crt") != old_authority && file("hash.key") == old_key);
    load();
}

#[test]
fn the_schema_is_current() {
    let path = deploy().join("bindproxy.schema.json");
    let current = config::schema_text();
    if fs::read_to_string(&path).ok().as_deref() != Some(current.as_str()) {
        fs::write(&path, current).unwrap();
        panic!(
            "deploy/bindproxy.schema.json was stale and has been rewritten; look at it, commit it, and run \
             `cargo test -p bindproxy --test proxy the_schema_is_current` again"
        );
    }
}

/// The number behind `NAME=` in the systemd unit.
fn unit_setting(name: &str) -> u32 {
    let unit = fs::read_to_string(deploy().join("bindproxy.service")).unwrap();
    let line = unit.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('=')).unwrap();
    line.parse().unwrap()
}

#[test]
fn the_systemd_unit_provides_the_folders_that_the_manuals_examples_write_to() {
    let unit = fs::read_to_string(deploy().join("bindproxy.service")).unwrap();
    let has = |line: &str| unit.lines().any(|written| written == line);
    for (page, path, folder) in [
        ("failed-binds.md", "stateFile: /var/lib/bindproxy/", "StateDirectory=bindproxy"),
        ("access-log.md", AUDIT_FILE, "LogsDirectory=bindproxy"),
        ("production.md", AUDIT_FILE, "LogsDirectory=bindproxy"),
    ] {
        assert!(fs::read_to_string(deploy().join("../docs").join(page)).unwrap().contains(path), "{path}");
        assert!(has(folder), "{folder}");
    }
    assert!(has("Restart=always") && has("RestartPreventExitStatus=2") && !has("ProcSubset=pid"));
    for (_, command) in unit.lines().filter(|line| line.starts_with("Exec")).filter_map(|line| line.split_once('=')) {
        assert!(command.starts_with("/usr/bin/bindproxy "), "may be missing: {command}");
    }
}

#[test]
fn the_package_rotates_the_audit_file_of_the_examples() {
    let text = |name: &str| fs::read_to_string(deploy().join(name)).unwrap();
    assert!(text("bindproxy.logrotate").contains(&format!("\n{AUDIT_FILE} {{\n")));
    assert!(text("../proxy/Cargo.toml").contains(r#"bindproxy.logrotate", "etc/logrotate.d/bindproxy""#));
}

#[test]
fn the_limits_of_the_systemd_unit_exceed_the_configuration_defaults() {
    assert!(unit_setting("TimeoutStopSec") > Drain::default().timeout_seconds.0);
    assert!(unit_setting("LimitNOFILE") > 2 * Limits::default().max_connections);
}

#[test]
fn files_that_the_configuration_names_are_watched_even_if_missing() {
    let folder = Folder::new();
    folder.write("c.yaml", "listeners: oops\nupstreams: []\ncache: {keyFile: missing.key}\n");
    let path = folder.path().join("c.yaml");
    assert!(config::load(&path).is_err());
    assert_eq!(config::watched_files(std::slice::from_ref(&path)), [path.clone(), folder.path().join("missing.key")]);
    folder.write("c.yaml", "]");
    assert_eq!(config::watched_files(std::slice::from_ref(&path)), [path]);
}

#[test]
fn the_defaults_stay_the_same() {
    let folder = Folder::new();
    let text = fs::read_to_string(deploy().join("examples/minimal.yaml")).unwrap();
    let Config { upstream_policy, cache, limits, drain, admin, logging, .. } = folder.load(&text).unwrap().config;
    assert_eq!(limits.message_bytes(), 16 << 20);
    assert_eq!(upstream_policy.sharing.effective_mode(cache.request_password_policy), config::SharingMode::WhenNeeded);
    assert_eq!(upstream_policy.sharing_threshold(), 784);
    let shown = serde_json::json!({
        "upstreamPolicy": upstream_policy, "cache": cache, "limits": limits, "drain": drain, "admin": admin, "logging": logging,
    });
    assert_eq!(
        shown,
        serde_json::json!({
            "upstreamPolicy": {
                "strategy": "Priority", "connectTimeoutSeconds": 3, "requestTimeoutSeconds": 10, "maxConnections": 1000,
                "idleTimeoutSeconds": 600,
                "healthCheck": {"enabled": true, "intervalSeconds": 5, "failureThreshold": 3, "successThreshold": 2},
            },
            "cache": {
                "ttlSeconds": 900, "maxTTLSeconds": 86400, "firstTTLSeconds": 10, "maxEntries": 1_000_000,
                "answerDelayMilliseconds": 0, "foldNames": true, "verdicts": {"preset": "auto"},
                "requestPasswordPolicy": "Auto", "rejectUnauthenticated": false,
            },
            "limits": {
                "maxConnections": 10000, "maxConnectionsPerClient": 0,
                "messageTimeoutSeconds": 30, "maxPipelinedRequests": 64, "handshakeTimeoutSeconds": 10,
                "maxConnectionAgeSeconds": 0,
            },
            "drain": {"timeoutSeconds": 25},
            "admin": {"address": "127.0.0.1:9390"},
            "logging": {"level": "info", "redactNames": true},
        })
    );
}
