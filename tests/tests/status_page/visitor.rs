//! Uses the page with curl.

use std::process::Command;

use bindproxy_tests::process;
use bindproxy_tests::scratch::Scratch;

use crate::Fixture;

/// A client with a cookie jar.
pub(crate) struct Visitor<'d> {
    fixture: &'d Fixture,
    files: Scratch,
}

impl<'d> Visitor<'d> {
    pub(crate) fn new(fixture: &'d Fixture) -> Self {
        Self { fixture, files: Scratch::new("visitor") }
    }

    /// Status, head and body of an answer. `fields` are those of a form.
    pub(crate) fn ask(&self, path: &str, fields: &[(&str, &str)], headers: &[&str]) -> (u16, String) {
        let jar = self.files.join("cookies");
        let mut command = Command::new("curl");
        command
            .args(["--silent", "--show-error", "--include", "--cacert"])
            .arg(&self.fixture.proxy.authority().ca_file);
        command.arg("--cookie").arg(&jar).arg("--cookie-jar").arg(&jar);
        for (name, value) in fields {
            command.arg("--data-urlencode").arg(format!("{name}={value}"));
        }
        for header in headers {
            command.args(["--header", header]);
        }
        let answer = process::run(command.arg(self.fixture.url(path)));
        let status = answer.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status");
        (status, answer)
    }

    /// Returns the hidden token in the form on a page.
    pub(crate) fn token(&self, path: &str) -> String {
        let (_, page) = self.ask(path, &[], &[]);
        let (_, rest) = page.split_once("name=\"token\" value=\"").unwrap_or_else(|| panic!("no form in {page}"));
        rest.split('"').next().expect("a value").to_owned()
    }

    pub(crate) fn sign_in(&self, name: &str, password: &str) -> (u16, String) {
        let token = self.token("/status/login");
        self.ask("/status/login", &[("name", name), ("password", password), ("token", &token)], &[])
    }

    pub(crate) fn signed_in(fixture: &'d Fixture, name: &str) -> Self {
        let visitor = Self::new(fixture);
        let (status, answer) = visitor.sign_in(name, "right");
        assert_eq!(status, 303, "{answer}");
        for attribute in ["__Host-", "Secure", "HttpOnly", "SameSite=Strict"] {
            assert!(answer.contains(attribute), "{answer}");
        }
        visitor
    }
}
