//! Collects the evidence for [`assessment::assess`], which decides whether an old password can lock an account.

use bindproxy_core::account::assessment::{self, Observed, Options, Survey};
use bindproxy_core::time::ProcessTick;
use bindproxy_status::Safety;

use super::targets::Targets;
use crate::directory_server::endpoint::Target;

/// The inputs, besides the servers, for assessing whether an old password can lock an account.
#[derive(Clone, Copy, Debug)]
pub struct Circumstances {
    /// True if a connected cluster member shares no hashing key with this one.
    pub has_different_key: bool,
    /// The assessment of the other cluster member at which an old password is most likely to lock an account. `None` if
    /// all other members are safe.
    pub weakest_member: Option<Safety>,
    pub is_bypassed: bool,
    pub now: ProcessTick,
}

impl Circumstances {
    /// Returns the circumstances of a proxy that is not in a cluster and on which `bindproxy bypass` is not active.
    pub fn alone(now: ProcessTick) -> Self {
        Self { has_different_key: false, weakest_member: None, is_bypassed: false, now }
    }
}

pub fn options(targets: &Targets) -> Options<'_> {
    Options {
        reads_accounts: targets.service_account.is_some(),
        soft_lockout: targets
            .service_account
            .as_ref()
            .and_then(|service_account| service_account.soft_lockout.as_ref()),
        lockout: targets.lockout,
        in_shadow: targets.in_shadow,
        ttls: targets.ttls,
    }
}

/// `target` is `None` for an upstream without servers.
pub fn assess(targets: &Targets, target: Option<&Target>, survey: Survey<'_>, circumstances: Circumstances) -> Safety {
    let Circumstances { has_different_key, weakest_member, is_bypassed, now } = circumstances;
    let service_account = targets.service_account.as_deref();
    let observed = Observed {
        too_many_logins: service_account.is_some_and(|service_account| service_account.has_too_many_logins()),
        invisible_accounts: service_account.zip(target).is_some_and(|(service_account, target)| {
            service_account
                .directory(&target.name)
                .is_some_and(|it| service_account.invisible_logins(&target.name, |all| all.is_risk(&it)))
        }),
        unrecognized_rejection: target.is_some_and(|it| {
            it.answers.has_unrecognized_rejection(|verdict| targets.rules.has_rule_for(verdict), now)
        }),
        different_key: has_different_key,
    };
    assessment::of_cluster(assessment::assess(&options(targets), survey, observed), weakest_member, is_bypassed)
}
