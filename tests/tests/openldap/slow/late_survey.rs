//! A server that is slow to report its time must not seem to have a clock that is ahead.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_tests::free_ipa::time_after;
use bindproxy_tests::front::{Front, Request, Script, Server};
use bindproxy_tests::guessing::{Site, guess, with_soft_lockout};
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::wait::{self, PATIENCE};

/// Reports the time in the rootDSE, as a domain controller does, but with a delay that exceeds the observation window.
struct SlowClock;

impl Script for SlowClock {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        if !request.asks_for("ipaDomainLevel") {
            return Ok(server.pass(request)?.octets());
        }
        std::thread::sleep(Duration::from_secs(6));
        let now = ("currentTime".to_owned(), vec![time_after(0).into_bytes()]);
        Ok(server.pass(request)?.edited(|root| root.attributes.push(now.clone())))
    }
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn failures_count_for_their_whole_window_after_a_slow_policy_discovery() {
    let site = Site::start(&Settings::default());
    site.set_policy(&[("pwdFailureCountInterval", "3")]);
    let dn = site.add_account("alice");
    let front = Front::before(site.slapd.endpoint(), Arc::new(SlowClock));
    let proxy = with_soft_lockout(&front.endpoint(), "").start();
    wait::until_true("the survey", 3 * PATIENCE, || proxy.log().contains("the state of accounts can"));
    guess(&site.slapd.endpoint(), &dn, 0..4);
    guess(&proxy.endpoint(), &dn, 4..5);
    assert!(!site.slapd.locked(&dn));
}
