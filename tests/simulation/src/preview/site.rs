//! One proxy in front of the model directory, which gets one bind at a time.

use std::net::IpAddr;
use std::time::Duration;

use bindproxy::config::SoftLockout;
use bindproxy_core::decision::flow::{FirstLookup, Flow, FlowNews};
use bindproxy_core::decision::login_queue::LoginRate;
use bindproxy_core::decision::step::{
    Driver, Output, Protection, RefusalReason, Request, SlotResult, Step, StepResult,
};
use bindproxy_core::decision::{Accounts, Found, Read};
use bindproxy_core::stats::preview::PreviewLog;
use bindproxy_core::store::record::ServerTags;
use bindproxy_core::store::{BindCache, Credential, LdapVersion, Outcome, Servers};
use bindproxy_core::time::Tick;

use super::month::{Action, Month, USERS};
use crate::directory::{Check, Directory, verdict};
use crate::login::spelling;
use crate::policy::{Ttls, policy};

const TTLS: Ttls = Ttls {
    ttl: Duration::from_mins(15),
    max_ttl: Duration::from_hours(24),
    first_ttl: Duration::from_secs(5),
    servers: Servers::One,
};
const TRIES: usize = 3;

pub(super) struct Site {
    cache: BindCache<()>,
    accounts: Accounts,
    protection: Protection,
    now: Tick,
    pub(super) directory: Directory,
    pub(super) log: PreviewLog,
    /// For each user, how often the correct password was throttled or blocked.
    pub(super) rejections: [u64; USERS],
}

struct Bind<'a> {
    site: &'a Site,
    name: &'a str,
    password: &'a str,
}

impl Site {
    pub(super) fn after(month: &Month, soft_lockout: Option<SoftLockout>) -> Self {
        let mut site = Self {
            cache: BindCache::new(10_000, policy(TTLS, 3, None)),
            accounts: Accounts::default(),
            protection: Protection { reread_after: Some(Duration::from_secs(2)), soft_lockout, is_shadow: false },
            now: Tick(0),
            directory: Directory::new(month.settings, USERS),
            log: PreviewLog::default(),
            rejections: [0; USERS],
        };
        site.log.set_running(true, 0);
        for &(at, user, action) in &month.actions {
            site.now = site.now.next().max(at);
            site.perform(user, action);
        }
        site
    }

    fn perform(&mut self, user: usize, action: Action) {
        match action {
            Action::LogIn { source } => {
                for _ in 0..TRIES {
                    if self.bind(user, self.directory.accounts[user].password, source) {
                        break;
                    }
                    self.now = self.now.after(Duration::from_secs(5));
                }
            }
            Action::Send { source, password } => _ = self.bind(user, password, source),
            Action::FailElsewhere => _ = self.directory.bind(user, u32::MAX, self.now),
            Action::Change { password } => self.directory.change(user, password, self.now),
            Action::Unlock if self.directory.is_locked(user, self.now) => self.directory.unlock(user),
            Action::Unlock => {}
        }
    }

    /// Returns true if the bind succeeds.
    fn bind(&mut self, user: usize, number: u32, source: u8) -> bool {
        let (name, password) = (&spelling(user, true), &number.to_string());
        let credential = self.cache.hasher().credential(LdapVersion::V3, name.as_bytes(), password.as_bytes());
        let (out, source) = (&mut Output::default(), IpAddr::from([192, 0, 2, source]).into());
        let is_correct = u64::from(number == self.directory.accounts[user].password);
        let begun =
            Flow::begin(&Bind { site: self, name, password }, &credential, source, self.protection.clone(), out);
        let (mut flow, mut step) = match begun {
            FirstLookup::Open(flow, step) => (flow, step),
            FirstLookup::Remembered(_) => return false,
            FirstLookup::Blocked(_) => {
                self.rejections[user] += is_correct;
                return false;
            }
        };
        let mut check = None;
        loop {
            self.now = self.now.next();
            let happened = match step {
                Step::Lock { after, .. } => {
                    self.now = self.now.after(after);
                    StepResult::Locked(Ok(()))
                }
                Step::TakeSlot(_) => StepResult::Slot(SlotResult::Alone, LoginRate::Quiet),
                Step::Read { after, .. } => {
                    self.now = self.now.after(after);
                    StepResult::Read(Some(self.read(user)))
                }
                Step::Send { .. } => {
                    let check = *check.insert(self.directory.bind(user, number, self.now));
                    let verdict = verdict(self.directory.words(check));
                    StepResult::Answered(Outcome::Verdict { verdict, upstream: "ldap".into() })
                }
                Step::PassAnswer(_) => break,
                Step::Refuse { reason, .. } => {
                    let is_withheld = matches!(reason, RefusalReason::Throttled { .. } | RefusalReason::Blocked);
                    self.rejections[user] += if is_withheld { is_correct } else { 0 };
                    break;
                }
                other => panic!("{other:?} at a single proxy that reads accounts"),
            };
            step = flow.advance(&Bind { site: self, name, password }, happened, out);
        }
        if let Some(FlowNews::Previewed(previewed)) = flow.news() {
            self.log.record(previewed.clone(), 0, self.now.0 / 1_000);
        }
        check == Some(Check::Right)
    }

    fn read(&self, user: usize) -> Read {
        let state = self.directory.read(user, self.now);
        let (server, kind) = (ServerTags::of_read("ldap", Some(&state)), Some(state.directory));
        Read { found: Found::Account(state), server, kind, lockout: None }
    }
}

impl Driver for Bind<'_> {
    type Waiter = ();
    type Ticket = ();

    fn cache(&self) -> &BindCache<()> {
        &self.site.cache
    }

    fn accounts(&self) -> &Accounts {
        &self.site.accounts
    }

    fn request(&self) -> Request<'_> {
        Request::without_controls(self.name.as_bytes(), self.password.as_bytes())
    }

    fn now(&self) -> Tick {
        self.site.now
    }

    fn new_waiter(&self) -> ((), ()) {
        ((), ())
    }

    fn is_owned_by_peer(&self, _: &Credential) -> bool {
        false
    }

    fn members(&self) -> u32 {
        1
    }
}
