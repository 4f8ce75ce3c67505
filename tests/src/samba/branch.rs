//! A read-only domain controller, and the writable one whose domain it has joined.

use std::net::SocketAddr;
use std::process::Command;

use super::{ADMINISTRATOR_PASSWORD, FIXED_PORTS, LDAP_PORT, Role, Samba, launch};
use crate::ldap::Endpoint;
use crate::process::{self, Process};
use crate::request::Change;
use crate::scratch::Scratch;
use crate::wait::Stopwatch;
use crate::{packages, ports};

const MAY_BE_CACHED: &str = "Allowed RODC Password Replication Group";

/// The read-only controller replicates nothing after it has joined, and relies on the hub (the writable controller) for
/// anything it has not cached.
#[derive(Debug)]
pub struct Branch {
    pub hub: Samba,
    _process: Process,
    _scratch: Scratch,
    address: SocketAddr,
}

impl Branch {
    /// Starts both controllers. `fill` writes the data that both need to the writable one. The passwords of the
    /// `cached` accounts are copied to the read-only controller too.
    pub fn start(cached: &[&str], fill: impl FnOnce(&Samba)) -> Self {
        packages::require(&["/usr/sbin/smbd", "/usr/sbin/winbindd"]);
        let hub = Samba::start_with("0", 0, Role::InBranch);
        fill(&hub);
        for account in cached {
            hub.modify(&Samba::dn(MAY_BE_CACHED), &[(Change::Add, "member", &[Samba::dn(account).as_bytes()])]);
        }
        let (watch, scratch, address) = (Stopwatch::start(), Scratch::new("rodc"), ports::free_loopback(&FIXED_PORTS));
        process::run(
            isolated(&scratch, "/usr/bin/samba-tool")
                .args(["domain", "join", "example.test", "RODC", "--dns-backend=NONE", "--use-kerberos=off"])
                .args(["--option=netbios name=RODC", "--option=name resolve order=lmhosts"])
                .arg(format!("--server={}", hub.address))
                .arg(format!("--username=Administrator%{ADMINISTRATOR_PASSWORD}"))
                .arg(format!("--targetdir={}", scratch.path().display()))
                .arg(format!("--option=interfaces={address}/8"))
                .arg("--option=bind interfaces only=yes"),
        );
        let settings = format!(
            "server services = ldap rpc winbindd
    password server = {}
    ldap server require strong auth = no
    tls enabled = no",
            hub.address
        );
        configure(&scratch, &settings);
        process::run(
            isolated(&scratch, "/usr/bin/samba-tool")
                .args(["rodc", "preload", "--use-kerberos=off", &format!("--server={}", hub.address), "-s"])
                .arg(scratch.join("etc/smb.conf"))
                .args(cached),
        );
        let process = launch(&scratch, address, "0", Role::InBranch);
        watch.report("a read-only Samba joined and started");
        Self { hub, _process: process, _scratch: scratch, address: (address, LDAP_PORT).into() }
    }

    pub fn read_only(&self) -> Endpoint {
        Endpoint { is_serial: true, ..Endpoint::tcp(self.address) }
    }
}

/// Adds `settings` to `smb.conf`, along with settings that keep a controller from looking for others on the network.
pub(super) fn configure(scratch: &Scratch, settings: &str) {
    let file = scratch.join("etc/smb.conf");
    let (written, directory) = (std::fs::read_to_string(&file).expect("read smb.conf"), scratch.path().display());
    let more = format!(
        "
[global]
    {settings}
    name resolve order = lmhosts
    disable netbios = yes
    create krb5 conf = no
    log file = {directory}/log.%m
    winbindd socket directory = /run/samba/winbindd
"
    );
    std::fs::write(&file, written + &more).expect("write smb.conf");
}

/// Returns a command with a `/run` of its own, because smbd looks for winbindd there whatever is configured.
pub(super) fn isolated(scratch: &Scratch, program: &str) -> Command {
    const MOUNT: &str = r#"mount -t tmpfs none /run && mkdir /run/samba && exec "$0" "$@""#;
    let kerberos = scratch.write("krb5.conf", "[libdefaults]\ndns_lookup_kdc = false\ndns_lookup_realm = false\n");
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", MOUNT, program]).env("KRB5_CONFIG", kerberos);
    command
}
