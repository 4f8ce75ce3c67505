//! A proxy with account state tracking, and helpers to query its reports about accounts.

use std::process::Command;

use serde_json::Value;

use crate::ldap::Endpoint;
use crate::process;
use crate::proxy::{Configuration, Proxy, binary};
use crate::scratch::Scratch;
use crate::stale_device::login;
use crate::test_directory::TestDirectory;
use crate::wait::{self, PATIENCE};

/// A proxy that reads accounts as `service_account`.
pub struct Reading {
    pub proxy: Proxy,
    pub files: Scratch,
}

impl Reading {
    pub fn start(directory: &dyn TestDirectory, service_account: &str, password: &str) -> Self {
        Self::with(directory, service_account, password, &[])
    }

    /// `sections` are additional configuration sections, with their fields.
    pub fn with(
        directory: &dyn TestDirectory,
        service_account: &str,
        password: &str,
        sections: &[(&str, &str)],
    ) -> Self {
        Self::before(&directory.endpoint(), service_account, password, sections)
    }

    pub fn before(directory: &Endpoint, service_account: &str, password: &str, sections: &[(&str, &str)]) -> Self {
        let configuration = Configuration::in_front_of(directory);
        let configuration = sections.iter().fold(configuration, |all, (name, fields)| all.section(name, fields));
        Self::configured(configuration, service_account, password)
    }

    pub fn configured(configuration: Configuration, service_account: &str, password: &str) -> Self {
        let files = Scratch::new("reader");
        let [name, password] = [("directory.name", service_account), ("directory.password", password)]
            .map(|(file, text)| files.write(file, format!("{text}\n")).display().to_string());
        let section = format!("bindDNFile: {name}, passwordFile: {password}");
        Self { proxy: configuration.section("directory", &section).start(), files }
    }

    /// What `/statusz` says about the proxy's ability to read account state.
    pub fn access(&self) -> Value {
        self.access_at(0)
    }

    /// Waits until the proxy has first read the lockout policies of this upstream, which may finish after an account
    /// read has been answered.
    pub fn access_at(&self, upstream: usize) -> Value {
        wait::until("the survey", PATIENCE, || {
            Some(self.upstream(upstream)["accounts"].take()).filter(Value::is_object)
        })
    }

    fn upstream(&self, number: usize) -> Value {
        let (_, body) = self.proxy.get("/statusz").expect("an answer");
        let status: Value = serde_json::from_str(&body).expect("JSON");
        status["upstreams"][number].clone()
    }

    pub fn has_access(&self) -> bool {
        let access = self.access();
        // 389 DS records password changes, but no entry shows that before the first change, so `NotTracked` is accepted
        // too.
        access["reason"] == "Readable" || access["reason"] == "NotTracked"
    }

    /// What the `explain` command says about the account's state in the directory.
    pub fn explain(&self, name: &str) -> Value {
        explain(&self.proxy, name)
    }

    /// Waits until the proxy has first read the lockout policies, and returns what `/statusz` then says about the risk
    /// of lockouts.
    pub fn safety(&self) -> Value {
        wait::until_true("the survey", PATIENCE, || self.proxy.log().contains("the state of accounts can"));
        self.upstream(0)["lockout"].clone()
    }

    /// Sends the given number of different incorrect passwords.
    pub fn guess(&self, name: &str, guesses: usize) {
        for guess in 0..guesses {
            assert_eq!(login(&self.proxy.endpoint(), name, &format!("guess {guess} for {name:?}")), 49, "{name:?}");
        }
    }
}

pub fn explain(proxy: &Proxy, name: &str) -> Value {
    let (status, explained) = ask(proxy, name);
    assert_eq!(status, 200, "{explained}");
    explained["directories"][0].clone()
}

/// Asks the admin API's `explain` endpoint about an account. Returns the HTTP status and the answer.
pub fn ask(proxy: &Proxy, name: &str) -> (u16, Value) {
    let encoded: String = name.bytes().map(|octet| format!("%{octet:02x}")).collect();
    let (status, body) = proxy.get(&format!("/api/v1/explain?name={encoded}")).expect("an answer");
    (status, serde_json::from_str(&body).expect("JSON"))
}

/// Exit status and output of `check --connect` with the configuration of a running proxy.
pub fn check(proxy: &Proxy) -> (Option<i32>, String) {
    let (status, output) =
        process::outcome(Command::new(binary()).args(["check", "--connect", "--config"]).arg(proxy.file()));
    (status.code(), output)
}
