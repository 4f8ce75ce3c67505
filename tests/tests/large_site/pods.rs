//! The resource use of three members that have no state file, like the pods of a BindProxy.

use crate::clients::{self, PARALLEL_CLIENTS};
use crate::directory::{self, Person};
use crate::site::Site;
use crate::{costs, options};

#[test]
#[ignore = "a measurement: make large-site"]
fn measure_memory_after_all_users_have_logged_in() {
    let accounts = options::accounts();
    let slapd = directory::start(accounts);
    let site = Site::of_pods(&slapd);
    println!();
    for people in [0..accounts / 10, accounts / 10..accounts] {
        let what = format!("with {} accounts and no state file", people.end);
        assert_eq!(site.service().log_in(people, Person::first_password), 0);
        costs::memory(&what, &site);
    }
}

#[test]
#[ignore = "a measurement: make large-site"]
fn measure_the_cpu_time_of_a_cached_rejection_with_500_names() {
    const NAMES: usize = 500;
    const REFUSALS: usize = 90_000;
    let slapd = directory::start(NAMES);
    let site = Site::of_pods(&slapd);
    assert_eq!(site.service().log_in(0..NAMES, Person::first_password), 0);
    let refuse = |binds: usize| {
        let connect = || site.members.iter().map(|member| member.proxy.endpoint().connect()).collect::<Vec<_>>();
        clients::in_parallel(PARALLEL_CLIENTS, 0..binds, connect, |members, number| {
            members[number % 3].bind(&Person(number % NAMES).dn(), "old") == 49
        })
    };
    println!();
    assert_eq!(refuse(3 * NAMES), 3 * NAMES);
    for _ in 0..3 {
        assert_eq!(
            costs::per_bind("a refusal among 500 names", &site, &slapd, REFUSALS, || refuse(REFUSALS)),
            REFUSALS
        );
    }
}
