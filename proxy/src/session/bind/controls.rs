//! Decides which controls of a simple bind may change the directory's answer. Pure.

use zeroize::Zeroizing;

use crate::codec::control::{Control, Controls};
use crate::codec::oid;

/// Controls that only ask for more information in the answer: the authorization identity (RFC 3829), account usability,
/// and Netscape's notes about an expired and an expiring password.
const INFORMATIVE_CONTROLS: [&[u8]; 4] =
    [b"2.16.840.1.113730.3.4.16", b"1.3.6.1.4.1.42.2.27.9.5.8", b"2.16.840.1.113730.3.4.4", b"2.16.840.1.113730.3.4.5"];

/// Returns the password joined with the controls that may decide the bind's answer, or `None` if there are none. The
/// cache hashes that in place of the password, so a refusal is repeated only to binds with the same controls.
///
/// One application may send Alice's correct password with a control that demands a second factor, and be rejected. If
/// the password alone were cached as known-bad, her logins in all other applications would fail too.
pub(super) fn password_with_controls(password: &[u8], controls: Controls<'_>) -> Option<Zeroizing<Vec<u8>>> {
    let mut deciding = controls.iter().filter(may_decide).peekable();
    deciding.peek()?;
    let mut joined = Zeroizing::new(password.to_vec());
    deciding.for_each(|control| joined.extend_from_slice(control.whole));
    joined.extend_from_slice(&(password.len() as u64).to_le_bytes());
    Some(joined)
}

fn may_decide(control: &Control<'_>) -> bool {
    if control.oid == oid::PASSWORD_POLICY {
        // This control normally has no value. With one, OpenLDAP refuses the bind whatever the password is.
        return control.value.is_some();
    }
    control.critical || !(oid::WITHOUT_TRACES.contains(&control.oid) || INFORMATIVE_CONTROLS.contains(&control.oid))
}
