//! The responses to a bind that keep the proxy from protecting accounts, such as a rejection that it does not
//! recognize, and their fixes.

use bindproxy_core::account::people::login_of;
use bindproxy_core::store::{PolicyError, Verdict};

use crate::codec::bind::Bind;
use crate::codec::code;

const MAX_RULE_CHARACTERS: usize = 200;
/// The diagnostic text that 389 DS sends with result 53 if a connection is less secure than `nsslapd-minssf` requires.
const SSF_TOO_LOW_TEXT: &[u8] = b"Minimum SSF not met";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AnswerFault {
    /// The server checks no password on a connection without sufficient encryption.
    NeedsEncryption { result: u32 },
    /// A result 49 that is not cached because no rule matches it. `rule` is a suggested rule that would cache it, and
    /// contains neither name nor password.
    UnknownRefusal { rule: String },
    /// The response has a password policy control that the proxy cannot parse. The control may say that the account is
    /// locked, or that its password must be changed. `is_added` is true if the proxy requested the control and the
    /// client did not.
    UnreadableControl { is_added: bool },
}

impl AnswerFault {
    pub(super) const KINDS: usize = 3;

    /// Returns the problem, if any, in the answer to a simple bind with a password. `is_added` is true if the proxy has
    /// added the password policy control to the bind.
    #[inline]
    pub fn of(bind: &Bind, verdict: &Verdict, is_added: bool, has_rule: impl FnOnce(&Verdict) -> bool) -> Option<Self> {
        let is_unreadable = || verdict.password_policy_error() == Some(PolicyError::Unreadable);
        match verdict.code() {
            code::SUCCESS => is_unreadable().then_some(Self::UnreadableControl { is_added }),
            code::INVALID_CREDENTIALS if has_rule(verdict) => None,
            code::INVALID_CREDENTIALS if is_unreadable() => Some(Self::UnreadableControl { is_added }),
            code::INVALID_CREDENTIALS => {
                let [text, name, password] =
                    [verdict.diagnostic(), bind.name(), bind.password()?].map(String::from_utf8_lossy);
                Some(Self::UnknownRefusal { rule: rule(&text, &login_of(&name), &password) })
            }
            result @ code::UNWILLING_TO_PERFORM if verdict.diagnostic().starts_with(SSF_TOO_LOW_TEXT) => {
                Some(Self::NeedsEncryption { result })
            }
            result @ (code::STRONGER_AUTH_REQUIRED | code::CONFIDENTIALITY_REQUIRED) => {
                Some(Self::NeedsEncryption { result })
            }
            _ => None,
        }
    }

    /// Returns a number below [`Self::KINDS`].
    pub(super) fn kind(&self) -> usize {
        match self {
            Self::NeedsEncryption { .. } => 0,
            Self::UnknownRefusal { .. } => 1,
            Self::UnreadableControl { .. } => 2,
        }
    }

    pub fn fails_logins(&self) -> bool {
        matches!(self, Self::NeedsEncryption { .. })
    }

    /// Returns the problem and its remedy. `is_clear_text` is true for an upstream that could use TLS and does not.
    pub fn explain(&self, is_clear_text: bool) -> String {
        match self {
            Self::NeedsEncryption { result } if is_clear_text => format!(
                "logins fail with result {result}, because the directory does not accept cleartext passwords; set \
                 tls.mode: LDAPS or StartTLS on this upstream"
            ),
            Self::NeedsEncryption { result } => format!(
                "logins fail with result {result}, because the directory requires stronger security than this TLS \
                 connection or socket provides, or does not accept simple binds at all; configure it to accept simple \
                 binds on this connection (OpenLDAP: security and localSSF)"
            ),
            Self::UnknownRefusal { rule } => format!(
                "the directory rejects a bind with a response that matches no rule, so the failure is not cached and \
                 the account is not protected; if the response means an incorrect password and never a locked \
                 account, add to cache.verdicts.rules: {rule}; otherwise add that rule with action: Ignore"
            ),
            Self::UnreadableControl { is_added } => format!(
                "the directory sends a password policy control that cannot be read, so these failures are not cached, \
                 and neither are the searches of these logins; to protect the accounts, {}",
                if *is_added {
                    "set cache.requestPasswordPolicy: Never"
                } else {
                    "add its response to an incorrect password to cache.verdicts.rules, with action: CacheShort"
                }
            ),
        }
    }
}

/// Returns a rule that matches the diagnostic text up to the first word that may be specific to the client.
fn rule(text: &str, login: &str, password: &str) -> String {
    if text.is_empty() {
        return "{code: 49, diagnostic: '', action: Cache}".to_owned();
    }
    let own: Vec<String> = login.split_whitespace().map(str::to_lowercase).collect();
    let is_general = |word: &&str| {
        let lower = word.to_lowercase();
        // Alice logs in as `amoreau`, and the directory may name her differently: `cn=Alice Moreau,dc=corp`,
        // `alice@corp` or `CORP\alice`. A rule with that word would put her name into the log, and match no other
        // account. A word that is not printable ASCII may be a name too, or hold a line break that spoils the rule.
        let is_plain = word.bytes().all(|byte| (b' '..=b'~').contains(&byte) && !b"=@\\".contains(&byte));
        is_plain && !own.iter().any(|own| lower.contains(own))
    };
    let before_password = text.split(password).next().unwrap_or_default();
    let words: String = before_password.split_inclusive(' ').take_while(is_general).collect();
    let words: String = words.trim_end().chars().take(MAX_RULE_CHARACTERS).collect();
    let words =
        if words.is_empty() { "A PART OF THE TEXT THAT THE CLIENT GETS".to_owned() } else { words.replace('\'', "''") };
    format!("{{code: 49, diagnosticContains: '{words}', action: Cache}}")
}

#[cfg(test)]
mod tests {
    use super::rule;

    #[test]
    fn a_cache_rule_suggested_for_an_unrecognized_rejection_contains_neither_user_name_nor_password() {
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
