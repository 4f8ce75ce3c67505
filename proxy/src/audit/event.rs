//! An audit event, before it is formatted in an output schema.

use std::time::Duration;

use bindproxy_core::decision::judge::BlockedSources;
use bindproxy_core::stats::Attempted;
use bindproxy_core::store as bind;
use bindproxy_core::store::sprays::SprayEvent;
use bindproxy_core::time::Tick;
use bindproxy_help_desk::api::{LockedAccount, Offender, Person};
use serde_json::{Value, json};

use crate::admin::answers::{BypassCommand, Flush};
use crate::config::{Application, Config, Source};
use crate::gate::{NewBlock, NewPreventedLockout};

/// An audit event. Its times are durations since 1970, unless their type belongs to a specific clock.
#[derive(Clone, Debug)]
pub enum Event {
    /// `tick` is the clock reading that corresponds to `now`.
    Attempts {
        attempted: Attempted,
        now: Duration,
        tick: Tick,
    },
    Spraying {
        news: SprayEvent,
        at: Duration,
    },
    /// A source was blocked after too many guesses. The block lasts from `at`, when it first rejected a bind, to
    /// `until`.
    Blocked {
        news: NewBlock,
        at: Duration,
        until: Duration,
    },
    /// Soft lockout has prevented a lockout, which would have lasted from `at` to `until`.
    LockoutPrevented {
        news: NewPreventedLockout,
        sources: Vec<Offender>,
        at: Duration,
        until: Duration,
    },
    Locked {
        account: Box<LockedAccount>,
        at: Duration,
    },
    Unlocked {
        person: Person,
        at: Duration,
    },
    Flushed {
        flush: Flush,
        at: Duration,
    },
    Bypass {
        command: BypassCommand,
        at: Duration,
    },
}

impl Event {
    /// Returns the listener of an event about binds.
    pub(super) fn listener(&self) -> Option<&str> {
        match self {
            Self::Attempts { attempted, .. } => Some(&attempted.listener),
            Self::Spraying { news: SprayEvent::Sprayed(_, listener), .. } => Some(listener),
            Self::Spraying { news: SprayEvent::Hit(hit), .. } => Some(&hit.listener),
            Self::Blocked { news, .. } => Some(&news.listener),
            Self::LockoutPrevented { news, .. } => Some(&news.listener),
            Self::Locked { .. } | Self::Unlocked { .. } | Self::Flushed { .. } | Self::Bypass { .. } => None,
        }
    }
}

/// Returns the action and the message of a bypass command.
pub(super) fn bypass_words(command: &BypassCommand) -> (&'static str, &'static str) {
    if command.length.is_zero() {
        ("bypass-ended", "the bypass was ended, so the configured protection applies")
    } else {
        ("bypass-started", "a bypass was started, so every bind is forwarded")
    }
}

/// The process that reports an event.
#[derive(Clone, Copy, Debug)]
pub struct Reporter<'a> {
    pub node: &'a str,
    /// `cluster.name`.
    pub cluster: Option<&'a str>,
    pub sources: &'a [Source],
    pub applications: &'a [Application],
}

impl<'a> Reporter<'a> {
    pub(super) fn new(node: &'a str, config: &'a Config) -> Self {
        Self {
            node,
            cluster: config.cluster.as_ref().map(|cluster| cluster.name.as_str()),
            sources: &config.sources,
            applications: &config.applications,
        }
    }

    pub(super) fn application(&self, listener: &str) -> Option<&'a str> {
        let mut all = self.applications.iter();
        let application = all.find(|application| application.listeners.iter().any(|name| name == listener))?;
        Some(&application.name)
    }

    /// Returns the address of a source, and its name in `sources`. A unix socket has neither.
    pub(super) fn place(&self, source: bind::Source) -> (Option<String>, Option<String>) {
        let address = source.to_string();
        let name = Source::of_address(self.sources, &address).map(|source| source.name.clone());
        (source.address().is_some().then_some(address), name)
    }
}

pub(super) const SPRAYED: &str = "one password has failed for many accounts";
pub(super) const SPRAY_HIT: &str = "a sprayed password was correct for this account; change the password";

pub(super) const LOCKOUT_PREVENTED: &str = "lockout-prevented";
pub(super) const GUESSING: &str = "different passwords would have locked this account, so soft lockout throttles them";

/// Lists the sources of a prevented lockout, in the same form for both output schemas.
pub(super) fn guessers(sources: &[Offender]) -> Value {
    let source = |it: &Offender| {
        let mut source = json!({ "address": it.source, "passwords": it.passwords });
        if let Some(name) = &it.source_name {
            source["name"] = json!(name);
        }
        source
    };
    sources.iter().map(source).collect()
}

pub(super) const SOURCE_BLOCKED: &str = "source-stopped";

/// Returns whether a new block of an account's logins applies to all sources, and the message that says so.
pub(super) fn extent(news: &NewBlock) -> (bool, &'static str) {
    match news.block.sources {
        BlockedSources::All => (true, "after too many guesses, every password for this account is rejected"),
        BlockedSources::Guessing(_) => {
            (false, "after too many guesses, every password for this account is rejected from this source")
        }
    }
}

/// Failed binds, as both output schemas (ECS and OCSF) show them.
pub(super) struct Shown {
    /// Milliseconds since 1970.
    pub(super) start: u64,
    pub(super) end: u64,
    pub(super) name: String,
    /// `None` for a unix socket.
    pub(super) address: Option<String>,
    pub(super) source_name: Option<String>,
    pub(super) message: &'static str,
    /// `upstream` if all of the binds reached the directory. Throttled binds count as `cache_rejected`.
    pub(super) decision: &'static str,
}

impl Shown {
    pub(super) fn of(attempted: &Attempted, now: Duration, tick: Tick, reporter: &Reporter<'_>) -> Self {
        let moment = |at: Tick| milliseconds(now.saturating_sub(tick.since(at)));
        let (address, source_name) = reporter.place(attempted.source);
        let here = attempted.count > attempted.forwarded;
        let message = if attempted.throttled > 0 {
            "throttled to protect the account; the bind was not forwarded, and the password may be correct"
        } else if here {
            "rejected by the proxy; the bind was not forwarded"
        } else {
            "rejected by the directory"
        };
        Self {
            start: moment(attempted.first),
            end: moment(attempted.last),
            name: String::from_utf8_lossy(&attempted.name).into_owned(),
            source_name,
            address,
            message,
            decision: if here { "cache_rejected" } else { "upstream" },
        }
    }
}

pub(super) fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
