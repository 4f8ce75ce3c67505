//! Builds the command that unlocks an account. `docs/unlock.md` shows the same commands.
//!
//! An administrator pastes the command into a shell, and users can often influence their own DN, so the DN must remain
//! data at every layer. The command also contains no character that the terminal output would escape, because that
//! would change its meaning.

use std::fmt::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bindproxy_terminal::needs_escaping;

use crate::api::{AccountReport, Product};

const WITH_CONNECTION: &str = "with the server's address and an administrator's credentials added";

/// The command for one account. The caller supplies the connection and the credentials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Unlock {
    /// The words that follow "run this command" in the sentence.
    how: &'static str,
    pub(super) command: String,
}

impl Unlock {
    /// Returns `None` if the directory or the DN is unknown, or if no command can name the account.
    ///
    /// Commands use the DN, and not the person's login, which comes from a configurable attribute. If that attribute is
    /// not `sAMAccountName`, for example, the login could name a different account.
    pub(super) fn of(account: &AccountReport) -> Option<Self> {
        let product = account.server.product?;
        let dn = account.dn.as_deref()?;
        // A shell would truncate the argument at a NUL byte.
        if dn.contains('\0') {
            return None;
        }
        let (how, command) = match product {
            // A lockout may exist only on a replica, so deleting its attribute would fail at the provider. With
            // delta-syncrepl, a replica keeps its failures unless the request names them, and one typo would lock the
            // account again.
            Product::OpenLdap => (
                "with the address of a writable server and credentials with manage access added",
                ldapmodify(dn, &["replace: pwdAccountLockedTime", "-", "replace: pwdFailureTime"]) + " -e relax",
            ),
            Product::DirectoryServer389 => {
                let changes =
                    ["replace: passwordRetryCount", "passwordRetryCount: 0", "-", "replace: accountUnlockTime"];
                (WITH_CONNECTION, ldapmodify(dn, &changes))
            }
            Product::ActiveDirectory => {
                ("in PowerShell", format!("Unlock-ADAccount -Identity {}", powershell_string(dn)))
            }
            Product::Samba => {
                let filter = format!("(distinguishedName={})", filter_value(dn));
                ("as root on a domain controller", format!("samba-tool user unlock --filter={}", shell_word(&filter)))
            }
            Product::FreeIpa => {
                let login = free_ipa_login(dn)?;
                let end_of_options = if login.starts_with('-') { "-- " } else { "" };
                ("as a FreeIPA administrator", format!("ipa user-unlock {end_of_options}{}", shell_word(login)))
            }
            Product::OpenDj => (
                WITH_CONNECTION,
                format!("manage-account clear-authentication-failure-times --targetDN={}", shell_word(dn)),
            ),
        };
        Some(Self { how, command })
    }

    /// The sentence ends with the command, so that no punctuation is copied with it.
    pub(super) fn sentence(&self) -> String {
        format!("To unlock the account, run this command {}: {}", self.how, self.command)
    }
}

fn ldapmodify(dn: &str, changes: &[&str]) -> String {
    let mut lines = vec![shell_word(&ldif_dn(dn)), shell_word("changetype: modify")];
    lines.extend(changes.iter().copied().map(shell_word));
    format!(r"printf '%s\n' {} | ldapmodify", lines.join(" "))
}

/// `ipa user-unlock` finds only users. For a system account with the same `uid`, it would unlock the wrong entry.
fn free_ipa_login(dn: &str) -> Option<&str> {
    let (login, _) = dn.strip_prefix("uid=")?.split_once(",cn=users,cn=accounts,")?;
    // FreeIPA allows none of the characters that a DN escapes or separates with.
    if login.contains(['\\', '"', ',', '+']) { None } else { Some(login) }
}

/// Returns true if the character would not survive being displayed and copied.
fn is_invisible(character: char) -> bool {
    needs_escaping(character) || (character.is_whitespace() && character != ' ')
}

/// Writes the first line of an LDIF record, in base64 where RFC 2849 requires or recommends it.
fn ldif_dn(dn: &str) -> String {
    let is_printable = dn.bytes().all(|byte| matches!(byte, b' '..=b'~'));
    if is_printable && !dn.starts_with([' ', ':', '<']) && !dn.ends_with(' ') {
        format!("dn: {dn}")
    } else {
        format!("dn:: {}", STANDARD.encode(dn))
    }
}

/// Escapes a value in a search filter (RFC 4515 section 3).
fn filter_value(text: &str) -> String {
    let mut value = String::new();
    for character in text.chars() {
        if matches!(character, '\\' | '(' | ')' | '*') || is_invisible(character) {
            for byte in character.to_string().bytes() {
                let _ = write!(value, r"\{byte:02x}");
            }
        } else {
            value.push(character);
        }
    }
    value
}

/// Quotes one argument for a POSIX shell.
///
/// Invisible characters need `$'...'`. Quotes are written in octal there, so a shell without that syntax still reads a
/// single quoted word.
fn shell_word(text: &str) -> String {
    if !text.contains(is_invisible) {
        return format!("'{}'", text.replace('\'', r"'\''"));
    }
    let mut escaped = String::new();
    for character in text.chars() {
        if matches!(character, '\\' | '\'') || is_invisible(character) {
            for byte in character.to_string().bytes() {
                let _ = write!(escaped, r"\{byte:03o}");
            }
        } else {
            escaped.push(character);
        }
    }
    format!("$'{escaped}'")
}

/// Quotes one argument for PowerShell, which also ends a string at a typographic single quote.
fn powershell_string(text: &str) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        if matches!(character, '\'' | '\u{2018}'..='\u{201b}') {
            escaped.extend([character, character]);
        } else if is_invisible(character) {
            let _ = write!(escaped, "' + [char]0x{:04x} + '", u32::from(character));
        } else {
            escaped.push(character);
        }
    }
    if text.contains(is_invisible) { format!("('{escaped}')") } else { format!("'{escaped}'") }
}

#[cfg(test)]
mod tests {
    use bindproxy_terminal::whole;

    use super::*;
    use crate::api::ServerFacts;

    const PRODUCTS: [Product; 6] = [
        Product::OpenLdap,
        Product::DirectoryServer389,
        Product::ActiveDirectory,
        Product::Samba,
        Product::FreeIpa,
        Product::OpenDj,
    ];

    fn command(product: Product, dn: &str) -> Option<String> {
        let server = ServerFacts { product: Some(product), ..ServerFacts::default() };
        let account = AccountReport { dn: Some(dn.to_owned()), server, ..AccountReport::default() };
        Unlock::of(&account).map(|unlock| unlock.command)
    }

    fn free_ipa_dn(login: &str) -> String {
        format!("uid={login},cn=users,cn=accounts,dc=example,dc=org")
    }

    #[test]
    fn the_manual_shows_the_command_for_every_directory() {
        let page = include_str!("../../../../docs/unlock.md");
        for product in PRODUCTS {
            let dn = match product {
                Product::OpenLdap | Product::DirectoryServer389 | Product::OpenDj => {
                    "uid=alice,ou=people,dc=example,dc=org".to_owned()
                }
                Product::ActiveDirectory | Product::Samba => "CN=alice,CN=Users,DC=example,DC=test".to_owned(),
                Product::FreeIpa => free_ipa_dn("alice"),
            };
            let expected = command(product, &dn).unwrap();
            assert!(page.lines().any(|line| line.trim_end_matches(" \\") == expected), "{expected}");
        }
    }

    #[test]
    fn a_shell_reads_any_text_as_one_literal_argument() {
        assert_eq!(shell_word("-a $(id) `id` \"b\" \\ !c"), "'-a $(id) `id` \"b\" \\ !c'");
        assert_eq!(shell_word("a';id;'"), r"'a'\'';id;'\'''");
        assert_eq!(shell_word("a\n1'\\$b\u{202e}"), r"$'a\0121\047\134$b\342\200\256'");
    }

    #[test]
    fn powershell_reads_any_text_as_one_literal_argument() {
        assert_eq!(powershell_string("-a $(id) `n \"b\""), "'-a $(id) `n \"b\"'");
        assert_eq!(powershell_string("a';id;'"), "'a'';id;'''");
        for quote in ['\u{2018}', '\u{2019}', '\u{201a}', '\u{201b}'] {
            assert_eq!(powershell_string(&format!("a{quote};id")), format!("'a{quote}{quote};id'"));
        }
        assert_eq!(powershell_string("\na'\u{a0}"), "('' + [char]0x000a + 'a''' + [char]0x00a0 + '')");
    }

    #[test]
    fn ldif_uses_base64_unless_the_dn_is_a_safe_string() {
        for (dn, expected) in [
            (r"cn=-O'Neil\, $a", r"dn: cn=-O'Neil\, $a"),
            ("cn=a\ndelete: cn", "dn:: Y249YQpkZWxldGU6IGNu"),
            ("cn=Zoë", "dn:: Y249Wm/Dqw=="),
            (r"cn=a\ ", "dn:: Y249YVwg"),
            (" a", "dn:: IGE="),
            (":a", "dn:: OmE="),
            ("<a", "dn:: PGE="),
        ] {
            assert_eq!(ldif_dn(dn), expected);
        }
    }

    #[test]
    fn each_unlock_command_quotes_the_name_for_both_the_shell_and_the_ldap_tool() {
        const DN: &str = r"cn=-a'$(b)\,*";
        for (product, expected) in [
            (Product::OpenLdap, r"printf '%s\n' 'dn: cn=-a'\''$(b)\,*' 'changetype: modify' "),
            (Product::DirectoryServer389, r"printf '%s\n' 'dn: cn=-a'\''$(b)\,*' 'changetype: modify' "),
            (Product::ActiveDirectory, r" -Identity 'cn=-a''$(b)\,*'"),
            (Product::Samba, r" --filter='(distinguishedName=cn=-a'\''$\28b\29\5c,\2a)'"),
            (Product::OpenDj, r" --targetDN='cn=-a'\''$(b)\,*'"),
        ] {
            let actual = command(product, DN).unwrap();
            assert!(actual.contains(expected), "{actual}");
        }
        assert_eq!(command(Product::FreeIpa, &free_ipa_dn("-a'$b")).unwrap(), r"ipa user-unlock -- '-a'\''$b'");
    }

    #[test]
    fn escaping_for_the_terminal_does_not_change_a_command() {
        for product in PRODUCTS {
            let actual = command(product, &free_ipa_dn("a\r\n\t\u{1b}[2J\u{9b}\u{202e}")).unwrap();
            assert_eq!(whole(&actual), actual);
        }
    }

    #[test]
    fn no_unlock_command_is_offered_if_it_could_name_another_account() {
        for product in PRODUCTS {
            assert_eq!(command(product, &free_ipa_dn("admin\0a")), None);
        }
        assert_eq!(command(Product::FreeIpa, "uid=admin,cn=sysaccounts,cn=etc,dc=example,dc=org"), None);
        assert_eq!(command(Product::FreeIpa, &free_ipa_dn(r"admin\")), None);
        assert_eq!(Unlock::of(&AccountReport::default()), None);
    }
}
