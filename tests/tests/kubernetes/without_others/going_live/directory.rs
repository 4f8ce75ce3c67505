//! Sets up the directory server, for which the going-live guide links to the page on preparing OpenLDAP.

use bindproxy_tests::front;
use bindproxy_tests::kubernetes::Upstream;
use bindproxy_tests::kubernetes::cluster::repository;
use bindproxy_tests::slapd::{Settings, Slapd};

pub(crate) const HOST: &str = "ldap1.example.org";
/// The password of all people, and of Apache's service account.
pub(crate) const PASSWORD: &str = "right";
const SERVICE_ACCOUNT: &str = "cn=bindproxy,ou=services,dc=example,dc=org";
const NO_LOCKOUT: &str = "cn=no-lockout,ou=services,dc=example,dc=org";

/// Starts a slapd with the guide's policy, which shows its entries only to Apache and the proxy's service account.
pub(crate) fn start() -> Upstream {
    let for_apache = format!("to * by dn.exact=\"{}\" read by self read by * auth", Slapd::dn("apache"));
    let directory = Upstream::start(Settings {
        shows_lockout: true,
        names: vec![HOST.to_owned()],
        access: vec![rule_for_the_service_account(), for_apache],
        ..Settings::default()
    });
    let policy = [
        ("pwdMaxFailure", "5"),
        ("pwdFailureCountInterval", "600"),
        ("pwdLockoutDuration", "1800"),
        ("pwdMustChange", "FALSE"),
    ];
    front::replace(&mut directory.slapd.admin(), "cn=default,ou=policies,dc=example,dc=org", &policy);
    for login in ["apache", "alice", "hanna"] {
        directory.slapd.add_user(login, PASSWORD);
    }
    directory
}

/// Returns the access rule in step 3 of the page that prepares OpenLDAP, with its lines of LDIF unfolded.
fn rule_for_the_service_account() -> String {
    let page = std::fs::read_to_string(repository().join("docs/prepare-openldap.md")).expect("read the page");
    let (_, rest) = page.split_once("olcAccess: {0}").expect("an access rule");
    let (rule, _) = rest.split_once("\nLDIF").expect("its end");
    rule.replace("\n ", "")
}

pub(crate) fn create_accounts(slapd: &Slapd, service_account_password: &str, test_password: &str) {
    let admin = &mut slapd.admin();
    front::add(admin, "ou=services,dc=example,dc=org", &[("objectClass", "organizationalUnit")]);
    let policy = [
        ("objectClass", "device"),
        ("objectClass", "pwdPolicy"),
        ("pwdAttribute", "2.5.4.35"),
        ("pwdLockout", "FALSE"),
    ];
    front::add(admin, NO_LOCKOUT, &policy);
    front::add(
        admin,
        SERVICE_ACCOUNT,
        &[("objectClass", "person"), ("sn", "bindproxy"), ("userPassword", service_account_password)],
    );
    exempt(slapd, SERVICE_ACCOUNT);
    slapd.add_user("lockout-test", test_password);
}

pub(crate) fn exempt(slapd: &Slapd, dn: &str) {
    front::replace(&mut slapd.admin(), dn, &[("pwdPolicySubentry", NO_LOCKOUT)]);
}
