//! The admin API of one member, with data from all members.

use std::time::Duration;

use bindproxy_testkit::scrape;
use bindproxy_testkit::wait::eventually;
use serde_json::{Value, json};

use super::world::{ALICE, Member, cluster, directory};

impl Member {
    fn get(&self, path: &str) -> Value {
        let (code, body) = scrape::get(self.server.admin_address(), path).unwrap();
        assert_eq!(code, 200, "{body}");
        serde_json::from_str(&body).unwrap()
    }

    fn flush(&self, name: &str, expected: u16) -> Value {
        let (address, body) = (self.server.admin_address(), json!({ "name": name }));
        let (code, body) = scrape::post_as(address, "", "/api/v1/flush", &body).unwrap();
        assert_eq!(code, expected, "{body}");
        serde_json::from_str(&body).unwrap()
    }
}

#[tokio::test(flavor = "current_thread")]
async fn the_admin_api_of_any_member_answers_for_the_whole_cluster() {
    let directory = directory().await;
    let mut members = cluster(3, "Lease", &directory).await;
    eventually("all have dialled each other", || {
        members.iter().all(|member| member.metric("bindproxy_cluster_links{direction=\"out\"}") == 2.0)
    })
    .await;
    for times in [1, 2, 3] {
        for _ in 0..times {
            assert_eq!(members[times - 1].bind(ALICE, "stale").await, 49);
        }
        eventually("the entry is everywhere", || members.iter().all(|member| member.entries() == 1)).await;
    }
    assert_eq!(directory.failures(ALICE), 1);

    let status = members[0].get("/api/v1/status");
    assert_eq!(status["cluster"]["node"], "corp-0");
    assert_eq!(status["cluster"]["members"].as_array().map(Vec::len), Some(2));
    assert_eq!(status["cluster"]["members"][0]["state"], "alive");

    let offenders = members[1].get("/api/v1/offenders");
    assert_eq!(offenders["offenders"].as_array().map(Vec::len), Some(1), "{offenders}");
    let alice = &offenders["offenders"][0];
    assert_eq!(
        (&alice["name"], &alice["suppressed"], &alice["overcount"]),
        (&alice["shortHash"], &json!(5), &json!(0))
    );
    assert_eq!((&alice["forwarded"], &alice["passwords"]), (&json!(1), &json!(1)));
    assert_eq!(alice["nodes"], json!(["corp-1", "corp-0", "corp-2"]));
    assert_eq!(offenders["answered"], json!(["corp-1", "corp-0", "corp-2"]));

    let explained = members[2].get(&format!("/api/v1/explain?name={}", alice["shortHash"].as_str().unwrap()));
    assert_eq!(explained["entries"].as_array().map(Vec::len), Some(1), "{explained}");
    assert_eq!(explained["entries"][0]["hits"], 5);
    let hits: Vec<_> = explained["nodes"].as_array().unwrap().iter().map(|node| &node["entries"][0]["hits"]).collect();
    assert_eq!(hits, [3, 0, 2], "corp-2, corp-0, corp-1");
    assert_eq!(explained["missing"], json!([]));

    let flushed = members[0].flush(ALICE, 200);
    assert_eq!(flushed["acknowledged"], json!(["corp-0", "corp-1", "corp-2"]));
    assert_eq!((&flushed["unreachable"], &flushed["removed"]), (&json!([]), &json!(1)));
    // A member that has acknowledged the flush has applied it, so the test does not wait.
    assert_eq!(members.iter().map(Member::entries).collect::<Vec<_>>(), [0, 0, 0]);

    // Wait longer than the members' clocks can differ. A failed bind that seems to have begun before the flush would
    // not be cached.
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(members[1].bind(ALICE, "stale").await, 49);
    eventually("the entry is everywhere", || members.iter().all(|member| member.entries() == 1)).await;
    members.remove(2).stop();
    eventually("it is known to have left", || members[0].metric("bindproxy_cluster_peers{state=\"left\"}") == 1.0)
        .await;
    let flushed = members[0].flush(alice["shortHash"].as_str().unwrap(), 202);
    assert_eq!(flushed["acknowledged"], json!(["corp-0", "corp-1"]));
    assert_eq!(flushed["unreachable"], json!(["corp-2"]), "it is listed, and has not been removed");
    assert_eq!(members[1].entries(), 0);
    for member in members {
        member.stop();
    }
    directory.stop().await;
}
