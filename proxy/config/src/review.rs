//! Checks the fields of a configuration, and reports everything that is wrong with them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::layers::Layers;
use super::number::WrongNumber;
use super::overrides::{self, Overrides};
use super::problem::{Problem, Problems, Report, below};
use super::{Admin, Config, ConfigHash, named_files, read, rules, shape};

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

/// Checks a text like [`check`], but opens no file: the operator writes configurations that run on other machines.
/// It also accepts a listener that omits its TLS options, as the ConfigMaps that 0.9.0 has stored do.
pub fn review(text: &str) -> Result<Reviewed, Problems> {
    let layers = read::text(text, Path::new("/"))?;
    let read = Read::of(&layers)?;
    let config = named_files::resolved(&read.written, |field| layers.folder_of(field));
    let ((), hash, written, warnings) = read.run_checks(|report| rules::check(&config, report))?;
    Ok(Reviewed { config: written, hash, warnings })
}

/// Returns the `admin` section of a configuration, for the commands that query its proxy. It opens no other file and
/// ignores errors elsewhere, because the proxy keeps running with its last valid configuration.
pub fn admin_of(layers: &Layers) -> Result<Admin, Problems> {
    let Read { written, mut problems, unreadable, .. } = Read::of(layers)?;
    // Problems outside `admin` are ignored, unless they suggest that the address was meant to be set. After the typo
    // `admn:`, or an `address` without its indentation, we would fall back to the default address, and a flush could go
    // to another proxy on this host.
    if !unreadable.iter().any(|path| ["", "admin", "address"].contains(&path.as_str())) {
        problems.retain(|problem| below(&problem.path, "admin").is_some());
    }
    if !problems.is_empty() {
        return Err(Problems(problems));
    }
    Ok(named_files::resolved(&written, |field| layers.folder_of(field)).admin)
}

/// A valid configuration, with what was loaded from the files that it names.
pub struct Checked<T> {
    /// The paths are absolute.
    pub config: Config,
    pub material: T,
    pub hash: ConfigHash,
    pub warnings: Vec<Problem>,
}

/// Checks a configuration that is to run here. `load` reads the files that it names, and reports their problems.
pub fn check<T>(
    layers: &Layers,
    overrides: &Overrides,
    load: impl FnOnce(&Config, &mut Report) -> T,
) -> Result<Checked<T>, Problems> {
    let read = Read::of(layers)?;
    let mut config = named_files::resolved(&read.written, |field| layers.folder_of(field));
    let stated = read.stated();
    let (material, hash, _, warnings) = read.run_checks(|report| {
        overrides.apply(&mut config, report);
        rules::check(&config, report);
        rules::stated_cleartext::check(&config, |field| stated.contains(field), report);
        load(&config, report)
    })?;
    Ok(Checked { config, material, hash, warnings })
}

/// The merged fields with the problems found so far.
struct Read<'a> {
    layers: &'a Layers,
    written: Config,
    /// The listeners as the files have them, without defaults.
    listeners: serde_json::Value,
    problems: Vec<Problem>,
    numbers: Vec<WrongNumber>,
    unreadable: Vec<String>,
    warnings: Vec<Problem>,
    curly_quotes: Vec<Problem>,
    order: BTreeMap<String, usize>,
}

impl<'a> Read<'a> {
    fn of(layers: &'a Layers) -> Result<Self, Problems> {
        if layers.is_empty() {
            let remedy = "configure at least `listeners` and `upstreams`";
            return Err(Problems(vec![Problem::new("", "the file is empty", remedy)]));
        }
        let root = layers.merged();
        let shape::Shaped {
            value,
            problems: mut shape_problems,
            numbers,
            unreadable,
            empty_sections,
            mut curly_quotes,
        } = shape::fit(&root);
        let warnings = empty_sections.into_iter().filter(|section| !layers.is_ever_set(&section.path)).collect();
        layers.locate(shape_problems.iter_mut().chain(&mut curly_quotes));
        let mut problems = layers.repetitions();
        problems.extend(shape_problems);
        let listeners = value["listeners"].clone();
        let written = serde_json::from_value(value).map_err(|error| {
            // The check against the schema should catch every type error. If it misses one, serde's message is shown.
            problems.push(Problem::new("", error.to_string(), "correct that field"));
            Problems(std::mem::take(&mut problems))
        })?;
        Ok(Self {
            layers,
            written,
            listeners,
            problems,
            numbers,
            unreadable,
            warnings,
            curly_quotes,
            order: root.order(),
        })
    }

    /// Returns the fields of the listeners that have a value in the files.
    fn stated(&self) -> BTreeSet<String> {
        let listeners = self.listeners.as_array().into_iter().flatten().enumerate();
        let fields = listeners.flat_map(|(index, listener)| {
            listener.as_object().into_iter().flatten().map(move |(name, _)| format!("listeners[{index}].{name}"))
        });
        fields.collect()
    }

    /// Returns the result of `check`, unless `check` or the check against the schema found a problem.
    fn run_checks<T>(
        mut self,
        check: impl FnOnce(&mut Report) -> T,
    ) -> Result<(T, ConfigHash, Config, Vec<Problem>), Problems> {
        let mut report = Report::new(self.unreadable);
        let made = check(&mut report);
        let mut found: Vec<_> = self.numbers.iter().map(|wrong| wrong.problem(report.allowed(&wrong.path))).collect();
        let (rule_problems, mut warnings) = report.finish();
        found.extend(rule_problems);
        warnings.extend(self.warnings);
        let in_files = |problem: &&mut Problem| !overrides::VARIABLES.contains(&problem.path.as_str());
        self.layers.locate(found.iter_mut().chain(&mut warnings).filter(in_files));
        self.problems.extend(found);
        if self.problems.is_empty() { &mut warnings } else { &mut self.problems }.splice(..0, self.curly_quotes);
        sort_by_position(&mut self.problems, &self.order);
        // A field that is given twice can cause the same problem twice.
        self.problems.dedup();
        sort_by_position(&mut warnings, &self.order);
        if self.problems.is_empty() {
            Ok((made, ConfigHash::of(&self.written), self.written, warnings))
        } else {
            Err(Problems(self.problems))
        }
    }
}

/// Returns the files to watch while `files` are the configuration: they themselves and, as far as they can be parsed,
/// the files that they name. If a reload failed because a file was missing, it is tried again when the file appears.
pub fn watched_files(files: &[PathBuf]) -> Vec<PathBuf> {
    let mut watched: Vec<_> = files.iter().map(|file| read::absolute(file)).collect();
    watched.extend(as_written(files).iter().flat_map(named_files::contents));
    watched
}

/// Returns as much of a configuration as can be read, even if it is invalid. The paths are absolute.
pub fn as_written(files: &[PathBuf]) -> Option<Config> {
    let (layers, _) = read::readable(files);
    let written = serde_json::from_value(shape::fit(&layers.merged()).value).ok()?;
    Some(named_files::resolved(&written, |field| layers.folder_of(field)))
}

/// Returns the JSON schema of the file, for editors.
pub fn schema_text() -> String {
    // Printing a value that is already JSON cannot fail.
    let mut text = serde_json::to_string_pretty(shape::schema()).unwrap_or_default();
    text.push('\n');
    text
}

/// Sorts problems by the position of their field in the file. A missing field counts as its nearest existing parent.
fn sort_by_position(problems: &mut [Problem], order: &BTreeMap<String, usize>) {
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
