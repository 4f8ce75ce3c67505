//! Looks up the named application of a listener, and the application with a given ID.

use bindproxy_core::store::ApplicationId;

use crate::config::{Application, Config};

/// The configuration's `applications` with their IDs.
#[derive(Clone, Debug, Default)]
pub struct Applications {
    named: Vec<(ApplicationId, Application)>,
    /// Indexed in the order of `listeners`, which a reload cannot change, so that a bind need not compare names.
    by_listener: Vec<Option<ApplicationId>>,
}

impl Applications {
    pub fn of(config: &Config) -> Self {
        let named: Vec<_> = config.applications.iter().map(|it| (ApplicationId::of(&it.name), it.clone())).collect();
        let by_listener = config.listeners.iter().map(|listener| {
            let (id, _) = named.iter().find(|(_, application)| application.listeners.contains(&listener.name))?;
            Some(*id)
        });
        Self { by_listener: by_listener.collect(), named }
    }

    #[inline]
    pub fn of_listener(&self, position: usize) -> Option<ApplicationId> {
        *self.by_listener.get(position)?
    }

    /// Returns `None` without an ID, and for an application that has been renamed or removed.
    pub fn name(&self, id: Option<ApplicationId>) -> Option<&str> {
        let (_, application) = self.named.iter().find(|(known, _)| Some(*known) == id)?;
        Some(&application.name)
    }

    pub fn hint(&self, name: &str) -> Option<&str> {
        let (_, application) = self.named.iter().find(|(_, application)| application.name == name)?;
        application.hint.as_deref()
    }
}
