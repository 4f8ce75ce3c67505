//! The bind with an invented name that a health check makes after a client's bind has ended in an error.
//!
//! The client's error may mean that the server's database is broken, or only that the client sent an odd name. If it
//! counted by itself, any client could take a healthy server out of use. So the check binds as `cn=bindproxy-check`
//! below the same base, and only that answer counts. `check --connect` makes the same bind, to see whether logins can
//! work.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::failover::Reach;
use bindproxy_core::store::Verdict;
use rand::RngExt as _;

use super::{MESSAGE_ID, send_unbind};
use crate::codec::bind::Bind;
use crate::codec::dn::Dn;
use crate::codec::{code, result};
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::connection::{ExchangeError, UpstreamConnection};
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::{Address, SuspiciousBind};
use crate::directory_server::endpoint::permits::Permits;
use crate::upstream::targets::Targets;
use bindproxy_core::failover::view::{BaseAnswer, Bases, BindAnswer};

pub(super) struct TrialBind {
    /// The name in the client's bind, which says below which base to bind.
    name: Arc<[u8]>,
    /// True if this server is not under suspicion itself, and the trial bind only provides an answer to compare with
    /// that of a server that may be faulty.
    is_comparison: bool,
}

impl TrialBind {
    /// Returns the trial bind that is due at `address`. `all` has the addresses of all servers.
    pub(super) fn due(address: &Arc<Address>, all: &[Arc<Address>]) -> Option<Self> {
        let others =
            || all.iter().filter(|other| !Arc::ptr_eq(other, address) && other.plan().reach == Reach::Answering);
        // Some directories answer every unknown name with an error, so an error counts only if another server answers
        // normally. Without another server, the trial would be repeated at every check and never prove anything.
        if others().next().is_none() || address.plan().errs_like_the_others {
            address.suspicious_bind.lock().take_if(|it| matches!(it.answer, BindAnswer::Errs(_)));
        }
        let name_at = |address: &Address| Some(address.suspicious_bind.lock().as_ref()?.name.clone());
        if let Some(name) = name_at(address) {
            return Some(Self { name, is_comparison: false });
        }
        let name = others().filter(|other| other.plan().errs_at_binds).find_map(|other| name_at(other))?;
        Some(Self { name, is_comparison: true })
    }

    /// Runs the trial bind. The server is suspected of a broken database until it checks a password again. `read` has
    /// the server's answers to the reads of the entries in `bases`.
    pub(super) async fn run(
        &self,
        connection: &mut UpstreamConnection,
        bases: &[String],
        read: &Bases,
        limit: Duration,
    ) -> Option<BindAnswer> {
        if !connection.is_clean() {
            return None;
        }
        let answer = match base_of(&self.name, bases, read) {
            Some(base) => bind_below(connection, &base, limit).await,
            None => None,
        };
        // If the server's base DNs are unknown, the bind name may lie outside all of them, and a healthy server answers
        // such a name with a referral.
        let answer = answer.filter(|answer| !bases.is_empty() || *answer != BindAnswer::of(code::REFERRAL));
        if !self.is_comparison {
            let unchecked = answer.filter(|answer| *answer != BindAnswer::Checked);
            // The client's bind may have been answered meanwhile, which ends the suspicion.
            let mut suspicious = connection.address.suspicious_bind.lock();
            *suspicious =
                suspicious.take().and(unchecked).map(|answer| SuspiciousBind { name: self.name.clone(), answer });
        }
        answer
    }
}

/// Binds with an invented name below `base`, as a client would. Returns the bind and the server's answer, if there is
/// an answer.
pub async fn with_invented_name(
    dialer: &Dialer,
    targets: &Targets,
    target: &Arc<Target>,
    base: &str,
    limit: Duration,
) -> Option<(Bind, Verdict)> {
    let bind = invented_bind(base);
    let bind = bind.with_password_policy().filter(|_| targets.adds_password_policy(target)).unwrap_or(bind);
    let mut connection = connect(dialer, target, limit).await?;
    let (answer, peek) = connection.bind(&bind, limit).await.ok()?;
    send_unbind(&mut connection).await;
    Some((bind, Verdict::from_response(&answer, &peek).ok()?))
}

/// Each request gets a new connection, because GLAuth closes one after it has refused a search.
async fn connect(dialer: &Dialer, target: &Arc<Target>, limit: Duration) -> Option<UpstreamConnection> {
    dialer.connect(target, Permits::new(1).try_take()?, limit).await.ok()
}

fn invented_bind(base: &str) -> Bind {
    let name = format!("cn=bindproxy-check,{base}");
    Bind::simple(MESSAGE_ID, &name, format!("{:x}", crate::random::rng().random::<u128>()).as_bytes())
}

async fn bind_below(connection: &mut UpstreamConnection, base: &str, limit: Duration) -> Option<BindAnswer> {
    match connection.bind(&invented_bind(base), limit).await {
        Ok((answer, peek)) => result::code_of(&answer, &peek).map(BindAnswer::of),
        Err(ExchangeError::Timeout(_)) => Some(BindAnswer::none_within(limit)),
        Err(ExchangeError::Lost(_) | ExchangeError::Disconnected | ExchangeError::Garbage(_)) => {
            Some(BindAnswer::DROPPED)
        }
    }
}

/// Returns the base below which to bind.
///
/// Only one client's bind name is kept. If that name lies outside all bases, skipping the trial bind would let a
/// misconfigured client hide a server fault that affects other clients too. So the first base is used then. A suffix
/// whose base entry fails is left out, or it would make a server degraded whose other suffixes work.
fn base_of(name: &[u8], bases: &[String], read: &Bases) -> Option<String> {
    if bases.is_empty() {
        return Some(String::from_utf8_lossy(name).split_once(',')?.1.to_owned());
    }
    let fails = |base: &str| read.iter().any(|it| it.0 == base.to_lowercase() && matches!(it.1, BaseAnswer::Fails(_)));
    bases.iter().filter(|base| !fails(base)).min_by_key(|base| !is_within(name, base)).cloned()
}

pub(super) fn is_within(name: &[u8], base: &str) -> bool {
    Dn::parse(name).zip(Dn::parse(base)).is_some_and(|(name, base)| name.is_within(&base))
}
