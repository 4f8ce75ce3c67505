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

/// The configured policy would allow only three logins in flight.
const LOGINS: usize = 9;
const PASSWORD: &str = "service-password";

#[test]
fn logins_of_an_exempt_account_all_run_at_once_and_the_log_does_not_advise_exempting_it() {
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

    // Identical binds of any account wait for the first one (single-flight), so the test releases that one once the
    // others have joined it. They have joined when the only worker has answered a later client.
    let mut clients = [(); LOGINS].map(|()| proxy.endpoint().connect());
    clients.iter_mut().for_each(|client| client.send(&request::message(1, &request::bind(&dn, PASSWORD))));
    logins.wait_for(2);
    assert_eq!(login(&proxy.endpoint(), &other, "right"), 0);
    logins.allow(1);
    logins.wait_for(1 + LOGINS);

    // The logins of an account that can lock would arrive too, after a wait for their slots. The proxy reports that, at the
    // latest when they fail.
    slapd.modify(&dn, &[(Change::Replace, "userPassword", &[b"changed"])]);
    logins.allow(LOGINS);
    let refused = clients.iter_mut().map(|client| client.frame().code()).filter(|code| *code == 49).count();
    assert_eq!((refused, slapd.locked(&dn)), (LOGINS - 1, false));
    let without_slot = proxy.metric("bindproxy_unprotected_attempts_total", &[("reason", "too_many_logins")]);
    let advises = proxy.log().contains("exempt it");
    assert_eq!((without_slot, advises), (0.0, false), "logins that waited for a slot in vain, and the advice");
}
