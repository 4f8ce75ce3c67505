//! An OpenLDAP server that is far away, reached directly or through a proxy. Both sides use LDAPS, and each login uses a
//! new connection.

use std::thread::sleep;
use std::time::{Duration, Instant};
use std::{io, slice};

use anyhow::Result;
use bindproxy_testkit::forwarder::Forwarder;
use bindproxy_testkit::ldap::{Endpoint, Security};

use super::logins;
use super::metrics::wait_until_ready;
use super::running::Running;
use super::systems::{self, Behind, account};
use super::yard::Yard;

const REFILL_TIME: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Way {
    Directly,
    Haproxy,
    Defaults,
    SoftLockout,
}

pub(super) const WAYS: [Way; 4] = [Way::Directly, Way::Haproxy, Way::Defaults, Way::SoftLockout];

/// A separate directory server, and one way of reaching it.
pub(super) struct Site {
    pub(super) yard: Yard,
    front: Endpoint,
    way: Way,
    program: Option<Running>,
    _directory: (Forwarder, Running),
}

#[derive(Clone, Copy)]
pub(super) struct Login {
    pub(super) due: Duration,
    pub(super) user: usize,
    pub(super) is_right: bool,
}

impl Way {
    /// Returns the value for this configuration of the proxy: with the defaults, or with soft lockout. Returns `None`
    /// for a direct connection and for HAProxy.
    pub(super) fn choose(self, [defaults, soft_lockout]: [f64; 2]) -> Option<f64> {
        match self {
            Self::Directly | Self::Haproxy => None,
            Self::Defaults => Some(defaults),
            Self::SoftLockout => Some(soft_lockout),
        }
    }
}

impl Site {
    pub(super) fn start(yard: &Yard, way: Way, round_trip: Duration) -> Result<Self> {
        let yard = Yard::new(&yard.file(&format!("far-{way:?}-{}", round_trip.as_millis())))?;
        let slapd = systems::slapd_with_lockout(&yard, "ldaps")?;
        let network = Forwarder::start(slapd.address).with_round_trip(round_trip);
        let behind = Behind { address: network.address(), tls: true };
        let reading = format!("{}\nsoftLockout: {{}}", systems::service_account(&yard)?);
        let program = match way {
            Way::Directly => None,
            Way::Haproxy => Some(systems::haproxy(&yard, true, behind)?),
            Way::Defaults => Some(systems::bindproxy_with(&yard, "bindproxy", true, behind, "")?),
            Way::SoftLockout => Some(systems::bindproxy_with(&yard, "bindproxy", true, behind, &reading)?),
        };
        let address = program.as_ref().map_or(network.address(), |program| program.address);
        let front = Endpoint::tcp(address).secured(Security::Ldaps, &yard.authority());
        Ok(Self { yard, front, way, program, _directory: (network, slapd) })
    }

    /// Returns the result code, and the time from connecting until it has come.
    pub(super) fn log_in(&self, user: usize, is_right: bool) -> io::Result<(u32, Duration)> {
        let (name, password) = account(user);
        logins::log_in(&self.front, &name, if is_right { &password } else { "wrong" }, Instant::now())
    }

    pub(super) fn play(&self, logins: &[Login]) -> Result<Vec<io::Result<(u32, Duration)>>> {
        let client = |number: usize, _| self.log_in(logins[number].user, logins[number].is_right);
        logins::on_schedule(logins.iter().map(|login| login.due), client)
    }

    /// Waits until the proxy has discovered the lockout policy and opened its spare connections.
    pub(super) fn wait_until_prepared(&self) -> Result<()> {
        if let (Way::SoftLockout, Some(proxy)) = (self.way, &self.program) {
            wait_until_ready(slice::from_ref(proxy))?;
            sleep(REFILL_TIME);
        }
        Ok(())
    }
}
