//! `explain` says how to find the failures that have not come through the proxy.

use bindproxy_tests::reading::ask;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::every_directory::settled::start;

#[test]
fn the_log_lines_that_explain_says_to_search_for_appear_in_the_directorys_access_log() {
    let server = crate::directory();
    let (directory, reading) = start(&[]);
    let dn = directory.add_user("fails-directly", "right");
    for failures in 1..=2 {
        assert_eq!(login(&directory.endpoint(), &dn, "old"), 49);
        directory.assert_failures(&dn, failures);
    }
    let (_, explained) = ask(&reading.proxy, &dn);
    assert_eq!(explained["elsewhere"]["directoryFailures"], 2, "{explained}");
    for line in ["RESULT err=49", "connection from"] {
        assert!(explained["nextSteps"][0].as_str().unwrap().contains(line), "{explained}");
        wait::until_true(line, PATIENCE, || server.log().contains(line));
    }
}
