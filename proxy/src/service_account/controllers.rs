//! Finds out which domain controller a connection leads to. One address may stand for several controllers, of which
//! policy discovery has seen only one.

use std::collections::HashMap;
use std::sync::Arc;

use bindproxy_core::account::policy_discovery::POLICY_DISCOVERY_INTERVAL;
use bindproxy_core::account::{Directory, controller};
use bindproxy_core::time::ProcessTick;

use super::inquiry::Inquiry;
use super::{ReadError, ServiceAccount};
use crate::codec::search::Search;
use crate::directory_server::connection::UpstreamConnection;

/// What the controllers have lately said about themselves, by their names.
#[derive(Default)]
pub(super) struct Roles(HashMap<Arc<str>, Role>);

struct Role {
    is_read_only: bool,
    asked_at: ProcessTick,
}

impl Roles {
    fn is_read_only(&self, name: &str, now: ProcessTick) -> Option<bool> {
        self.0.get(name).filter(|role| role.is_recent(now)).map(|role| role.is_read_only)
    }

    fn note(&mut self, name: &Arc<str>, is_read_only: bool, now: ProcessTick) {
        self.0.retain(|_, role| role.is_recent(now));
        self.0.insert(Arc::clone(name), Role { is_read_only, asked_at: now });
    }
}

impl Role {
    fn is_recent(&self, now: ProcessTick) -> bool {
        now.since(self.asked_at) < POLICY_DISCOVERY_INTERVAL
    }
}

impl ServiceAccount {
    /// Returns the name that a domain controller gives itself.
    pub(super) async fn controller(
        &self,
        connection: &mut UpstreamConnection,
        deadline: ProcessTick,
    ) -> Result<Arc<str>, ReadError> {
        if let Some(known) = &connection.controller {
            return Ok(Arc::clone(known));
        }
        let root = self.search(connection, Search::of_entry("", &[controller::NAME]), deadline).await?;
        let told = root.entries.first().ok_or(ReadError::Failed(root.code))?.text(controller::NAME);
        let name = told.map_or_else(|| Arc::clone(&connection.target.name), Arc::from);
        Ok(Arc::clone(connection.controller.insert(name)))
    }

    /// Returns what policy discovery found out about the directory (`surveyed`), adjusted for the domain controller
    /// with this name.
    pub(super) async fn at_controller(
        &self,
        connection: &mut UpstreamConnection,
        mut surveyed: Arc<Directory>,
        name: &Arc<str>,
        deadline: ProcessTick,
    ) -> Result<Arc<Directory>, ReadError> {
        if surveyed.is_read_only() || surveyed.domain.controller.as_deref().is_none_or(|it| it == &**name) {
            return Ok(surveyed);
        }
        let known = self.roles.lock().is_read_only(name, self.clock.now());
        let is_read_only = match known {
            Some(known) => known,
            None => {
                let mut inquiry =
                    Inquiry { service_account: self, connection, deadline, directory: Arc::clone(&surveyed) };
                let settings = Box::pin(inquiry.entries(controller::role_search(name))).await?;
                let is_read_only = settings.iter().any(controller::is_read_only);
                self.roles.lock().note(name, is_read_only, self.clock.now());
                is_read_only
            }
        };
        if is_read_only {
            Arc::make_mut(&mut surveyed).set_read_only();
        }
        Ok(surveyed)
    }
}
