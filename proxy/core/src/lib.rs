//! The decision logic of bindproxy. Time, randomness and bytes come in as arguments, so the simulations run the
//! production code.
//!
//! Start with [`store`], the negative cache of failed binds, and [`decision`], which judges a bind by its [`account`].
//!
//! Some words have one meaning throughout:
//! * A *member* is one proxy of a cluster, and *peers* are the other members. A *source* is a client's address.
//! * A *name* is what a client binds as. One *account* may have several, such as its DN and `alice@corp.example`.
//! * The *counter* is the directory's count of an account's failed binds: `badPwdCount`, `pwdFailureTime` or
//!   `passwordRetryCount`. The directory locks the account when the counter reaches the *threshold*.
//! * A *read* fetches the state of an account from the directory, and a *change* is a change of its password.
//! * A *verdict* is the directory's answer to a bind.
//! * A *lease* is the right to send one name and password to the directory, while identical binds wait for the answer.
//! * A *flush* is an administrator's request to clear cached failures. It is one cause of a *purge*, which invalidates
//!   the earlier failures of a name.
//!
//! # Layers
//!
//! A module may import only the modules on the same line or lower:
//!
//! ```text
//! decision/                  decides whether a bind is forwarded
//! cluster/                   gossip, anti-entropy, and leases between members
//! failover/                  decides which directory servers get clients
//! search_cache/  stats/      cached search results; statistics for reports
//! store/                     the negative cache, known-good passwords, and account records
//! account/                   reads accounts and lockout policies from each directory type
//! client_origin.rs  time.rs
//! ```
//!
//! # Where to find a feature
//!
//! * **Named applications:** `store/source.rs` combines all clients of an application into one source.
//! * **Hidden policies:** `account/lockout_witnesses/` compares OpenLDAP's lockouts with the assumed policy, and
//!   `account/default_policy.rs` decides which policy to assume.
//! * **Suspect servers:** `store/trust.rs` detects a server that rejects the known-good passwords of many names.
//!   `store/extra_tries.rs` uses a few extra attempts to determine whether this is an outage.
//! * **The soft lockout preview:** `decision/flow/preview.rs` judges a bind a second time, and `stats/preview.rs` keeps
//!   the results.
//! * **Restarts:** `cluster/node/restore.rs` holds the facts from a state file until the member joins, and
//!   `store/saved.rs` adjusts them to the member's current time.

pub mod account;
pub mod client_origin;
pub mod cluster;
pub mod decision;
pub mod failover;
pub mod search_cache;
pub mod stats;
pub mod store;
pub mod time;
