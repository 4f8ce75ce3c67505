//! A browser in front of a proxy with a directory of its own.

use std::net::SocketAddr;
use std::process::Command;

use bindproxy_tests::browser::{Browser, ENTER, TAB};
use bindproxy_tests::guessing::{self, RIGHT, Site};
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::{ports, process};

pub(crate) const LOGIN: &str = "login: {viewers: '(title=desk)', flushers: '(title=desk)'}";

pub(crate) struct Desk {
    pub(crate) browser: Browser,
    pub(crate) proxy: Proxy,
    pub(crate) address: SocketAddr,
}

/// Returns a directory with Jonas, who works at the help desk, and the DN of Alice Moreau.
pub(crate) fn site() -> (Site, String) {
    let site = Site::start(&Settings::default());
    site.slapd.add_user_with("jonas", RIGHT, &[("title", "desk")]);
    let alice = site.add_account("alice");
    bindproxy_tests::front::replace(&mut site.slapd.admin(), &alice, &[("displayName", "Alice Moreau")]);
    (site, alice)
}

impl Desk {
    /// `fields` are additional fields of `statusPage`.
    pub(crate) fn open(configuration: Configuration, fields: &str) -> Self {
        let address = ports::free_address();
        let proxy = guessing::start(&configuration.section("statusPage", &format!("address: '{address}', {fields}")));
        Self { browser: Browser::start(), proxy, address }
    }

    pub(crate) fn url(&self, path: &str) -> String {
        format!("https://{}{path}", self.address)
    }

    /// Opens a page, and returns its text.
    pub(crate) fn read(&self, path: &str) -> String {
        self.browser.open(&self.url(path));
        self.browser.text()
    }

    /// Asserts that the page shows all of `shown`, and nothing of `hidden`. A sentence may continue below its heading.
    #[track_caller]
    pub(crate) fn assert_shows(&self, shown: &[&str], hidden: &[&str]) {
        let text = self.browser.text().replace('\n', " ");
        assert!(shown.iter().all(|words| text.contains(words)), "not all of {shown:?} in\n{text}");
        assert!(!hidden.iter().any(|words| text.contains(words)), "some of {hidden:?} in\n{text}");
    }

    pub(crate) fn sign_in(&self) {
        self.read("/status");
        self.browser.wait_for_autofocus();
        self.browser.press(&format!("jonas{TAB}{RIGHT}{ENTER}"));
        self.browser.wait_for_title("Who cannot log in?");
    }

    pub(crate) fn click(&self, label: &str, next_title: &str) {
        self.browser.tab_to(label);
        self.browser.press(&ENTER.to_string());
        self.browser.wait_for_title(next_title);
    }

    pub(crate) fn run(&self, arguments: &[&str]) -> String {
        process::run(Command::new(binary()).args(arguments).args(["--admin", &self.proxy.admin_url()]))
    }

    /// Returns the value of a field in the form on the page.
    pub(crate) fn field(&self, name: &str) -> String {
        let page = self.browser.source();
        let (_, rest) =
            page.split_once(&format!("name=\"{name}\" value=\"")).unwrap_or_else(|| panic!("{name} in {page}"));
        rest.split('"').next().unwrap().to_owned()
    }
}

/// Returns the head and the body of the answer to a request with these cookies. `fields` are those of a form.
pub(crate) fn fetch(proxy: &Proxy, url: &str, cookies: &str, fields: &[(&str, &str)]) -> String {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--show-error", "--include", "--header", &format!("Cookie: {cookies}"), "--cacert"]);
    curl.arg(&proxy.authority().ca_file);
    for (name, value) in fields {
        curl.arg("--data-urlencode").arg(format!("{name}={value}"));
    }
    process::run(curl.arg(url))
}
