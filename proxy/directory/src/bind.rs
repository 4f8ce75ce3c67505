//! The bind operation (RFC 4511 section 4.2): simple, anonymous, and a few SASL mechanisms.

use std::hash::BuildHasher;
use std::time::Duration;

use crate::answer::{Answer, Directory, NextStep, SessionState, result_code, single_message};
use crate::entry::{AccountState, BASE, fold_dn};
use crate::log::{BindRecord, PasswordKind};
use crate::message;
use crate::verdict::{Flavour, Outcome, Verdict, verdict};
use bindproxy_codec::bind_request::{self, Authentication};
use bindproxy_codec::frame::Peek;
use bindproxy_codec::{code, element, oid, op};

impl Directory {
    pub(crate) fn bind(&mut self, session: &mut SessionState, frame: &[u8], peek: &Peek, now: Duration) -> Answer {
        // Every bind makes the session anonymous first, even one that fails (RFC 4511 section 4.2.1).
        session.identity = None;
        session.restricted = false;
        let in_exchange = std::mem::take(&mut session.sasl_step);
        let mut record = self.record(session, frame, peek, now);
        let Ok(request) = bind_request::parse(frame, peek) else {
            record.code = Some(code::PROTOCOL_ERROR);
            self.log.record_bind(record);
            return single_message(
                peek.message_id,
                &message::result(op::BIND_RESPONSE, code::PROTOCOL_ERROR, b"", b"decoding error", b""),
            );
        };
        let mut controls = Vec::new();
        let mut extra = Vec::new();
        let mut then = NextStep::ReadRequest;
        let (code, diagnostic) = if let Some(refusal) = self.refuse_controls(request.controls) {
            refusal
        } else if request.version != 3 {
            (code::PROTOCOL_ERROR, "historical protocol version requested, use LDAPv3 instead")
        } else {
            match request.authentication {
                Authentication::Simple(password) => {
                    let answer = self.simple_bind(session, &record.name, password, now);
                    if let Some(error) = answer.password_policy.filter(|_| record.asked_password_policy) {
                        controls.push(message::password_policy_response(error));
                    }
                    (answer.code, answer.diagnostic)
                }
                Authentication::Sasl { mechanism } => {
                    let credentials = sasl_credentials(frame, peek);
                    let step = self.sasl_bind(session, mechanism, credentials, in_exchange);
                    if let Some(challenge) = step.challenge {
                        message::put(&mut extra, 0x87, challenge);
                    }
                    then = step.then;
                    (step.code, step.diagnostic)
                }
                Authentication::Other(_) => (code::AUTH_METHOD_NOT_SUPPORTED, "unknown authentication method"),
            }
        };
        record.code = Some(code);
        self.log.record_bind(record);
        let operation = message::result(op::BIND_RESPONSE, code, b"", diagnostic.as_bytes(), &extra);
        Answer { messages: vec![message::message(peek.message_id, &operation, &controls)], then }
    }

    /// Logs a request that the test's misbehavior script answers. `code` is the scripted result. A failure does not
    /// count towards a lock.
    pub fn log_unprocessed(
        &mut self,
        session: &mut SessionState,
        frame: &[u8],
        peek: &Peek,
        code: Option<u32>,
        now: Duration,
    ) {
        self.log.count_request(peek.op);
        if peek.op == op::BIND_REQUEST {
            let record = BindRecord { code, ..self.record(session, frame, peek, now) };
            session.identity = if code == Some(code::SUCCESS) { self.find(&record.name) } else { None };
            session.restricted = false;
            self.log.record_bind(record);
        }
    }

    fn record(&self, session: &SessionState, frame: &[u8], peek: &Peek, now: Duration) -> BindRecord {
        let (name, password, asked_password_policy) = match bind_request::parse(frame, peek) {
            Ok(bind) => {
                let name = String::from_utf8_lossy(bind.name).into_owned();
                let password = match bind.authentication {
                    Authentication::Simple(password) => self.password_kind(&name, password),
                    Authentication::Sasl { .. } | Authentication::Other(_) => PasswordKind::NotSimple,
                };
                (name, password, bind.controls.find(oid::PASSWORD_POLICY).is_some())
            }
            Err(_) => (String::new(), PasswordKind::NotSimple, false),
        };
        BindRecord { at: now, connection: session.connection, name, password, asked_password_policy, code: None }
    }

    fn password_kind(&self, name: &str, password: &[u8]) -> PasswordKind {
        if password.is_empty() {
            return PasswordKind::Empty;
        }
        let entry = self.find(name).map(|index| &self.entries[index]);
        if entry.is_some_and(|entry| entry.password.as_deref() == Some(password)) {
            return PasswordKind::Right;
        }
        let former = entry.and_then(|entry| entry.former_passwords.iter().position(|former| former == password));
        former.map_or_else(|| PasswordKind::Other(self.hasher.hash_one(password)), PasswordKind::Former)
    }

    fn simple_bind(&mut self, session: &mut SessionState, name: &str, password: &[u8], now: Duration) -> Verdict {
        let plain = |code, diagnostic| Verdict { code, diagnostic, password_policy: None };
        if self.results_from_passwords
            && let Some(code) =
                password.strip_prefix(b"rc").and_then(|digits| std::str::from_utf8(digits).ok()?.parse().ok())
        {
            return plain(code, "");
        }
        let is_active_directory = self.flavour == Flavour::ActiveDirectory;
        match (name.is_empty(), password.is_empty()) {
            (true, true) => return plain(code::SUCCESS, ""),
            (true, false) => return plain(code::INVALID_CREDENTIALS, ""),
            (false, true) if !is_active_directory => {
                return plain(code::UNWILLING_TO_PERFORM, "unauthenticated bind (DN with no password) disallowed");
            }
            (false, _) => {}
        }
        let index = self.find(name);
        if index.is_none() && self.flavour == Flavour::OpenLdap && fold_dn(name).is_none() {
            return plain(result_code::INVALID_DN_SYNTAX, "invalid DN");
        }
        let outcome = index.map_or(Outcome::NoAccount, |index| self.outcome(index, password, now));
        let answer = verdict(self.flavour, outcome, self.policy.tell_locked);
        if answer.code == code::SUCCESS {
            session.identity = index;
            session.restricted = outcome == Outcome::MustChange;
        }
        let outside_policy = index.is_some_and(|index| self.entries[index].administrator);
        let password_policy = answer.password_policy.filter(|_| self.policy.password_policy_control && !outside_policy);
        Verdict { password_policy, ..answer }
    }

    fn outcome(&mut self, index: usize, password: &[u8], now: Duration) -> Outcome {
        let entry = &self.entries[index];
        let account = &mut self.accounts[index];
        let Some(right) = entry.password.as_deref() else { return Outcome::NoAccount };
        if entry.administrator {
            return if right == password { Outcome::Right } else { Outcome::Wrong };
        }
        if account.is_locked(&self.policy, now) {
            return Outcome::Locked;
        }
        // Active Directory checks the password of a disabled account and counts a failure.
        if entry.state == AccountState::Disabled && self.flavour != Flavour::ActiveDirectory {
            return Outcome::Disabled;
        }
        if right != password {
            account.failed(&self.policy, now);
            return Outcome::Wrong;
        }
        match entry.state {
            AccountState::Disabled => Outcome::Disabled,
            AccountState::Expired => Outcome::Expired,
            AccountState::MustChange => {
                account.succeeded();
                Outcome::MustChange
            }
            AccountState::Normal => {
                account.succeeded();
                Outcome::Right
            }
        }
    }

    /// SASL failures do not count towards a lock, as with slapd and 389 DS.
    ///
    /// `X-TWO-STEP` and `X-SEALED` exist for tests: the first needs a second message, the second is followed by bytes
    /// that are not LDAP.
    fn sasl_bind(
        &self,
        session: &mut SessionState,
        mechanism: &[u8],
        credentials: &[u8],
        in_exchange: bool,
    ) -> SaslStep {
        let done = |code, diagnostic| SaslStep { code, diagnostic, challenge: None, then: NextStep::ReadRequest };
        match mechanism {
            b"PLAIN" => {
                let mut parts = credentials.splitn(3, |&byte| byte == 0).skip(1);
                let (Some(user), Some(password)) = (parts.next(), parts.next()) else {
                    return done(code::INVALID_CREDENTIALS, "SASL(-5): bad protocol / cancel");
                };
                let user = String::from_utf8_lossy(user);
                let index = self.find(&user).or_else(|| self.find(&format!("uid={user},ou=people,{}", BASE)));
                match index {
                    Some(index) if self.entries[index].password.as_deref() == Some(password) => {
                        session.identity = Some(index);
                        done(code::SUCCESS, "")
                    }
                    _ => done(
                        code::INVALID_CREDENTIALS,
                        "SASL(-13): authentication failure: Password verification failed",
                    ),
                }
            }
            b"X-TWO-STEP" if in_exchange => done(code::SUCCESS, ""),
            b"X-TWO-STEP" => {
                session.sasl_step = true;
                SaslStep {
                    code: code::SASL_BIND_IN_PROGRESS,
                    diagnostic: "",
                    challenge: Some(b"once more"),
                    then: NextStep::ReadRequest,
                }
            }
            b"X-SEALED" => SaslStep { code: code::SUCCESS, diagnostic: "", challenge: None, then: NextStep::Echo },
            _ => done(code::AUTH_METHOD_NOT_SUPPORTED, "SASL(-4): no mechanism available"),
        }
    }
}

struct SaslStep {
    code: u32,
    diagnostic: &'static str,
    challenge: Option<&'static [u8]>,
    then: NextStep,
}

fn sasl_credentials<'a>(frame: &'a [u8], peek: &Peek) -> &'a [u8] {
    let credentials = || {
        let mut rest = frame.get(peek.op_offset..peek.total)?;
        let mut body = element::take(&mut rest).ok()?.body;
        element::take(&mut body).ok()?;
        element::take(&mut body).ok()?;
        let mut sasl = element::take(&mut body).ok()?.body;
        element::take(&mut sasl).ok()?;
        Some(element::take(&mut sasl).ok()?.body)
    };
    credentials().unwrap_or_default()
}
