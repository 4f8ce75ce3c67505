//! Configurations of several files.

use std::path::{Path, PathBuf};

use bindproxy::config::{self, Loaded, Overrides, Problems};

use super::folder::{FULL, Folder};

const BASE: &str =
    "upstreams: [{name: dc1, host: localhost}]\ncache: {ttlSeconds: 60, firstTTLSeconds: 5, keyFile: hash.key}\n";
const NODE: &str = "listeners: [{name: ldap, address: '127.0.0.1:3389'}]\ncache: {ttlSeconds: 90}\n";

fn load(folder: &Folder, names: &[&str]) -> Result<Loaded, Problems> {
    let files: Vec<PathBuf> = names.iter().map(|name| folder.path().join(name)).collect();
    config::load_with(&files, &Overrides::default())
}

/// Every problem of `base.yaml` and `node.yaml` with these contents.
fn problems(base: &str, node: &str) -> Vec<String> {
    let folder = Folder::furnished();
    folder.write("base.yaml", base);
    folder.write("node.yaml", node);
    let Problems(problems) = load(&folder, &["base.yaml", "node.yaml"]).unwrap_err();
    problems.iter().map(|problem| folder.line(problem).replace("DIR/", "")).collect()
}

#[test]
fn two_files_are_equivalent_to_one_file_with_their_combined_contents() {
    let folder = Folder::furnished();
    folder.write("base.yaml", BASE);
    folder.write("node.yaml", NODE);
    folder.write(
        "one.yaml",
        "listeners: [{name: ldap, address: '127.0.0.1:3389'}]\nupstreams: [{name: dc1, host: localhost}]\n\
         cache: {firstTTLSeconds: 5, keyFile: hash.key, ttlSeconds: 90}\n",
    );
    let (merged, one) = (load(&folder, &["base.yaml", "node.yaml"]).unwrap(), load(&folder, &["one.yaml"]).unwrap());
    assert_eq!(merged.hash, one.hash);
    assert_eq!(merged.config, one.config);
    let other_order = load(&folder, &["node.yaml", "base.yaml"]).unwrap();
    assert_eq!(other_order.config.cache.ttl_seconds.0, 60, "the last file wins");
}

#[test]
fn a_relative_path_is_resolved_against_the_folder_of_its_file() {
    let folder = Folder::furnished();
    let site = folder.path().join("site");
    std::fs::create_dir(&site).unwrap();
    std::fs::rename(folder.path().join("server.crt"), site.join("own.crt")).unwrap();
    folder.write("base.yaml", format!("{BASE}serverTLS: {{certificateFile: server.crt, keyFile: server.key}}\n"));
    folder.write("site/node.yaml", format!("{NODE}serverTLS: {{certificateFile: own.crt}}\n"));
    let loaded = load(&folder, &["base.yaml", "site/node.yaml"]).unwrap();
    let tls = loaded.config.server_tls.unwrap();
    assert_eq!((tls.certificate_file, tls.key_file), (site.join("own.crt"), folder.path().join("server.key")));
    let watched = ["base.yaml", "site/node.yaml", "site/own.crt", "server.key", "hash.key"];
    assert_eq!(loaded.material.files, watched.map(|name| folder.path().join(name)));
}

#[test]
fn a_problem_names_the_file_that_has_it() {
    assert_eq!(
        problems(
            "upstreams: [{name: dc1}]\ncache: {ttlSeconds: 60, ttl: 5}\ncluster: {name: a}\ndrain: {timeoutSeconds: x}\n",
            "listeners: [{name: ldap, address: here}]\ncache: {firstTTLSeconds: 70}\ncluster: {address: '127.0.0.1:1'}\n\
             drain: {timeoutSeconds: 5}\nadmin: {}\nadmin: {}\n"
        )
        .iter()
        .map(|problem| problem.split(';').next().unwrap())
        .collect::<Vec<_>>(),
        [
            "base.yaml: upstreams[0]: neither host nor socket is given",
            "base.yaml: cache.ttl: no such field",
            "node.yaml: cache.firstTTLSeconds: 70 is above ttlSeconds, which is 60",
            "base.yaml, node.yaml: cluster.discovery: the field is missing",
            "base.yaml, node.yaml: cluster.certificateFile: the field is missing",
            "base.yaml, node.yaml: cluster.keyFile: the field is missing",
            "base.yaml, node.yaml: cluster.caFile: the field is missing",
            "node.yaml: listeners[0].address: \"here\" is not an IP address with a port",
            "node.yaml: admin: the field is given more than once",
        ]
    );
    assert_eq!(problems("a: [", "- b\n").len(), 2, "each file that cannot be parsed has its own problem");
    assert!(problems("a: [", NODE)[0].starts_with("base.yaml: this is not YAML"));
    let told = problems(BASE, "drain: {}\n");
    assert!(told[0].starts_with("base.yaml, node.yaml: listeners: the field is missing; "), "{told:?}");
}

#[test]
fn an_explicitly_given_configuration_file_must_exist_but_may_be_empty() {
    let folder = Folder::furnished();
    folder.write("base.yaml", format!("{BASE}{}", NODE.lines().next().unwrap()));
    folder.write("empty.yaml", "# nothing yet\n");
    assert!(load(&folder, &["base.yaml", "empty.yaml"]).is_ok());
    let told = folder.line(&load(&folder, &["base.yaml", "missing.yaml"]).unwrap_err());
    assert!(told.starts_with("DIR/missing.yaml cannot be read: No such file"), "{told}");
    assert!(
        load(&folder, &["empty.yaml"]).unwrap_err().to_string().starts_with("the file is empty; configure at least")
    );
}

fn shown(loaded: &Loaded) -> String {
    let mut text = Vec::new();
    config::show(&loaded.config, &loaded.layers, &loaded.overrides, &mut text).unwrap();
    String::from_utf8(text).unwrap()
}

#[test]
fn the_origin_of_every_value_is_shown() {
    let folder = Folder::furnished();
    folder.write("base.yaml", format!("{BASE}drain: {{timeoutSeconds: 9}}\n"));
    folder.write("node.yaml", format!("{NODE}drain: {{timeoutSeconds: null}}\n"));
    let text = folder.line(&shown(&load(&folder, &["base.yaml", "node.yaml"]).unwrap()));
    for line in [
        "- name: ldap # DIR/node.yaml",
        "  tls: Disabled # default",
        "  ttlSeconds: 90 # DIR/node.yaml",
        "  firstTTLSeconds: 5 # DIR/base.yaml",
        "  keyFile: DIR/hash.key # DIR/base.yaml",
        "  maxTTLSeconds: 86400 # default",
        "  timeoutSeconds: 25 # default",
    ] {
        assert!(text.lines().any(|shown| shown == line), "{line}:\n{text}");
    }
}

#[test]
fn the_shown_configuration_can_be_loaded_and_contains_no_secret() {
    let folder = Folder::furnished();
    let loaded = folder.load(FULL).unwrap();
    let text = shown(&loaded);
    assert_eq!(config::load_text(&text, Path::new("/")).unwrap().config, loaded.config);
    for name in ["hash.key", "directory.password", "admin.token", "server.key"] {
        let secret = std::fs::read_to_string(folder.path().join(name)).unwrap();
        assert!(secret.lines().all(|line| !text.contains(line)), "{name}");
    }
}
