//! A scripted domain of three controllers that count failures as those of Windows do.
//!
//! A real Samba is the PDC emulator: the failures of all controllers add up there, and it locks. The other two have the
//! same entries at once, but `badPwdCount` and `badPasswordTime` are not replicated, so each shows only the failures
//! that it has seen itself. A login clears those of its own controller and of the PDC emulator.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::SystemTime;

use parking_lot::Mutex;

use crate::front::{Entry, Front, Request, Script, Server};
use crate::ldap::{Connection, Endpoint};
use crate::request::{self, Scope};
use crate::samba::{DOMAIN, Samba};

/// For each DN in lower case, what the second and the third controller have counted.
type Counters = Mutex<BTreeMap<String, [Counter; 2]>>;

#[derive(Clone, Copy, Debug, Default)]
struct Counter {
    failures: usize,
    last: i64,
}

#[derive(Debug)]
pub struct Domain {
    fronts: [Front; 3],
    counters: Arc<Counters>,
}

impl Domain {
    pub fn around(samba: &Samba) -> Self {
        let counters = Arc::<Counters>::default();
        let fronts = [None, Some(0), Some(1)].map(|place| {
            let controller = Controller { place, counters: Arc::clone(&counters), admin: Mutex::new(samba.admin()) };
            Front::before(samba.ldaps(), Arc::new(controller))
        });
        Self { fronts, counters }
    }

    /// The first is the PDC emulator. They speak clear text, and take new passwords all the same. An unlock must be
    /// written at one of them, and not at Samba, to clear all counters.
    pub fn controllers(&self) -> [Endpoint; 3] {
        self.fronts.each_ref().map(Front::endpoint)
    }

    /// Returns `badPwdCount` of the second and the third controller.
    pub fn local_failures(&self, dn: &str) -> [usize; 2] {
        self.counters.lock().get(&dn.to_lowercase()).copied().unwrap_or_default().map(|counter| counter.failures)
    }
}

struct Controller {
    /// Its place in [`Counters`]; `None` for the PDC emulator.
    place: Option<usize>,
    counters: Arc<Counters>,
    admin: Mutex<Connection>,
}

impl Script for Controller {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        let began = file_time();
        let answers = server.pass(request)?;
        let succeeded = answers.result().code() == 0;
        if let Some(dn) = request.modifies("lockoutTime").filter(|_| succeeded) {
            self.counters.lock().remove(&dn.to_lowercase());
        }
        let Some(place) = self.place else { return Ok(answers.octets()) };
        if let Some((name, _)) = request.login() {
            self.count(place, &name, succeeded, began);
        }
        Ok(answers.edited(|entry| {
            let counter = self.counters.lock().get(&entry.dn.to_lowercase()).copied().unwrap_or_default()[place];
            entry.replace("badPwdCount", &counter.failures.to_string());
            entry.replace("badPasswordTime", &counter.last.to_string());
            for name in ["dsServiceName", "serverName", "dnsHostName", "ldapServiceName"] {
                if let Some(value) = entry.text(name).filter(|_| entry.dn.is_empty()) {
                    let number = place + 2;
                    entry.replace(
                        name,
                        &value.replace("DC1", &format!("DC{number}")).replace("dc1", &format!("dc{number}")),
                    );
                }
            }
        }))
    }
}

impl Controller {
    fn count(&self, place: usize, name: &str, succeeded: bool, began: i64) {
        let mut admin = self.admin.lock();
        let Some(account) = account(&mut admin, name) else { return };
        let (dn, last) = (account.dn.to_lowercase(), account.number("badPasswordTime"));
        if succeeded {
            self.counters.lock().entry(dn).or_default()[place].failures = 0;
        } else if last >= began {
            let (policy, attribute) = match account.text("msDS-ResultantPSO") {
                Some(own) => (own, "msDS-LockoutObservationWindow"),
                None => (DOMAIN.to_owned(), "lockOutObservationWindow"),
            };
            let window = Entry::read(&mut admin, &policy, &[attribute]).expect("the policy").number(attribute);
            let mut counters = self.counters.lock();
            let counter = &mut counters.entry(dn).or_default()[place];
            // Times in a policy are negative.
            let counting = if counter.last.saturating_sub(window) >= last { counter.failures } else { 0 };
            *counter = Counter { failures: counting + 1, last };
        }
    }
}

fn account(admin: &mut Connection, name: &str) -> Option<Entry> {
    const ATTRIBUTES: &[&str] = &["badPasswordTime", "msDS-ResultantPSO"];
    let name = name.trim();
    if name.contains('=') {
        return Entry::read(admin, name, ATTRIBUTES);
    }
    if name.to_uppercase().starts_with("S-1-") {
        return Entry::read(admin, &format!("<SID={}>", name.to_uppercase()), ATTRIBUTES);
    }
    let user = name.split('@').next()?.rsplit(['\\', '/', '\n']).next()?;
    let search = request::search(DOMAIN, Scope::Subtree, &request::equals("sAMAccountName", user), ATTRIBUTES, 0);
    admin.call(&search).iter().find_map(Entry::of)
}

/// Returns the time in units of 100 ns since 1601.
fn file_time() -> i64 {
    const UNIX_EPOCH: i64 = 116_444_736_000_000_000;
    let micros = SystemTime::UNIX_EPOCH.elapsed().expect("a time after 1970").as_micros();
    UNIX_EPOCH + i64::try_from(micros * 10).expect("a time of our age")
}
