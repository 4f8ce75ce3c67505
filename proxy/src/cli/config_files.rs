//! The configuration files that the command line names, or those in the standard places.

use std::path::{Path, PathBuf};

use bindproxy_process::environment;
use clap::Args;

use super::ownership::{self, Distrust, is_same_file};
use crate::config::read::Contents;
use crate::config::read_bounded;

/// The configuration files of `run` and `check`.
#[derive(Clone, Debug, Args)]
pub struct ConfigFiles {
    /// Configuration file. Multiple files (--config A --config B, or A:B) are merged, and later files take precedence
    /// [default: /etc/bindproxy/bindproxy.yaml, ~/.config/bindproxy/bindproxy.yaml, and ./bindproxy.yaml, if present].
    #[arg(long, short, env = CONFIG_VARIABLE, value_name = "FILE")]
    config: Vec<PathBuf>,
}

const CONFIG_VARIABLE: &str = "BINDPROXY_CONFIG";

/// The last standard place, for the file of the working directory.
const LOCAL_FILE: &str = "bindproxy.yaml";
const TRUST_REMEDY: &str = "if you trust it, specify it with --config";

impl ConfigFiles {
    /// Returns the named files or, if there are none, those that exist in the standard places. If none exists, returns
    /// the one in the working directory, so that loading it explains what to write.
    pub fn paths(&self) -> Vec<PathBuf> {
        if !self.config.is_empty() {
            return named(&self.config);
        }
        or_local_file(in_standard_places())
    }

    /// Returns a warning if the file of the working directory is used without being named, and somebody else may have
    /// written it. It is used all the same, because the file in a container often has another owner.
    pub fn warning(&self) -> Option<String> {
        let distrust = self.config.is_empty().then(|| ownership::distrust_of(Path::new(LOCAL_FILE)))??;
        Some(format!("./{LOCAL_FILE} {distrust}, and is part of the configuration; {TRUST_REMEDY}"))
    }
}

/// The files that `run` would read, as a command that asks a running proxy finds them.
#[derive(Default)]
pub(super) struct Found {
    pub(super) files: Vec<Contents>,
    /// Set if the file of the working directory is left out.
    pub(super) distrust: Option<Distrust>,
}

impl Found {
    pub(super) fn read() -> Self {
        if let Some(value) = environment::value(CONFIG_VARIABLE) {
            return Self { files: named(&[value.into()]).into_iter().map(with_contents).collect(), distrust: None };
        }
        let mut found = Self::default();
        for file in in_standard_places() {
            let contents =
                if file == Path::new(LOCAL_FILE) { ownership::read_trusted(&file) } else { Ok(read_bounded(&file)) };
            match contents {
                Ok(contents) => found.files.push((file, contents)),
                // If the working directory is /etc/bindproxy, its configuration file is the system's own, which has
                // already been read.
                Err(_) if found.files.iter().any(|(earlier, _)| is_same_file(earlier, &file)) => {}
                Err(distrust) => found.distrust = Some(distrust),
            }
        }
        found
    }

    pub(super) fn warning(&self) -> Option<String> {
        self.distrust.map(|distrust| format!("./{LOCAL_FILE} {distrust}, so it is ignored; {TRUST_REMEDY}"))
    }

    /// Returns why nothing may be changed at a proxy: the file that is left out may name another one than the rest.
    pub(super) fn objection(&self, change: &str) -> Option<String> {
        let remedy = "specify the proxy with --admin, or its configuration with --config";
        self.distrust.map(|distrust| {
            format!(
                "./{LOCAL_FILE} {distrust}, so it is not clear which proxy is meant, and nothing is {change}ed; {remedy}"
            )
        })
    }
}

fn with_contents(file: PathBuf) -> Contents {
    let contents = read_bounded(&file);
    (file, contents)
}

/// Returns the files that the values of `--config` name.
pub(super) fn named(values: &[PathBuf]) -> Vec<PathBuf> {
    values.iter().flat_map(|value| files_in(value, Path::exists)).collect()
}

/// Returns the files that one value names. Colons separate files, unless a file with the whole name exists, such as
/// `dc1:636/good.yaml`.
fn files_in(value: &Path, exists: impl Fn(&Path) -> bool) -> Vec<PathBuf> {
    if exists(value) { vec![value.to_owned()] } else { std::env::split_paths(value).collect() }
}

fn in_standard_places() -> Vec<PathBuf> {
    let home = environment::value("HOME").map(PathBuf::from);
    // A file in a folder that this user may not enter counts as existing. If it were silently skipped, `check` would
    // approve a different configuration than the one that the proxy runs with.
    standard_places(home.as_deref(), |file| file.try_exists().unwrap_or(true))
}

fn standard_places(home: Option<&Path>, exists: impl Fn(&Path) -> bool) -> Vec<PathBuf> {
    let of_system = Some(system_file());
    let of_user = home.map(|home| home.join(".config/bindproxy/bindproxy.yaml"));
    [of_system, of_user, Some(LOCAL_FILE.into())].into_iter().flatten().filter(|file| exists(file)).collect()
}

/// The tests name another file, or they would ask and flush a proxy that is installed on their machine. A release build
/// ignores the variable.
fn system_file() -> PathBuf {
    match environment::value("BINDPROXY_TESTS_SYSTEM_FILE") {
        Some(file) if cfg!(debug_assertions) => file.into(),
        _ => "/etc/bindproxy/bindproxy.yaml".into(),
    }
}

fn or_local_file(found: Vec<PathBuf>) -> Vec<PathBuf> {
    if found.is_empty() { vec![LOCAL_FILE.into()] } else { found }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_colon_separates_files_unless_it_is_part_of_a_name() {
        let value = Path::new("dc1:636/good.yaml");
        assert_eq!(files_in(value, |file| file == value), [value]);
        assert_eq!(files_in(value, |_| false), ["dc1", "636/good.yaml"].map(PathBuf::from));
    }

    #[test]
    fn the_standard_locations_are_ordered_from_the_system_to_the_working_directory() {
        let [system, user] = ["/etc/bindproxy/bindproxy.yaml", "/home/a/.config/bindproxy/bindproxy.yaml"];
        for (present, expected) in [
            (vec![system, user, LOCAL_FILE], vec![system, user, LOCAL_FILE]),
            (vec![LOCAL_FILE, system], vec![system, LOCAL_FILE]),
            (vec![user], vec![user]),
            (vec![], vec![LOCAL_FILE]),
        ] {
            let found =
                standard_places(Some(Path::new("/home/a")), |file| present.iter().any(|it| file == Path::new(it)));
            assert_eq!(or_local_file(found), expected.into_iter().map(PathBuf::from).collect::<Vec<_>>());
        }
        assert_eq!(standard_places(None, |_| true), [system, LOCAL_FILE].map(PathBuf::from));
    }
}
