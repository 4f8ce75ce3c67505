//! The page says that passwords are being sprayed, but not which users have one of them.

use std::process::Command;

use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::spray::{hits, report};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::{ports, process};

#[test]
fn a_viewer_cannot_read_whose_password_was_guessed() {
    let slapd = Slapd::shared();
    let address = ports::free_address();
    let proxy = Configuration::in_front_of(&slapd.endpoint())
        .section("directory", "")
        .section("spraying", "names: 3")
        .section("statusPage", &format!("address: \"{address}\""))
        .start();
    let page = |path: &str| {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--show-error", "--fail", "--cacert"]).arg(&proxy.authority().ca_file);
        process::run(curl.arg(format!("https://{address}/status{path}")))
    };
    assert!(!page("").contains("Spraying"));
    let [guessed, others @ ..] = [("guessed", "Winter2026!"), ("tried-a", "a"), ("tried-b", "b"), ("tried-c", "c")]
        .map(|(uid, password)| slapd.add_user(uid, password));
    others.iter().for_each(|dn| assert_eq!(login(&proxy.endpoint(), dn, "Winter2026!"), 49));
    assert_eq!(login(&proxy.endpoint(), &guessed, "Winter2026!"), 0);
    assert_eq!(hits(&report(&proxy)), [guessed].into());

    assert!(page("").contains("1 password tried for about 3 names"));
    for path in ["", "/people", "/locked", "/report.csv", "?name=tried-a"] {
        assert!(!page(path).contains("guessed"), "{path}");
    }
    assert!(page("?name=guessed").contains("guessed can log in. Nothing is wrong here."));
}
