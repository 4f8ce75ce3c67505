//! Queries the name servers, in order, for each full name that a host name may stand for with the search domains (its
//! candidates).
//!
//! The C library waits 5 s for a silent server, which is longer than a client waits for its connection. Here the next
//! server is asked much sooner, but the earlier one may still answer.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;

use super::name_server::{NameServer, Question};
use super::replies::{Replies, Reply};
use super::resolv_conf::Candidate;

/// How long to wait for the last name server before also trying the name in the next search domain.
const LAST_SERVER_WAIT: Duration = Duration::from_secs(1);
/// How long to wait for the earlier name servers after the later ones have not found the name.
const EARLIER_SERVERS_WAIT: Duration = Duration::from_secs(2);

pub(super) async fn ask(servers: &[Arc<NameServer>], candidates: Vec<Candidate>, question: Question) -> Reply {
    let addresses = servers.iter().map(|server| server.address).collect();
    let (sender, mut replies) = watch::channel(Replies::new(&candidates, addresses));
    for (candidate, Candidate { name, is_as_written: _ }) in candidates.into_iter().enumerate() {
        for (place, server) in servers.iter().enumerate() {
            let wait = if place + 1 == servers.len() { LAST_SERVER_WAIT } else { server.head_start() };
            let (server, name, sender) = (server.clone(), name.clone(), sender.clone());
            tokio::spawn(async move {
                let tell = |reply| sender.send_modify(|replies| replies.add(candidate, place, reply));
                server.ask(name, question, tell, sender.closed()).await;
            });
            let has_news = |replies: &Replies| replies.is_answered(candidate) || replies.has(candidate, place);
            let _ = timeout(wait, found_or(&mut replies, has_news)).await;
            let replies = replies.borrow();
            if let Some(found) = replies.found() {
                return found.clone();
            } else if replies.is_answered(candidate) {
                break;
            }
        }
    }
    drop(sender);
    found_or(&mut replies, Replies::are_all_answered).await;
    let _ = timeout(EARLIER_SERVERS_WAIT, found_or(&mut replies, Replies::are_final)).await;
    replies.borrow().conclusion()
}

/// Waits until records are found or `condition` holds, or until no query is pending any longer.
async fn found_or(replies: &mut watch::Receiver<Replies>, condition: impl Fn(&Replies) -> bool) {
    let _ = replies.wait_for(|replies| replies.found().is_some() || condition(replies)).await;
}
