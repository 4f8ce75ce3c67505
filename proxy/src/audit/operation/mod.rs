//! The events of the access log. There may be tens of thousands a second, so each is serialised straight from its record.

mod ecs;
mod json;
mod ocsf;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::HashMap;
use std::net::IpAddr;

use bindproxy_core::account::people::login_of;

use self::json::Object;
use super::event::Reporter;
use super::lines::Lines;
use crate::access_log::record::{AccessRecord, Ending, Identity, Request, Scope, WriteKind};
use crate::codec::code;
use crate::config::AuditFormat;

/// The results of a compare that the directory has performed (RFC 4511 section 4.10).
const COMPARE_FALSE: u32 = 5;
const COMPARE_TRUE: u32 = 6;

/// Writes the events of one batch of records.
pub(super) struct Formatter<'a> {
    format: AuditFormat,
    reporter: Reporter<'a>,
    /// Each address as text, and its name in `sources`, which is slow to find.
    places: HashMap<IpAddr, (Option<String>, Option<String>)>,
    timestamps: ecs::Timestamps,
}

/// An access log record, as both output schemas show it.
struct Shown<'a> {
    record: &'a AccessRecord,
    reporter: Reporter<'a>,
    address: Option<&'a str>,
    source_name: Option<&'a str>,
}

enum Outcome {
    Success,
    Failure,
    Unknown,
}

impl<'a> Formatter<'a> {
    pub(super) fn new(format: AuditFormat, reporter: Reporter<'a>) -> Self {
        Self { format, reporter, places: HashMap::new(), timestamps: ecs::Timestamps::default() }
    }

    pub(super) fn write(&mut self, record: &AccessRecord, lines: &mut Lines) {
        let Self { format, reporter, places, timestamps } = self;
        let place = record.connection.address.map(|ip| &*places.entry(ip).or_insert_with(|| reporter.place(ip.into())));
        let (address, source_name) =
            place.map_or((None, None), |(address, name)| (address.as_deref(), name.as_deref()));
        let shown = Shown { record, reporter: *reporter, address, source_name };
        lines.push_with(|line| {
            Object::write(line, |event| match format {
                AuditFormat::OCSF => ocsf::write(event, &shown),
                AuditFormat::ECS => ecs::write(event, &shown, timestamps.of(record.ended)),
            });
        });
    }
}

impl<'a> Shown<'a> {
    fn action(&self) -> &'static str {
        match self.record.request {
            Request::Bind { .. } => "bind",
            Request::Search { .. } => "search",
            Request::Compare { .. } => "compare",
            Request::Write { kind: WriteKind::Add, .. } => "add",
            Request::Write { kind: WriteKind::Modify, .. } => "modify",
            Request::Write { kind: WriteKind::Delete, .. } => "delete",
            Request::Write { kind: WriteKind::PasswordChange, .. } => "password-change",
            Request::Write { kind: WriteKind::PasswordReset, .. } => "password-reset",
            Request::Rename { .. } => "rename",
        }
    }

    fn outcome(&self) -> Outcome {
        let is_compare = matches!(self.record.request, Request::Compare { .. });
        match (self.record.ending, self.record.ending.code()) {
            (Ending::LoginContinues(_) | Ending::CutOff, _) | (_, None) => Outcome::Unknown,
            (_, Some(code::SUCCESS)) => Outcome::Success,
            (_, Some(COMPARE_FALSE | COMPARE_TRUE)) if is_compare => Outcome::Success,
            (_, Some(_)) => Outcome::Failure,
        }
    }

    /// Returns the name with which the client has logged in, if the proxy knows it.
    fn name(&self) -> Option<&'a str> {
        match &self.record.identity {
            Identity::Named(name) => Some(name),
            Identity::Anonymous | Identity::Sasl { .. } | Identity::Unknown => None,
        }
    }

    /// Returns the entry that the operation concerns, or the base of a search.
    fn target(&self) -> Option<&'a str> {
        match &self.record.request {
            Request::Bind { .. } => None,
            Request::Search { base: entry, .. }
            | Request::Compare { entry, .. }
            | Request::Write { entry, .. }
            | Request::Rename { entry, .. } => entry.as_deref(),
        }
    }

    fn write_address(&self, endpoint: &mut Object<'_>) {
        endpoint.optional_text("ip", self.address);
        if let Some(port) = self.record.connection.port {
            endpoint.value("port", port);
        }
    }

    /// Writes the fields that neither schema knows.
    fn write_details(&self, details: &mut Object<'_>) {
        let AccessRecord {
            connection,
            message_id,
            identity,
            request,
            upstream,
            ending,
            entries,
            ended: _,
            duration: _,
        } = self.record;
        let (authentication, mechanism) = match identity {
            Identity::Anonymous => ("anonymous", None),
            Identity::Named(_) => ("simple", None),
            Identity::Sasl { mechanism } => ("sasl", Some(mechanism.as_str())),
            Identity::Unknown => ("unknown", None),
        };
        let (answered_by, unfinished) = match ending {
            Ending::Directory(_) => (Some("directory"), None),
            Ending::LoginContinues(_) => (Some("directory"), Some("login-continues")),
            Ending::SearchCache(_) => (Some("search-cache"), None),
            Ending::EqualBind(_) => (Some("equal-bind"), None),
            Ending::Refused(_) => (Some("proxy"), None),
            Ending::Abandoned => (None, Some("abandoned")),
            Ending::CutOff => (None, Some("cut-off")),
        };
        details.optional_text("cluster", self.reporter.cluster);
        details.text("listener", &connection.listener);
        details.optional_text("application", self.reporter.application(&connection.listener));
        if let Some(has_tls) = connection.has_tls {
            details.value("tls", has_tls);
        }
        details.value("message_id", message_id);
        details.text("authentication", authentication);
        details.optional_text("mechanism", mechanism);
        match request {
            Request::Bind { unproven_name } => details.optional_text("unproven_name", unproven_name.as_deref()),
            Request::Search { base: _, scope, filter } => {
                details.optional_text("scope", scope.map(scope_name));
                details.optional_text("filter", filter.as_deref());
                details.value("entries", entries);
            }
            Request::Compare { entry: _, attributes } | Request::Write { kind: _, entry: _, attributes } => {
                if !attributes.is_empty() {
                    details.value("attributes", attributes);
                }
            }
            Request::Rename { entry: _, new_name } => details.optional_text("new_name", new_name.as_deref()),
        }
        details.optional_text("upstream", upstream.as_deref());
        details.optional_text("answered_by", answered_by);
        details.optional_text("unfinished", unfinished);
    }
}

/// Returns the scope as `ldapsearch -s` takes it.
fn scope_name(scope: Scope) -> &'static str {
    match scope {
        Scope::Base => "base",
        Scope::OneLevel => "one",
        Scope::Subtree => "sub",
        Scope::Children => "children",
    }
}

/// Returns `alice` for `uid=alice,dc=corp`. [`login_of`] undoes the escapes of a DN, so those of control characters are
/// restored.
fn short_name(name: &str) -> Cow<'_, str> {
    let login = login_of(name);
    let has_controls = name.as_bytes().contains(&b'\\') && login.contains(bindproxy_terminal::needs_escaping);
    if has_controls { bindproxy_terminal::whole(&login).into() } else { login }
}
