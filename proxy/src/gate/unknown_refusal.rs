//! Warns of a refusal that no rule knows. It is not remembered, so the proxy protects nobody from it.

use std::time::Duration;

use bindproxy_core::account::people::login_of;
use bindproxy_core::decision::step::Request;
use bindproxy_core::store::Verdict;
use bindproxy_core::time::ProcessTick;

use crate::log_throttle::LogThrottle;

const MAX_CHARACTERS: usize = 200;

pub(super) fn warn(verdict: &Verdict, upstream: &str, request: Request<'_>, now: ProcessTick) {
    static LOG: LogThrottle = LogThrottle::every(Duration::from_secs(60));
    if LOG.is_due(now) {
        let [text, name, password] =
            [verdict.diagnostic(), request.name, request.password].map(String::from_utf8_lossy);
        tracing::warn!(
            upstream,
            "the directory refuses a bind with an answer that no rule knows, so it is not remembered; if it means a wrong \
             password and never a locked account, add to cache.verdicts.rules: {}",
            rule(&text, &login_of(&name), &password)
        );
    }
}

/// Returns a rule for the words in front of the first one that may be about the client.
fn rule(text: &str, login: &str, password: &str) -> String {
    if text.is_empty() {
        return "{code: 49, diagnostic: '', action: Cache}".to_owned();
    }
    let own: Vec<String> = login.split_whitespace().map(str::to_lowercase).collect();
    let is_general = |word: &&str| {
        let lower = word.to_lowercase();
        let is_plain = word.bytes().all(|octet| (b' '..=b'~').contains(&octet) && !b"=@\\".contains(&octet));
        is_plain && !own.iter().any(|own| lower.contains(own))
    };
    let before_password = text.split(password).next().unwrap_or_default();
    let words: String = before_password.split_inclusive(' ').take_while(is_general).collect();
    let words: String = words.trim_end().chars().take(MAX_CHARACTERS).collect();
    let words =
        if words.is_empty() { "A PART OF THE TEXT THAT THE CLIENT GETS".to_owned() } else { words.replace('\'', "''") };
    format!("{{code: 49, diagnosticContains: '{words}', action: Cache}}")
}

#[cfg(test)]
mod tests {
    use super::rule;

    #[test]
    fn a_rule_holds_neither_name_nor_password() {
        for (text, words) in [
            ("Incorrect password", "Incorrect password"),
            ("ERR_229 Cannot authenticate user uid=amoreau,dc=corp", "ERR_229 Cannot authenticate user"),
            ("can't log in AMoreau: no", "can''t log in"),
            ("wrong: hunter two", "wrong:"),
            ("amoreau is wrong", "A PART OF THE TEXT THAT THE CLIENT GETS"),
        ] {
            assert_eq!(
                rule(text, "amoreau", "hunter two"),
                format!("{{code: 49, diagnosticContains: '{words}', action: Cache}}")
            );
        }
    }
}
