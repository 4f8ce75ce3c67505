//! Asks the members whether they are in shadow mode. Each reads its own configuration file, so a change may have
//! reached only some of them.

use std::time::Duration;

use bindproxy_help_desk::api::{Mode, ModeReport, StatusReport};

use super::query::{self, Query};
use super::{Answers, Api};
use crate::admin::api::AdminApi;
use crate::worker::Shared;

/// Shorter than the limit of other queries, because `status` is the command that administrators run when a member
/// hangs.
const MODE_LIMIT: Duration = Duration::from_secs(1);

impl Api {
    pub(super) async fn status_of_all(&self) -> StatusReport {
        let asking = self.peers.gather(Some(query::encoded(&Query::Mode)), MODE_LIMIT);
        let (gathered, ()) = tokio::join!(asking, self.compare_members());
        let modes = Answers::of(gathered, &self.node_name, active(&self.shared)).views;
        let mut status = self.status();
        for member in status.cluster.iter_mut().flat_map(|cluster| &mut cluster.members) {
            let told = modes.iter().skip(1).find(|(name, _)| *name == member.name);
            member.mode = told.map_or(Mode::Unknown, |(_, report)| report.mode);
        }
        status.warnings.extend(difference(&modes));
        status
    }
}

pub(super) fn active(shared: &Shared) -> ModeReport {
    if shared.bypass.is_active(shared.clock.now()) {
        return ModeReport { mode: Mode::Bypass, shadow_listeners: Vec::new() };
    }
    shared.status.mode()
}

/// Returns a warning if two members are known to differ in their mode, such as shadow mode.
fn difference(modes: &[(String, ModeReport)]) -> Option<String> {
    let known: Vec<_> =
        modes.iter().filter(|(_, report)| !matches!(report.mode, Mode::Unknown | Mode::Bypass)).collect();
    let (_, first) = known.first()?;
    if known.iter().all(|(_, report)| report == first) {
        return None;
    }
    let each: Vec<_> = known.iter().map(|(name, report)| format!("{name}: {report}")).collect();
    Some(format!(
        "the members run in different modes ({}), and a member in shadow mode forwards every incorrect password; set \
         the same cache.mode and listeners[].cacheMode on all members",
        each.join(", ")
    ))
}
