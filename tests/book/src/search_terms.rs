//! Lets the book's search find an option by its name.
//!
//! The search indexes a dotted key as one word and matches only the beginnings of words. Without additional terms,
//! neither `secretRef` nor `cluster.secretRef` would find the heading `spec.cluster.secretRef`.

use std::fmt::Write as _;

use crate::page::anchor_of;

/// The pages whose headings are the keys of options.
pub const PAGES: [&str; 2] = ["configuration.md", "reference.md"];

/// Adds hidden terms to each heading that is a dotted key, and keeps the heading's anchor.
pub fn added_to(text: &str) -> String {
    let mut result = String::new();
    for line in text.lines() {
        result.push_str(line);
        if let Some(key) = line.strip_prefix("## ").or_else(|| line.strip_prefix("### "))
            && let Some((_, name)) = key.rsplit_once('.')
        {
            let terms = match key.strip_prefix("spec.") {
                Some(short_key) if short_key != name => format!("{name}, {short_key}"),
                _ => name.to_owned(),
            };
            let _ = write!(result, " <span hidden>({terms})</span> {{#{}}}", anchor_of(key));
        }
        result.push('\n');
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_heading_with_a_dotted_setting_name_gets_hidden_search_terms_and_keeps_its_anchor() {
        assert_eq!(
            added_to("## admin\nSee admin.address.\n### admin.tokenFile\n## spec.pod\n## spec.upstreams[].tls\n"),
            "## admin\nSee admin.address.\n\
             ### admin.tokenFile <span hidden>(tokenFile)</span> {#admintokenfile}\n\
             ## spec.pod <span hidden>(pod)</span> {#specpod}\n\
             ## spec.upstreams[].tls <span hidden>(tls, upstreams[].tls)</span> {#specupstreamstls}\n"
        );
    }
}
