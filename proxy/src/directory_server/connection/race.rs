//! Tries the addresses of a server, without making a client wait long for one that hangs (compare RFC 8305).

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::failover::Tier;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use crate::directory_server::endpoint::addresses::Address;

/// Each address gets a share of the time limit as a head start before the next one is tried. The limit is divided into
/// at most this many shares, because with dozens of addresses each share would be too short for a distant server.
const MAX_HEAD_STARTS: usize = 4;

/// Returns the first success of `attempt`, or all errors in the order of the addresses. The next address is tried when one
/// has failed or had its part of `limit`; the earlier attempts go on meanwhile.
///
/// `addresses` are sorted best first. Degraded addresses are skipped if there is a healthy one. If the healthy address
/// fails, the client is better served by the next server than by an empty replica behind this server's name.
pub async fn first_success<T, E, Attempt: Future<Output = Result<T, E>>>(
    mut addresses: Vec<Arc<Address>>,
    limit: Duration,
    attempt: impl Fn(Arc<Address>) -> Attempt,
) -> Result<T, Vec<E>> {
    if addresses.iter().any(|address| address.plan().is_healthy()) {
        addresses.retain(|address| address.plan().tier <= Tier::Down);
    }
    let head_start = limit / u32::try_from(addresses.len().clamp(1, MAX_HEAD_STARTS)).unwrap_or(u32::MAX);
    let (mut waiting, mut running, mut errors) =
        (addresses.into_iter().enumerate(), FuturesUnordered::new(), Vec::new());
    let mut waited = Duration::ZERO;
    loop {
        // Begin no attempt that has too little time left. It would time out, and that would count against its address.
        if let Some((place, address)) = waiting.next().filter(|_| waited.is_zero() || waited + head_start <= limit) {
            let attempt = attempt(address);
            running.push(async move { (place, attempt.await) });
        }
        match tokio::time::timeout(head_start.max(Duration::from_millis(1)), running.next()).await {
            Ok(Some((_, Ok(success)))) => return Ok(success),
            Ok(Some((place, Err(error)))) => errors.push((place, error)),
            Ok(None) => break,
            Err(_) => waited += head_start,
        }
    }
    errors.sort_by_key(|(place, _)| *place);
    Err(errors.into_iter().map(|(_, error)| error).collect())
}
