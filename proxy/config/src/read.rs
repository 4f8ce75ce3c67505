//! Reads the configuration files and parses each into a layer, which overrides the files before it.

use std::io;
use std::path::{Path, PathBuf};

use super::layers::{Layer, Layers, names};
use super::named_files::read_bounded;
use super::problem::{Problem, Problems};
use super::tree;
use crate::text_file;

/// A file, and the result of reading it.
pub type Contents = (PathBuf, io::Result<Vec<u8>>);

/// Reads all files, or returns a problem for each that cannot be parsed.
pub fn files(files: &[PathBuf]) -> Result<Layers, Problems> {
    contents(files.iter().map(|file| (file.clone(), read_bounded(file))).collect())
}

/// Like [`files`], but takes contents that the caller has already read.
pub fn contents(files: Vec<Contents>) -> Result<Layers, Problems> {
    let (layers, problems) = parsed(files);
    if problems.is_empty() { Ok(layers) } else { Err(Problems(problems)) }
}

/// Returns the files that can be parsed, and a problem for each of the others.
pub(super) fn readable(files: &[PathBuf]) -> (Layers, Vec<Problem>) {
    parsed(files.iter().map(|file| (file.clone(), read_bounded(file))).collect())
}

fn parsed(files: Vec<Contents>) -> (Layers, Vec<Problem>) {
    let (mut layers, mut problems, count) = (Vec::new(), Vec::new(), files.len());
    for (file, contents) in files {
        let parse = |text: String| {
            tree::parse(&text).map_err(|problem| match count {
                1 => problem,
                _ => Problem { files: names([&file]), ..problem },
            })
        };
        match decoded(&file, contents).and_then(parse) {
            Ok(tree) => layers.push(Layer { folder: absolute(folder(&file)), file: Some(file), tree }),
            Err(problem) => problems.push(problem),
        }
    }
    (Layers(layers), problems)
}

/// Parses a text whose relative paths start at `base`.
pub fn text(text: &str, base: &Path) -> Result<Layers, Problems> {
    let tree = tree::parse(text).map_err(|problem| Problems(vec![problem]))?;
    Ok(Layers(vec![Layer { file: None, folder: absolute(base), tree }]))
}

/// Makes `path` absolute. If the process has no working directory, it stays as it is.
pub(super) fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}

fn folder(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    }
}

fn decoded(path: &Path, contents: io::Result<Vec<u8>>) -> Result<String, Problem> {
    let contents = contents.map_err(|error| {
        Problem::new(
            "",
            format!("{} cannot be read: {error}", path.display()),
            "specify the path of the configuration file after --config",
        )
    })?;
    let text = text_file::decode(&contents)
        .map_err(|error| Problem::new("", format!("{} {error}", path.display()), "save it as UTF-8"))?;
    Ok(text.as_str().to_owned())
}
