//! What pools, sessions, listeners, and the status page read about the servers.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_config::HealthCheck;

use super::degradation::Diagnosis;
use super::failed_logins::{LoginHash, Logins};
use super::reach::{MIN_WAIT_FOR_SILENT_SERVER, Reach, time_until_down};
use super::rules::{Data, Tier};
use super::server::Fault;
use super::view::View;
use crate::time::ProcessTick;

#[derive(Debug)]
pub struct Plan {
    /// Each server with its addresses, in the order of the input.
    pub servers: Vec<(ServerPlan, Vec<AddressPlan>)>,
    /// True if no server is left that may get clients, so that the ports close.
    pub is_cut_off: bool,
    /// When the plan must be made again, even without a new observation.
    pub expires: ProcessTick,
}

/// Whether a session keeps, releases, or drops its connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Advice {
    #[default]
    Stay,
    /// Release the connection once its requests are answered.
    Leave,
    /// Drop the connection now, because no answer will come.
    CutOff,
}

impl Advice {
    /// A removed server gets no health checks. If it freezes, only its silence shows that a request will get no answer.
    pub fn at_removed_server(silent_since: ProcessTick, policy: &HealthCheck, now: ProcessTick) -> Self {
        if now.since(silent_since) >= time_until_down(policy) { Self::CutOff } else { Self::Leave }
    }
}

/// Whether a bind would still be sent to the server for which it waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The bind would still go to this server, even if the server is slow. A client that is disconnected would send the
    /// bind again, and the server would count both as failures.
    Chosen,
    /// The server is suspect, and another can take this login. It may merely delay its rejections, unless it has been
    /// seen to accept a password as slowly.
    Suspect { accepts_slowly: bool },
    /// The server is gone, or it is down or degraded while another can serve.
    GivenUp,
}

/// The default is the plan for an address about which nothing is known yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AddressPlan {
    pub tier: Tier,
    pub(super) data: Data,
    pub reach: Reach,
    /// True if it has reached the failure threshold.
    pub is_down: bool,
    /// True if it is down because TLS fails. Its pooled connections still work, so they would go on carrying passwords
    /// to a server that the proxy no longer trusts.
    pub is_untrusted: bool,
    /// True if its base entries get no answer, although its rootDSE does.
    pub is_stalled: bool,
    pub has_answered: bool,
    /// Why it is degraded.
    pub diagnosis: Option<Diagnosis>,
    /// A difference from the other servers that costs it no clients.
    pub remark: Option<Diagnosis>,
    /// True if a client that is free to move should give its connection up.
    pub has_better: bool,
    pub(super) advice: Advice,
    /// The connections that were opened before this time are exempt from the advice.
    pub(super) spares_older_than: ProcessTick,
    /// How long a request may wait for it, unless that is unlimited.
    pub(super) patience: Option<Duration>,
    /// True if a session should read the rootDSE on its idle connection.
    pub is_test_due: bool,
    /// True if it will soon count as gone, unless an open connection shows that it still serves its clients.
    pub needs_sign_of_life: bool,
    pub logins: Logins,
    /// The logins that have failed here, and should go to another server to show whether this one is at fault.
    pub redispatched: Vec<LoginHash>,
    /// True if answers to binds must be observed, because binds have timed out.
    pub awaits_binds: bool,
    pub(super) accepts_slowly: bool,
    /// True if another address would serve a login that waits here.
    pub(super) has_login_alternative: bool,
    pub last_checked: Option<ProcessTick>,
    /// Changes whenever a health check times out.
    pub timed_out_checks: u32,
    /// The last answer to each request of the health check.
    pub entries: Option<Arc<View>>,
    /// True if the health checks should look for a `contextCSN` at all servers.
    pub shows_replication: bool,
    /// True if the check's bind has ended in an error or a timeout.
    pub errs_at_binds: bool,
    /// True if that has happened twice, and no other server has done better. It is then this directory's usual answer
    /// to an unknown name, and repeating the bind would show nothing new.
    pub errs_like_the_others: bool,
}

impl AddressPlan {
    pub fn is_healthy(&self) -> bool {
        self.tier == Tier::Healthy
    }

    /// Returns true if its entries may be missing, and it is used only in the absence of a better server.
    pub fn lacks_entries(&self) -> bool {
        self.data != Data::Usable && self.tier > Tier::Down
    }

    /// Returns the sort key of the address among those of its server, the lowest being best. `is_preferred` is true for
    /// the address of the last successful connection, so that clients stay with one machine while it works.
    pub fn rank(&self, is_preferred: bool) -> impl Ord + use<> {
        (self.is_down, self.tier, self.data, self.reach != Reach::Answering, !is_preferred, !self.has_answered)
    }

    pub fn advice(&self, opened: ProcessTick) -> Advice {
        if opened < self.spares_older_than { Advice::Stay } else { self.advice }
    }

    /// Returns true if a failed request would change the advice for an older connection.
    pub fn awaits_failed_request(&self) -> bool {
        self.has_better && self.diagnosis.is_some() && self.advice(ProcessTick(0)) == Advice::Stay
    }

    /// Returns true if a request that has waited this long will get no answer.
    pub fn has_lost_request(&self, waited: Duration) -> bool {
        self.patience.is_some_and(|patience| waited >= patience)
    }

    /// Returns true if it has left requests unanswered for longer than a pause could explain.
    pub fn has_outlasted_pause(&self) -> bool {
        self.has_lost_request(MIN_WAIT_FOR_SILENT_SERVER)
    }

    /// Returns its standing for a login that has waited for it.
    pub fn standing(&self, server: &ServerPlan, login: LoginHash, waited: Duration) -> Standing {
        if self.has_lost_request(waited) && server.is_gone {
            Standing::GivenUp
        } else if !self.has_login_alternative {
            Standing::Chosen
        } else if !self.is_healthy() {
            Standing::GivenUp
        } else if self.redispatched.contains(&login) {
            Standing::Suspect { accepts_slowly: self.accepts_slowly }
        } else {
            Standing::Chosen
        }
    }
}

/// The state to show.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShownState {
    Healthy,
    Degraded(Diagnosis),
    Down(Fault),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerPlan {
    /// That of its best address.
    pub tier: Tier,
    pub(super) data: Data,
    pub state: ShownState,
    /// The last failed check or connection attempt. It is kept until the server comes up after it was down.
    pub last_fault: Option<Fault>,
    pub is_up: bool,
    /// True if it is down, or has failed since it last answered a check.
    pub has_failed: bool,
    /// False until it has passed a check. Until then it is up only because that is the initial state.
    pub has_served: bool,
    /// True if an address has answered, and has not failed since.
    pub has_working_address: bool,
    /// True if the last health check arrived at this proxy itself.
    pub leads_back: bool,
    /// False if it must not be used, or if an attempt would only make its client wait.
    pub is_worth_trying: bool,
    /// True if no client can be served here, and waiting will not help.
    pub(super) is_gone: bool,
    pub is_stalled: bool,
    /// True if no server is in a better state.
    pub is_candidate: bool,
    /// True if it gets new clients: it is a candidate, and no other candidate is preferred.
    pub is_chosen: bool,
    /// True if the configuration prefers another server.
    pub is_standby: bool,
    /// True if it matters how the logins that have failed here end at other servers.
    pub watches_logins: bool,
    /// True if it is down, and a standby has recently rejected a write that it would have accepted.
    pub is_awaited_by_writers: bool,
}

impl ServerPlan {
    pub fn is_healthy(&self) -> bool {
        self.tier == Tier::Healthy
    }

    /// Returns true if it is healthy, or has taken over from the healthy ones.
    pub fn is_working(&self) -> bool {
        self.is_up && matches!(self.tier, Tier::Healthy | Tier::Substitute)
    }

    /// Returns its sort key among all servers, the lowest being best.
    pub fn rank(&self) -> impl Ord + use<> {
        (self.tier, self.data)
    }
}

impl Default for ServerPlan {
    /// A server counts as healthy until shown otherwise, so that the first clients after a start are not rejected.
    fn default() -> Self {
        Self {
            tier: Tier::Healthy,
            data: Data::Usable,
            state: ShownState::Healthy,
            last_fault: None,
            is_up: true,
            has_failed: false,
            has_served: false,
            has_working_address: false,
            leads_back: false,
            is_worth_trying: true,
            is_gone: false,
            is_stalled: false,
            is_candidate: true,
            is_chosen: true,
            is_standby: false,
            watches_logins: false,
            is_awaited_by_writers: false,
        }
    }
}
