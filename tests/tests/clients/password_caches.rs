//! An application that caches a password still accepts it while the proxy's soft lockout blocks that application. The
//! settings on the application's page in the manual prevent that.

use bindproxy_tests::guessing::{self, RIGHT, Site};
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Settings;

use crate::apache::{self, Apache};
use crate::attempt::Attempt;
use crate::dovecot::{self, Dovecot};
use crate::page::{Page, SERVICE_PASSWORD};

/// Enough guesses to make soft lockout block the application.
const GUESSES: usize = 30;

fn start(service: &str) -> (Site, Proxy) {
    let site = Site::start(&Settings::default());
    site.slapd.add_user(service, SERVICE_PASSWORD);
    let proxy = guessing::start(&site.soft_lockout(""));
    (site, proxy)
}

#[test]
fn apache_accepts_a_correct_guess_during_a_soft_lockout_unless_its_cache_is_disabled() {
    let (site, proxy) = start("apache");
    let page = Page::read("apache.md");
    let login = page.settings(apache::INTRODUCTION, &proxy.ldaps());
    for (user, setting, status) in [("cached", "", "200"), ("uncached", page.quoted("LDAPCacheEntries")[0], "401")] {
        site.add_account(user);
        let apache = Apache::configured(&login, setting);
        assert_eq!(apache.get(user, RIGHT), "200");
        for number in 0..GUESSES {
            assert_eq!(apache.get(user, &format!("guess-{number}")), "401");
        }
        assert_eq!(apache.get(user, RIGHT), status, "{user}");
    }
}

#[test]
fn dovecot_accepts_a_correct_guess_during_a_soft_lockout_unless_it_caches_by_client_address() {
    dovecot::require_packages();
    let (site, proxy) = start("dovecot");
    let page = Page::read("dovecot.md");
    let ldap = page.settings(dovecot::INTRODUCTION, &proxy.ldaps());
    for (user, filter, is_accepted) in [("shared", "", true), ("separate", page.quoted("pass_filter")[0], false)] {
        site.add_account(user);
        let scratch = Scratch::new("dovecot");
        let file = scratch.write("ldap.conf.ext", format!("{ldap}\n{filter}\n"));
        let settings = format!("auth_cache_size = 1M\npassdb {{\n  driver = ldap\n  args = {}\n}}", file.display());
        let dovecot = Dovecot::start_in(scratch, &page, &settings);
        assert_eq!(dovecot.attempts(&[Attempt::new("192.0.2.7", user, RIGHT)]), [true]);
        let attack = |password: &str| Attempt::new("198.51.100.9", user, password);
        let guesses: Vec<_> = (0..GUESSES).map(|number| attack(&format!("guess-{number}"))).collect();
        assert_eq!(dovecot.attempts(&guesses), [false; GUESSES]);
        assert_eq!(dovecot.attempts(&[attack(RIGHT)]), [is_accepted], "{user}");
    }
}
