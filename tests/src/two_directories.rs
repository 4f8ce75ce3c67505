//! Two OpenLDAP servers with the same users and without replication: each counts failed binds for itself.

use crate::slapd::{Settings, Slapd};

#[derive(Debug)]
pub struct TwoDirectories(pub [Slapd; 2]);

impl TwoDirectories {
    pub fn start(settings: &Settings) -> Self {
        Self([Slapd::start(settings), Slapd::start(settings)])
    }

    /// Adds users with the password `right` to both, and returns their DNs.
    pub fn add_users(&self, prefix: &str, count: usize) -> Vec<String> {
        let [one, other] = &self.0;
        (0..count)
            .map(|number| {
                let uid = format!("{prefix}-{number}");
                other.add_user(&uid, "right");
                one.add_user(&uid, "right")
            })
            .collect()
    }

    /// Returns the index of the server that has counted failures of each name. Panics if both have, or neither.
    pub fn counted_at(&self, names: &[String]) -> Vec<usize> {
        let counted = |name: &String| self.0.each_ref().map(|server| server.failures(name));
        let at_both: Vec<&String> = names.iter().filter(|name| counted(name).iter().all(|&count| count > 0)).collect();
        assert!(at_both.is_empty(), "{} of {} names have failures at both: {at_both:?}", at_both.len(), names.len());
        let home = |name| counted(name).iter().position(|&count| count > 0);
        names.iter().map(|name| home(name).unwrap_or_else(|| panic!("no failure of {name}"))).collect()
    }
}
