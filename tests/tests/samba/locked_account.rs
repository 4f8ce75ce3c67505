//! A locked account gives the same response to every password, also to one that the proxy has cached.

use bindproxy_tests::guessing::{self, RIGHT};
use bindproxy_tests::reading::Reading;
use bindproxy_tests::request;
use bindproxy_tests::samba::Samba;
use bindproxy_tests::stale_device::login;

#[test]
fn a_locked_account_answers_a_cached_password_with_sub_code_775_like_all_others() {
    let samba = Samba::shared();
    let [service_account, dn] = ["alike-reader", "alike"].map(|user| samba.add_user(user, RIGHT));
    let reading = Reading::start(samba, &service_account, RIGHT);
    reading.safety();
    let front = reading.proxy.endpoint();
    assert_eq!([login(&front, &dn, RIGHT), login(&front, &dn, "previous")], [0, 49]);
    guessing::guess(&samba.endpoint(), &dn, 0..10);
    assert!(samba.locked(&dn));
    for password in ["the guess that shows the lockout", "previous", RIGHT, "another"] {
        let diagnostic = front.connect().ask(&request::bind(&dn, password)).diagnostic();
        assert!(diagnostic.contains("data 775"), "{password}: {diagnostic}");
    }
}
