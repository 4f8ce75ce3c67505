//! The bind name decides which entry the proxy reads, so a client can make it read an entry that is not an account.

use bindproxy_tests::stale_device::login;

use super::settled::start;

#[test]
fn a_bind_as_an_entry_that_is_not_an_account_does_not_disable_soft_lockout() {
    let policy = ("lockoutPolicy", "maxFailures: 3, windowSeconds: 0, lockoutSeconds: 0");
    let (directory, reading) = start(&[("softLockout", "reserve: 1"), policy]);
    let (front, dn) = (reading.proxy.endpoint(), directory.add_user("beside-entries", "right"));
    let schema = directory.admin().values("", "subschemaSubentry").remove(0);
    let (_, parent) = dn.split_once(',').unwrap();
    let entries = [str::from_utf8(&schema).unwrap(), parent, "cn=monitor", "cn=config", "no DN"];
    for guess in 0..2 * entries.len() {
        assert_ne!(login(&front, entries[guess % entries.len()], &format!("anything-{guess}")), 0);
        assert_eq!(login(&front, &dn, &format!("guess-{guess}")), 49);
    }
    directory.assert_failures(&dn, 1);
    assert!(!directory.locked(&dn));
}
