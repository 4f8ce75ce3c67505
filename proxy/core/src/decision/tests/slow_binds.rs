//! Binds that the directory answers late or never.

use super::bind::Bind;
use super::site::Site;
use crate::account::Kind::{ActiveDirectory, DirectoryServer389, OpenLdap};
use crate::decision::step::{Protection, Step, StepResult};
use crate::store::{Conclusion, Outcome};

/// Returns true if the password is sent. The directory then neither answers nor counts it.
fn hangs(site: &mut Site, password: &'static str) -> bool {
    let mut bind = Bind::begin(site, "a", password).prepare(site);
    let is_sent = matches!(bind.step, Step::Send { .. });
    if is_sent {
        site.wait(70.0);
        bind.tell(site, StepResult::GaveUp);
    }
    is_sent
}

#[test]
fn guesses_that_get_no_answer_use_up_the_failure_budget_for_five_minutes() {
    for kind in [OpenLdap, DirectoryServer389, ActiveDirectory] {
        let site = &mut Site::soft(kind, 5);
        assert_eq!(["1", "2", "3", "4"].map(|guess| hangs(site, guess)), [true, true, false, false], "{kind:?}");
        site.wait(301.0);
        assert!(site.sends(9, "right"), "{kind:?}");
    }
}

#[test]
fn a_password_that_gets_no_answer_is_not_cached_as_a_rejection() {
    for mut site in [Site::soft(OpenLdap, 5), Site::reading(OpenLdap, 5)] {
        assert!(hangs(&mut site, "right"));
        assert!(site.sends(0, "right"));
    }
}

#[test]
fn a_bind_that_has_released_its_waiters_still_caches_its_rejection() {
    let site = &mut Site { protection: Protection::default(), ..Site::reading(OpenLdap, 5) };
    let [mut first, mut second, _third] = [(); 3].map(|()| Bind::begin(site, "a", "old"));
    first.flow.release_waiters(&site.cache, site.now, &mut first.out);
    assert_eq!((first.out.released.len(), &first.out.conclusion), (1, &Some(Conclusion::Fault)));
    assert!(matches!(second.tell(site, first.release()), Step::Send { .. }));
    assert!(first.send(site).out.released.is_empty());
    assert_eq!(site.bind("a", "old"), "remembered");
}

#[test]
fn an_overdue_bind_counts_toward_the_failure_budget_until_it_is_answered() {
    let site = &mut Site::soft(OpenLdap, 5);
    let overdue = ["1", "2"].map(|guess| {
        let mut bind = Bind::begin(site, "a", guess).prepare(site);
        assert!(bind.flow.count_as_failure(&site.cache, &mut bind.out));
        bind
    });
    assert!(site.sends(8, "3") && !site.sends(9, "4"));
    for bind in overdue {
        bind.send(site);
    }
    site.unlock();
    site.wait(3.0);
    assert!(site.sends(6, "5") && site.sends(7, "6"));
}

#[test]
fn an_overdue_bind_no_longer_counts_once_the_server_has_closed_its_connection() {
    let site = &mut Site::soft(OpenLdap, 5);
    for _ in 0..3 {
        let mut bind = Bind::begin(site, "a", "right").prepare(site);
        assert!(bind.flow.count_as_failure(&site.cache, &mut bind.out));
        bind.finish(site, Outcome::Fault);
    }
    assert!(site.sends(0, "right"));
}
