//! Loads the files of a configuration, or reports everything that is wrong with them.

use std::cell::LazyCell;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use bindproxy_config::{
    Checked, Config, ConfigHash, Fingerprint, Layers, Overrides, Problem, Problems, Report, as_written, check, read,
};

use super::material::{self, Material, Surroundings};

/// A valid configuration, with the contents of all files that it names.
#[derive(Clone)]
pub struct Loaded {
    /// The configuration, with all file paths made absolute.
    pub config: Config,
    pub material: Material,
    /// The hash of the configuration. It covers the merged fields of all files, with paths as they are written there.
    pub hash: ConfigHash,
    /// The configuration files. Later files override the first one.
    pub layers: Layers,
    /// The values from the command line; `config` contains them already.
    pub overrides: Overrides,
    /// A fingerprint of the files, taken before any was read, to detect later changes. `None` for a configuration that
    /// is not in a file.
    pub fingerprint: Option<Fingerprint>,
    /// Settings that work but are probably not intended.
    pub warnings: Vec<Problem>,
}

impl Loaded {
    /// Returns the files whose contents are in `material`.
    pub fn named_files(&self) -> Vec<PathBuf> {
        material::watched(&self.config)
    }

    /// Returns the same configuration with the key and certificate files that it names read again. If any file has a
    /// problem, only the usable TLS settings are updated.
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
/// The error lists all problems, in the order of the file.
pub fn load(path: &Path) -> Result<Loaded, Problems> {
    load_with(&[path.to_owned()], &Overrides::default())
}

/// Does the same as [`load`] for several files, of which later ones win, and with values from the command line.
///
/// # Errors
/// The error lists all problems: first those of the merged fields, in their order, then those of `overrides`.
pub fn load_with(files: &[PathBuf], overrides: &Overrides) -> Result<Loaded, Problems> {
    let watched = watched_files(files);
    let fingerprint = Fingerprint::of(&watched);
    let mut loaded = load_in(read::files(files)?, overrides, &Surroundings::present())?;
    loaded.fingerprint = Some(fingerprint);
    loaded.material.files = watched;
    Ok(loaded)
}

/// Returns the configuration files, the files that they name, and the system's trust store if it is used.
pub fn watched_files(files: &[PathBuf]) -> Vec<PathBuf> {
    let mut watched = bindproxy_config::watched_files(files);
    watched.extend(as_written(files).iter().flat_map(material::system_store));
    watched
}

/// Does the same as [`load`], for a text whose relative paths start at `base`.
pub fn load_text(text: &str, base: &Path) -> Result<Loaded, Problems> {
    load_in(read::text(text, base)?, &Overrides::default(), &Surroundings::present())
}

/// Does the same as [`load_with`], with what the caller has read from each file or intends to write to it.
pub fn load_contents(files: Vec<read::Contents>) -> Result<Loaded, Problems> {
    load_in(read::contents(files)?, &Overrides::default(), &Surroundings::present())
}

impl Surroundings {
    fn present() -> Self {
        Self { now_unix: now_unix(), system_roots: LazyCell::new(crate::tls::system_roots) }
    }
}

fn load_in(layers: Layers, overrides: &Overrides, surroundings: &Surroundings) -> Result<Loaded, Problems> {
    let Checked { config, material, hash, warnings } =
        check(&layers, overrides, |config, report| material::load(config, surroundings, report))?;
    Ok(Loaded { hash, layers, config, material, overrides: overrides.clone(), fingerprint: None, warnings })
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
            [super::super::CertificateExpiry { role: super::super::CertificateRole::Server, not_after_unix: END }]
        );
        loaded.warnings.iter().map(Problem::to_string).collect()
    }

    #[test]
    fn a_warning_begins_two_weeks_before_a_certificate_expires() {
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
                "is not valid until Jan  1 00:00:00 2025 +00:00; check this host's clock, or renew the certificate"
            )
        );
    }
}
