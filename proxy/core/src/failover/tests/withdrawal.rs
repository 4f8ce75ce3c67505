//! Tests which failures are withdrawn when a health check gets no answer.

use std::sync::Arc;
use std::time::Duration;

use super::super::view::BaseAnswer::{Entry, Fails, Missing, Unanswered};
use super::super::view::View;
use super::super::{Observer, ReachFailure};
use super::{Site, TIMEOUT, anonymous};
use crate::store::{Digest, NameKey, ProvisionalFailure, Stamp, StoreEffect, Verdict};
use crate::time::ProcessTick;

fn reject(site: &mut Site, level: u8, sent_at: ProcessTick) {
    let learned = StoreEffect::Learned {
        name: NameKey([1; 16]),
        digest: Digest([2; 16]),
        stamp: Stamp::from_bits(1),
        verdict: Arc::new(Verdict::invalid_credentials()),
        ttl: Duration::from_secs(900),
        level,
        password_version: None,
    };
    site.servers[0].address.note_provisional_failure(ProvisionalFailure::among(&[learned]).unwrap(), sent_at);
}

/// Returns `None` if no failure is withdrawn, or else whether the server also stops being suspect.
fn sweep(site: &mut Site) -> Option<bool> {
    let plan = site.address(0);
    let due = site.servers[0].address.sweep(&plan, false, true, site.now)?;
    (!due.failures.is_empty()).then_some(due.was_incomplete)
}

fn after(view: &View, level: u8, fault: impl Fn(&mut Site)) -> Option<bool> {
    let mut site = Site::showing(std::slice::from_ref(view));
    let now = site.now;
    reject(&mut site, level, now);
    fault(&mut site);
    assert_eq!(sweep(&mut site), None, "no check has been answered yet");
    site.check(std::slice::from_ref(view));
    sweep(&mut site)
}

#[test]
fn a_missed_check_withdraws_only_first_failures_and_leaves_the_server_suspect() {
    let view = anonymous(&[Entry]);
    let time_out = |site: &mut Site| site.fail(0, ReachFailure::Timeout, Observer::Check, 1);
    assert_eq!([0, 1, 2].map(|level| after(&view, level, time_out)), [None, Some(false), None]);
    assert_eq!(after(&view, 1, |site| site.check(&[anonymous(&[Unanswered(TIMEOUT)])])), Some(false));
    assert_eq!(after(&View::default(), 1, time_out), None, "a domain controller");
}

#[test]
fn a_restart_withdraws_only_the_first_failures_since_the_last_check() {
    let view = anonymous(&[Entry]);
    assert_eq!([0, 1, 2].map(|level| after(&view, level, |site| site.stop(0))), [None, Some(false), None]);
    let check_and_stop = |site: &mut Site| {
        site.check(std::slice::from_ref(&view));
        site.stop(0);
    };
    assert_eq!(after(&view, 1, check_and_stop), None);
}

#[test]
fn a_slow_rejection_is_withdrawn_if_its_bind_was_sent_before_the_end_of_the_missed_checks() {
    let mut site = Site::showing(&[anonymous(&[Entry])]);
    let while_unchecked = site.now;
    site.fail(0, ReachFailure::Timeout, Observer::Check, 1);
    site.check(&[anonymous(&[Entry])]);
    let withdrawn = [(site.now, 1), (while_unchecked, 2), (while_unchecked, 1)].map(|(sent_at, level)| {
        reject(&mut site, level, sent_at);
        sweep(&mut site)
    });
    assert_eq!(withdrawn, [None, None, Some(false)]);
}

#[test]
fn one_failing_suffix_withdraws_no_failure() {
    let view = anonymous(&[Missing, Missing]);
    assert_eq!(after(&view, 1, |site| site.check(&[anonymous(&[Missing, Fails(52)])])), None);
}

#[test]
fn a_rejection_that_arrives_after_its_server_has_filled_is_withdrawn_if_the_bind_was_sent_before() {
    let mut site = Site::showing(&[anonymous(&[Missing])]);
    let while_empty = site.now;
    site.check(&[anonymous(&[Entry])]);
    let withdrawn = [site.now, while_empty].map(|sent_at| {
        sweep(&mut site);
        reject(&mut site, 1, sent_at);
        sweep(&mut site).is_some()
    });
    assert_eq!(withdrawn, [false, true]);
}
