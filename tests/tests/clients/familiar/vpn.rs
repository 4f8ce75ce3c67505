//! Logins at FreeRADIUS with PAP.

use std::fs;
use std::process::Command;

use bindproxy_tests::guessing::RIGHT;
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::{packages, process, request};

use super::site::{HOTEL, LAPTOP, ODD_NAMES, PHONE, Site, USER, correct, example, page};
use crate::attempt::Attempt;
use crate::freeradius::{FreeRadius, PROGRAMS};
use crate::freeradius_file::ConfigFile;
use crate::page::Page;

/// The dynamic loader replaces `$LIB` with the library folder of the machine's architecture.
const FAKE_TIME: &str = "/usr/$LIB/faketime/libfaketimeMT.so.1";

struct Vpn(FreeRadius);

impl Vpn {
    /// Applies the manual's page for FreeRADIUS, and then the page on familiar addresses.
    fn start(site: &Site, clock: Option<&Clock>) -> Self {
        Self::start_with(site, clock, |_| ())
    }

    fn start_with(site: &Site, clock: Option<&Clock>, customize: impl FnOnce(&Scratch)) -> Self {
        packages::require(&PROGRAMS);
        let localize = |text: &str| site.localize(text, "'\nserver = '");
        let basics = Page::read("freeradius.md");
        Self(FreeRadius::start_with(&basics, &site.slapd().ldaps(), |copy, command| {
            let page = page();
            copy.write("mods-enabled/familiar", localize(&example("freeradius/familiar.module")));
            copy.write("policy.d/familiar", example("freeradius/familiar.policy"));
            ConfigFile::edit(&copy.join("mods-available/ldap"), |file| {
                file.remove_setting("server");
                file.add_below("ldap", "ldap", &localize(page.block("In `mods-available/ldap`")));
            });
            let default = copy.join("sites-available/default");
            let text = fs::read_to_string(&default).expect("read the site");
            let text = text.replace(basics.block("In `authenticate`"), page.block("In `authenticate`"));
            fs::write(&default, text).expect("write the site");
            ConfigFile::edit(&default, |file| {
                file.add_below("authorize", "pap", page.block("In `authorize`, below `pap`"));
                file.add_below("post-auth", "post-auth", page.block("At the top of `post-auth`"));
            });
            customize(copy);
            if let Some(Clock(folder)) = clock {
                command.env("LD_PRELOAD", FAKE_TIME).env("FAKETIME_TIMESTAMP_FILE", folder.join("lead"));
                command.env("FAKETIME_NO_CACHE", "1").env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
            }
        }))
    }

    /// Sends the attempts one after the other, and returns how many succeeded.
    fn send(&self, attempts: &[Attempt]) -> usize {
        let files = Scratch::new("requests");
        let requests = files.write("requests", attempts.iter().map(request_of).collect::<String>());
        let mut radclient = Command::new("radclient");
        radclient.args(["-r", "1", "-t", "60", "-p", "1", "-f"]).arg(requests);
        let (_, output) =
            process::outcome(radclient.args([&format!("127.0.0.1:{}", self.0.port), "auth", "testing123"]));
        let accepted = output.matches("Received Access-Accept").count();
        assert_eq!(accepted + output.matches("Received Access-Reject").count(), attempts.len(), "{output}");
        accepted
    }

    fn accepts(&self, attempt: Attempt) -> bool {
        self.send(&[attempt]) == 1
    }
}

fn request_of(Attempt { address, user, password }: &Attempt) -> String {
    format!("User-Name = {user:?}\nUser-Password = {password:?}\nCalling-Station-Id = {address:?}\n\n")
}

/// The clock of a running FreeRADIUS.
struct Clock(Scratch);

impl Clock {
    fn set_lead(&self, days: u32) {
        fs::rename(self.0.write("next", format!("+{days}d\n")), self.0.join("lead")).expect("set the clock");
    }
}

#[test]
fn previously_used_addresses_can_still_log_in_during_1000_guesses() {
    let site = Site::start();
    let vpn = Vpn::start(&site, None);
    let log_in = || {
        assert_eq!(vpn.send(&[correct(PHONE), correct(LAPTOP)]), 2);
        2
    };
    log_in();
    site.withstands(|attempts| vpn.send(attempts), log_in);
    assert!(!vpn.accepts(correct(HOTEL)), "neither a failed login nor another user makes an address familiar");
}

#[test]
fn a_login_from_a_familiar_address_fails_with_a_wrong_password_a_deleted_account_or_no_proxy() {
    let mut site = Site::start();
    let vpn = Vpn::start(&site, None);
    let deleted = site.directory.add_account("bob");
    assert_eq!(vpn.send(&[correct(PHONE), Attempt::new(PHONE, "bob", RIGHT)]), 2);

    assert!(!vpn.accepts(Attempt::new(PHONE, USER, "incorrect")));
    assert_eq!(site.slapd().failures(&site.dn), 1);
    let binds = site.slapd().binds(&site.dn);
    assert!(!vpn.accepts(Attempt::new(PHONE, USER, "")));
    assert_eq!(vpn.send(&ODD_NAMES.map(|name| Attempt::new(PHONE, name, RIGHT))), 0);
    assert_eq!(site.slapd().binds(&site.dn), binds);
    assert_eq!(site.slapd().admin().ask(&request::delete(&deleted)).code(), 0);
    assert!(!vpn.accepts(Attempt::new(PHONE, "bob", RIGHT)));

    assert!(vpn.accepts(correct(PHONE)));
    site.stop_proxies();
    assert!(!vpn.accepts(correct(PHONE)));
}

#[test]
fn a_familiar_address_does_not_admit_a_user_whom_the_configured_ldap_filter_excludes() {
    let site = Site::start();
    let vpn = Vpn::start_with(&site, None, |copy| {
        let filter = "ldap {\nuser {\nfilter = \"(&(uid=%{User-Name})(!(title=no VPN)))\"\n}\n}";
        ConfigFile::edit(&copy.join("mods-available/ldap"), |file| file.set(filter));
        ConfigFile::edit(&copy.join("sites-available/default"), |file| {
            file.add_below("authorize", "-ldap", "update control {\n&Auth-Type := ldap\n}");
        });
    });
    assert_eq!(vpn.send(&[correct(PHONE), correct(PHONE)]), 2);
    site.slapd().modify(&site.dn, &[(Change::Replace, "title", &[b"no VPN"])]);
    assert_eq!(vpn.send(&[correct(PHONE), correct(HOTEL)]), 0);
}

#[test]
fn a_familiar_address_expires_30_days_after_its_last_login() {
    let site = Site::start();
    let clock = Clock(Scratch::new("clock"));
    clock.set_lead(0);
    let vpn = Vpn::start(&site, Some(&clock));
    assert_eq!(vpn.send(&[correct(PHONE), correct(LAPTOP)]), 2);
    site.block(|attempts| vpn.send(attempts));

    clock.set_lead(29);
    assert!(vpn.accepts(correct(PHONE)));
    clock.set_lead(31);
    assert_eq!([PHONE, LAPTOP].map(|address| vpn.accepts(correct(address))), [true, false]);
}
