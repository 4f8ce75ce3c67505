//! The configuration files that the command line names, or those in the standard places.

use std::path::{Path, PathBuf};

use bindproxy_process::environment;
use clap::Args;

/// The configuration files of `run` and `check`.
#[derive(Clone, Debug, Args)]
pub struct ConfigFiles {
    /// Configuration file. Several, as in --config A --config B or A:B, are merged, and later ones win [default: those
    /// that exist of /etc/bindproxy/bindproxy.yaml, ~/.config/bindproxy/bindproxy.yaml and ./bindproxy.yaml].
    #[arg(long, short, env = VARIABLE, value_name = "FILE")]
    config: Vec<PathBuf>,
}

const VARIABLE: &str = "BINDPROXY_CONFIG";

/// The last standard place, for the file of the working directory.
const HERE: &str = "bindproxy.yaml";

impl ConfigFiles {
    /// Returns the named files or, if there are none, those that exist in the standard places.
    #[must_use]
    pub fn paths(&self) -> Vec<PathBuf> {
        if self.config.is_empty() { of_run() } else { named(&self.config) }
    }
}

/// Returns the files that `run` reads without `--config`.
pub(super) fn of_run() -> Vec<PathBuf> {
    if let Some(value) = environment::value(VARIABLE) {
        return named(&[value.into()]);
    }
    let home = environment::value("HOME").map(PathBuf::from);
    // A file that this user may not look for counts as existing: without it, the result would be another one.
    in_standard_places(home.as_deref(), |file| file.try_exists().unwrap_or(true))
}

/// Returns the files that the values of `--config` name.
pub(super) fn named(values: &[PathBuf]) -> Vec<PathBuf> {
    values.iter().flat_map(|value| files_in(value, Path::exists)).collect()
}

/// Returns the files that one value names. A colon separates files, unless the whole is the name of one.
fn files_in(value: &Path, exists: impl Fn(&Path) -> bool) -> Vec<PathBuf> {
    if exists(value) { vec![value.to_owned()] } else { std::env::split_paths(value).collect() }
}

/// If none exists, returns the one in the working directory, so that loading it explains what to write.
fn in_standard_places(home: Option<&Path>, exists: impl Fn(&Path) -> bool) -> Vec<PathBuf> {
    let of_system = Some(PathBuf::from("/etc/bindproxy/bindproxy.yaml"));
    let of_user = home.map(|home| home.join(".config/bindproxy/bindproxy.yaml"));
    let mut files: Vec<_> =
        [of_system, of_user, Some(HERE.into())].into_iter().flatten().filter(|file| exists(file)).collect();
    if files.is_empty() {
        files.push(HERE.into());
    }
    files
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
    fn the_standard_places_go_from_the_system_to_the_working_directory() {
        let [system, user] = ["/etc/bindproxy/bindproxy.yaml", "/home/a/.config/bindproxy/bindproxy.yaml"];
        for (present, expected) in [
            (vec![system, user, HERE], vec![system, user, HERE]),
            (vec![HERE, system], vec![system, HERE]),
            (vec![user], vec![user]),
            (vec![], vec![HERE]),
        ] {
            let found = in_standard_places(Some(Path::new("/home/a")), |file| {
                present.iter().any(|known| file == Path::new(known))
            });
            assert_eq!(found, expected.into_iter().map(PathBuf::from).collect::<Vec<_>>());
        }
        assert_eq!(in_standard_places(None, |_| true), [PathBuf::from(system), HERE.into()]);
    }
}
