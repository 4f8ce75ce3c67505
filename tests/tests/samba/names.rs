//! One account has many names. Each costs at most one failure, in whatever case it is written.

use bindproxy_tests::stale_device::login;

use super::every_directory::setting;

#[test]
fn a_logon_name_and_a_principal_name_each_cost_one_failure_however_capitalised() {
    let (samba, proxy) = setting();
    let dn = samba.add_user("many-names", "right");
    for name in ["EXAMPLE\\many-names", "example\\Many-Names", "Example\\MANY-NAMES"] {
        assert_eq!(login(&proxy.endpoint(), name, "stale"), 49);
    }
    assert_eq!(samba.failures(&dn), 1);
    for name in ["many-names@example.test", "MANY-NAMES@EXAMPLE.TEST"] {
        assert_eq!(login(&proxy.endpoint(), name, "stale"), 49);
    }
    assert_eq!(samba.failures(&dn), 2);
    assert_eq!(login(&proxy.endpoint(), "many-names@example.test", "right"), 0);
    assert_eq!(login(&proxy.endpoint(), "EXAMPLE\\many-names", "right"), 0);
}
