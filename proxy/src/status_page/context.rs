//! The state that the handlers share, and the responses that several of them return.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use bindproxy_help_desk::api::{MissingMember, MissingReason, StatusReport, UpstreamReport};
use bindproxy_help_desk::words::NOT_RESPONDING;
use bindproxy_status::MemberState;
use maud::{Html, html};

use super::Connect;
use super::sent_forms::SentForms;
use super::view::forms;
use super::view::frame::{Frame, Logins};
use super::visitor::{Entrance, Visitor};
use crate::admin::api::AdminApi;
use crate::config::StatusPage;
use crate::logged_name::LoggedName;
use crate::worker::settings::Settings;

pub(super) struct Page {
    pub api: Arc<dyn AdminApi>,
    pub settings: Arc<ArcSwap<Settings>>,
    pub connect: Connect,
    pub entrance: Entrance,
    pub sent_forms: SentForms,
}

pub(super) type ThisPage = State<Arc<Page>>;

impl Page {
    /// Returns the current settings of the page. They are never missing in practice, because a reload that removes
    /// `statusPage` is refused.
    pub(super) fn config(&self) -> Option<StatusPage> {
        self.settings.load().config.status_page.clone()
    }

    pub(super) fn now(&self) -> Duration {
        self.entrance.shared.clock.since_1970()
    }

    pub(super) fn shown(
        &self,
        status: StatusCode,
        title: &str,
        visitor: Option<&Visitor>,
        contents: &Html,
    ) -> Response {
        let (report, shared) = (self.api.status(), &self.entrance.shared);
        let frame = Frame {
            cluster: report.cluster.map(|cluster| cluster.name),
            logins: self.logins(&report.upstreams),
            bypass: Some(shared.bypass.remaining(shared.clock.now())).filter(|remaining| !remaining.is_zero()),
            now: i64::try_from(self.now().as_secs()).unwrap_or(i64::MAX),
        };
        (status, frame.around(title, visitor, contents)).into_response()
    }

    fn logins(&self, upstreams: &[UpstreamReport]) -> Logins {
        let settings = self.settings.load();
        let responding = || settings.targets.iter().filter(|target| !self.is_unresponsive(&target.name));
        let serves = responding().any(|target| target.plan().is_healthy() && !target.plan().has_failed);
        if upstreams.is_empty() {
            return Logins::Work;
        }
        let mut in_use = settings.targets.iter().filter(|target| settings.targets.takes_new_clients(target));
        let has_unresponsive = in_use.any(|target| self.is_unresponsive(&target.name));
        if serves && !has_unresponsive {
            Logins::Work
        } else if upstreams.iter().any(|upstream| upstream.up) && responding().any(|target| target.plan().is_up) {
            Logins::MayFail
        } else {
            Logins::Fail
        }
    }

    fn is_unresponsive(&self, server: &str) -> bool {
        let shared = &self.entrance.shared;
        shared.probes.is_unresponsive(server, shared.clock.now())
    }

    /// Returns the status, including servers that are unresponsive although the health checks have not noticed it yet,
    /// and members that have only just stopped.
    pub(super) fn status(&self) -> StatusReport {
        let mut status = self.api.status();
        for upstream in status.upstreams.iter_mut().filter(|upstream| self.is_unresponsive(&upstream.name)) {
            upstream.last_error.get_or_insert_with(|| NOT_RESPONDING.to_owned());
        }
        if let Some(cluster) = &mut status.cluster {
            let mut absent = self.entrance.shared.overview.absent(cluster);
            absent.retain(|name| cluster.members.iter().any(|it| it.name == *name && it.state == MemberState::Left));
            let stopped = |name| MissingMember { name, address: None, reason: MissingReason::Unreachable };
            cluster.missing.extend(absent.into_iter().map(stopped));
        }
        status
    }

    pub(super) fn found(&self, title: &str, visitor: &Visitor, contents: &Html) -> Response {
        self.shown(StatusCode::OK, title, Some(visitor), &html! { (forms::search(None)) (contents) })
    }

    /// Like [`Self::found`], for a list that has no main heading of its own.
    pub(super) fn listed(&self, title: &str, visitor: &Visitor, list: &Html) -> Response {
        self.found(title, visitor, &html! { (forms::unseen_heading(title)) (list) })
    }

    pub(super) fn log(&self, name: &str, write: impl FnOnce(LoggedName<'_>)) {
        let hash = self.entrance.shared.gate.cache().hasher().name_key(name.as_bytes()).short();
        write(LoggedName::new(name.as_bytes(), hash, self.settings.load().config.logging.redact_names));
    }

    /// Refuses a form that lacks the visitor's CSRF token, or that another site has sent.
    pub(super) fn refuse_form(&self) -> Response {
        let text = "This form has expired or came from another site, so nothing was changed. Go back, reload the page, and try again.";
        self.shown(StatusCode::FORBIDDEN, "Not accepted", None, &forms::message("Not accepted", text))
    }
}
