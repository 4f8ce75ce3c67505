//! The code blocks of the guide, with the test's names in place of its examples.

use std::cell::Cell;
use std::fs;

use bindproxy_tests::kubernetes::cluster::repository;

pub(crate) struct Page {
    blocks: Vec<Block>,
    replacements: Vec<(&'static str, String)>,
}

struct Block {
    language: String,
    text: String,
    is_taken: Cell<bool>,
}

impl Page {
    pub(crate) fn read(file: &str, replacements: Vec<(&'static str, String)>) -> Self {
        let page = fs::read_to_string(repository().join(file)).expect("read the page");
        for (example, _) in &replacements {
            assert!(page.contains(example), "{file} has no {example:?} any more");
        }
        let blocks = page.split("```").skip(1).step_by(2).map(|block| {
            let (language, text) = block.split_once('\n').expect("a block");
            Block { language: language.to_owned(), text: text.to_owned(), is_taken: Cell::new(false) }
        });
        Self { blocks: blocks.collect(), replacements }
    }

    /// Returns the only block in `language` that contains `part`.
    pub(crate) fn take(&self, language: &str, part: &str) -> String {
        let found: Vec<&Block> =
            self.blocks.iter().filter(|block| block.language == language && block.text.contains(part)).collect();
        let [block] = found[..] else { panic!("the page has {} blocks of {language} with {part:?}", found.len()) };
        block.is_taken.set(true);
        self.with_own_names(&block.text)
    }

    pub(super) fn with_own_names(&self, text: &str) -> String {
        self.replacements.iter().fold(text.to_owned(), |text, (example, own)| text.replace(example, own))
    }

    pub(super) fn expect_all_taken(&self) {
        for block in &self.blocks {
            assert!(block.is_taken.get(), "the test does not know this block of the page:\n{}", block.text);
        }
    }
}

/// Returns true if `printed` is what the page shows, where `...` stands for any text.
pub(super) fn matches(shown: &str, printed: &str) -> bool {
    let parts: Vec<String> = shown.trim().split("...").map(regex::escape).collect();
    regex::Regex::new(&format!("(?s)^{}\\s*$", parts.join(".*"))).expect("a pattern").is_match(printed)
}

/// Returns `file` with the changes of `diff`.
pub(super) fn patched(file: &str, diff: &str) -> String {
    let without = |sign: char| -> String {
        diff.split_inclusive('\n').filter(|line| !line.starts_with(sign)).map(|line| &line[1..]).collect()
    };
    assert_eq!(file.matches(&without('+')).count(), 1, "this change does not fit:\n{diff}\n{file}");
    file.replace(&without('+'), &without('-'))
}
