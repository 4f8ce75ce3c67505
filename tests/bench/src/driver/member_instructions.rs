//! Counts the total instructions for a login and for a rejection in a cluster of three members that share their failed
//! binds.

use std::path::Path;

use anyhow::Result;

use super::figure::Target;
use super::instructions::Operation;
use super::metrics::wait_until_ready;
use super::systems;
use super::works::Bench;

impl Bench {
    pub fn member_instructions(&mut self, baseline: Option<&Path>) -> Result<()> {
        let sections = format!("{}\nsoftLockout: {{}}", systems::service_account(&self.yard)?);
        let login = Operation {
            directory: |yard| systems::slapd_with_lockout(yard, "ldap"),
            members: 3,
            sections: &sections,
            prepare: wait_until_ready,
            load: "--mode login --users 100",
            decision: Some("upstream"),
        };
        let refusal = Operation { load: "--mode bad-bind", decision: Some("cache_rejected"), ..login };
        self.compare_instructions("login at 3 members", &login, baseline, Target::AtMost(0.95))?;
        self.compare_instructions("refusal at 3 members", &refusal, baseline, Target::AtMost(1.0))
    }
}
