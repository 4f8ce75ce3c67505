//! Policy discovery: asks each server what kind of directory it is and how it locks accounts, and keeps the answer.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bindproxy_core::account::{Directory, DirectoryTime, Kind, grant, policy_discovery};
use bindproxy_core::time::ProcessTick;
use bindproxy_status::{Access, READER};
use tokio::sync::oneshot;

use super::inquiry::Inquiry;
use super::inspection::Depth;
use super::{ReadError, ServiceAccount, TimeBudget, access};
use crate::codec::code;
use crate::codec::search::{Entry, Search};
use crate::directory_server::connection::{ExchangeError, UpstreamConnection};

/// The result of the last policy discovery (survey) at an upstream.
#[derive(Clone)]
pub(super) enum Survey {
    Known(Arc<Directory>),
    Failed {
        at: ProcessTick,
        /// Why accounts cannot be read. `None` while only the brief discovery for a waiting client has failed, for
        /// reasons that may be temporary.
        access: Option<Access>,
        is_unknown_kind: bool,
        /// True if the server neither accepted nor rejected the login.
        takes_no_binds: bool,
        /// The time limit that policy discovery had, if it ran out of time.
        timed_out_within: Option<Duration>,
    },
}

/// One server's turn to log in for policy discovery. Dropping it lets discovery at the next server begin.
pub(crate) type Turn = oneshot::Sender<()>;

/// A failed policy discovery is repeated after this time.
const SURVEY_RETRY_DELAY: Duration = Duration::from_secs(10);

impl ServiceAccount {
    /// Forgets the policy discovery results of servers that are gone.
    pub fn retain_servers(&self, is_kept: impl Fn(&str) -> bool) {
        self.surveys.lock().retain(|server, _| is_kept(server));
        self.invisible.lock().retain(|server, _| is_kept(server));
        self.measured_clocks.lock().retain(|server, _| is_kept(server));
        if let Some(login) = &self.login {
            login.attempts.lock().retain_servers(&is_kept);
        }
        self.early_lockouts.lock().retain_servers(&is_kept);
        self.to_recheck.retain_servers(is_kept);
    }

    /// Notes that policy discovery was attempted, which lets the health checks use the service account. An attempt that
    /// could not connect counts too, or the checks could not recognize an empty replica until the next attempt.
    pub(crate) fn note_survey_attempt(&self) {
        self.has_tried_survey.store(true, Ordering::Relaxed);
    }

    pub(super) fn kind_of_any_server(&self) -> Option<Kind> {
        self.surveys.lock().values().find_map(|survey| match survey {
            Survey::Known(directory) => Some(directory.kind),
            Survey::Failed { .. } => None,
        })
    }

    /// Returns true if another domain controller has shown the failure count that `directory` lacks.
    pub(super) fn shows_counter_elsewhere(&self, server: &str, directory: &Directory) -> bool {
        self.surveys.lock().iter().any(|(name, survey)| {
            **name != *server && matches!(survey, Survey::Known(other) if directory.learns_counter_from(other))
        })
    }

    /// Returns true if policy discovery at this server should be repeated, because discovery at another server has
    /// since shown more.
    pub fn has_new_evidence_for(&self, server: &str) -> bool {
        self.directory(server).is_some_and(|directory| self.shows_counter_elsewhere(server, &directory))
    }

    /// Waits until an account read has shown something that the next policy discovery should look at.
    pub async fn survey_request(&self) {
        self.to_recheck.survey_request.notified().await;
    }

    /// Returns what the last policy discovery found out about an upstream.
    pub fn directory(&self, upstream: &str) -> Option<Arc<Directory>> {
        match self.surveys.lock().get(upstream)? {
            Survey::Known(directory) => Some(directory.clone()),
            Survey::Failed { .. } => None,
        }
    }

    /// Returns what the last policy discovery found out about the access to accounts, with [`READER`] in place of the
    /// service account's name, or `None` if there was none yet.
    pub fn public_access(&self, upstream: &str) -> Option<Access> {
        Some(match self.surveys.lock().get(upstream)? {
            Survey::Known(directory) => {
                let service_account = self.grantee.named(self.login.as_ref().map_or("", |_| READER));
                access::of(directory, &service_account, self.soft_lockout.as_ref())
            }
            Survey::Failed { access, .. } => access.clone()?,
        })
    }

    /// Returns true if the last policy discovery at an upstream has failed during an outage, in which no client could
    /// log in there either.
    pub fn has_met_outage(&self, upstream: &str) -> bool {
        matches!(self.surveys.lock().get(upstream), Some(Survey::Failed { takes_no_binds: true, .. }))
    }

    /// Returns whether the service account can read the accounts of `directory`, as reported to administrators.
    pub fn access_to(&self, directory: &Directory) -> Access {
        access::of(directory, &self.grantee.named(self.name()), self.soft_lockout.as_ref())
    }

    /// Returns how to let the service account read the accounts of `directory`.
    pub fn advice_for(&self, directory: &Directory) -> String {
        grant::advice(directory.kind, &self.grantee.named(self.name()))
    }

    /// Finds out what kind of directory `connection` leads to, how it locks accounts, and whether they can be read.
    ///
    /// # Errors
    /// Errors are the same as for [`Self::read`].
    pub async fn survey(
        &self,
        connection: &mut UpstreamConnection,
        limit: Duration,
    ) -> Result<Arc<Directory>, ReadError> {
        self.survey_within(connection, Depth::Full, self.budget(limit), None).await
    }

    /// Like [`Self::survey`], and drops `turn` as soon as policy discovery at the next server may begin.
    pub(crate) async fn survey_in_turn(
        &self,
        connection: &mut UpstreamConnection,
        limit: Duration,
        turn: Turn,
    ) -> Result<Arc<Directory>, ReadError> {
        self.survey_within(connection, Depth::Full, self.budget(limit), Some(turn)).await
    }

    /// Waits until the server answers a search that needs no login. If it is silent, that counts as a failed policy
    /// discovery.
    pub(crate) async fn await_response(
        &self,
        connection: &mut UpstreamConnection,
        limit: Duration,
    ) -> Result<(), ReadError> {
        let budget = self.budget(limit);
        match self.search(connection, Search::of_entry("", &["1.1"]), budget.deadline).await {
            Err(error @ ReadError::Exchange(ExchangeError::Timeout(_))) => {
                let silence = Err(ReadError::TakesNoBinds(Box::new(error)));
                self.keep_survey(&connection.target.name, silence, Depth::Full, budget).map(drop)
            }
            answer => answer.map(drop),
        }
    }

    /// Lets one session run policy discovery while the others wait for its result.
    ///
    /// After policy discovery has failed, account reads fail at once for a while, so that not every login waits for a
    /// slow directory. But the first login allows discovery only half a second. If that was too short, a read that has
    /// more time, such as that of the help desk, may still succeed.
    pub(super) async fn survey_once(
        &self,
        connection: &mut UpstreamConnection,
        budget: TimeBudget,
    ) -> Result<Arc<Directory>, ReadError> {
        let _permit = self.take(&self.surveying, budget.deadline).await?;
        let last = self.surveys.lock().get(&connection.target.name).cloned();
        match last {
            Some(Survey::Known(directory)) => Ok(directory),
            Some(Survey::Failed { at, access: _, is_unknown_kind, takes_no_binds: _, timed_out_within })
                if self.clock.now().since(at) < SURVEY_RETRY_DELAY
                    && timed_out_within.is_none_or(|had| budget.limit <= had) =>
            {
                Err(if is_unknown_kind { ReadError::UnknownDirectory } else { ReadError::NotSurveyed })
            }
            Some(Survey::Failed { .. }) | None => self.survey_within(connection, Depth::Brief, budget, None).await,
        }
    }

    async fn survey_within(
        &self,
        connection: &mut UpstreamConnection,
        depth: Depth,
        budget: TimeBudget,
        mut turn: Option<Turn>,
    ) -> Result<Arc<Directory>, ReadError> {
        let asked = self.ask_about_itself(connection, depth, budget.deadline, &mut turn).await.map(Arc::new);
        self.keep_survey(&connection.target.name, asked, depth, budget)
    }

    fn keep_survey(
        &self,
        server: &Arc<str>,
        asked: Result<Arc<Directory>, ReadError>,
        depth: Depth,
        budget: TimeBudget,
    ) -> Result<Arc<Directory>, ReadError> {
        if let (Ok(directory), Some(login)) = (&asked, &self.login) {
            login.note_policy(directory);
        }
        let survey = match &asked {
            Ok(directory) => Survey::Known(directory.clone()),
            Err(error) => Survey::Failed {
                at: self.clock.now(),
                // A login just after the start allows policy discovery half a second. If that is too short, do not
                // report the accounts as unreadable: the full discovery, which is under way, decides that.
                access: if depth == Depth::Brief && error.is_temporary() {
                    self.public_access(server)
                } else {
                    Some(error.access())
                },
                is_unknown_kind: matches!(error, ReadError::UnknownDirectory | ReadError::Lightweight),
                takes_no_binds: matches!(error, ReadError::TakesNoBinds(_)),
                timed_out_within: matches!(error, ReadError::Exchange(ExchangeError::Timeout(_)))
                    .then_some(budget.limit),
            },
        };
        let mut surveys = self.surveys.lock();
        // A full policy discovery may have ended meanwhile. Keep its result, which is more complete than this brief
        // one.
        if let (Depth::Brief, Some(Survey::Known(directory))) = (depth, surveys.get(server)) {
            return Ok(directory.clone());
        }
        surveys.insert(server.clone(), survey);
        asked
    }

    async fn ask_about_itself(
        &self,
        connection: &mut UpstreamConnection,
        depth: Depth,
        deadline: ProcessTick,
        turn: &mut Option<Turn>,
    ) -> Result<Directory, ReadError> {
        self.log_in(connection, deadline).await.map_err(|error| match error {
            ReadError::Failed(_) | ReadError::Exchange(_) => ReadError::TakesNoBinds(Box::new(error)),
            other => other,
        })?;
        // Let discovery at the next server begin only once the kind of directory is known, because the meaning of a
        // rejected login depends on it.
        turn.take_if(|_| self.kind_of_any_server().is_some());
        let answer = self.search(connection, Search::of_entry("", policy_discovery::ROOT), deadline).await?;
        let answered_at = DirectoryTime::of_unix(self.clock.since_1970());
        let root = answer.entries.first().ok_or(match answer.code {
            code @ (code::BUSY | code::UNAVAILABLE | code::OTHER) => ReadError::Failed(code),
            _ => ReadError::UnknownDirectory,
        })?;
        let unknown =
            if policy_discovery::is_lightweight(root) { ReadError::Lightweight } else { ReadError::UnknownDirectory };
        let begin = |root: &Entry| policy_discovery::begin(root, &self.configured, answered_at);
        let directory = begin(root).ok_or(unknown)?;
        match self.inspect(connection, root, directory, depth, deadline).await {
            // One failing suffix causes no failover, so it must not fail the account reads below the others. But if
            // they have no accounts, the server would seem to hide them, and its accounts would lose their protection.
            Err(error @ ReadError::Failed(_)) => {
                let Some(root) = self.without_failing_suffixes(connection, root, deadline).await? else {
                    return Err(error);
                };
                let directory = begin(&root).ok_or(ReadError::UnknownDirectory)?;
                let directory = self.inspect(connection, &root, directory, depth, deadline).await?;
                if directory.readable.is_ok() { Ok(directory) } else { Err(error) }
            }
            found => found,
        }
    }

    async fn inspect(
        &self,
        connection: &mut UpstreamConnection,
        root: &Entry,
        mut directory: Directory,
        depth: Depth,
        deadline: ProcessTick,
    ) -> Result<Directory, ReadError> {
        directory.is_global_catalog =
            directory.kind.has_global_catalog() && matches!(connection.target.endpoint.port(), Some(3268 | 3269));
        let mut inquiry = Inquiry { service_account: self, connection, deadline, directory: Arc::new(directory) };
        inquiry.inspect(root, depth).await?;
        Ok(Arc::unwrap_or_clone(inquiry.directory))
    }

    /// Returns the rootDSE with only the suffixes that work, or `None` if all or none of them do.
    async fn without_failing_suffixes(
        &self,
        connection: &mut UpstreamConnection,
        root: &Entry,
        deadline: ProcessTick,
    ) -> Result<Option<Entry>, ReadError> {
        let (all, mut working) = (policy_discovery::suffixes(root), Vec::new());
        for suffix in all.iter().filter(|_| all.len() > 1) {
            let answer = self.search(connection, Search::of_entry(suffix, &["1.1"]), deadline).await?;
            if !matches!(answer.code, code::BUSY | code::UNAVAILABLE | code::OTHER) {
                working.push(suffix.as_bytes().to_vec());
            }
        }
        Ok((1..all.len()).contains(&working.len()).then(|| {
            let mut root = root.clone();
            root.attributes.retain(|(name, _)| !name.eq_ignore_ascii_case("namingContexts"));
            root.attributes.push(("namingContexts".to_owned(), working));
            root
        }))
    }
}
