//! A site that has run 0.5.0 with `directory` and a written policy, although that release cannot read OpenDJ.

use std::path::PathBuf;

use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::guessing::{GUESSER, OWNER, RIGHT, guess, login_from, start};
use bindproxy_tests::proxy::binary;
use bindproxy_tests::releases;

use super::SERVER;
use super::site::{SHORT_TTLS, Site, says_safe, settle};

fn old_and_new() -> [PathBuf; 2] {
    [releases::since("085b858")[0].binary(), binary()]
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn without_the_aci_the_same_binds_reach_the_directory() {
    let site = Site::without_aci(&SERVER, "reader-without-aci");
    SERVER.add_subentry("administrator", &[("pwdMaxFailure", "2")]);
    let mut number = 0;
    let [old, new] = old_and_new().map(|program| {
        number += 1;
        let proxy = start(&site.soft_lockout().section("cache", SHORT_TTLS).program(&program));
        let front = proxy.endpoint();
        let dn = site.add_known_account(&format!("unread{number}"), &front);
        let mut seen = Vec::new();
        let mut send =
            |source, password: &str| seen.push((login_from(source, &front, &dn, password), SERVER.failures(&dn)));
        for _ in 0..3 {
            send(OWNER, "old");
            settle();
        }
        send(OWNER, RIGHT);
        (0..20).for_each(|number| send(GUESSER, &format!("guess-{number}")));
        send(OWNER, RIGHT);
        (0..100).for_each(|number| send(GUESSER, &format!("another-{number}")));
        send(GUESSER, RIGHT);
        assert!(!says_safe(&proxy));
        seen
    });
    assert_eq!(new, old);
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn old_and_new_members_share_one_budget() {
    let site = Site::new(&SERVER, "reader-of-two-releases");
    let cluster = Cluster::new(&site.files.join("cluster"), "opendj/corp", 2);
    let programs = old_and_new();
    let members = [0, 1].map(|number| {
        let member = cluster.member(number).with_coordination("Strict");
        site.soft_lockout().member(&member, "firstTTLSeconds: 60").program(&programs[number]).start()
    });
    for member in &members {
        member.wait_for_gauge("bindproxy_cluster_peers", &[("state", "alive")], 1.0);
    }
    for (case, [login, first, second]) in [[0, 0, 1], [0, 1, 0], [1, 0, 1], [1, 1, 0]].into_iter().enumerate() {
        let [login, first, second] = [login, first, second].map(|number| members[number].endpoint());
        let dn = site.add_known_account(&format!("mixed{case}"), &login);
        assert_eq!([&first, &second].map(|front| login_from(GUESSER, front, &dn, "old")), [49; 2]);
        assert_eq!(SERVER.failures(&dn), 1, "{dn}");
        guess(&first, &dn, 0..8);
        guess(&second, &dn, 8..16);
        assert!(SERVER.failures(&dn) <= 3, "{dn}: {}", SERVER.failures(&dn));
        assert_eq!([&second, &first].map(|front| login_from(OWNER, front, &dn, RIGHT)), [0; 2], "{dn}");
    }
}
