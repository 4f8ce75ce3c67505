//! A scripted FreeIPA, because Debian has no server: a real 389 DS with FreeIPA's tree and attributes, and a small
//! proxy in front of it that does what FreeIPA's plugins do.

mod grace;
mod plugins;

use std::sync::OnceLock;

pub use self::grace::{EXPIRED_CONTROL, EXPIRED_TEXT};
use self::plugins::Plugins;
pub use self::plugins::time_after;
use crate::directory_server_389::{DirectoryServer389, MANAGER, MANAGER_PASSWORD};
use crate::front::{self, Entry, Front};
use crate::ldap::{Connection, Endpoint};
use crate::request::Change;

pub const SUFFIX: &str = "dc=example,dc=org";
pub const USERS: &str = "cn=users,cn=accounts,dc=example,dc=org";
pub const COMPAT_USERS: &str = "cn=users,cn=compat,dc=example,dc=org";
/// Every bound account can read some attributes of the system accounts, but not `nsUniqueId`.
pub const SYSTEM_ACCOUNTS: &str = "cn=sysaccounts,cn=etc,dc=example,dc=org";
/// The parent entry of the password policies.
pub const REALM: &str = "cn=EXAMPLE.ORG,cn=kerberos,dc=example,dc=org";
/// The default policy, as after an installation: 6 failures within 60 s lock an account for 600 s.
pub const GLOBAL_POLICY: &str = "cn=global_policy,cn=EXAMPLE.ORG,cn=kerberos,dc=example,dc=org";
pub const CONFIGURATION: &str = "cn=ipaConfig,cn=etc,dc=example,dc=org";

/// What every bound account may read.
const PUBLIC: &str = "objectClass || uid || cn || sn || mail || displayName || nsAccountLock || krbPrincipalName || \
                      krbLastPwdChange || krbPasswordExpiration || krbPrincipalExpiration || ipaUniqueID || \
                      ipaConfigString || createTimestamp || modifyTimestamp || entryUSN";
/// The permission "System: Read User Kerberos Login Attributes".
pub const LOGIN_ATTRIBUTES: &str =
    "krbLoginFailedCount || krbLastFailedAuth || krbLastSuccessfulAuth || krbLastAdminUnlock || krbPwdPolicyReference";
/// The permission "System: Read Group Password Policy".
pub const POLICY_ATTRIBUTES: &str =
    "krbPwdMaxFailure || krbPwdFailureCountInterval || krbPwdLockoutDuration || krbMaxPwdLife || passwordGraceLimit";

#[derive(Debug)]
pub struct FreeIpa {
    front: Front,
    server: DirectoryServer389,
}

impl FreeIpa {
    /// The instance that the tests of one binary share.
    pub fn shared() -> &'static Self {
        static SHARED: OnceLock<FreeIpa> = OnceLock::new();
        SHARED.get_or_init(Self::start)
    }

    pub fn start() -> Self {
        let server = DirectoryServer389::start_without_tls();
        server.turn_access_log_off();
        install(&server);
        Self { front: Front::before(server.endpoint(), Plugins::start(server.admin())), server }
    }

    pub fn endpoint(&self) -> Endpoint {
        self.front.endpoint()
    }

    pub fn admin(&self) -> Connection {
        let mut connection = self.endpoint().connect();
        assert_eq!(connection.bind(MANAGER, MANAGER_PASSWORD), 0);
        connection
    }

    pub fn dn(uid: &str) -> String {
        format!("uid={uid},{USERS}")
    }

    pub fn compat_dn(uid: &str) -> String {
        format!("uid={uid},{COMPAT_USERS}")
    }

    /// Adds a user with a password, and its entry in the compat tree. Returns its DN.
    pub fn add_user(&self, uid: &str, password: &str) -> String {
        let (dn, mut admin) = (Self::dn(uid), self.admin());
        let person = [("objectClass", "inetOrgPerson"), ("uid", uid), ("cn", uid), ("sn", uid)];
        front::add(&mut admin, &Self::compat_dn(uid), &[("objectClass", "account"), ("uid", uid)]);
        let (principal, now) = (format!("{uid}@EXAMPLE.ORG"), plugins::time_after(0));
        let kerberos = [
            ("objectClass", "krbPrincipalAux"),
            ("krbPrincipalName", &principal),
            ("krbLastPwdChange", &now),
            ("ipaUniqueID", &format!("id-of-{uid}")),
            ("userPassword", password),
        ];
        front::add(&mut admin, &dn, &[&person[..], &kerberos].concat());
        dn
    }

    /// Adds the account of an application, which is no Kerberos principal. Returns its DN.
    pub fn add_system_account(&self, uid: &str, password: &str) -> String {
        let dn = format!("uid={uid},{SYSTEM_ACCOUNTS}");
        let classes = [("objectClass", "account"), ("objectClass", "simpleSecurityObject")];
        front::add(&mut self.admin(), &dn, &[classes, [("uid", uid), ("userPassword", password)]].concat());
        dn
    }

    /// Gives an account the permission that the command `ipa permission-add` in `text` describes.
    pub fn permit_as_printed(&self, service_account: &str, text: &str) {
        let (_, rest) = text.split_once("ipa permission-add").expect("the command");
        let (options, _) = rest.split_once(';').expect("its end");
        let values =
            |option: &str| options.split_whitespace().filter_map(|it| it.strip_prefix(option)).collect::<Vec<_>>();
        let rule = reading(&values("--attrs=").join(" || "), service_account);
        let rule = rule.replace("read,search,compare", &values("--right=").join(","));
        self.server.modify(values("--subtree=")[0], &[(Change::Add, "aci", &[rule.as_bytes()])]);
    }

    /// Adds a policy, and returns the DN for `krbPwdPolicyReference`.
    pub fn add_policy(&self, name: &str, failures: u32, interval_seconds: u64, lock_seconds: u64) -> String {
        add_policy(&mut self.admin(), name, [failures.into(), interval_seconds, lock_seconds])
    }

    /// Lets an account read [`LOGIN_ATTRIBUTES`] or [`POLICY_ATTRIBUTES`].
    pub fn permit(&self, service_account: &str, attributes: &str) {
        self.server.modify(SUFFIX, &[(Change::Add, "aci", &[reading(attributes, service_account).as_bytes()])]);
    }

    /// Does what `ipa user-unlock` does.
    pub fn unlock(&self, dn: &str) {
        plugins::unlock(&mut self.admin(), dn);
    }

    pub fn failures(&self, dn: &str) -> usize {
        let entry = Entry::read(&mut self.admin(), dn, &["krbLoginFailedCount"]).expect("the account");
        usize::try_from(entry.number("krbLoginFailedCount")).expect("a small number")
    }

    pub fn locked(&self, dn: &str) -> bool {
        plugins::Account::read(&mut self.admin(), dn).is_some_and(|account| account.refusal().is_some())
    }
}

fn install(server: &DirectoryServer389) {
    let mut admin = server.admin();
    let off = ["passwordLockout", "passwordExp", "passwordTrackUpdateTime"].map(|name| (name, "off"));
    front::replace(&mut admin, "cn=config", &off);
    extend_schema(server);
    let containers = ["cn=accounts", "cn=compat", "cn=kerberos", "cn=etc"].map(|name| format!("{name},{SUFFIX}"));
    for dn in containers.iter().map(String::as_str).chain([USERS, COMPAT_USERS, SYSTEM_ACCOUNTS]) {
        front::add(&mut admin, dn, &[("objectClass", "nsContainer")]);
    }
    front::add(&mut admin, REALM, &[("objectClass", "krbRealmContainer")]);
    front::add(&mut admin, CONFIGURATION, &[("objectClass", "nsContainer"), ("objectClass", "ipaGuiConfig")]);
    add_policy(&mut admin, "global_policy", [6, 60, 600]);
    let own = r#"(targetattr="userPassword")(version 3.0; acl "own"; allow (write) userdn="ldap:///self";)"#;
    server.modify(SUFFIX, &[(Change::Add, "aci", &[reading(PUBLIC, "all").as_bytes(), own.as_bytes()])]);
    // Make `nsUniqueId` readable only for the real user entries. A plugin generates the entries of the compat tree, and
    // they lack that attribute.
    server.modify(USERS, &[(Change::Add, "aci", &[reading("nsUniqueId", "all").as_bytes()])]);
}

fn reading(attributes: &str, who: &str) -> String {
    format!(
        r#"(targetattr="{attributes}")(version 3.0; acl "read"; allow (read,search,compare) userdn="ldap:///{who}";)"#
    )
}

fn add_policy(admin: &mut Connection, name: &str, values: [u64; 3]) -> String {
    let (dn, [failures, interval, lock]) = (format!("cn={name},{REALM}"), values.map(|value| value.to_string()));
    let attributes = [
        ("objectClass", "nsContainer"),
        ("objectClass", "krbPwdPolicy"),
        ("krbPwdMaxFailure", &failures),
        ("krbPwdFailureCountInterval", &interval),
        ("krbPwdLockoutDuration", &lock),
        ("passwordGraceLimit", "-1"),
    ];
    front::add(admin, &dn, &attributes);
    dn
}

/// Adds FreeIPA's attributes and object classes to the schema. The names are FreeIPA's; the OIDs are from the arc for
/// examples.
fn extend_schema(server: &DirectoryServer389) {
    const TIME: &str =
        "EQUALITY generalizedTimeMatch ORDERING generalizedTimeOrderingMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.24";
    const NUMBER: &str = "EQUALITY integerMatch ORDERING integerOrderingMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.27";
    const TEXT: &str = "EQUALITY caseIgnoreMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.15";
    const DN: &str = "EQUALITY distinguishedNameMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.12";
    let principal = [
        ("krbPrincipalName", TEXT),
        ("ipaUniqueID", TEXT),
        ("krbLastPwdChange", TIME),
        ("krbPasswordExpiration", TIME),
        ("krbPrincipalExpiration", TIME),
        ("krbLastFailedAuth", TIME),
        ("krbLastSuccessfulAuth", TIME),
        ("krbLastAdminUnlock", TIME),
        ("krbLoginFailedCount", NUMBER),
        ("krbPwdPolicyReference", DN),
    ];
    let policy: Vec<_> = POLICY_ATTRIBUTES.split(" || ").map(|name| (name, NUMBER)).collect();
    let classes = [
        ("krbPrincipalAux", "AUXILIARY", &principal[..]),
        ("krbPwdPolicy", "AUXILIARY", &policy),
        ("ipaGuiConfig", "AUXILIARY", &[("ipaConfigString", TEXT)]),
        ("krbRealmContainer", "STRUCTURAL MUST cn", &[("krbSubTrees", DN)]),
    ];
    let (mut types, mut definitions) = (Vec::new(), Vec::new());
    for (class, kind, attributes) in classes {
        // 389 DS already defines `passwordGraceLimit`.
        for (name, syntax) in attributes.iter().filter(|(name, _)| *name != "passwordGraceLimit") {
            types.push(format!("( 2.999.1.{} NAME '{name}' {syntax} )", types.len()));
        }
        let names = attributes.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(" $ ");
        definitions.push(format!("( 2.999.2.{} NAME '{class}' SUP top {kind} MAY ( {names} ) )", definitions.len()));
    }
    for (attribute, values) in [("attributeTypes", types), ("objectClasses", definitions)] {
        let values: Vec<&[u8]> = values.iter().map(String::as_bytes).collect();
        server.modify("cn=schema", &[(Change::Add, attribute, &values)]);
    }
}
