//! Events that are ready for the output.

use serde_json::Value;

/// JSON objects, each followed by a line feed.
#[derive(Debug, Default)]
pub(super) struct Lines {
    text: Vec<u8>,
    count: u64,
}

impl Lines {
    pub(super) fn push(&mut self, event: &Value) {
        // Writing to a vector cannot fail.
        self.push_with(|line| drop(serde_json::to_writer(line, event)));
    }

    /// Adds the event that `write` appends.
    pub(super) fn push_with(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        write(&mut self.text);
        self.text.push(b'\n');
        self.count += 1;
    }

    pub(super) fn text(&self) -> &[u8] {
        &self.text
    }

    pub(super) fn count(&self) -> u64 {
        self.count
    }

    /// Removes the lines, and keeps their memory for the next ones.
    pub(super) fn clear(&mut self) {
        self.text.clear();
        self.count = 0;
    }
}
