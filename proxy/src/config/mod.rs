//! The configuration, and the keys and certificates in the files that it names.

mod load;
mod material;
mod written_files;

pub use bindproxy_config::*;
pub use load::{Loaded, load, load_text, load_with};
pub use material::{CertificateExpiry, Material, Pin};
pub use written_files::{unwritable_audit_file, unwritable_state_folder};
