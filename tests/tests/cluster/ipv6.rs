//! Members with the addresses that the operator writes, in a network whose pods have only AAAA records.

use std::net::{IpAddr, Ipv6Addr};
use std::process::Command;

use bindproxy_tests::cluster::{Cluster, MemberConfig};
use bindproxy_tests::lab::names::Names;
use bindproxy_tests::lab::network::Network;
use bindproxy_tests::process::{self, Process};
use bindproxy_tests::proxy::binary;
use bindproxy_tests::scrape;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::PATIENCE;

#[test]
fn on_ipv6_only_pods_members_find_each_other_and_answer_health_probes() {
    let (network, scratch) = (Network::new(2), Scratch::new("ipv6"));
    let in_pod = |pod: usize| {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", network.namespace(pod)]);
        command
    };
    let addresses = [1, 2].map(|host| IpAddr::from(Ipv6Addr::new(0xfd00, 0xb1d, 0, 0, 0, 0, 0, host)));
    for (pod, address) in addresses.iter().enumerate() {
        process::run(in_pod(pod).args(["ip", "address", "add", &format!("{address}/64"), "dev", "eth0", "nodad"]));
    }
    let names = Names::start(network.root());
    names.set_addresses("peers.lab.test", addresses.to_vec());

    // As in a StatefulSet, both pods read the same file and take their names from the environment.
    let cluster = Cluster::at(scratch.path(), "corp", &[(Ipv6Addr::UNSPECIFIED, 7946).into()]);
    let member = MemberConfig { node_name: None, discovery: "{dns: peers.lab.test.}".to_owned(), ..cluster.member(0) };
    let configuration = scratch.write(
        "bindproxy.yaml",
        format!(
            "listeners: [{{name: ldap, address: '[::]:3389'}}]\n\
             upstreams: [{{name: directory, host: 127.0.0.1, port: 389}}]\n\
             admin: {{address: '[::]:9390'}}\n{}",
            member.sections("")
        ),
    );
    let mut members = [0, 1].map(|pod| {
        let mut run = in_pod(pod);
        run.arg(binary())
            .args(["run", "--config"])
            .arg(&configuration)
            .env("BINDPROXY_NODE_NAME", format!("corp-{pod}"));
        Process::start("bindproxy", &mut run, &scratch.join(&format!("log-{pod}")))
    });

    for (pod, member) in members.iter_mut().enumerate() {
        let from_the_other = |path: &str| {
            let url = format!("http://[{}]:9390{path}", addresses[pod]);
            let (status, body) =
                process::outcome(in_pod(1 - pod).args(["curl", "--silent", "--fail", "--noproxy", "*", &url]));
            status.success().then_some(body)
        };
        member.wait_until("ready", PATIENCE, || from_the_other("/readyz").is_some());
        member.wait_until("its peer", PATIENCE, || {
            let metrics = from_the_other("/metrics").unwrap_or_default();
            scrape::sum(&metrics, "bindproxy_cluster_peers", &[("state", "alive")]) == Some(1.0)
        });
    }
}
