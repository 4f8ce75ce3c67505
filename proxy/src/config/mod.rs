//! The configuration, and the keys and certificates in the files that it names.

mod load;
mod material;
mod written_files;

pub use bindproxy_config::*;
pub use load::{Loaded, load, load_contents, load_text, load_with, watched_files};
pub use material::{CertificateExpiry, CertificateRole, Material, Pin, Remote};
pub use written_files::{unwritable_audit_file, unwritable_state_folder};
