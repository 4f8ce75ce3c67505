//! The proxy reads the state of accounts. The directory's own counter is the oracle.

use std::process::Command;

use bindproxy_tests::process;
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::test_directory::TestDirectory;
use bindproxy_tests::wait::{self, PATIENCE};
use serde_json::Value;

use super::setting;
use crate::WAYS;

/// A proxy that reads accounts as `reader`.
pub(crate) struct Reading {
    pub(crate) proxy: Proxy,
    files: Scratch,
}

impl Reading {
    pub(crate) fn start(directory: &dyn TestDirectory, reader: &str, password: &str) -> Self {
        Self::with(directory, reader, password, &[])
    }

    /// `sections` are further ones of the configuration, with their fields.
    pub(crate) fn with(directory: &dyn TestDirectory, reader: &str, password: &str, sections: &[(&str, &str)]) -> Self {
        let files = Scratch::new("reader");
        let [name, password] = [("directory.name", reader), ("directory.password", password)]
            .map(|(file, text)| files.write(file, format!("{text}\n")).display().to_string());
        let section = format!("bindDNFile: {name}, passwordFile: {password}");
        let configuration = Configuration::in_front_of(&directory.endpoint());
        let configuration = configuration.section("directory", &section);
        let configuration = sections.iter().fold(configuration, |all, (name, fields)| all.section(name, fields));
        Self { proxy: configuration.start(), files }
    }

    /// What `/statusz` says about the access to accounts.
    fn access(&self) -> Value {
        let (_, body) = self.proxy.get("/statusz").expect("an answer");
        let status: Value = serde_json::from_str(&body).expect("JSON");
        status["upstreams"][0]["accounts"].clone()
    }

    fn has_access(&self) -> bool {
        let access = self.access();
        // 389 DS tracks passwords, but no entry shows it before the first change.
        access["reason"] == "Readable" || access["reason"] == "NotTracked"
    }

    /// What `explain` says about the account at the directory.
    pub(crate) fn explain(&self, name: &str) -> Value {
        explain(&self.proxy, name)
    }
}

pub(crate) fn explain(proxy: &Proxy, name: &str) -> Value {
    let (status, explained) = ask(proxy, name);
    assert_eq!(status, 200, "{explained}");
    explained["directories"][0].clone()
}

/// Asks for an explanation. Returns the HTTP status and the answer.
pub(crate) fn ask(proxy: &Proxy, name: &str) -> (u16, Value) {
    let encoded: String = name.bytes().map(|octet| format!("%{octet:02x}")).collect();
    let (status, body) = proxy.get(&format!("/api/v1/explain?name={encoded}")).expect("an answer");
    (status, serde_json::from_str(&body).expect("JSON"))
}

/// Exit status and output of `check --connect` with the configuration of a running proxy.
pub(crate) fn check(proxy: &Proxy) -> (Option<i32>, String) {
    let (status, output) =
        process::outcome(Command::new(binary()).args(["check", "--connect", "--config"]).arg(proxy.file()));
    (status.code(), output)
}

#[test]
fn explain_agrees_with_the_directory() {
    let Some((directory, _)) = setting() else { return };
    let reader = directory.add_user("reader", "reader-password");
    (WAYS.let_read)(&reader);
    let reading = Reading::start(directory, &reader, "reader-password");
    let dn = directory.add_user("observed", "right");
    let agrees = |locked: bool| {
        let failures = directory.failures(&dn);
        let said = reading.explain(&dn);
        assert_eq!(directory.locked(&dn), locked);
        assert_eq!(
            (&said["account"]["locked"], &said["account"]["failures"]),
            (&locked.into(), &failures.into()),
            "{said}"
        );
        failures
    };
    assert_eq!(agrees(false), 0);
    assert_eq!(login(&directory.endpoint(), &dn, "wrong"), 49);
    directory.assert_failures(&dn, 1);
    assert_eq!(agrees(false), 1);
    assert_eq!(login(&directory.endpoint(), &dn, "right"), 0);
    assert_eq!(agrees(false), 0);
    directory.lock(&dn);
    agrees(true);
    directory.unlock(&dn);
    assert_eq!(agrees(false), 0);
    let answer = directory.admin().ask(&(WAYS.password_resets)(&dn, "new")[0]);
    assert_eq!(answer.code(), 0, "{answer:?}");
    let said = reading.explain(&dn);
    assert!(said["account"]["passwordChanged"].is_string(), "{said}");

    let (status, output) = check(&reading.proxy);
    assert_eq!(status, Some(0), "{output}");
    assert!(output.contains("ok    accounts of directory: their state can be read"), "{output}");
    assert!(reading.has_access(), "{}", reading.access());
    assert!(reading.proxy.metric("bindproxy_account_reads_total", &[("result", "ok")]) >= 5.0);
}

#[test]
fn a_wrong_password_of_the_reading_account_is_tried_once() {
    let Some((directory, _)) = setting() else { return };
    let reader = directory.add_user("forgetful-reader", "right");
    (WAYS.let_read)(&reader);
    let reading = Reading::start(directory, &reader, "wrong");
    for _ in 0..5 {
        let said = reading.explain(&reader);
        assert!(said["error"].as_str().expect("an error").contains("refuses directory.bindDN"), "{said}");
    }
    assert_eq!(reading.access()["reason"], "CredentialsRefused");
    // A reload does not make it a new password.
    reading.proxy.reload();
    wait::until_true("the reload", PATIENCE, || reading.proxy.log().contains("configuration reloaded"));
    assert!(reading.explain(&reader)["error"].is_string());
    directory.assert_failures(&reader, 1);
    reading.files.write("directory.password", "right");
    wait::until_true("the new password to be used", PATIENCE, || reading.explain(&reader)["account"].is_object());
    wait::until_true("the status to follow", PATIENCE, || reading.has_access());
    assert!(!directory.locked(&reader));
}
