//! A scripted domain of three controllers that count failures as those of Windows do.
//!
//! A real Samba holds the entries and the sum of all failed binds, and it locks accounts. The controller that is the
//! PDC emulator shows that sum. `badPwdCount` and `badPasswordTime` are not replicated, so each of the other two
//! controllers shows only the failures that it has seen itself. A login clears the failures at its own controller and
//! at the PDC emulator.

mod windows;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::SystemTime;

use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};

pub use self::windows::{TRUSTED_PASSWORD, Windows};
use crate::front::{Entry, Front, Request, Script, Server};
use crate::ldap::{Connection, Endpoint};
use crate::request::{self, Scope};
use crate::samba::{DOMAIN, Samba};

#[derive(Clone, Copy, Debug, Default)]
struct Counter {
    failures: usize,
    last: i64,
}

#[derive(Debug)]
pub struct Domain {
    fronts: [Front; 3],
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    /// For each DN in lower case, the failed binds that each controller has counted while it was not the PDC emulator.
    counters: Mutex<BTreeMap<String, [Counter; 3]>>,
    /// For each bind name, how many passwords each controller has got.
    binds: Mutex<BTreeMap<String, [usize; 3]>>,
    pdc_emulator: AtomicUsize,
    /// The imitated Windows behavior. `None` if the controllers identify themselves as Samba, and answer as Samba does.
    windows: Mutex<Option<Windows>>,
}

impl Domain {
    pub fn around(samba: &Samba) -> Self {
        let shared = Arc::<Shared>::default();
        let fronts = [0, 1, 2].map(|place| {
            let controller = Controller { place, shared: Arc::clone(&shared), admin: Mutex::new(samba.admin()) };
            Front::before(samba.ldaps(), Arc::new(controller))
        });
        Self { fronts, shared }
    }

    /// Like [`Self::around`], with controllers that imitate [`Windows`].
    pub fn of_windows(samba: &Samba) -> Self {
        let domain = Self::around(samba);
        *domain.shared.windows.lock() = Some(Windows::default());
        domain
    }

    /// Returns the settings of the imitated Windows behavior, under a lock. No controller answers until the guard is
    /// dropped.
    pub fn windows(&self) -> MappedMutexGuard<'_, Windows> {
        MutexGuard::map(self.shared.windows.lock(), |windows| windows.as_mut().expect("a domain of Windows"))
    }

    /// Returns DC1, DC2 and DC3. The first is the PDC emulator until the role moves. They use cleartext, but still
    /// accept password changes. An unlock must be written at one of them, and not at Samba, to clear all counters.
    pub fn controllers(&self) -> [Endpoint; 3] {
        self.fronts.each_ref().map(Front::endpoint)
    }

    /// Makes the controller at this index the PDC emulator. Unlike in Windows, the failure sums so far move with the
    /// role.
    pub fn move_role(&self, place: usize) {
        self.shared.pdc_emulator.store(place, Ordering::Relaxed);
    }

    /// Simulates a logon at a desktop that uses the controller at this index, and returns whether it succeeded. The
    /// logon is sent as a bind, because a controller counts a failure in the same way for every protocol.
    pub fn log_on(&self, place: usize, name: &str, password: &str) -> bool {
        self.fronts[place].endpoint().connect().bind(name, password) == 0
    }

    /// Returns how many passwords each controller has received for this exact spelling of the name.
    pub fn binds(&self, name: &str) -> [usize; 3] {
        self.shared.binds.lock().get(name).copied().unwrap_or_default()
    }

    /// Returns `badPwdCount` of the second and the third controller, unless one is the PDC emulator.
    pub fn local_failures(&self, dn: &str) -> [usize; 2] {
        let [_, second, third] = self.shared.counters.lock().get(&dn.to_lowercase()).copied().unwrap_or_default();
        [second.failures, third.failures]
    }
}

struct Controller {
    place: usize,
    shared: Arc<Shared>,
    admin: Mutex<Connection>,
}

impl Script for Controller {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        let Shared { counters, binds, pdc_emulator, windows } = &*self.shared;
        if let Some((name, _)) = request.login() {
            binds.lock().entry(name).or_default()[self.place] += 1;
        }
        if let Some(answer) = windows.lock().as_mut().and_then(|windows| windows.answer(request)) {
            return Ok(answer);
        }
        let (began, pdc_emulator) = (file_time(), pdc_emulator.load(Ordering::Relaxed));
        let answers = server.pass(request)?;
        let succeeded = answers.result().code() == 0;
        if let Some(dn) = request.modifies("lockoutTime").filter(|_| succeeded) {
            counters.lock().remove(&dn.to_lowercase());
        }
        let shows_sum = self.place == pdc_emulator;
        if !shows_sum && let Some((name, _)) = request.login() {
            self.count(&name, succeeded, began);
        }
        Ok(answers.edited(|entry| {
            if !shows_sum {
                let counter = counters.lock().get(&entry.dn.to_lowercase()).copied().unwrap_or_default()[self.place];
                entry.replace("badPwdCount", &counter.failures.to_string());
                entry.replace("badPasswordTime", &counter.last.to_string());
            }
            if entry.dn.is_empty() {
                for attribute in ["dsServiceName", "serverName", "dnsHostName", "ldapServiceName"] {
                    name_controller(entry, attribute, self.place);
                }
            }
            name_controller(entry, "fSMORoleOwner", pdc_emulator);
            if let Some(windows) = &*windows.lock() {
                windows.edit(entry);
            }
        }))
    }
}

/// Replaces Samba's own name in the attribute with the name of the controller at this index.
fn name_controller(entry: &mut Entry, attribute: &str, place: usize) {
    let Some(value) = entry.text(attribute) else { return };
    let number = place + 1;
    entry.replace(attribute, &value.replace("DC1", &format!("DC{number}")).replace("dc1", &format!("dc{number}")));
}

impl Controller {
    fn count(&self, name: &str, succeeded: bool, began: i64) {
        let mut admin = self.admin.lock();
        let Some(account) = account(&mut admin, name) else { return };
        let (dn, last) = (account.dn.to_lowercase(), account.number("badPasswordTime"));
        if succeeded {
            self.shared.counters.lock().entry(dn).or_default()[self.place].failures = 0;
        } else if last >= began {
            let (policy, attribute) = match account.text("msDS-ResultantPSO") {
                Some(own) => (own, "msDS-LockoutObservationWindow"),
                None => (DOMAIN.to_owned(), "lockOutObservationWindow"),
            };
            let window = Entry::read(&mut admin, &policy, &[attribute]).expect("the policy").number(attribute);
            let mut counters = self.shared.counters.lock();
            let counter = &mut counters.entry(dn).or_default()[self.place];
            // Active Directory stores the durations of a policy as negative numbers, so subtracting `window` adds its
            // length.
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
