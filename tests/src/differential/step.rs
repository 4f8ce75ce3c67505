//! What clients do, generated from a seed. Does no I/O: the requests are encoded in [`super::wire`].

use proptest::prelude::{Just, Strategy};
use proptest::sample::{select, subsequence};
use proptest::{collection, prop_oneof};

use super::work::{self, Then, Work};

/// Accounts whose passwords are tried and changed.
pub const USERS: usize = 2;
/// The number of accounts: those of the users, plus the one that the pooled clients use.
pub const ACCOUNTS: usize = USERS + 1;
/// The passwords that an account may have. Each account starts with the first.
pub const PASSWORDS: [&str; 3] = ["one", "two", "three"];

/// The kind of directory, which decides what can be compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    OpenLdap,
    DirectoryServer389,
    /// Samba as a domain controller.
    Samba,
    /// The imitation of Active Directory in [`crate::active_directory`].
    ActiveDirectory,
}

impl Kind {
    /// The test program that runs this directory.
    pub fn suite(self) -> &'static str {
        match self {
            Self::OpenLdap => "openldap",
            Self::DirectoryServer389 => "directory_server_389",
            Self::Samba => "samba",
            Self::ActiveDirectory => "active_directory",
        }
    }

    /// The number of scripts that the test suites run. It depends on the directory's speed.
    pub fn usual_scripts(self) -> u64 {
        match self {
            Self::OpenLdap => 7,
            Self::ActiveDirectory => 3,
            Self::DirectoryServer389 | Self::Samba => 2,
        }
    }

    /// The longest request that the directory accepts from a client that is logged in.
    pub fn request_bytes(self) -> usize {
        match self {
            Self::OpenLdap | Self::Samba => 16 << 20,
            Self::DirectoryServer389 => 2 << 20,
            Self::ActiveDirectory => 1 << 20,
        }
    }

    /// The parent of the entries that sorted and paged searches list.
    pub fn list(self) -> String {
        format!("ou=list,{}", self.suffix())
    }

    /// The parent of the entries with large photos.
    pub fn photos(self) -> String {
        format!("ou=photos,{}", self.suffix())
    }

    fn suffix(self) -> &'static str {
        match self {
            Self::OpenLdap | Self::DirectoryServer389 => crate::slapd::SUFFIX,
            Self::Samba => crate::samba::DOMAIN,
            Self::ActiveDirectory => crate::active_directory::SUFFIX,
        }
    }
}

/// An account, and a password that may be right or wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Login {
    pub user: usize,
    pub password: usize,
}

impl Login {
    pub const POOL: Self = Self { user: USERS, password: 0 };
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    WhoAmI,
    RootDse,
    /// A search of a user's entry.
    Entry(usize),
    /// A comparison with a user's entry.
    Compare(usize),
    /// An extended operation that no server knows.
    Unknown,
    Bind(Login),
    /// A simple bind that requests the password policy response control.
    BindWithPolicy(Login),
    /// A simple bind with a critical control that no server knows.
    BindWithUnknownControl(Login),
    /// A simple bind of another version of LDAP.
    BindVersion(i32, Login),
    Anonymous,
    /// A simple bind with a name and no password.
    NoPassword(usize),
    /// A simple bind with a password and no name.
    NoName,
    Plain(Login),
    /// The first message of a SASL mechanism, without credentials.
    SaslStart(&'static str),
    /// A SASL bind with credentials that its mechanism cannot parse.
    SaslGarbage(&'static str),
    Packages,
    Negotiate,
    /// The final message of a Sicily (NTLM) bind, which logs the client in.
    Respond(usize),
    /// A change of a user's password by Modify.
    Modify(usize, Change),
    /// A change of a user's password by the extended operation.
    PasswordModify(usize, Change),
    /// A password change by the extended operation, for the user who is bound.
    OwnPasswordModify(Change),
}

/// The old password and the new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change {
    /// Which of the [`PASSWORDS`] the client sends as its old password.
    pub from: usize,
    pub to: usize,
}

impl Request {
    /// Whether the request is a BindRequest, with any kind of authentication.
    pub fn is_bind(self) -> bool {
        match self {
            Self::Bind(_)
            | Self::BindWithPolicy(_)
            | Self::BindWithUnknownControl(_)
            | Self::BindVersion(..)
            | Self::Anonymous
            | Self::NoPassword(_)
            | Self::NoName
            | Self::Plain(_)
            | Self::SaslStart(_)
            | Self::SaslGarbage(_)
            | Self::Packages
            | Self::Negotiate
            | Self::Respond(_) => true,
            Self::WhoAmI
            | Self::RootDse
            | Self::Entry(_)
            | Self::Compare(_)
            | Self::Unknown
            | Self::Modify(..)
            | Self::PasswordModify(..)
            | Self::OwnPasswordModify(_) => false,
        }
    }
}

impl Request {
    pub fn is_sasl(self) -> bool {
        matches!(self, Self::Plain(_) | Self::SaslStart(_) | Self::SaslGarbage(_))
    }

    pub fn changes_password(self) -> bool {
        matches!(self, Self::Modify(..) | Self::PasswordModify(..) | Self::OwnPasswordModify(_))
    }
}

/// What one client does. After each step, the test asks the server for the client's identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// The client sends nothing. Its identity is still checked, because other clients must not change it.
    Idle,
    /// Requests, each after the answer to the one before.
    Ask(Vec<Request>),
    Pipeline(Vec<Request>),
    /// Requests in one write that all have the same message ID.
    SameId(Vec<Request>),
    /// A search, its abandon, and a bind with the message ID of the search, in one write.
    Abandon(Request),
    Work(Vec<Work>, Then),
    StartTls,
    Unbind,
    /// Closes the connection without an unbind.
    HangUp,
    /// The client sends nothing, while the directory is down.
    Outage,
}

impl Step {
    pub fn changes_password(&self) -> bool {
        match self {
            Self::Ask(requests) | Self::Pipeline(requests) | Self::SameId(requests) => {
                requests.iter().any(|request| request.changes_password())
            }
            Self::Idle
            | Self::Abandon(_)
            | Self::Work(..)
            | Self::StartTls
            | Self::Unbind
            | Self::HangUp
            | Self::Outage => false,
        }
    }
}

pub fn of_loner(kind: Kind) -> impl Strategy<Value = Step> {
    let pipeline = (collection::vec(operation(), 1..4), collection::vec(prop_oneof![operation(), bind()], 1..3))
        .prop_map(move |(mut requests, more)| {
            requests.extend(more);
            // 389 DS runs the requests of one connection in parallel, so no answer may depend on a bind in the same
            // write.
            if kind == Kind::DirectoryServer389
                && let Some(bind) = requests.iter().position(|request| request.is_bind())
            {
                requests.truncate(bind + 1);
                requests[..bind].fill(Request::RootDse);
                requests[bind] = survivable(kind, requests[bind]);
            }
            Step::Pipeline(requests)
        });
    prop_oneof![
        4 => Just(Step::Idle),
        12 => prop_oneof![bind(), operation()].prop_map(|request| Step::Ask(vec![request])),
        1 => (0..USERS).prop_map(|user| Step::Ask(vec![Request::Packages, Request::Negotiate, Request::Respond(user)])),
        1 => collection::vec(bind(), 2..4).prop_map(Step::Ask),
        2 => pipeline,
        // The requests are of different kinds, so that each answer shows which one it belongs to.
        1 => subsequence(vec![Request::RootDse, Request::WhoAmI, Request::Compare(0)], 2..=3).prop_map(Step::SameId),
        2 => bind().prop_map(move |bind| Step::Abandon(survivable(kind, bind))),
        8 => work(),
        1 => Just(Step::StartTls),
        2 => Just(Step::Unbind),
        2 => Just(Step::HangUp),
    ]
}

/// A step of a pooled client, which stays connected and also uses its connection to check other users' passwords.
pub fn of_pool() -> impl Strategy<Value = Step> {
    prop_oneof![
        40 => Just(Step::Idle),
        14 => work(),
        3 => operation().prop_map(|request| Step::Ask(vec![request])),
        1 => Just(Step::Ask(vec![Request::Bind(Login::POOL)])),
        2 => login().prop_map(|login| Step::Ask(vec![Request::Bind(login), Request::Bind(Login::POOL)])),
    ]
}

fn work() -> impl Strategy<Value = Step> {
    work::any_work().prop_map(|(works, then)| Step::Work(works, then))
}

/// Returns a bind that is safe while a search is in progress: 389 DS 2.3.1 sometimes crashes on a SASL bind then.
fn survivable(kind: Kind, bind: Request) -> Request {
    if kind == Kind::DirectoryServer389 && bind.is_sasl() { Request::Anonymous } else { bind }
}

fn operation() -> impl Strategy<Value = Request> {
    prop_oneof![
        Just(Request::WhoAmI),
        Just(Request::RootDse),
        (0..USERS).prop_map(Request::Entry),
        (0..USERS).prop_map(Request::Compare),
        Just(Request::Unknown),
    ]
}

fn bind() -> impl Strategy<Value = Request> {
    const MECHANISMS: [&str; 6] = ["PLAIN", "CRAM-MD5", "DIGEST-MD5", "GSS-SPNEGO", "EXTERNAL", "NONSENSE"];
    prop_oneof![
        12 => login().prop_map(Request::Bind),
        2 => login().prop_map(Request::BindWithPolicy),
        1 => login().prop_map(Request::BindWithUnknownControl),
        2 => login().prop_map(|login| Request::BindVersion(2, login)),
        1 => login().prop_map(|login| Request::BindVersion(4, login)),
        2 => Just(Request::Anonymous),
        1 => (0..USERS).prop_map(Request::NoPassword),
        1 => Just(Request::NoName),
        2 => login().prop_map(Request::Plain),
        2 => select(MECHANISMS.to_vec()).prop_map(Request::SaslStart),
        1 => select(MECHANISMS.to_vec()).prop_map(Request::SaslGarbage),
        1 => Just(Request::Packages),
        1 => Just(Request::Negotiate),
        1 => (0..USERS).prop_map(Request::Respond),
    ]
}

fn login() -> impl Strategy<Value = Login> {
    let password = prop_oneof![2 => Just(0), 1 => 1..PASSWORDS.len()];
    (0..USERS, password).prop_map(|(user, password)| Login { user, password })
}

/// A password change, mostly by the account's own user.
pub fn change() -> impl Strategy<Value = Vec<Request>> {
    let change = (0..PASSWORDS.len(), 0..PASSWORDS.len()).prop_map(|(from, to)| Change { from, to });
    (0..USERS, change, 0..5).prop_map(|(user, change, how)| {
        let login = Login { user, password: change.from };
        match how {
            0 => vec![Request::Modify(user, change)],
            1 => vec![Request::Bind(login), Request::Modify(user, change)],
            2 => vec![Request::Bind(login), Request::PasswordModify(user, change)],
            3 => vec![Request::Plain(login), Request::PasswordModify(user, change)],
            // Avoid a SASL bind here: see "Password changes after a SASL bind" in `docs/differences.md`.
            _ => vec![Request::Bind(login), Request::OwnPasswordModify(change)],
        }
    })
}
