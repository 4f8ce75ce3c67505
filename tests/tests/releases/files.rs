//! Reads files of this build, and writes those that a configuration names.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use bindproxy_tests::certificates::{self, Signer};
use bindproxy_tests::process;
use bindproxy_tests::releases::repository;
use serde_json::Value;

/// Returns the text of a file in the working tree.
pub(crate) fn current(path: &str) -> String {
    fs::read_to_string(repository().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// Parses YAML or JSON.
pub(crate) fn parsed(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|_| serde_saphyr::from_str(text).unwrap())
}

pub(crate) fn documents(text: &str) -> Vec<Value> {
    serde_saphyr::from_multiple(text).unwrap()
}

pub(crate) fn write(path: &Path, content: &str, mode: u32) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
}

/// Writes the keys, certificates and passwords that `configuration` names and that are missing.
pub(crate) fn furnish(configuration: &[PathBuf], cluster: &str) {
    static AUTHORITY: LazyLock<Signer> = LazyLock::new(|| Signer::new("authority"));
    let member = AUTHORITY.sign(&certificates::member(cluster));
    // Skip paths in `/etc`. The files that the proxy watches include the locations of other distributions' system trust
    // stores, which must not be created.
    let is_missing = |path: &&PathBuf| !path.exists() && !path.starts_with("/etc");
    for path in bindproxy::config::watched_files(configuration).iter().filter(is_missing) {
        let content = match path.file_name().unwrap().to_str().unwrap() {
            "username" => "cn=reader".to_owned(),
            name if name.ends_with("ca.crt") => AUTHORITY.pem(),
            name if name.ends_with(".crt") => member.certificate.clone(),
            name if name.ends_with(".key") && !name.ends_with("hash.key") => member.key.clone(),
            _ => "0123456789abcdef0123456789ABCDEF".to_owned(),
        };
        write(path, &content, 0o600);
    }
}

/// Runs `check` of a proxy, and returns its output or its complaints.
pub(crate) fn check(program: &Path, configuration: &[PathBuf]) -> Result<String, String> {
    let mut command = Command::new(program);
    command.arg("check");
    for file in configuration {
        command.arg("--config").arg(file);
    }
    let (status, output) = process::outcome(&mut command);
    if status.success() { Ok(output) } else { Err(output) }
}
