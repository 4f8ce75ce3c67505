//! An operation in the Elastic Common Schema 8.11.

use std::fmt::Write as _;
use std::time::Duration;

use bindproxy_help_desk::words::rfc3339;

use super::json::Object;
use super::{Outcome, Shown, short_name};
use crate::access_log::record::{Request, WriteKind};
use crate::audit::ecs::VERSION;

pub(super) fn write(event: &mut Object<'_>, shown: &Shown<'_>, timestamp: &str) {
    let record = shown.record;
    let is_read = matches!(record.request, Request::Search { .. } | Request::Compare { .. });
    let (base, target) = if is_read { (shown.target(), None) } else { (None, shown.target()) };
    event.text("@timestamp", timestamp);
    event.object("event", |event| write_classification(event, shown));
    if shown.address.is_some() {
        event.object("source", |source| shown.write_address(source));
    }
    if shown.name().or(target).is_some() {
        event.object("user", |user| {
            write_user(user, shown.name());
            if target.is_some() {
                user.object("target", |user| write_user(user, target));
            }
        });
    }
    event.constant(r#""network":{"protocol":"ldap"}"#);
    event.object("observer", |observer| {
        observer.constant(r#""product":"bindproxy","type":"proxy""#);
        observer.text("name", shown.reporter.node);
    });
    event.object("ecs", |ecs| ecs.text("version", VERSION));
    event.object("bindproxy", |own| {
        own.text("connection", &record.connection.id);
        own.optional_text("source", shown.source_name);
        if let Some(code) = record.ending.code() {
            own.value("result", code);
        }
        own.optional_text("base", base);
        shown.write_details(own);
    });
}

fn write_classification(event: &mut Object<'_>, shown: &Shown<'_>) {
    event.constant(r#""kind":"event""#);
    event.constant(match shown.record.request {
        Request::Bind { .. } => r#""category":["authentication"],"type":["start"]"#,
        Request::Search { .. } | Request::Compare { .. } => r#""category":["database"],"type":["access"]"#,
        Request::Write { kind: WriteKind::Add, .. } => r#""category":["iam"],"type":["creation"]"#,
        Request::Write { kind: WriteKind::Modify, .. } | Request::Rename { .. } => {
            r#""category":["iam"],"type":["change"]"#
        }
        Request::Write { kind: WriteKind::Delete, .. } => r#""category":["iam"],"type":["deletion"]"#,
        Request::Write { kind: WriteKind::PasswordChange | WriteKind::PasswordReset, .. } => {
            r#""category":["iam"],"type":["user","change"]"#
        }
    });
    let outcome = match shown.outcome() {
        Outcome::Success => "success",
        Outcome::Failure => "failure",
        Outcome::Unknown => "unknown",
    };
    event.text("action", shown.action());
    event.text("outcome", outcome);
    event.value("duration", u64::try_from(shown.record.duration.as_nanos()).unwrap_or(u64::MAX));
}

fn write_user(user: &mut Object<'_>, name: Option<&str>) {
    user.optional_text("name", name.map(short_name).as_deref());
    user.optional_text("id", name);
}

/// Writes times with milliseconds, and works out the date only once for each second.
#[derive(Default)]
pub(super) struct Timestamps {
    second: Option<u64>,
    text: String,
}

impl Timestamps {
    pub(super) fn of(&mut self, since_1970: Duration) -> &str {
        let second = since_1970.as_secs();
        let ending = if self.second.replace(second) == Some(second) {
            ".000Z"
        } else {
            self.text = rfc3339(i64::try_from(second).unwrap_or(i64::MAX));
            "Z"
        };
        self.text.truncate(self.text.len() - ending.len());
        // Writing to a string cannot fail.
        let _ = write!(self.text, ".{:03}Z", since_1970.subsec_millis());
        &self.text
    }
}
