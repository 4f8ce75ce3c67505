//! A relay, against haproxy in `mode tcp`. The load is LDAP, which neither of them reads.

use std::net::SocketAddr;
use std::thread;

use anyhow::{Context, Result};
use bindproxy_testkit::ports::free_address;
use socket2::{Domain, Socket, Type};

use super::figure::{Target, Unit};
use super::rounds::{FRONT, Subject};
use super::running::Running;
use super::systems::{self, Behind, RELAY};
use super::works::{Bench, SETTLE, cpu_of, p50};
use crate::canned::BindAnswer;

impl Bench {
    /// Measures relaying bytes without parsing them.
    pub fn relay(&mut self) -> Result<()> {
        let server = systems::canned(&self.yard, "directory", 1, false, BindAnswer::Accept)?;
        let behind = Behind { address: server.address, tls: false };
        let relay = systems::relay(&self.yard, RELAY, None, behind)?;
        let haproxy = systems::haproxy(&self.yard, false, behind)?;
        thread::sleep(SETTLE);
        self.held(&relay, false, "idle connection, KB, relay", Target::AtMost(4.0))?;
        self.held(&haproxy, false, "idle connection, KB, haproxy", Target::Shown)?;
        let subjects = [&relay, &haproxy].map(|front| Subject { front, behind: Some(&server) });
        for (work, mode, conns, most) in
            [("relay requests", "search", "32", 1.0), ("relay connections", "login", "16", 1.1)]
        {
            let seen = self.run(work, &["--mode", mode, "--conns", conns], &subjects)?;
            let both = [RELAY, "haproxy"];
            self.ratio(work, ("CPU us", Unit::CpuTime), Target::about_at_most(most), &seen, both, cpu_of(FRONT));
        }
        self.photos()?;
        self.failover(&relay, &server)
    }

    /// Measures requests with large responses.
    fn photos(&mut self) -> Result<()> {
        const WORK: &str = "relay 60 KB";
        let server = systems::canned_photos(&self.yard, 60_000)?;
        let behind = Behind { address: server.address, tls: false };
        let relay = systems::relay(&self.yard, RELAY, None, behind)?;
        let haproxy = systems::haproxy(&self.yard, false, behind)?;
        let subjects = [&relay, &haproxy].map(|front| Subject { front, behind: Some(&server) });
        let seen = self.run(WORK, &["--mode", "search", "--conns", "8"], &subjects)?;
        self.ratio(WORK, ("CPU us", Unit::CpuTime), Target::AtMost(1.1), &seen, [RELAY, "haproxy"], cpu_of(FRONT));
        Ok(())
    }

    /// Measures new connections while the first target refuses them or does not answer.
    fn failover(&mut self, healthy: &Running, server: &Running) -> Result<()> {
        const REFUSED: &str = "first refuses";
        const SILENT: &str = "first is silent";
        let behind = Behind { address: server.address, tls: false };
        let closed = free_address();
        let refused = systems::relay(&self.yard, REFUSED, Some(closed), behind)?;
        let haproxy = systems::haproxy_failover(&self.yard, closed, behind)?;
        let full = Silent::start()?;
        let silent = systems::relay(&self.yard, SILENT, Some(full.address), behind)?;
        // The warm-up lets the proxy find out that the first target does not answer, before the measurement starts.
        let arguments = ["--mode", "login", "--conns", "1", "--warm", "5"];
        let subjects = [healthy, &refused, &haproxy, &silent].map(|front| Subject { front, behind: Some(server) });
        let seen = self.run_whole("relay failover", &arguments, &subjects)?;
        for (most, systems) in [(1.25, [REFUSED, "haproxy"]), (1.5, [SILENT, RELAY])] {
            self.ratio("relay failover", ("p50 us", Unit::Latency), Target::AtMost(most), &seen, systems, p50);
        }
        Ok(())
    }
}

/// A server whose queue of new connections is full, so that it answers no further one.
struct Silent {
    address: SocketAddr,
    _queue: Vec<Socket>,
}

impl Silent {
    fn start() -> Result<Self> {
        let new = || Socket::new(Domain::IPV4, Type::STREAM, None);
        let listener = new()?;
        listener.bind(&SocketAddr::from(([127, 0, 0, 1], 0)).into())?;
        listener.listen(0)?;
        let address = listener.local_addr()?.as_socket().context("an IP address")?;
        let mut queue = vec![listener];
        for _ in 0..4 {
            let client = new()?;
            client.set_nonblocking(true)?;
            // The connection attempt stays in progress.
            let _ = client.connect(&address.into());
            queue.push(client);
        }
        Ok(Self { address, _queue: queue })
    }
}
