//! The sub-codes and texts of Active Directory pass byte for byte, in forwarded and cached answers alike.

use bindproxy_tests::conversation::{Scene, compare, first_page, in_turn, once};
use bindproxy_tests::differential::directory::Directory as _;
use bindproxy_tests::differential::step::PASSWORDS;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::{self, Change, Scope};
use bindproxy_tests::samba::{ADMINISTRATOR, ADMINISTRATOR_PASSWORD, DOMAIN, Samba, unicode_password};

use super::every_directory::setting;

#[test]
fn answers_to_binds_specific_to_this_directory_pass_unchanged() {
    let (samba, proxy) = setting();
    let _user = samba.add_user("t-names", "right");
    let locked = samba.add_user("t-locked", "right");
    samba.lock(&locked);
    let disabled = samba.add_user("t-disabled", "right");
    samba.modify(&disabled, &[(Change::Replace, "userAccountControl", &[b"514"])]);
    let scenes = [
        once("right, by principal name", request::bind("t-names@example.test", "right"), vec![]),
        once("right, by logon name", request::bind("EXAMPLE\\t-names", "right"), vec![]),
        once("locked", request::bind(&locked, "right"), vec![]),
        once("disabled", request::bind(&disabled, "right"), vec![]),
    ];
    compare(&samba.endpoint(), &proxy.endpoint(), &scenes);
}

#[test]
fn operations_specific_to_this_directory_pass_unchanged() {
    let samba = Samba::shared();
    let proxy = Configuration::in_front_of(&samba.ldaps()).start();
    let _user = samba.add_user("t-listed", "right");
    let users = format!("CN=Users,{DOMAIN}");
    let schema = format!("CN=Schema,CN=Configuration,{DOMAIN}");
    let group = format!("CN=t-group,{users}");
    let renamed = format!("CN=t-renamed,{users}");
    let all = || request::present("objectClass");
    // An account without a password history.
    let user = samba.account("t-owner").dn;
    let [old, new] = [PASSWORDS[0], "next"].map(unicode_password);
    let scenes: Vec<Scene<'_>> = vec![
        in_turn(
            "as the administrator",
            vec![
                request::bind(ADMINISTRATOR, ADMINISTRATOR_PASSWORD),
                request::search("", Scope::Base, &all(), &["namingContexts", "supportedCapabilities"], 0),
                request::search(&users, Scope::One, &request::equals("sAMAccountName", "t-listed"), &["cn"], 0),
                request::search(&schema, Scope::One, &all(), &["lDAPDisplayName", "attributeID"], 0),
                request::add(&group, &[("objectClass", &[b"group"])]),
                request::add(&group, &[("objectClass", &[b"group"])]),
                request::modify_dn(&group, "CN=t-renamed"),
                request::delete(&group),
                request::delete(&renamed),
            ],
        ),
        in_turn(
            "a change of one's own password, and back",
            vec![
                request::bind(&user, PASSWORDS[0]),
                request::modify(
                    &user,
                    &[(Change::Delete, "unicodePwd", &[&old]), (Change::Add, "unicodePwd", &[&new])],
                ),
                request::bind(&user, "next"),
                request::modify(
                    &user,
                    &[(Change::Delete, "unicodePwd", &[&old]), (Change::Add, "unicodePwd", &[&new])],
                ),
                request::modify(
                    &user,
                    &[(Change::Delete, "unicodePwd", &[&new]), (Change::Add, "unicodePwd", &[&old])],
                ),
            ],
        ),
        in_turn("without a login", vec![request::search(DOMAIN, Scope::Base, &all(), &["cn"], 0)]),
        first_page(ADMINISTRATOR, ADMINISTRATOR_PASSWORD, &schema),
    ];
    compare(&samba.ldaps(), &proxy.ldaps(), &scenes);
}
