use bindproxy_tests::front;
use bindproxy_tests::init::Init;
use bindproxy_tests::request::Change;
use bindproxy_tests::samba::{DOMAIN, Samba, unicode_password};
use bindproxy_tests::stale_device::login;

use super::{Expected, Layout};
use crate::PASSWORD;
use crate::samba::{add_fine_grained_policy, with_threshold};

/// `userAccountControl` of a normal account whose password never expires.
const NEVER_EXPIRES: &str = "66048";

#[test]
fn from_the_default_password_age_to_a_hidden_policy() {
    let (samba, _turn) = with_threshold("3");
    let reader = &samba.add_user("layout-reader", PASSWORD);
    let url = samba.ldaps().url();
    let pin = Init::default().pin(&url);
    let set_password =
        |dn: &str, password: &str| samba.modify(dn, &[(Change::Replace, "unicodePwd", &[&unicode_password(password)])]);
    let layout = |name: &'static str| Layout {
        name,
        directory: samba,
        set_password: &set_password,
        arguments: vec![url.clone(), pin.clone()],
        service_account: "layout-reader@example.test",
        users: [1, 2, 3].map(|number| samba.add_user(&format!("{name}-{number}"), "first")),
        other_logins: Vec::new(),
        has_soft_lockout: false,
        init_says: &["causes one failed login"],
        expected: Expected::Safe,
    };

    let init_says = &["WARN", "the password of the service account expires at"];
    Layout { init_says, expected: Expected::Reason("Safe"), ..layout("expiring") }.play();

    front::replace(&mut samba.admin(), reader, &[("userAccountControl", NEVER_EXPIRES)]);
    let ordinary = layout("ordinary").play();
    let protected = samba.add_user("protected", "right");
    samba.modify(&Samba::dn("Protected Users"), &[(Change::Add, "member", &[protected.as_bytes()])]);
    assert_eq!(login(&ordinary.init.endpoint(), &protected, "right"), 49);
    let explanation = ordinary.init.ask(&["explain", "protected"]);
    assert!(explanation.contains("Protected Users") && !explanation.contains("Nothing is wrong"), "{explanation}");

    front::replace(&mut samba.admin(), DOMAIN, &[("lockoutThreshold", "0")]);
    let init_says = &["WARN", "unknown, because the directory hides a policy"];
    let hidden = Layout { init_says, expected: Expected::Unconfirmed("HiddenPolicy"), ..layout("fine-grained") };
    let _policy = add_fine_grained_policy(samba, "3", &hidden.users);
    hidden.play();
}
