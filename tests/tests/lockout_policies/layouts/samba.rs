use std::io;
use std::sync::Arc;

use bindproxy::codec::op;
use bindproxy_tests::front::{self, Front, Request, Script, Server};
use bindproxy_tests::init::Init;
use bindproxy_tests::reading::Reading;
use bindproxy_tests::request::Change;
use bindproxy_tests::samba::{DOMAIN, Samba, unicode_password};
use bindproxy_tests::stale_device::login;

use super::{Expected, Layout, cleartext};
use crate::samba::{add_fine_grained_policy, with_threshold};
use crate::{PASSWORD, PATIENT};

/// `userAccountControl` of a normal account whose password never expires.
const NEVER_EXPIRES: &str = "66048";

/// Simulates a domain controller that hides some accounts, or one that is so new that no account has a failure count
/// there.
enum Controller {
    Hiding(&'static str),
    New,
}

impl Script for Controller {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        let answers = server.pass(request)?;
        let mentions = |text: &str| request.parts()[6].windows(text.len()).any(|part| part == text.as_bytes());
        let hidden = match self {
            Self::Hiding(name) => name,
            Self::New => "badPwdCount",
        };
        if request.op() == op::SEARCH_REQUEST && mentions(hidden) {
            return Ok(answers.result().octets.clone());
        }
        let is_local = |name: &str| ["badPwdCount", "badPasswordTime", "lastLogoff"].contains(&name);
        Ok(answers.edited(|entry| entry.attributes.retain(|(name, _)| !(matches!(self, Self::New) && is_local(name)))))
    }
}

fn hidden_users_within_the_whole_domain(samba: &Samba, layout: Layout<'_>) {
    let controller = Front::before(samba.ldaps(), Arc::new(Controller::Hiding("whole-domain")));
    Layout {
        arguments: cleartext(&controller.endpoint(), &[&format!("--base-dn={DOMAIN}")]),
        other_logins: [1, 2, 3].map(|number| (format!("whole-domain-{number}@example.test"), "right")).into(),
        expected: Expected::Reason("InvisibleAccounts"),
        ..layout
    }
    .play();
}

fn a_new_controller(samba: &Samba, layout: Layout<'_>) {
    let [new, old] =
        [Controller::New, Controller::Hiding("no such name")].map(|it| Front::before(samba.ldaps(), Arc::new(it)));
    let arguments = cleartext(&new.endpoint(), &[&old.endpoint().url()]);
    let running = Layout { arguments, expected: Expected::Reason("Safe"), ..layout }.play();
    let check = running.init.ask(&["check", "--connect"]);
    assert!(!check.contains("FAIL") && check.matches("their state can be read").count() == 2, "{check}");

    let alone = Reading::before(&new.endpoint(), "layout-reader@example.test", PASSWORD, &[PATIENT]);
    assert_eq!(alone.safety()["gap"], "HiddenCounter");
}

#[test]
fn init_correctly_reports_whether_accounts_are_protected_in_each_samba_setup() {
    let (samba, _turn) = with_threshold("3");
    let service_account = &samba.add_user("layout-reader", PASSWORD);
    let url = samba.ldaps().url();
    let pin = Init::default().pin(&url);
    let set_password =
        |dn: &str, password: &str| samba.modify(dn, &[(Change::Replace, "unicodePwd", &[&unicode_password(password)])]);
    let layout = |name: &'static str| Layout {
        name,
        directory: samba,
        set_password: Box::new(set_password),
        arguments: vec![url.clone(), pin.clone()],
        service_account: "layout-reader@example.test",
        users: [1, 2, 3].map(|number| samba.add_user(&format!("{name}-{number}"), "first")),
        other_logins: Vec::new(),
        has_soft_lockout: false,
        lockout_threshold: None,
        init_says: &["causes one failed login"],
        expected: Expected::Safe,
    };

    let init_says = &["WARN", "the password of the service account expires at"];
    Layout { init_says, expected: Expected::Reason("Safe"), ..layout("expiring") }.play();

    front::replace(&mut samba.admin(), service_account, &[("userAccountControl", NEVER_EXPIRES)]);
    let ordinary = layout("ordinary").play();
    let protected = samba.add_user("protected", "right");
    samba.modify(&Samba::dn("Protected Users"), &[(Change::Add, "member", &[protected.as_bytes()])]);
    assert_eq!(login(&ordinary.init.endpoint(), &protected, "right"), 49);
    let explanation = ordinary.init.ask(&["explain", "protected"]);
    assert!(explanation.contains("Protected Users") && !explanation.contains("Nothing is wrong"), "{explanation}");

    hidden_users_within_the_whole_domain(samba, layout("whole-domain"));
    a_new_controller(samba, layout("new-controller"));

    front::replace(&mut samba.admin(), DOMAIN, &[("lockoutThreshold", "0")]);
    let init_says = &["WARN", "unknown, because the directory hides a policy"];
    let hidden = Layout { init_says, expected: Expected::Unconfirmed("HiddenPolicy"), ..layout("fine-grained") };
    let _policy = add_fine_grained_policy(samba, "3", &hidden.users);
    hidden.play();
}
