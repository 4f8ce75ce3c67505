//! A proxy without account state tracking warns that accounts can still be locked, and reads no account by itself.

use bindproxy_tests::front;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::reading::check;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};

use crate::init::POLICY;

const RISK: &str = "only the negative cache is enabled";

fn startup_log(proxy: &Proxy) -> String {
    wait::until("the end of the start", PATIENCE, || Some(proxy.log()).filter(|log| log.contains("bindproxy is ready")))
}

#[test]
fn with_only_the_cache_enabled_check_warns_how_soon_an_account_can_lock_and_what_to_configure() {
    let slapd = Slapd::start(&Settings::default());
    slapd.add_user("alice", "right");
    let cache_only = Configuration::in_front_of(&slapd.endpoint());
    let proxy = cache_only.start();
    let (status, answer) = proxy.get("/api/v1/check").unwrap();
    assert!(status == 200 && answer.contains(RISK), "{answer}");
    assert_eq!(startup_log(&proxy).matches(RISK).count(), 1);
    assert_eq!(slapd.logged("pwdPolicy"), 0, "a running proxy does not read the policy");

    for (failures, window, time) in
        [("3", "1200", Some("16 minutes")), ("5", "0", Some("106 minutes")), ("3", "600", None)]
    {
        front::replace(&mut slapd.admin(), POLICY, &[("pwdMaxFailure", failures), ("pwdFailureCountInterval", window)]);
        let (status, output) = check(&proxy);
        assert!(status == Some(0) && output.contains(RISK), "{output}");
        let warning = output.lines().find(|line| line.starts_with("WARN  old passwords at directory"));
        assert_eq!(warning.is_some(), time.is_some(), "{output}");
        if let Some((warning, time)) = warning.zip(time) {
            assert!(
                warning.contains(&format!("after about {time}")) && warning.ends_with(": directory: {}"),
                "{warning}"
            );
        }
    }

    let tracking = cache_only.section("directory", "").start();
    assert!(!check(&tracking).1.contains(RISK) && !startup_log(&tracking).contains(RISK));
}
