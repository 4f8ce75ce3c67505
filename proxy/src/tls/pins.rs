//! Finds the pinned certificates that are about to be renewed.

use rustls::pki_types::CertificateDer;

use super::validity::{Validity, validity};

/// Returns the newest certificate of each subject in a file of pinned certificates. The older ones are left out,
/// because their replacement is already pinned.
pub fn without_successor(pinned: &[CertificateDer<'_>]) -> Vec<Validity> {
    let all: Vec<Validity> = pinned.iter().filter_map(|certificate| validity(certificate).ok()).collect();
    let has_successor =
        |old: &Validity| all.iter().any(|new| new.subject == old.subject && new.not_after_unix > old.not_after_unix);
    all.iter().filter(|pin| !has_successor(pin)).cloned().collect()
}
