//! What the directory answers to the requests of one connection.

use bindproxy::codec::element::{self, Element};
use bindproxy::codec::frame::Peek;
use bindproxy::codec::{code, oid, op};

use super::{Account, Bind, DOMAIN, Method, SUFFIX, State, ntlm};
use crate::{ber, request};

const NOT_BOUND: &str = "000004DC: LdapErr: DSID-0C090A5C, comment: In order to perform this operation a successful \
                         bind must be completed on the connection., data 0, v4563";

pub(super) struct Session {
    connection: u64,
    account: Option<Account>,
    challenged: bool,
    has_logged_in: bool,
}

/// The fields that bind responses have in common. A Sicily response has the server's credentials
/// where others have the matched DN.
struct Verdict {
    code: u32,
    credentials: Vec<u8>,
    diagnostic: String,
}

impl Verdict {
    fn success(credentials: impl Into<Vec<u8>>) -> Self {
        Self { code: code::SUCCESS, credentials: credentials.into(), diagnostic: String::new() }
    }

    fn refused(data: &str) -> Self {
        let diagnostic =
            format!("80090308: LdapErr: DSID-0C090439, comment: AcceptSecurityContext error, data {data}, v4563");
        Self { code: code::INVALID_CREDENTIALS, credentials: Vec::new(), diagnostic }
    }
}

impl Session {
    /// A connection that the handshake already bound to `account`, if there is one.
    pub(super) fn new(connection: u64, account: Option<Account>) -> Self {
        Self { connection, account, challenged: false, has_logged_in: false }
    }

    /// The messages that answer a request; `None` ends the connection.
    pub(super) fn answer(&mut self, state: &State, frame: &[u8], peek: &Peek) -> Option<Vec<u8>> {
        let id = peek.message_id;
        let body = element::take(&mut &frame[peek.op_offset..peek.total]).ok()?.body;
        let result = |tag| {
            let (code, text) = match self.account {
                None => (code::OPERATIONS_ERROR, NOT_BOUND),
                Some(_) => (code::UNWILLING_TO_PERFORM, "this directory only knows binds and searches"),
            };
            Some(request::message(id, &ldap_result(tag, code, b"", text, &[])))
        };
        match peek.op {
            op::BIND_REQUEST => self.bind(state, id, body),
            op::SEARCH_REQUEST => self.search(id, body),
            op::EXTENDED_REQUEST => self.extended(id, body),
            op::MODIFY_REQUEST => result(op::MODIFY_RESPONSE),
            op::ADD_REQUEST => result(op::ADD_RESPONSE),
            op::DELETE_REQUEST => result(op::DELETE_RESPONSE),
            op::MODIFY_DN_REQUEST => result(op::MODIFY_DN_RESPONSE),
            op::COMPARE_REQUEST => result(op::COMPARE_RESPONSE),
            op::ABANDON_REQUEST => Some(Vec::new()),
            _ => None,
        }
    }

    fn bind(&mut self, state: &State, id: u32, mut body: &[u8]) -> Option<Vec<u8>> {
        self.account = None;
        let challenged = std::mem::take(&mut self.challenged);
        element::take(&mut body).ok()?;
        let mut name = String::from_utf8_lossy(element::take(&mut body).ok()?.body).into_owned();
        let Element { tag, body: credentials, .. } = element::take(&mut body).ok()?;
        let (method, verdict) = match tag {
            0x80 => (Method::Simple, self.simple(state, &name, credentials)),
            0xA3 => {
                let diagnostic = "00002027: LdapErr: DSID-0C0905ED, comment: Invalid Authentication method, data 0, \
                                  v4563";
                let code = code::AUTH_METHOD_NOT_SUPPORTED;
                (Method::Sasl, Verdict { code, credentials: Vec::new(), diagnostic: diagnostic.to_owned() })
            }
            0x89 => (Method::PackageDiscovery, Verdict::success("NTLM")),
            0x8A => {
                self.challenged = true;
                (Method::NtlmNegotiate, Verdict::success(ntlm::challenge()))
            }
            0x8B => {
                name = ntlm::user(credentials).unwrap_or_default();
                let known = state.accounts.iter().find(|account| account.name.eq_ignore_ascii_case(&name));
                let verdict = match known {
                    _ if !challenged => Verdict::refused("57"),
                    None => Verdict::refused("52e"),
                    Some(account) => self.log_in(account),
                };
                (Method::NtlmResponse, verdict)
            }
            _ => return None,
        };
        self.has_logged_in |= self.account.is_some();
        let Verdict { code, credentials, diagnostic } = verdict;
        state.binds.lock().push(Bind { connection: self.connection, method, name, code });
        Some(request::message(id, &ldap_result(op::BIND_RESPONSE, code, &credentials, &diagnostic, &[])))
    }

    fn simple(&mut self, state: &State, name: &str, password: &[u8]) -> Verdict {
        if password.is_empty() {
            return Verdict::success("");
        }
        let named = |account: &&Account| {
            [format!("{DOMAIN}\\{}", account.name), format!("{}@corp.example", account.name), account.dn()]
                .iter()
                .any(|form| form.eq_ignore_ascii_case(name))
        };
        match state.accounts.iter().find(named) {
            Some(account) if account.refusal.is_some() || account.password.as_bytes() == password => {
                self.log_in(account)
            }
            _ => Verdict::refused("52e"),
        }
    }

    fn log_in(&mut self, account: &Account) -> Verdict {
        if let Some(data) = account.refusal {
            return Verdict::refused(data);
        }
        self.account = Some(account.clone());
        Verdict::success("")
    }

    /// Everybody may read the rootDSE. A client that is bound gets one entry at any other base.
    fn search(&self, id: u32, mut body: &[u8]) -> Option<Vec<u8>> {
        let base = String::from_utf8_lossy(element::take(&mut body).ok()?.body).into_owned();
        let scope = element::take(&mut body).ok()?.body;
        let done = |code, text| request::message(id, &ldap_result(op::SEARCH_RESULT_DONE, code, b"", text, &[]));
        let entry = |attributes: &[(&str, &[&str])]| {
            let attributes: Vec<u8> = attributes
                .iter()
                .flat_map(|(name, values)| {
                    let values: Vec<u8> = values.iter().flat_map(ber::octets).collect();
                    ber::sequence(&[&ber::octets(name), &ber::element(0x31, &values)])
                })
                .collect();
            let entry =
                ber::constructed(op::SEARCH_RESULT_ENTRY, &[&ber::octets(&base), &ber::sequence(&[&attributes])]);
            [request::message(id, &entry), done(code::SUCCESS, "")].concat()
        };
        Some(if base.is_empty() && scope == [0] {
            entry(&[
                ("defaultNamingContext", &[SUFFIX]),
                ("namingContexts", &[SUFFIX]),
                ("supportedLDAPVersion", &["3", "2"]),
                ("supportedCapabilities", &["1.2.840.113556.1.4.800"]),
                ("supportedExtension", &[request::WHO_AM_I]),
            ])
        } else if self.account.is_none() {
            done(code::OPERATIONS_ERROR, NOT_BOUND)
        } else {
            entry(&[("distinguishedName", &[&base])])
        })
    }

    fn extended(&self, id: u32, mut body: &[u8]) -> Option<Vec<u8>> {
        let name = element::take(&mut body).ok()?.body;
        let operation = if name == request::WHO_AM_I.as_bytes() {
            let identity = self.account.as_ref().map(Account::identity).unwrap_or_default();
            let value = ber::element(0x8B, identity.as_bytes());
            ldap_result(op::EXTENDED_RESPONSE, code::SUCCESS, b"", "", &value)
        } else if name == oid::FAST_BIND {
            // Fast bind mode is refused on a connection that has already logged in ([MS-ADTS] 3.1.1.3.4.2.1).
            let code = if self.has_logged_in { code::UNWILLING_TO_PERFORM } else { code::SUCCESS };
            ldap_result(op::EXTENDED_RESPONSE, code, b"", "", &[])
        } else {
            let text = "0000203D: LdapErr: DSID-0C090F84, comment: Unknown extended request OID, data 0, v4563";
            ldap_result(op::EXTENDED_RESPONSE, code::PROTOCOL_ERROR, b"", text, &[])
        };
        Some(request::message(id, &operation))
    }
}

fn ldap_result(tag: u8, code: u32, matched: &[u8], diagnostic: &str, more: &[u8]) -> Vec<u8> {
    let code = ber::integer(10, i32::try_from(code).expect("a result code"));
    ber::constructed(tag, &[&code, &ber::octets(matched), &ber::octets(diagnostic), more])
}
