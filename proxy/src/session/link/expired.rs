//! Lets a client change an expired password, on the connection on which the directory has rejected it.

use std::time::Duration;

use super::UpstreamLink;
use super::login::Login;
use crate::codec::name::FoldedName;
use crate::directory_server::connection::implicit_login::who_am_i;
use crate::upstream::attachment::Attachment;

impl UpstreamLink {
    /// Asks the directory whether it has kept a [`Login::Expired`]. If so, the connection is never reused. If not, the
    /// session becomes anonymous.
    ///
    /// The rejection alone proves nothing. Some directories keep the previous login after a failed bind, and on a pooled
    /// connection, that is the login of another client or of the proxy's service account.
    pub(super) async fn confirm_expired_login(&mut self, limit: Duration) {
        let login = std::mem::replace(&mut self.login, Login::Anonymous);
        let (Login::Expired(name), Some(Attachment::Own(own, _))) = (&login, &mut self.attached) else { return };
        own.connection.expired_login = None;
        let Some(place) = own.target().state.capacity.admit_expired_login() else { return };
        match who_am_i(&mut own.connection, limit).await {
            Ok(Some(identity)) if is_identity_of(&identity, name) => {
                own.connection.taint();
                own.connection.expired_login = Some(place);
                self.login = login;
            }
            Ok(_) => {}
            Err(_) => self.drop_connection(),
        }
    }
}

/// Returns whether an answer to "Who am I?" (RFC 4532) names the entry of this bind name.
fn is_identity_of(identity: &str, name: &[u8]) -> bool {
    let dn = identity.strip_prefix("dn:").filter(|dn| !dn.is_empty());
    dn.is_some_and(|dn| FoldedName::new(dn.as_bytes()).as_bytes() == FoldedName::new(name).as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_dn_of_the_bind_name_confirms_the_login() {
        let name = b"UID=Alice, dc=example";
        assert!(is_identity_of("dn:uid=alice,dc=example", name));
        for other in ["", "dn:", "dn:uid=bob,dc=example", "u:alice"] {
            assert!(!is_identity_of(other, name), "{other}");
        }
        assert!(!is_identity_of("dn:", b" "));
    }
}
