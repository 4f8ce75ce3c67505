//! The images and the chart of an earlier release. The images need a cluster that was started here.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use bindproxy::config::CONFIG_SCHEMA;

use crate::process;
use crate::releases::Release;
use crate::scratch::Scratch;

use super::Pod;
use super::cluster::{cluster, repository};

/// Loads `localhost/bindproxy:RELEASE` into the nodes.
pub fn load_proxy(release: Release) {
    load(release, "bindproxy", &release.binary());
}

/// Loads `localhost/bindproxy-operator:RELEASE` into the nodes.
pub fn load_operator(release: Release) {
    load(release, "bindproxy-operator", &release.operator());
}

/// Writes the operator's chart into `scratch`, and returns its folder.
pub fn chart(release: Release, scratch: &Scratch) -> PathBuf {
    const CHART: &str = "charts/bindproxy-operator";
    for file in release.files_in(CHART) {
        let path = scratch.join(&file);
        fs::create_dir_all(path.parent().expect("a folder")).expect("make a folder of the chart");
        fs::write(path, release.bytes(&file)).expect("write a file of the chart");
    }
    scratch.join(CHART)
}

/// Returns whether a pod runs an earlier release instead of the current build. The version number cannot distinguish
/// them, because both may have the same one.
pub fn runs_earlier_release(pod: &Pod) -> bool {
    let schema = pod.statusz()["configSchema"].as_u64().expect("the schema of the pod's configuration");
    schema < u64::from(CONFIG_SCHEMA)
}

fn load(release: Release, name: &str, program: &Path) {
    let scratch = Scratch::new("image");
    let archive = scratch.join("image.tar");
    pack(release, name, program, &archive);
    cluster().images(&["import", archive.to_str().expect("UTF-8")]);
}

/// Writes the image `localhost/NAME:RELEASE`, which runs `program`, to `archive`.
pub fn pack(release: Release, name: &str, program: &Path, archive: &Path) {
    let scratch = Scratch::new("image");
    let root = scratch.join("root");
    fs::create_dir(&root).expect("make the image's folder");
    fs::copy(program, root.join(name)).expect("copy the program");
    for path in [root.join(name), root.clone()] {
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).expect("open it to the pod's user");
    }
    let mut pack = Command::new(repository().join("deploy/image.sh"));
    pack.env("COMPRESSION", "1").arg(format!("localhost/{name}:{release}"));
    process::run(pack.arg(&root).arg(archive).arg(format!("/{name}")));
}
