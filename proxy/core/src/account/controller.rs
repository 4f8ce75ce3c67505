//! Tells a read-only domain controller from a writable one.

use bindproxy_codec::search::{Entry, Search};

/// The attribute of the rootDSE with the DN of the controller's own settings.
pub const NAME: &str = "dsServiceName";
const READ_ONLY: &str = "msDS-isRODC";
/// LDAP_CAP_ACTIVE_DIRECTORY_PARTIAL_SECRETS_OID ([MS-ADTS] 3.1.1.3.4.3).
const PARTIAL_SECRETS: &str = "1.2.840.113556.1.4.1920";

/// Returns the search for the role of the controller with this [`NAME`]. Samba's rootDSE does not tell it.
#[must_use]
pub fn role_search(name: &str) -> Search {
    Search::of_entry(name, &[READ_ONLY])
}

/// `entry` is a rootDSE, or the answer to [`role_search`].
#[must_use]
pub fn is_read_only(entry: &Entry) -> bool {
    entry.has_value(READ_ONLY, "TRUE") || entry.has_value("supportedCapabilities", PARTIAL_SECRETS)
}
