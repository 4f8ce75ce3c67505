//! The TLS settings that are loaded from the files, tested with handshakes between a listener and an upstream.

use std::sync::Arc;

use bindproxy::config::ServerNameError;
use bindproxy::config::{CertificateExpiry, Loaded, Upstream};
use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::kx_group;
use rustls::{
    ClientConfig, ClientConnection, HandshakeKind, NamedGroup, ProtocolVersion, ServerConfig, ServerConnection,
};

use super::folder::{FULL, Folder};

/// Listener and upstream of one proxy that dials itself: both ends of a handshake.
pub(super) fn text(server: &str, client: &str) -> String {
    format!(
        "listeners: [{{name: a, address: \"127.0.0.1:3636\", tls: LDAPS}}]\n\
         serverTLS: {{certificateFile: server.crt, keyFile: server.key{server}}}\n\
         upstreams: [{{name: b, host: localhost, tls: {{mode: LDAPS, caFile: ca.crt{client}}}}}]\n"
    )
}

pub(super) fn client_and_server_configs(loaded: &Loaded) -> (Arc<ClientConfig>, Arc<ServerConfig>) {
    (Arc::clone(&loaded.material.upstream_tls["b"]), loaded.material.server_tls.clone().unwrap().without_p384)
}

/// Runs a handshake in memory, and returns the first error of either side.
pub(super) fn handshake(
    loaded: &Loaded,
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
) -> Result<(ClientConnection, ServerConnection), rustls::Error> {
    let name = loaded.config.upstreams[0].certificate_name().unwrap();
    let mut client = ClientConnection::new(client, name).unwrap();
    let mut server = ServerConnection::new(server).unwrap();
    loop {
        let mut wire = Vec::new();
        while client.wants_write() {
            client.write_tls(&mut wire).unwrap();
        }
        let mut sent = &wire[..];
        let progress = !sent.is_empty();
        while !sent.is_empty() {
            server.read_tls(&mut sent).unwrap();
            server.process_new_packets()?;
        }
        let mut wire = Vec::new();
        while server.wants_write() {
            server.write_tls(&mut wire).unwrap();
        }
        let mut sent = &wire[..];
        let progress = progress || !sent.is_empty();
        while !sent.is_empty() {
            client.read_tls(&mut sent).unwrap();
            client.process_new_packets()?;
        }
        if !progress {
            assert!(!client.is_handshaking() && !server.is_handshaking(), "a handshake that stands still");
            return Ok((client, server));
        }
    }
}

#[test]
fn the_handshake_uses_tls_1_3_and_a_second_one_resumes() {
    let loaded = Folder::furnished().load(&text("", "")).unwrap();
    let (client, server) = client_and_server_configs(&loaded);
    let (first, _) = handshake(&loaded, Arc::clone(&client), Arc::clone(&server)).unwrap();
    assert_eq!(first.protocol_version(), Some(ProtocolVersion::TLSv1_3));
    assert_eq!(first.handshake_kind(), Some(HandshakeKind::Full));
    assert_eq!(first.alpn_protocol(), None);
    let (second, server_side) = handshake(&loaded, client, server).unwrap();
    assert_eq!(second.handshake_kind(), Some(HandshakeKind::Resumed));
    assert_eq!(server_side.handshake_kind(), Some(HandshakeKind::Resumed));
}

#[test]
fn the_key_exchange_is_post_quantum_and_older_peers_need_no_further_round_trip() {
    let folder = Folder::furnished();
    let loaded = folder.load(&text("", "")).unwrap();
    let older = Arc::new(CryptoProvider {
        kx_groups: vec![kx_group::X25519, kx_group::SECP256R1],
        ..(*bindproxy::tls::provider()).clone()
    });
    let roots = bindproxy::tls::certificates(&std::fs::read(folder.path().join("ca.crt")).unwrap()).unwrap();
    let older_client = ClientConfig::builder_with_provider(older.clone())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(bindproxy::tls::authorities(roots).unwrap())
        .with_no_client_auth();
    let fresh = || client_and_server_configs(&folder.load(&text("", "")).unwrap());
    for ((client, server), group) in [
        (fresh(), NamedGroup::X25519MLKEM768),
        ((Arc::new(older_client), fresh().1), NamedGroup::X25519),
        ((fresh().0, other_server(&folder, older, &rustls::version::TLS13)), NamedGroup::X25519),
    ] {
        let (client, _) = handshake(&loaded, client, server).unwrap();
        assert_eq!(client.negotiated_key_exchange_group().unwrap().name(), group);
        assert_eq!(client.handshake_kind(), Some(HandshakeKind::Full), "and not one with a HelloRetryRequest");
    }
}

fn only_tls_1_2(folder: &Folder) -> Arc<ServerConfig> {
    other_server(folder, bindproxy::tls::provider(), &rustls::version::TLS12)
}

fn other_server(
    folder: &Folder,
    provider: Arc<CryptoProvider>,
    version: &'static rustls::SupportedProtocolVersion,
) -> Arc<ServerConfig> {
    let pem = |name: &str| std::fs::read(folder.path().join(name)).unwrap();
    let server = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[version])
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(
            bindproxy::tls::certificates(&pem("server.crt")).unwrap(),
            bindproxy::tls::private_key(&pem("server.key")).unwrap(),
        )
        .unwrap();
    Arc::new(server)
}

#[test]
fn a_server_below_the_minimum_version_is_refused() {
    let folder = Folder::furnished();
    let loaded = folder.load(&text("", "")).unwrap();
    let (client, _) = handshake(&loaded, client_and_server_configs(&loaded).0, only_tls_1_2(&folder)).unwrap();
    assert_eq!(client.protocol_version(), Some(ProtocolVersion::TLSv1_2));
    let loaded = folder.load(&text("", ", minVersion: TLSv1.3")).unwrap();
    assert!(handshake(&loaded, client_and_server_configs(&loaded).0, only_tls_1_2(&folder)).is_err());
}

#[test]
fn a_certificate_of_another_ca_or_for_another_name_is_rejected() {
    let folder = Folder::furnished();
    let loaded = folder.load(&text("", ", serverName: other.example")).unwrap();
    let (client, server) = client_and_server_configs(&loaded);
    assert!(matches!(handshake(&loaded, client, server).unwrap_err(), rustls::Error::InvalidCertificate(_)));

    let foreign_folder = Folder::furnished().load(&text("", "")).unwrap();
    let loaded = folder.load(&text("", "")).unwrap();
    let refused =
        handshake(&loaded, client_and_server_configs(&loaded).0, client_and_server_configs(&foreign_folder).1)
            .unwrap_err();
    assert!(matches!(refused, rustls::Error::InvalidCertificate(_)), "{refused}");
}

#[test]
fn client_certificates_are_ignored_optional_or_required_as_configured() {
    let folder = Folder::furnished();
    let foreign_folder = Folder::furnished();
    let with = ", certificateFile: client.crt, keyFile: client.key";
    for (asked, without_passes) in [("None", true), ("Optional", true), ("Required", false)] {
        let ca = if asked == "None" { "" } else { ", clientCAFile: ca.crt" };
        let server = format!("{ca}, clientCertificate: {asked}");

        let loaded = folder.load(&text(&server, "")).unwrap();
        let (client, server_side) = client_and_server_configs(&loaded);
        assert_eq!(handshake(&loaded, client, server_side).is_ok(), without_passes, "{asked}, none shown");

        let loaded = folder.load(&text(&server, with)).unwrap();
        let (client, server_side) = client_and_server_configs(&loaded);
        let (_, connection) = handshake(&loaded, client, Arc::clone(&server_side)).unwrap();
        assert_eq!(connection.peer_certificates().is_some(), asked != "None", "{asked}, ours shown");

        // A certificate of a foreign CA, shown by a client that trusts ours.
        for name in ["client.crt", "client.key"] {
            let foreign = std::fs::read(foreign_folder.path().join(name)).unwrap();
            folder.write(&format!("foreign-{name}"), foreign);
        }
        let foreign = ", certificateFile: foreign-client.crt, keyFile: foreign-client.key";
        let loaded = folder.load(&text(&server, foreign)).unwrap();
        let (client, _) = client_and_server_configs(&loaded);
        assert_eq!(handshake(&loaded, client, server_side).is_ok(), asked == "None", "{asked}, a foreign one shown");
    }
}

#[test]
fn a_tls_session_ticket_from_before_a_reload_is_not_resumed() {
    let folder = Folder::furnished();
    let old = folder.load(&text("", "")).unwrap();
    let new = folder.load(&text("", "")).unwrap();
    let (client, server) = client_and_server_configs(&old);
    handshake(&old, Arc::clone(&client), server).unwrap();
    let (client, _) = handshake(&old, client, client_and_server_configs(&new).1).unwrap();
    assert_eq!(client.handshake_kind(), Some(HandshakeKind::Full));
}

#[test]
fn a_full_configuration_loads_all_keys_and_certificates() {
    let folder = Folder::furnished();
    let Loaded { config, material, hash: _, overrides: _, fingerprint: _, layers: _, warnings: _ } =
        folder.load(FULL).unwrap();
    assert!(material.server_tls.is_some());
    assert_eq!(material.upstream_tls.keys().collect::<Vec<_>>(), ["dc1", "dc3"]);
    assert_eq!(material.hash_key.unwrap().expose(), b"0123456789abcdef0123456789ABCDEF");
    assert_eq!(material.previous_hash_key.unwrap().expose()[..2], [7, 8]);
    assert!(material.admin_token.unwrap().matches(b"0123456789abcdef0123456789abcdef"));
    let roles: Vec<String> =
        material.certificates.iter().map(|CertificateExpiry { role, .. }| role.to_string()).collect();
    assert_eq!(
        roles,
        [
            "server",
            "client-ca",
            "upstream-ca/dc1",
            "upstream-client/dc1",
            "upstream-ca/dc3",
            "relay-ca/mail/mx2",
            "relay-client/mail/mx2",
            "cluster",
            "cluster-ca"
        ]
    );
    assert!(material.cluster.is_some());
    let names: Vec<String> = material
        .files
        .iter()
        .map(|file| file.strip_prefix(folder.path()).unwrap().to_str().unwrap().to_owned())
        .collect();
    assert_eq!(
        names,
        [
            "server.crt",
            "server.key",
            "ca.crt",
            "client.crt",
            "client.key",
            "hash.key",
            "previous.key",
            "admin.token",
            "directory.password",
            "member.crt",
            "member.key"
        ]
    );
    assert_eq!(config.listeners[3].socket.as_deref(), Some(folder.path().join("run/ldapi").as_path()));
    assert_eq!(config.upstreams[3].socket.as_deref(), Some(std::path::Path::new("/run/slapd/ldapi")));
}

#[test]
fn the_certificate_must_match_the_server_name_or_by_default_the_host() {
    let loaded = Folder::furnished().load(FULL).unwrap();
    let mut upstream = loaded.config.upstreams[0].clone();
    let name = |upstream: &Upstream| upstream.certificate_name().map(|name| name.to_str().into_owned());
    assert_eq!(name(&upstream), Ok("localhost".into()));
    upstream.tls.server_name = None;
    assert_eq!(name(&upstream), Ok("dc1.corp.example".into()));
    upstream.host = Some("dc1.corp.example.".into());
    assert_eq!(name(&upstream), Ok("dc1.corp.example".into()));
    upstream.host = Some("2001:db8::1".into());
    assert_eq!(name(&upstream), Ok("2001:db8::1".into()));
    upstream.host = None;
    assert_eq!(name(&upstream), Err(ServerNameError::NoName));
    upstream.host = Some("no name".into());
    assert_eq!(name(&upstream), Err(ServerNameError::Invalid("no name".into())));
}
