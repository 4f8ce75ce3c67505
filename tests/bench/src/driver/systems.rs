//! The systems that are compared, with their configurations.

use std::fmt::Write;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, thread};

use anyhow::{Context, Result, ensure};
use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bindproxy_testkit::cluster::Cluster;
use bindproxy_testkit::ports::free_address;

use super::running::Running;
use super::yard::Yard;
use crate::canned::BindAnswer;

/// The server to which a proxy forwards the requests that it does not answer itself.
#[derive(Clone, Copy)]
pub struct Behind {
    pub address: SocketAddr,
    pub tls: bool,
}

/// What the proxy is configured to do.
#[derive(Clone, Copy)]
pub struct Front {
    pub tls: bool,
    pub behind: Behind,
    /// The bound on cache entries.
    pub entries: u32,
}

/// The default bound on cache entries.
pub const DEFAULT_ENTRIES: u32 = 1_000_000;

/// Starts the proxy or, with `stand_in`, a plain TCP forwarder in its place.
pub fn bindproxy(yard: &Yard, front: Front, stand_in: bool) -> Result<Running> {
    let Front { tls, behind, entries } = front;
    if stand_in {
        return start_forwarder(yard, "bindproxy", free_address(), tls, behind);
    }
    bindproxy_with(yard, "bindproxy", tls, behind, &format!("cache: {{maxEntries: {entries}}}"))
}

/// The proxy with further sections in its configuration.
pub fn bindproxy_with(yard: &Yard, name: &'static str, tls: bool, behind: Behind, sections: &str) -> Result<Running> {
    start_bindproxy(yard, name, tls, behind, sections, Command::new(program(yard)).arg("run"))
}

/// The proxy in clear text, with further sections and this number of threads for its clients.
pub fn bindproxy_with_workers(
    yard: &Yard,
    name: &'static str,
    workers: usize,
    behind: Behind,
    sections: &str,
) -> Result<Running> {
    let mut command = Command::new(program(yard));
    start_bindproxy(yard, name, false, behind, sections, command.args(["run", &format!("--workers={workers}")]))
}

/// Starts up to three proxies under callgrind, each with one worker. When they exit, their instruction counts are in
/// the files `counts`. Several proxies form a cluster.
pub fn under_callgrind(
    yard: &Yard,
    program: &Path,
    behind: Behind,
    sections: &str,
    counts: &[PathBuf],
) -> Result<Vec<Running>> {
    let cluster = Cluster::new(&yard.file("cluster"), "bench/cluster", counts.len());
    let start = |number: usize| {
        let name = ["callgrind", "second callgrind", "third callgrind"][number];
        let membership = if counts.len() > 1 { cluster.member(number).sections("") } else { String::new() };
        let mut command = Command::new("valgrind");
        command.args([
            "--tool=callgrind",
            "--instr-atstart=no",
            "--fair-sched=yes",
            &format!("--callgrind-out-file={}", counts[number].display()),
        ]);
        start_bindproxy(
            yard,
            name,
            false,
            behind,
            &(membership + sections),
            command.arg(program).args(["run", "--workers=1"]),
        )
    };
    thread::scope(|scope| {
        let starting: Vec<_> = (0..counts.len()).map(|number| scope.spawn(move || start(number))).collect();
        starting.into_iter().map(|it| it.join().ok().context("the start of a proxy failed")?).collect()
    })
}

/// The proxy that is measured.
pub fn program(yard: &Yard) -> PathBuf {
    std::env::var_os("BINDPROXY_BIN").map_or_else(|| yard.program("bindproxy"), Into::into)
}

fn start_bindproxy(
    yard: &Yard,
    name: &'static str,
    tls: bool,
    behind: Behind,
    sections: &str,
    command: &mut Command,
) -> Result<Running> {
    let address = free_address();
    let (listener, server) = if tls {
        (
            ", tls: LDAPS",
            format!("serverTLS: {{certificateFile: {:?}, keyFile: {:?}}}\n", yard.certificate(), yard.key()),
        )
    } else {
        ("", String::new())
    };
    let upstream = if behind.tls {
        format!(", tls: {{mode: LDAPS, caFile: {:?}, serverName: localhost}}", yard.authority())
    } else {
        String::new()
    };
    let admin = free_address();
    let config = yard.write(
        &format!("{name}.yaml"),
        &format!(
            "listeners:\n- {{name: bench, address: \"{address}\"{listener}}}\n{server}upstreams:\n\
             - {{name: directory, host: \"{}\", port: {}{upstream}}}\n\
             {sections}\n\
             admin: {{address: \"{admin}\"}}\nlogging: {{level: warn}}\n",
            behind.address.ip(),
            behind.address.port(),
        ),
    )?;
    let mut proxy = Running::start(yard, name, address, command.arg("--config").arg(config))?;
    proxy.admin = Some(admin);
    Ok(proxy)
}

/// The proxy as a relay.
pub const RELAY: &str = "relay";

/// The proxy with a listener that passes everything on. It tries `first` before the server behind it.
pub fn relay(yard: &Yard, name: &'static str, first: Option<SocketAddr>, behind: Behind) -> Result<Running> {
    let (address, admin) = (free_address(), free_address());
    let target = |(priority, address): (usize, SocketAddr)| {
        let (host, port) = (address.ip(), address.port());
        format!("{{name: t{priority}, host: \"{host}\", port: {port}, priority: {priority}}}")
    };
    let targets: Vec<_> = first.into_iter().chain([behind.address]).enumerate().map(target).collect();
    let config = yard.write(
        &format!("{name}.yaml"),
        &format!(
            "listeners: [{{name: bench, address: \"{address}\", relay: bench}}]\n\
             relays: [{{name: bench, targets: [{}]}}]\n\
             admin: {{address: \"{admin}\"}}\nlogging: {{level: error}}\n",
            targets.join(", "),
        ),
    )?;
    Running::start(yard, name, address, Command::new(program(yard)).arg("run").arg("--config").arg(config))
}

/// HAProxy that tries `first` before the server behind it.
pub fn haproxy_failover(yard: &Yard, first: SocketAddr, behind: Behind) -> Result<Running> {
    let address = free_address();
    let config = yard.write(
        "haproxy-failover.cfg",
        &format!(
            "global\n  maxconn 9000\ndefaults\n  mode tcp\n  retries 1\n  option redispatch 1\n  timeout connect 3s\n  \
             timeout client 900s\n  timeout server 900s\nlisten bench\n  bind {address}\n  balance first\n  \
             server first {first}\n  server directory {}\n",
            behind.address
        ),
    )?;
    Running::start(yard, "haproxy", address, Command::new("haproxy").arg("-db").arg("-f").arg(config))
}

/// A proxy that is a member of a cluster.
pub const CLUSTERED: &str = "clustered";
/// The same proxy without a cluster.
pub const ALONE: &str = "alone";

/// Proxies that are one cluster, each in front of the same directory.
pub fn members<const N: usize>(
    yard: &Yard,
    names: [&'static str; N],
    tls: bool,
    behind: Behind,
    sections: &str,
) -> Result<[Running; N]> {
    let cluster = Cluster::new(&yard.file("cluster"), "bench/cluster", N);
    let member = |(number, name): (usize, &'static str)| {
        let membership = cluster.member(number).named(name).sections("");
        bindproxy_with(yard, name, tls, behind, &format!("{membership}{sections}"))
    };
    // A member that starts alone waits 10 s for the others before it listens.
    let members = thread::scope(|scope| {
        let starting: Vec<_> = names.into_iter().enumerate().map(|it| scope.spawn(move || member(it))).collect();
        starting
            .into_iter()
            .map(|it| it.join().ok().context("the start of a member failed")?)
            .collect::<Result<Vec<_>>>()
    })?;
    members.try_into().ok().context("an address for each member")
}

/// Starts a proxy without a cluster, for comparison with the proxies of [`members`].
pub fn alone(yard: &Yard, behind: Behind) -> Result<Running> {
    let hash_key = yard.write("hash.key", "a hashing key of 32 octets: 012.")?;
    bindproxy_with(yard, ALONE, false, behind, &format!("cache: {{keyFile: {hash_key:?}}}"))
}

/// Starts a directory that answers with fixed bytes, on the given number of cores.
pub fn canned(yard: &Yard, name: &'static str, cores: usize, tls: bool, answer: BindAnswer) -> Result<Running> {
    let address = free_address();
    let answer = match answer {
        BindAnswer::Refuse => "refuse",
        BindAnswer::Accept => "accept",
        BindAnswer::ByLastOctet => "by-last-octet",
    };
    let mut command = Command::new(yard.program("canned"));
    command.args(["--listen", &address.to_string(), "--cores", &cores.to_string(), "--answer", answer]);
    if tls {
        command.arg("--cert").arg(yard.certificate()).arg("--key").arg(yard.key());
    }
    Running::start(yard, name, address, &mut command)
}

/// Starts the fixed-answer directory with one core and a photo of this length in each entry.
pub fn canned_photos(yard: &Yard, octets: usize) -> Result<Running> {
    let address = free_address();
    let mut command = Command::new(yard.program("canned"));
    command.args(["--listen", &address.to_string(), "--answer", "accept", "--photo", &octets.to_string()]);
    Running::start(yard, "photos", address, &mut command)
}

/// Starts the fixed-answer directory with one core. It logs the binds that contain `name` to the file `binds.log`.
pub fn canned_watching(yard: &Yard, name: &str) -> Result<Running> {
    let address = free_address();
    let mut command = Command::new(yard.program("canned"));
    command.args(["--listen", &address.to_string(), "--watch-name", name, "--watch-log"]).arg(yard.file("binds.log"));
    Running::start(yard, "directory", address, &mut command)
}

/// Starts the TCP forwarder that does not parse LDAP.
pub fn forwarder(yard: &Yard, behind: Behind) -> Result<Running> {
    start_forwarder(yard, "copy", free_address(), false, behind)
}

fn start_forwarder(yard: &Yard, name: &'static str, address: SocketAddr, tls: bool, behind: Behind) -> Result<Running> {
    let mut command = Command::new(yard.program("fwd"));
    command.args(["--listen", &address.to_string(), "--upstream", &behind.address.to_string()]);
    if tls {
        command.arg("--cert").arg(yard.certificate()).arg("--key").arg(yard.key());
    }
    if behind.tls {
        command.arg("--upstream-tls");
    }
    Running::start(yard, name, address, &mut command)
}

/// HAProxy in mode tcp, its defaults otherwise.
pub fn haproxy(yard: &Yard, tls: bool, behind: Behind) -> Result<Running> {
    start_haproxy(yard, tls, "", behind)
}

/// Starts two HAProxy instances that terminate TLS and accept each other's session tickets.
pub fn haproxies_with_tickets(yard: &Yard, behind: Behind) -> Result<[Running; 2]> {
    let keys = [1, 2, 3].map(|octet| STANDARD.encode([octet; 80]) + "\n").concat();
    let option = format!(" tls-ticket-keys {}", yard.write("haproxy.tickets", &keys)?.display());
    Ok([start_haproxy(yard, true, &option, behind)?, start_haproxy(yard, true, &option, behind)?])
}

fn start_haproxy(yard: &Yard, tls: bool, tls_options: &str, behind: Behind) -> Result<Running> {
    let address = free_address();
    let bind = if tls {
        let both = fs::read_to_string(yard.certificate())? + &fs::read_to_string(yard.key())?;
        format!(" ssl crt {}{tls_options}", yard.write("haproxy.pem", &both)?.display())
    } else {
        String::new()
    };
    let server = if behind.tls {
        format!(" ssl verify required ca-file {} sni str(localhost) verifyhost localhost", yard.authority().display())
    } else {
        String::new()
    };
    let config = yard.write(
        "haproxy.cfg",
        &format!(
            "global\n  maxconn 9900\ndefaults\n  mode tcp\n  timeout connect 3s\n  timeout client 900s\n  timeout server 900s\n\
             listen bench\n  bind {address}{bind}\n  server directory {}{server}\n",
            behind.address
        ),
    )?;
    Running::start(yard, "haproxy", address, Command::new("haproxy").arg("-db").arg("-f").arg(config))
}

/// nginx with its stream module, a worker for each core.
pub fn nginx(yard: &Yard, behind: Behind) -> Result<Running> {
    let address = free_address();
    let config = yard.write(
        "nginx.conf",
        &format!(
            "load_module /usr/lib/nginx/modules/ngx_stream_module.so;\nuser root;\nworker_processes auto;\ndaemon off;\n\
             pid {pid};\nerror_log stderr error;\nevents {{ worker_connections 9000; }}\n\
             stream {{ server {{ listen {address}; proxy_pass {}; }} }}\n",
            behind.address,
            pid = yard.file("nginx.pid").display(),
        ),
    )?;
    Running::start(yard, "nginx", address, Command::new("nginx").arg("-c").arg(config))
}

pub const USERS: usize = 10_000;
pub const ROOT_DN: &str = "cn=admin,dc=example,dc=org";
pub const ROOT_PASSWORD: &str = "admin";

/// Returns the name and the password of one of the [`USERS`].
pub fn account(user: usize) -> (String, String) {
    (format!("uid=u{user:05},ou=people,dc=example,dc=org"), format!("pw{user:05}"))
}

/// Returns the configuration section that makes a proxy read accounts, with the last of the [`USERS`] as its service
/// account.
pub fn service_account(yard: &Yard) -> Result<String> {
    let (service_account, password) = account(USERS - 1);
    let file = yard.write("directory.password", &password)?;
    Ok(format!("directory: {{bindDN: {service_account:?}, passwordFile: {file:?}}}"))
}

/// OpenLDAP with [`USERS`] users and no overlay; clients reach it by `scheme`, which is `ldap` or `ldaps`.
pub fn slapd(yard: &Yard, scheme: &str) -> Result<Running> {
    start_slapd(yard, scheme, "", false, USERS)
}

/// Starts OpenLDAP in cleartext, without passwords in its answers.
pub fn slapd_for_searches(yard: &Yard) -> Result<Running> {
    start_slapd(yard, "ldap", "access to attrs=userPassword by * auth\n", false, USERS)
}

/// Starts OpenLDAP, reachable by `scheme`, with a lockout after five failures. It logs every operation to `slapd.log`.
pub fn slapd_with_lockout(yard: &Yard, scheme: &str) -> Result<Running> {
    start_slapd(yard, scheme, "access to attrs=userPassword by * auth\n", true, USERS)
}

/// Starts OpenLDAP with a lockout policy in cleartext, with this number of users.
pub fn large_slapd(yard: &Yard, users: usize) -> Result<Running> {
    start_slapd(yard, "ldap", "access to attrs=userPassword by * auth\n", true, users)
}

const POLICY: &str = "dn: cn=policy,dc=example,dc=org\nobjectClass: device\nobjectClass: pwdPolicy\ncn: policy\n\
                      pwdAttribute: userPassword\npwdLockout: TRUE\npwdMaxFailure: 5\npwdLockoutDuration: 1800\n\n";

fn start_slapd(yard: &Yard, scheme: &str, access: &str, locks: bool, count: usize) -> Result<Running> {
    let [module, overlay, policy, changed, log] = match locks {
        true => [
            "moduleload ppolicy\n",
            "overlay ppolicy\nppolicy_default cn=policy,dc=example,dc=org\n",
            POLICY,
            "pwdChangedTime: 20200101000000Z\n",
            "stats",
        ],
        false => ["", "", "", "", "0"],
    };
    let address = free_address();
    let database = yard.file(&format!("slapd-db-{}", address.port()));
    fs::create_dir_all(&database)?;
    let config = yard.write(
        "slapd.conf",
        &format!(
            "modulepath /usr/lib/ldap\nmoduleload back_mdb\n{module}\
             include /etc/ldap/schema/core.schema\ninclude /etc/ldap/schema/cosine.schema\n\
             include /etc/ldap/schema/inetorgperson.schema\npidfile {pid}\nloglevel none\n\
             TLSCACertificateFile {authority}\nTLSCertificateFile {certificate}\nTLSCertificateKeyFile {key}\n\
             TLSVerifyClient never\n\
             database mdb\nmaxsize 1073741824\nsuffix dc=example,dc=org\nrootdn {ROOT_DN}\n\
             rootpw {ROOT_PASSWORD}\ndirectory {database}\nindex objectClass,uid eq\n{access}access to * by * read\n{overlay}",
            pid = yard.file("slapd.pid").display(),
            authority = yard.authority().display(),
            certificate = yard.certificate().display(),
            key = yard.key().display(),
            database = database.display(),
        ),
    )?;
    let ldif = yard.write("users.ldif", &(users(count, changed)? + policy))?;
    let added = Command::new("/usr/sbin/slapadd")
        .args(["-q", "-f"])
        .arg(&config)
        .args(["-b", "dc=example,dc=org", "-l"])
        .arg(&ldif)
        .output()
        .context("slapadd")?;
    ensure!(added.status.success(), "slapadd: {}", String::from_utf8_lossy(&added.stderr));
    let mut command = Command::new("/usr/sbin/slapd");
    command.arg("-f").arg(config).args(["-h", &format!("{scheme}://{address}"), "-d", log]);
    Running::start(yard, "slapd", address, &mut command)
}

/// The users as LDIF, with salted SHA-1 passwords as OpenLDAP stores them by default. `more` are further lines of each.
fn users(count: usize, more: &str) -> Result<String> {
    let mut ldif = "dn: dc=example,dc=org\nobjectClass: domain\ndc: example\n\n\
                    dn: ou=people,dc=example,dc=org\nobjectClass: organizationalUnit\nou: people\n\n"
        .to_owned();
    for number in 0..count {
        let salt = u32::try_from(number)?.to_be_bytes();
        let salted = [format!("pw{number:05}").as_bytes(), &salt].concat();
        let hash = [digest(&SHA1_FOR_LEGACY_USE_ONLY, &salted).as_ref(), &salt].concat();
        write!(
            ldif,
            "dn: uid=u{number:05},ou=people,dc=example,dc=org\nobjectClass: inetOrgPerson\nuid: u{number:05}\n\
             cn: User Number {number:05}\nsn: Number{number:05}\nmail: u{number:05}@example.org\n\
             telephoneNumber: +49 30 1234567\ntitle: Engineer\nl: Berlin\nou: Engineering\n\
             description: a synthetic user entry with a description of moderate length, like real ones\n\
             userPassword: {{SSHA}}{}\n{more}\n",
            STANDARD.encode(hash)
        )?;
    }
    Ok(ldif)
}
