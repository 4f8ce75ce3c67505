//! Reports which of an account's blocked sources can still affect a client under the current configuration.

use bindproxy_core::decision::judge::{Block, BlockedSources};
use bindproxy_core::store::Source;
use bindproxy_help_desk::api::{BlockReport, BlockedSource};
use bindproxy_help_desk::words::rfc3339;

use super::Api;
use crate::config::CacheMode;
use crate::worker::settings::Settings;

impl Api {
    /// Returns `None` if no client can bind from any of the blocked sources.
    pub(super) fn block_report(&self, Block { sources, until, guesses }: Block) -> Option<BlockReport> {
        let settings = self.settings.load();
        let all_sources = sources == BlockedSources::All;
        let sources = match sources {
            BlockedSources::All => Vec::new(),
            BlockedSources::Guessing(sources) => sources.into_iter().filter_map(|it| blocked(it, &settings)).collect(),
        };
        if !all_sources && sources.is_empty() {
            return None;
        }
        let remaining = until.since(self.shared.gate.time().now());
        let until = self.shared.clock.since_1970().saturating_add(remaining);
        Some(BlockReport {
            all_sources,
            sources,
            until: rfc3339(i64::try_from(until.as_secs()).unwrap_or(i64::MAX)),
            remaining_seconds: remaining.as_secs().max(1),
            guesses,
        })
    }
}

/// Returns `None` if no bind can have this source. After the webmail application has been renamed, the account's record
/// still blocks its former name, but Alice can log in. Likewise, a blocked address no longer matters once every
/// listener belongs to a named application.
fn blocked(source: Source, Settings { config, applications, .. }: &Settings) -> Option<BlockedSource> {
    let is_refused_by_listener = config.listeners.iter().enumerate().any(|(position, listener)| {
        applications.of_listener(position) == source.application()
            && listener.mode(&config.cache) == Some(CacheMode::Enforce)
    });
    let has_login_page = config.status_page.as_ref().is_some_and(|page| page.login.is_some());
    let is_refused_by_page = has_login_page && source.application().is_none();
    (is_refused_by_listener || is_refused_by_page).then(|| BlockedSource {
        source: source.to_string(),
        source_name: applications.name(source.application()).map(str::to_owned),
        is_application: source.application().is_some(),
        hint: None,
    })
}
