//! Detects persistent searches, which a directory never completes.

use crate::control::Control;
use crate::frame::Peek;
use crate::{edit, element, op};

/// RFC 4533 section 2.2.
const SYNC_REQUEST: &[u8] = b"1.3.6.1.4.1.4203.1.9.1.1";
const REFRESH_AND_PERSIST: &[u8] = &[3];
/// draft-ietf-ldapext-psearch.
const PERSISTENT_SEARCH: &[u8] = b"2.16.840.1.113730.3.4.3";
/// LDAP_SERVER_NOTIFICATION_OID ([MS-ADTS] 3.1.1.3.4.1.9).
const NOTIFICATION: &[u8] = b"1.2.840.113556.1.4.528";

/// Returns whether the request asks for all future changes.
pub fn is_endless(frame: &[u8], peek: &Peek) -> bool {
    peek.op == op::SEARCH_REQUEST && edit::split(frame, peek).is_ok_and(|(_, controls)| controls.iter().any(persists))
}

fn persists(control: Control<'_>) -> bool {
    let mode = || element::each(element::each(control.value?).next()?.body).next();
    match control.oid {
        SYNC_REQUEST => mode().is_some_and(|mode| mode.body == REFRESH_AND_PERSIST),
        other => other == PERSISTENT_SEARCH || other == NOTIFICATION,
    }
}
