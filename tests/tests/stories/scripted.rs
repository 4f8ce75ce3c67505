//! The scripted directories count failures and lock accounts like the real products that they imitate. A failure of
//! these tests says nothing about the proxy.

use bindproxy_tests::free_ipa::FreeIpa;
use bindproxy_tests::front::{self, Entry};
use bindproxy_tests::request;
use bindproxy_tests::samba::{ADMINISTRATOR, ADMINISTRATOR_PASSWORD};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::directory;
use crate::setup::{Kind, Policy};

#[test]
fn the_mock_free_ipa_counts_failures_under_both_names_of_an_account_and_unlocks_it_on_a_password_reset() {
    let ipa = FreeIpa::shared();
    let (dn, front) = (ipa.add_user("scripted", "right"), ipa.endpoint());
    front::replace(&mut ipa.admin(), &dn, &[("krbPwdPolicyReference", &ipa.add_policy("scripted", 4, 3600, 0))]);
    let root = Entry::read(&mut front.connect(), "", &["ipaDomainLevel"]).unwrap();
    assert_eq!(root.number("ipaDomainLevel"), 1);
    assert_eq!(login(&front, &FreeIpa::compat_dn("scripted"), "right"), 0);
    for (failures, name) in [&dn, &FreeIpa::compat_dn("scripted")].repeat(2).into_iter().enumerate() {
        assert_eq!(login(&front, name, "wrong"), 49);
        wait::until_true("the failure to count", PATIENCE, || ipa.failures(&dn) == failures + 1);
    }
    assert_eq!((ipa.locked(&dn), login(&front, &dn, "right")), (true, 53));
    assert_eq!(ipa.admin().ask(&request::replace_password(&dn, "new")).code(), 0);
    assert_eq!((ipa.failures(&dn), login(&front, &dn, "new")), (0, 0));
}

#[test]
fn the_failures_of_three_controllers_add_up_at_the_first_controller() {
    let domain = directory::of(Kind::ThreeControllers);
    domain.add_user(&mut domain.admin(), "scripted", "right", Some(Policy::for_good(3)));
    let (dn, controllers) = (domain.dn("scripted"), <[_; 3]>::try_from(domain.servers()).unwrap());
    let mut admins = controllers.each_ref().map(|controller| controller.connect());
    admins.iter_mut().for_each(|admin| assert_eq!(admin.bind(ADMINISTRATOR, ADMINISTRATOR_PASSWORD), 0));
    for (controller, name) in [(1, dn.as_str()), (2, "scripted@example.test"), (2, "EXAMPLE\\scripted")] {
        assert_eq!(login(&controllers[controller], name, "wrong"), 49);
    }
    let shown = |admin: &mut _| Entry::read(admin, &dn, &["badPwdCount"]).unwrap().number("badPwdCount");
    assert_eq!(admins.each_mut().map(shown), [3, 1, 2]);
    assert_eq!(controllers.each_ref().map(|controller| login(controller, &dn, "right")), [49; 3]);
    front::replace(&mut admins[1], &dn, &[("lockoutTime", "0")]);
    assert_eq!(admins.each_mut().map(shown), [0; 3]);
}
