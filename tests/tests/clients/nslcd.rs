//! Logins by PAM through nslcd. Its paths cannot be changed, so it runs in a mount namespace.

use std::path::Path;
use std::process::Command;

use bindproxy_tests::process::{self, Process};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{PEOPLE, Slapd};
use bindproxy_tests::wait::PATIENCE;

use crate::page::SERVICE_PASSWORD;

const START: &str = r#"
set -e
cd "$0"
mkdir -p run/nslcd
chmod 600 nslcd.conf
mount --bind nslcd.conf /etc/nslcd.conf
mount --bind pam.d /etc/pam.d
mount --bind run /run
exec /usr/sbin/nslcd --debug
"#;

pub(crate) struct Nslcd {
    process: Process,
    _scratch: Scratch,
}

impl Nslcd {
    pub(crate) fn start(urls: &str, ca_file: &Path) -> Self {
        let (scratch, dn, ca_file) = (Scratch::new("nslcd"), Slapd::dn("nslcd"), ca_file.display());
        let settings =
            format!("uri {urls}\nbase {PEOPLE}\nbinddn {dn}\nbindpw {SERVICE_PASSWORD}\ntls_cacertfile {ca_file}\n");
        scratch.write("nslcd.conf", settings);
        scratch.write("pam.d/login", "auth required pam_ldap.so\n");
        let mut process = Process::start(
            "nslcd (needs root)",
            Command::new("unshare").args(["--mount", "sh", "-c", START]).arg(scratch.path()),
            &scratch.join("output"),
        );
        let socket = scratch.join("run/nslcd/socket");
        process.wait_until("its socket", PATIENCE, || socket.exists());
        Self { process, _scratch: scratch }
    }

    /// Returns true if this user may log in.
    pub(crate) fn login(&self, user: &str, password: &str) -> bool {
        let mut command = Command::new("nsenter");
        command.arg("--mount").arg(format!("--target={}", self.process.id()));
        command.args(["sh", "-c", "echo \"$1\" | pamtester login \"$0\" authenticate", user, password]);
        process::outcome(&mut command).0.success()
    }
}
