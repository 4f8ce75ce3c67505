//! Idle connections, to measure the server's memory for each.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::connection::Connection;
use super::outcome::{Outcome, Tally};
use super::{Group, Shared, Snapshot};
use crate::{process, wire};

/// Connections that are being opened at once.
const OPENING: usize = 64;

pub(super) async fn hold(shared: &Arc<Shared>, groups: &[Group]) -> Result<Outcome> {
    let before = Snapshot::take(groups)?;
    let resident_before: Vec<u64> = groups.iter().map(|group| process::resident_kb(&group.pids)).collect();
    let mut tally = Tally::new()?;
    let permits = Arc::new(Semaphore::new(OPENING));
    let mut opening = JoinSet::new();
    for number in 0..shared.plan.conns {
        let (shared, permits) = (Arc::clone(shared), Arc::clone(&permits));
        opening.spawn(async move {
            let _permit = permits.acquire_owned().await?;
            let start = Instant::now();
            // The generator's own memory is not being measured, so its buffer can be tiny.
            let mut connection = Connection::open(&shared, number, 256).await?;
            if shared.plan.log_in {
                let user = shared.user(number as u64);
                let code = connection.bind(wire::FIRST_ID, &shared.name(user), &shared.password(user)).await?;
                anyhow::ensure!(code == 0, "the bind got result code {code}");
            }
            anyhow::Ok((connection, start.elapsed()))
        });
    }
    let mut held = Vec::with_capacity(shared.plan.conns);
    while let Some(opened) = opening.join_next().await {
        match opened.context("a worker panicked")? {
            Ok((connection, took)) => {
                tally.done(took);
                held.push(connection);
            }
            Err(error) => tally.failed(&format!("{error:#}")),
        }
    }
    tokio::time::sleep(Duration::from_secs_f64(shared.plan.secs)).await;
    let after = Snapshot::take(groups)?;
    let mut outcome = Outcome::new(&tally, groups, &before, &after);
    for (group, resident) in groups.iter().zip(resident_before) {
        if let Some(watched) = outcome.watched.get_mut(&group.name) {
            watched.rss_kb_before = resident;
        }
    }
    Ok(outcome)
}
