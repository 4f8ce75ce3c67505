//! Determines the roles of a domain controller: whether it is read-only, and whether it is the PDC emulator.

use bindproxy_codec::search::{Entry, Search};

/// The attribute of the rootDSE with the DN of the controller's own settings.
pub const NAME: &str = "dsServiceName";
/// The attribute of the domain's entry with the [`NAME`] of its PDC emulator ([MS-ADTS] 3.1.1.1.11).
pub(super) const PDC_EMULATOR: &str = "fSMORoleOwner";
/// This attribute is not replicated, so each controller has its own count.
pub(super) const FAILURE_COUNTER: &str = "badPwdCount";
const READ_ONLY: &str = "msDS-isRODC";
/// LDAP_CAP_ACTIVE_DIRECTORY_PARTIAL_SECRETS_OID ([MS-ADTS] 3.1.1.3.4.3).
const PARTIAL_SECRETS: &str = "1.2.840.113556.1.4.1920";

/// Returns the search for the role of the controller with this [`NAME`]. Samba's rootDSE does not report the role.
pub fn role_search(name: &str) -> Search {
    Search::of_entry(name, &[READ_ONLY])
}

/// `entry` is a rootDSE, or the answer to [`role_search`].
pub fn is_read_only(entry: &Entry) -> bool {
    entry.has_value(READ_ONLY, "TRUE") || entry.has_value("supportedCapabilities", PARTIAL_SECRETS)
}

/// Returns `DC1` for the [`NAME`] `CN=NTDS Settings,CN=DC1,CN=Servers,...`.
pub fn short_name(name: &str) -> &str {
    name.split(',').nth(1).and_then(|part| part.split_once('=')).map_or(name, |(_, server)| server)
}
