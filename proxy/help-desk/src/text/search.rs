//! Formats the answer of `explain-search`.

use bindproxy_terminal::safe;

use super::layout::facts;
use crate::api::{CachedBy, SearchExplanation};

pub fn search(explanation: &SearchExplanation) -> String {
    let SearchExplanation { cached_by, passed_over } = explanation;
    let mut lines = match cached_by {
        None if passed_over.is_empty() => vec![("cached", "no, searchCache has no rules".to_owned())],
        None => vec![("cached", "no".to_owned())],
        Some(CachedBy { rule, ttl_seconds, negative_ttl_seconds, depends_on }) => {
            let within = |subtrees: &Vec<String>| {
                format!("a write in {}, and every delete or rename", safe(&subtrees.join(" or ")))
            };
            vec![
                ("cached", format!("yes, by the rule {rule}")),
                ("for", format!("{ttl_seconds} s, or {negative_ttl_seconds} s if nothing is found")),
                ("removed by", depends_on.as_ref().map_or_else(|| "every write".to_owned(), within)),
                ("unless", "the answer is incomplete or too long, or has a reference or a password".to_owned()),
            ]
        }
    };
    lines.extend(passed_over.iter().map(|passed| ("not by", format!("{}: {}", passed.rule, passed.because))));
    facts(&lines)
}
