//! The status page, on which the help desk sees why a user cannot log in. It has an address and a login of its own.

mod authorization;
mod clear;
mod context;
pub mod cookie;
pub mod login;
mod people;
mod receipt;
mod routes;
mod sent_forms;
mod sign_in;
mod view;
mod visitor;
mod words;

use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use arc_swap::ArcSwap;
use tokio::net::{TcpListener, UnixStream};

use self::people::People;
use self::sent_forms::SentForms;
use self::visitor::Entrance;
use crate::admin::api::AdminApi;
use crate::admin::connections::{self, Site};
use crate::worker::Shared;
use crate::worker::settings::Settings;

/// Opens a connection to an LDAP session in this process, which treats it as coming from the given address.
pub type Connect = Box<dyn Fn(IpAddr) -> io::Result<UnixStream> + Send + Sync>;

pub struct StatusPage {
    pub api: Arc<dyn AdminApi>,
    pub shared: Arc<Shared>,
    pub settings: Arc<ArcSwap<Settings>>,
    pub connect: Connect,
}

impl StatusPage {
    /// Serves the page until `shutdown` completes.
    pub async fn serve(self, listener: TcpListener, shutdown: impl Future) {
        let Self { api, shared, settings, connect } = self;
        let clock = shared.clock;
        let people = People { settings: settings.clone(), shared: shared.clone() };
        let tls = settings.clone();
        let page = context::Page {
            api,
            settings,
            connect,
            entrance: Entrance { shared, people },
            sent_forms: SentForms::default(),
        };
        let site = Site {
            name: "status page",
            router: routes::router(Arc::new(page)),
            clock,
            tls: Arc::new(move || tls.load().server_tls.clone()),
            too_slow: routes::too_slow,
        };
        connections::serve(listener, site, shutdown).await;
    }
}
