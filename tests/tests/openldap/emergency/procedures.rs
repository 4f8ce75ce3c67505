//! Follows each procedure of the manual with the files that administrators start from.

use std::fs;

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::guessing::{ATTACKER, RIGHT, Site, assert_blocked, guess, login_from};
use bindproxy_tests::releases::repository;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ports, request};

use super::GUESSES;
use super::host::Host;
use super::page::Section;

#[test]
fn the_emergency_procedures_work_with_the_files_that_init_writes() {
    let site = Site::start(&Settings::default());
    follow_all(Host::after_init(&site.slapd), &site, "alice");

    let mut host = Host::after_init(&site.slapd);
    host.replace("# softLockout:", "softLockout:");
    start(&mut host);
    end_a_block(&host, &site);
}

fn follow_all(mut host: Host, site: &Site, user: &str) {
    start(&mut host);
    let dn = site.add_account(user);
    for _ in 0..2 {
        assert_eq!(login(&host.endpoint(), &dn, "old"), INVALID_CREDENTIALS);
    }
    assert_eq!(site.slapd.binds(&dn), 1);

    enable_debug_logging(&host, &dn);
    flush(&host, &site.slapd, user);
    bypass(&host, &site.slapd, &dn, "old", INVALID_CREDENTIALS);
    remove_the_server(&host, &site.slapd, &dn);
}

fn start(host: &mut Host) {
    host.restart();
    if host.text().contains("\ndirectory:") {
        wait::until_true("the survey", PATIENCE, || host.log().contains("the state of accounts can"));
    }
}

fn enable_debug_logging(host: &Host, dn: &str) {
    let section = Section::of("operations.md", "Debug logging");
    let message = section.quoted("bind rejected by the proxy");
    assert!(!host.log().contains(message));
    let (parent, option) = section.quoted("logging.level").split_once('.').unwrap();
    host.write(&format!("{}\n{parent}: {{{option}: {}}}\n", host.text(), section.quoted("debug")));
    host.run("bindproxy reload");
    assert_eq!(login(&host.endpoint(), dn, "old"), INVALID_CREDENTIALS);
    assert_eq!(host.log().matches(message).count(), 1);
}

fn flush(host: &Host, slapd: &Slapd, user: &str) {
    let section = Section::of("commands.md", "flush:");
    let dn = Slapd::dn(user);
    for command in ["bindproxy flush alice", "bindproxy flush --all"] {
        let before = slapd.binds(&dn);
        // Log in directly to reset the directory's failure count, so that this count is not what keeps soft lockout
        // from forwarding the password.
        assert_eq!(login(&slapd.endpoint(), &dn, RIGHT), SUCCESS);
        assert_eq!(login(&host.endpoint(), &dn, RIGHT), SUCCESS);
        host.run(&section.quoted(command).replace("alice", user));
        for _ in 0..2 {
            assert_eq!(login(&host.endpoint(), &dn, "old"), INVALID_CREDENTIALS);
        }
        assert_eq!(slapd.binds(&dn), before + 3, "{command}");
    }
}

/// Asserts that a password that the proxy rejects reaches the directory while `bindproxy bypass` is active, on an
/// existing connection.
fn bypass(host: &Host, slapd: &Slapd, dn: &str, password: &str, result: u32) {
    let section = Section::of("cluster-maintenance.md", "Bypassing the protection");
    let [start, end] = section.blocks("sh")[..] else { panic!("the procedure has changed") };
    let mode = || {
        let status = host.run("bindproxy status");
        status.lines().find_map(|line| line.strip_prefix("mode ")).unwrap().trim().to_owned()
    };
    let mut client = host.endpoint().connect_from(ATTACKER);
    let before = slapd.binds(dn);
    assert_eq!(client.bind(dn, password), INVALID_CREDENTIALS);
    assert_eq!(slapd.binds(dn), before);

    // An administrator under pressure may run the commands twice.
    for attempt in 1..=2 {
        host.run(start);
        assert_eq!(mode(), "Bypass");
        assert_eq!(client.bind(dn, password), result);
        assert_eq!(slapd.binds(dn), before + attempt);
    }

    host.run(end);
    assert_eq!(mode(), "Enforce");
    assert_eq!(client.bind(dn, password), INVALID_CREDENTIALS);
    assert_eq!(slapd.binds(dn), before + 2);
}

/// The replacement server is unreachable, so an ordinary reload would leave the change pending.
fn remove_the_server(host: &Host, slapd: &Slapd, dn: &str) {
    let section = Section::of("operations.md", "Removing a compromised server");
    let [reload] = section.blocks("sh")[..] else { panic!("the procedure has changed") };
    let mut client = host.endpoint().connect();
    assert_eq!(client.bind(dn, RIGHT), SUCCESS);

    let is_from_init = host.text().contains(&format!("port: {}", slapd.ldaps().socket_address().port()));
    let compromised = if is_from_init { slapd.ldaps() } else { slapd.endpoint() }.socket_address().port();
    let replacement = ports::free_address().port();
    host.replace(&format!("port: {compromised}"), &format!("port: {replacement}"));
    host.run(reload);
    let listed = host.run(section.quoted("bindproxy status"));
    assert!(listed.contains(&format!(":{replacement} ")) && !listed.contains(&format!(":{compromised} ")), "{listed}");

    let _ = client.try_send(&request::message(9, &request::password_modify(None, Some(RIGHT), "new")));
    assert!(client.frames_to_end().is_empty());
    assert_eq!(login(&slapd.endpoint(), dn, RIGHT), SUCCESS, "the password change has reached the server");
}

fn end_a_block(host: &Host, site: &Site) {
    let section = Section::of("commands.md", "flush:");
    let front = host.endpoint();
    let [dave, erin] = ["dave", "erin"].map(|user| site.add_known_account(user, &front));
    guess(&front, &dave, 0..GUESSES);
    guess(&front, &erin, 0..GUESSES);

    let output = host.run(section.quoted("bindproxy flush --all"));
    assert!(output.contains("This flush ended no block.\nThese blocks remain:"), "{output}");
    assert!(output.contains("\ndave  through 127.0.0.2 ") && output.contains("\nerin  through 127.0.0.2 "), "{output}");
    assert_blocked(&site.slapd, ATTACKER, &front, &dave);

    let output = host.run(section.quoted("bindproxy flush dave"));
    let without_time = |text: &str| regex::Regex::new(r"\d+m\d+s").unwrap().replace_all(text, "TIME").into_owned();
    assert!(without_time(&output).ends_with(&without_time(section.blocks("text")[0])), "{output}");
    assert_eq!(login_from(ATTACKER, &front, &dave, RIGHT), SUCCESS);

    bypass(host, &site.slapd, &erin, RIGHT, SUCCESS);
}

mod slow {
    use super::*;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn the_emergency_procedures_work_with_each_example_configuration() {
        let site = Site::start(&Settings::default());
        let mut examples = vec!["cluster/base.yaml".to_owned(), "compose/config/bindproxy.yaml".to_owned()];
        for entry in fs::read_dir(repository().join("deploy/examples")).unwrap() {
            examples.extend(entry.unwrap().file_name().into_string().ok().filter(|name| name.ends_with(".yaml")));
        }
        assert!(examples.len() >= 9, "{examples:?}");
        for (number, example) in examples.iter().enumerate() {
            println!("{example}");
            let host = Host::with_example(example, &site.slapd);
            host.write(&host.text().replace("  mode: Shadow", "  mode: Enforce"));
            follow_all(host, &site, &format!("user{number}"));
        }
    }
}
