//! Serves one connection with another member, from the end of the handshake to the end of the connection.

use std::net::SocketAddr;
use std::rc::Rc;

use bindproxy_core::cluster::event::{Direction, NodeEvent};
use tokio::io::{AsyncWriteExt as _, ReadHalf, WriteHalf};

use super::dial_plan::Parting;
use super::greeting::Greeted;
use super::link::{CLOSE_TIMEOUT, Frames, Link, LinkEnd, MAX_IDLE_BUFFER_BYTES, Stream, kind};
use super::{Mesh, introductions};
use crate::metrics::cluster::{ClusterRejection, MessageDirection};

/// Serves a connection after the handshake, until it ends.
pub(super) async fn run<S: Stream>(
    mesh: &Rc<Mesh>,
    direction: Direction,
    address: SocketAddr,
    greeted: Greeted<S>,
) -> Parting {
    let Greeted { stream, hello, unread } = greeted;
    let id = mesh.next_link();
    let link = Link::new(id, direction, &hello, address, mesh.process_now());
    let caller = match direction {
        Direction::Accepted => called(mesh, &link),
        Direction::Dialled => None,
    };
    mesh.links.borrow_mut().insert(id, link.clone());
    if direction == Direction::Accepted {
        introductions::send(mesh, &link);
    }
    let gauge = mesh.metrics().links(match direction {
        Direction::Dialled => MessageDirection::Out,
        Direction::Accepted => MessageDirection::In,
    });
    gauge.inc();
    tracing::debug!(member = %link.name, %address, ?direction, "a connection with a member is up");
    // The cluster's state machine learns of the connection before its first message, because both events use the same
    // channel.
    let end = match mesh.report(NodeEvent::Linked { link: id, direction, hello: hello.clone() }).await {
        Ok(()) => serve(mesh, &link, stream, unread).await,
        Err(_) => LinkEnd::Ended("the process is shutting down"),
    };
    if let LinkEnd::Malformed(error) = &end {
        mesh.cannot_read(&hello, error);
    }
    gauge.dec();
    mesh.links.borrow_mut().remove(&id);
    if let Some(caller) = caller {
        mesh.plan.borrow_mut().hung_up(caller);
    }
    tracing::debug!(member = %link.name, %address, ?direction, why = %end, "a connection with a member ended");
    // If the cluster's state machine is gone, the process is ending.
    let _ = mesh.report(NodeEvent::Unlinked { link: id }).await;
    if link.has_said_goodbye.get() { Parting::Goodbye } else { Parting::Silence }
}

/// Dials back the member that opened a connection, because gossip and requests go only over connections that this node
/// dialled. Returns the address to forget when the connection ends.
fn called(mesh: &Mesh, link: &Link) -> Option<SocketAddr> {
    let reached = mesh.is_linked(link.node, Direction::Dialled);
    let now = mesh.process_now();
    let remembered = mesh.plan.borrow_mut().called(link.listens, reached, now);
    if !reached {
        // The member's real address may differ from the apparent one, so retry the known addresses too.
        mesh.plan.borrow_mut().retry_now(now);
        mesh.plan_changed.notify_one();
        mesh.ask_again.notify_one();
    }
    mesh.count_others();
    remembered.then_some(link.listens)
}

/// Serves a connection until it ends. `unread` holds the bytes that arrived after the handshake message.
async fn serve(mesh: &Rc<Mesh>, link: &Rc<Link>, stream: impl Stream, unread: Vec<u8>) -> LinkEnd {
    let (reading, writing) = tokio::io::split(stream);
    tokio::select! {
        // Reading comes last, because a member that never stops sending would otherwise starve the rest.
        biased;
        () = link.ended.notified() => LinkEnd::Ended(link.why.get().unwrap_or("closed")),
        end = write(mesh, link, writing) => end,
        end = read(mesh, link, reading, unread) => end,
    }
}

async fn read(mesh: &Rc<Mesh>, link: &Link, mut stream: ReadHalf<impl Stream>, unread: Vec<u8>) -> LinkEnd {
    let mut frames = Frames::resume(unread);
    loop {
        loop {
            match frames.next() {
                Ok(Some((message, bytes))) => {
                    let metrics = mesh.metrics();
                    metrics.message(MessageDirection::In, kind(&message), bytes);
                    introductions::on_message(mesh, link, &message);
                    // This waits while the cluster's state machine has a backlog, so that backpressure fills the other
                    // side's queue and not this member's.
                    if mesh.report(NodeEvent::Received { link: link.id, message }).await.is_err() {
                        return LinkEnd::Ended("the process is shutting down");
                    }
                }
                Ok(None) => break,
                Err(error) => {
                    mesh.metrics().rejected(ClusterRejection::Malformed);
                    return error.into();
                }
            }
        }
        match frames.fill(&mut stream).await {
            Ok(0) => return LinkEnd::Closed,
            Ok(_) => {
                link.unanswered.set(None);
                link.last_received.set(mesh.process_now());
            }
            Err(error) => return error.into(),
        }
    }
}

async fn write(mesh: &Rc<Mesh>, link: &Link, mut stream: WriteHalf<impl Stream>) -> LinkEnd {
    let mut bytes = Vec::new();
    while link.outbox.take(&mut bytes).await {
        let sent = async {
            stream.write_all(&bytes).await?;
            stream.flush().await
        };
        if let Err(error) = sent.await {
            return error.into();
        }
        let drained = link.outbox.written(bytes.len());
        bytes.clear();
        bytes.shrink_to(MAX_IDLE_BUFFER_BYTES);
        if drained && mesh.report(NodeEvent::Drained { link: link.id }).await.is_err() {
            break;
        }
    }
    // The shutdown is best effort: a member that is gone does not receive it.
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, stream.shutdown()).await;
    LinkEnd::Ended(link.why.get().unwrap_or("closed"))
}
