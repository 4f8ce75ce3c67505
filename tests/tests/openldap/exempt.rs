//! The soft lockout does not limit the logins of an account whose own policy never locks, even with a configured
//! `lockoutPolicy`.

use bindproxy_tests::free_ipa::time_after;
use bindproxy_tests::front::{self, Front};
use bindproxy_tests::hold::Hold;
use bindproxy_tests::proxy::{Configuration, PATIENT};
use bindproxy_tests::reading::Reading;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::slapd::{SUFFIX, Settings, Slapd};
use bindproxy_tests::stale_device::login;

/// More than the three concurrent logins that soft lockout would allow under the configured policy.
const LOGINS: usize = 9;
const PASSWORD: &str = "service-password";

#[test]
fn an_account_whose_policy_never_locks_has_unlimited_concurrent_logins_and_gets_no_advice_to_exempt_it() {
    let slapd = Slapd::start(&Settings::default());
    let policy = format!("cn=exempt,ou=policies,{SUFFIX}");
    let never_locks = [
        ("objectClass", "device"),
        ("objectClass", "pwdPolicy"),
        ("pwdAttribute", "userPassword"),
        ("pwdLockout", "FALSE"),
    ];
    front::add(&mut slapd.admin(), &policy, &never_locks);
    let dn = slapd.add_user_with(
        "service",
        PASSWORD,
        &[("pwdPolicySubentry", &policy), ("pwdChangedTime", &time_after(-3_600))],
    );
    let [service_account, other] = ["reader", "other"].map(|user| slapd.add_user(user, "right"));
    let logins = Hold::new(|request| request.login().is_some_and(|(_, password)| password == PASSWORD));
    let front = Front::before(slapd.endpoint(), logins.clone());
    let configuration = Configuration::in_front_of(&front.endpoint())
        .section("upstreamPolicy", PATIENT)
        .section("softLockout", "reserve: 2")
        .section("lockoutPolicy", "maxFailures: 5, windowSeconds: 0, lockoutSeconds: 0")
        .argument("--workers=1");
    let reading = Reading::configured(configuration, &service_account, "right");
    reading.safety();
    let proxy = &reading.proxy;
    logins.allow(1);
    assert_eq!(login(&proxy.endpoint(), &dn, PASSWORD), 0);

    // A bind waits for an identical one that is in flight, whatever the account. So the test releases the first bind
    // only when the others are waiting for it. That is the case once the only worker thread has answered a later
    // client.
    let mut clients = [(); LOGINS].map(|()| proxy.endpoint().connect());
    clients.iter_mut().for_each(|client| client.send(&request::message(1, &request::bind(&dn, PASSWORD))));
    logins.wait_for(2);
    assert_eq!(login(&proxy.endpoint(), &other, "right"), 0);
    logins.allow(1);
    logins.wait_for(1 + LOGINS);

    // For an account that can lock, the concurrent logins would reach the directory as well, but only after waiting
    // their turn. The proxy would report that at the latest when they fail, so make them fail.
    slapd.modify(&dn, &[(Change::Replace, "userPassword", &[b"changed"])]);
    logins.allow(LOGINS);
    let refused = clients.iter_mut().map(|client| client.frame().code()).filter(|code| *code == 49).count();
    assert_eq!((refused, slapd.locked(&dn)), (LOGINS - 1, false));
    let without_slot = proxy.metric("bindproxy_unprotected_attempts_total", &[("reason", "too_many_logins")]);
    let advises = proxy.log().contains("exempt it");
    assert_eq!((without_slot, advises), (0.0, false), "logins that waited for a slot in vain, and the advice");
}
