//! Network partitions between pods, routes, and names in the cluster's DNS. Only on a cluster that was started on this
//! machine. Clients on this machine still reach every pod.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;

use parking_lot::Mutex;

use crate::process;

use super::cluster::{cluster, repository};
use super::namespace::Namespace;
use super::pods::Pod;

/// The packet-dropping rules of one test. Dropping this value removes them, and leaves those of other tests.
#[derive(Debug)]
pub struct Cuts(String);

impl Cuts {
    pub fn of(namespace: &Namespace) -> Self {
        Self(namespace.name().replace('-', "_"))
    }

    fn script(&self) -> Command {
        let mut command = Command::new(repository().join("tests/cluster/cut.sh"));
        command.env("CUTS", &self.0);
        command
    }

    /// Drops every packet between two pods, both ways.
    pub fn cut(&self, one: &Pod, other: &Pod) {
        process::run(self.script().args([one, other].map(|pod| pod.address(0).ip().to_string())));
    }

    /// Drops every packet from a pod to a port somewhere else, such as that of a directory on this machine.
    pub fn cut_from(&self, pod: &Pod, place: SocketAddr) {
        process::run(self.script().arg("--to").arg(pod.address(0).ip().to_string()).arg(place.to_string()));
    }

    /// Cuts every pod of `left` from every pod of `right`.
    pub fn partition(&self, left: &[&Pod], right: &[&Pod]) {
        for one in left {
            for other in right {
                self.cut(one, other);
            }
        }
    }

    pub fn heal(self) {
        drop(self);
    }
}

impl Drop for Cuts {
    fn drop(&mut self) {
        process::run(self.script().arg("--heal"));
    }
}

/// A route from this machine to an address that no interface has, as a router would announce it. Dropping this removes
/// it.
#[derive(Debug)]
pub struct Route(Ipv4Addr);

impl Route {
    /// Routes `address` to this node.
    pub fn through(address: Ipv4Addr, node: IpAddr) -> Self {
        route("add", address, &["via", &node.to_string()]);
        Self(address)
    }
}

impl Drop for Route {
    fn drop(&mut self) {
        route("del", self.0, &[]);
    }
}

fn route(what: &str, address: Ipv4Addr, way: &[&str]) {
    assert!(cluster().is_own(), "this needs a cluster that was started here");
    process::run(Command::new("ip").args(["-4", "route", what, &format!("{address}/32")]).args(way));
}

/// A name that pods can resolve; gone (`NXDOMAIN`) when this is dropped. A pod's lookup sees a change after at most 6 s.
#[derive(Debug)]
pub struct Name {
    line: String,
}

/// Serializes changes to the cluster's hosts file, because the file is rewritten as a whole.
static HOSTS: Mutex<()> = Mutex::new(());

impl Name {
    pub fn known(name: &str, address: IpAddr) -> Self {
        let line = format!("{address} {name}");
        rewrite(|lines| lines.push(line.clone()));
        Self { line }
    }
}

impl Drop for Name {
    fn drop(&mut self) {
        rewrite(|lines| lines.retain(|line| *line != self.line));
    }
}

fn rewrite(change: impl FnOnce(&mut Vec<String>)) {
    let file: PathBuf = cluster().own().join("hosts");
    let _one_at_a_time = HOSTS.lock();
    let mut lines: Vec<String> = fs::read_to_string(&file).unwrap_or_default().lines().map(str::to_owned).collect();
    change(&mut lines);
    let text: String = lines.iter().map(|line| format!("{line}\n")).collect();
    fs::write(&file, text).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
}
