//! The part of a health check that shows whether a server can authenticate users: it reads the base entries that
//! contain them.

use std::time::Duration;

use bindproxy_core::account::policy_discovery;

use super::MESSAGE_ID;
use super::trial_bind::{TrialBind, is_within};
use crate::codec::search::{Entry, Filter, Search};
use crate::codec::{build, code};
use crate::directory_server::connection::{ExchangeError, UpstreamConnection};
use crate::service_account::{CheckLogin, ServiceAccount};
use bindproxy_core::failover::view::{BaseAnswer, Bases, BindAnswer, ServiceAccountView, View, is_server_fault};

pub(super) const MAX_BASES: usize = 4;
const CONTEXT_CSN: &str = "contextCSN";

pub(super) struct Inspection<'a> {
    /// The rootDSE, or `None` if the server hides it.
    pub(super) root: Option<&'a Entry>,
    pub(super) service_account: Option<&'a ServiceAccount>,
    pub(super) trial: Option<TrialBind>,
    /// True if a base entry without a `contextCSN` would make the server count as an incomplete replica.
    pub(super) expects_csn: bool,
    /// The time limit for each request.
    pub(super) limit: Duration,
}

impl Inspection<'_> {
    /// Reads the server's base entries, starting on the new `connection`, and returns what the health check has seen.
    /// `kept` is a connection from the previous check, so that the service account need not log in every time;
    /// afterwards it holds the connection to keep. `reconnect` is awaited only if the trial bind has used up `connection`.
    pub(super) async fn view(
        &self,
        connection: UpstreamConnection,
        kept: &mut Option<UpstreamConnection>,
        reconnect: impl Future<Output = Option<UpstreamConnection>>,
    ) -> View {
        let (mut connection, bases) = (connection, self.bases());
        let is_unsynchronized = self.root.is_some_and(|root| root.has_value("isSynchronized", "FALSE"));
        let has_configured_bases =
            self.service_account.is_some_and(|service_account| !service_account.configured_bases().is_empty());
        let mut view = View { is_unsynchronized, has_configured_bases, ..View::default() };
        // A domain controller says in its rootDSE whether it is synchronized, and shows anonymous clients nothing else.
        let has_bases = !self.root.is_some_and(super::is_domain_controller);
        if has_bases {
            view.anonymous = self.read_all(&mut connection, &bases).await;
        }
        if let Some(trial) = &self.trial {
            view.bind_answer = trial.run(&mut connection, &bases, &view.anonymous, self.limit).await;
        }
        let mut fresh = Some(connection);
        if let Some(service_account) = self.service_account.filter(|_| has_bases) {
            // A server that delays its rejections lets every trial bind time out. The service account would never get
            // to see whether that server has its entries.
            let has_timed_out = view.bind_answer == Some(BindAnswer::none_within(self.limit));
            if has_timed_out && kept.is_none() && service_account.id().is_some() {
                drop(fresh);
                fresh = reconnect.await;
            }
            self.view_as(service_account, &mut view, &mut fresh, kept).await;
        } else {
            kept.take_if(|it| !it.address.distance.is_far());
        }
        if kept.is_none() {
            *kept = fresh.take_if(|it| it.address.distance.is_far() && it.is_clean());
        }
        if let Some(mut connection) = fresh {
            super::send_unbind(&mut connection).await;
        }
        view
    }

    async fn view_as(
        &self,
        service_account: &ServiceAccount,
        view: &mut View,
        fresh: &mut Option<UpstreamConnection>,
        kept: &mut Option<UpstreamConnection>,
    ) {
        view.credentials = service_account.id().map(|id| id.0);
        if service_account.id().is_some() {
            view.service_account = ServiceAccountView::Unanswered;
        }
        let Some(mut connection) = kept.take().or_else(|| fresh.take_if(|it| it.is_clean())) else { return };
        let is_new_login = !connection.can_read(service_account.id());
        match service_account.log_in_for_check(&mut connection, self.limit).await {
            CheckLogin::Accepted => {
                view.has_new_login = is_new_login;
                view.service_account =
                    ServiceAccountView::LoggedIn(self.read_all(&mut connection, &self.bases()).await);
                *kept = connection.is_clean().then_some(connection);
                return;
            }
            CheckLogin::NoAccount { is_certain } => view.service_account = ServiceAccountView::Missing { is_certain },
            CheckLogin::Failed(code) if is_server_fault(code) => view.bind_answer = Some(BindAnswer::of(code)),
            CheckLogin::Failed(code::OPERATIONS_ERROR | code::OTHER) | CheckLogin::Unknown => {}
            CheckLogin::Failed(_) => view.service_account = ServiceAccountView::Unknown,
        }
        fresh.get_or_insert(connection);
    }

    /// Returns the DNs of the entries to read: the server's suffixes or, if `directory.baseDNs` is set, those bases and
    /// their suffixes.
    fn bases(&self) -> Vec<String> {
        let configured = self.service_account.map_or(&[][..], ServiceAccount::configured_bases);
        let mut bases = self.root.map(policy_discovery::suffixes).unwrap_or_default();
        // Suffixes such as `cn=accesslog` and `cn=config` hold no people, and may differ between healthy servers.
        bases.retain(|suffix| !suffix.is_empty() && !suffix.to_ascii_lowercase().starts_with("cn="));
        bases
            .retain(|suffix| configured.is_empty() || configured.iter().any(|base| is_within(base.as_bytes(), suffix)));
        for base in configured {
            if !bases.iter().any(|suffix| suffix.eq_ignore_ascii_case(base)) {
                bases.push(base.clone());
            }
        }
        bases.truncate(MAX_BASES);
        bases
    }

    async fn read_all(&self, connection: &mut UpstreamConnection, bases: &[String]) -> Bases {
        let mut answers = Vec::new();
        for base in bases {
            if connection.is_clean() {
                let answer = match self.read(connection, base).await {
                    BaseAnswer::Entry if self.expects_csn => self.look_for_csn(connection, base).await,
                    answer => answer,
                };
                answers.push((base.to_lowercase(), answer));
            }
        }
        answers
    }

    /// Finds out whether a base entry that shows no `contextCSN` really has none. A complete replica may keep it in a
    /// subentry (`sync_use_subentry`) or hide it, and would be skipped as incomplete for ever.
    async fn look_for_csn(&self, connection: &mut UpstreamConnection, base: &str) -> BaseAnswer {
        match self.read(connection, &format!("cn=ldapsync,{base}")).await {
            BaseAnswer::Synchronized => return BaseAnswer::Synchronized,
            BaseAnswer::Fails(code::BUSY | code::UNAVAILABLE) | BaseAnswer::Errs(_) => {
                return BaseAnswer::CsnUnanswered;
            }
            _ if !connection.is_clean() => return BaseAnswer::CsnUnanswered,
            _ => {}
        }
        let Ok(filter) = Filter::parse("(!(contextCSN=*))") else { return BaseAnswer::Entry };
        // This matches only if the attribute is really absent. If the client may not search it, the filter is
        // undefined, and so is its negation.
        let request = build::search(MESSAGE_ID, Search { filter, ..Search::of_entry(base, &["1.1"]) }, 0);
        let mut answer = BaseAnswer::Entry;
        match connection.search(&request, self.limit, |_| answer = BaseAnswer::Unsynchronized).await {
            Ok(Some(code::BUSY | code::UNAVAILABLE | code::OTHER | code::NO_SUCH_OBJECT)) | Err(_) => {
                BaseAnswer::CsnUnanswered
            }
            Ok(_) => answer,
        }
    }

    async fn read(&self, connection: &mut UpstreamConnection, base: &str) -> BaseAnswer {
        let (request, mut found) = (build::base_search(MESSAGE_ID, base, &[CONTEXT_CSN], 0), None);
        let result = connection.search(&request, self.limit, |entry| found = Entry::parse(entry)).await;
        let is_refused = matches!(result, Ok(Some(code::INSUFFICIENT_ACCESS_RIGHTS | code::UNWILLING_TO_PERFORM)));
        if is_refused || (matches!(result, Ok(Some(1..))) && connection.address.after_refusal.closes()) {
            connection.check_after_refusal(self.limit).await;
        }
        match (found, result) {
            (Some(entry), _) if entry.values(CONTEXT_CSN).is_empty() => BaseAnswer::Entry,
            (Some(_), _) => BaseAnswer::Synchronized,
            (None, Ok(Some(code::NO_SUCH_OBJECT))) => BaseAnswer::Missing,
            (None, Ok(Some(code::INSUFFICIENT_ACCESS_RIGHTS))) => BaseAnswer::Forbidden,
            (None, Ok(Some(code))) if is_server_fault(code) => BaseAnswer::Fails(code),
            (None, Ok(Some(code @ (code::OPERATIONS_ERROR | code::OTHER)))) => BaseAnswer::Errs(code),
            (None, Err(ExchangeError::Timeout(limit))) => BaseAnswer::Unanswered(limit),
            (None, Err(_)) => BaseAnswer::Dropped,
            (None, Ok(_)) => BaseAnswer::Unknown,
        }
    }
}
