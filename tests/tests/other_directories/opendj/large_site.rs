//! A directory with more accounts than OpenDJ's search limits allow for an ordinary client.

use bindproxy_tests::guessing::{RIGHT, guess};
use bindproxy_tests::opendj::OpenDj;
use bindproxy_tests::reading;

use super::site::{Site, run, says_safe};

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn the_fix_that_check_prints_lifts_the_service_accounts_search_limits() {
    let server = OpenDj::with_accounts(20_000);
    let site = Site::new(&server, "reader");
    let dn = server.add_user("zoe", RIGHT, &[]);
    let proxy = site.start();
    guess(&proxy.endpoint(), &dn, 0..100);
    assert!(!server.locked(&dn), "logins need no search");
    let (_, output) = reading::check(&proxy);
    println!("{output}");
    let remedy = [("ds-privilege-name", "unindexed-search"), ("ds-rlim-lookthrough-limit", "0")];
    for (attribute, value) in remedy {
        assert!(output.contains(&format!("`{attribute}: {value}`")), "{output}");
    }

    server.replace(&site.service_account, &remedy);
    guess(&server.endpoint(), &dn, 0..5);
    let proxy = site.start();
    let (status, output) = reading::check(&proxy);
    assert!(status == Some(0) && !output.contains("searches at") && says_safe(&proxy), "{output}");
    assert_eq!(reading::explain(&proxy, "zoe")["account"]["locked"], true);
    assert!(run(&proxy, &["offenders", "--locked"]).contains("zoe"));
}
