//! The groups of sessions that may share connections on one worker, by identity and origin.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::{Rc, Weak};

use bindproxy_core::client_origin::ClientOrigin;
use rand::RngExt as _;
use zeroize::Zeroizing;

use super::attachment::Attachment;
use super::pool::{CheckoutError, Need, Pool};
use super::shared::channel::Channel;
use super::shared::group::anonymous::Found;
use super::shared::group::{Group, Kind, Limits, Resources};
use super::shared::membership::Membership;
use super::shared::pool_pressure;
use super::shared::queue::Serial;
use crate::codec::bind::Bind;
use crate::config::SharingMode;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::endpoint::TargetState;
use crate::directory_server::endpoint::session_slots::{HeldByClients, SlotKind};

pub struct Groups {
    resources: Rc<Resources>,
    workers: usize,
    /// Indexed by [`ClientOrigin`].
    anonymous: [Rc<Group>; 2],
    /// The groups of logged-in sessions, indexed by the keyed hash of origin, name, and password as sent. The name
    /// alone is not enough. After Alice has changed a stolen password, the attacker's session could otherwise go on
    /// using the connections that she opens with the new one.
    logged_in: RefCell<HashMap<blake3::Hash, Weak<Group>>>,
    /// The key for hashing the names and passwords that identify groups of sessions. It is random, and used for nothing
    /// else.
    key: Zeroizing<[u8; 32]>,
}

impl Groups {
    /// `workers` is the number of workers among which `sharing.connections` is divided.
    pub fn new(pool: Rc<Pool>, workers: usize) -> Self {
        let limits = Limits::of(&pool.routing.targets(), workers);
        let resources = Resources::new(pool, limits);
        let anonymous = [ClientOrigin::Local, ClientOrigin::Remote]
            .map(|origin| Group::new(Kind::Anonymous, origin, resources.clone()));
        Self {
            resources,
            workers,
            anonymous,
            logged_in: RefCell::default(),
            key: Zeroizing::new(crate::random::rng().random()),
        }
    }

    /// Returns the serial number for a bind. It must be taken before the bind is sent, because answers arrive in any
    /// order.
    pub fn next_serial(&self) -> Serial {
        self.resources.next_serial()
    }

    /// Adds a session to the group of sessions with the same name and password, after the directory has accepted `bind`
    /// without restrictions.
    pub fn admit(&self, bind: &Bind, origin: ClientOrigin, serial: Serial) -> Option<Membership> {
        if !matches!(self.resources.limits.get().mode, SharingMode::SameCredentials | SharingMode::WhenNeeded) {
            return None;
        }
        let password = bind.ordinary_password()?;
        let mut hasher = Zeroizing::new(blake3::Hasher::new_keyed(&self.key));
        hasher.update(&[origin as u8]);
        let identity = hasher.update(&bind.name().len().to_le_bytes()).update(bind.name()).update(password).finalize();
        let mut groups = self.logged_in.borrow_mut();
        let known = groups.entry(identity).or_default();
        let group = known.upgrade().unwrap_or_else(|| Group::new(Kind::LoggedIn, origin, self.resources.clone()));
        *known = Rc::downgrade(&group);
        Some(Membership::new(group, serial))
    }

    /// Lets a session keep the login on its connection.
    ///
    /// # Errors
    /// An error means that the connection was returned to the pool, because another client's bind may need it.
    pub async fn keep(
        &self,
        mut own: Box<ExclusiveConnection>,
        membership: Option<Membership>,
    ) -> Result<Attachment, HeldByClients> {
        let pool = &self.resources.pool;
        let mut membership = membership.filter(|_| own.is_clean());
        let is_one_of_many = membership.as_ref().is_some_and(Membership::is_one_of_many);
        let kind = if is_one_of_many { SlotKind::Unauthenticated } else { SlotKind::Login };
        if !pool.keep(&mut own, kind).await {
            // A session that belongs to a group with the same identity can use the group's shared connections, so it
            // needs no additional one.
            if let Some(member) = membership.take() {
                own.connection.slot = member.group.make_way(member.login, own.target());
                if own.connection.slot.is_some() {
                    return Ok(Attachment::Shared(Channel::in_exchange_for(own.connection, member)));
                }
                if let Some(shared) = member.group.newer_connection(member.login, own.target()) {
                    pool.give_back(*own);
                    return Ok(Attachment::Shared(Channel::open(member, shared)));
                }
                membership = Some(member);
            }
            if !(pool_pressure::may_free_slot(&self.resources, own.target())
                && pool.keep_when_slot_is_free(&mut own, kind).await)
            {
                return Err(pool.take_away(*own));
            }
        }
        if let Some(membership) = &mut membership {
            membership.offer_connection_to(own.target());
        }
        if own.target().state.capacity.excess() > 0 {
            pool.shortage.notify_one();
        }
        Ok(Attachment::Own(own, membership))
    }

    /// Makes sessions share connections while connections are scarce. Never returns.
    pub async fn watch_pool_pressure(&self) {
        pool_pressure::run(&self.resources).await;
    }

    /// Returns whether anonymous sessions share connections only for searches with small results. That is the case if
    /// the servers have room for a separate connection for each search with a large result, and the sharing mode allows
    /// it.
    pub fn shares_only_lookups(&self) -> bool {
        let has_room =
            || self.resources.pool.routing.targets().iter().all(|target| target.state.capacity.has_room_to_spare());
        self.resources.limits.get().mode == SharingMode::WhenNeeded && has_room()
    }

    /// Returns a connection for an anonymous session whose next request can be shared.
    pub async fn attach_anonymous(
        &self,
        origin: ClientOrigin,
        last: Option<&TargetState>,
    ) -> Result<Attachment, CheckoutError> {
        let membership = self.anonymous_membership(origin);
        if !membership.is_one_of_many() {
            let own = self.resources.pool.checkout(Need::Anonymous, origin, last).await?;
            return Ok(Attachment::Own(own, Some(membership)));
        }
        Ok(match self.anonymous[origin as usize].anonymous_connection().await? {
            Found::Shared(shared) => Attachment::Shared(Channel::open(membership, shared)),
            Found::Fallback(own) => Attachment::Own(own, Some(membership)),
        })
    }

    pub fn anonymous_membership(&self, origin: ClientOrigin) -> Membership {
        Membership::new(self.anonymous[origin as usize].clone(), self.next_serial())
    }

    /// Follows changes of the configuration and of the servers. Called every second, and after a reload.
    pub fn sweep(&self) {
        self.resources.limits.set(Limits::of(&self.resources.pool.routing.targets(), self.workers));
        self.resources.wipe();
        self.resources.pool.shortage.notify_one();
        self.anonymous.iter().for_each(|group| group.sweep());
        self.logged_in.borrow_mut().retain(|_, group| group.upgrade().inspect(|group| group.sweep()).is_some());
    }
}
