//! Policy discovery: finds out what kind of directory a server is, and how it locks accounts.

use std::time::Duration;

use bindproxy_codec::dn::Dn;
use bindproxy_codec::search::{Entry, Filter, Scope, Search, names};
use bindproxy_status::UnprotectedReason;

use super::clock::ClockLead;
use super::directory::{Directory, Domain};
use super::expiry::{self, ExpiryPolicy};
use super::kind::Kind;
use super::lockout::Lockout;
use super::policy::DefaultPolicy;
use super::state::Unreadable;
use super::time::DirectoryTime;
use super::{active_directory, controller, directory_server_389, free_ipa, opendj, read};

/// The policy of a directory and the permissions of the service account rarely change.
pub const POLICY_DISCOVERY_INTERVAL: Duration = Duration::from_secs(60);

/// The attributes of the rootDSE that [`begin`] needs.
pub const ROOT: &[&str] = &[
    "objectClass",
    "vendorName",
    "vendorVersion",
    "supportedCapabilities",
    "namingContexts",
    "defaultNamingContext",
    "configurationNamingContext",
    "currentTime",
    "ipaDomainLevel",
    "ipaTopologyPluginVersion",
    controller::NAME,
];

/// LDAP_CAP_ACTIVE_DIRECTORY_OID ([MS-ADTS] 3.1.1.3.4.3.1).
const ACTIVE_DIRECTORY: &str = "1.2.840.113556.1.4.800";

/// LDAP_CAP_ACTIVE_DIRECTORY_ADAM_OID.
const LIGHTWEIGHT: &str = "1.2.840.113556.1.4.1851";

/// SAM_NORMAL_USER_ACCOUNT ([MS-SAMR] 2.2.1.9).
const NORMAL_USER: &str = "805306368";

/// The maximum number of policies that are read.
const MAX_POLICIES: u32 = 100;
/// The number of accounts that are checked for hidden attributes. Hidden attributes of any other account are detected
/// when that account is read.
pub const SAMPLE: u32 = 20;

/// What the configuration says about the directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Configured {
    /// If empty, the directory's naming contexts are used.
    pub base_dns: Vec<String>,
    pub lockout: Option<Lockout>,
    /// True if `lockout` substitutes for the policies that cannot be read.
    pub covers_hidden: bool,
    pub passes_through: bool,
}

/// A query about the directory's own configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PolicyDiscoveryQuery {
    /// The policy for accounts that name no policy. The entry of a domain also names its PDC emulator.
    DefaultPolicy,
    /// Any Kerberos principal, which identifies FreeIPA if its rootDSE does not.
    Principal,
    /// The `ipaConfigString` of FreeIPA, which can turn the lockout off.
    IpaConfig,
    /// The ages at which passwords expire.
    Expiry,
    /// The domains of the forest, and their names.
    Domains,
    Trusts,
    /// Entries of 389 DS that show when their password was changed.
    Tracking,
    /// An account whose failure count the domain controller shows.
    Counter,
    /// Whether a domain controller is read-only.
    Role,
    Time,
}

/// Returns true for the rootDSE of Active Directory Lightweight Directory Services.
pub fn is_lightweight(root: &Entry) -> bool {
    root.has_value("supportedCapabilities", LIGHTWEIGHT)
}

/// Identifies the directory by its rootDSE. Returns `None` if the proxy cannot read accounts from this kind of
/// directory.
pub fn begin(root: &Entry, configured: &Configured, answered_at: DirectoryTime) -> Option<Directory> {
    let kind = kind(root)?;
    let mut directory = Directory {
        base_dns: if configured.base_dns.is_empty() { suffixes(root) } else { configured.base_dns.clone() },
        has_configured_bases: !configured.base_dns.is_empty(),
        naming_contexts: naming_contexts(root).collect(),
        passes_through: configured.passes_through,
        domain: Domain {
            dns: root.text("defaultNamingContext").map(dns_name).unwrap_or_default(),
            is_samba: root.text("vendorName").is_some_and(|vendor| vendor.starts_with("Samba")),
            controller: root.text(controller::NAME).map(str::to_owned),
            ..Domain::default()
        },
        readable: Err(if has_no_base(root, configured) { Unreadable::NoBase } else { Unreadable::NoEntry }),
        tracks_passwords: match kind {
            Kind::OpenLdap | Kind::ActiveDirectory | Kind::OpenDj => true,
            Kind::DirectoryServer389 | Kind::FreeIpa => false,
        },
        ..Directory::new(kind, configured.lockout)
    };
    directory.policies.configured_covers_hidden = configured.covers_hidden;
    if controller::is_read_only(root) {
        directory.set_read_only();
    }
    set_clock(&mut directory, root.text("currentTime"), answered_at);
    Some(directory)
}

/// Recognises a directory by its rootDSE.
pub fn kind(root: &Entry) -> Option<Kind> {
    if root.has_value("supportedCapabilities", ACTIVE_DIRECTORY) {
        Some(Kind::ActiveDirectory)
    } else if root.text("ipaDomainLevel").or(root.text("ipaTopologyPluginVersion")).is_some() {
        Some(Kind::FreeIpa)
    } else if root.has_value("vendorName", "389 Project") {
        Some(Kind::DirectoryServer389)
    } else if root.text("vendorVersion").is_some_and(|version| version.starts_with("OpenDJ")) {
        Some(Kind::OpenDj)
    } else {
        root.has_value("objectClass", "OpenLDAProotDSE").then_some(Kind::OpenLdap)
    }
}

/// Returns true if there are configured bases, and none is within a naming context of the directory.
fn has_no_base(root: &Entry, configured: &Configured) -> bool {
    let contexts: Option<Vec<Dn>> = root.values("namingContexts").iter().map(Dn::parse).collect();
    let Some(contexts) = contexts.filter(|contexts| !contexts.is_empty()) else { return false };
    let is_outside = |base: Dn| !contexts.iter().any(|context| base.is_within(context));
    !configured.base_dns.is_empty() && configured.base_dns.iter().all(|base| Dn::parse(base).is_some_and(is_outside))
}

/// Returns the first searches for this kind of directory, in the order in which [`learn`] needs their answers.
pub fn questions(directory: &Directory, root: &Entry) -> Vec<(PolicyDiscoveryQuery, Search)> {
    let mut questions = Vec::new();
    let mut ask = |question, searches: Vec<Search>| questions.extend(searches.into_iter().map(|it| (question, it)));
    let (bases, class) = (&directory.base_dns[..], |class| Filter::equals("objectClass", class));
    let default = root.text("defaultNamingContext").unwrap_or_default();
    let ipa_config = suffixes(root).into_iter().map(|suffix| format!("cn=ipaConfig,cn=etc,{suffix}"));
    let ipa_config = ipa_config.map(|dn| Search::of_entry(dn, &["ipaConfigString"])).collect();
    let time = vec![Search::of_entry("cn=monitor", &["currentTime"])];
    match directory.kind {
        Kind::OpenLdap => {
            let contexts: Vec<String> = naming_contexts(root).collect();
            ask(PolicyDiscoveryQuery::Expiry, below(&contexts, &expiry::filter(), expiry::ATTRIBUTES, MAX_POLICIES));
            ask(
                PolicyDiscoveryQuery::Time,
                vec![Search::of_entry("cn=Current,cn=Time,cn=Monitor", &["monitorTimestamp"])],
            );
        }
        Kind::DirectoryServer389 => {
            let switches = [directory_server_389::LOCAL_POLICIES, directory_server_389::EXPIRY_SWITCH];
            let attributes = [directory_server_389::POLICY_ATTRIBUTES, &switches].concat();
            ask(PolicyDiscoveryQuery::DefaultPolicy, vec![Search::of_entry("cn=config", &attributes)]);
            ask(
                PolicyDiscoveryQuery::Principal,
                below(bases, &class(free_ipa::PRINCIPAL), &["passwordRetryCount"], SAMPLE),
            );
            ask(PolicyDiscoveryQuery::IpaConfig, ipa_config);
            let attributes = ["pwdUpdateTime", directory_server_389::POLICY_REFERENCE];
            ask(PolicyDiscoveryQuery::Tracking, below(bases, &Filter::present("pwdUpdateTime"), &attributes, SAMPLE));
            ask(PolicyDiscoveryQuery::Time, time);
        }
        Kind::FreeIpa => {
            ask(PolicyDiscoveryQuery::IpaConfig, ipa_config);
            ask(PolicyDiscoveryQuery::Time, time);
        }
        Kind::ActiveDirectory => {
            let attributes = [&active_directory::DOMAIN_POLICY_ATTRIBUTES[..], &[controller::PDC_EMULATOR]].concat();
            ask(PolicyDiscoveryQuery::DefaultPolicy, vec![Search::of_entry(default, &attributes)]);
            let partitions = format!("CN=Partitions,{}", root.text("configurationNamingContext").unwrap_or_default());
            let named = Filter::any(["nETBIOSName", "uPNSuffixes"].map(Filter::present));
            let attributes = ["nETBIOSName", "dnsRoot", "uPNSuffixes"];
            ask(PolicyDiscoveryQuery::Domains, below(&[partitions], &named, &attributes, MAX_POLICIES));
            let system = [format!("CN=System,{default}")];
            ask(
                PolicyDiscoveryQuery::Trusts,
                below(&system, &class("trustedDomain"), &["trustDirection"], MAX_POLICIES),
            );
            let counted = Filter::all([normal_user(), Filter::present(controller::FAILURE_COUNTER)]);
            ask(PolicyDiscoveryQuery::Counter, below(bases, &counted, &[controller::FAILURE_COUNTER], 1));
            ask(PolicyDiscoveryQuery::Role, Vec::from_iter(root.text(controller::NAME).map(controller::role_search)));
        }
        Kind::OpenDj => {
            let filter = opendj::policy::configuration_filter();
            let attributes = opendj::policy::CONFIGURATION_ATTRIBUTES;
            ask(
                PolicyDiscoveryQuery::DefaultPolicy,
                below(&["cn=config".to_owned()], &filter, attributes, MAX_POLICIES),
            );
            ask(PolicyDiscoveryQuery::Time, time);
        }
    }
    questions
}

/// Records the results of one policy discovery search. A result without entries changes nothing.
pub fn learn(directory: &mut Directory, question: PolicyDiscoveryQuery, entries: &[Entry], answered_at: DirectoryTime) {
    let Some(first) = entries.first() else { return };
    let policies = &mut directory.policies;
    match question {
        PolicyDiscoveryQuery::DefaultPolicy => {
            let read = match directory.kind {
                Kind::ActiveDirectory => {
                    if !directory.domain.is_samba {
                        directory.domain.pdc_emulator = first.text(controller::PDC_EMULATOR).map(str::to_owned);
                    }
                    active_directory::policy(first, active_directory::DOMAIN_POLICY_ATTRIBUTES)
                }
                Kind::DirectoryServer389 => {
                    policies.ignores_references =
                        directory_server_389::is_on(first, directory_server_389::LOCAL_POLICIES) == Some(false);
                    directory.has_global_expiry =
                        directory_server_389::is_on(first, directory_server_389::EXPIRY_SWITCH);
                    directory_server_389::global_policy(first)
                }
                Kind::OpenDj => opendj::policy::learn_configuration(policies, entries),
                Kind::OpenLdap | Kind::FreeIpa => None,
            };
            policies.default_policy = read.map_or(DefaultPolicy::Unread, DefaultPolicy::Read);
        }
        // A KDC may also store its principals in a plain 389 DS, which counts failures itself.
        PolicyDiscoveryQuery::Principal => {
            let counts = entries.iter().any(|entry| entry.text("passwordRetryCount").is_some());
            if !counts && policies.read_default().is_none_or(|policy| policy.lockout == Lockout::Never) {
                (directory.kind, policies.default_policy, policies.ignores_references) =
                    (Kind::FreeIpa, DefaultPolicy::Unread, false);
            }
        }
        PolicyDiscoveryQuery::IpaConfig => {
            let is_lockout_off = match directory.kind {
                Kind::FreeIpa => first.has_value("ipaConfigString", "KDC:Disable Lockout"),
                Kind::OpenLdap | Kind::DirectoryServer389 | Kind::ActiveDirectory | Kind::OpenDj => false,
            };
            if is_lockout_off {
                (policies.default_policy, policies.ignores_references) =
                    (DefaultPolicy::Read(Lockout::Never.into()), true);
            }
        }
        PolicyDiscoveryQuery::Expiry => directory.expiry.extend(entries.iter().map(ExpiryPolicy::of)),
        PolicyDiscoveryQuery::Domains => entries.iter().for_each(|entry| learn_domain(directory, entry)),
        // A `trustDirection` of 1 is a trust that only lets this domain's accounts into the other domain ([MS-ADTS]
        // 6.1.6.7.12).
        PolicyDiscoveryQuery::Trusts => {
            let lets_in = entries.iter().any(|trust| !matches!(trust.text("trustDirection"), Some("0" | "1")));
            directory.gaps.extend(lets_in.then_some(UnprotectedReason::OtherDomains));
        }
        // A local policy has its own `passwordTrackUpdateTime`, so only entries under the default policy reveal the
        // global setting.
        PolicyDiscoveryQuery::Tracking => {
            let has_default_policy = |entry: &Entry| {
                policies.ignores_references || entry.text(directory_server_389::POLICY_REFERENCE).is_none()
            };
            let shows = entries.iter().any(|entry| has_default_policy(entry) && entry.text("pwdUpdateTime").is_some());
            directory.tracks_passwords |= shows && policies.read_default().is_none_or(|policy| policy.tracks_passwords);
        }
        PolicyDiscoveryQuery::Counter => directory.shown.extend(read::newly_shown_attributes(first, directory)),
        PolicyDiscoveryQuery::Role => {
            if controller::is_read_only(first) {
                directory.set_read_only();
            }
        }
        PolicyDiscoveryQuery::Time => {
            let time = first.text("monitorTimestamp").or_else(|| first.text("currentTime"));
            set_clock(directory, time, answered_at);
        }
    }
}

fn learn_domain(directory: &mut Directory, entry: &Entry) {
    let domain = &mut directory.domain;
    let mut suffixes = entry.values("uPNSuffixes").to_vec();
    match entry.text("nETBIOSName") {
        Some(name) if entry.has_value("dnsRoot", &domain.dns) => name.clone_into(&mut domain.netbios),
        Some(_) => {
            directory.gaps.insert(UnprotectedReason::OtherDomains);
            suffixes.extend_from_slice(entry.values("dnsRoot"));
        }
        None => {}
    }
    if !domain.is_samba {
        domain.suffixes.extend(suffixes.into_iter().filter_map(|suffix| String::from_utf8(suffix).ok()));
    }
}

/// Returns the searches for the policies that accounts can name. Policies are often stored outside the configured
/// bases.
pub fn policies(directory: &Directory, root: &Entry) -> Vec<Search> {
    let classes: &[&str] = match directory.kind {
        _ if directory.policies.ignores_references => return Vec::new(),
        Kind::OpenLdap => &["pwdPolicy"],
        Kind::DirectoryServer389 => &["ldapSubEntry", "passwordPolicy"],
        Kind::FreeIpa => &["krbPwdPolicy"],
        Kind::ActiveDirectory => &["msDS-PasswordSettings"],
        // By default, anyone may read a subentry. At a site where no account is visible, the strict policy of a few
        // administrators would then be applied to all accounts. So a subentry is read only when an account names it.
        Kind::OpenDj => return Vec::new(),
    };
    let filter = Filter::all(classes.iter().map(|class| Filter::equals("objectClass", class)));
    let mut bases = suffixes(root);
    bases.extend(directory.base_dns.iter().filter(|base| !suffixes(root).contains(base)).cloned());
    below(&bases, &filter, &read::requested_policy_attributes(directory.kind), MAX_POLICIES)
}

/// Returns the searches for the grace limits of FreeIPA. They are separate from [`policies`]: grace limits apply even
/// where the lockout is turned off, and a policy that hides its limit can still be read.
pub fn grace_limits(directory: &Directory, root: &Entry) -> Vec<Search> {
    let policies = Filter::equals("objectClass", "krbPwdPolicy");
    match directory.kind {
        Kind::FreeIpa => below(&suffixes(root), &policies, &[free_ipa::GRACE_LIMIT], MAX_POLICIES),
        Kind::OpenLdap | Kind::DirectoryServer389 | Kind::ActiveDirectory | Kind::OpenDj => Vec::new(),
    }
}

/// Returns the searches for entries that name a policy; each search requests only the attribute with the reference.
/// They find the policies that the service account cannot list, but may have to scan every entry.
pub fn references(directory: &Directory) -> Vec<Search> {
    let attribute = match directory.kind {
        _ if directory.policies.ignores_references => return Vec::new(),
        // Every account names a policy, and an account that may read one policy may list them all.
        Kind::FreeIpa => return Vec::new(),
        Kind::ActiveDirectory => "msDS-PSOApplied",
        Kind::OpenLdap | Kind::DirectoryServer389 => read::reference(directory.kind),
        Kind::OpenDj => {
            let filter = Filter::all([read::usual_accounts(directory.kind), opendj::policy::other_policy_filter()]);
            return below(&directory.base_dns, &filter, &[opendj::policy::REFERENCE], MAX_POLICIES);
        }
    };
    below(&directory.base_dns, &Filter::present(attribute), &[attribute], MAX_POLICIES)
}

/// Returns the search for the OpenLDAP settings that name the default policy; it requests only the attribute with that
/// name.
pub fn default_policy_search(directory: &Directory) -> Option<Search> {
    const DEFAULT: &str = "olcPPolicyDefault";
    match directory.kind {
        Kind::OpenLdap => below(&["cn=config".to_owned()], &Filter::present(DEFAULT), &[DEFAULT], MAX_POLICIES).pop(),
        Kind::DirectoryServer389 | Kind::FreeIpa | Kind::ActiveDirectory | Kind::OpenDj => None,
    }
}

/// Takes the policies into account that were read since [`super::default_policy::resolve`].
pub fn update_strictest_policy(directory: &mut Directory) {
    directory.lockout = directory.policies.strictest();
}

/// Returns the searches for a sample of accounts, to find out which of their attributes are readable.
pub fn samples(directory: &Directory, size: u32) -> Vec<Search> {
    samples_below(&directory.base_dns, directory, size)
}

pub fn samples_below(bases: &[String], directory: &Directory, size: u32) -> Vec<Search> {
    let accounts = read::usual_accounts(directory.kind);
    let filter = match directory.kind {
        Kind::OpenLdap | Kind::DirectoryServer389 | Kind::OpenDj => accounts,
        Kind::FreeIpa => Filter::all([Filter::equals("objectClass", free_ipa::PRINCIPAL), accounts]),
        Kind::ActiveDirectory => normal_user(),
    };
    below(bases, &filter, &read::attributes(directory.kind), size)
}

fn normal_user() -> Filter {
    Filter::equals("sAMAccountType", NORMAL_USER)
}

pub(super) fn below(bases: &[String], filter: &Filter, attributes: &[&str], size_limit: u32) -> Vec<Search> {
    let search = |base: &String| Search {
        base: base.clone(),
        scope: Scope::Subtree,
        filter: filter.clone(),
        attributes: names(attributes),
        size_limit,
    };
    bases.iter().map(search).collect()
}

/// Returns the default naming context, or else all naming contexts.
pub fn suffixes(root: &Entry) -> Vec<String> {
    root.text("defaultNamingContext").map_or_else(|| naming_contexts(root).collect(), |dn| vec![dn.to_owned()])
}

/// The directory truncates its time to whole seconds, so failures count for up to a second longer.
///
/// The reported time is compared with the time of the response. Compared with the time of the request, a busy server
/// that takes five seconds would seem five seconds ahead. Its failures would look expired while it still counts them,
/// and the next guess could lock the account.
fn set_clock(directory: &mut Directory, reported: Option<&str>, answered_at: DirectoryTime) {
    if let Some(reported) = reported.and_then(DirectoryTime::from_generalized) {
        directory.clock_lead = Some(ClockLead::between(reported, answered_at));
    }
}

fn naming_contexts(root: &Entry) -> impl Iterator<Item = String> {
    root.values("namingContexts").iter().map(|value| String::from_utf8_lossy(value).into_owned())
}

/// Returns `corp.example` for `DC=corp,DC=example`.
pub(super) fn dns_name(dn: &str) -> String {
    let labels = dn.split(',').filter_map(|part| part.split_once('=')).map(|(_, label)| label);
    labels.collect::<Vec<_>>().join(".")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::account::lockout::LockoutPolicy;

    fn entry(attributes: &[(&str, &str)]) -> Entry {
        let attributes = attributes.iter().map(|(name, value)| ((*name).to_owned(), vec![value.as_bytes().to_vec()]));
        Entry { dn: String::new(), attributes: attributes.collect() }
    }

    const ASKED: DirectoryTime = DirectoryTime(1_797_534_000_500_000);

    /// Runs the initial discovery queries with these entries as their results.
    fn survey(root: &[(&str, &str)], answers: &[(PolicyDiscoveryQuery, &[(&str, &str)])]) -> Directory {
        let root = entry(root);
        let mut directory = begin(&root, &Configured::default(), ASKED).unwrap();
        for (question, _) in questions(&directory, &root) {
            let answers = answers.iter().filter(|(answered, _)| *answered == question);
            learn(&mut directory, question, &answers.map(|(_, answer)| entry(answer)).collect::<Vec<_>>(), ASKED);
        }
        crate::account::default_policy::resolve(&mut directory, &[]);
        directory
    }

    #[test]
    fn the_domains_of_a_windows_forest_are_discovered() {
        let root = [
            ("supportedCapabilities", ACTIVE_DIRECTORY),
            ("defaultNamingContext", "DC=corp,DC=example"),
            ("currentTime", "20261217190005.0Z"),
        ];
        let policy: &[(&str, &str)] = &[
            ("lockoutThreshold", "5"),
            ("lockOutObservationWindow", "-18000000000"),
            ("lockoutDuration", "-9223372036854775808"),
        ];
        let own: &[(&str, &str)] = &[("nETBIOSName", "CORP"), ("dnsRoot", "corp.example")];
        let alone =
            survey(&root, &[(PolicyDiscoveryQuery::DefaultPolicy, policy), (PolicyDiscoveryQuery::Domains, own)]);
        let expected = LockoutPolicy { max_failures: 5, window: Some(Duration::from_secs(1800)), lockout: None };
        assert_eq!((alone.policy(), alone.clock_lead), (Some(expected), Some(ClockLead(4_500_000))));
        assert_eq!((alone.domain.netbios.as_str(), alone.gaps.len()), ("CORP", 0));

        let child: &[(&str, &str)] = &[("nETBIOSName", "EU"), ("dnsRoot", "eu.corp.example")];
        let domains =
            [&[("uPNSuffixes", "mail.example")][..], child, own].map(|answer| (PolicyDiscoveryQuery::Domains, answer));
        let forest = survey(&root, &domains);
        assert_eq!(forest.domain.suffixes, ["mail.example", "eu.corp.example"]);
        assert_eq!(
            (forest.domain.netbios.as_str(), forest.gaps.first()),
            ("CORP", Some(&UnprotectedReason::OtherDomains))
        );
        for (direction, gaps) in [("1", 0), ("2", 1), ("3", 1)] {
            assert_eq!(
                survey(&root, &[(PolicyDiscoveryQuery::Trusts, &[("trustDirection", direction)])]).gaps.len(),
                gaps
            );
        }
    }

    #[test]
    fn a_read_only_controller_is_detected_by_its_settings_or_its_capabilities() {
        let root = [("supportedCapabilities", ACTIVE_DIRECTORY), ("dsServiceName", "CN=NTDS Settings,CN=DC2")];
        let by_settings =
            |reported| survey(&root, &[(PolicyDiscoveryQuery::Role, &[("msDS-isRODC", reported)])]).is_read_only();
        assert_eq!(["TRUE", "FALSE"].map(by_settings), [true, false]);
        assert!(!survey(&root, &[]).is_read_only());

        let mut windows = entry(&root);
        windows.attributes[0].1.push(b"1.2.840.113556.1.4.1920".to_vec());
        assert!(begin(&windows, &Configured::default(), ASKED).unwrap().is_read_only());
    }

    #[test]
    fn the_pdc_emulator_is_known_only_on_windows_and_only_if_the_domain_names_it() {
        let is_pdc_emulator = |vendor, domain: &[(&str, &str)]| {
            let root = [("supportedCapabilities", ACTIVE_DIRECTORY), ("vendorName", vendor)];
            let domain = survey(&root, &[(PolicyDiscoveryQuery::DefaultPolicy, domain)]).domain;
            ["cn=ntds settings,cn=dc1", "CN=NTDS Settings,CN=DC2"].map(|name| domain.is_pdc_emulator(name))
        };
        let role = [("fSMORoleOwner", "CN=NTDS Settings,CN=DC1")];
        assert_eq!(is_pdc_emulator("", &role), [Some(true), Some(false)]);
        assert_eq!(is_pdc_emulator("", &[]), [None; 2]);
        assert_eq!(is_pdc_emulator("Samba Team (https://www.samba.org)", &role), [None; 2]);
    }

    #[test]
    fn kerberos_principals_indicate_free_ipa_unless_389_ds_counts_failures_itself() {
        let root = [("vendorName", "389 Project"), ("defaultNamingContext", "dc=corp")];
        let on = directory_server_389::POLICY_ATTRIBUTES.iter().map(|name| (*name, "3")).collect::<Vec<_>>();
        for (answers, kind) in [
            (vec![], Kind::DirectoryServer389),
            (vec![(PolicyDiscoveryQuery::Principal, &[][..])], Kind::FreeIpa),
            (vec![(PolicyDiscoveryQuery::Principal, &[("passwordRetryCount", "0")][..])], Kind::DirectoryServer389),
            (
                vec![(PolicyDiscoveryQuery::Principal, &[][..]), (PolicyDiscoveryQuery::DefaultPolicy, &on[..])],
                Kind::DirectoryServer389,
            ),
        ] {
            assert_eq!(survey(&root, &answers).kind, kind, "{answers:?}");
        }
    }

    #[test]
    fn policy_discovery_does_not_start_for_ad_lds_or_an_unknown_vendor() {
        let lightweight = entry(&[("supportedCapabilities", LIGHTWEIGHT)]);
        assert!(is_lightweight(&lightweight));
        for root in [lightweight, entry(&[("vendorName", "somebody")])] {
            assert_eq!(begin(&root, &Configured::default(), ASKED), None);
        }
    }
}
