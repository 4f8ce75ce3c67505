//! Formats the result of a change that applies to all members.

use bindproxy_terminal::whole;

use super::layout::{facts, list};
use crate::api::ChangeReport;

pub fn change(ChangeReport { message, acknowledged, unreachable, too_old }: &ChangeReport) -> String {
    let mut text = format!("{}\n\n{}", whole(message), facts(&[("acknowledged", list(acknowledged))]));
    if !unreachable.is_empty() {
        text += &format!("\nNot reached: {}. These members follow as soon as they reconnect.\n", list(unreachable));
    }
    if !too_old.is_empty() {
        text += &format!("\nNot applied on {}, whose release is too old for this command.\n", list(too_old));
    }
    text
}
