//! Formats the result of a change that applies to all members.

use bindproxy_terminal::whole;

use super::layout::{facts, list};
use crate::api::{ChangeReport, Unsaved};

pub fn change(ChangeReport { message, acknowledged, unreachable, too_old, unsaved }: &ChangeReport) -> String {
    let mut text = format!("{}\n\n{}", whole(message), facts(&[("acknowledged", list(acknowledged))]));
    if !unreachable.is_empty() {
        text += &format!("\nNot reached: {}. These members follow as soon as they reconnect.\n", list(unreachable));
    }
    if !too_old.is_empty() {
        text += &format!("\nNot applied on {}, whose release is too old for this command.\n", list(too_old));
    }
    text + &not_saved(unsaved)
}

pub(super) fn not_saved(unsaved: &[Unsaved]) -> String {
    if unsaved.is_empty() {
        return String::new();
    }
    let lines: Vec<_> = unsaved.iter().map(|it| whole(&it.sentence())).collect();
    format!("\n{}\n{}\n", lines.join("\n"), Unsaved::CONSEQUENCE)
}
