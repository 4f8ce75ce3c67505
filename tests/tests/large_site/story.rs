//! All users log in. Then every tenth user gets a new password, while that user's phone keeps sending the old one.
//! Finally, all members are replaced.

use std::time::Duration;

use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::wait::Stopwatch;

use crate::audit::Audited;
use crate::clients::Service;
use crate::directory::{self, HELP_DESK, Person, STAFF_PASSWORD};
use crate::help_desk::{self, CALLERS};
use crate::phones::{self, TRIES};
use crate::site::{AUDIT_INTERVAL_SECONDS, Site};
use crate::{costs, options};

#[test]
#[ignore = "takes minutes: make large-site"]
fn no_account_is_locked_and_the_help_desk_reports_are_accurate() {
    let accounts = options::accounts();
    let phones = accounts / 10;
    println!("\n{accounts} accounts, and {phones} phones that try {TRIES} times");
    let direct_locks = phones::locks_without_proxy(phones);
    let mut slapd = directory::start(accounts);
    costs::search_for_locks(&mut slapd);
    let mut site = Site::start(&slapd, 3, "");
    let mut service = site.service();
    let mut promises = Promises::default();

    let mut refused = everybody_logs_in(&site, &slapd, &mut service, accounts);
    directory::change_passwords(&slapd, phones);
    // Use many clients. The proxy delays the first login after a password change by 250 ms, so a few clients would need
    // minutes.
    refused += site.service().with_parallel_clients(64).log_in(0..phones, Person::second_password);

    let failed_before = help_desk::failed_binds(&site);
    let typists = phones..phones + phones / 10;
    for _ in 0..TRIES {
        service.log_in(typists.clone(), |_| "mistyped".to_owned());
        refused += site.service().with_parallel_clients(64).log_in(typists.clone(), Person::first_password);
    }
    std::thread::sleep(Duration::from_secs(3));
    let invented = help_desk::prevented_lockouts(&site);
    promises.judge(invented == 0, format!("{invented} lockouts are counted for {} people who mistype", typists.len()));

    let polling = Stopwatch::start();
    let poll = || phones::poll(&mut service, phones, TRIES);
    let odd_answers = costs::per_bind("a phone's try", &site, &slapd, phones * TRIES, poll);
    promises.judge(odd_answers == 0, format!("{odd_answers} tries of phones got another answer than 49"));
    let failed = help_desk::failed_binds(&site) - failed_before;
    promises.judge(failed == (phones + typists.len()) * TRIES, format!("the report has {failed} more failed binds"));
    costs::memory(&format!("with {phones} stale phones too"), &site);
    let before = help_desk::failed_binds(&site);
    println!("all members are replaced; the longest drain took {:.1?}", site.roll());
    let after = help_desk::failed_binds(&site);
    promises.judge(after == before, format!("the report has {after} of its {before} failed binds"));
    // There is one audit event for the first failure, one for each whole audit interval, and one for the remainder.
    let allowed_events = 2 + polling.elapsed().as_secs() / AUDIT_INTERVAL_SECONDS;
    judge_audit(&Audited::read(&site, phones), phones, allowed_events, &mut promises);
    judge_help_desk(&site, phones, direct_locks, &mut promises);
    let locks = directory::locks(&slapd);
    let failures = directory::failures(&slapd);
    promises.judge(locks == 0, format!("slapd has locked {locks} accounts, and counts {failures} failures"));

    refused += service.log_in(0..phones, Person::second_password);
    promises.judge(refused == 0, format!("{refused} right passwords were refused"));

    if options::keeps_running() {
        print_addresses(&site);
    }
    while options::keeps_running() {
        std::thread::park();
    }
    assert!(promises.broken.is_empty(), "{:#?}", promises.broken);
}

/// Collects violated guarantees, so that a failing run still prints all its measurements.
#[derive(Default)]
struct Promises {
    broken: Vec<String>,
}

impl Promises {
    fn judge(&mut self, holds: bool, figures: String) {
        println!("{}  {figures}", if holds { "ok  " } else { "FAIL" });
        if !holds {
            self.broken.push(figures);
        }
    }
}

/// Returns how many logins were refused.
fn everybody_logs_in(site: &Site, slapd: &Slapd, service: &mut Service, accounts: usize) -> usize {
    let tenth = accounts / 10;
    costs::memory("at the start", site);
    let mut refused = service.log_in(0..tenth, Person::first_password);
    costs::memory(&format!("with {tenth} accounts"), site);
    for (what, people) in [("a first login", tenth..accounts), ("a repeated login", 0..3 * tenth)] {
        refused += costs::per_bind(what, site, slapd, people.len(), || service.log_in(people, Person::first_password));
    }
    costs::memory(&format!("with {accounts} accounts"), site);
    refused
}

fn judge_audit(audited: &Audited, phones: usize, allowed_events: u64, promises: &mut Promises) {
    let events: u64 = audited.events().sum();
    let most = audited.events().max().unwrap_or_default();
    promises.judge(
        most <= allowed_events,
        format!("{events} audit events, up to {most} for one phone at one member ({allowed_events} allowed)"),
    );
    let counted = audited.failures();
    let miscounted = audited.miscounted_phones();
    promises.judge(
        miscounted == 0,
        format!("audit events count {counted} of {} failures, and are wrong for {miscounted} phones", phones * TRIES),
    );
}

fn judge_help_desk(site: &Site, phones: usize, direct_locks: usize, promises: &mut Promises) {
    let help_desk::Explained { findings, with_source } = help_desk::explain(site, phones);
    promises.judge(findings.get("oldPassword") == Some(&CALLERS), format!("explain finds {findings:?}"));
    promises.judge(
        with_source * 100 >= CALLERS * 95,
        format!("explain names the old password's source for {with_source} of {CALLERS} owners"),
    );
    let prevented = help_desk::prevented_lockouts(site);
    promises.judge(
        direct_locks > 0 && prevented.abs_diff(direct_locks) * 100 <= direct_locks * 5,
        format!("the report has {prevented} prevented lockouts; directly, slapd locks {direct_locks} accounts"),
    );
}

fn print_addresses(site: &Site) {
    let member = &site.members[0];
    println!("page: https://{}/status (sign in as {HELP_DESK} with the password {STAFF_PASSWORD:?})", member.page);
    println!("an owner: bindproxy explain {} --admin {}", Person(0).login(), member.proxy.admin_url());
    println!("The site runs until Ctrl-C, or `kill {}`.", std::process::id());
}
