//! Loads the hashing keys, the service account's password, and the admin token.

use std::path::Path;

use bindproxy_config::secret::{self, AdminToken, DirectoryLogin, DirectoryPassword, HashKey, PasswordDoubt};
use bindproxy_config::{Directory, Report};

use super::file::contents;

/// A shorter token can be guessed over the network.
const SHORT_TOKEN_BYTES: usize = 16;

pub(super) struct Secrets<'a> {
    pub(super) report: &'a mut Report,
}

impl Secrets<'_> {
    pub(super) fn hash_key(&mut self, path: &str, file: Option<&Path>) -> Option<HashKey> {
        let file = file?;
        let remedy = "create one with `head -c 32 /dev/urandom | base64`";
        if ends_with_a_key(file) && !file.exists() {
            // The message does not quote the field's value, because the value is the secret itself.
            self.report.problem(
                path,
                &[],
                "this looks like the key itself",
                "save it in a file and specify the file's path",
            );
            return None;
        }
        self.text((path, file), HashKey::from_file_contents, remedy)
    }

    /// Reads the name and the password, even if one of them has a problem, so that all problems are reported.
    pub(super) fn directory_login(&mut self, directory: &Directory) -> Option<DirectoryLogin> {
        let name = match &directory.bind_dn_file {
            Some(file) => self.text(
                ("directory.bindDNFile", file),
                secret::account_name,
                "save the name of the account in it, as in `cn=bindproxy,dc=corp,dc=example`",
            ),
            None => directory.bind_dn.clone(),
        };
        let password = directory.password_file.as_deref().and_then(|file| {
            let (path, remedy) = ("directory.passwordFile", "save the password of the account in it");
            let password = self.text((path, file), DirectoryPassword::from_file_contents, remedy)?;
            for doubt in PasswordDoubt::of(&password) {
                let remedy = "it is sent unchanged, and an incorrect password counts against the account: unless this \
                    is intended, save only the password, as UTF-8";
                self.report.warning(path, &[], format!("{}: {doubt}", file.display()), remedy);
            }
            Some(password)
        });
        Some(DirectoryLogin { name: name?, password: password? })
    }

    /// Reads a file that holds neither certificates nor their keys.
    fn text<T, E: std::fmt::Display>(
        &mut self,
        (path, file): (&str, &Path),
        parse: impl FnOnce(&[u8]) -> Result<T, E>,
        remedy: &str,
    ) -> Option<T> {
        let contents = contents(self.report, path, file)?;
        match parse(&contents) {
            Ok(value) => Some(value),
            Err(error) => {
                self.report.problem(path, &[], format!("{}: {error}", file.display()), remedy);
                None
            }
        }
    }

    pub(super) fn admin_token(&mut self, file: Option<&Path>) -> Option<AdminToken> {
        let path = "admin.tokenFile";
        let file = file?;
        let contents = contents(self.report, path, file)?;
        let remedy = "use one random word, such as the output of `openssl rand -hex 32`";
        match AdminToken::from_file_contents(&contents) {
            Ok(token) => {
                if secret::token(&contents).is_ok_and(|token| token.len() < SHORT_TOKEN_BYTES) {
                    let cause = format!("{}: it is shorter than {SHORT_TOKEN_BYTES} characters", file.display());
                    self.report.warning(path, &[], cause, remedy);
                }
                Some(token)
            }
            Err(error) => {
                self.report.problem(path, &[], format!("{}: {error}", file.display()), remedy);
                None
            }
        }
    }
}

/// Returns whether the field contains a key instead of the path of its file. Base64 has slashes, so the key may look
/// like several path components. Only the end is examined, because the configuration's folder has been prepended to a
/// relative path.
fn ends_with_a_key(file: &Path) -> bool {
    let path = file.as_os_str().as_encoded_bytes();
    [44, 43].into_iter().any(|length| {
        path.len()
            .checked_sub(length)
            .and_then(|start| path.get(start..))
            .is_some_and(|end| HashKey::from_file_contents(end).is_ok())
    })
}
