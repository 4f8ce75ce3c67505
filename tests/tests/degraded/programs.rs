//! Real programs that stay logged in between two look-ups, and are less forgiving than the tests' own client.

use std::io::{BufRead as _, BufReader, Lines, Write as _};
use std::process::{Child, ChildStderr, Command, Stdio};

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::packages;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;

use crate::server::RIGHT;

const POSTMAP: &str = "/usr/sbin/postmap";
const JAVA: &str = "/usr/bin/java";

pub(crate) struct Program {
    name: &'static str,
    /// The text that the program logs when a lookup has succeeded.
    success: &'static str,
    child: Child,
    log: Lines<BufReader<ChildStderr>>,
    _files: Scratch,
}

impl Program {
    /// Starts Postfix's `postmap` and a program with Java's JNDI.
    pub(crate) fn both(server: &Endpoint) -> [Self; 2] {
        packages::require(&[POSTMAP, "/usr/lib/postfix/postfix-ldap.so", JAVA]);
        [Self::postmap(server), Self::jndi(server)]
    }

    fn postmap(server: &Endpoint) -> Self {
        let (files, url, dn) = (Scratch::new("postfix"), server.url(), Slapd::dn("service"));
        files.write("main.cf", "compatibility_level = 3.6\n");
        let settings = format!(
            "server_host = {url}\nversion = 3\ntimeout = 60\nbind_dn = {dn}\nbind_pw = {RIGHT}\nsearch_base = {dn}\n\
             query_filter = (cn=%s)\nresult_attribute = cn\n"
        );
        let table = format!("ldap:{}", files.write("table.cf", settings).display());
        let mut command = Command::new(POSTMAP);
        // The program buffers its results until it ends, but not its log.
        command.arg("-vc").arg(files.path()).args(["-q", "-", &table]);
        Self::start("postmap", "dict_ldap_lookup: Search returned x", &mut command, files)
    }

    fn jndi(server: &Endpoint) -> Self {
        let files = Scratch::new("jndi");
        let mut command = Command::new(JAVA);
        command.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx64m"]);
        command.arg(files.write("Lookup.java", include_str!("Lookup.java")));
        command.args([&server.url(), &Slapd::dn("service"), RIGHT]);
        Self::start("JNDI", "found x", &mut command, files)
    }

    fn start(name: &'static str, success: &'static str, command: &mut Command, files: Scratch) -> Self {
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let log = BufReader::new(child.stderr.take().unwrap()).lines();
        Self { name, success, child, log, _files: files }
    }

    /// Makes the program search once. An error contains the program's last warnings.
    pub(crate) fn look_up(&mut self) -> Result<(), String> {
        // Ignore a write error: if the program has exited, its log has ended too.
        let _ = self.child.stdin.as_mut().unwrap().write_all(b"x\n");
        let mut warnings = Vec::new();
        for line in self.log.by_ref().map_while(Result::ok) {
            if line.ends_with(self.success) {
                return Ok(());
            }
            let has_failed = line.contains("fatal: ") || line.contains("Search returned");
            warnings.extend((has_failed || line.contains("warning: ")).then_some(line));
            if has_failed {
                break;
            }
        }
        Err(format!("{} has failed: {warnings:?}", self.name))
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
