//! Waits until a command's change is saved, here and at the other members.

use std::time::Duration;

use bindproxy_help_desk::api::Unsaved;
use serde::{Deserialize, Serialize};

use super::Api;
use super::query::{self, Query};
use crate::cluster::peers::{Awaited, Gathered};
use crate::saves::Changed;
use crate::worker::Shared;

/// The longest time that a command waits for the disks.
pub(super) const SAVE_LIMIT: Duration = Duration::from_secs(10);
const TOO_SLOW: &str = "the write has not finished in time";

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SaveReply {
    /// This field is required, which tells the reply from the error of a release that does not know the query.
    is_saved: bool,
    reason: String,
}

impl Api {
    /// Returns the members that have not saved the change within `limit`, including those that did not answer.
    ///
    /// The change must have been sent to the other members when this is first polled. A member of 0.10.0 does not know
    /// the query, and counts as having saved: otherwise, every command would fail during a rolling update.
    pub(super) async fn save_at_all(&self, changed: Changed, limit: Duration) -> Vec<Unsaved> {
        let asking = self.peers.gather(Some(query::encoded(&Query::Save { changed })), limit);
        let (own, Gathered { answers, missing }) = tokio::join!(here(&self.shared, changed, limit), asking);
        let mut unsaved: Vec<_> =
            missing.into_iter().map(|member| Unsaved { member, reason: TOO_SLOW.to_owned() }).collect();
        // A member that restarted under the same name has answered, even if its previous run is reported as missing.
        unsaved.retain(|it| it.member != self.node_name && answers.iter().all(|(member, _)| *member != it.member));
        for (member, body) in answers {
            if let Some(SaveReply { is_saved: false, reason }) = body.as_deref().and_then(query::decoded) {
                unsaved.push(Unsaved { member, reason });
            }
        }
        unsaved.extend(own.map(|reason| Unsaved { member: self.node_name.clone(), reason }));
        unsaved.sort_by(|one, other| one.member.cmp(&other.member));
        unsaved
    }
}

/// Returns the future reply if `query` asks this member to save. All other queries are answered at once, by
/// [`super::answer_member`].
pub fn answer_member_later(shared: &Shared, query: &[u8]) -> Option<Awaited<'static, Vec<u8>>> {
    let Ok(Query::Save { changed }) = Query::parse(query) else { return None };
    let saving = here(shared, changed, SAVE_LIMIT);
    Some(Box::pin(async {
        let reason = saving.await;
        query::encoded(&SaveReply { is_saved: reason.is_none(), reason: reason.unwrap_or_default() })
    }))
}

/// Returns why this process has not saved the change. Without a state file, there is nothing to save.
fn here(shared: &Shared, changed: Changed, limit: Duration) -> impl Future<Output = Option<String>> + use<> {
    let request = shared.status.state_file().map(|_| shared.saves.of(changed).request());
    async move { tokio::time::timeout(limit, request?).await.unwrap_or_else(|_| Some(TOO_SLOW.to_owned())) }
}
