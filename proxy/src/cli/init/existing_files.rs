//! Checks that the files that `init` is going to write do not replace existing ones.

use std::path::Path;

use super::inputs::{InputFile, Inputs, Platform};
use super::setup::{self, CA_FILE, CERTIFICATE_FILE, KEY_FILE, PASSWORD_FILE};
use super::trust::{Server, Verification};
use crate::cli::error::InitError;
use crate::cli::output::{
    CONFIGURATION_FILE, HASH_KEY_FILE, Layout, NewFile, Output, STATE_FILE, TOKEN_FILE, manifest_file,
};

impl NewFile {
    pub(super) fn copied_from(self, original: Option<&InputFile>) -> Self {
        Self { original: original.map(|file| file.path.clone()), ..self }
    }
}

impl Output {
    pub(super) fn at(folder: &Path, platform: &Platform) -> Result<Self, InitError> {
        Self::new(folder, matches!(platform, Platform::Host(_)))
    }

    /// Fails early, so that an `init` that cannot finish does not send the service account's password. [`Self::write`]
    /// checks again.
    pub(super) fn reject_existing(&self, inputs: &Inputs) -> Result<(), InitError> {
        match &inputs.platform {
            Platform::Kubernetes(name) => self.is_in_place(&manifest_file(name), None).map(drop),
            Platform::Host(_) => {
                let mut files = Vec::from([CONFIGURATION_FILE, HASH_KEY_FILE, TOKEN_FILE].map(|name| (name, None)));
                // The new hashing key could not open an existing state file.
                files.extend((self.layout == Layout::Private).then_some((STATE_FILE, None)));
                files.extend(inputs.ca.as_ref().map(|ca| (CA_FILE, Some(&ca.file))));
                files.extend(inputs.account.as_ref().map(|account| (PASSWORD_FILE, account.password_file.as_ref())));
                if let Some(tls) = &inputs.server_tls {
                    files.extend([(CERTIFICATE_FILE, Some(&tls.certificate)), (KEY_FILE, Some(&tls.key))]);
                }
                for (name, original) in files {
                    self.is_in_place(name, original.map(|file| file.path.as_path()))?;
                }
                Ok(())
            }
        }
    }

    pub(super) fn reject_existing_pins(&self, servers: &[Server]) -> Result<(), InitError> {
        for server in servers.iter().filter(|server| matches!(server.verification, Verification::Pinned(_))) {
            self.is_in_place(&setup::pin_file(server), None)?;
        }
        Ok(())
    }
}
