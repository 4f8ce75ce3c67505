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

pub mod account;
pub mod cluster;
pub mod decision;
pub mod failover;
pub mod search_cache;
pub mod stats;
pub mod store;
pub mod time;
