//! Names that log in although the service account finds no entry for them.
//!
//! A single such name is usually a root DN, and an entry that is briefly missing has not been replicated yet. So
//! accounts are reported as hidden only for several names in the same naming context that a later policy discovery
//! cannot find either.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_codec::dn::Dn;
use bindproxy_codec::name::FoldedName;
use bindproxy_status::UnprotectedReason;

use super::directory::Directory;
use super::suffixes;
use crate::time::ProcessTick;

const NAMES_FOR_GAP: usize = 3;
/// Each tracked name adds one search to every periodic policy discovery.
const MAX_NAMES_PER_AREA: usize = 6;
/// The names that may be root DNs have their own limit, or they would leave no room for hidden accounts.
const MAX_ROOT_DNS: usize = 32;
const MAX_NAME_LENGTH: usize = 1_024;
/// How long an entry must stay invisible to count.
pub const CONFIRMATION_DELAY: Duration = Duration::from_secs(10);
const KEPT_FOR: Duration = Duration::from_secs(86_400);

/// Why a name that has logged in may have no visible entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sign {
    /// The account read before the login found no entry, or was denied.
    NotFound,
    /// The login needed no account read, and no earlier read is known to have found the entry, as after a restart.
    NeverFound,
}

/// A successful login whose entry may be invisible.
#[derive(Clone, Copy, Debug)]
pub struct Login<'a> {
    pub name: &'a [u8],
    pub sign: Sign,
    /// True if the response had the password policy control, which slapd sends only for an entry under ppolicy.
    pub has_policy_control: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Area {
    NamingContext(usize),
    Elsewhere,
    /// The proxy is not expected to find this name.
    Exempt,
}

#[derive(Debug)]
struct Witness {
    name: Arc<[u8]>,
    folded: Box<[u8]>,
    last_login: ProcessTick,
    /// The first and the last search that found no entry.
    missing: Option<(ProcessTick, ProcessTick)>,
    area: Area,
    /// False for an OpenLDAP name if there is no evidence that it has an entry under ppolicy.
    has_policy: bool,
}

impl Witness {
    fn parent(&self) -> &[u8] {
        self.folded.splitn(2, |octet| *octet == b',').nth(1).unwrap_or_default()
    }
}

/// The names that have logged in at one server although the service account finds no entry for them.
#[derive(Debug, Default)]
pub struct InvisibleLogins(Vec<Witness>);

impl InvisibleLogins {
    /// Notes a successful login. Returns true if the policy discovery should run soon, to look for the missing entries.
    pub fn note_login(&mut self, login: Login<'_>, directory: &Directory, now: ProcessTick) -> bool {
        let Login { name, sign, has_policy_control } = login;
        let has_policy = has_policy_control || !directory.kind.has_root_dn_per_database();
        let folded = FoldedName::new(name);
        if let Some(known) = self.0.iter_mut().find(|it| *it.folded == *folded.as_bytes()) {
            known.has_policy |= has_policy;
            // The policy discovery does not search for a name that the proxy is not expected to find. The record of
            // such a name is refreshed only by an account read that finds no entry, and otherwise expires.
            if known.area != Area::Exempt || sign == Sign::NotFound {
                known.last_login = now;
            }
            return false;
        }
        let area = Area::of(name, directory);
        let missing = (sign == Sign::NotFound).then_some((now, now));
        if name.len() > MAX_NAME_LENGTH || (area == Area::Exempt && missing.is_none()) {
            return false;
        }
        let witness =
            Witness { name: name.into(), folded: folded.as_bytes().into(), last_login: now, missing, area, has_policy };
        let may_be_root_dn = self.may_be_root_dn(&witness);
        let is_rival = |it: &Witness| it.area == area && self.may_be_root_dn(it) == may_be_root_dn;
        let limit = if may_be_root_dn { MAX_ROOT_DNS } else { MAX_NAMES_PER_AREA };
        if self.0.iter().filter(|it| is_rival(it)).count() >= limit {
            let unproven = self.0.iter().position(|it| is_rival(it) && it.missing.is_none());
            let Some(place) = unproven.filter(|_| missing.is_some()) else { return false };
            self.0.remove(place);
        }
        let was_pending = self.is_pending(now);
        self.0.push(witness);
        !was_pending && self.is_pending(now)
    }

    /// Returns the names that a policy discovery of `directory` should search for.
    pub fn begin_survey(&mut self, directory: &Directory, now: ProcessTick) -> Vec<Arc<[u8]>> {
        self.0.retain(|it| now.since(it.last_login) < KEPT_FOR);
        for witness in &mut self.0 {
            witness.area = Area::of(&witness.name, directory);
        }
        self.0.iter().filter(|it| it.area != Area::Exempt).map(|it| it.name.clone()).collect()
    }

    pub fn note_search(&mut self, name: &[u8], is_found: bool, now: ProcessTick) {
        self.0.retain(|it| !is_found || *it.name != *name);
        for witness in self.0.iter_mut().filter(|it| *it.name == *name) {
            witness.missing = Some((witness.missing.map_or(now, |(first, _)| first), now));
        }
    }

    /// Returns the names for which a search has found no entry.
    pub fn names(&self) -> Vec<Arc<[u8]>> {
        self.0.iter().filter(|it| it.missing.is_some()).map(|it| it.name.clone()).collect()
    }

    pub fn is_gap(&self) -> bool {
        self.has_several(CONFIRMATION_DELAY)
    }

    /// Returns true if accounts are hidden from the service account and the directory may lock them. At a slapd without
    /// ppolicy, only a backend could lock them, and `lockoutPolicy` would say so.
    pub fn is_risk(&self, directory: &Directory) -> bool {
        let has_policy = !directory.policies.named.is_empty() || self.0.iter().any(|it| it.has_policy);
        self.is_gap() && (has_policy || directory.policy().is_some() || directory.passes_through)
    }

    /// Glued databases share a naming context, but each has its root DN below its own suffix.
    fn may_be_root_dn(&self, witness: &Witness) -> bool {
        let is_sibling = |other: &Witness| other.folded != witness.folded && other.parent() == witness.parent();
        !witness.has_policy && !self.0.iter().any(is_sibling)
    }

    /// Returns true if running the policy discovery early could confirm that accounts are hidden. This state expires
    /// soon, because a slow discovery may never reach these names.
    pub fn is_pending(&self, now: ProcessTick) -> bool {
        let is_recent = |it: &Witness| it.missing.is_some_and(|(first, _)| now.since(first) < 3 * CONFIRMATION_DELAY);
        self.has_several(Duration::ZERO) && !self.is_gap() && self.0.iter().any(is_recent)
    }

    fn has_several(&self, missing_for: Duration) -> bool {
        let counts = |it: &&Witness| {
            it.area != Area::Exempt
                && it.missing.is_some_and(|(first, last)| last.since(first) >= missing_for)
                && !self.may_be_root_dn(it)
        };
        let counted = || self.0.iter().filter(counts);
        counted().any(|one| counted().filter(|other| other.area == one.area).count() >= NAMES_FOR_GAP)
    }
}

impl Area {
    fn of(name: &[u8], directory: &Directory) -> Self {
        let Some(dn) = Dn::parse(name) else {
            // An account of another domain in the forest may have this domain's name as its UPN suffix.
            let prefix = name.iter().position(|octet| *octet == b'\\').map(|end| &name[..end]);
            let is_own =
                directory.domain.names().any(|own| prefix.is_some_and(|it| it.eq_ignore_ascii_case(own.as_bytes())));
            let may_be_foreign = directory.gaps.contains(&UnprotectedReason::OtherDomains) && !is_own;
            return if may_be_foreign || suffixes::excludes_accounts(directory) {
                Self::Exempt
            } else {
                Self::Elsewhere
            };
        };
        let is_within = |base: &str| Dn::parse(base).is_some_and(|base| dn.is_within(&base));
        let folded = String::from_utf8_lossy(dn.folded().as_bytes());
        let is_administrative = !folded.contains(',')
            || is_within("cn=config")
            || (directory.kind.has_system_accounts() && folded.contains(",cn=sysaccounts,cn=etc,"));
        let is_excluded = directory.has_configured_bases && !directory.base_dns.iter().any(|base| is_within(base));
        if is_administrative || is_excluded || is_of_other_domain(&folded, directory) {
            return Self::Exempt;
        }
        let contexts = directory.naming_contexts.iter().enumerate().filter(|(_, context)| is_within(context));
        contexts
            .max_by_key(|(_, context)| context.len())
            .map_or(Self::Elsewhere, |(number, _)| Self::NamingContext(number))
    }
}

/// Returns true for an account of another domain in the forest or of a trusted one, which no access rule could show.
fn is_of_other_domain(folded: &str, directory: &Directory) -> bool {
    if directory.kind.has_compat_tree() {
        return folded.contains(",cn=compat,") && folded.contains('@');
    }
    let labels: Vec<&str> = folded.split(',').filter_map(|part| part.strip_prefix("dc=")).collect();
    directory.gaps.contains(&UnprotectedReason::OtherDomains)
        && !labels.join(".").eq_ignore_ascii_case(&directory.domain.dns)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::Kind;

    fn directory(kind: Kind) -> Directory {
        let contexts = ["dc=a", "dc=b", "dc=c"].map(str::to_owned).to_vec();
        Directory { base_dns: contexts.clone(), naming_contexts: contexts, ..Directory::new(kind, None) }
    }

    fn survey(logins: &mut InvisibleLogins, directory: &Directory, seconds: u64, is_found: bool) -> bool {
        let now = ProcessTick(seconds * 1_000);
        for name in logins.begin_survey(directory, now) {
            logins.note_search(&name, is_found, now);
        }
        logins.is_gap()
    }

    fn login(name: &str, sign: Sign) -> Login<'_> {
        Login { name: name.as_bytes(), sign, has_policy_control: true }
    }

    fn after(names: &[&str], sign: Sign, directory: &Directory) -> InvisibleLogins {
        let mut logins = InvisibleLogins::default();
        for name in names {
            logins.note_login(login(name, sign), directory, ProcessTick(0));
        }
        logins
    }

    const THREE: [&str; 3] = ["uid=1,dc=b", "uid=2,dc=b", "uid=3,dc=b"];

    #[test]
    fn accounts_hidden_from_the_service_account_are_reported_if_there_are_several_until_found_or_expired() {
        let directory = directory(Kind::OpenLdap);
        for (end, is_found) in [(70, true), (86_400, false)] {
            let mut logins = after(&THREE, Sign::NotFound, &directory);
            assert!(logins.is_pending(ProcessTick(0)) && logins.names().len() == 3);
            assert_eq!([1, 10].map(|at| survey(&mut logins, &directory, at, false)), [false, true]);
            assert!(!survey(&mut logins, &directory, end, is_found) && logins.names().is_empty());
        }
    }

    #[test]
    fn a_logged_in_name_counts_as_hidden_from_the_service_account_only_after_a_search_finds_no_entry() {
        let directory = directory(Kind::OpenLdap);
        let mut logins = after(&THREE, Sign::NeverFound, &directory);
        assert!(logins.names().is_empty() && !logins.is_pending(ProcessTick(0)));
        assert_eq!([60, 70].map(|at| survey(&mut logins, &directory, at, false)), [false, true]);
    }

    #[test]
    fn administrators_and_excluded_accounts_are_not_reported_as_hidden_from_the_service_account() {
        let narrow =
            Directory { has_configured_bases: true, base_dns: vec!["dc=a".into()], ..directory(Kind::OpenLdap) };
        let system = [1, 2, 3].map(|number| format!("uid={number},cn=sysaccounts,cn=etc,dc=a"));
        let mut forest = directory(Kind::ActiveDirectory);
        forest.domain.dns = "a".to_owned();
        forest.gaps.insert(UnprotectedReason::OtherDomains);
        let trusted = [1, 2, 3].map(|number| format!("uid={number}@ad.example,cn=users,cn=compat,dc=a"));
        for (names, directory) in [
            (["cn=1,dc=child,dc=a", "cn=2,dc=child,dc=a", "cn=3,dc=child,dc=a"], forest.clone()),
            (["1@child.a", "2@child.a", "3@child.a"], forest),
            (trusted.each_ref().map(String::as_str), directory(Kind::FreeIpa)),
            (["cn=admin,dc=a", "cn=admin,dc=b", "cn=admin,dc=c"], directory(Kind::OpenLdap)),
            (["cn=admin,dc=a", "CN=Admin, DC=A", "cn=admin, dc=a"], directory(Kind::OpenLdap)),
            (["cn=Directory Manager", "cn=manager 2", "cn=manager 3"], directory(Kind::OpenDj)),
            (["cn=1,cn=config", "cn=2,cn=config", "cn=3,cn=config"], directory(Kind::DirectoryServer389)),
            (system.each_ref().map(String::as_str), directory(Kind::FreeIpa)),
            (THREE, narrow),
        ] {
            assert!(!survey(&mut after(&names, Sign::NotFound, &directory), &directory, 60, false), "{names:?}");
        }
    }

    #[test]
    fn non_dn_bind_names_count_as_hidden_accounts_unless_they_may_be_outside_the_base_dns_or_domain() {
        for (base, has_trust, names, is_gap) in [
            ("DC=A", false, ["1@a", "2@a", "3@a"], true),
            ("ou=staff,dc=a", false, ["1@a", "2@a", "3@a"], false),
            ("dc=a", true, ["1@a", "2@a", "3@a"], false),
            ("dc=a", true, [r"A\1", r"A\2", r"A\3"], true),
        ] {
            let base_dns = vec![base.to_owned()];
            let mut domain = Directory { has_configured_bases: true, base_dns, ..directory(Kind::ActiveDirectory) };
            domain.domain.dns = "a".to_owned();
            domain.gaps.extend(has_trust.then_some(UnprotectedReason::OtherDomains));
            assert_eq!(survey(&mut after(&names, Sign::NotFound, &domain), &domain, 60, false), is_gap, "{names:?}");
        }
    }

    #[test]
    fn root_dns_of_glued_databases_neither_cause_nor_mask_a_report_of_hidden_accounts() {
        let directory = directory(Kind::OpenLdap);
        let mut logins = InvisibleLogins::default();
        let roots: Vec<String> = (0..9).map(|number| format!("cn=root{number},ou={number},dc=b")).collect();
        for (names, is_gap) in [(roots.iter().map(String::as_str).collect(), false), (THREE.to_vec(), true)] {
            for name in names {
                let login = Login { has_policy_control: false, ..login(name, Sign::NotFound) };
                logins.note_login(login, &directory, ProcessTick(0));
            }
            assert_eq!(survey(&mut logins, &directory, 60, false), is_gap);
        }
    }

    #[test]
    fn in_a_full_list_of_possibly_hidden_accounts_names_that_a_search_missed_replace_unchecked_names() {
        let directory = directory(Kind::OpenLdap);
        let many: Vec<String> = (10..1_000).map(|number| format!("uid={number},dc=b")).collect();
        let mut logins = after(&many.iter().map(String::as_str).collect::<Vec<_>>(), Sign::NeverFound, &directory);
        let requests = THREE.map(|name| logins.note_login(login(name, Sign::NotFound), &directory, ProcessTick(0)));
        assert_eq!((requests, logins.0.len()), ([false, false, true], MAX_NAMES_PER_AREA));
    }
}
