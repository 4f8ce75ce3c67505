//! Decides what a directory's answer to a bind says about the password.
//!
//! Code 49 does not always mean "wrong password": locked, expired and disabled accounts get it with the correct
//! password too. A rejection that outlives the lockout is worse than one more attempt, so only the answers in `TABLE`
//! are cached.

use bindproxy_codec::code;
use bindproxy_config::{VerdictAction, VerdictPreset, VerdictRule, Verdicts};

use super::verdict::{APACHE_DS_REFUSAL, PolicyError, Verdict};

/// The meaning of an answer for the cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VerdictClass {
    /// The password is valid. Remove its failure and remember it as the last known-good password.
    Success,
    /// The password is incorrect. Record the failure.
    WrongPassword,
    /// The name or the password is incorrect, but that may change soon. Record the failure with the short TTL.
    WrongPasswordShort,
    /// The password is valid, but the account cannot be used now. Remove the password's failure.
    PasswordWasRight,
    /// The answer says nothing about the password. Record nothing.
    NotAboutPassword,
}

impl VerdictClass {
    pub fn is_wrong(self) -> bool {
        matches!(self, Self::WrongPassword | Self::WrongPasswordShort)
    }

    pub fn is_right(self) -> bool {
        matches!(self, Self::Success | Self::PasswordWasRight)
    }
}

/// The feature by which a row of the table recognises an answer with result code 49.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AnswerPattern {
    /// FreeIPA's answer to an incorrect password while an expired one has grace logins left: no text, the Netscape
    /// "password expired" control, and a passwordPolicyResponse without an error. OpenLDAP rejects a *correct* password
    /// that has expired with either control, but never with both.
    FailedGraceLogin,
    /// FreeIPA's answer to every password once the grace logins are used up.
    NoGraceLogin,
    /// A passwordPolicyResponse with an error, or the Netscape "password expired" control.
    AccountState,
    /// Active Directory's `data XXX` in the diagnosticMessage, with this hexadecimal value.
    AdData(&'static [u8]),
    /// The whole diagnosticMessage.
    Text(&'static [u8]),
    /// The beginning of the diagnosticMessage.
    Prefix(&'static [u8]),
    Empty,
}

/// The directories that give an answer of this pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Vendors {
    All,
    /// Active Directory and Samba.
    ActiveDirectory,
    /// OpenLDAP, 389 DS, FreeIPA.
    Others,
    /// ApacheDS, eDirectory and Google Secure LDAP, which only the preset `auto` covers.
    WithoutPreset,
}

const EDIRECTORY_REFUSAL: &[u8] = b"NDS error: failed authentication (-669)";
/// The remoteauth overlay of OpenLDAP relays the result code of the remote server with this text.
const REMOTEAUTH_REFUSAL: &[u8] = b"remoteauth_bind failed";
const GOOGLE_REFUSAL: &[u8] = b"Incorrect password";

/// The answers with code 49 that have a known meaning. The first match wins.
///
/// Active Directory's sub-codes are the Win32 error codes 1317 (0x525), 1326 (0x52e) and so on. It sends 530 to 533 and
/// 773 only after it has found the password correct. This is not reliable for a disabled account (533), so that answer
/// leaves the cache unchanged. With 51f and 54f, a read-only controller says that it cannot reach the one that has the
/// password. A member of Protected Users gets 52f for every simple bind, also with an incorrect password.
///
/// FreeIPA counts each rejection of an expired account as a failure. After a reset by the help desk, Alice's phone
/// would lock her out unless those rejections are cached. So they are cached, although the correct password eventually
/// gets the same answer.
///
/// The texts of the other directories are matched narrowly, because similar ones mean a locked or expired account.
#[rustfmt::skip]
const TABLE: &[(AnswerPattern, Vendors, VerdictClass)] = &[
    (AnswerPattern::FailedGraceLogin, Vendors::Others,          VerdictClass::WrongPassword),
    (AnswerPattern::NoGraceLogin,     Vendors::Others,          VerdictClass::WrongPassword),
    (AnswerPattern::AccountState,     Vendors::All,             VerdictClass::NotAboutPassword),
    (AnswerPattern::AdData(b"52e"),   Vendors::ActiveDirectory, VerdictClass::WrongPassword),
    (AnswerPattern::AdData(b"525"),   Vendors::ActiveDirectory, VerdictClass::WrongPasswordShort), // no such user
    (AnswerPattern::AdData(b"57"),    Vendors::ActiveDirectory, VerdictClass::WrongPasswordShort), // name not mapped
    (AnswerPattern::AdData(b"530"),   Vendors::ActiveDirectory, VerdictClass::PasswordWasRight),   // not at this time
    (AnswerPattern::AdData(b"531"),   Vendors::ActiveDirectory, VerdictClass::PasswordWasRight),   // not at this workstation
    (AnswerPattern::AdData(b"532"),   Vendors::ActiveDirectory, VerdictClass::PasswordWasRight),   // password expired
    (AnswerPattern::AdData(b"773"),   Vendors::ActiveDirectory, VerdictClass::PasswordWasRight),   // must change password
    (AnswerPattern::AdData(b"533"),   Vendors::ActiveDirectory, VerdictClass::NotAboutPassword),   // account disabled
    (AnswerPattern::AdData(b"701"),   Vendors::ActiveDirectory, VerdictClass::NotAboutPassword),   // account expired
    (AnswerPattern::AdData(b"775"),   Vendors::ActiveDirectory, VerdictClass::NotAboutPassword),   // account locked
    (AnswerPattern::AdData(b"52f"),   Vendors::ActiveDirectory, VerdictClass::NotAboutPassword),   // account restriction
    (AnswerPattern::AdData(b"569"),   Vendors::ActiveDirectory, VerdictClass::NotAboutPassword),   // logon type not granted
    (AnswerPattern::AdData(b"568"),   Vendors::ActiveDirectory, VerdictClass::NotAboutPassword),   // too many security IDs
    (AnswerPattern::AdData(b"70f"),   Vendors::ActiveDirectory, VerdictClass::NotAboutPassword),   // account of a trust
    (AnswerPattern::AdData(b"710"),   Vendors::ActiveDirectory, VerdictClass::NotAboutPassword),   // account of a computer
    (AnswerPattern::AdData(b"711"),   Vendors::ActiveDirectory, VerdictClass::NotAboutPassword),   // account of a controller
    (AnswerPattern::AdData(b"51f"),   Vendors::All,             VerdictClass::NotAboutPassword),   // no logon servers
    (AnswerPattern::AdData(b"54f"),   Vendors::All,             VerdictClass::NotAboutPassword),   // internal error
    (AnswerPattern::Empty,            Vendors::Others,          VerdictClass::WrongPassword),
    (AnswerPattern::Text(REMOTEAUTH_REFUSAL),  Vendors::Others,        VerdictClass::WrongPassword),
    (AnswerPattern::Prefix(APACHE_DS_REFUSAL), Vendors::WithoutPreset, VerdictClass::WrongPassword),
    (AnswerPattern::Text(EDIRECTORY_REFUSAL),  Vendors::WithoutPreset, VerdictClass::WrongPassword),
    (AnswerPattern::Text(GOOGLE_REFUSAL),      Vendors::WithoutPreset, VerdictClass::WrongPassword),
];

/// The configured rules, followed by those of the preset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerdictRules {
    rules: Vec<VerdictRule>,
    preset: VerdictPreset,
}

impl VerdictRules {
    pub fn new(config: &Verdicts) -> Self {
        let Verdicts { preset, rules } = config;
        Self { rules: rules.clone(), preset: *preset }
    }

    /// Returns the meaning of an answer. Configured rules cannot change the meaning of a success.
    pub(crate) fn classify(&self, verdict: &Verdict) -> VerdictClass {
        self.known_class(verdict).unwrap_or(VerdictClass::NotAboutPassword)
    }

    /// Returns false for an answer with code 49 that no rule knows, or whose password policy control cannot be read.
    pub fn has_rule_for(&self, verdict: &Verdict) -> bool {
        self.known_class(verdict).is_some()
    }

    fn known_class(&self, verdict: &Verdict) -> Option<VerdictClass> {
        if verdict.code() == code::SUCCESS {
            return Some(VerdictClass::Success);
        }
        if let Some(rule) = self.rules.iter().find(|rule| rule_matches(rule, verdict)) {
            return Some(match rule.action {
                VerdictAction::Cache => VerdictClass::WrongPassword,
                VerdictAction::CacheShort => VerdictClass::WrongPasswordShort,
                VerdictAction::Ignore => VerdictClass::NotAboutPassword,
                VerdictAction::PasswordWasRight => VerdictClass::PasswordWasRight,
            });
        }
        if verdict.code() != code::INVALID_CREDENTIALS {
            return Some(VerdictClass::NotAboutPassword);
        }
        // The control may say that the account is locked.
        if verdict.password_policy_error() == Some(PolicyError::Unreadable) {
            return None;
        }
        TABLE
            .iter()
            .find(|(pattern, vendors, _)| self.includes(*vendors) && matches_pattern(verdict, *pattern))
            .map(|(_, _, class)| *class)
    }

    /// Returns whether the preset includes the rows of these vendors. `auto` includes all, because the pattern of an
    /// answer shows which directory wrote it.
    fn includes(&self, vendors: Vendors) -> bool {
        match (self.preset, vendors) {
            (_, Vendors::All) | (VerdictPreset::Auto, _) => true,
            (VerdictPreset::ActiveDirectory, vendors) => vendors == Vendors::ActiveDirectory,
            (VerdictPreset::OpenLdap | VerdictPreset::DirectoryServer389 | VerdictPreset::FreeIpa, vendors) => {
                vendors == Vendors::Others
            }
        }
    }
}

/// Returns whether a stored answer has one of the built-in texts, none of which names an account.
pub(super) fn has_built_in_text(verdict: &Verdict) -> bool {
    TABLE.iter().any(|(pattern, _, class)| class.is_wrong() && matches_pattern(verdict, *pattern))
}

fn matches_pattern(verdict: &Verdict, pattern: AnswerPattern) -> bool {
    match pattern {
        AnswerPattern::FailedGraceLogin => {
            verdict.has_password_expired_control()
                && verdict.has_password_policy_control()
                && verdict.password_policy_error().is_none()
                && verdict.diagnostic().is_empty()
        }
        AnswerPattern::NoGraceLogin => verdict.has_no_grace_login(),
        AnswerPattern::AccountState => {
            verdict.has_password_expired_control()
                || match verdict.password_policy_error() {
                    Some(
                        PolicyError::PasswordExpired
                        | PolicyError::AccountLocked
                        | PolicyError::ChangeAfterReset
                        | PolicyError::Other(_)
                        | PolicyError::Unreadable,
                    ) => true,
                    None => false,
                }
        }
        AnswerPattern::AdData(data) => {
            ad_data(verdict.diagnostic()).is_some_and(|found| found.eq_ignore_ascii_case(data))
        }
        AnswerPattern::Text(text) => verdict.diagnostic() == text,
        AnswerPattern::Prefix(prefix) => verdict.diagnostic().starts_with(prefix),
        AnswerPattern::Empty => verdict.diagnostic().is_empty(),
    }
}

pub(super) fn is_of_active_directory(verdict: &Verdict) -> bool {
    ad_data(verdict.diagnostic()).is_some()
}

/// Returns the `XXX` of `..., data XXX, v1db1` in a diagnosticMessage from Active Directory or Samba.
fn ad_data(diagnostic: &[u8]) -> Option<&[u8]> {
    const MARK: &[u8] = b", data ";
    let start = diagnostic.windows(MARK.len()).position(|window| window == MARK)? + MARK.len();
    let rest = &diagnostic[start..];
    let end = rest.iter().position(|byte| !byte.is_ascii_hexdigit()).unwrap_or(rest.len());
    Some(&rest[..end])
}

fn rule_matches(rule: &VerdictRule, verdict: &Verdict) -> bool {
    let VerdictRule { code, diagnostic, diagnostic_contains, action: _ } = rule;
    let text = verdict.diagnostic();
    *code == verdict.code()
        && diagnostic.as_ref().is_none_or(|exact| exact.as_bytes() == text)
        && diagnostic_contains.as_ref().is_none_or(|part| contains(text, part.as_bytes()))
}

fn contains(text: &[u8], part: &[u8]) -> bool {
    part.is_empty() || text.windows(part.len()).any(|window| window == part)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::fs;

    use bindproxy_codec::oid;

    use super::super::verdict::tests::{control, verdict, verdict_with};
    use super::*;

    fn rules(preset: VerdictPreset) -> VerdictRules {
        VerdictRules::new(&Verdicts { preset, rules: Vec::new() })
    }

    /// Returns an answer as Samba 4.17 and Active Directory write it. Only the latter adds the trailing NUL.
    fn ad(data: &str) -> Verdict {
        let text =
            format!("80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data {data}, v1db1\0");
        verdict(49, text.as_bytes())
    }

    #[test]
    fn active_directory_sub_codes_are_classified() {
        let cases = [
            ("52e", VerdictClass::WrongPassword),
            ("525", VerdictClass::WrongPasswordShort),
            ("57", VerdictClass::WrongPasswordShort),
            ("530", VerdictClass::PasswordWasRight),
            ("531", VerdictClass::PasswordWasRight),
            ("532", VerdictClass::PasswordWasRight),
            ("773", VerdictClass::PasswordWasRight),
            ("533", VerdictClass::NotAboutPassword),
            ("701", VerdictClass::NotAboutPassword),
            ("775", VerdictClass::NotAboutPassword),
            ("52", VerdictClass::NotAboutPassword),
            ("52ee", VerdictClass::NotAboutPassword),
            ("", VerdictClass::NotAboutPassword),
        ];
        for preset in [VerdictPreset::Auto, VerdictPreset::ActiveDirectory] {
            for (data, class) in cases {
                assert_eq!(rules(preset).classify(&ad(data)), class, "{preset:?} {data}");
            }
        }
        // NTLM binds get another prefix.
        let ntlm = b"8009030C: LdapErr: DSID-0C0904DC, comment: AcceptSecurityContext error, data 52e, v1db1";
        assert_eq!(rules(VerdictPreset::Auto).classify(&verdict(49, ntlm)), VerdictClass::WrongPassword);
    }

    /// Returns the "Cached" cell of each row that begins with a `data` code in docs/result-codes.md.
    fn documented_data_codes() -> BTreeMap<String, String> {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/result-codes.md");
        let page = fs::read_to_string(path).unwrap();
        let mut documented = BTreeMap::new();
        for row in page.lines().filter_map(|line| line.strip_prefix("| `data ")) {
            let cells: Vec<&str> = row.split('|').map(str::trim).collect();
            let data = cells[0].trim_end_matches('`');
            let cached = cells[2];
            let earlier = documented.insert(data.to_owned(), cached.to_owned());
            assert_eq!(earlier, None, "docs/result-codes.md lists data {data} twice");
        }
        documented
    }

    /// Returns what the "Cached" cell must say about this `data` code.
    fn expected_cell(preset: VerdictPreset, data: &str) -> &'static str {
        let rules = rules(preset);
        let answer = ad(data);
        match rules.classify(&answer) {
            VerdictClass::WrongPassword => "Yes",
            VerdictClass::WrongPasswordShort => "Briefly",
            VerdictClass::PasswordWasRight => "No (correct password)",
            VerdictClass::NotAboutPassword if rules.has_rule_for(&answer) => "No",
            VerdictClass::NotAboutPassword => "No (no built-in rule)",
            VerdictClass::Success => panic!("data {data} is classified as a success"),
        }
    }

    #[test]
    fn the_manual_says_correctly_whether_each_active_directory_sub_code_is_cached() {
        let documented = documented_data_codes();
        assert!(documented.contains_key("52e"), "docs/result-codes.md has only {documented:?}");
        for preset in [VerdictPreset::Auto, VerdictPreset::ActiveDirectory] {
            for (data, cached) in &documented {
                assert_eq!(cached.as_str(), expected_cell(preset, data), "data {data} with {preset:?}");
            }
        }
    }

    #[test]
    fn the_manual_lists_every_active_directory_sub_code_that_has_a_rule() {
        let documented = documented_data_codes();
        for (pattern, _, _) in TABLE {
            if let AnswerPattern::AdData(data) = *pattern {
                let data = std::str::from_utf8(data).unwrap();
                assert!(documented.contains_key(data), "add data {data} to docs/result-codes.md");
            }
        }
    }

    #[test]
    fn the_answer_for_a_restricted_account_is_recognized_but_says_nothing_about_the_password() {
        for preset in [VerdictPreset::Auto, VerdictPreset::ActiveDirectory] {
            for data in ["52f", "568", "569", "70f", "710", "711"] {
                assert_eq!(rules(preset).known_class(&ad(data)), Some(VerdictClass::NotAboutPassword), "{data}");
            }
            assert!(!rules(preset).has_rule_for(&ad("fff")));
        }
    }

    #[test]
    fn code_49_without_text_or_controls_means_an_incorrect_password() {
        for preset in
            [VerdictPreset::Auto, VerdictPreset::OpenLdap, VerdictPreset::DirectoryServer389, VerdictPreset::FreeIpa]
        {
            assert_eq!(rules(preset).classify(&verdict(49, b"")), VerdictClass::WrongPassword, "{preset:?}");
        }
        // Active Directory always sends a text, so an empty one does not mean "wrong password" there.
        assert_eq!(rules(VerdictPreset::ActiveDirectory).classify(&verdict(49, b"")), VerdictClass::NotAboutPassword);
        // OpenLDAP does not send Active Directory's text.
        assert_eq!(rules(VerdictPreset::OpenLdap).classify(&ad("52e")), VerdictClass::NotAboutPassword);
    }

    #[test]
    fn account_states_in_controls_are_classified() {
        let cases: [(&[u8], VerdictClass); 6] = [
            (&[0x30, 0], VerdictClass::WrongPassword),
            (&[0x30, 3, 0x81, 1, 0], VerdictClass::NotAboutPassword),
            (&[0x30, 3, 0x81, 1, 1], VerdictClass::NotAboutPassword),
            (&[0x30, 0x84, 0, 0, 0, 3, 0x81, 1, 1], VerdictClass::NotAboutPassword),
            (&[0x30, 3, 0x81, 1, 2], VerdictClass::NotAboutPassword),
            (&[0xFF], VerdictClass::NotAboutPassword),
        ];
        for (value, class) in cases {
            let verdict = verdict_with(49, b"", &[control(oid::PASSWORD_POLICY, value)]);
            assert_eq!(rules(VerdictPreset::Auto).classify(&verdict), class, "{value:?}");
        }
        let netscape = verdict_with(49, b"", &[control(b"2.16.840.1.113730.3.4.4", b"0")]);
        assert_eq!(rules(VerdictPreset::OpenLdap).classify(&netscape), VerdictClass::NotAboutPassword);
    }

    #[test]
    fn rejections_of_an_expired_account_are_cached_for_free_ipa_but_not_for_openldap() {
        let netscape = || control(b"2.16.840.1.113730.3.4.4", b"0");
        let two_logins_left = || control(oid::PASSWORD_POLICY, &[0x30, 5, 0xA0, 3, 0x81, 1, 2]);
        let none_left = control(oid::PASSWORD_POLICY, &[0x30, 8, 0xA0, 3, 0x81, 1, 0, 0x81, 1, 0]);
        let expired = || control(oid::PASSWORD_POLICY, &[0x30, 3, 0x81, 1, 0]);
        for (text, controls, is_remembered) in [
            ("", vec![two_logins_left(), netscape()], true),
            ("Password is expired.\n", vec![none_left], true),
            ("Password is expired.\n", vec![], true),
            ("", vec![expired()], false),
            ("", vec![netscape()], false),
            ("", vec![expired(), netscape()], false),
            ("password expired!", vec![two_logins_left(), netscape()], false),
        ] {
            let answer = verdict_with(49, text.as_bytes(), &controls);
            for preset in [VerdictPreset::Auto, VerdictPreset::FreeIpa] {
                assert_eq!(rules(preset).classify(&answer).is_wrong(), is_remembered, "{text} {controls:?}");
            }
        }
    }

    #[test]
    fn other_answers_are_classified_as_not_about_the_password() {
        // Texts from OpenLDAP 2.5, 389 DS 2.3 and Samba 4.17.
        let cases: [(u8, &[u8]); 12] = [
            (49, b"password expired!"),
            (49, b"SASL(-13): authentication failure: Password verification failed"),
            (19, b"Exceed password retry limit. Please try later."),
            (19, b""),
            (53, b"Account inactivated. Contact system administrator."),
            (53, b"unauthenticated bind (DN with no password) disallowed"),
            (34, b"invalid DN"),
            (8, b"BindSimple: Transport encryption required."),
            (12, b"critical extension is not recognized"),
            (2, b"historical protocol version requested, use LDAPv3 instead"),
            (51, b""),
            (52, b""),
        ];
        for (code, text) in cases {
            assert_eq!(
                rules(VerdictPreset::Auto).classify(&verdict(code, text)),
                VerdictClass::NotAboutPassword,
                "{code}"
            );
        }
        for code in [1, 2, 3, 7, 8, 10, 11, 12, 13, 14, 19, 34, 48, 50, 51, 52, 53, 80] {
            assert_eq!(
                rules(VerdictPreset::Auto).classify(&verdict(code, b"")),
                VerdictClass::NotAboutPassword,
                "{code}"
            );
        }
        assert_eq!(rules(VerdictPreset::Auto).classify(&verdict(0, b"")), VerdictClass::Success);
    }

    #[test]
    fn configured_rules_override_the_preset_but_not_a_success() {
        let rule = |code, contains: Option<&str>, exact: Option<&str>, action| VerdictRule {
            code,
            diagnostic: exact.map(str::to_owned),
            diagnostic_contains: contains.map(str::to_owned),
            action,
        };
        let rules = VerdictRules::new(&Verdicts {
            preset: VerdictPreset::Auto,
            rules: vec![
                rule(49, Some("expired"), None, VerdictAction::PasswordWasRight),
                rule(49, None, Some("Invalid Credentials"), VerdictAction::Cache),
                rule(49, None, Some(""), VerdictAction::Ignore),
                rule(53, None, None, VerdictAction::CacheShort),
                rule(0, None, None, VerdictAction::Cache),
            ],
        });
        assert_eq!(rules.classify(&verdict(49, b"password expired!")), VerdictClass::PasswordWasRight);
        assert_eq!(rules.classify(&verdict(49, b"Invalid Credentials")), VerdictClass::WrongPassword);
        assert_eq!(rules.classify(&verdict(49, b"Invalid Credentials.")), VerdictClass::NotAboutPassword);
        assert_eq!(rules.classify(&verdict(49, b"")), VerdictClass::NotAboutPassword);
        assert_eq!(rules.classify(&verdict(53, b"anything")), VerdictClass::WrongPasswordShort);
        assert_eq!(rules.classify(&ad("52e")), VerdictClass::WrongPassword);
        assert_eq!(rules.classify(&verdict(0, b"")), VerdictClass::Success);
    }
}
