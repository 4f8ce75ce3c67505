//! Logins to a database: each has a process and a connection of its own.

use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use std::time::Duration;

use bindproxy_tests::certificates::Authority;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process::{self, Process};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::{packages, ports, wait};
use rustix::process::Signal;

use crate::page::{AUTHORITY, PROXY, Page, SERVICE_PASSWORD, find_device};

/// Debian has a folder here for each major version.
const VERSIONS: &str = "/usr/lib/postgresql";

pub(crate) struct PostgreSql {
    process: Process,
    scratch: Scratch,
    pub(crate) port: u16,
}

impl PostgreSql {
    pub(crate) fn start(page: &Page, front: &Endpoint) -> Self {
        let scratch = Scratch::new("postgresql");
        let port = ports::free();
        let directory = scratch.path().display();

        let authority = scratch.join("proxy-ca.crt");
        std::fs::copy(front.ca_file.as_ref().expect("an endpoint with TLS"), &authority).expect("copy the CA");
        let trust = page.block("`/etc/ldap/ldap.conf`").replace(AUTHORITY, &authority.display().to_string());
        let ldap_conf = scratch.write("ldap.conf", trust + "\n");

        let rule = page.block("/pg_hba.conf`").replace(PROXY, &front.url()).replace("10.0.0.0/8", "127.0.0.0/8");
        scratch.write("pg_hba.conf", format!("local all postgres peer\n{rule}\n"));

        let identity = Authority::new(&scratch.join("tls")).server("server", &[]);
        std::fs::set_permissions(&identity.key_file, PermissionsExt::from_mode(0o600)).expect("close the key file");
        let (certificate, key) = (identity.certificate_file.display(), identity.key_file.display());
        let logging = page.block("/postgresql.conf`");
        scratch.write(
            "postgresql.conf",
            format!(
                "data_directory = '{directory}/data'\nunix_socket_directories = '{directory}'\n\
                 listen_addresses = '127.0.0.1'\nport = {port}\n\
                 ssl = on\nssl_cert_file = '{certificate}'\nssl_key_file = '{key}'\n{logging}\n"
            ),
        );

        process::run(Command::new("chown").args(["-R", "postgres:"]).arg(scratch.path()));
        process::run(as_postgres("initdb").args(["--no-sync", "--no-locale"]).arg(scratch.join("data")));
        let log = scratch.join("log");
        let mut process = Process::start(
            "postgres",
            as_postgres("postgres").arg("-D").arg(scratch.path()).env("LDAPCONF", ldap_conf),
            &log,
        );
        process.wait_until("ready", Duration::from_secs(60), || {
            std::fs::read_to_string(&log).is_ok_and(|log| log.contains("ready to accept connections"))
        });
        Self { process, scratch, port }
    }

    fn add_role(&self, user: &str) {
        let port = self.port.to_string();
        process::run(as_postgres("createuser").arg("--host").arg(self.scratch.path()).args(["--port", &port, user]));
    }

    /// Returns true if the server lets this user in.
    fn login(&self, user: &str, password: &str) -> bool {
        let (status, output) = process::outcome(
            Command::new(path_of("psql"))
                .args(["--no-psqlrc", "--host", "127.0.0.1", "--port", &self.port.to_string()])
                .args(["--username", user, "--command", "select 1", "postgres"])
                .env("PGPASSWORD", password),
        );
        assert!(status.success() != output.contains("LDAP authentication failed"), "{output}");
        status.success()
    }
}

impl Drop for PostgreSql {
    // A killed server would leave its shared memory behind.
    fn drop(&mut self) {
        if self.process.exited().is_none() {
            self.process.signal(Signal::QUIT);
            self.process.wait(wait::PATIENCE);
        }
    }
}

/// Returns the path of a program of the newest server. If none is installed, the path does not exist.
pub(crate) fn path_of(program: &str) -> String {
    let folders = std::fs::read_dir(VERSIONS).into_iter().flatten().flatten();
    let servers = folders.filter(|folder| folder.path().join("bin/postgres").exists());
    let newest = servers.filter_map(|folder| folder.file_name().to_str()?.parse::<u32>().ok()).max();
    let version = newest.map_or("*".to_owned(), |version| version.to_string());
    format!("{VERSIONS}/{version}/bin/{program}")
}

/// PostgreSQL refuses to run as root.
fn as_postgres(program: &str) -> Command {
    let mut command = Command::new("setpriv");
    command.args(["--reuid", "postgres", "--regid", "postgres", "--clear-groups", &path_of(program)]);
    command.current_dir("/").env("LC_ALL", "C");
    command
}

#[test]
fn a_stale_password_counts_once() {
    packages::require(&[&path_of("postgres"), &path_of("psql")]);
    let slapd = Slapd::shared();
    let page = Page::read("postgresql.md");
    slapd.add_user("postgres", SERVICE_PASSWORD);
    let dn = slapd.add_user("dbuser", "right");
    let proxy = page.proxy(slapd);
    let postgresql = PostgreSql::start(&page, &proxy.ldaps());
    postgresql.add_role("dbuser");
    assert!(postgresql.login("dbuser", "right"));
    for _ in 0..10 {
        assert!(!postgresql.login("dbuser", "stale"));
    }
    assert_eq!(slapd.failures(&dn), 1);
    assert!(postgresql.login("dbuser", "right"));
    assert_eq!(slapd.binds(&dn), 3);
    let found = find_device(&proxy, "dbuser", &postgresql.process.log_file());
    assert_eq!(found.matches("dbuser@postgres 127.0.0.1 FATAL").count(), 10, "{found}");
}
