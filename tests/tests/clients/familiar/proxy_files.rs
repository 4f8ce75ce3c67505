//! Tests the proxy's configuration files in the example for familiar addresses.

use std::os::unix::fs::PermissionsExt;

use bindproxy_tests::certificates::Authority;
use bindproxy_tests::scratch::Scratch;
use serde_json::Value;

use super::site::example;

#[test]
fn the_example_config_for_hosts_loads_and_names_the_same_applications_as_the_kubernetes_example() {
    let files = Scratch::new("example");
    let authority = Authority::new(files.path());
    authority.server("server", &[]);
    std::fs::copy(&authority.ca_file, files.join("ldap-ca.crt")).unwrap();
    for secret in ["directory.password", "hash.key", "admin.token"] {
        let file = files.write(secret, "0123456789abcdef0123456789ABCDEF");
        std::fs::set_permissions(file, PermissionsExt::from_mode(0o600)).unwrap();
    }
    let file = files.write("bindproxy.yaml", example("bindproxy.yaml"));
    let loaded = bindproxy::config::load(&file).unwrap_or_else(|problems| panic!("{problems}"));
    assert_eq!(loaded.warnings, []);

    let hosts: Value = serde_saphyr::from_str(&example("bindproxy.yaml")).unwrap();
    let manifest: Value = serde_saphyr::from_str(&example("../kubernetes/familiar-addresses.yaml")).unwrap();
    let mut applications = hosts["applications"].clone();
    for application in applications.as_array_mut().unwrap() {
        application.as_object_mut().unwrap().remove("hint");
    }
    assert_eq!(manifest["spec"]["applications"], applications);
    for (number, shipped) in hosts["listeners"].as_array().unwrap().iter().enumerate() {
        let in_manifest = &manifest["spec"]["listeners"][number];
        assert_eq!(in_manifest["name"], shipped["name"]);
        assert_eq!(shipped["address"], format!("[::]:{}", in_manifest["port"]));
    }
}
