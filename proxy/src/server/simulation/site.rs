//! The true state of the servers, of DNS, and of the proxy's files.

use std::net::IpAddr;

pub const BASE: &str = "dc=example,dc=org";
pub const SERVICE_ACCOUNT: &str = "cn=proxy,dc=example,dc=org";
pub const FIRST_USER: &str = "uid=first,dc=example,dc=org";
pub const PEOPLE: &str = "ou=people,dc=example,dc=org";
pub const SHARED_NAME: &str = "ldap.example.org";
pub const SECOND_SUFFIX: &str = "dc=partner,dc=org";
/// The number of users under [`PEOPLE`].
pub const STAFF: usize = 12;
/// Every user's password.
pub const CORRECT: &str = "correct";
pub const OLD: &str = "old";

pub fn staff(number: usize) -> String {
    format!("uid=staff{number},{PEOPLE}")
}

/// How the configuration names a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Naming {
    /// The server has its own upstream.
    Own,
    /// The server is in the SRV records of `discover`.
    Discovered,
    /// The server is one of the addresses of [`SHARED_NAME`].
    SharedName,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    Up,
    Refusing,
    /// The server accepts connections, but answers nothing.
    Silent,
    /// The server answers only rootDSE searches.
    Stalled,
    /// The server returns `busy` (51), except for its rootDSE.
    Busy,
}

impl Condition {
    pub fn answers(self, is_root_dse: bool) -> bool {
        matches!(self, Self::Up | Self::Busy) || (self == Self::Stalled && is_root_dse)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Data {
    Complete,
    /// The server has its base entry and [`FIRST_USER`], and the staff that it has copied, but no `contextCSN`.
    Partial,
    Empty,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    Becomes(usize, Condition),
    Holds(usize, Data),
    /// A server that is being rebuilt now has this many of the staff.
    Copies(usize, usize),
    /// The server returns `busy` (51) for the second suffix.
    SuffixFails(usize),
    SuffixWorks(usize),
    /// The server never has a `contextCSN`, like 389 DS or a copy that was loaded from LDIF.
    LacksContextCsn(usize),
    /// The server sends users no password policy control, like 389 DS or the `remoteauth` overlay.
    LacksPolicyControl(usize),
    CloseToAnonymous(usize),
    OpenToAnonymous(usize),
    Omit(usize),
    List(usize),
    Remove(usize),
    Add(usize),
    /// Renames all upstreams, and swaps IP addresses and hostnames.
    Rename,
    /// Changes the service account's password in the directory.
    ChangePassword,
    /// Saves the service account's current password in the proxy's file.
    SavePassword,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Server {
    pub naming: Naming,
    pub condition: Condition,
    pub data: Data,
    pub copied: usize,
    pub has_failed_suffix: bool,
    pub has_context_csn: bool,
    pub has_policy_control: bool,
    pub is_closed: bool,
    pub is_listed: bool,
    pub is_configured: bool,
    /// A restart closes all connections.
    pub restarts: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Site {
    pub servers: Vec<Server>,
    pub has_priorities: bool,
    /// Spreads binds by their names, if the servers have no priorities.
    pub has_affinity: bool,
    pub has_second_suffix: bool,
    pub has_health_checks: bool,
    /// True if the configuration has the `directory` section.
    pub reads_accounts: bool,
    pub has_service_account: bool,
    pub has_soft_lockout: bool,
    pub shares_connections: bool,
    /// False if anonymous clients cannot read a user by DN.
    pub shows_users: bool,
    pub is_renamed: bool,
    pub directory_password: u32,
    pub saved_password: u32,
    pub members: usize,
    pub latency_milliseconds: u64,
    /// How much longer a server takes to reject a password than to accept one.
    pub rejection_seconds: u64,
    pub accepts_per_second: Option<u32>,
    pub dns_ttl_seconds: u64,
    /// `None` for the default TTLs.
    pub cache_ttl_seconds: Option<u64>,
}

pub fn address_of(server: usize) -> IpAddr {
    [192, 0, 2, u8::try_from(server).unwrap() + 1].into()
}

pub fn hostname_of(server: usize) -> String {
    format!("dc{server}.example.org")
}

impl Server {
    pub fn is_in_use(&self) -> bool {
        self.is_configured && self.is_listed
    }
}

impl Site {
    pub fn of(namings: &[Naming]) -> Self {
        let servers = namings.iter().map(|&naming| Server {
            naming,
            condition: Condition::Up,
            data: Data::Complete,
            copied: 0,
            has_failed_suffix: false,
            has_context_csn: true,
            has_policy_control: true,
            is_closed: false,
            is_listed: true,
            is_configured: true,
            restarts: 0,
        });
        Self {
            servers: servers.collect(),
            has_priorities: true,
            has_affinity: false,
            has_second_suffix: false,
            reads_accounts: false,
            has_health_checks: true,
            has_service_account: false,
            has_soft_lockout: false,
            shares_connections: false,
            shows_users: false,
            is_renamed: false,
            directory_password: 0,
            saved_password: 0,
            members: 1,
            latency_milliseconds: 0,
            rejection_seconds: 0,
            accepts_per_second: None,
            dns_ttl_seconds: 5,
            cache_ttl_seconds: Some(3_600),
        }
    }

    pub fn with_service_account(self) -> Self {
        Self { reads_accounts: true, has_service_account: true, ..self }
    }

    pub fn after(mut self, event: Event) -> Self {
        match event {
            Event::Becomes(server, condition) => {
                self.servers[server].condition = condition;
                self.servers[server].restarts += u32::from(condition == Condition::Refusing);
            }
            Event::Holds(server, data) => {
                (self.servers[server].data, self.servers[server].copied) = (data, 0);
                self.servers[server].restarts += u32::from(data != Data::Complete);
            }
            Event::Copies(server, copied) => {
                (self.servers[server].data, self.servers[server].copied) = (Data::Partial, copied);
            }
            Event::SuffixFails(server) => self.servers[server].has_failed_suffix = true,
            Event::SuffixWorks(server) => self.servers[server].has_failed_suffix = false,
            Event::LacksContextCsn(server) => self.servers[server].has_context_csn = false,
            Event::LacksPolicyControl(server) => self.servers[server].has_policy_control = false,
            Event::CloseToAnonymous(server) => self.servers[server].is_closed = true,
            Event::OpenToAnonymous(server) => self.servers[server].is_closed = false,
            Event::Omit(server) => self.servers[server].is_listed = false,
            Event::List(server) => self.servers[server].is_listed = true,
            Event::Remove(server) => self.servers[server].is_configured = false,
            Event::Add(server) => self.servers[server].is_configured = true,
            Event::Rename => self.is_renamed = !self.is_renamed,
            Event::ChangePassword => self.directory_password += 1,
            Event::SavePassword => self.saved_password = self.directory_password,
        }
        self
    }

    /// Returns the events that change this site. At least one server stays configured, and one stays listed.
    pub fn possible_events(&self) -> Vec<Event> {
        use Condition::{Busy, Refusing, Silent, Stalled, Up};
        let configured = self.servers.iter().filter(|it| it.is_configured).count();
        let listed = self.servers.iter().filter(|it| it.naming == Naming::Discovered && it.is_listed).count();
        let mut events = vec![Event::Rename];
        if self.has_service_account {
            events.push(if self.has_correct_password() { Event::ChangePassword } else { Event::SavePassword });
        }
        for (number, server) in self.servers.iter().enumerate() {
            let conditions = [Up, Refusing, Silent, Stalled, Busy].into_iter().filter(|it| *it != server.condition);
            events.extend(conditions.map(|it| Event::Becomes(number, it)));
            let data = [Data::Complete, Data::Partial, Data::Empty].into_iter().filter(|it| *it != server.data);
            events.extend(data.map(|it| Event::Holds(number, it)));
            events.push(if server.is_closed {
                Event::OpenToAnonymous(number)
            } else {
                Event::CloseToAnonymous(number)
            });
            if self.has_second_suffix {
                events.push(if server.has_failed_suffix {
                    Event::SuffixWorks(number)
                } else {
                    Event::SuffixFails(number)
                });
            }
            events.extend(match server.naming {
                Naming::Own if server.is_configured => (configured > 1).then_some(Event::Remove(number)),
                Naming::Own => Some(Event::Add(number)),
                Naming::Discovered if server.is_listed => (listed > 1).then_some(Event::Omit(number)),
                Naming::Discovered => Some(Event::List(number)),
                Naming::SharedName => None,
            });
        }
        events
    }

    pub fn is_possible(&self, event: Event) -> bool {
        match event {
            Event::Copies(server, copied) => {
                self.servers.get(server).is_some_and(|it| it.data != Data::Complete && it.copied < copied)
            }
            _ => self.possible_events().contains(&event),
        }
    }

    /// Returns the servers that are in the configuration and in DNS.
    pub fn in_use(&self) -> impl Iterator<Item = usize> {
        (0..self.servers.len()).filter(|number| self.servers[*number].is_in_use())
    }

    pub fn has_correct_password(&self) -> bool {
        self.has_service_account && self.saved_password == self.directory_password
    }

    pub fn priority_of(&self, server: usize) -> u16 {
        if self.has_priorities { server.try_into().unwrap() } else { 0 }
    }

    pub fn configuration(&self) -> String {
        let strategy = if self.has_affinity { "Affinity" } else { "Priority" };
        let sharing = if self.shares_connections { "SameCredentials" } else { "WhenNeeded" };
        let checks = self.has_health_checks;
        let ttls = |ttl| format!("firstTTLSeconds: {ttl}, ttlSeconds: {ttl}, maxTTLSeconds: {ttl}, ");
        let ttls = self.cache_ttl_seconds.map(ttls).unwrap_or_default();
        let mut text = format!(
            "listeners: [{{name: ldap, address: '127.0.0.1:0'}}]\n\
             cache: {{{ttls}maxEntries: 10000}}\n\
             upstreamPolicy: {{strategy: {strategy}, healthCheck: {{enabled: {checks}}}, \
             sharing: {{mode: {sharing}, connections: 1, afterMilliseconds: 0}}}}\n\
             upstreams:\n"
        );
        for (number, server) in self.servers.iter().enumerate().filter(|(_, it)| it.is_configured) {
            let location = match server.naming {
                Naming::Own if self.is_renamed => format!("host: {}", hostname_of(number)),
                Naming::Own => format!("host: {}", address_of(number)),
                _ if self.servers[..number].iter().any(|earlier| earlier.naming == server.naming) => continue,
                Naming::Discovered => "discover: {srv: _ldap._tcp.example.org}".to_owned(),
                Naming::SharedName => format!("host: {SHARED_NAME}"),
            };
            let name = if self.is_renamed { "renamed" } else { "server" };
            let priority = self.priority_of(number);
            text += &format!(
                "- {{name: {name}{number}, {location}, priority: {priority}, insecureAllowCleartext: true}}\n"
            );
        }
        if self.has_service_account {
            text += &format!("directory: {{bindDN: '{SERVICE_ACCOUNT}', passwordFile: password}}\n");
        } else if self.reads_accounts {
            text += "directory: {}\n";
        }
        if self.has_soft_lockout {
            text += "softLockout: {}\nlockoutPolicy: {maxFailures: 5, windowSeconds: 1800, lockoutSeconds: 1800}\n";
        }
        text
    }
}
