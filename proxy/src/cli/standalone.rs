//! Reads the rootDSE of a server that is not part of a configuration.

use std::sync::Arc;
use std::time::Duration;

use rand::Rng as _;

use crate::codec::search::Entry;
use crate::config::UpstreamPolicy;
use crate::directory_server::affinity::UpstreamHash;
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::endpoint::answer_watch::AnswerWatch;
use crate::directory_server::endpoint::mark::CheckMark;
use crate::directory_server::endpoint::own_identity::OwnIdentityProofs;
use crate::directory_server::endpoint::{Target, TargetAddress, TargetState, TargetTls};
use crate::metrics::Metrics;
use crate::upstream::check::{self, CheckError};

/// The target's name in metrics, which are never shown.
const NAME: &str = "probe";

/// Reads the rootDSE anonymously, as the health check does. Returns `None` if the server hides it.
pub(super) async fn read_root(
    dialer: &Dialer,
    endpoint: TargetAddress,
    tls: Option<TargetTls>,
    limit: Duration,
) -> Result<Option<Entry>, CheckError> {
    let mark = CheckMark::of_process(rand::rng().next_u64());
    check::read_root(dialer, &target(endpoint, tls), &mark, limit).await
}

pub(super) fn target(endpoint: TargetAddress, tls: Option<TargetTls>) -> Arc<Target> {
    Arc::new(Target {
        name: NAME.into(),
        upstream: NAME.into(),
        hash: UpstreamHash::of(NAME),
        endpoint,
        tls,
        has_own_identity: false,
        mixes_origins: false,
        own_identity: OwnIdentityProofs::default(),
        has_answered: false.into(),
        answers: AnswerWatch::default(),
        metrics: Metrics::new(&[], &[NAME.to_owned()]).upstream(NAME),
        state: TargetState::new(&UpstreamPolicy::default()),
    })
}
