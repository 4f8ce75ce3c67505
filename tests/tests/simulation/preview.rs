//! Months of users, typos, phones, and attacks, with the soft lockout preview and with soft lockout.

use bindproxy_simulation::preview::Comparison;

use super::chosen_seeds;

const MONTHS: u64 = 20;

fn compare(has_other_systems: bool) -> Comparison {
    let mut comparison = Comparison::default();
    chosen_seeds().unwrap_or(0..MONTHS).for_each(|seed| comparison.add_month(seed, has_other_systems));
    println!("{comparison:?}");
    assert_eq!(comparison.missed_users, []);
    let Comparison { preventable_lockouts, external_lockouts, lockouts_without_soft_lockout, .. } = comparison;
    assert!(preventable_lockouts + external_lockouts <= lockouts_without_soft_lockout);
    comparison
}

#[test]
fn the_preview_names_every_user_whose_correct_password_soft_lockout_rejects() {
    let comparison = compare(false);
    assert_eq!(comparison.external_lockouts, 0);
    assert!(comparison.users < 100 || comparison.rejected_users > comparison.users / 20);
}

#[test]
fn the_preview_names_these_users_also_if_failures_bypass_the_proxy() {
    let comparison = compare(true);
    assert!(comparison.users < 100 || comparison.external_lockouts > 0);
}
