//! Reads commands and examples from the manual.

use std::fs;

use bindproxy_tests::releases::repository;

/// One section of a page, up to the next heading.
pub(super) struct Section(String);

impl Section {
    pub(super) fn of(page: &str, heading: &str) -> Self {
        let text = fs::read_to_string(repository().join("docs").join(page)).unwrap();
        let (_, rest) = text.split_once(&format!("# {heading}")).unwrap_or_else(|| panic!("{page} lacks {heading}"));
        Self(rest.split("\n##").next().unwrap().to_owned())
    }

    /// Returns the blocks of code in `language`.
    pub(super) fn blocks(&self, language: &str) -> Vec<&str> {
        let fenced = self.0.split("```").skip(1).step_by(2);
        fenced.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).collect()
    }

    /// Returns `code`, after asserting that the section quotes it.
    pub(super) fn quoted<'a>(&self, code: &'a str) -> &'a str {
        assert!(self.0.contains(&format!("`{code}`")), "`{code}` is missing in {}", self.0);
        code
    }
}
