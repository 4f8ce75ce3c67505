//! Runs HAProxy, the load balancer with which the manual's tables compare the proxy.

use std::process::Command;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::ports;
use bindproxy_tests::process::Process;
use bindproxy_tests::wait::PATIENCE;

use crate::site::Site;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Front {
    Bindproxy,
    Haproxy,
}

/// HAProxy is configured with the proxy's default times and thresholds, ends the sessions of a server that is down, and
/// has the second server as a `backup`. The test's directory servers must use TLS.
pub(crate) fn start(site: &Site<'_>) -> (Process, Endpoint) {
    let (address, name) = (ports::free_address(), site.server_name());
    let server = |(number, name): (usize, &str)| {
        let ca_file = site.servers.get(number)?.ldaps().ca_file.unwrap();
        let role = if number > 0 { " backup" } else { "" };
        Some(format!(" server {name} {} ca-file {}{role}\n", site.forwarders[number].address(), ca_file.display()))
    };
    let servers: String = ["first", "second"].into_iter().enumerate().filter_map(server).collect();
    let text = format!(
        "listen ldap\n bind {address}\n mode tcp\n option ldap-check\n option redispatch 1\n retries 3\n timeout connect 3s\n \
         timeout check 3s\n timeout client 1h\n timeout server 1h\n default-server check inter 5s fall 3 rise 2 \
         on-marked-down shutdown-sessions ssl verify required verifyhost {name}\n{servers}"
    );
    let mut command = Command::new("haproxy");
    command.args(["-db", "-f"]).arg(site.scratch.write("haproxy.cfg", text));
    let (mut process, endpoint) =
        (Process::start("haproxy", &mut command, &site.scratch.join("log")), Endpoint::tcp(address));
    process.wait_until("accepting connections", PATIENCE, || endpoint.try_connect().is_ok());
    (process, endpoint)
}
