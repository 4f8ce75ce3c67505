//! Every operation passes byte for byte, and cached answers are identical to forwarded ones.

use bindproxy_tests::conversation::{Scene, at_once, compare, in_turn};
use bindproxy_tests::request::{self, Change, PASSWORD_POLICY, Scope};

use super::setting;
use crate::QUIRKS;

/// Returns a scenario with one bind with these controls on a fresh connection, followed by a query for the connection's
/// identity.
pub(crate) fn bind_scene(name: &str, operation: Vec<u8>, controls: Vec<Vec<u8>>) -> Scene<'_> {
    let scene = move |connection: &mut bindproxy_tests::ldap::Connection| {
        let mut frames = vec![connection.ask_with(&operation, &controls)];
        frames.push(connection.ask(&request::extended(request::WHO_AM_I, None)));
        frames
    };
    (name, Box::new(scene))
}

#[test]
fn answers_to_binds_pass_unchanged() {
    let (directory, proxy) = setting();
    let [right, wrong, wrong_with_policy, empty] =
        ["t-right", "t-wrong", "t-wrong-policy", "t-empty"].map(|user| directory.add_user(user, "right"));
    let policy = || vec![request::control(PASSWORD_POLICY, false, None)];
    let unknown = |critical| vec![request::control("1.2.3.4", critical, Some(b"value"))];
    let scenes = [
        bind_scene("right", request::bind(&right, "right"), vec![]),
        bind_scene("right, policy asked for", request::bind(&right, "right"), policy()),
        bind_scene("wrong", request::bind(&wrong, "wrong"), vec![]),
        bind_scene("wrong again", request::bind(&wrong, "wrong"), vec![]),
        bind_scene("wrong, policy asked for", request::bind(&wrong_with_policy, "wrong"), policy()),
        bind_scene("wrong again, policy asked for", request::bind(&wrong_with_policy, "wrong"), policy()),
        bind_scene("anonymous", request::bind("", ""), vec![]),
        bind_scene("anonymous, policy asked for", request::bind("", ""), policy()),
        bind_scene("no password", request::bind(&empty, ""), vec![]),
        bind_scene("no name", request::bind("", "secret"), vec![]),
        bind_scene("no DN", request::bind("alice", "secret"), vec![]),
        bind_scene("unknown user", request::bind(QUIRKS.nobody, "secret"), vec![]),
        bind_scene("version 2", request::bind_version(2, &right, "right"), vec![]),
        bind_scene("version 4", request::bind_version(4, &right, "right"), vec![]),
        bind_scene("unknown control", request::bind(&right, "right"), unknown(false)),
        bind_scene("unknown critical control", request::bind(&right, "right"), unknown(true)),
        bind_scene("SASL, no such mechanism", request::bind_sasl("NONSENSE", None), vec![]),
    ];
    compare(&directory.endpoint(), &proxy.endpoint(), &scenes);
}

#[test]
fn answers_to_other_operations_pass_unchanged() {
    let (directory, proxy) = setting();
    let dn = directory.add_user("t-subject", "right");
    let (name, password) = QUIRKS.administrator;
    let all = || request::present("objectClass");
    let scenes = [
        in_turn(
            "as the administrator",
            vec![
                request::bind(name, password),
                request::search(&dn, Scope::Base, &all(), &["cn"], 0),
                request::search(QUIRKS.nobody, Scope::Base, &all(), &[], 0),
                request::modify(&dn, &[(Change::Replace, "description", &[b"one"])]),
                request::compare(&dn, "description", "one"),
                request::compare(&dn, "description", "two"),
                request::modify(&dn, &[(Change::Delete, "description", &[])]),
                request::modify(&dn, &[(Change::Delete, "description", &[])]),
                request::extended("1.2.3.4.5.6", None),
            ],
        ),
        at_once("100 searches in one write", 100, request::search("", Scope::Base, &all(), &["namingContexts"], 0)),
    ];
    compare(&directory.endpoint(), &proxy.endpoint(), &scenes);
    compare(&directory.ldaps(), &proxy.ldaps(), &scenes);
}
