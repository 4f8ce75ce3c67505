//! Acquires slots for sessions. A slot is the permission to keep a connection for longer than a bind takes.

use std::time::Duration;

use super::{Pool, SLOT_RETURN_WAIT, Waiting};
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::session_slots::{HeldByClients, SessionSlot, SlotKind};

/// How long a login waits for a slot (the permission to keep its connection) while other sessions are being asked to
/// share their connections.
const SHARING_WAIT: Duration = Duration::from_secs(1);

impl Pool {
    /// Lets the session that has bound on a connection keep it. Returns false if the next bind may need the connection.
    pub(in crate::upstream) async fn keep(
        &self,
        ExclusiveConnection { connection, .. }: &mut ExclusiveConnection,
        kind: SlotKind,
    ) -> bool {
        connection.slot = connection.slot.take().and_then(|slot| slot.pass_to(kind));
        if connection.slot.is_none() {
            let target = connection.target.clone();
            connection.slot = self.slot_soon(&target, SlotKind::Login).await.and_then(|slot| slot.pass_to(kind));
        }
        connection.slot.is_some()
    }

    /// Like [`Self::keep`], but waits for other sessions that are about to give up their own connections and use shared
    /// ones.
    pub(in crate::upstream) async fn keep_when_slot_is_free(
        &self,
        ExclusiveConnection { connection, .. }: &mut ExclusiveConnection,
        kind: SlotKind,
    ) -> bool {
        let target = connection.target.clone();
        connection.slot = self.slot(&target, SlotKind::Login, SHARING_WAIT).await.and_then(|slot| slot.pass_to(kind));
        connection.slot.is_some()
    }

    /// Takes a connection from a session that may not keep it.
    pub(in crate::upstream) fn take_away(&self, own: ExclusiveConnection) -> HeldByClients {
        let held = HeldByClients { upstream: own.target().name.clone() };
        self.refused(own.target());
        self.give_back(own);
        held
    }

    /// Takes a slot (the permission to keep a connection) at `target` if one is free, or if idle anonymous sessions can
    /// give one back in time.
    pub(super) async fn slot_soon(&self, target: &Target, kind: SlotKind) -> Option<SessionSlot> {
        let queue_timeout =
            if target.state.capacity.slots.some_can_be_returned() { SLOT_RETURN_WAIT } else { Duration::ZERO };
        self.slot(target, kind, queue_timeout).await
    }

    pub(super) async fn slot(&self, target: &Target, kind: SlotKind, queue_timeout: Duration) -> Option<SessionSlot> {
        let slots = &target.state.capacity.slots;
        if let Some(slot) = slots.try_take(kind) {
            return Some(slot);
        }
        if queue_timeout.is_zero() {
            return None;
        }
        let granted = slots.wait(kind).ok()?;
        let _waiting = Waiting::for_connection(self, target);
        Box::pin(tokio::time::timeout(queue_timeout, granted)).await.ok()?.ok()
    }

    /// Records that a session got no connection to `target`. Returns the reason if clients that stay connected are the
    /// cause.
    pub(super) fn refused(&self, target: &Target) -> Option<HeldByClients> {
        let slots = &target.state.capacity.slots;
        let held = slots.record_refusal().then(|| HeldByClients { upstream: target.name.clone() })?;
        if target.state.capacity.refusal_log.is_due(self.now()) {
            tracing::warn!(
                "{held}: new clients can log in, but their other requests fail; raise upstreamPolicy.maxConnections"
            );
        }
        Some(held)
    }
}
