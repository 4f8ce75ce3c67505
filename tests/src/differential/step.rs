//! What clients do, drawn from a seed. Pure: the requests become octets in [`super::wire`].

use std::fmt;
use std::ops::Range;

use proptest::prelude::{Just, Strategy, any};
use proptest::sample::{select, subsequence};
use proptest::{array, collection, prop_oneof};

/// Clients that are connected at the same time.
pub const CLIENTS: usize = 4;
pub const USERS: usize = 2;
/// Passwords that an account may have. Each starts with the first.
pub const PASSWORDS: [&str; 3] = ["one", "two", "three"];

/// Whose directory it is, as far as it decides what can be compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    OpenLdap,
    DirectoryServer389,
    /// Samba as a domain controller.
    Samba,
    /// [`crate::active_directory`].
    ActiveDirectory,
}

impl Kind {
    /// The test program that has the directory.
    pub fn suite(self) -> &'static str {
        match self {
            Self::OpenLdap => "openldap",
            Self::DirectoryServer389 => "directory_server_389",
            Self::Samba => "samba",
            Self::ActiveDirectory => "active_directory",
        }
    }

    /// The steps that the suites compare, by how fast the directory is.
    pub fn usual_steps(self) -> u64 {
        match self {
            Self::OpenLdap => 2000,
            Self::ActiveDirectory => 1000,
            Self::DirectoryServer389 | Self::Samba => 300,
        }
    }
}

/// An account and a password that may be its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Login {
    pub user: usize,
    pub password: usize,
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
    /// A simple bind that asks for the password policy's part of the answer.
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
    /// A message of a SASL mechanism that it cannot understand.
    SaslGarbage(&'static str),
    Packages,
    Negotiate,
    /// Sicily's response, which logs in.
    Respond(usize),
    /// A change of a user's password by Modify.
    Modify(usize, Change),
    /// A change of a user's password by the extended operation.
    PasswordModify(usize, Change),
    /// The same for whoever is bound.
    OwnPasswordModify(Change),
}

/// The old password and the new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change {
    /// Which of the [`PASSWORDS`] the client takes for the old one.
    pub from: usize,
    pub to: usize,
}

impl Request {
    /// Whether it is a BindRequest, of whatever choice.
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

/// What one client does before it is asked who it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Nothing; it may still have become somebody else.
    Idle,
    /// Requests, each after the answer to the one before.
    Ask(Vec<Request>),
    Pipeline(Vec<Request>),
    /// Requests in one write that all have the same message ID.
    SameId(Vec<Request>),
    /// A search, its abandon, and a bind with the message ID of the search, in one write.
    Abandon(Request),
    StartTls,
    Unbind,
    /// The end of the connection without a word.
    HangUp,
}

impl Step {
    #[must_use]
    pub fn changes_password(&self) -> bool {
        match self {
            Self::Ask(requests) | Self::Pipeline(requests) | Self::SameId(requests) => {
                requests.iter().any(|request| request.changes_password())
            }
            Self::Idle | Self::Abandon(_) | Self::StartTls | Self::Unbind | Self::HangUp => false,
        }
    }
}

/// What all clients do at the same time.
pub type Round = [Step; CLIENTS];

/// A run from the first connection to the last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Script {
    /// Whether everybody speaks LDAPS, the proxy with the directory too.
    pub secure: bool,
    /// Whether clients share connections to the directory.
    pub shares: bool,
    /// Whether the answers to searches are cached.
    pub caches: bool,
    pub rounds: Vec<Round>,
}

impl Script {
    pub fn steps(&self) -> usize {
        self.rounds.iter().flatten().filter(|step| **step != Step::Idle).count()
    }

    /// The script with the search cache, and with a search for an entry after the requests of each [`Step::Ask`].
    pub fn with_cache(mut self) -> Self {
        for step in self.rounds.iter_mut().flatten() {
            if let Step::Ask(requests) = step
                && !requests.iter().any(|request| request.is_sasl())
            {
                requests.push(Request::Entry(0));
            }
        }
        Self { caches: true, ..self }
    }

    /// The script without some of its steps, counted from the first.
    pub fn without(&self, steps: &Range<usize>) -> Self {
        let mut number = 0;
        let rounds = self.rounds.iter().map(|round| {
            round.each_ref().map(|step| {
                number += usize::from(*step != Step::Idle);
                if (steps.start + 1..=steps.end).contains(&number) { Step::Idle } else { step.clone() }
            })
        });
        let rounds = rounds.filter(|round| round.iter().any(|step| *step != Step::Idle)).collect();
        Self { rounds, ..*self }
    }
}

impl fmt::Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sharing = if self.shares { ", with shared connections" } else { "" };
        let caching = if self.caches { ", with the search cache" } else { "" };
        writeln!(f, "{}{sharing}{caching}", if self.secure { "over LDAPS" } else { "in clear text" })?;
        for (number, round) in self.rounds.iter().enumerate() {
            for (client, step) in round.iter().enumerate().filter(|(_, step)| **step != Step::Idle) {
                writeln!(f, "  round {number}, client {client}: {step:?}")?;
            }
        }
        Ok(())
    }
}

pub fn script(kind: Kind, rounds: usize) -> impl Strategy<Value = Script> {
    let round = prop_oneof![
        8 => array::uniform4(step(kind)),
        // Nobody else is at work then: whether a password is right must not be a matter of time.
        1 => (0..CLIENTS, change()).prop_map(|(client, mut change)| {
            std::array::from_fn(|at| if at == client { Step::Ask(std::mem::take(&mut change)) } else { Step::Idle })
        }),
    ];
    (any::<bool>(), collection::vec(round, rounds), any::<bool>()).prop_map(|(secure, rounds, shares)| Script {
        secure,
        shares,
        caches: false,
        rounds,
    })
}

fn step(kind: Kind) -> impl Strategy<Value = Step> {
    let pipeline = (collection::vec(operation(), 1..4), collection::vec(prop_oneof![operation(), bind()], 1..3))
        .prop_map(move |(mut requests, more)| {
            requests.extend(more);
            // It runs the requests of one connection in parallel: no answer may depend on a bind among them.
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
        // Of different kinds, so that each answer tells what it answers.
        1 => subsequence(vec![Request::RootDse, Request::WhoAmI, Request::Compare(0)], 2..=3).prop_map(Step::SameId),
        2 => bind().prop_map(move |bind| Step::Abandon(survivable(kind, bind))),
        1 => Just(Step::StartTls),
        2 => Just(Step::Unbind),
        2 => Just(Step::HangUp),
    ]
}

/// A bind that may come while a search is under way: 389 DS 2.3.1 does not always survive one by SASL.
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

/// A change of a password, mostly by its owner.
fn change() -> impl Strategy<Value = Vec<Request>> {
    let change = (0..PASSWORDS.len(), 0..PASSWORDS.len()).prop_map(|(from, to)| Change { from, to });
    (0..USERS, change, 0..5).prop_map(|(user, change, how)| {
        let login = Login { user, password: change.from };
        match how {
            0 => vec![Request::Modify(user, change)],
            1 => vec![Request::Bind(login), Request::Modify(user, change)],
            2 => vec![Request::Bind(login), Request::PasswordModify(user, change)],
            3 => vec![Request::Plain(login), Request::PasswordModify(user, change)],
            // Not after SASL: see "A password changed after a SASL login" in `docs/differences.md`.
            _ => vec![Request::Bind(login), Request::OwnPasswordModify(change)],
        }
    })
}
