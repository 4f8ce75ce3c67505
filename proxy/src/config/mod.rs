//! The configuration, and the keys and certificates in the files that it names.

mod load;
mod material;

pub use bindproxy_config::*;
pub use load::{Loaded, load, load_text, load_with};
pub use material::{CertificateExpiry, Material, Pin};
