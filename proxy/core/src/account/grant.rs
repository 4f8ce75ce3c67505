//! The access rules that let the service account read the state of other accounts, ready to be copied.

use bindproxy_codec::name::FoldedName;
use bindproxy_codec::search::Filter;
use bindproxy_config::{People, StatusPageLogin};

use super::kind::Kind;
use super::{directory_server_389, opendj, system_accounts};

const OPENLDAP_ATTRIBUTES: &str = "entry,objectClass,entryUUID,pwdChangedTime,pwdFailureTime,pwdAccountLockedTime,pwdReset,\
    pwdLockout,pwdMaxFailure,pwdFailureCountInterval,pwdLockoutDuration,pwdMaxAge,pwdMaxIdle,pwdPolicySubentry,\
    pwdStartTime,pwdEndTime,pwdLastSuccess,pwdAccountTmpLockoutEnd,modifyTimestamp";

/// Without these, OpenDJ refuses to search among more than a few thousand entries.
pub const OPENDJ_LIMITS: &str = "add `ds-privilege-name: unindexed-search` and `ds-rlim-lookthrough-limit: 0` to the \
    entry of the service account (directory.bindDN)";

/// The service account, and the attributes that it needs besides account state.
#[derive(Clone, Debug)]
pub struct Grantee {
    /// Empty means anonymous.
    name: String,
    /// Without these attributes, `explain alice` finds no user, and no user can sign in to the status page.
    attributes_of_people: Vec<String>,
}

impl Grantee {
    pub fn anonymous(people: &People, login: Option<&StatusPageLogin>) -> Self {
        let mut attributes = people.name_attributes.clone();
        attributes.extend(["mail".to_owned(), people.display_name_attribute.clone()]);
        let mut filters = vec![&people.filter];
        if let Some(login) = login {
            filters.push(&login.viewers);
            filters.extend(&login.flushers);
        }
        for filter in filters.into_iter().filter_map(|text| Filter::parse(text).ok()) {
            attributes.extend(filter.attributes().into_iter().map(str::to_owned));
        }
        Self { name: String::new(), attributes_of_people: attributes }
    }

    /// Returns the service account of a configuration with the default `people` and no status page.
    pub fn usual(name: &str) -> Self {
        Self::anonymous(&People::default(), None).named(name)
    }

    #[must_use]
    pub fn named(&self, name: &str) -> Self {
        Self { name: name.to_owned(), ..self.clone() }
    }

    /// Adds the attributes that identify users to the account state attributes.
    fn attributes<'a>(&'a self, kind: Kind, mut all: Vec<&'a str>) -> Vec<&'a str> {
        // `sAMAccountName` is among the default attributes for finding users, but these directories reject an access
        // rule with an unknown attribute.
        let refuses_unknown_attributes = match kind {
            Kind::OpenLdap | Kind::DirectoryServer389 | Kind::FreeIpa => true,
            Kind::ActiveDirectory | Kind::OpenDj => false,
        };
        for attribute in &self.attributes_of_people {
            let is_foreign = refuses_unknown_attributes && attribute.eq_ignore_ascii_case("sAMAccountName");
            if !is_foreign && !all.iter().any(|known| known.eq_ignore_ascii_case(attribute)) {
                all.push(attribute);
            }
        }
        all
    }
}

/// Returns instructions for configuring the directory so that the proxy can read account state and look up users.
pub fn advice(kind: Kind, grantee: &Grantee) -> String {
    const NEEDS_LOGIN: &str =
        "does not show accounts to anonymous clients: set directory.bindDN and directory.passwordFile";
    let service_account = &grantee.name;
    let rule = rule(kind, grantee);
    let of_people = grantee.attributes(kind, Vec::new()).join(", ");
    let first = if service_account.is_empty() {
        "create a service account, and set directory.bindDN and directory.passwordFile; alternatively, to allow \
         anonymous reads, "
    } else {
        ""
    };
    match kind {
        Kind::OpenLdap => format!(
            "{first}load the ppolicy overlay, and put this rule before the database's other rules (olcAccess): {rule}"
        ),
        Kind::DirectoryServer389 => format!("{first}add this to the entry above the accounts: aci: {rule}"),
        Kind::OpenDj => format!(
            "{first}with thousands of accounts, {OPENDJ_LIMITS}; to show the accounts, add this to their suffix: aci: {rule}"
        ),
        Kind::FreeIpa if service_account.is_empty() => format!("FreeIPA {NEEDS_LOGIN}"),
        Kind::ActiveDirectory if service_account.is_empty() => format!("Active Directory {NEEDS_LOGIN}"),
        Kind::FreeIpa => format!(
            "check that it can read {of_people} of the users, and make {service_account} a member of the role that these commands create: {rule}"
        ),
        Kind::ActiveDirectory => format!(
            "use port 389 or 636, because the global catalog does not have the state, and let the account read other \
             accounts, including their {of_people}: {rule}"
        ),
    }
}

/// Returns what to do so that the policies can be read. `is_default_missing` says that the default policy cannot
/// be read either.
pub fn policy_advice(kind: Kind, grantee: &Grantee, is_default_missing: bool) -> String {
    const COVER: &str = "set lockoutPolicy to the strictest such policy, with coversHidden: true";
    const CONFIG_READ: &str =
        "add `ds-privilege-name: config-read` to the entry of the service account, which lets it read all of cn=config";
    let service_account = &grantee.name;
    match kind {
        Kind::DirectoryServer389 if is_default_missing => {
            format!("set lockoutPolicy, or add this to cn=config: aci: {}", configuration_rule(service_account))
        }
        Kind::OpenDj if is_default_missing => format!("set lockoutPolicy to the default policy, or {CONFIG_READ}"),
        Kind::OpenDj => format!("{COVER}, or {CONFIG_READ}"),
        Kind::OpenLdap | Kind::FreeIpa | Kind::ActiveDirectory if is_default_missing => {
            format!("set lockoutPolicy, or {}", advice(kind, grantee))
        }
        Kind::ActiveDirectory => format!(
            "{COVER}, or let the account read the fine-grained password policies: dsacls \"CN=Password Settings \
             Container,CN=System,DOMAIN_DN\" /I:T /G \"{service_account}:GR\""
        ),
        Kind::OpenLdap | Kind::DirectoryServer389 | Kind::FreeIpa => format!("{COVER}, or {}", advice(kind, grantee)),
    }
}

/// Returns the `aci` with which 389 DS shows the policy in `cn=config`.
pub fn configuration_rule(service_account: &str) -> String {
    let first = ["objectClass", directory_server_389::LOCAL_POLICIES, directory_server_389::EXPIRY_SWITCH];
    aci(&[&first, directory_server_389::POLICY_ATTRIBUTES].concat(), service_account)
}

fn aci(attributes: &[&str], service_account: &str) -> String {
    let (attributes, who) =
        (attributes.join(" || "), if service_account.is_empty() { "anyone" } else { service_account });
    format!(
        "(targetattr=\"{attributes}\")(version 3.0; acl \"bindproxy\"; allow (read,search,compare) \
         userdn=\"ldap:///{who}\";)"
    )
}

/// Returns the rule in the directory's own language: the value of `olcAccess` or `aci`, or a command.
pub fn rule(kind: Kind, grantee: &Grantee) -> String {
    let service_account = &grantee.name;
    match kind {
        Kind::OpenLdap => {
            let who = match service_account {
                _ if service_account.is_empty() => "anonymous".to_owned(),
                _ if service_account.contains('\\') => {
                    format!("dn.regex=\"^{}$\"", normalized_pattern(service_account))
                }
                _ => format!("dn.exact=\"{service_account}\""),
            };
            let attributes = grantee.attributes(kind, OPENLDAP_ATTRIBUTES.split(',').collect());
            format!("to attrs={} by {who} read by * break", attributes.join(","))
        }
        Kind::DirectoryServer389 => {
            let state = [
                &["objectClass", "uid"],
                directory_server_389::STATE_ATTRIBUTES,
                directory_server_389::POLICY_ATTRIBUTES,
            ];
            aci(&grantee.attributes(kind, state.concat()), service_account)
        }
        Kind::FreeIpa => format!(
            "ipa privilege-add bindproxy; ipa privilege-add-permission bindproxy \
             --permissions='System: Read User Kerberos Login Attributes' \
             --permissions='System: Read Group Password Policy'; {}; ipa role-add bindproxy; \
             ipa role-add-privilege bindproxy --privileges=bindproxy",
            system_accounts::permission(service_account)
        ),
        Kind::ActiveDirectory => format!("dsacls DOMAIN_DN /I:S /G \"{service_account}:RP;;user\""),
        Kind::OpenDj => {
            let mut state = opendj::STATE_ATTRIBUTES.to_vec();
            state
                .extend(opendj::policy::SUBENTRY_ATTRIBUTES.iter().filter(|it| !opendj::STATE_ATTRIBUTES.contains(it)));
            aci(&grantee.attributes(kind, state), service_account)
        }
    }
}

/// Returns a pattern without backslashes for the DN as slapd normalizes it. `slapd.conf` removes one level of
/// backslashes and `olcAccess` does not, so no spelling with a backslash works in both.
fn normalized_pattern(dn: &str) -> String {
    const PUNCTUATION: &str = "[^[:alnum:]]";
    let folded = String::from_utf8_lossy(FoldedName::new(dn.as_bytes()).as_bytes()).into_owned();
    let mut pattern = String::new();
    let mut is_in_value = false;
    for character in folded.chars() {
        match character {
            '=' | '"' | '<' | '>' | ';' if is_in_value => {
                pattern += &format!("{PUNCTUATION}{:02x}", u32::from(character));
            }
            '\\' | '^' | '$' => pattern += PUNCTUATION,
            '.' | '*' | '+' | '?' | '(' | ')' | '|' | '{' | '}' | '[' => pattern.extend(['[', character, ']']),
            _ => pattern.push(character),
        }
        is_in_value = character == '=' || (is_in_value && !matches!(character, ',' | '+'));
    }
    pattern
}
