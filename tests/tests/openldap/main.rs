//! bindproxy in front of OpenLDAP.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking, in its helpers too")]

mod access_log;
mod accounts;
mod affinity;
mod audit;
mod bind_controls;
mod blocked_source_reports;
mod cache_only;
mod changed_servers;
mod channel_binding;
mod client_address;
mod commands;
mod company_authorities;
mod controls;
mod crowd;
mod devices;
mod early_retries;
mod elsewhere;
mod emergency;
#[path = "../every_directory/mod.rs"]
mod every_directory;
mod exempt;
mod expired_password;
mod first_check;
mod first_sentence;
mod full_tables;
mod guessing;
mod hanging;
mod hashing_key;
mod help_desk;
mod init;
mod invitations;
mod key_exchange;
mod late_changes;
mod late_reads;
mod leavers;
mod locked_account;
mod manual;
mod migration;
mod misleading_answers;
mod mistakes;
mod not_poisoned;
mod obstacles;
mod open_doors;
mod outage;
mod password_changes;
mod password_checker;
mod pools;
mod preview;
mod reload_command;
mod remote_clients;
mod replicas;
mod reset_count;
mod restored_password;
mod round_trips;
mod search_cache;
mod search_cache_memory;
mod second_factor;
mod server_list;
mod service_account;
mod session_identity;
mod shadow;
mod sharing;
mod slow;
mod slow_searches;
mod spraying;
mod stale_password;
mod state_file;
mod stolen_backup;
mod system_store;
mod throttled_reports;
mod transaction;
mod transparent;
mod unlocking;
mod versions;

use std::sync::OnceLock;

use bindproxy_tests::request;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Settings, Slapd};
use bindproxy_tests::unlocking::ldapmodify_options;
use every_directory::Quirks;

/// A directory that reports a lockout in the password policy control (`ppolicy_use_lockout`) and supports LDAPv2,
/// unlike [`Slapd::shared`].
fn directory() -> &'static Slapd {
    static TELLING: OnceLock<Slapd> = OnceLock::new();
    let settings = Settings { shows_lockout: true, allows_version_2: true, ..Settings::default() };
    TELLING.get_or_init(|| Slapd::start(&settings))
}

const QUIRKS: Quirks = Quirks {
    administrator: (ADMIN, ADMIN_PASSWORD),
    nobody: "uid=nobody,ou=people,dc=example,dc=org",
    locked: (49, ""),
    counts_former_password: true,
    shows_policy: true,
    // Everybody may read everything.
    let_read: |_| {},
    password_changes: |dn, old, new| {
        vec![request::password_modify(None, Some(old), new), request::replace_password(dn, new)]
    },
    password_resets: |dn, new| vec![request::replace_password(dn, new), request::password_modify(Some(dn), None, new)],
    unlock_options: || ldapmodify_options(&directory().endpoint(), ADMIN, ADMIN_PASSWORD),
};
