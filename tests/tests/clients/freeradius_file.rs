//! Edits a FreeRADIUS configuration file in the ways that its page in the manual describes.

use std::path::{Path, PathBuf};

/// A line, with the names of the sections around it. The lines that open and close a section are part of it.
struct Line {
    sections: Vec<String>,
    text: String,
}

impl Line {
    fn is_comment(&self) -> bool {
        self.text.trim_start().starts_with('#')
    }

    /// Returns the `name` of `name = value`, also if the line is commented out.
    fn setting(&self) -> Option<&str> {
        self.text.split_once('=').map(|(name, _)| name.trim_start_matches(['#', ' ', '\t']).trim_end())
    }
}

fn parse(text: &str) -> Vec<Line> {
    let mut sections = Vec::new();
    let mut lines = Vec::new();
    for text in text.lines() {
        let code = text.split('#').next().unwrap_or_default().trim();
        if code.ends_with('{') {
            sections.extend(code.split_whitespace().next().map(str::to_owned));
        }
        lines.push(Line { sections: sections.clone(), text: text.to_owned() });
        if code == "}" {
            sections.pop();
        }
    }
    lines
}

pub struct ConfigFile {
    path: PathBuf,
    lines: Vec<Line>,
}

impl ConfigFile {
    pub fn edit(path: &Path, change: impl FnOnce(&mut Self)) {
        let text = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let mut file = Self { path: path.to_owned(), lines: parse(&text) };
        change(&mut file);
        let lines: Vec<String> = file.lines.into_iter().map(|line| line.text + "\n").collect();
        std::fs::write(path, lines.concat()).expect("write the file");
    }

    /// Puts each `name = value` of `settings` in the place of that setting, or of its commented example, in the same
    /// section.
    pub fn set(&mut self, settings: &str) {
        for new in parse(settings).into_iter().filter(|line| line.setting().is_some()) {
            let candidates =
                self.lines.iter_mut().filter(|old| old.sections == new.sections && old.setting() == new.setting());
            let Some(old) = candidates.min_by_key(|old| old.is_comment()) else {
                panic!("{} has no place for {:?}", self.path.display(), new.text);
            };
            *old = new;
        }
    }

    /// Adds `block` below the first line of this section that begins with `anchor`.
    pub fn add_below(&mut self, section: &str, anchor: &str, block: &str) {
        let is_anchor = |line: &Line| {
            line.sections.last().is_some_and(|name| name == section) && line.text.trim_start().starts_with(anchor)
        };
        let Some(line) = self.lines.iter_mut().find(|line| is_anchor(line)) else {
            panic!("{} has no {anchor:?} in {section}", self.path.display());
        };
        line.text = format!("{}\n{block}", line.text);
    }

    pub fn remove_sections(&mut self, section: &str) {
        self.lines.retain(|line| line.sections.iter().all(|name| name != section));
    }

    pub fn remove_setting(&mut self, name: &str) {
        self.lines.retain(|line| line.setting() != Some(name));
    }
}
