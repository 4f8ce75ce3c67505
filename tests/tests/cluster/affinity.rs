//! `strategy: Affinity`: all members send a name to the same server, whatever their hashing keys are.

use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::lab::device::login;
use bindproxy_tests::lab::plan::Plan;
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::two_directories::TwoDirectories;

use crate::fixture::SOON;

const MEMBERS: usize = 3;

#[test]
fn members_pick_the_same_server_for_a_name_even_after_a_hashing_key_rotation() {
    let directories = TwoDirectories::start(&Settings { listens_everywhere: true, ..Settings::default() });
    let [one, other] = directories.0.each_ref().map(|server| server.endpoint().socket_address());
    let plan = Plan::new(MEMBERS, one).directory(other).section("upstreamPolicy", "strategy: Affinity");
    let mut lab = Lab::start(&plan);
    let names = directories.add_users("shared-out", 41);
    let guess = |lab: &Lab, round: &str| {
        for guess in 0..5 {
            for (index, name) in names.iter().enumerate() {
                assert_eq!(login(lab.pod((index + guess) % MEMBERS), name, &format!("{round}-{guess}")).0, 49);
            }
        }
    };
    guess(&lab, "before");
    let before = directories.counted_at(&names);
    assert!(before.contains(&0) && before.contains(&1), "{before:?}");

    let new = new_hash_key();
    for number in 0..MEMBERS {
        lab.pod_mut(number).rotate_hash_key(&new);
        lab.pod(number).reload();
        guess(&lab, &format!("rotation-{number}"));
    }
    lab.wait_until_whole(SOON);
    assert_eq!(directories.counted_at(&names), before);
}
