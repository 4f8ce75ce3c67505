//! All members have the same password for reading accounts. If it is wrong, it must not lock the account.

use bindproxy_tests::lab::Lab;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait;

use crate::stage::{SOON, slapd, strict_plan};

#[test]
fn one_member_tries_a_wrong_password() {
    let reader = slapd().add_user("reading-account", "right");
    let files = Scratch::new("reading-account");
    let password = files.write("directory.password", "wrong");
    let fields = format!("bindDN: '{reader}', passwordFile: {}", password.display());
    let lab = Lab::start(&strict_plan(5).section("directory", &fields));
    wait::until_true("each member to know", SOON, || {
        lab.pods().iter().all(|pod| pod.log().contains("refuses directory.bindDN"))
    });
    assert_eq!((slapd().binds(&reader), slapd().locked(&reader)), (1, false));
}
