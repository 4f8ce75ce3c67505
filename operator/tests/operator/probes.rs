//! The kubelet probes the operator at the pod's address, which is an IPv6 address in some clusters.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::process::{Child, Command, Stdio};

use bindproxy_operator::settings::{self, Cli};
use bindproxy_testkit::scratch::Scratch;
use bindproxy_testkit::wait::{self, PATIENCE};
use bindproxy_testkit::{ports, scrape};
use clap::Parser as _;
use serde_json::json;

const RUN: [&str; 4] = ["run", "--namespace=default", "--pod-name=operator", "--proxy-image=localhost/bindproxy:dev"];

struct Operator(Child);

impl Drop for Operator {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

#[test]
fn the_default_address_answers_over_ipv4_and_ipv6() {
    let settings::Command::Run(defaults) = Cli::parse_from(["bindproxy-operator"].into_iter().chain(RUN)).command
    else {
        panic!("not the command run");
    };
    let silent_api_server = TcpListener::bind("127.0.0.1:0").unwrap();
    let kubeconfig = json!({
        "clusters": [{"name": "a", "cluster": {"server": format!("http://{}", silent_api_server.local_addr().unwrap())}}],
        "contexts": [{"name": "a", "context": {"cluster": "a"}}],
        "current-context": "a",
    });
    let (scratch, port) = (Scratch::new("probes"), ports::free());
    let mut run = Command::new(env!("CARGO_BIN_EXE_bindproxy-operator"));
    run.args(RUN).arg(format!("--address={}", SocketAddr::new(defaults.address.ip(), port)));
    run.env_clear().env("KUBECONFIG", scratch.write("kubeconfig", kubeconfig.to_string()));
    let _operator = Operator(run.stderr(Stdio::null()).spawn().unwrap());

    let mut addresses = vec![IpAddr::from(Ipv4Addr::LOCALHOST)];
    match TcpListener::bind((Ipv6Addr::LOCALHOST, 0)) {
        Ok(_) => addresses.push(Ipv6Addr::LOCALHOST.into()),
        Err(error) => println!("only IPv4, because this host has no ::1: {error}"),
    }
    for address in addresses {
        wait::until_true(&format!("an answer at {address}"), PATIENCE, || {
            scrape::get(SocketAddr::new(address, port), "/livez").is_some_and(|(status, _)| status == 200)
        });
    }
}
