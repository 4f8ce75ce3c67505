//! Imitates the answers in which a Windows domain controller differs from Samba. The message texts are those that
//! Windows users have reported.

use std::collections::BTreeMap;

use bindproxy::codec::{code, element, oid, op};

use crate::front::{Entry, Request};
use crate::samba::DOMAIN;
use crate::{ber, request};

/// The password of every account in the trusted domain.
pub const TRUSTED_PASSWORD: &str = "right";
const OUTSIDE_THE_DIRECTORY: &str = "000020D6: SvcErr: DSID-031007E5, problem 5012 (DIR_ERROR), data 0\n\0";
const OTHER_ERROR: &str = "00002120: SvcErr: DSID-031402FD, problem 5012 (DIR_ERROR), data 0\n\0";
const NO_CERTIFICATE: &str = "00000000: LdapErr: DSID-0C0915EA, comment: Error initializing SSL/TLS, data 0, v4563\0";
/// LDAP_CAP_ACTIVE_DIRECTORY_PARTIAL_SECRETS_OID.
const READ_ONLY: &str = "1.2.840.113556.1.4.1920";

/// How all controllers behave. A test may change it at any time.
#[derive(Debug, Default)]
pub struct Windows {
    /// Whether there is a trusted domain, whose accounts log in as `PARTNER\name`.
    pub has_trust: bool,
    /// The failures that the trusted domain has counted, by bind name.
    pub trusted_failures: BTreeMap<String, usize>,
    /// The error sub-code with which each of these bind names is rejected, whatever the password. An example is `52f`
    /// for Protected Users.
    pub restricted: BTreeMap<String, &'static str>,
    /// Searches at and below this DN get result 1, which here does not mean that the entry is missing.
    pub broken_base: Option<String>,
    /// The lockout threshold that the domain shows. It does not affect when accounts are locked.
    pub shown_threshold: Option<u32>,
    pub hides_role: bool,
    pub is_read_only: bool,
}

impl Windows {
    /// Returns the imitated Windows answer, if the request must not be forwarded to Samba.
    pub(super) fn answer(&mut self, request: &Request) -> Option<Vec<u8>> {
        let result = |tag, code: u32, text: &str| {
            let code = ber::integer(element::ENUMERATED, code.try_into().expect("a result code"));
            let result = ber::constructed(tag, &[&code, &ber::octets(""), &ber::octets(text)]);
            Some(request::message(request.message_id(), &result))
        };
        match request.op() {
            op::BIND_REQUEST => match self.log_in(request.login()?)? {
                Ok(()) => result(op::BIND_RESPONSE, code::SUCCESS, ""),
                Err(data) => {
                    let text = "80090308: LdapErr: DSID-0C090439, comment: AcceptSecurityContext error";
                    result(op::BIND_RESPONSE, code::INVALID_CREDENTIALS, &format!("{text}, data {data}, v4563\0"))
                }
            },
            op::EXTENDED_REQUEST if request.parts()[0] == oid::START_TLS => {
                result(op::EXTENDED_RESPONSE, code::UNAVAILABLE, NO_CERTIFICATE)
            }
            op::SEARCH_REQUEST => {
                let base = String::from_utf8_lossy(request.parts()[0]).to_lowercase();
                let names_domain = base.rsplit(',').next().is_some_and(|last| last.trim().starts_with("dc="));
                if !(base.is_empty() || base.starts_with('<') || names_domain) {
                    result(op::SEARCH_RESULT_DONE, code::OPERATIONS_ERROR, OUTSIDE_THE_DIRECTORY)
                } else if self.broken_base.as_ref().is_some_and(|broken| base.ends_with(&broken.to_lowercase())) {
                    result(op::SEARCH_RESULT_DONE, code::OPERATIONS_ERROR, OTHER_ERROR)
                } else if self.has_trust && base.starts_with("cn=system,") && request.asks_for("trustDirection") {
                    let trust = Entry {
                        dn: format!("CN=partner.test,CN=System,{DOMAIN}"),
                        attributes: vec![("trustDirection".to_owned(), vec![b"3".to_vec()])],
                    };
                    let entry = request::message(request.message_id(), &trust.operation());
                    Some([entry, result(op::SEARCH_RESULT_DONE, code::SUCCESS, "")?].concat())
                } else {
                    None
                }
            }
            _ => None,
        }
    }

    /// Returns `None` for a name whose password Samba checks. Otherwise returns success, or the error sub-code of the
    /// rejection.
    fn log_in(&mut self, (name, password): (String, String)) -> Option<Result<(), &'static str>> {
        if !(self.has_trust && name.starts_with("PARTNER\\")) {
            return self.restricted.get(&name).copied().map(Err);
        }
        if password == TRUSTED_PASSWORD {
            return Some(Ok(()));
        }
        *self.trusted_failures.entry(name).or_default() += 1;
        Some(Err("52e"))
    }

    pub(super) fn edit(&self, entry: &mut Entry) {
        let is_hidden = |name: &str| name == "vendorName" || (self.hides_role && name == "fSMORoleOwner");
        entry.attributes.retain(|(name, _)| !is_hidden(name));
        if let Some(threshold) = self.shown_threshold {
            entry.replace("lockoutThreshold", &threshold.to_string());
        }
        for (_, values) in entry.attributes.iter_mut().filter(|(name, _)| name == "supportedCapabilities") {
            values.extend(self.is_read_only.then(|| READ_ONLY.into()));
        }
    }
}
