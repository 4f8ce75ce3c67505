//! Formats the result of a flush.

use std::fmt::Write as _;

use bindproxy_terminal::{safe, whole};

use super::change::not_saved;
use super::layout::{age, facts, list, table};
use crate::api::{BlockedAccount, FlushReport, FlushedBlocks};
use crate::words::counted;

pub fn flush(report: &FlushReport) -> String {
    let or_none = |names: &[String]| if names.is_empty() { "none".to_owned() } else { list(names) };
    let names = report.names.iter().map(|name| ("name", safe(name)));
    let mut text = match &report.no_match {
        Some(sentence) => format!("{}\n\n", whole(sentence)),
        None => facts(&names.collect::<Vec<_>>()),
    };
    text += &facts(&[
        ("removed", counted(report.removed, "entry")),
        ("acknowledged", or_none(&report.acknowledged)),
        ("unreachable", or_none(&report.unreachable)),
    ]);
    if let Some(blocks) = &report.blocks {
        text += &ended(blocks);
        text += &remaining(blocks);
    }
    if let Some(sentence) = &report.still_blocked {
        let _ = writeln!(text, "\n{}", whole(sentence));
    }
    text += &not_saved(&report.unsaved);
    if report.unreachable.is_empty() {
        return text;
    }
    let missing = list(&report.unreachable);
    let _ = if report.lasting {
        writeln!(
            text,
            "\nNot flushed yet: {missing}. These members apply the flush as soon as they reconnect to another \
             member. Until then, they may still reject cached \
             passwords and block sources."
        )
    } else {
        writeln!(
            text,
            "\nNot flushed: {missing}. No member that answered knows a name with this short hash. Flush the full \
             name instead: unreachable members then apply the flush as soon as they reconnect."
        )
    };
    text
}

fn ended(blocks: &FlushedBlocks) -> String {
    let mut text = "\n".to_owned();
    if blocks.ended.is_empty() {
        text.push_str("This flush ended no block.\n");
    }
    for block in &blocks.ended {
        let _ = writeln!(text, "{}", whole(&block.ended_sentence()));
    }
    text
}

fn remaining(blocks: &FlushedBlocks) -> String {
    let FlushedBlocks { ended: _, remaining, more_may_remain } = blocks;
    if remaining.is_empty() && !more_may_remain {
        return "No block remains.\n".to_owned();
    }
    let mut text = String::new();
    if !remaining.is_empty() {
        let rows: Vec<_> = remaining.iter().map(row).collect();
        let _ = writeln!(text, "These blocks remain:\n\n{}", table(["USER", "CANNOT LOG IN", ">ENDS IN"], &rows));
    }
    if *more_may_remain {
        text.push_str("Blocks that are not listed here may remain. To check a user, run `bindproxy explain USER`.\n");
    }
    text + "To end a block, run `bindproxy flush USER`. `flush --all` does not end blocks.\n"
}

fn row(BlockedAccount { person, block, sentence: _ }: &BlockedAccount) -> [String; 3] {
    [safe(&person.login), whole(&block.place()), age(block.remaining_seconds)]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::{BlockReport, BlockedSource, Person};

    #[test]
    fn the_names_of_blocked_users_and_sources_are_escaped() {
        let evil = "x\u{1b}[2J".to_owned();
        let source = BlockedSource { source_name: Some(evil.clone()), ..BlockedSource::default() };
        let block = BlockReport { sources: vec![source], ..BlockReport::default() };
        let person = Person { login: evil, ..Person::default() };
        let account = BlockedAccount { person, block: block.clone(), sentence: String::new() };
        let blocks = FlushedBlocks { ended: vec![block], remaining: vec![account], more_may_remain: false };
        let text = flush(&FlushReport { blocks: Some(blocks), ..FlushReport::default() });
        assert_eq!(text.matches("x\\u{1b}[2J").count(), 3, "{text}");
    }
}
