//! The pages in `docs/applications`. The tests run the configuration that a page shows.

use std::path::Path;
use std::process::Command;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::slapd::Slapd;
use serde_json::Value;

/// The address of the proxy in the manual's pages for applications.
pub const PROXY: &str = "ldaps://bindproxy.example.org";
/// The address of the second proxy, on the pages that name one.
const SECOND_PROXY: &str = ", ldaps://bindproxy2.example.org";
/// The CA file for the proxy's certificate, as shown on the pages.
pub const AUTHORITY: &str = "/etc/ssl/certs/example-ca.pem";
/// The password of the service accounts.
pub const SERVICE_PASSWORD: &str = "SERVICE-PASSWORD";

pub struct Page {
    name: &'static str,
    text: String,
}

impl Page {
    pub fn read(name: &'static str) -> Self {
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/applications").join(name);
        let text = std::fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        Self { name, text }
    }

    /// Returns the first code block after this text.
    pub fn block(&self, introduction: &str) -> &str {
        self.text
            .split_once(introduction)
            .and_then(|(_, rest)| rest.split_once("\n```"))
            .and_then(|(_, rest)| rest.split_once('\n'))
            .and_then(|(_, rest)| rest.split_once("\n```"))
            .unwrap_or_else(|| panic!("{} has no code block after {introduction:?}", self.name))
            .0
    }

    /// Returns everything in single backticks that begins with this text, such as the paths in one folder.
    pub fn quoted(&self, beginning: &str) -> Vec<&str> {
        let quoted = self.text.lines().flat_map(|line| line.split('`').skip(1).step_by(2));
        let found: Vec<&str> = quoted.filter(|text| text.starts_with(beginning)).collect();
        assert!(!found.is_empty(), "{} quotes nothing that begins with {beginning:?}", self.name);
        found
    }

    /// Returns the first code block after this text, with the address and CA file of a running proxy.
    pub fn settings(&self, introduction: &str, front: &Endpoint) -> String {
        self.settings_for(introduction, &front.url(), front.ca_file.as_ref().expect("an endpoint with TLS"))
    }

    /// Returns the first code block after this text, with one or more addresses in the application's own format.
    pub fn settings_for(&self, introduction: &str, urls: &str, ca_file: &Path) -> String {
        let block = self.block(introduction);
        assert!(block.contains(PROXY) && block.contains(AUTHORITY), "{}: {block}", self.name);
        block.replace(SECOND_PROXY, "").replace(PROXY, urls).replace(AUTHORITY, &ca_file.display().to_string())
    }

    /// Starts a proxy with the `sources` setting from the manual's page. The application runs on this machine.
    pub fn proxy(&self, slapd: &Slapd) -> Proxy {
        let mut block: Value = serde_saphyr::from_str(self.block("## Find the")).expect("YAML");
        block["sources"][0]["cidr"] = "127.0.0.1/32".into();
        Configuration::in_front_of(&slapd.ldaps()).section("sources", &block["sources"].to_string()).start()
    }
}

/// Starts a proxy with the rules that the page about the search cache shows under this heading.
pub fn caching_proxy(heading: &str, slapd: &Slapd) -> Proxy {
    let block: Value = serde_saphyr::from_str(Page::read("../search-cache.md").block(heading)).expect("YAML");
    let rules = format!("rules: {}", block["searchCache"]["rules"]);
    Configuration::in_front_of(&slapd.ldaps()).section("searchCache", &rules).start()
}

/// Runs the command that the proxy suggests for finding the device of this login, and returns its output. The command
/// reads this log instead of the one on the page.
pub fn find_device(proxy: &Proxy, login: &str, log: &Path) -> String {
    let (status, body) = proxy.get("/api/v1/offenders").expect("an answer");
    assert_eq!(status, 200, "{body}");
    let answer: Value = serde_json::from_str(&body).expect("JSON");
    let device = answer["offenders"]
        .as_array()
        .and_then(|devices| devices.iter().find(|device| device["name"].to_string().contains(&format!("uid={login},"))))
        .unwrap_or_else(|| panic!("no device of {login}: {body}"));
    let hint = device["hint"].as_str().expect("a hint");
    let (command, _) = hint.rsplit_once(' ').expect("a command that ends with the name of a log");
    process::run(Command::new("sh").arg("-c").arg(format!("{command} {}", log.display())))
}
