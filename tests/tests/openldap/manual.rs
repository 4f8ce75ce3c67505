//! Runs the scenario of `docs/commands.md`, and compares the page with what the commands print.

use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process::{self, Process};
use bindproxy_tests::proxy::binary;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{packages, ports, scrape};
use regex::Regex;
use rustix::process::Signal;
use serde_json::Value;

const PAGE: &str = "docs/commands.md";
const ALICE: &str = "uid=alice,ou=people,dc=example,dc=org";
const REFRESH: &str = "BINDPROXY_REFRESH=1 cargo test --workspace --test openldap manual::";

/// Patterns of what differs from run to run, each with its replacement.
const MASKS: [(&str, &str); 9] = [
    (r"\b[0-9a-f]{16}\b", "HASH"),
    (r"~[0-9a-f]{8}\b", "NAME"),
    (r"\d{4}-\d\d-\d\d(T[\d:]+Z)?", "DATE"),
    (r"\b\d{13}\b", "TIME"),
    (r"\b(\d+m)?\d+s\b", "AGE"),
    (r#"(version"?:?) +"?[\w.-]+"#, "$1 VERSION"),
    // The proxy may not have seen the end of the last connection yet.
    (r"(:3389) +\d+", "$1 CONNECTIONS"),
    (r"(:10389 +yes)( +\d+)+", "$1 CONNECTIONS"),
    (r" +", " "),
];

struct Site {
    files: Scratch,
    directory: SocketAddr,
    listener: SocketAddr,
    admin: SocketAddr,
}

impl Site {
    fn configured_as(page: &str) -> Self {
        let [directory, listener, admin] = std::array::from_fn(|_| ports::free_address());
        let (_, rest) = page.split_once("```yaml\n").expect("the configuration on the page");
        let (yaml, _) = rest.split_once("```").expect("its end");
        let yaml = yaml.replace("port: 10389", &format!("port: {}", directory.port()));
        let yaml = yaml.replace("127.0.0.1:3389", &listener.to_string());
        let files = Scratch::new("manual");
        files.write("bindproxy.yaml", format!("{yaml}admin: {{address: \"{admin}\"}}\n"));
        Self { files, directory, listener, admin }
    }

    fn bindproxy(&self, arguments: &str) -> Command {
        let mut command = Command::new(binary());
        command.args(arguments.split(' ')).env("BINDPROXY_CONFIG", "bindproxy.yaml").current_dir(self.files.path());
        command
    }

    /// Returns a command's output with the test's addresses replaced by those in the manual, and with the columns still
    /// aligned.
    fn output_of(&self, arguments: &str) -> String {
        let output = process::run(&mut self.bindproxy(arguments));
        let output = output.replace(&self.directory.to_string(), "127.0.0.1:10389");
        output.replace(&self.listener.to_string(), "127.0.0.1:3389 ")
    }

    fn events(&self) -> Vec<Value> {
        let text = std::fs::read_to_string(self.files.join("audit.json")).unwrap_or_default();
        text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    }
}

#[test]
fn the_manuals_page_on_commands_shows_their_real_output() {
    packages::require(&["/usr/sbin/slapd"]);
    let page = std::fs::read_to_string(repository().join(PAGE)).expect("the page");
    let real = with_real_output(&page);
    if masked(&real) == masked(&page) {
        return;
    }
    assert!(std::env::var_os("BINDPROXY_REFRESH").is_some(), "{PAGE} is stale: run `{REFRESH}`. It should be\n{real}");
    std::fs::write(repository().join(PAGE), real).expect("write the page");
}

#[test]
fn the_tryout_script_shows_why_slapd_did_not_start() {
    packages::require(&["/usr/sbin/slapd"]);
    let taken = TcpListener::bind("127.0.0.1:0").expect("a port");
    let files = Scratch::new("try");
    let mut script = Command::new(repository().join("docs/try/openldap.sh"));
    script.arg(taken.local_addr().expect("its address").to_string()).env("TMPDIR", files.path());
    let (status, output) = process::outcome(&mut script);
    assert!(!status.success(), "{output}");
    assert!(output.contains("Address already in use") && !output.contains("listens"), "{output}");
    assert_eq!(std::fs::read_dir(files.path()).expect("the folder").count(), 0, "the script left its files");
}

fn with_real_output(page: &str) -> String {
    let site = Site::configured_as(page);
    let mut script = Command::new(repository().join("docs/try/openldap.sh"));
    script.arg(site.directory.to_string()).env("TMPDIR", site.files.path());
    let mut openldap = Process::start("docs/try/openldap.sh", &mut script, &site.files.join("openldap.log"));
    openldap.wait_until("listening", PATIENCE, || TcpStream::connect(site.directory).is_ok());

    // `report` has a row for each day, so the scenario must not run across midnight.
    let is_before_midnight = || process::run(Command::new("date").args(["--utc", "+%H:%M"])).trim() == "23:59";
    wait::until_true("the next day", Duration::from_secs(60) + PATIENCE, || !is_before_midnight());

    let mut proxy = Process::start("bindproxy", &mut site.bindproxy("run"), &site.files.join("log"));
    proxy.wait_until("knowing the lockout policy", PATIENCE, || {
        let metrics = scrape::get(site.admin, "/metrics");
        metrics.and_then(|(_, text)| scrape::sum(&text, "bindproxy_lockout_safe", &[])) == Some(1.0)
    });
    let front = Endpoint::tcp(site.listener);
    assert_eq!(login(&front, ALICE, "old-password"), 49);
    // After the first audit event, all other failures go into the event that is written at shutdown.
    wait::until_true("the first audit event", PATIENCE, || !site.events().is_empty());
    (0..9).for_each(|_| assert_eq!(login(&front, ALICE, "old-password"), 49));
    assert_eq!(login(&front, ALICE, "correct-horse"), 0);
    (0..2).for_each(|_| assert_eq!(login(&Endpoint::tcp(site.directory), ALICE, "old-password"), 49));

    let page = with_blocks(page, "console", |block| {
        let command = block.lines().next().expect("a command");
        let arguments = command.strip_prefix("$ bindproxy ").expect("a command of bindproxy");
        format!("{command}\n{}", site.output_of(arguments))
    });
    proxy.signal(Signal::TERM);
    assert!(proxy.wait(PATIENCE).success());
    let mut event = site.events().pop().expect("an event");
    event["unmapped"]["node"] = "proxy-1".into();
    with_blocks(&page, "json", |_| format!("{event:#}\n"))
}

/// Replaces the contents of each block of code in `language`.
fn with_blocks(page: &str, language: &str, contents: impl Fn(&str) -> String) -> String {
    let blocks = Regex::new(&format!("(?s)```{language}\n(.*?)```")).expect("a pattern");
    assert!(blocks.is_match(page), "{PAGE} has no block of {language}");
    blocks.replace_all(page, |block: &regex::Captures<'_>| format!("```{language}\n{}```", contents(&block[1]))).into()
}

fn masked(page: &str) -> String {
    MASKS.iter().fold(page.to_owned(), |text, (pattern, mask)| {
        Regex::new(pattern).expect("a pattern").replace_all(&text, *mask).into_owned()
    })
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}
