//! A temporary folder with certificates, keys and tokens, good and bad.

use std::path::Path;

use bindproxy::config::{self, Loaded, Problems};
use bindproxy_testkit::certificates::{self, Pair, Signer};
use bindproxy_testkit::scratch::Scratch;
use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, SanType};

pub(crate) const HASH_KEY: &str = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlBQkNERUY=\n";

/// A folder that a configuration's relative paths start at.
pub(crate) struct Folder {
    files: Scratch,
    ca: Signer,
}

impl Folder {
    /// A folder with `ca.crt`.
    pub(crate) fn new() -> Self {
        let folder = Self { files: Scratch::new("configuration"), ca: Signer::new("test authority") };
        folder.write("ca.crt", folder.ca.pem());
        folder
    }

    pub(crate) fn path(&self) -> &Path {
        self.files.path()
    }

    pub(crate) fn write(&self, name: &str, contents: impl AsRef<[u8]>) {
        self.files.write(name, contents);
    }

    /// Writes `NAME.crt` and `NAME.key`, signed by the CA, for the DNS name `localhost`.
    pub(crate) fn certificate(&self, name: &str) {
        self.certificate_until(name, 2099);
    }

    /// As [`Self::certificate`], valid until the first day of `year`.
    pub(crate) fn certificate_until(&self, name: &str, year: i32) {
        self.certificate_with(name, |params| params.not_after = rcgen::date_time_ymd(year, 1, 1));
    }

    /// As [`Self::certificate`], for the URI of a cluster instead.
    pub(crate) fn member(&self, name: &str, uri: &str) {
        self.certificate_with(name, |params| params.subject_alt_names = vec![SanType::URI(uri.try_into().unwrap())]);
    }

    /// As [`Self::certificate`], with a change.
    pub(crate) fn certificate_with(&self, name: &str, change: impl FnOnce(&mut CertificateParams)) {
        let mut params = certificates::until(2099, certificates::server(&[]));
        params.distinguished_name.push(DnType::CommonName, name);
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        change(&mut params);
        let Pair { certificate, key } = self.ca.sign(&params);
        Pair { certificate: certificate + &self.ca.pem(), key }.write(self.path(), name);
    }

    /// A folder with every file that the valid configurations of these tests refer to.
    pub(crate) fn furnished() -> Self {
        let folder = Self::new();
        folder.certificate("server");
        folder.certificate("client");
        folder.member("member", "bindproxy://mail/corp");
        folder.write("hash.key", HASH_KEY);
        folder.write("previous.key", [7_u8, 8].repeat(16));
        folder.write("directory.name", "cn=bindproxy,dc=corp,dc=example\n");
        folder.write("directory.password", "s3cret\n");
        folder.write("admin.token", "0123456789abcdef0123456789abcdef\n");
        folder
    }

    pub(crate) fn load(&self, text: &str) -> Result<Loaded, Problems> {
        config::load_text(text, self.path())
    }

    /// Every problem as a line, with the folder's path as `DIR`.
    pub(crate) fn problems(&self, text: &str) -> Vec<String> {
        match self.load(text) {
            Ok(_) => Vec::new(),
            Err(problems) => problems.0.iter().map(|problem| self.line(problem)).collect(),
        }
    }

    pub(crate) fn line(&self, problem: &impl ToString) -> String {
        problem.to_string().replace(self.path().to_str().unwrap(), "DIR")
    }
}

/// A configuration that uses every field and is accepted in [`Folder::furnished`].
pub(crate) const FULL: &str = r#"
listeners:
- {name: ldap, address: "127.0.0.1:3389"}
- {name: starttls, address: "127.0.0.1:3390", tls: StartTLS}
- {name: ldaps, address: "[::]:3636", tls: LDAPS}
- {name: local, socket: run/ldapi, mode: "0660"}
- {name: lb, address: "0.0.0.0:3391", tls: LDAPS, proxyProtocol: {mode: V2, trustedCIDRs: ["10.0.0.0/8", "2001:db8::/32"]}}
- {name: smtp, address: "127.0.0.1:2525", relay: mail}
- {name: smtps, address: "127.0.0.1:4465", tls: TLS, relay: mail}
serverTLS: {certificateFile: server.crt, keyFile: server.key, clientCAFile: ca.crt, clientCertificate: Optional}
upstreams:
- name: dc1
  host: dc1.corp.example
  port: 636
  priority: 0
  weight: 1
  tls: {mode: LDAPS, caFile: ca.crt, serverName: localhost, minVersion: TLSv1.3, certificateFile: client.crt, keyFile: client.key}
- {name: dc2, host: 10.1.2.3, port: 389, tls: {mode: Disabled}, insecureAllowCleartext: true}
- {name: dc3, host: dc3.corp.example, tls: {mode: StartTLS, caFile: ca.crt}, weight: 0, priority: 2}
- {name: here, socket: /run/slapd/ldapi, insecureAllowAnonymous: true}
upstreamPolicy: {strategy: LeastConnections, connectTimeoutSeconds: 3, requestTimeoutSeconds: 10, maxConnections: 64, reservedForBinds: 8,
                 idleTimeoutSeconds: 600, healthCheck: {intervalSeconds: 5, failureThreshold: 3, successThreshold: 2}}
relays:
- name: mail
  strategy: RoundRobin
  targets:
  - {name: mx1, host: mx1.corp.example, port: 25, priority: 1, weight: 2}
  - name: mx2
    host: 10.1.2.4
    port: 465
    tls: {mode: TLS, caFile: ca.crt, serverName: localhost, minVersion: TLSv1.3, certificateFile: client.crt, keyFile: client.key}
  - {name: spare, socket: run/smtp, weight: 0}
  sourceAddress: 127.0.0.1
  sendProxyProtocol: V2
  connectTimeoutSeconds: 5
  idleTimeoutSeconds: 3600
  rebalanceAfterSessions: 1000
cache:
  ttlSeconds: 900
  maxTTLSeconds: 86400
  firstTTLSeconds: 10
  maxEntries: 1000000
  keyFile: hash.key
  previousKeyFile: previous.key
  answerDelayMilliseconds: 5
  foldNames: false
  verdicts:
    preset: activeDirectory
    rules:
    - {code: 49, diagnosticContains: "data 52e", action: Cache}
    - {code: 49, diagnostic: "locked", action: Ignore}
    - {code: 53, action: CacheShort}
  requestPasswordPolicy: Never
  rejectUnauthenticated: true
directory: {bindDN: "cn=bindproxy,dc=corp,dc=example", passwordFile: directory.password, baseDNs: ["dc=corp,dc=example"], checkSeconds: 2, passThroughAuthentication: true}
lockoutPolicy: {maxFailures: 5, windowSeconds: 1800, lockoutSeconds: 0}
softLockout: {reserve: 2, extraGuesses: 10}
spraying: {mode: Refuse, names: 20, windowSeconds: 3600}
applications: [{name: Webmail, listeners: [starttls, local], hint: "grep {login} webmail.log"}]
elsewhere: [{name: Wi-Fi, hint: "grep {login} radius.log"}]
searchCache:
  maxBytes: 1048576
  maxAnswerBytes: 4096
  share: false
  sealedClients: OnlyRead
  rules:
  - {name: groups, base: "dc=org", filter: "(cn=*)", attributes: [cn], identities: [Anonymous], ttlSeconds: 30, negativeTTLSeconds: 5, dependsOn: ["dc=org"]}
limits: {maxConnections: 10000, maxConnectionsPerClient: 9, maxMessageBytes: 1048576, messageTimeoutSeconds: 30, maxPipelinedRequests: 64,
         idleTimeoutSeconds: 0, handshakeTimeoutSeconds: 10, maxConnectionAgeSeconds: 0, retireAfterSessions: 1000000}
drain: {timeoutSeconds: 25}
admin: {address: "127.0.0.1:9390", tokenFile: admin.token}
statusPage:
  address: "[::]:8443"
  login: {viewers: "(memberOf=cn=helpdesk,dc=corp,dc=example)", flushers: "(memberOf=cn=admins,dc=corp,dc=example)"}
  proxyLogin: {userHeader: X-Forwarded-User, trustedCIDRs: ["10.0.0.5/32"]}
  sessionSeconds: 3600
logging: {level: debug, redactNames: false}
cluster: {name: mail/corp, address: "10.0.0.7:7946", nodeName: corp-0, discovery: {static: ["10.0.0.7:7946", "corp-1.example:7946"]},
          certificateFile: member.crt, keyFile: member.key, caFile: ca.crt, coordination: Strict}
"#;
