//! Encodes the steps of a test script as LDAP requests, and says which requests must be answered.

use bindproxy::codec::op;

use super::step::{ACCOUNTS, Change, Kind, Login, PASSWORDS, Request, Step};
use crate::ldap::Frame;
use crate::request::{self, Scope};
use crate::samba::unicode_password;
use crate::{active_directory, ber};

/// An account that failed binds do not lock.
#[derive(Clone, Debug)]
pub struct Account {
    pub dn: String,
    /// `objectSid` where the directory has one.
    pub sid: Vec<u8>,
}

pub type Accounts = [Account; ACCOUNTS];

/// A request with its message ID.
#[derive(Clone, Debug)]
pub struct Sent {
    /// The script's request that was encoded. `None` for the searches and large requests of `Work`, and for requests
    /// that the test itself adds.
    pub request: Option<Request>,
    pub tag: u8,
    pub id: u32,
    pub octets: Vec<u8>,
    pub answered: Answered,
}

impl Sent {
    /// A request that the test itself adds.
    pub fn new(id: u32, operation: &[u8]) -> Self {
        Self::with(id, operation, &[])
    }

    pub fn with(id: u32, operation: &[u8], controls: &[Vec<u8>]) -> Self {
        Self {
            request: None,
            tag: operation[0],
            id,
            octets: request::message_with(id, operation, controls),
            answered: Answered::Always,
        }
    }

    /// Whether a message with this tag is an answer to a request of this kind.
    pub fn is_answered_by(&self, tag: u8) -> bool {
        match self.tag {
            op::SEARCH_REQUEST => matches!(
                tag,
                op::SEARCH_RESULT_ENTRY
                    | op::SEARCH_RESULT_REFERENCE
                    | op::SEARCH_RESULT_DONE
                    | op::INTERMEDIATE_RESPONSE
            ),
            request => tag == request + 1,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answered {
    Always,
    /// The request may stay unanswered: it was abandoned, or a bind followed before its answer (RFC 4511 section
    /// 4.2.1).
    Perhaps,
    Never,
}

/// The requests of a step, grouped into writes. Each write is sent after the previous one has been answered.
pub fn writes(step: &Step, kind: Kind, accounts: &Accounts, mut next_id: impl FnMut() -> u32) -> Vec<Vec<Sent>> {
    let sent = |request: Request, id: u32, answered| {
        let (operation, controls) = operation(request, kind, accounts);
        let octets = request::message_with(id, &operation, &controls);
        Sent { request: Some(request), tag: operation[0], id, octets, answered }
    };
    match step {
        Step::Idle | Step::Work(..) | Step::StartTls | Step::Unbind | Step::HangUp | Step::Outage => Vec::new(),
        Step::Ask(requests) => {
            requests.iter().map(|&request| vec![sent(request, next_id(), Answered::Always)]).collect()
        }
        Step::Pipeline(requests) => {
            let last_bind = requests.iter().rposition(|request| request.is_bind()).unwrap_or(0);
            let answered = |at| if at < last_bind { Answered::Perhaps } else { Answered::Always };
            vec![requests.iter().enumerate().map(|(at, &request)| sent(request, next_id(), answered(at))).collect()]
        }
        Step::SameId(requests) => {
            let id = next_id();
            vec![requests.iter().map(|&request| sent(request, id, Answered::Always)).collect()]
        }
        Step::Abandon(request) => {
            let (id, abandon) = (next_id(), next_id());
            // 389 DS may process the abandon late, and would then abandon a bind with the same message ID.
            let again = if kind == Kind::DirectoryServer389 { next_id() } else { id };
            vec![vec![
                sent(Request::RootDse, id, Answered::Perhaps),
                Sent { answered: Answered::Never, ..Sent::new(abandon, &request::abandon(id)) },
                sent(*request, again, Answered::Always),
            ]]
        }
    }
}

fn operation(request: Request, kind: Kind, accounts: &Accounts) -> (Vec<u8>, Vec<Vec<u8>>) {
    let everything = request::present("objectClass");
    let bind =
        |version, Login { user, password }| request::bind_version(version, &accounts[user].dn, PASSWORDS[password]);
    let sicily = |choice: u8, name: &str, credentials: &[u8]| {
        ber::constructed(0x60, &[&ber::integer(2, 3), &ber::octets(name), &ber::element(choice, credentials)])
    };
    let mut controls = Vec::new();
    let operation = match request {
        Request::WhoAmI => request::extended(request::WHO_AM_I, None),
        Request::RootDse => request::search("", Scope::Base, &everything, &["namingContexts"], 0),
        Request::Entry(user) => request::search(&accounts[user].dn, Scope::Base, &everything, &["cn"], 0),
        Request::Compare(user) => request::compare(&accounts[user].dn, "cn", "nobody"),
        Request::Unknown => request::extended("1.2.3.4.5.6", Some(b"value")),
        Request::Bind(login) => bind(3, login),
        Request::BindWithPolicy(login) => {
            controls.push(request::control(request::PASSWORD_POLICY, false, None));
            bind(3, login)
        }
        Request::BindWithUnknownControl(login) => {
            controls.push(request::control("1.2.3.4.5.6", true, None));
            bind(3, login)
        }
        Request::BindVersion(version, login) => bind(version, login),
        Request::Anonymous => request::bind("", ""),
        Request::NoPassword(user) => request::bind(&accounts[user].dn, ""),
        Request::NoName => request::bind("", PASSWORDS[0]),
        Request::Plain(Login { user, password }) => {
            let credentials = format!("\0{}\0{}", short(&accounts[user].dn), PASSWORDS[password]);
            request::bind_sasl("PLAIN", Some(credentials.as_bytes()))
        }
        Request::SaslStart(mechanism) => request::bind_sasl(mechanism, None),
        Request::SaslGarbage(mechanism) => request::bind_sasl(mechanism, Some(b"garbage")),
        Request::Packages => sicily(0x89, "", b""),
        Request::Negotiate => sicily(0x8A, "NTLM", b"NTLMSSP\0\x01\0\0\0"),
        Request::Respond(user) => sicily(0x8B, "", &active_directory::ntlm_response(short(&accounts[user].dn))),
        Request::Modify(user, Change { from, to }) => match kind {
            Kind::Samba | Kind::ActiveDirectory => {
                let [from, to] = [from, to].map(|password| unicode_password(PASSWORDS[password]));
                let changes: [(request::Change, &str, &[&[u8]]); 2] =
                    [(request::Change::Delete, "unicodePwd", &[&from]), (request::Change::Add, "unicodePwd", &[&to])];
                request::modify(&accounts[user].dn, &changes)
            }
            Kind::OpenLdap | Kind::DirectoryServer389 => {
                let to = PASSWORDS[to].as_bytes();
                request::modify(&accounts[user].dn, &[(request::Change::Replace, "userPassword", &[to])])
            }
        },
        Request::PasswordModify(user, Change { from, to }) => {
            request::password_modify(Some(&accounts[user].dn), Some(PASSWORDS[from]), PASSWORDS[to])
        }
        Request::OwnPasswordModify(Change { from, to }) => {
            request::password_modify(None, Some(PASSWORDS[from]), PASSWORDS[to])
        }
    };
    (operation, controls)
}

/// The request that tells who a client is. Samba has no "Who am I?"; its rootDSE lists the groups of
/// whoever asks, and the first is the account itself.
pub fn who(id: u32, kind: Kind) -> Sent {
    let operation = match kind {
        Kind::Samba => request::search("", Scope::Base, &request::present("objectClass"), &["tokenGroups"], 0),
        Kind::OpenLdap | Kind::DirectoryServer389 | Kind::ActiveDirectory => request::extended(request::WHO_AM_I, None),
    };
    Sent::new(id, &operation)
}

/// Returns the client's identity from the answer to [`who`]. It is empty for an anonymous client.
pub fn identity(answer: &[Frame], accounts: &Accounts) -> String {
    let Some(last) = answer.last() else { return "no answer".to_owned() };
    if last.code() != 0 {
        return format!("error {} {}", last.code(), last.diagnostic());
    }
    match answer[0].values("tokenGroups").first() {
        None => String::from_utf8_lossy(last.extended_value().unwrap_or_default()).into_owned(),
        Some(sid) if *sid == ANONYMOUS_SID => String::new(),
        Some(sid) => {
            let account = accounts.iter().find(|account| account.sid == *sid);
            account.map_or_else(|| format!("SID {sid:02x?}"), |account| account.dn.clone())
        }
    }
}

/// The SID S-1-5-7 (anonymous logon).
const ANONYMOUS_SID: [u8; 12] = [1, 1, 0, 0, 0, 0, 0, 5, 7, 0, 0, 0];

/// The value of the first RDN.
fn short(dn: &str) -> &str {
    dn.split(['=', ',']).nth(1).unwrap_or(dn)
}
