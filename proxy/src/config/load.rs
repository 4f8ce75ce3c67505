//! Loads the files of a configuration, or reports everything that is wrong with them.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use super::layers::Layers;
use super::material::{self, Material, Surroundings};
use super::number::WrongNumber;
use super::overrides::{self, Overrides};
use super::problem::{Problem, Problems, Report, below};
use super::tree::Node;
use super::watch::Fingerprint;
use super::{Admin, Config, ConfigHash, named_files, read, rules, shape};

/// A valid configuration, with the contents of all files that it names.
#[derive(Clone)]
pub struct Loaded {
    /// The paths are absolute.
    pub config: Config,
    pub material: Material,
    /// The hash covers the merged fields, with paths as written in the files.
    pub hash: ConfigHash,
    /// The configuration files, the first of which the others override.
    pub layers: Layers,
    /// The values from the command line; `config` contains them already.
    pub overrides: Overrides,
    /// The state of the files before any was read. `None` for a text that is not in a file.
    pub fingerprint: Option<Fingerprint>,
    /// Settings that work but are probably not intended.
    pub warnings: Vec<Problem>,
}

impl Loaded {
    /// Returns the files whose contents are in `material`.
    #[must_use]
    pub fn named_files(&self) -> Vec<PathBuf> {
        named_files::contents(&self.config)
    }

    /// Returns the same configuration with the present contents of the files that it names. If some cannot be used, only
    /// the certificates that can are taken.
    #[must_use]
    pub fn renewed(&self) -> Self {
        let mut report = Report::default();
        let fresh = material::load(&self.config, &Surroundings::present(), &mut report);
        let (problems, warnings) = report.finish();
        let mut renewed = Self { warnings, ..self.clone() };
        if problems.is_empty() {
            renewed.material = fresh;
        } else {
            renewed.material.renew_tls(fresh);
        }
        renewed
    }
}

impl fmt::Debug for Loaded {
    /// Shows only the hash, because `material` holds keys.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Loaded").field("hash", &self.hash).finish_non_exhaustive()
    }
}

/// Reads and checks the file at `path` and every file that it names. Relative paths start at its folder.
///
/// # Errors
/// All problems, in the order of the file.
pub fn load(path: &Path) -> Result<Loaded, Problems> {
    load_with(&[path.to_owned()], &Overrides::default())
}

/// Does the same as [`load`] for several files, of which later ones win, and with values from the command line.
///
/// # Errors
/// All problems, in the order of the merged fields, then those of `overrides`.
pub fn load_with(files: &[PathBuf], overrides: &Overrides) -> Result<Loaded, Problems> {
    let watched = watched_files(files);
    let fingerprint = Fingerprint::of(&watched);
    let mut loaded = load_in(read::files(files)?, overrides, &Surroundings::present())?;
    loaded.fingerprint = Some(fingerprint);
    loaded.material.files = watched;
    Ok(loaded)
}

/// Does the same as [`load`], for a text whose relative paths start at `base`.
pub fn load_text(text: &str, base: &Path) -> Result<Loaded, Problems> {
    load_in(read::text(text, base)?, &Overrides::default(), &Surroundings::present())
}

/// A configuration whose fields were checked, but not the files that it names.
#[derive(Clone, Debug)]
pub struct Reviewed {
    /// The paths are as written.
    pub config: Config,
    /// Equal to the hash of a process that runs with this configuration.
    pub hash: ConfigHash,
    /// Settings that work but are probably not intended.
    pub warnings: Vec<Problem>,
}

/// Checks a text like [`load_text`], but opens no file: the operator writes configurations that run on other machines.
pub fn review(text: &str) -> Result<Reviewed, Problems> {
    let layers = read::text(text, Path::new("/"))?;
    let read = Read::of(&layers)?;
    let config = named_files::resolved(&read.written, |field| layers.folder_of(field));
    let ((), hash, written, warnings) = read.judge(|report| rules::check(&config, report))?;
    Ok(Reviewed { config: written, hash, warnings })
}

/// Returns `admin` of a configuration, for the commands that ask its proxy. It opens no other file and ignores mistakes
/// elsewhere, because the proxy goes on with its last good configuration.
pub fn admin_of(files: &[PathBuf]) -> Result<Admin, Problems> {
    let layers = read::files(files)?;
    let Read { written, mut problems, .. } = Read::of(&layers)?;
    problems.retain(|problem| below(&problem.path, "admin").is_some());
    if !problems.is_empty() {
        return Err(Problems(problems));
    }
    Ok(named_files::resolved(&written, |field| layers.folder_of(field)).admin)
}

impl Surroundings {
    fn present() -> Self {
        Self { now_unix: now_unix(), system_roots: LazyCell::new(crate::tls::system_roots) }
    }
}

fn load_in(layers: Layers, overrides: &Overrides, surroundings: &Surroundings) -> Result<Loaded, Problems> {
    let read = Read::of(&layers)?;
    let mut config = named_files::resolved(&read.written, |field| layers.folder_of(field));
    let (material, hash, _, warnings) = read.judge(|report| {
        overrides.apply(&mut config, report);
        rules::check(&config, report);
        material::load(&config, surroundings, report)
    })?;
    Ok(Loaded { hash, layers, config, material, overrides: overrides.clone(), fingerprint: None, warnings })
}

/// The merged fields with the problems found so far.
struct Read<'a> {
    layers: &'a Layers,
    written: Config,
    problems: Vec<Problem>,
    numbers: Vec<WrongNumber>,
    unreadable: Vec<String>,
    order: BTreeMap<String, usize>,
}

impl<'a> Read<'a> {
    fn of(layers: &'a Layers) -> Result<Self, Problems> {
        let root = layers.merged();
        if root == Node::Map(Vec::new()) {
            let remedy = "write at least `listeners` and `upstreams`";
            return Err(Problems(vec![Problem::new("", "the file is empty", remedy)]));
        }
        let shape::Shaped { value, problems: mut misshapen, numbers, unreadable } = shape::fit(&root);
        layers.locate(&mut misshapen);
        let mut problems = layers.repetitions();
        problems.extend(misshapen);
        let written = serde_json::from_value(value).map_err(|error| {
            // The shape check knows every rule of the types. If it misses one, the message of serde is shown.
            problems.push(Problem::new("", error.to_string(), "correct that field"));
            Problems(std::mem::take(&mut problems))
        })?;
        Ok(Self { layers, written, problems, numbers, unreadable, order: root.order() })
    }

    /// Returns the result of `check`, unless `check` or the shape check found a problem.
    fn judge<T>(
        mut self,
        check: impl FnOnce(&mut Report) -> T,
    ) -> Result<(T, ConfigHash, Config, Vec<Problem>), Problems> {
        let mut report = Report::new(self.unreadable);
        let made = check(&mut report);
        let mut found: Vec<_> = self.numbers.iter().map(|wrong| wrong.problem(report.allowed(&wrong.path))).collect();
        let (of_rules, mut warnings) = report.finish();
        found.extend(of_rules);
        let in_files = |problem: &&mut Problem| !overrides::VARIABLES.contains(&problem.path.as_str());
        self.layers.locate(found.iter_mut().chain(&mut warnings).filter(in_files));
        self.problems.extend(found);
        in_order(&mut self.problems, &self.order);
        // A field that is given twice can cause the same problem twice.
        self.problems.dedup();
        in_order(&mut warnings, &self.order);
        if self.problems.is_empty() {
            Ok((made, ConfigHash::of(&self.written), self.written, warnings))
        } else {
            Err(Problems(self.problems))
        }
    }
}

/// Returns the files to watch while `files` are the configuration: they themselves and, as far as they can be parsed,
/// the files that they name. If a reload failed because a file was missing, it is tried again when the file appears.
#[must_use]
pub fn watched_files(files: &[PathBuf]) -> Vec<PathBuf> {
    let mut watched: Vec<_> = files.iter().map(|file| read::absolute(file)).collect();
    let (layers, _) = read::readable(files);
    if let Ok(written) = serde_json::from_value(shape::fit(&layers.merged()).value) {
        watched.extend(named_files::contents(&named_files::resolved(&written, |field| layers.folder_of(field))));
    }
    watched
}

/// Returns the JSON schema of the file, for editors.
#[must_use]
pub fn schema_text() -> String {
    // Printing a value that is already JSON cannot fail.
    let mut text = serde_json::to_string_pretty(shape::schema()).unwrap_or_default();
    text.push('\n');
    text
}

/// Sorts problems by the position of their field in the file. A missing field counts as its nearest existing parent.
fn in_order(problems: &mut [Problem], order: &BTreeMap<String, usize>) {
    problems.sort_by_key(|problem| {
        let mut path = problem.path.as_str();
        loop {
            if let Some(position) = order.get(path) {
                return *position;
            }
            match path.rfind(['.', '[']) {
                Some(end) => path = path.get(..end).unwrap_or_default(),
                None => return usize::MAX,
            }
        }
    });
}

/// The validity of certificates depends on the wall clock.
#[expect(clippy::disallowed_methods, reason = "expiry only warns; no decision of the proxy depends on it")]
fn now_unix() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).ok().and_then(|age| i64::try_from(age.as_secs()).ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair};

    use super::*;

    /// 2030-01-01T00:00:00Z, when the certificate of these tests ends.
    const END: i64 = 1_893_456_000;
    const DAY: i64 = 86_400;

    const TEXT: &str = "listeners: [{name: a, address: \"127.0.0.1:3636\", tls: LDAPS}]\n\
                        upstreams: [{name: b, host: localhost}]\n\
                        serverTLS: {certificateFile: server.crt, keyFile: server.key}\n";

    fn warnings_at(now_unix: i64) -> Vec<String> {
        let folder = tempfile::tempdir().unwrap();
        let mut params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
        params.not_before = rcgen::date_time_ymd(2025, 1, 1);
        params.not_after = rcgen::date_time_ymd(2030, 1, 1);
        let key = KeyPair::generate().unwrap();
        std::fs::write(folder.path().join("server.crt"), params.self_signed(&key).unwrap().pem()).unwrap();
        std::fs::write(folder.path().join("server.key"), key.serialize_pem()).unwrap();
        let surroundings = Surroundings { now_unix, system_roots: LazyCell::new(crate::tls::system_roots) };
        let loaded = load_in(read::text(TEXT, folder.path()).unwrap(), &Overrides::default(), &surroundings).unwrap();
        assert_eq!(
            loaded.material.certificates,
            [super::super::CertificateExpiry { role: "server".into(), not_after_unix: END }]
        );
        loaded.warnings.iter().map(Problem::to_string).collect()
    }

    #[test]
    fn the_end_of_a_certificate_is_announced_two_weeks_ahead() {
        let renew = "; renew it; the file is read again when it changes";
        let expected = |what: &str| {
            vec![format!("serverTLS.certificateFile: the certificate of CN=rcgen self signed cert {what}")]
        };
        assert_eq!(warnings_at(END - 15 * DAY), Vec::<String>::new());
        assert_eq!(warnings_at(END - 13 * DAY), expected(&format!("expires at Jan  1 00:00:00 2030 +00:00{renew}")));
        assert_eq!(warnings_at(END + 1), expected(&format!("expired at Jan  1 00:00:00 2030 +00:00{renew}")));
        assert_eq!(
            warnings_at(END - 5 * 366 * DAY),
            expected(
                "is valid only from Jan  1 00:00:00 2025 +00:00 on; check this host's clock, or renew the certificate"
            )
        );
    }
}
