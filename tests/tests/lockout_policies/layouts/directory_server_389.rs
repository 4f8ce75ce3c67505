use bindproxy_core::account::{Kind, grant};
use bindproxy_tests::directory_server_389::{DirectoryServer389, MANAGER, MANAGER_PASSWORD, PEOPLE};
use bindproxy_tests::free_ipa::time_after;
use bindproxy_tests::front;
use bindproxy_tests::request::Change;
use bindproxy_tests::test_directory::TestDirectory;

use super::{Expected, Layout, cleartext};
use crate::PASSWORD;

const SUFFIX: &str = "dc=example,dc=org";
const SECOND: &str = "o=partners";

fn add_rule(server: &DirectoryServer389, dn: &str, rule: &str) {
    server.modify(dn, &[(Change::Add, "aci", &[rule.as_bytes()])]);
}

/// Adds the policy that `dsconf localpwp` would, and returns its DN.
fn add_policy(server: &DirectoryServer389, kind: &str, dn: &str, settings: &[(&str, &str)]) -> String {
    let escaped = dn.replace('=', r"\3D").replace(',', r"\2C");
    let policy = format!(r"cn=cn\3DnsPwPolicyEntry_{kind}\2C{escaped},cn=nsPwPolicyContainer,{PEOPLE}");
    let common =
        [("objectClass", "ldapsubentry"), ("objectClass", "passwordpolicy"), ("passwordTrackUpdateTime", "on")];
    front::add(&mut server.admin(), &policy, &[&common, settings].concat());
    policy
}

fn add_subtree_policy(server: &DirectoryServer389) {
    let policy = add_policy(server, "subtree", PEOPLE, &[("passwordLockout", "on"), ("passwordMaxFailure", "3")]);
    let template = format!("cn=template,cn=nsPwPolicyContainer,{PEOPLE}");
    let classes = |last| [("objectClass", "ldapsubentry"), ("objectClass", "extensibleObject"), ("objectClass", last)];
    let values = [("cosPriority", "1"), ("pwdpolicysubentry", &*policy)];
    front::add(&mut server.admin(), &template, &[&classes("costemplate")[..], &values].concat());
    let values = [("cosTemplateDn", &*template), ("cosAttribute", "pwdpolicysubentry default operational")];
    let definition = [&[("objectClass", "cosSuperDefinition")], &classes("cosPointerDefinition")[..], &values].concat();
    front::add(&mut server.admin(), &format!("cn=nsPwPolicy_CoS,{PEOPLE}"), &definition);
}

fn add_second_suffix(server: &DirectoryServer389) -> [String; 3] {
    let mut admin = server.admin();
    let backend =
        [("objectClass", "extensibleObject"), ("objectClass", "nsBackendInstance"), ("nsslapd-suffix", SECOND)];
    front::add(&mut admin, "cn=partners,cn=ldbm database,cn=plugins,cn=config", &backend);
    let mapping = [
        ("objectClass", "extensibleObject"),
        ("objectClass", "nsMappingTree"),
        ("cn", SECOND),
        ("nsslapd-state", "backend"),
        ("nsslapd-backend", "partners"),
    ];
    front::add(&mut admin, r"cn=o\3Dpartners,cn=mapping tree,cn=config", &mapping);
    front::add(&mut admin, SECOND, &[("objectClass", "organization")]);
    ["pam", "pat", "pia"].map(|name| {
        let dn = format!("cn={name},{SECOND}");
        front::add(&mut admin, &dn, &[("objectClass", "person"), ("sn", name), ("userPassword", "right")]);
        dn
    })
}

/// Each directory configuration builds on the one before, because a new server takes long to start.
#[test]
fn init_correctly_reports_whether_accounts_are_protected_in_each_389_ds_setup() {
    let server = &DirectoryServer389::start_without_tls();
    server.turn_access_log_off();
    let service_account = &server.add_user("reader", PASSWORD);
    let rule = grant::rule(Kind::DirectoryServer389, &grant::Grantee::usual(service_account));
    let set_password =
        |dn: &str, password: &str| server.modify(dn, &[(Change::Replace, "userPassword", &[password.as_bytes()])]);
    let layout = |name: &'static str| Layout {
        name,
        directory: server,
        set_password: Box::new(set_password),
        arguments: cleartext(&server.endpoint(), &[]),
        service_account,
        users: [1, 2, 3].map(|number| server.add_user(&format!("{name}-{number}"), "right")),
        other_logins: vec![(MANAGER.to_owned(), MANAGER_PASSWORD)],
        has_soft_lockout: false,
        lockout_threshold: None,
        init_says: &["causes one failed login"],
        expected: Expected::Safe,
    };

    let demo = server.add_user("demo_user", "right");
    front::replace(&mut server.admin(), &demo, &[("nsAccountLock", "true")]);
    add_rule(server, &demo, &rule);
    let init_says = &["WARN", "shows only disabled accounts", "not yet readable"];
    Layout { init_says, expected: Expected::Reason("PolicyUnreadable"), ..layout("sample") }.play();

    add_rule(server, SUFFIX, &rule);
    front::replace(&mut server.admin(), "cn=config", &[("nsslapd-pwpolicy-local", "on")]);
    front::add(&mut server.admin(), &format!("cn=nsPwPolicyContainer,{PEOPLE}"), &[("objectClass", "nsContainer")]);
    let exempt = add_policy(server, "user", service_account, &[("passwordLockout", "off")]);
    front::replace(&mut server.admin(), service_account, &[("pwdpolicysubentry", &exempt)]);
    let init_says = &["WARN", "unknown, because the directory hides a policy", "Different incorrect passwords"];
    Layout { init_says, expected: Expected::Reason("PolicyUnreadable"), ..layout("hidden-default") }.play();

    add_rule(server, "cn=config", &grant::configuration_rule(service_account));
    // The password's expiry date stays in the entry even when expiry is disabled.
    let dated = &server.add_user("dated-reader", PASSWORD);
    add_rule(server, SUFFIX, &grant::rule(Kind::DirectoryServer389, &grant::Grantee::usual(dated)));
    add_rule(server, "cn=config", &grant::configuration_rule(dated));
    front::replace(&mut server.admin(), dated, &[("passwordExpirationTime", &time_after(5 * 86_400))]);
    for switch in ["on", "off"] {
        front::replace(&mut server.admin(), "cn=config", &[("passwordExp", switch)]);
        let check = crate::check(server, dated, PASSWORD);
        assert_eq!(check.contains("the password of the service account expires"), switch == "on", "{check}");
    }
    let one_suffix = layout("ordinary").play();

    let users = add_second_suffix(server);
    add_rule(server, SECOND, &rule);
    let check = one_suffix.init.ask(&["check", "--connect"]);
    assert!(
        check.lines().any(|line| line.starts_with("WARN") && line.contains("o=partners holds accounts")),
        "{check}"
    );
    let locked = users[1].clone();
    let both = Layout { users, init_says: &["dc=example,dc=org; o=partners"], ..layout("second") }.play();
    server.lock(&locked);
    assert!(both.init.ask(&["offenders", "--locked"]).contains("pat"));

    add_subtree_policy(server);
    let init_says = &["WARN", "pwdpolicysubentry default operational-default"];
    let masked =
        Layout { has_soft_lockout: true, init_says, expected: Expected::Reason("MaskedPolicy"), ..layout("masked") }
            .play();
    let fixed = [("cosAttribute", "pwdpolicysubentry default operational-default")];
    front::replace(&mut server.admin(), &format!("cn=nsPwPolicy_CoS,{PEOPLE}"), &fixed);
    masked.append_to_configuration("sources: [{cidr: 192.0.2.0/24, name: Office}]");
    masked.wait_for_reason("Safe");
}
