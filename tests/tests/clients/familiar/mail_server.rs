//! Dovecot 2.3 with the example files for familiar addresses, and clients for IMAP and SMTP. A client passes on the
//! address of a device in the way that a trusted webmail server or proxy does.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::Command;

use bindproxy_tests::process;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::PATIENCE;

use super::postfix::Postfix;
use super::site::{Site, example, page};
use crate::attempt::Attempt;
use crate::dovecot::{self, Dovecot};
use crate::page::Page;

const FILES: [&str; 5] =
    ["95-familiar.conf", "familiar.conf.ext", "ldap-familiar.conf.ext", "ldap-new.conf.ext", "dovecot-familiar.cron"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    Accepted,
    Rejected,
    Unavailable,
}

pub struct MailServer {
    dovecot: Dovecot,
}

impl MailServer {
    /// Starts Dovecot. `settings` stand for an installation's existing settings, which Dovecot reads before those of
    /// the example.
    pub fn start(site: &Site, settings: &str) -> Self {
        Self::start_restricted(site, settings, "")
    }

    /// Starts Dovecot with `condition` added to both LDAP filters of the example.
    pub fn start_restricted(site: &Site, settings: &str, condition: &str) -> Self {
        dovecot::require_packages();
        let scratch = Scratch::new("dovecot");
        let home = scratch.path().display().to_string();
        let localize = |text: &str| {
            let text = text.replace("/etc/dovecot", &home).replace("/var/lib", &home).replace("vmail", "nobody");
            site.localize(&text.replace("(&(uid=%u)", &format!("(&(uid=%u){condition}")), " ")
        };
        for name in FILES {
            scratch.write(name, localize(&example(&format!("dovecot-2.3/{name}"))));
        }
        process::run(Command::new("sh").args(["-c", &localize(page().block("Create the folder for the addresses"))]));
        process::run(Command::new("install").args(["-d", "-o", "nobody"]).arg(scratch.join("mail")));
        let settings = format!(
            "mail_location = maildir:{home}/mail\nlogin_trusted_networks = 127.0.0.1\n\
             service auth {{\n  unix_listener auth-postfix {{\n    user = postfix\n  }}\n}}\n\
             {settings}\n!include {home}/95-familiar.conf"
        );
        Self { dovecot: Dovecot::start_in(scratch, &Page::read("dovecot.md"), &settings) }
    }

    pub fn start_postfix(&self) -> Postfix {
        Postfix::start(&self.dovecot.scratch.join("run/auth-postfix"))
    }

    /// Sends all attempts at once to the authentication process, and returns how many succeeded.
    pub fn send(&self, attempts: &[Attempt]) -> usize {
        self.dovecot.attempts(attempts).into_iter().filter(|&has_succeeded| has_succeeded).count()
    }

    pub fn imap(&self, attempt: &Attempt) -> Answer {
        let mut client = Client::connect((Ipv4Addr::LOCALHOST, self.dovecot.imap_port).into(), "* OK [CAPABILITY");
        client.ask(&format!("a ID (\"x-originating-ip\" \"{}\")", attempt.address), &["a "]);
        let answer = client.ask(&format!("b AUTHENTICATE PLAIN {}", attempt.sasl_plain()), &["b "]);
        classify(&answer, ["b OK", "b NO [AUTHENTICATIONFAILED]", "b NO [UNAVAILABLE]"])
    }

    fn folder(&self) -> PathBuf {
        self.dovecot.scratch.join("dovecot-familiar")
    }

    /// Returns the sorted paths of the files that record familiar client addresses.
    pub fn records(&self) -> Vec<String> {
        let found = process::run(Command::new("find").arg(self.folder()).args(["-type", "f", "-printf", "%P\n"]));
        let mut records: Vec<_> = found.lines().map(str::to_owned).collect();
        records.sort();
        records
    }

    pub fn set_age_of_records(&self, days: u32) {
        let time = format!("{days} days ago");
        process::run(Command::new("touch").args(["-d", &time]).args(self.records()).current_dir(self.folder()));
    }

    pub fn run_daily_job(&self) {
        let table = std::fs::read_to_string(self.dovecot.scratch.join("dovecot-familiar.cron")).expect("the job");
        let (_, command) = table.split_once(" * * * nobody ").expect("a daily job of the mail user");
        let mut shell = Command::new("setpriv");
        shell.args(["--reuid=nobody", "--regid=nogroup", "--clear-groups", "sh", "-c", command]);
        process::run(shell.current_dir("/"));
    }
}

pub fn smtp(postfix: &Postfix, attempt: &Attempt) -> Answer {
    let family = if attempt.address.contains(':') { "IPV6:" } else { "" };
    let mut client = Client::connect(postfix.address, "220 ");
    client.ask(&format!("XCLIENT ADDR={family}{}", attempt.address), &["220 "]);
    client.ask("EHLO device.example.test", &["250 "]);
    let answer = client.ask(&format!("AUTH PLAIN {}", attempt.sasl_plain()), &["2", "4", "5"]);
    classify(&answer, ["235 ", "535 ", "454 "])
}

fn classify(answer: &str, beginnings: [&str; 3]) -> Answer {
    let position = beginnings.iter().position(|beginning| answer.starts_with(beginning));
    [Answer::Accepted, Answer::Rejected, Answer::Unavailable][position.unwrap_or_else(|| panic!("{answer}"))]
}

struct Client(BufReader<TcpStream>);

impl Client {
    fn connect(address: SocketAddr, greeting: &str) -> Self {
        let stream = TcpStream::connect(address).expect("connect to the mail server");
        stream.set_read_timeout(Some(4 * PATIENCE)).expect("a time limit");
        let mut client = Self(BufReader::new(stream));
        client.read_until(&[greeting]);
        client
    }

    /// Sends a command, and returns the first line with one of these beginnings.
    fn ask(&mut self, command: &str, beginnings: &[&str]) -> String {
        self.0.get_mut().write_all(format!("{command}\r\n").as_bytes()).expect("send a command");
        self.read_until(beginnings)
    }

    fn read_until(&mut self, beginnings: &[&str]) -> String {
        let mut skipped = Vec::new();
        for line in (&mut self.0).lines().map_while(Result::ok) {
            if beginnings.iter().any(|beginning| line.starts_with(beginning)) {
                return line;
            }
            skipped.push(line);
        }
        panic!("no line begins with {beginnings:?}: {skipped:?}");
    }
}
