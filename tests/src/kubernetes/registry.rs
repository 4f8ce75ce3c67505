//! A container image registry on this machine that takes the place of the public one. Only for a test that runs alone.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::process::Process;
use crate::scratch::Scratch;
use crate::{ports, scrape};

use super::cluster::cluster;

/// The registry program, from a package that tests/cluster/packages.txt lists.
const PROGRAM: &str = "/usr/bin/docker-registry";

#[derive(Debug)]
pub struct Registry {
    process: Process,
    address: SocketAddr,
    host: String,
    mirror: PathBuf,
    _scratch: Scratch,
}

impl Registry {
    /// Starts an empty registry. Until it is dropped, the nodes of the cluster in the folder `own` pull the images of `host`
    /// (`ghcr.io`) from it, and never from `host` itself.
    pub fn in_place_of(host: &str, own: &Path) -> Self {
        let scratch = Scratch::new("registry");
        let address = SocketAddr::from((cluster().host_address(), ports::free_address().port()));
        let configuration = scratch.write(
            "registry.yaml",
            format!(
                "{{version: 0.1, storage: {{filesystem: {{rootdirectory: {}}}}}, http: {{addr: '{address}'}}}}",
                scratch.join("data").display()
            ),
        );
        let mut process = Process::start(
            "docker-registry",
            Command::new(PROGRAM).arg("serve").arg(configuration),
            &scratch.join("log"),
        );
        process.wait_until("ready", Duration::from_secs(30), || {
            scrape::get(address, "/v2/").is_some_and(|(status, _)| status == 200)
        });
        // tests/cluster/containerd.toml names this folder of registry settings. Without a `server` setting, a node
        // would fall back to the public registry. Without a `host` setting, containerd 1.6 rejects the file.
        let mirror = own.join("registries").join(host);
        fs::create_dir_all(&mirror).expect("make the folder of the mirror");
        let lines = format!("server = \"http://{address}\"\n[host.\"http://{address}\"]\n");
        fs::write(mirror.join("hosts.toml"), lines).expect("write the mirror");
        Self { process, address, host: host.to_owned(), mirror, _scratch: scratch }
    }

    /// The address of this registry, for Helm.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Uploads the nodes' image `local` under its published name. The nodes forget that name, so that the next pod with it
    /// has to pull.
    pub fn upload(&self, local: &str, published: &str) {
        let path = published.strip_prefix(&self.host).expect("an image of the host that this registry replaces");
        cluster().images(&["push", "--plain-http", &format!("{}{path}", self.address), local]);
        cluster().images(&["remove", "--sync", published]);
    }

    /// Returns the registry's log, with one line for each request so far.
    pub fn log(&self) -> String {
        self.process.log()
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        let removed = fs::remove_dir_all(&self.mirror);
        assert!(removed.is_ok() || std::thread::panicking(), "{}: {removed:?}", self.mirror.display());
    }
}
