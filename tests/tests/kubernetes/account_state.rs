//! The pods read account state with a service account from a Secret. Guesses lock no account, and the BindProxy's
//! status conditions say what the pods may read.

use std::thread;

use bindproxy_tests::init::Init;
use bindproxy_tests::kubernetes::clients::{Outcome, login};
use bindproxy_tests::kubernetes::{Namespace, Upstream, figures, with_namespace};
use bindproxy_tests::request::Change;
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::wait::Stopwatch;

const SERVICE_ACCOUNT_PASSWORD: &str = "reads accounts";
/// Few enough pods that one failure from each does not lock an account, which slapd does at the third failure.
const PODS: usize = 2;
const ATTACKERS: usize = 6;
const GUESSES: usize = 30;
/// The user has the same address as the attackers. With the default guess limit, these guesses would block that
/// address.
const EXTRA_GUESSES: usize = 100;

/// Runs the commands that `init --kubernetes` prints, and sends an old password to the resulting proxies.
fn protect_with_init(namespace: &Namespace, directory: &Upstream, service_account: &str) {
    let init = Init::default();
    let server = [
        format!("ldaps://{}", directory.secure_address()),
        format!("--ca-file={}", directory.slapd.authority().ca_file.display()),
        "--kubernetes=first".to_owned(),
    ];
    let report = init.succeed(&[server.to_vec(), init.account(service_account, SERVICE_ACCOUNT_PASSWORD)].concat());
    for command in report.lines().filter(|line| line.starts_with("  kubectl ")) {
        namespace.run_in_shell(command, init.folder.path());
    }
    let proxies = namespace.proxies("first");
    assert_eq!(proxies.ready().status().endpoints, [format!("ldaps://first.{}.svc:636", namespace.name())]);
    // The clients of this harness do not use TLS.
    proxies.patch("spec: {listeners: [{name: ldap, port: 389, tls: Disabled}]}");
    proxies.reason("Progressing", "False", "Complete");
    proxies.reason("AccountStateReadable", "True", "Readable");
    let phone = directory.slapd.add_user("phone", "right");
    proxies.ready().teach(&phone, "old");
    let service = proxies.service(389);
    assert!((0..20).all(|_| login(service, &phone, "old") == Outcome::Code(49)));
    assert_eq!(directory.slapd.failures(&phone), 1);
    assert_eq!(login(service, &phone, "right"), Outcome::Code(0));
    namespace.must(&["delete", "bindproxy", "first", "--wait=false"]);
}

#[test]
fn guesses_lock_no_account_and_a_wrong_service_account_password_is_reported() {
    with_namespace("account-state", |namespace| {
        let directory = Upstream::start(Settings::default());
        let slapd = &directory.slapd;
        let (service_account, alice) =
            (slapd.add_user("reader", SERVICE_ACCOUNT_PASSWORD), slapd.add_user("alice", "first"));
        // slapd shows when a password was set only after it has been changed.
        slapd.modify(&alice, &[(Change::Replace, "userPassword", &[b"right"])]);
        let credentials =
            |password: &str| namespace.secret("reader", &[("username", &service_account), ("password", password)]);
        protect_with_init(namespace, &directory, &service_account);
        credentials(SERVICE_ACCOUNT_PASSWORD);
        let proxies = namespace.bind_proxy(
            "corp",
            &format!(
                "replicas: {PODS}\nupstreams: [{}]\ndirectory: {{credentialsSecretRef: {{name: reader}}}}\nlockoutPolicy: {{maxFailures: 3, windowSeconds: 0, lockoutSeconds: 0}}\nsoftLockout: {{reserve: 1, extraGuesses: {EXTRA_GUESSES}}}",
                directory.clear("dc1")
            ),
        );
        proxies.ready();
        proxies.reason("AccountStateReadable", "True", "Readable");
        let safe = proxies.reason("LockoutSafe", "True", "Safe");
        assert_eq!(
            safe.message,
            "dc1: an old password causes 1 failure and the lockout threshold is 3, so an account tolerates up to 2 \
             old passwords"
        );
        assert_eq!(proxies.warnings(), [""; 0], "a healthy start");

        let service = proxies.service(389);
        assert_eq!(login(service, &alice, "right"), Outcome::Code(0));
        thread::scope(|scope| {
            for attacker in 0..ATTACKERS {
                let alice = &alice;
                scope.spawn(move || {
                    for guess in (attacker..GUESSES).step_by(ATTACKERS) {
                        assert_eq!(login(service, alice, &format!("guess-{guess}")), Outcome::Code(49));
                    }
                });
            }
        });
        let failures = slapd.failures(&alice);
        figures::record("soft lockout: failures counted of 30 guesses", failures as f64, "");
        assert!((1..=2).contains(&failures) && !slapd.locked(&alice), "slapd counted {failures} failures");
        assert_eq!(login(service, &alice, "right"), Outcome::Code(0), "the owner, after the guesses");

        let before = proxies.incarnations();
        let watch = Stopwatch::start();
        credentials("wrong");
        let told = proxies.reason("AccountStateReadable", "False", "CredentialsRefused");
        figures::record_seconds("a wrong Secret: until AccountStateReadable is False", watch.elapsed());
        assert!(told.message.contains("the username in Secret reader with result 49"), "{}", told.message);
        // Count rejected binds instead of reading slapd's failure count. A pod that gets the new Secret later still
        // logs in successfully, which clears that count.
        let refused = slapd.refused_binds(&service_account);
        assert!(
            (1..=PODS).contains(&refused) && !slapd.locked(&service_account),
            "each pod tries once: {refused} failures"
        );
        proxies.condition("Ready", "True");
        assert_eq!(login(service, &alice, "right"), Outcome::Code(0), "logins go on");

        credentials(SERVICE_ACCOUNT_PASSWORD);
        proxies.reason("AccountStateReadable", "True", "Readable");
        assert_eq!(proxies.incarnations(), before, "pods and their restarts");
    });
}
