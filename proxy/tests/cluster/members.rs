//! Members share failed binds, and notice when one of them joins, leaves or dies.

use bindproxy_directory::Match;
use bindproxy_directory::client::Client;
use bindproxy_testkit::wait::{PATIENCE, eventually};
use tokio::task::JoinSet;

use super::world::{ALICE, Member, cluster, directory};

fn sum(members: &[Member], series: &str) -> f64 {
    members.iter().map(|member| member.metric(series)).sum()
}

#[tokio::test]
async fn a_bind_that_failed_at_one_member_is_answered_from_the_cache_by_all() {
    let directory = directory().await;
    let members = cluster(3, "Lease", &directory).await;
    assert_eq!(members[0].bind(ALICE, "stale").await, 49);
    eventually("the entry is everywhere", || members.iter().all(|member| member.entries() == 1)).await;
    for member in &members {
        assert_eq!(member.bind(ALICE, "stale").await, 49);
    }
    assert_eq!(directory.failures(ALICE), 1);
    assert_eq!(members[1].metric("bindproxy_cache_insertions_total{origin=\"cluster\"}"), 1.0);
    assert_eq!(members[1].metric("bindproxy_cache_insertions_total{origin=\"local\"}"), 0.0);
    assert_eq!(members[2].bind(ALICE, "alicepw").await, 0, "the right password is never refused");
    members.into_iter().for_each(Member::stop);
    directory.stop().await;
}

#[tokio::test]
async fn a_failure_is_gossiped_without_waiting_for_the_periodic_cache_comparison() {
    const FAILURES: usize = 20;
    let directory = directory().await;
    let members = cluster(2, "Local", &directory).await;
    for number in 1..=FAILURES {
        assert_eq!(members[0].bind(&format!("uid=nobody{number},dc=example,dc=org"), "x").await, 49);
        eventually("the entry is there", || members[1].entries() == number).await;
    }
    assert!(sum(&members, "bindproxy_cluster_syncs_total{result=\"differed\"}") < FAILURES as f64);
    members.into_iter().for_each(Member::stop);
    directory.stop().await;
}

#[tokio::test]
async fn identical_binds_with_the_right_password_all_succeed() {
    let directory = directory().await;
    let members = cluster(3, "Strict", &directory).await;
    let hold = directory.hold(Match::bind().named(ALICE));
    let mut logins = JoinSet::new();
    for attempt in 0..12 {
        let address = members[attempt % 3].ldap();
        logins.spawn(async move { Client::connect(address).await.unwrap().bind(ALICE, "alicepw").await.unwrap().0 });
    }
    eventually("all binds have arrived", || sum(&members, "bindproxy_cache_lookups_total{result=\"miss\"}") == 12.0)
        .await;
    hold.release();
    assert!(logins.join_all().await.into_iter().all(|code| code == 0));
    assert_eq!(directory.binds(ALICE), 12, "each session binds for itself");
    members.into_iter().for_each(Member::stop);
    directory.stop().await;
}

#[tokio::test]
async fn members_with_local_coordination_share_failures_without_asking_a_coordinating_member() {
    let directory = directory().await;
    let members = cluster(2, "Local", &directory).await;
    assert_eq!(members[0].bind(ALICE, "stale").await, 49);
    eventually("the entry is there", || members[1].entries() == 1).await;
    assert_eq!(members[1].bind(ALICE, "stale").await, 49);
    assert_eq!(directory.failures(ALICE), 1);
    assert_eq!(sum(&members, "bindproxy_cluster_leases_total{result=\"granted\"}"), 0.0);
    members.into_iter().for_each(Member::stop);
    directory.stop().await;
}

#[tokio::test]
async fn a_query_reaches_all_members_and_names_those_that_do_not_answer() {
    let directory = directory().await;
    let members = cluster(3, "Lease", &directory).await;
    let handle = members[0].server.shared.gate.cluster().unwrap().clone();
    let gathered = handle.gather(None, PATIENCE).await;
    let mut answered: Vec<String> = gathered.answers.into_iter().map(|(name, _)| name).collect();
    answered.sort();
    assert_eq!((answered, gathered.missing), (vec!["corp-1".to_owned(), "corp-2".to_owned()], Vec::new()));
    // To the others, stopping its cluster thread looks like a crash: it does not announce that it is leaving.
    members[2].server.shared.gate.cluster().unwrap().stop();
    eventually("it is suspected", || members[0].metric("bindproxy_cluster_peers{state=\"suspect\"}") == 1.0).await;
    eventually("it is cut off", || members[0].metric("bindproxy_cluster_links{direction=\"out\"}") == 1.0).await;
    let gathered = handle.gather(None, PATIENCE).await;
    assert_eq!((gathered.answers.len(), gathered.missing), (1, vec!["corp-2".to_owned()]));
    members.into_iter().for_each(Member::stop);
    directory.stop().await;
}

#[tokio::test]
async fn with_strict_coordination_the_only_remaining_member_takes_over_coordinating_all_login_names() {
    let directory = directory().await;
    let mut members = cluster(2, "Strict", &directory).await;
    let gone = members.pop().unwrap();
    gone.server.shared.gate.cluster().unwrap().stop();
    for number in 0..8 {
        let name = format!("uid=somebody{number},dc=example,dc=org");
        assert_eq!(members[0].bind(&name, "x").await, 49, "a name of the lost one finds another owner");
    }
    gone.stop();
    members.into_iter().for_each(Member::stop);
    directory.stop().await;
}

mod slow {
    use std::sync::Arc;

    use bindproxy_testkit::cluster::Cluster;
    use bindproxy_testkit::scratch::Scratch;
    use bindproxy_testkit::wait::until_true;

    use super::super::world::{CLUSTER, start};
    use super::*;

    /// Slow, because the first member waits for the second until its join times out.
    #[tokio::test]
    #[ignore = "make test-slow"]
    async fn a_new_member_gets_the_whole_cache_before_serving_and_a_leaving_member_is_not_suspected_of_failure() {
        let directory = directory().await;
        let files = Arc::new(Scratch::new("members"));
        let cluster = Cluster::new(files.path(), CLUSTER, 2);
        let first = start(&cluster.member(0), &directory, &files);
        assert!(Client::connect(first.ldap()).await.is_err(), "no client is let in before the end of the join");
        until_true("the first one has waited long enough", 2 * PATIENCE, || first.is_open());
        assert_eq!(first.metric("bindproxy_cluster_joined{complete=\"false\"}"), 1.0, "and says that it was alone");
        for number in 0..50 {
            assert_eq!(first.bind(&format!("uid=nobody{number},dc=example,dc=org"), "x").await, 49);
        }
        let late = start(&cluster.member(1), &directory, &files);
        eventually("the late one is open", || late.is_open()).await;
        assert_eq!(late.entries(), 50);
        assert_eq!(late.metric("bindproxy_cluster_joined{complete=\"true\"}"), 1.0);
        eventually("both dial each other", || first.metric("bindproxy_cluster_links{direction=\"out\"}") == 1.0).await;
        // The first member hands over a failure even if it records it just before leaving.
        assert_eq!(first.bind(ALICE, "stale").await, 49);
        first.stop();
        assert_eq!(late.entries(), 51);
        eventually("it is known to have left", || late.metric("bindproxy_cluster_peers{state=\"left\"}") == 1.0).await;
        assert_eq!(late.metric("bindproxy_cluster_peers{state=\"suspect\"}"), 0.0);
        assert_eq!(late.bind(ALICE, "stale").await, 49);
        assert_eq!(directory.failures(ALICE), 1);
        late.stop();
        directory.stop().await;
    }
}
