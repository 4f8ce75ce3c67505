//! `init` followed by `run`, with the ACI that `init` prints.

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::init::Init;
use bindproxy_tests::opendj::OpenDj;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use super::site::settle;

#[test]
#[ignore = "needs OpenDJ: make directories"]
fn init_followed_by_run_protects_accounts() {
    let server = OpenDj::start();
    let service_account = server.add_user("reader", "reader-password", &[]);
    let alice = server.add_user("alice", "right", &[]);
    let init = Init::default();
    let cleartext = vec![server.endpoint().url(), "--insecure-allow-cleartext".to_owned()];
    let report = init.succeed(&[cleartext, init.account(&service_account, "reader-password")].concat());
    assert!(report.contains("OpenDJ") && report.contains("not yet readable"), "{report}");
    server.add_aci(report.lines().find_map(|line| line.split_once(" aci: ")).expect(&report).1);

    let proxy = init.start(&report);
    wait::until_true("the survey", PATIENCE, || proxy.log().contains("the state of accounts can be read"));
    settle();
    assert_eq!([(); 10].map(|()| login(&init.endpoint(), &alice, "next")), [INVALID_CREDENTIALS; 10]);
    assert_eq!(server.failures(&alice), 1);
    server.replace(&alice, &[("userPassword", "next")]);
    settle();
    assert_eq!(login(&init.endpoint(), &alice, "next"), SUCCESS);
}
