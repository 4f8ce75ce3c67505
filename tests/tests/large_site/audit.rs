//! Adds up the audit events about the phones with old passwords, as a SIEM would.

use std::collections::HashMap;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::time::Duration;

use bindproxy_tests::wait::{PATIENCE, Stopwatch};
use serde_json::Value;

use crate::directory::Person;
use crate::phones::{self, TRIES};
use crate::site::Site;

pub(crate) struct Audited {
    /// The totals of each phone, keyed by bind name and address.
    phones: HashMap<(String, String), Phone>,
}

#[derive(Default)]
struct Phone {
    failures: usize,
    events_by_member: HashMap<usize, u64>,
}

impl Audited {
    /// Follows the members' audit files until they contain all failures, or no event has come for a long time.
    pub(crate) fn read(site: &Site, phones: usize) -> Self {
        let unheard = |user: Person| ((user.dn(), phones::address(user).to_string()), Phone::default());
        let mut audited = Self { phones: (0..phones).map(Person).map(unheard).collect() };
        let mut files = Vec::new();
        for member in &site.members {
            member.end_audit_interval();
            files.push((BufReader::new(File::open(member.audit_file()).expect("an audit file")), Vec::new()));
        }
        let mut silence = Stopwatch::start();
        while audited.failures() < phones * TRIES && silence.elapsed() < PATIENCE {
            std::thread::sleep(Duration::from_secs(2));
            for (member, (file, line)) in files.iter_mut().enumerate() {
                while file.read_until(b'\n', line).expect("read the audit file") > 0 && line.ends_with(b"\n") {
                    audited.add(member, &serde_json::from_slice(line).expect("JSON"));
                    line.clear();
                    silence = Stopwatch::start();
                }
            }
        }
        audited
    }

    fn add(&mut self, member: usize, event: &Value) {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let Some(count) = event["bindproxy"]["count"].as_u64() else { return };
        if let Some(phone) = self.phones.get_mut(&(text(&event["user"]["id"]), text(&event["source"]["ip"]))) {
            phone.failures += count as usize;
            *phone.events_by_member.entry(member).or_default() += 1;
        }
    }

    pub(crate) fn failures(&self) -> usize {
        self.phones.values().map(|phone| phone.failures).sum()
    }

    pub(crate) fn miscounted_phones(&self) -> usize {
        self.phones.values().filter(|phone| phone.failures != TRIES).count()
    }

    /// Returns the number of events for each phone at each member.
    pub(crate) fn events(&self) -> impl Iterator<Item = u64> {
        self.phones.values().flat_map(|phone| phone.events_by_member.values().copied())
    }
}
