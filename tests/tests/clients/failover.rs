//! Tests real client programs with their default timeouts, while the primary server fails and the standby stays
//! healthy. Each program has the addresses of two proxies. For comparison, a second instance has the addresses of both
//! servers instead.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::forwarder::{Forwarder, State};
use bindproxy_tests::ldap::{Endpoint, Security};
use bindproxy_tests::ports;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::apache::{self, Apache};
use crate::dovecot::{self, Dovecot};
use crate::jndi::Application;
use crate::nslcd::Nslcd;
use crate::page::{Page, SERVICE_PASSWORD};
use crate::sssd::{self, Sssd};

const USER: &str = "unixuser";
const RIGHT: &str = "right";
/// One login begins every second after the primary has failed, for this many seconds.
const LOGINS: u32 = 45;
/// A person does not wait longer for a login, so a slower one is lost too.
const PERSON_WAITS: Duration = Duration::from_secs(15);
/// The manual promises that every client is served again within this many seconds.
const PROMISE: usize = 30;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Program {
    Sssd,
    /// sssd with only the first proxy's address, and with the `offline_timeout` from its page in the manual.
    SssdAtOneAddress,
    Nslcd,
    Dovecot,
    Apache,
    Jndi,
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    Frozen,
    CutOff,
    Restarted,
}

pub(crate) type Login = Box<dyn Fn() -> bool + Send + Sync>;

impl Program {
    /// Starts the program with both addresses, and waits for its first login.
    pub(crate) fn start(self, addresses: &[Endpoint; 2], ca_file: &Path) -> Login {
        let [first, second] = addresses.each_ref().map(Endpoint::url);
        let both = format!("{first} {second}");
        let login: Login = match self {
            Self::Sssd => {
                let page =
                    Page::read("sssd.md").settings_for(sssd::INTRODUCTION, &format!("{first}, {second}"), ca_file);
                let defaults: Vec<&str> = page.lines().filter(|line| !line.contains("timeout")).collect();
                let sssd = Sssd::configured(&defaults.join("\n"));
                Box::new(move || sssd.login(USER, RIGHT))
            }
            Self::SssdAtOneAddress => {
                let sssd = Sssd::configured(&Page::read("sssd.md").settings_for(sssd::INTRODUCTION, &first, ca_file));
                Box::new(move || sssd.login(USER, RIGHT))
            }
            Self::Nslcd => {
                let nslcd = Nslcd::start(&both, ca_file);
                Box::new(move || nslcd.login(USER, RIGHT))
            }
            Self::Dovecot => {
                let page = Page::read("dovecot.md");
                let dovecot = Dovecot::configured(&page, &page.settings_for(dovecot::INTRODUCTION, &both, ca_file));
                Box::new(move || dovecot.try_login(USER, RIGHT).contains("auth succeeded"))
            }
            Self::Apache => {
                let hosts = format!("{first} {}", addresses[1].socket_address());
                let settings = Page::read("apache.md").settings_for(apache::INTRODUCTION, &hosts, ca_file);
                // Disable Apache's LDAP cache. With it, only the first login would reach the directory.
                let apache = Apache::configured(&settings, "LDAPCacheEntries 0");
                Box::new(move || apache.get(USER, RIGHT) == "200")
            }
            Self::Jndi => {
                let application = Application::start(&both, ca_file, USER, RIGHT);
                Box::new(move || application.login())
            }
        };
        wait::until_true(&format!("the first login at {self:?}"), PATIENCE, &login);
        login
    }
}

struct Site {
    servers: [Slapd; 2],
    /// Forwarders that simulate the network in front of the servers.
    forwarders: [Forwarder; 2],
    proxies: [Proxy; 2],
    files: Scratch,
}

impl Site {
    fn start() -> Self {
        let mut servers = [Slapd::start(&Settings::default()), Slapd::start(&Settings::default())];
        share_certificate(&mut servers);
        for server in &servers {
            sssd::add_unix_user(server);
            for service in ["sssd", "nslcd", "dovecot", "apache", "jndi"] {
                server.add_user(service, SERVICE_PASSWORD);
            }
        }
        let forwarders = servers
            .each_ref()
            .map(|server| Forwarder::start_at(ports::free_address(), server.ldaps().socket_address()));
        let [primary, standby] = [0, 1].map(|number| address(&servers[number], &forwarders[number]));
        let configuration =
            Configuration::default().upstream("primary", &primary, "").upstream("standby", &standby, "priority: 1");
        let configuration = configuration.certificate(&servers[0].authority().server("proxy", &[]));
        let proxies = [configuration.start(), configuration.start()];
        // Apache reads the CA certificate as `www-data`.
        let files = Scratch::new("authority");
        fs::set_permissions(files.path(), PermissionsExt::from_mode(0o755)).unwrap();
        fs::copy(&servers[0].authority().ca_file, files.join("ca.crt")).unwrap();
        Self { servers, forwarders, proxies, files }
    }

    fn through_proxies(&self, program: Program) -> Login {
        program.start(&self.proxies.each_ref().map(Proxy::ldaps), &self.files.join("ca.crt"))
    }

    fn directly(&self, program: Program) -> Login {
        let addresses = [0, 1].map(|number| address(&self.servers[number], &self.forwarders[number]));
        program.start(&addresses, &self.files.join("ca.crt"))
    }

    /// Lets the primary fail, and returns for each client which of its logins were lost.
    fn suffer<const N: usize>(&mut self, fault: Fault, clients: &[Login; N]) -> [Vec<bool>; N] {
        let ([primary, standby], network) = (&mut self.servers, &self.forwarders[0]);
        for _ in 0..5 {
            assert!(clients.iter().all(|login| login()));
            sleep(Duration::from_secs(1));
        }
        assert_eq!(standby.binds(&Slapd::dn(USER)), 0, "logins at the standby before the fault");
        match fault {
            Fault::Frozen => primary.process().freeze(),
            Fault::CutOff => network.set(State::Silent),
            Fault::Restarted => {
                network.set(State::Refused);
                primary.stop();
            }
        }
        thread::scope(|scope| {
            let mut begun = [(); N].map(|()| Vec::new());
            for second in 0..LOGINS {
                if let (Fault::Restarted, 5) = (fault, second) {
                    primary.start_again();
                    network.set(State::Open);
                }
                for (login, begun) in clients.iter().zip(&mut begun) {
                    let watch = Stopwatch::start();
                    begun.push(scope.spawn(move || !login() || watch.has_reached(PERSON_WAITS)));
                }
                sleep(Duration::from_secs(1));
            }
            // Wait before repairing the primary, so that logins that still hang do not succeed because of the repair.
            let waiting = Stopwatch::start();
            while begun.iter().flatten().any(|login| !login.is_finished()) && !waiting.has_reached(PERSON_WAITS) {
                sleep(Duration::from_millis(100));
            }
            primary.process().thaw();
            network.set(State::Reset);
            begun.map(|logins| logins.into_iter().map(|login| login.join().unwrap()).collect())
        })
    }
}

/// Gives the standby the primary's certificate. The CAs of all test servers have the same name, and GnuTLS trusts only
/// one of two CAs with the same name.
fn share_certificate([primary, standby]: &mut [Slapd; 2]) {
    let [from, to] = [&*primary, &*standby].map(|server| server.authority().ca_file.parent().unwrap().to_owned());
    standby.stop();
    for file in fs::read_dir(from).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), to.join(file.file_name())).unwrap();
    }
    standby.start_again();
}

pub(crate) fn address(server: &Slapd, forwarder: &Forwarder) -> Endpoint {
    let direct = server.ldaps();
    let secured = forwarder.endpoint().secured(Security::Ldaps, direct.ca_file.as_ref().unwrap());
    Endpoint { server_name: direct.server_name, ..secured }
}

/// Returns the number of seconds after the primary's failure from which no login was lost.
fn served_again(lost: &[bool]) -> usize {
    lost.iter().rposition(|is_lost| *is_lost).map_or(0, |last| last + 1)
}

fn in_words(lost: &[bool]) -> String {
    match (lost.iter().filter(|is_lost| **is_lost).count(), served_again(lost)) {
        (0, _) => "0".to_owned(),
        (count, seconds) if seconds == lost.len() => format!("{count}, and not served again"),
        (count, seconds) => format!("{count} in {seconds} s"),
    }
}

#[test]
fn sssd_does_not_go_offline_when_the_primary_is_frozen() {
    sssd::require_packages();
    let mut site = Site::start();
    let clients = [site.through_proxies(Program::Sssd)];
    let [lost] = site.suffer(Fault::Frozen, &clients);
    // A busy machine can make the first few logins too slow. If sssd went offline, about 30 logins would be lost.
    assert!(lost.iter().filter(|is_lost| **is_lost).count() <= 10, "lost: {}", in_words(&lost));
}

#[test]
#[ignore = "a measurement"]
fn beside_their_twins_that_connect_directly_proxied_clients_recover_from_a_server_failure_within_30_s() {
    let programs =
        [Program::Sssd, Program::SssdAtOneAddress, Program::Nslcd, Program::Dovecot, Program::Apache, Program::Jndi];
    let mut late = Vec::new();
    for fault in [Fault::Frozen, Fault::CutOff, Fault::Restarted] {
        let measure = |program| {
            let mut site = Site::start();
            let twin = if let Program::SssdAtOneAddress = program { Program::Sssd } else { program };
            let clients = [site.through_proxies(program), site.directly(twin)];
            site.suffer(fault, &clients)
        };
        thread::scope(|scope| {
            for (program, running) in programs.map(|program| (program, scope.spawn(move || measure(program)))) {
                let [proxied, direct] = running.join().unwrap();
                println!("| {program:?} | {fault:?} | {} | {} |", in_words(&proxied), in_words(&direct));
                late.extend((served_again(&proxied) > PROMISE).then_some((program, fault)));
            }
        });
    }
    assert!(late.is_empty(), "not served again within {PROMISE} s: {late:?}");
}
