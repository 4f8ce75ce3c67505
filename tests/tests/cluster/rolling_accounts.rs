//! An update and its rollback with `directory` and `softLockout`, for names in several writing systems.

use std::thread;

use bindproxy_tests::front;
use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::plan::Plan;
use bindproxy_tests::lab::pod::Pod;
use bindproxy_tests::proxy::binary;
use bindproxy_tests::releases;
use bindproxy_tests::request::Change;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::login;

use crate::fixture::{SOON, own_slapd};

const USERS: [&str; 4] = ["olga", "Özlem Kaya", "Иван Петров", "ann  lee"];

/// Sends the old password to all members at the same moment.
fn poll(lab: &Lab, name: &str) {
    thread::scope(|scope| {
        for endpoint in lab.pods().iter().map(Pod::endpoint) {
            scope.spawn(move || assert_eq!(login(&endpoint, name, "stale"), 49, "{name}"));
        }
    });
}

#[derive(Default)]
struct Accounts {
    /// Accounts for which a device sends an old password. Their users do not log in, so the directory's failure count
    /// keeps all failures.
    polled: Vec<String>,
    /// Accounts whose user has logged in, and for which an attacker has then used up the failures that soft lockout
    /// forwards.
    guessed: Vec<String>,
}

impl Accounts {
    fn add(&mut self, slapd: &Slapd, lab: &Lab) {
        for user in USERS {
            let number = self.polled.len();
            let [polled, guessed] = ["polled", "guessed"].map(|kind| {
                let name = slapd.add_user(&format!("{user} {kind} {number}"), "first");
                slapd.modify(&name, &[(Change::Replace, "userPassword", &[b"right"])]);
                name
            });
            poll(lab, &polled);
            assert_eq!(login(&lab.pod(number % 3).endpoint(), &guessed, "right"), 0);
            use_up_budget(slapd, &guessed);
            self.polled.push(polled);
            self.guessed.push(guessed);
        }
        lab.pods().iter().for_each(Pod::wait_until_heard);
    }

    fn verify(&self, slapd: &Slapd, lab: &Lab, step: &str) {
        for name in &self.polled {
            poll(lab, name);
            assert_eq!((slapd.failures(name), slapd.binds(name)), (1, 1), "{name}, {step}");
        }
        for (name, pod) in self.guessed.iter().flat_map(|name| lab.pods().iter().map(move |pod| (name, pod))) {
            assert_eq!(login(&pod.endpoint(), name, "right"), 0, "{name} at {}, {step}", pod.name());
            use_up_budget(slapd, name);
        }
    }
}

/// Uses up the failures that soft lockout allows for an account. After this, only a password that has logged in before
/// reaches the directory.
fn use_up_budget(slapd: &Slapd, name: &str) {
    let mut attacker = slapd.endpoint().connect();
    assert_eq!([(); 4].map(|()| attacker.bind(name, "guess")), [49; 4]);
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn updating_from_the_previous_release_and_back_forwards_no_cached_failure_again_and_rejects_no_user() {
    let release = releases::previous();
    let slapd = own_slapd();
    front::replace(
        &mut slapd.admin(),
        "cn=default,ou=policies,dc=example,dc=org",
        &[("pwdMaxFailure", "5"), ("pwdMustChange", "FALSE")],
    );
    // A failure just after a password change is cached for a short time only.
    let plan = Plan::new(3, slapd.endpoint().socket_address()).coordination("Strict").cache("firstTTLSeconds: 900");
    let mut lab = Lab::prepare(&plan.section("directory", "").section("softLockout", "reserve: 2"));
    (0..3).for_each(|pod| lab.pod_mut(pod).set_program(&release.binary()));
    lab.launch(&[0, 1, 2]);
    lab.wait_until_whole(SOON);
    let mut accounts = Accounts::default();
    accounts.add(&slapd, &lab);
    for (program, way) in [(binary(), "update"), (release.binary(), "rollback")] {
        for pod in 0..3 {
            assert_eq!(lab.pod_mut(pod).stop().code(), Some(0));
            lab.pod_mut(pod).set_program(&program);
            lab.pod_mut(pod).start();
            lab.wait_until_whole(SOON);
            accounts.add(&slapd, &lab);
            accounts.verify(&slapd, &lab, &format!("after the {way} of pod {pod}"));
        }
    }
}
