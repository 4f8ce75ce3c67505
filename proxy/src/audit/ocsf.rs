//! Events in the Open Cybersecurity Schema Framework 1.2: Authentication (3002) and Account Change (3001).

use bindproxy_core::account::people::login_of;
use bindproxy_core::store::sprays::SprayEvent;
use bindproxy_help_desk::api::Person;
use serde_json::{Value, json};

use super::event::{
    Event, GUESSING, LOCKOUT_PREVENTED, Reporter, SOURCE_BLOCKED, SPRAY_HIT, SPRAYED, Shown, bypass_words, extent,
    guessers, milliseconds,
};
use crate::admin::answers::Flush;

pub(super) const AUTHENTICATION: u32 = 3002;
pub(super) const ACCOUNT_CHANGE: u32 = 3001;
pub(super) const LOGON: u32 = 1;
const LOCK: u32 = 9;
/// OCSF 1.2 has no activity number for other account changes, so their events use this one and show the change's name.
pub(super) const OTHER: u32 = 99;
pub(super) const SUCCESS: u32 = 1;
pub(super) const FAILURE: u32 = 2;
const LOW: u32 = 2;
const MEDIUM: u32 = 3;
const CRITICAL: u32 = 5;

pub(super) fn line(event: &Event, reporter: &Reporter<'_>) -> Value {
    let mut value = match event {
        Event::Attempts { attempted, now, tick } => {
            let shown = Shown::of(attempted, *now, *tick, reporter);
            let mut value = basis(AUTHENTICATION, LOGON, LOW, FAILURE, shown.end, reporter);
            set(&mut value, "start_time", json!(shown.start));
            set(&mut value, "end_time", json!(shown.end));
            set(&mut value, "count", json!(attempted.count));
            set(&mut value, "status_code", json!("49"));
            set(&mut value, "status_detail", json!("INVALID_CREDENTIALS"));
            set(&mut value, "message", json!(shown.message));
            set(&mut value, "user", json!({ "name": login_of(&shown.name), "uid": shown.name }));
            set_origin(&mut value, (shown.address, shown.source_name));
            set(&mut value, "service", json!({ "name": &*attempted.listener }));
            if let Some(unmapped) = value.get_mut("unmapped") {
                set(unmapped, "decision", json!(shown.decision));
                set(unmapped, "forwarded", json!(attempted.forwarded));
                set(unmapped, "held_back", json!(attempted.throttled));
                set(unmapped, "passwords", json!(attempted.passwords));
            }
            value
        }
        Event::Spraying { news: SprayEvent::Sprayed(spray, listener), at } => {
            let mut value = basis(AUTHENTICATION, LOGON, MEDIUM, FAILURE, milliseconds(*at), reporter);
            set(&mut value, "message", json!(SPRAYED));
            set(&mut value, "user", json!({ "name": "*" }));
            set_origin(&mut value, reporter.place(spray.source));
            set(&mut value, "service", json!({ "name": &**listener }));
            set(&mut value["unmapped"], "action", json!("password-sprayed"));
            set(&mut value["unmapped"], "password", json!(spray.number));
            set(&mut value["unmapped"], "names", json!(spray.names));
            value
        }
        Event::Spraying { news: SprayEvent::Hit(hit), at } => {
            let mut value = basis(AUTHENTICATION, LOGON, CRITICAL, SUCCESS, milliseconds(*at), reporter);
            let name = String::from_utf8_lossy(&hit.name);
            set(&mut value, "message", json!(SPRAY_HIT));
            set(&mut value, "user", json!({ "name": login_of(&name), "uid": name }));
            set_origin(&mut value, reporter.place(hit.source));
            set(&mut value, "service", json!({ "name": &*hit.listener }));
            set(&mut value["unmapped"], "action", json!("sprayed-password-accepted"));
            set(&mut value["unmapped"], "password", json!(hit.password));
            value
        }
        Event::Blocked { news, at, until } => {
            let mut value = basis(AUTHENTICATION, LOGON, MEDIUM, FAILURE, milliseconds(*at), reporter);
            let name = String::from_utf8_lossy(&news.name);
            let (all_sources, message) = extent(news);
            set(&mut value, "status_code", json!("49"));
            set(&mut value, "message", json!(message));
            set(&mut value, "user", json!({ "name": login_of(&name), "uid": name }));
            set_origin(&mut value, reporter.place(news.source));
            set(&mut value, "service", json!({ "name": news.listener }));
            set(&mut value["unmapped"], "action", json!(SOURCE_BLOCKED));
            set(&mut value["unmapped"], "all_sources", json!(all_sources));
            set(&mut value["unmapped"], "guesses", json!(news.block.guesses));
            set(&mut value["unmapped"], "until", json!(milliseconds(*until)));
            value
        }
        Event::LockoutPrevented { news, sources, at, until } => {
            let mut value = basis(AUTHENTICATION, LOGON, MEDIUM, FAILURE, milliseconds(*at), reporter);
            let name = String::from_utf8_lossy(&news.name);
            set(&mut value, "message", json!(GUESSING));
            set(&mut value, "user", json!({ "name": login_of(&name), "uid": name }));
            set_origin(&mut value, reporter.place(news.source));
            set(&mut value, "service", json!({ "name": news.listener }));
            set(&mut value["unmapped"], "action", json!(LOCKOUT_PREVENTED));
            set(&mut value["unmapped"], "sources", guessers(sources));
            set(&mut value["unmapped"], "until", json!(milliseconds(*until)));
            value
        }
        Event::Locked { account, at } => {
            let mut value = basis(ACCOUNT_CHANGE, LOCK, MEDIUM, SUCCESS, milliseconds(*at), reporter);
            set(&mut value, "user", user(&account.person));
            set(&mut value, "message", json!(account.sentence));
            value
        }
        Event::Unlocked { person, at } => {
            let mut value = basis(ACCOUNT_CHANGE, OTHER, LOW, SUCCESS, milliseconds(*at), reporter);
            set(&mut value, "activity_name", json!("Unlock"));
            set(&mut value, "user", user(person));
            set(&mut value, "message", json!(format!("{} is no longer locked out", person.name())));
            value
        }
        Event::Flushed { flush, at } => {
            let mut value = basis(ACCOUNT_CHANGE, OTHER, LOW, SUCCESS, milliseconds(*at), reporter);
            set(&mut value, "activity_name", json!("Forget Failures"));
            let Flush { name, by } = flush;
            let name = name.as_deref().unwrap_or("*");
            set(&mut value, "user", json!({ "name": login_of(name), "uid": name }));
            set(&mut value, "message", json!("the cached failures of this account were cleared"));
            if let Some(login) = &by.login {
                set(&mut value, "actor", json!({ "user": { "name": login } }));
            }
            set_endpoint(&mut value, reporter.place(by.address.into()));
            value
        }
        Event::Bypass { command, at } => {
            let (action, message) = bypass_words(command);
            let mut value = basis(ACCOUNT_CHANGE, OTHER, MEDIUM, SUCCESS, milliseconds(*at), reporter);
            set(&mut value, "activity_name", json!("Bypass"));
            set(&mut value, "user", json!({ "name": "*" }));
            set(&mut value, "message", json!(message));
            set(&mut value["unmapped"], "action", json!(action));
            set(&mut value["unmapped"], "until", json!(milliseconds(*at + command.length)));
            set_endpoint(&mut value, reporter.place(command.by.address.into()));
            value
        }
    };
    if let Some(application) = event.listener().and_then(|listener| reporter.application(listener)) {
        value["unmapped"]["application"] = json!(application);
    }
    value
}

fn basis(class: u32, activity: u32, severity: u32, status: u32, time: u64, reporter: &Reporter<'_>) -> Value {
    let mut unmapped = json!({ "node": reporter.node });
    if let Some(cluster) = reporter.cluster {
        set(&mut unmapped, "cluster", json!(cluster));
    }
    json!({
        "class_uid": class,
        "category_uid": class / 1000,
        "activity_id": activity,
        "type_uid": class * 100 + activity,
        "severity_id": severity,
        "status_id": status,
        "time": time,
        "metadata": {
            "version": "1.2.0",
            "product": { "name": "bindproxy", "vendor_name": "bindproxy", "version": env!("CARGO_PKG_VERSION") },
        },
        "unmapped": unmapped,
    })
}

/// Adds from where and how a bind came.
fn set_origin(value: &mut Value, (address, name): (Option<String>, Option<String>)) {
    set(value, "auth_protocol_id", json!(OTHER));
    set(value, "auth_protocol", json!("LDAP simple bind"));
    set(value, "is_remote", json!(address.is_some()));
    set_endpoint(value, (address, name));
}

fn set_endpoint(value: &mut Value, (address, name): (Option<String>, Option<String>)) {
    if let Some(address) = address {
        let mut endpoint = json!({ "ip": address });
        if let Some(name) = name {
            set(&mut endpoint, "name", json!(name));
        }
        set(value, "src_endpoint", endpoint);
    }
}

fn user(person: &Person) -> Value {
    let mut user = json!({ "name": person.login, "uid": person.dn });
    if let Some(name) = &person.display_name {
        set(&mut user, "full_name", json!(name));
    }
    if let Some(mail) = &person.mail {
        set(&mut user, "email_addr", json!(mail));
    }
    user
}

fn set(object: &mut Value, field: &str, value: Value) {
    if let Value::Object(fields) = object {
        fields.insert(field.to_owned(), value);
    }
}
