//! What FreeIPA adds to 389 DS: the lockout (`ipa_lockout.c`), grace logins (`ipa_graceperiod.c`), the times of a
//! password's change and expiry (`ipa-pwd-extop`), the names of the compat tree, and the rootDSE values that identify
//! it.

use std::io;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, SystemTime};

use bindproxy::codec::{build, element, op};
use parking_lot::Mutex;

use super::{CONFIGURATION, GLOBAL_POLICY, USERS, grace};
use crate::front::{self, Entry, Request, Script, Server};
use crate::ldap::Connection;
use crate::request;
use crate::wait::Stopwatch;

/// FreeIPA's plugin counts a failure after the answer was sent, so a quick read can miss it. Here every third failure
/// is counted this much later, and never more, however busy the machine is.
const MOMENT: Duration = Duration::from_millis(25);
const LATE_EVERY: usize = 3;

const UNWILLING_TO_PERFORM: u32 = 53;

const USED_GRACE_LOGINS: &str = "passwordGraceUserTime";
const PASSWORD_LIFE_SECONDS: i64 = 90 * 86_400;

pub(super) struct Plugins(Mutex<Books>);

struct Books {
    admin: Connection,
    failures: usize,
    /// Failed binds that were answered, but are not in the account's failure count yet.
    late: Vec<(String, Stopwatch)>,
}

impl Plugins {
    pub(super) fn start(admin: Connection) -> Arc<Self> {
        Arc::new(Self(Mutex::new(Books { admin, failures: 0, late: Vec::new() })))
    }

    fn bind(&self, request: &Request, name: &str, password: &str, server: &mut Server) -> io::Result<Vec<u8>> {
        let folded = name.to_lowercase().replace(", ", ",");
        let real = folded.strip_suffix(super::COMPAT_USERS).map(|rdn| format!("{rdn}{USERS}"));
        let request = real.as_ref().map_or(request.clone(), |real| request.bind_as(real, password));
        let account = Account::read(&mut self.0.lock().admin, real.as_deref().unwrap_or(name));
        let Some(account) = account else { return Ok(server.pass(&request)?.octets()) };
        if let Some(text) = account.refusal() {
            server.pass(&request.bind_as("", ""))?;
            return Ok(build::bind_response(request.message_id(), UNWILLING_TO_PERFORM, text));
        }
        let (answer, failed) = self.check_password(&request, &account, server)?;
        let mut books = self.0.lock();
        let dn = account.entry.dn;
        books.catch_up(Some(&dn));
        books.failures += usize::from(failed);
        if failed && books.failures.is_multiple_of(LATE_EVERY) {
            books.late.push((dn, Stopwatch::start()));
        } else {
            books.count(&dn, failed);
        }
        Ok(answer)
    }

    /// Returns the answer, and whether it is a refusal.
    fn check_password(&self, bind: &Request, account: &Account, server: &mut Server) -> io::Result<(Vec<u8>, bool)> {
        let grace_logins = account.grace_logins();
        if grace_logins == Some(0) {
            server.pass(&bind.bind_as("", ""))?;
            return Ok((grace::refusal(bind), true));
        }
        let answers = server.pass(bind)?;
        let code = answers.result().code();
        let Some(logins) = grace_logins else { return Ok((answers.octets(), code != 0)) };
        let used = account.entry.number(USED_GRACE_LOGINS) + 1;
        front::replace(&mut self.0.lock().admin, &account.entry.dn, &[(USED_GRACE_LOGINS, &used.to_string())]);
        Ok((grace::login(bind, code, logins - 1), code != 0))
    }
}

impl Script for Plugins {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        self.0.lock().catch_up(None);
        if let Some((name, password)) = request.login() {
            return self.bind(request, &name, &password, server);
        }
        // A write, such as an unlock, must be applied after the failed binds that were answered before it have been
        // counted.
        if matches!(request.op(), op::MODIFY_REQUEST | op::EXTENDED_REQUEST) && !self.0.lock().late.is_empty() {
            thread::sleep(MOMENT);
            self.0.lock().catch_up(None);
        }
        let answers = server.pass(request)?;
        if let Some(dn) = password_set_by(request, &server.bound_as).filter(|_| answers.result().code() == 0) {
            let admin = &mut self.0.lock().admin;
            let is_reset = !dn.eq_ignore_ascii_case(&server.bound_as);
            let now = time_after(0);
            let expiry = if is_reset { now.clone() } else { time_after(PASSWORD_LIFE_SECONDS) };
            let values = [("krbLastPwdChange", &*now), ("krbPasswordExpiration", &expiry), (USED_GRACE_LOGINS, "0")];
            front::replace(admin, &dn, &values);
            if is_reset {
                unlock(admin, &dn);
            }
        }
        Ok(answers.edited(|entry| {
            for (name, value) in [("ipaDomainLevel", "1"), ("ipaTopologyPluginVersion", "1.0")] {
                if entry.dn.is_empty() && request.asks_for(name) {
                    entry.attributes.push((name.to_owned(), vec![value.into()]));
                }
            }
        }))
    }
}

fn password_set_by(request: &Request, sender: &str) -> Option<String> {
    if request.op() != op::EXTENDED_REQUEST {
        return request.modifies("userPassword");
    }
    let [name, value] = request.parts()[..] else { return None };
    let fields = element::each(value).next().filter(|_| name == request::PASSWORD_MODIFY.as_bytes())?.body;
    let user = element::each(fields).find(|field| field.tag == 0x80);
    Some(user.map_or(sender.to_owned(), |user| String::from_utf8_lossy(user.body).into_owned()))
}

impl Books {
    /// Counts the delayed failures that are due, and all delayed failures of the account `dn`.
    fn catch_up(&mut self, dn: Option<&str>) {
        let is_due = |(late, watch): &mut (String, Stopwatch)| watch.elapsed() >= MOMENT || dn == Some(late);
        for (dn, _) in self.late.extract_if(.., is_due).collect::<Vec<_>>() {
            self.count(&dn, true);
        }
    }

    fn count(&mut self, dn: &str, failed: bool) {
        let Some(account) = Account::read(&mut self.admin, dn) else { return };
        if account.is_exempt || account.is_within_lock() {
            return;
        }
        let interval = account.policy.number("krbPwdFailureCountInterval");
        let is_over = account.last_failure().is_some_and(|last| last < time_after(-interval));
        let counting = if is_over { 0 } else { account.failures() };
        if failed && counting < account.threshold() {
            let count = (counting + 1).to_string();
            let changes = [("krbLoginFailedCount", count.as_str()), ("krbLastFailedAuth", &time_after(0))];
            front::replace(&mut self.admin, dn, &changes);
        } else if !failed && account.failures() != 0 {
            front::replace(&mut self.admin, dn, &[("krbLoginFailedCount", "0")]);
        }
    }
}

pub(super) struct Account {
    entry: Entry,
    policy: Entry,
    is_exempt: bool,
}

impl Account {
    /// Returns `None` unless the entry is a Kerberos principal.
    pub(super) fn read(admin: &mut Connection, dn: &str) -> Option<Self> {
        let entry = Entry::read(admin, dn, &["*", USED_GRACE_LOGINS])?;
        entry.values("objectClass").iter().find(|class| class.eq_ignore_ascii_case(b"krbPrincipalAux"))?;
        let named = entry.text("krbPwdPolicyReference");
        let policy = Entry::read(admin, named.as_deref().unwrap_or(GLOBAL_POLICY), &["*", "passwordGraceLimit"])?;
        let switches = admin.values(CONFIGURATION, "ipaConfigString");
        Some(Self { entry, policy, is_exempt: switches.iter().any(|switch| switch == b"KDC:Disable Lockout") })
    }

    /// Returns the diagnostic message if this account's binds are rejected whatever the password.
    pub(super) fn refusal(&self) -> Option<&'static str> {
        let was_unlocked = self.last_failure() <= self.entry.text("krbLastAdminUnlock");
        if self.is_exempt || was_unlocked || self.threshold() == 0 || !self.is_within_lock() {
            return None;
        }
        Some(if self.lock_seconds() == 0 { "Entry permanently locked.\n" } else { "Too many failed logins.\n" })
    }

    /// Returns how many grace logins are left, or `None` if binds need none.
    fn grace_logins(&self) -> Option<u8> {
        let limit = self.policy.number("passwordGraceLimit");
        if limit < 0 || self.entry.text("krbPasswordExpiration")? > time_after(0) {
            return None;
        }
        Some(u8::try_from(limit - self.entry.number(USED_GRACE_LOGINS)).unwrap_or(0))
    }

    fn is_within_lock(&self) -> bool {
        let lasts = |last: String| self.lock_seconds() == 0 || last > time_after(-self.lock_seconds());
        self.failures() >= self.threshold() && self.last_failure().is_some_and(lasts)
    }

    fn failures(&self) -> i64 {
        self.entry.number("krbLoginFailedCount")
    }

    fn last_failure(&self) -> Option<String> {
        self.entry.text("krbLastFailedAuth")
    }

    fn threshold(&self) -> i64 {
        self.policy.number("krbPwdMaxFailure")
    }

    fn lock_seconds(&self) -> i64 {
        self.policy.number("krbPwdLockoutDuration")
    }
}

pub(super) fn unlock(admin: &mut Connection, dn: &str) {
    front::replace(admin, dn, &[("krbLoginFailedCount", "0"), ("krbLastAdminUnlock", &time_after(0))]);
}

/// Returns the time `seconds` from now as GeneralizedTime, which sorts chronologically as text.
pub fn time_after(seconds: i64) -> String {
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("a time after 1970").as_secs().cast_signed();
    let at = time::OffsetDateTime::from_unix_timestamp(now + seconds).expect("a time of our age");
    let (year, month, day) = (at.year(), u8::from(at.month()), at.day());
    format!("{year}{month:02}{day:02}{:02}{:02}{:02}Z", at.hour(), at.minute(), at.second())
}
