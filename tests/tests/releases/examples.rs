//! This build accepts the examples of each release.

use std::path::Path;
use std::process::Command;

use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::{process, proxy, releases};

use crate::bind_proxies::{self, Admission, current_crd, released_crd, validated};
use crate::files::{check, documents, furnish, write};
use crate::schema::entries;

const EXAMPLES: &str = "deploy/examples";
/// Example files that are not complete configurations: a fragment of one, and files for other programs.
const NO_CONFIGURATIONS: [&str; 4] = ["/cluster/base.yaml", "/compose.yaml", "/argocd/", "/prometheus/"];

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_example_configurations_of_each_release_pass_the_check_command() {
    for release in releases::all() {
        let scratch = Scratch::new("examples");
        let mut configurations = Vec::new();
        for name in release.files_in(EXAMPLES) {
            let (path, text) = (scratch.join(&name), release.file(&name));
            write(&path, &text, 0o700);
            if name.contains("/kubernetes/") || name.contains("/sidecars/") {
                for map in documents(&text).iter().filter(|object| object["kind"] == "ConfigMap") {
                    for (key, text) in entries(&map["data"]).filter(|(key, _)| key.ends_with(".yaml")) {
                        let path = path.with_extension("").join(key);
                        write(&path, &text.as_str().unwrap().replace("/etc/bindproxy/", ""), 0o600);
                        configurations.push(vec![path]);
                    }
                }
            } else if name.ends_with(".yaml") && !NO_CONFIGURATIONS.iter().any(|part| name.contains(part)) {
                configurations.push(vec![path]);
            }
        }
        let cluster = scratch.join(EXAMPLES).join("cluster");
        if cluster.join("base.yaml").exists() {
            write_members(&cluster);
            configurations.push(vec![cluster.join("base.yaml"), cluster.join("node-0.yaml")]);
            configurations.push(vec![cluster.join("balancer.yaml")]);
        }
        assert!(configurations.len() >= 8, "{release}: {configurations:?}");
        for files in configurations {
            let is_of_wiki = files.iter().any(|file| file.starts_with(scratch.join(EXAMPLES).join("sidecars")));
            furnish(&files, if is_of_wiki { "wiki" } else { "mail/corp" });
            check(&proxy::binary(), &files).unwrap_or_else(|problems| panic!("{files:?} of {release}:\n{problems}"));
        }
    }
}

/// Runs the example's script with a program that does nothing in place of the proxy.
fn write_members(cluster: &Path) {
    process::run(Command::new("bash").arg(cluster.join("start.sh")).env("BINDPROXY_BIN", "true"));
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_current_crd_accepts_the_example_resources_of_each_release() {
    let admission = Admission::of(&current_crd());
    for release in releases::all() {
        let released = Admission::of(&released_crd(release));
        for (path, mut object) in bind_proxies::of_release(release) {
            let name = format!("{path} of {release}");
            let accepted = |object| admission.store(object).unwrap_or_else(|why| panic!("{name}: {why}"));
            let stored = released.store(&object).unwrap();
            assert_eq!(accepted(&stored)["spec"]["listeners"], stored["spec"]["listeners"], "{name}");
            // The changelog has one upgrade step: state explicitly that a listener accepts cleartext. The rejection
            // message must name that step.
            if admission.store(&object).is_err_and(|why| why.contains("passwords in cleartext")) {
                object["spec"]["listeners"] = stored["spec"]["listeners"].clone();
            }
            validated(&name, &accepted(&object));
        }
    }
}
