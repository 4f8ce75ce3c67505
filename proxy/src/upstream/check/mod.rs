//! One health check: a read of the rootDSE, which shows whether the server works and which controls it supports. The
//! request carries a marker, so that the proxy notices if it comes back to the proxy itself. The periodic check
//! ([`round`], when the [`checker`] starts it) also reads the [`bases`].

mod bases;
pub(crate) mod checker;
pub(crate) mod diagnosis;
pub(crate) mod refresh;
mod round;
pub(crate) mod trial_bind;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bindproxy_core::account::policy_discovery;
use bindproxy_core::client_origin::ClientOrigin;
use bindproxy_core::time::ProcessTick;
use thiserror::Error;

use super::targets::Targets;
use crate::codec::search::{Entry, Filter, Scope, Search};
use crate::codec::{build, code, oid};
use crate::config::HealthCheck;
use crate::directory_server::connection::connect::{ConnectError, Dialer, Handshake, usable_by};
use crate::directory_server::connection::implicit_login::{self, Ending, FirstUse, OwnIdentityError};
use crate::directory_server::connection::{ExchangeError, UpstreamConnection, race};
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::directory_server::endpoint::mark::CheckMark;
use crate::metrics::ConnectFailure;
use crate::service_account::ServiceAccount;
use crate::tls::TlsFault;
use bindproxy_core::failover::ReachFailure;
use bindproxy_core::failover::view::View;
use bindproxy_core::failover::{AddressPlan, Observation, Observer, Tier};

const MESSAGE_ID: u32 = 1;
const ROOT_ATTRIBUTES: &[&str] = &["supportedControl", "namingContexts", "defaultNamingContext", "isSynchronized"];

#[derive(Debug, Error)]
pub enum CheckError {
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Exchange(#[from] ExchangeError),
    #[error("the rootDSE read was answered with result {0}")]
    Unavailable(u32),
    /// The directory authenticates the proxy by its connection alone, and clients would inherit that identity.
    #[error(transparent)]
    OwnIdentity(#[from] OwnIdentityError),
    /// The check reached this proxy instead of a directory.
    #[error("it leads back to this proxy")]
    LeadsBack,
}

impl CheckError {
    /// Returns the label for the metric of failed connections.
    pub fn kind(&self) -> ConnectFailure {
        match self {
            Self::Connect(error) => error.kind(),
            Self::OwnIdentity(_) => ConnectFailure::OwnIdentity,
            Self::Exchange(_) | Self::Unavailable(_) | Self::LeadsBack => ConnectFailure::Other,
        }
    }

    /// Picks one error from those of a server's addresses, preferring that of an address that was reached.
    fn most_informative(errors: Vec<Self>, limit: Duration) -> Self {
        let is_unreached = |error: &Self| matches!(error, Self::Connect(error) if error.is_unreached());
        errors.into_iter().min_by_key(is_unreached).unwrap_or(Self::Connect(ConnectError::Timeout(limit)))
    }

    /// Returns `None` if the error is the proxy's own, such as a lack of file descriptors, and so does not count
    /// against the server.
    fn failure(&self) -> Option<ReachFailure> {
        Some(match self {
            Self::Connect(ConnectError::NoDescriptor { .. } | ConnectError::OnlyLocal(_)) => return None,
            Self::Connect(ConnectError::Timeout(_) | ConnectError::Tls(TlsFault::Silent(_)))
            | Self::Exchange(ExchangeError::Timeout(_)) => ReachFailure::Timeout,
            Self::Connect(ConnectError::Tls(TlsFault::Closed)) => ReachFailure::Other,
            Self::Connect(ConnectError::Tls(_)) => ReachFailure::Tls,
            Self::Unavailable(code::BUSY) | Self::Connect(ConnectError::StartTlsRefused { code: code::BUSY, .. }) => {
                ReachFailure::Busy
            }
            Self::Connect(_) | Self::Exchange(_) | Self::Unavailable(_) | Self::OwnIdentity(_) | Self::LeadsBack => {
                ReachFailure::Other
            }
        })
    }

    /// Counts the error against its address. Logs it if that address goes down while the server may have other healthy
    /// ones.
    fn note(&self, target: &Target, address: &Address, source: Observer, policy: &HealthCheck, now: ProcessTick) {
        let Some(failure) = self.failure() else { return };
        let is_in_use = |plan: &AddressPlan| plan.has_answered && !plan.is_down;
        let was_in_use = is_in_use(&address.plan());
        target.observe(address, Observation::Failed { failure, source, policy, now });
        if let Self::Connect(ConnectError::Timeout(waited) | ConnectError::Tls(TlsFault::Silent(waited)))
        | Self::Exchange(ExchangeError::Timeout(waited)) = self
        {
            target.observe(address, Observation::Unanswered { since: now.before(*waited) });
        }
        let has_gone = was_in_use && !is_in_use(&address.plan());
        if has_gone && target.plan().is_healthy() {
            let (upstream, address) = (&*target.upstream, address.socket.map(tracing::field::display));
            tracing::warn!(upstream, address, error = self.to_string(), "one address of the upstream is down");
        }
    }
}

/// Reads the rootDSE of `target`. `limit` applies to the connection and again to the answer.
///
/// Returns `None` if the server hides its rootDSE from anonymous clients. Such a server still works.
pub async fn read_root(
    dialer: &Dialer,
    target: &Arc<Target>,
    mark: &CheckMark,
    limit: Duration,
) -> Result<Option<Entry>, CheckError> {
    let attempt = |address| read_root_at(dialer, target, address, mark, FirstUse::Check, limit);
    let found = race::first_success(dialer.addresses(target, limit).await?, limit, attempt).await;
    let (mut connection, root) = found.map_err(|errors| CheckError::most_informative(errors, limit))?;
    send_unbind(&mut connection).await;
    Ok(root)
}

/// Checks `target` as the periodic check does, but without changing its health.
pub async fn inspect(
    dialer: &Dialer,
    target: &Arc<Target>,
    present: &Targets,
    service_account: Option<&ServiceAccount>,
    limit: Duration,
) -> Result<(Option<Entry>, View), CheckError> {
    let first_use = present.first_use_of_checks();
    let attempt = |address| read_root_at(dialer, target, address, &present.check_mark, first_use, limit);
    let found = race::first_success(dialer.addresses(target, limit).await?, limit, attempt).await;
    let (connection, root) = found.map_err(|errors| CheckError::most_informative(errors, limit))?;
    // Do not require a `contextCSN`. An unreplicated copy of the directory has none, and is still a valid server to
    // switch to.
    let inspection = bases::Inspection { root: root.as_ref(), service_account, trial: None, expects_csn: false, limit };
    let mut logged_in = None;
    let view = inspection.view(connection, &mut logged_in, std::future::ready(None)).await;
    if let Some(connection) = &mut logged_in {
        send_unbind(connection).await;
    }
    Ok((root, view))
}

/// Returns true if the rootDSE shows that its server is a domain controller of Active Directory or Samba.
pub fn is_domain_controller(root: &Entry) -> bool {
    root.has_value("supportedControl", oid::SD_FLAGS)
}

/// Returns true if a client that has not logged in finds a person.
pub async fn shows_people_to_anonymous(
    dialer: &Dialer,
    target: &Arc<Target>,
    mark: &CheckMark,
    limit: Duration,
) -> bool {
    let Ok(addresses) = dialer.addresses(target, limit).await else { return false };
    let attempt = |address| read_root_at(dialer, target, address, mark, FirstUse::Anonymous, limit);
    let Ok((mut connection, root)) = race::first_success(addresses, limit, attempt).await else { return false };
    let mut is_shown = false;
    for base in root.iter().flat_map(policy_discovery::suffixes).take(bases::MAX_BASES) {
        let filter = Filter::equals("objectClass", "person");
        let search = Search { scope: Scope::Subtree, filter, ..Search::of_entry(base, &["1.1"]) };
        let request = build::search(MESSAGE_ID, search, 2);
        if connection.search(&request, limit, |_| is_shown = true).await.is_err() {
            break;
        }
    }
    send_unbind(&mut connection).await;
    is_shown
}

async fn read_root_at(
    dialer: &Dialer,
    target: &Arc<Target>,
    address: Arc<Address>,
    mark: &CheckMark,
    first_use: FirstUse,
    limit: Duration,
) -> Result<(UpstreamConnection, Option<Entry>), CheckError> {
    let deadline = dialer.clock.now().after(limit);
    let connection = dialer.connect_at(target, address, ClientOrigin::Local, Handshake::Full, deadline, limit).await?;
    read_root_on(dialer, connection, mark, first_use, limit).await
}

async fn read_root_on(
    dialer: &Dialer,
    mut connection: UpstreamConnection,
    mark: &CheckMark,
    first_use: FirstUse,
    limit: Duration,
) -> Result<(UpstreamConnection, Option<Entry>), CheckError> {
    let root = query_root(&mut connection, mark, limit).await.inspect_err(|_| dialer.recheck(&connection.target))?;
    let mut connection = replace_if_spent(dialer, connection, limit).await?;
    if implicit_login::end(&mut connection, first_use, limit).await? == Ending::Done && first_use == FirstUse::Check {
        // The test has ended the login that the proxy's certificate provided. The checks of the other servers still
        // read with that login, so this server might look empty by comparison. Continue with a new connection.
        send_unbind(&mut connection).await;
        connection = replace(dialer, connection, limit).await?;
    }
    Ok((connection, root))
}

/// Opens another connection to the same address if the server may close this one after rejecting a search.
async fn replace_if_spent(
    dialer: &Dialer,
    connection: UpstreamConnection,
    limit: Duration,
) -> Result<UpstreamConnection, ConnectError> {
    if connection.is_clean() { Ok(connection) } else { replace(dialer, connection, limit).await }
}

async fn replace(
    dialer: &Dialer,
    connection: UpstreamConnection,
    limit: Duration,
) -> Result<UpstreamConnection, ConnectError> {
    let (target, address) = (connection.target.clone(), connection.address.clone());
    let (origin, deadline) = (connection.origin().unwrap_or(ClientOrigin::Local), dialer.clock.now().after(limit));
    drop(connection);
    Box::pin(dialer.connect_at(&target, address, origin, Handshake::Resumed, deadline, limit)).await
}

/// The caller's requirements for a new connection.
#[derive(Clone, Copy, Debug)]
pub struct ConnectOptions {
    pub origin: ClientOrigin,
    pub first_use: FirstUse,
    /// True if the server must answer a read of the rootDSE first, because an idle connection to it has just been
    /// silent.
    pub needs_probe: bool,
}

/// Opens a connection for a client. Within `head_start`, an attempt has been started for every address that will be
/// tried.
///
/// In two cases the connection must answer a read of the rootDSE before it is checked out:
/// - Its address has never answered a check. The host name may have started to lead to this proxy a moment ago, and
///   then every request sent there would come back to the proxy.
/// - The server has failed lately. The kernel accepts connections for a frozen server too, and once a bind is written,
///   it cannot go on to the next server. Its client would fail although another server works.
pub async fn connect_for_client(
    dialer: &Dialer,
    target: &Arc<Target>,
    targets: &Targets,
    options: ConnectOptions,
    head_start: Duration,
    limit: Duration,
) -> Result<UpstreamConnection, CheckError> {
    let deadline = dialer.clock.now().after(limit);
    let addresses = dialer.addresses_for_client(target, limit).await?;
    let connect = |mut addresses: Vec<Arc<Address>>| {
        if addresses.iter().any(|address| address.plan().tier != Tier::Skipped) {
            addresses.retain(|address| address.plan().tier != Tier::Skipped);
        }
        connect_to_one_of(addresses, dialer, target, targets, options, head_start, dialer.clock.now().until(deadline))
    };
    // The first attempt continues meanwhile: some name servers return a different address for every query, and a slow
    // server would otherwise never be reached.
    let after_move = async {
        let new_addresses = dialer.wait_for_move(target, &addresses).await;
        Box::pin(connect(new_addresses)).await
    };
    tokio::select! {
        biased;
        opened = connect(addresses.clone()) => opened,
        Ok(connection) = after_move => Ok(connection),
    }
}

/// Like [`connect_for_client`], with these addresses of the server.
pub async fn connect_to_one_of(
    addresses: Vec<Arc<Address>>,
    dialer: &Dialer,
    target: &Arc<Target>,
    targets: &Targets,
    options: ConnectOptions,
    head_start: Duration,
    limit: Duration,
) -> Result<UpstreamConnection, CheckError> {
    let deadline = dialer.clock.now().after(limit);
    let left = || dialer.clock.now().until(deadline);
    let policy = &targets.policy.health_check;
    let addresses = usable_by(options.origin, target, addresses)?;
    let open = async |address: &Arc<Address>| {
        let mut connection =
            dialer.connect_at(target, address.clone(), options.origin, Handshake::Resumed, deadline, limit).await?;
        let is_new_address =
            (policy.enabled || target.has_own_identity) && !target.state.loop_guard.has_answered_from(address.socket);
        let needs_proof =
            is_new_address || options.needs_probe || target.plan().has_failed || address.has_recent_failure();
        if needs_proof {
            query_root(&mut connection, &targets.check_mark, left()).await?;
            connection = replace_if_spent(dialer, connection, left()).await?;
        }
        implicit_login::end(&mut connection, options.first_use, left()).await?;
        if needs_proof {
            target.observe(address, Observation::Answered);
            target.record_health(Ok(()), policy);
        }
        Ok(connection)
    };
    let attempt = async |address: Arc<Address>| {
        open(&address).await.inspect_err(|error: &CheckError| {
            error.note(target, &address, Observer::Client, policy, dialer.clock.now())
        })
    };
    let opened = race::first_success(addresses, head_start.min(left()), &attempt).await;
    opened.map_err(|errors| CheckError::most_informative(errors, limit))
}

/// Returns the rootDSE unless it is hidden, and notes what it tells about the server. No other request may be outstanding
/// on `connection`.
async fn query_root(
    connection: &mut UpstreamConnection,
    mark: &CheckMark,
    limit: Duration,
) -> Result<Option<Entry>, CheckError> {
    let request = mark.root_search(MESSAGE_ID, ROOT_ATTRIBUTES);
    let mut root = None;
    let keep_first = |entry: &[u8]| {
        root.get_or_insert_with(|| Entry::parse(entry).unwrap_or_default());
    };
    let result = connection.search(&request, limit, keep_first).await?;
    match result {
        _ if root.is_some() => {}
        Some(code::LOOP_DETECT) => return Err(CheckError::LeadsBack),
        Some(found) if found != code::UNAVAILABLE && found != code::BUSY => {}
        found => return Err(CheckError::Unavailable(found.unwrap_or(code::PROTOCOL_ERROR))),
    }
    if result != Some(code::SUCCESS) {
        connection.check_after_refusal(limit).await;
    }
    connection.target.has_answered.store(true, Ordering::Relaxed);
    let state = &connection.target.state;
    state.root_dse.learn(root.as_ref());
    // Record the answer last. From then on, the address is known not to lead back to the proxy, and new connections for
    // clients no longer read the rootDSE first.
    state.loop_guard.note_answer_from(connection.address.socket);
    Ok(root)
}

async fn send_unbind(connection: &mut UpstreamConnection) {
    // Best effort: closing without an unbind is legal, but fills some servers' logs.
    let _ = tokio::io::AsyncWriteExt::write_all(&mut connection.transport, &build::unbind(MESSAGE_ID + 1)).await;
}
