//! The entries and access rules of one simulated server. `bindproxy_directory` answers from them, counts failures, and
//! locks accounts, as slapd does with ppolicy and syncrepl. Each server has its own failure counts.

use std::time::Duration;

use bindproxy_directory::answer::SessionState;
use bindproxy_directory::{Directory, Entry, Flavour, Policy, message};

use super::site::{
    BASE, CORRECT, Condition, Data, FIRST_USER, PEOPLE, SECOND_SUFFIX, SERVICE_ACCOUNT, STAFF, Site, staff,
};
use crate::codec::bind_request::{self, Authentication};
use crate::codec::frame::{self, Peek};
use crate::codec::{code, edit, element, oid, op, result};

/// The wall-clock time at which a simulation starts.
pub const EPOCH: Duration = Duration::from_secs(1_800_000_000);
/// The diagnostic that distinguishes a server's error from one that the proxy generated.
pub const SERVER_IS_BUSY: &str = "the server is busy";
/// The directory's own time starts this much earlier, when the passwords were set.
const PASSWORD_AGE: Duration = Duration::from_secs(86_400);
const LOCKOUT_SECONDS: u64 = 1_800;
const THRESHOLD: u32 = 5;

pub struct Request<'a> {
    octets: &'a [u8],
    peek: Peek,
    pub credentials: Option<(&'a str, &'a str)>,
    /// The base of a search.
    pub base: Option<&'a str>,
}

impl<'a> Request<'a> {
    pub fn of(octets: &'a [u8], peek: Peek) -> Self {
        let text = |octets| str::from_utf8(octets).unwrap();
        let credentials = bind_request::parse(octets, &peek).ok().and_then(|bind| match bind.authentication {
            Authentication::Simple(password) => Some((text(bind.name), text(password))),
            _ => None,
        });
        let base = (peek.op == op::SEARCH_REQUEST).then(|| {
            text(element::each(element::take(&mut &octets[peek.op_offset..]).unwrap().body).next().unwrap().body)
        });
        Self { octets, peek, credentials, base }
    }

    fn page_size(&self) -> Option<u8> {
        Some(edit::split(self.octets, &self.peek).ok()?.1.find(oid::PAGED_RESULTS)?.value?[4])
    }
}

pub struct Replica {
    number: usize,
    directory: Directory,
    data: Data,
    service_password: u32,
}

impl Replica {
    pub fn new(site: &Site, number: usize) -> Self {
        let time = Some(Duration::from_secs(LOCKOUT_SECONDS));
        let policy =
            Policy { max_failures: Some(THRESHOLD), lockout_duration: time, failure_window: time, ..Policy::default() };
        let mut directory =
            Directory::new(Vec::new(), policy, Flavour::OpenLdap, false).showing_accounts(EPOCH - PASSWORD_AGE);
        if site.has_second_suffix {
            directory.add_suffix(SECOND_SUFFIX);
        }
        let mut replica = Self { number, directory, data: Data::Empty, service_password: site.directory_password };
        replica.follow(site, Duration::ZERO);
        replica
    }

    /// Gives the server the entries that it has at this site.
    pub fn follow(&mut self, site: &Site, now: Duration) {
        let server = site.servers[self.number];
        if server.data != self.data && (server.data == Data::Empty || self.data == Data::Complete) {
            *self = Self::new(site, self.number);
            return;
        }
        self.data = server.data;
        if self.data == Data::Empty {
            return;
        }
        let is_complete = self.data == Data::Complete;
        for suffix in [BASE].into_iter().chain(site.has_second_suffix.then_some(SECOND_SUFFIX)) {
            let mut entry = Entry::new(suffix, &[("objectClass", "domain")]);
            if is_complete && server.has_context_csn {
                entry.add_value("contextCSN", b"1".to_vec());
            }
            self.directory.put(entry);
        }
        self.directory.put(Entry::new(PEOPLE, &[("objectClass", "organizationalUnit")]));
        self.copy(FIRST_USER, CORRECT);
        (0..if is_complete { STAFF } else { server.copied }).for_each(|number| self.copy(&staff(number), CORRECT));
        if is_complete {
            let (seconds, threshold) = (LOCKOUT_SECONDS.to_string(), THRESHOLD.to_string());
            let policy = [
                ("objectClass", "pwdPolicy"),
                ("pwdLockout", "TRUE"),
                ("pwdMaxFailure", &threshold),
                ("pwdFailureCountInterval", &seconds),
                ("pwdLockoutDuration", &seconds),
            ];
            self.directory.put(Entry::new(&format!("cn=policy,{BASE}"), &policy));
            self.copy(SERVICE_ACCOUNT, &self.service_password.to_string());
            if std::mem::replace(&mut self.service_password, site.directory_password) != site.directory_password {
                self.set_password(SERVICE_ACCOUNT, &site.directory_password.to_string(), now);
            }
        }
    }

    /// Adds an account, with the same ID at each server.
    fn copy(&mut self, name: &str, password: &str) {
        if !self.has(name) {
            let hash = blake3::hash(name.as_bytes()).to_hex();
            let id = format!("00000000-0000-4000-8000-{}", &hash[..12]);
            let uid = name.split(['=', ',']).nth(1).unwrap();
            let attributes =
                [("objectClass", "inetOrgPerson"), ("objectClass", "person"), ("uid", uid), ("entryUUID", &id)];
            let entry = Entry::new(name, &attributes).with_password(password);
            self.directory.put(Entry { password_changed: Some(Duration::ZERO), ..entry });
        }
    }

    pub fn set_password(&mut self, name: &str, password: &str, now: Duration) {
        self.directory.set_password(name, password.as_bytes(), PASSWORD_AGE + now);
    }

    pub fn has(&self, name: &str) -> bool {
        self.directory.has(name)
    }

    pub fn has_locked(&mut self, name: &str, now: Duration) -> bool {
        self.directory.locked(name, PASSWORD_AGE + now)
    }

    /// Returns the result code, and the messages of the answer.
    pub fn answer(
        &mut self,
        site: &Site,
        session: &mut SessionState,
        request: &Request<'_>,
        now: Duration,
    ) -> (u32, Vec<u8>) {
        let server = site.servers[self.number];
        let bind_name = request.credentials.map(|(name, _)| name);
        let name = bind_name.or(request.base).unwrap_or_default();
        // A complete server has every user that a story makes up.
        if self.data == Data::Complete && name.starts_with("uid=") {
            self.copy(name, CORRECT);
        }
        let is_hidden = server.is_closed || (name.starts_with("uid=") && !site.shows_users);
        let is_busy =
            server.condition == Condition::Busy || (server.has_failed_suffix && name.ends_with(SECOND_SUFFIX));
        let mut controls = Vec::new();
        let mut messages = Vec::new();
        let code = match (bind_name, request.base) {
            _ if is_busy && request.base != Some("") => code::BUSY,
            (_, Some(base)) if is_hidden && !base.is_empty() && session.identity.is_none() => code::NO_SUCH_OBJECT,
            // `bindproxy_directory` has neither transactions nor paged searches. The simulated client puts its number
            // of remaining pages into the page size, which also serves as the cookie for the next page.
            (None, None) => code::SUCCESS,
            _ if let Some(remaining) = request.page_size() => {
                controls.push(page_control(0, (remaining > 1).then_some(remaining)));
                code::SUCCESS
            }
            _ => {
                messages = self.directory.handle(session, request.octets, &request.peek, PASSWORD_AGE + now).messages;
                let last = messages.pop().unwrap();
                let result = result::parse(&last, &frame::peek(&last, usize::MAX).unwrap().unwrap()).unwrap();
                if self.has(name) && (server.has_policy_control || name == SERVICE_ACCOUNT) {
                    controls.extend(result.controls.iter().map(|control| control.whole.to_vec()));
                }
                result.code
            }
        };
        // The diagnostic tells the client which server it has reached.
        let diagnostic = match code {
            code::SUCCESS | code::NO_SUCH_OBJECT => self.number.to_string(),
            code::BUSY => SERVER_IS_BUSY.to_owned(),
            _ => String::new(),
        };
        let tag = op::response_to(request.peek.op).unwrap();
        let operation = message::result(tag, code, b"", diagnostic.as_bytes(), b"");
        messages.push(message::message(request.peek.message_id, &operation, &controls));
        (code, messages.concat())
    }
}

pub fn page_control(size: u8, cookie: Option<u8>) -> Vec<u8> {
    let length = u8::from(cookie.is_some());
    let mut value = vec![element::SEQUENCE, 5 + length, element::INTEGER, 1, size, element::OCTET_STRING, length];
    value.extend(cookie);
    message::control(oid::PAGED_RESULTS, true, Some(&value))
}
