//! Answers one request. Pure: takes the request and the time, returns messages.

use std::collections::HashMap;
use std::hash::RandomState;
use std::time::Duration;

use rasn_ldap::{LdapMessage, ProtocolOp};

use crate::entry::{AccountState, BASE, Entry, fold_name};
use crate::lockout::{Account, Policy};
use crate::log::Log;
use crate::message;
use crate::verdict::Flavour;
use bindproxy_codec::control::{CONTROLS_TAG, Controls};
use bindproxy_codec::element::{self, ElementError};
use bindproxy_codec::frame::Peek;
use bindproxy_codec::{code, extended, oid, op};

/// Result codes that only the directory sends (RFC 4511 appendix A.1).
pub(crate) mod result_code {
    pub(crate) const SIZE_LIMIT_EXCEEDED: u32 = 4;
    pub(crate) const COMPARE_FALSE: u32 = 5;
    pub(crate) const COMPARE_TRUE: u32 = 6;
    pub(crate) const STRONGER_AUTH_REQUIRED: u32 = 8;
    pub(crate) const UNAVAILABLE_CRITICAL_EXTENSION: u32 = 12;
    pub(crate) const NO_SUCH_ATTRIBUTE: u32 = 16;
    pub(crate) const NO_SUCH_OBJECT: u32 = 32;
    pub(crate) const INVALID_DN_SYNTAX: u32 = 34;
    pub(crate) const INSUFFICIENT_ACCESS_RIGHTS: u32 = 50;
}

/// Requests that nest deeper are rejected before the recursive decoder runs.
const MAX_DEPTH: usize = 64;

/// The entries, the lockout state of their accounts, and the log.
#[derive(Debug)]
pub struct Directory {
    pub(crate) entries: Vec<Entry>,
    pub(crate) accounts: Vec<Account>,
    pub(crate) keys: Vec<String>,
    pub(crate) names: HashMap<String, usize>,
    pub(crate) suffixes: Vec<String>,
    pub(crate) policy: Policy,
    pub(crate) flavour: Flavour,
    pub(crate) results_from_passwords: bool,
    pub(crate) shows_accounts: bool,
    pub(crate) epoch: Duration,
    pub(crate) log: Log,
    pub(crate) hasher: RandomState,
}

pub(crate) const START_OF_2000: Duration = Duration::from_secs(946_684_800);

/// The state of one connection that influences answers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SessionState {
    /// Number of the connection in the log.
    pub connection: u64,
    /// Index of the bound entry. `None` is anonymous.
    pub identity: Option<usize>,
    pub tls: Tls,
    /// The client must change its password before it may do anything else.
    pub restricted: bool,
    /// The client has sent the first of two SASL steps.
    pub sasl_step: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Tls {
    #[default]
    Unavailable,
    /// The connection is in clear text and accepts StartTLS.
    Offered,
    Active,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Answer {
    /// Encoded messages, in the order to send them.
    pub messages: Vec<Vec<u8>>,
    pub then: NextStep,
}

/// The next step on the connection, after the answer has been sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NextStep {
    /// Read the next request.
    #[default]
    ReadRequest,
    /// Start the TLS handshake.
    StartTls,
    /// Close the connection.
    Close,
    /// Stop speaking LDAP and echo every byte, as a stand-in for a SASL security layer.
    Echo,
}

impl Directory {
    /// Creates a directory. With `results_from_passwords`, a simple bind with the password `rc52` gets result code 52,
    /// for any name.
    pub fn new(entries: Vec<Entry>, policy: Policy, flavour: Flavour, results_from_passwords: bool) -> Self {
        let keys: Vec<String> = entries.iter().map(Entry::key).collect();
        let mut names: HashMap<String, usize> = HashMap::new();
        for (index, key) in keys.iter().enumerate() {
            names.insert(key.clone(), index);
        }
        let accounts = vec![Account::default(); entries.len()];
        let log = Log::default();
        let hasher = RandomState::new();
        Self {
            entries,
            accounts,
            keys,
            names,
            suffixes: vec![BASE.to_owned()],
            policy,
            flavour,
            results_from_passwords,
            shows_accounts: false,
            epoch: START_OF_2000,
            log,
            hasher,
        }
    }

    /// Exposes enough OpenLDAP attributes for a proxy to read accounts. The directory's time starts at `epoch`.
    #[must_use]
    pub fn showing_accounts(self, epoch: Duration) -> Self {
        Self { shows_accounts: true, epoch, ..self }
    }

    /// Lists another suffix in the rootDSE.
    pub fn add_suffix(&mut self, suffix: &str) {
        self.suffixes.push(suffix.to_owned());
    }

    /// Adds an entry or replaces it, as replication does. The failures of its account stay.
    pub fn put(&mut self, entry: Entry) {
        let key = entry.key();
        if let Some(&index) = self.names.get(&key) {
            self.entries[index] = entry;
        } else {
            self.names.insert(key.clone(), self.entries.len());
            self.keys.push(key);
            self.entries.push(entry);
            self.accounts.push(Account::default());
        }
    }

    pub fn has(&self, name: &str) -> bool {
        self.find(name).is_some()
    }

    pub fn log(&self) -> &Log {
        &self.log
    }

    pub(crate) fn log_mut(&mut self) -> &mut Log {
        &mut self.log
    }

    pub(crate) fn find(&self, name: &str) -> Option<usize> {
        self.names.get(&fold_name(name)).copied()
    }

    /// Returns true if the account is locked at `now`.
    pub fn locked(&mut self, name: &str, now: Duration) -> bool {
        let policy = self.policy;
        self.find(name).is_some_and(|index| self.accounts[index].is_locked(&policy, now))
    }

    /// Returns the number of failed binds that count towards a lock (pwdFailureTime).
    pub fn counted(&self, name: &str) -> usize {
        self.find(name).map_or(0, |index| self.accounts[index].failures().len())
    }

    /// Removes the lock and the counted failures, as an administrator would.
    pub fn unlock(&mut self, name: &str) {
        if let Some(index) = self.find(name) {
            self.accounts[index].unlock();
        }
    }

    /// Changes the password, as an administrator would.
    pub fn set_password(&mut self, name: &str, password: &[u8], now: Duration) {
        if let Some(index) = self.find(name) {
            self.change_password(index, password, now);
        }
    }

    pub fn set_state(&mut self, name: &str, state: AccountState) {
        if let Some(index) = self.find(name) {
            self.entries[index].state = state;
        }
    }

    pub fn set_policy(&mut self, policy: Policy) {
        self.policy = policy;
    }

    /// Answers the request in `frame`, which `peek` describes.
    pub fn handle(&mut self, session: &mut SessionState, frame: &[u8], peek: &Peek, now: Duration) -> Answer {
        self.log.count_request(peek.op);
        let tag = match peek.op {
            op::BIND_REQUEST => return self.bind(session, frame, peek, now),
            op::UNBIND_REQUEST | op::UNBIND_REQUEST_CONSTRUCTED => {
                return Answer { messages: Vec::new(), then: NextStep::Close };
            }
            op::ABANDON_REQUEST => return Answer::default(),
            request => match op::response_to(request) {
                Some(tag) => tag,
                None => return malformed(),
            },
        };
        let reply = |code: u32, diagnostic: &str| {
            single_message(peek.message_id, &message::result(tag, code, b"", diagnostic.as_bytes(), b""))
        };
        let Ok(controls) = controls(frame, peek) else { return malformed() };
        if let Some(refusal) = self.refuse_controls(controls) {
            return reply(refusal.0, refusal.1);
        }
        if peek.op == op::EXTENDED_REQUEST {
            return self.extended(session, frame, peek, now);
        }
        if session.restricted && peek.op != op::MODIFY_REQUEST {
            return reply(result_code::INSUFFICIENT_ACCESS_RIGHTS, RESTRICTED);
        }
        let decoded = match element::check_depth(frame, MAX_DEPTH) {
            Ok(()) => rasn::ber::decode::<LdapMessage>(frame).map(|message| message.protocol_op).ok(),
            Err(_) => None,
        };
        match decoded {
            Some(ProtocolOp::SearchRequest(search)) => self.search(session, peek.message_id, &search),
            Some(ProtocolOp::CompareRequest(compare)) => {
                let (code, matched) = self.compare(session, &compare);
                single_message(peek.message_id, &message::result(tag, code, matched.as_bytes(), b"", b""))
            }
            Some(ProtocolOp::ModifyRequest(modify)) => {
                let (code, diagnostic) = self.modify(session, &modify, now);
                reply(code, diagnostic)
            }
            Some(_) => reply(code::UNWILLING_TO_PERFORM, "this directory does not support add, delete and rename"),
            None => reply(code::PROTOCOL_ERROR, "decoding error"),
        }
    }

    pub(crate) fn refuse_controls(&self, controls: Controls<'_>) -> Option<(u32, &'static str)> {
        let known = |oid: &[u8]| self.policy.password_policy_control && oid == oid::PASSWORD_POLICY;
        if controls.iter().any(|control| control.critical && !known(control.oid)) {
            return Some((result_code::UNAVAILABLE_CRITICAL_EXTENSION, "critical extension is not recognized"));
        }
        if controls.iter().any(|control| known(control.oid) && control.value.is_some()) {
            return Some((code::PROTOCOL_ERROR, "passwordPolicyRequest control value not absent"));
        }
        None
    }

    fn extended(&mut self, session: &mut SessionState, frame: &[u8], peek: &Peek, now: Duration) -> Answer {
        let Ok(request) = extended::parse_request(frame, peek) else { return malformed() };
        let allowed = [oid::START_TLS, oid::PASSWORD_MODIFY];
        let mut then = NextStep::ReadRequest;
        let operation = if session.restricted && !allowed.contains(&request.oid) {
            message::extended(result_code::INSUFFICIENT_ACCESS_RIGHTS, RESTRICTED, None, None)
        } else if request.oid == oid::WHO_AM_I {
            let identity = session.identity.map_or_else(String::new, |index| format!("dn:{}", self.entries[index].dn));
            message::extended(code::SUCCESS, "", None, Some(identity.as_bytes()))
        } else if request.oid == oid::PASSWORD_MODIFY {
            let (code, diagnostic) = self.password_modify(session, request.value, now);
            message::extended(code, diagnostic, None, None)
        } else if request.oid == oid::START_TLS {
            match session.tls {
                Tls::Offered => {
                    then = NextStep::StartTls;
                    message::extended(code::SUCCESS, "", Some(oid::START_TLS), None)
                }
                Tls::Active => message::extended(code::OPERATIONS_ERROR, "TLS already started", None, None),
                Tls::Unavailable => {
                    message::extended(code::PROTOCOL_ERROR, "unsupported extended operation", None, None)
                }
            }
        } else {
            message::extended(code::PROTOCOL_ERROR, "unsupported extended operation", None, None)
        };
        Answer { messages: vec![message::message(peek.message_id, &operation, &[])], then }
    }
}

const RESTRICTED: &str = "Operations are restricted to bind/unbind/abandon/StartTLS/modify password";

pub(crate) fn single_message(message_id: u32, operation: &[u8]) -> Answer {
    Answer { messages: vec![message::message(message_id, operation, &[])], then: NextStep::ReadRequest }
}

/// Builds a Notice of Disconnection with protocolError (RFC 4511 sections 4.4.1 and 5.3).
fn malformed() -> Answer {
    let operation = message::extended(code::PROTOCOL_ERROR, "decoding error", Some(oid::NOTICE_OF_DISCONNECTION), None);
    Answer { messages: vec![message::message(0, &operation, &[])], then: NextStep::Close }
}

fn controls<'a>(frame: &'a [u8], peek: &Peek) -> Result<Controls<'a>, ElementError> {
    let mut rest = frame.get(peek.op_offset..peek.total).ok_or(ElementError::Truncated)?;
    element::take(&mut rest)?;
    if rest.is_empty() {
        Ok(Controls::default())
    } else {
        Controls::parse(element::expect(&mut rest, CONTROLS_TAG)?.body)
    }
}
