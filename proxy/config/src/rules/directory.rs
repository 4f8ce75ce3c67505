//! Rules for `directory` and `softLockout`.

use bindproxy_codec::search::Filter;

use super::{filters, names};
use crate::problem::Report;
use crate::tree::element;
use crate::{Config, Coordination, Directory, People, SoftLockout};

pub(super) fn check(directory: &Directory, report: &mut Report) {
    let Directory {
        bind_dn,
        bind_dn_file,
        password_file,
        base_dns,
        people,
        check_seconds: _,
        pass_through_authentication: _,
    } = directory;
    let account = match (bind_dn, bind_dn_file) {
        (Some(_), Some(_)) => {
            let remedy = "keep one of them";
            report.problem("directory.bindDNFile", &["directory.bindDN"], "bindDN names the account too", remedy);
            Some("directory.bindDNFile")
        }
        (None, Some(_)) => Some("directory.bindDNFile"),
        (Some(_), None) => Some("directory.bindDN"),
        (None, None) => None,
    };
    match (account, password_file) {
        (Some(account), None) => report.problem(
            account,
            &["directory.passwordFile"],
            "the account has no password",
            "set passwordFile to the file that contains its password",
        ),
        (None, Some(_)) => report.problem(
            "directory.passwordFile",
            &["directory.bindDN"],
            "the password has no account",
            "set bindDN to the account's name, or remove this field to read anonymously",
        ),
        (Some(_), Some(_)) | (None, None) => {}
    }
    self::people(people, report);
    let empty = |text: &str| text.trim().is_empty();
    if bind_dn.as_deref().is_some_and(empty) {
        report.problem(
            "directory.bindDN",
            &[],
            "the name is empty",
            "specify the name of an account, or remove bindDN and passwordFile to read anonymously",
        );
    }
    if bind_dn.as_deref().is_some_and(|name| name.ends_with('\n')) {
        let cause = "it ends with the line break of its block, which is sent too";
        report.warning("directory.bindDN", &[], cause, "put the name on one line, in quotes");
    }
    if let Some((cause, remedy)) = bind_dn.as_deref().filter(|name| !empty(name)).and_then(names::escaped) {
        report.problem("directory.bindDN", &[], cause, remedy);
    }
    names::bases(base_dns, report);
}

fn people(people: &People, report: &mut Report) {
    let People { filter, name_attributes, display_name_attribute } = people;
    let path = "directory.people.filter";
    if let Err(error) = Filter::parse(filter) {
        report.problem(path, &[], error.to_string(), "use a filter such as `(objectClass=person)`");
    }
    let remedy = "use a filter that matches all users, such as `(objectClass=person)`, and list the login attribute \
        in directory.people.nameAttributes";
    filters::check_placeholders(path, filter, remedy, report);
    if name_attributes.is_empty() {
        let remedy = "list the attributes that identify users, such as `[uid, mail, cn]`";
        report.problem("directory.people.nameAttributes", &[], "there is no attribute to search", remedy);
    }
    let fields = std::iter::once(("directory.people.displayNameAttribute".to_owned(), display_name_attribute));
    let names = name_attributes.iter().enumerate();
    let fields = fields.chain(names.map(|(at, name)| (element("directory.people.nameAttributes", at), name)));
    for (path, _) in fields.filter(|(_, name)| !is_attribute(name)) {
        report.problem(path, &[], "this is not the name of an attribute", "use a name such as `uid`");
    }
}

fn is_attribute(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b';'))
}

pub(super) fn soft_lockout(settings: &SoftLockout, config: &Config, report: &mut Report) {
    let SoftLockout { reserve, extra_guesses: _, unresolved_names: _ } = settings;
    if config.directory.is_none() {
        let remedy = "configure directory, so that the proxy can read the failure count";
        report.problem("softLockout", &["directory"], "it needs directory", remedy);
    }
    let max_failures = config.lockout_policy.as_ref().map(|policy| policy.max_failures);
    if let Some(max_failures @ 2..) = max_failures {
        report.allow("softLockout.reserve", 1..=max_failures - 1);
    }
    if let Some(max_failures @ 1..) = max_failures
        && *reserve >= max_failures
    {
        let remedy = match max_failures {
            1 => "remove softLockout, because the first failure locks an account".to_owned(),
            _ => format!("use 1 to {}", max_failures - 1),
        };
        let cause = format!("{reserve} leaves nothing of {max_failures} failures");
        report.problem("softLockout.reserve", &["lockoutPolicy.maxFailures"], cause, remedy);
    }
    if config.cluster.is_none() && config.cache.state_file.is_none() {
        let cause = "after a restart no password is known-good, so a user may be rejected during an attack";
        report.warning("softLockout", &["cache.stateFile"], cause, "set cache.stateFile");
    }
    if config.cluster.as_ref().is_some_and(|cluster| cluster.coordination == Coordination::Local) {
        report.problem(
            "cluster.coordination",
            &["softLockout"],
            "with softLockout, members would forward attempts at the same time",
            "use Lease or Strict",
        );
    }
}
