//! A listener accepts cleartext passwords from other hosts only if the file says so.

use super::folder::Folder;

fn problems(listener: &str, upstream: &str) -> Vec<String> {
    let text = format!(
        "listeners: [{{name: a, {listener}}}]\nupstreams: [{{name: b, {upstream}}}]\n\
         serverTLS: {{certificateFile: server.crt, keyFile: server.key}}\n"
    );
    Folder::furnished().load(&text).err().into_iter().flat_map(|found| found.0).map(|problem| problem.path).collect()
}

const ENCRYPTED: &str = "host: dc1, tls: {mode: LDAPS, caFile: ca.crt}";

#[test]
fn a_listener_reachable_from_other_hosts_must_allow_cleartext_explicitly() {
    for upstream in [ENCRYPTED, "socket: /run/slapd/ldapi, insecureAllowAnonymous: true"] {
        assert_eq!(problems("address: '[::]:389'", upstream), ["listeners[0].tls"]);
        assert_eq!(problems("address: '[::]:389', tls: StartTLS", upstream), ["listeners[0].requireTLS"]);
    }
    for stated in ["tls: Disabled", "tls: StartTLS, requireTLS: false", "tls: StartTLS, requireTLS: true", "tls: LDAPS"]
    {
        assert_eq!(problems(&format!("address: '[::]:389', {stated}"), ENCRYPTED), [""; 0], "{stated}");
    }
}

#[test]
fn a_local_listener_or_a_cleartext_upstream_needs_no_explicit_cleartext_option() {
    assert_eq!(problems("address: '127.0.0.1:389'", ENCRYPTED), [""; 0]);
    assert_eq!(problems("address: '[::]:389'", "host: dc1, insecureAllowCleartext: true"), [""; 0]);
}

#[test]
fn a_generated_configuration_states_explicitly_that_a_listener_allows_cleartext() {
    for (omitting, option) in [("", "tls"), (", tls: StartTLS", "requireTLS")] {
        let text = format!(
            "listeners: [{{name: a, address: '[::]:389'{omitting}}}]\nupstreams: [{{name: b, {ENCRYPTED}}}]\n\
             serverTLS: {{certificateFile: server.crt, keyFile: server.key}}\n"
        );
        let reviewed = bindproxy::config::review(&text).unwrap();
        let written = bindproxy::config::brief(&reviewed.config).unwrap();
        assert!(!written["listeners"][0][option].is_null(), "{written}");
        assert_eq!(Folder::furnished().load(&written.to_string()).unwrap().hash, reviewed.hash);
    }
}
