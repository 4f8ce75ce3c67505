//! Events in the Elastic Common Schema 8.11. Fields that it does not know are below `bindproxy`.

use bindproxy_core::account::people::login_of;
use bindproxy_core::store::sprays::SprayEvent;
use bindproxy_help_desk::api::Person;
use bindproxy_help_desk::words::rfc3339;
use serde_json::{Value, json};

use super::event::{
    Event, GUESSING, LOCKOUT_PREVENTED, Reporter, SOURCE_BLOCKED, SPRAY_HIT, SPRAYED, Shown, bypass_words, extent,
    guessers, milliseconds,
};
use crate::admin::answers::Flush;

pub(super) const VERSION: &str = "8.11.0";

pub(super) fn line(event: &Event, reporter: &Reporter<'_>) -> Value {
    let mut value = match event {
        Event::Attempts { attempted, now, tick } => {
            let shown = Shown::of(attempted, *now, *tick, reporter);
            let mut value = json!({
                "@timestamp": time(shown.end),
                "message": shown.message,
                "event": {
                    "kind": "event",
                    "category": ["authentication"],
                    "type": ["start"],
                    "action": if shown.decision == "upstream" { "bind-refused-by-directory" } else { "bind-refused-from-memory" },
                    "outcome": "failure",
                    "start": time(shown.start),
                    "end": time(shown.end),
                },
                "user": { "name": login_of(&shown.name), "id": shown.name },
                "network": { "protocol": "ldap" },
                "bindproxy": {
                    "count": attempted.count,
                    "forwarded": attempted.forwarded,
                    "held_back": attempted.throttled,
                    "passwords": attempted.passwords,
                    "decision": shown.decision,
                    "listener": &*attempted.listener,
                },
            });
            set_source(&mut value, (shown.address, shown.source_name));
            value
        }
        Event::Spraying { news: SprayEvent::Sprayed(spray, listener), at } => {
            let mut value = alert(milliseconds(*at), "password-sprayed", "failure", SPRAYED);
            value["bindproxy"] = json!({ "password": spray.number, "names": spray.names, "listener": &**listener });
            set_source(&mut value, reporter.place(spray.source));
            value
        }
        Event::Spraying { news: SprayEvent::Hit(hit), at } => {
            let mut value = alert(milliseconds(*at), "sprayed-password-accepted", "success", SPRAY_HIT);
            let name = String::from_utf8_lossy(&hit.name);
            value["user"] = json!({ "name": login_of(&name), "id": name });
            value["bindproxy"] = json!({ "password": hit.password, "listener": &*hit.listener });
            set_source(&mut value, reporter.place(hit.source));
            value
        }
        Event::Blocked { news, at, until } => {
            let (all_sources, message) = extent(news);
            let mut value = alert(milliseconds(*at), SOURCE_BLOCKED, "failure", message);
            let name = String::from_utf8_lossy(&news.name);
            value["user"] = json!({ "name": login_of(&name), "id": name });
            value["bindproxy"] = json!({
                "all_sources": all_sources,
                "guesses": news.block.guesses,
                "until": time(milliseconds(*until)),
                "listener": news.listener,
            });
            set_source(&mut value, reporter.place(news.source));
            value
        }
        Event::LockoutPrevented { news, sources, at, until } => {
            let mut value = alert(milliseconds(*at), LOCKOUT_PREVENTED, "failure", GUESSING);
            let name = String::from_utf8_lossy(&news.name);
            value["user"] = json!({ "name": login_of(&name), "id": name });
            value["bindproxy"] =
                json!({ "sources": guessers(sources), "until": time(milliseconds(*until)), "listener": news.listener });
            set_source(&mut value, reporter.place(news.source));
            value
        }
        Event::Locked { account, at } => {
            change(milliseconds(*at), "account-locked", user(&account.person), &account.sentence)
        }
        Event::Unlocked { person, at } => {
            let message = format!("{} is no longer locked out", person.name());
            change(milliseconds(*at), "account-unlocked", user(person), &message)
        }
        Event::Flushed { flush: Flush { name, by }, at } => {
            let name = name.as_deref().unwrap_or("*");
            let target = json!({ "name": login_of(name), "id": name });
            let message = "the cached failures of this account were cleared";
            let mut value = change(milliseconds(*at), "failures-forgotten", target, message);
            if let Some(login) = &by.login {
                value["bindproxy"] = json!({ "by": login });
            }
            set_source(&mut value, reporter.place(by.address.into()));
            value
        }
        Event::Bypass { command, at } => {
            let (action, message) = bypass_words(command);
            let mut value = change(milliseconds(*at), action, json!({ "name": "*" }), message);
            value["bindproxy"] = json!({ "until": time(milliseconds(*at + command.length)) });
            set_source(&mut value, reporter.place(command.by.address.into()));
            value
        }
    };
    if let Some(application) = event.listener().and_then(|listener| reporter.application(listener)) {
        value["bindproxy"]["application"] = json!(application);
    }
    value["ecs"] = json!({ "version": VERSION });
    value["observer"] = json!({ "product": "bindproxy", "type": "proxy", "name": reporter.node });
    if let Some(cluster) = reporter.cluster {
        value["bindproxy"]["cluster"] = json!(cluster);
    }
    value
}

fn set_source(value: &mut Value, (address, name): (Option<String>, Option<String>)) {
    if let Some(address) = address {
        value["source"] = json!({ "ip": address });
    }
    if let Some(name) = name {
        value["bindproxy"]["source"] = json!(name);
    }
}

fn alert(at: u64, action: &str, outcome: &str, message: &str) -> Value {
    json!({
        "@timestamp": time(at),
        "message": message,
        "event": {
            "kind": "alert",
            "category": ["authentication"],
            "type": ["info"],
            "action": action,
            "outcome": outcome,
        },
        "network": { "protocol": "ldap" },
    })
}

fn change(at: u64, action: &str, user: Value, message: &str) -> Value {
    json!({
        "@timestamp": time(at),
        "message": message,
        "event": {
            "kind": "event",
            "category": ["iam"],
            "type": ["user", "change"],
            "action": action,
            "outcome": "success",
        },
        "user": user,
    })
}

fn user(person: &Person) -> Value {
    let mut user = json!({ "name": person.login, "id": person.dn });
    if let Some(name) = &person.display_name {
        user["full_name"] = json!(name);
    }
    if let Some(mail) = &person.mail {
        user["email"] = json!(mail);
    }
    user
}

fn time(milliseconds: u64) -> String {
    rfc3339(i64::try_from(milliseconds / 1000).unwrap_or(i64::MAX))
}
