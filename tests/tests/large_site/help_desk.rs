//! What `explain` and `report` say about the phones that send old passwords.

use std::collections::BTreeMap;

use bindproxy_tests::reading;

use crate::directory::Person;
use crate::phones;
use crate::site::Site;

pub(crate) const CALLERS: usize = 100;

#[derive(Default)]
pub(crate) struct Explained {
    /// The number of users for whom `explain` returned each `finding`.
    pub(crate) findings: BTreeMap<String, usize>,
    /// The number of users with an old password for whom `explain` lists their phone, and nothing else, in `devices`.
    pub(crate) with_source: usize,
}

/// Runs `explain` at the members in turn, for a sample of users from the whole range.
pub(crate) fn explain(site: &Site, users: usize) -> Explained {
    let mut explained = Explained::default();
    for (caller, member) in (0..CALLERS).zip(site.members.iter().cycle()) {
        let user = Person(caller * users / CALLERS);
        let (status, answer) = reading::ask(&member.proxy, &user.login());
        let finding = answer["finding"].as_str().map_or_else(|| format!("status {status}"), str::to_owned);
        let devices = answer["devices"].as_array().into_iter().flatten();
        let sources: Vec<&str> = devices.filter_map(|device| device["source"].as_str()).collect();
        if finding == "oldPassword" && sources == [phones::address(user).to_string()] {
            explained.with_source += 1;
        }
        *explained.findings.entry(finding).or_default() += 1;
    }
    explained
}

pub(crate) fn prevented_lockouts(site: &Site) -> usize {
    let report = site.ask("report?days=7");
    let missing = &report["devices"]["missing"];
    if missing.as_array().is_some_and(|members| !members.is_empty()) {
        println!("the report lacks the members {missing}");
    }
    report["total"]["lockoutsPrevented"].as_u64().expect("a known lockout policy") as usize
}

pub(crate) fn failed_binds(site: &Site) -> usize {
    let total = &site.ask("report?days=7")["total"];
    (total["refused"].as_u64().expect("a count") + total["forwarded"].as_u64().expect("a count")) as usize
}
