//! What `bindproxy status` says about relays.

use bindproxy_tests::ports;
use serde_json::{Value, json};

use crate::fixture::{Greeter, Guest, Relaying, one_relay, visit};

#[test]
fn each_target_is_listed_with_its_state_and_connections() {
    let (second, front) = (Greeter::start("second"), ports::free_address());
    let closed = ports::free_address();
    let proxy = Relaying::start(&one_relay(front, &[closed, second.address], ""));
    for _ in 0..3 {
        assert_eq!(visit(front).unwrap(), "second");
    }
    proxy.wait_for_metric("bindproxy_relay_connections_active", &[], 0.0);
    let (_guest, _) = Guest::enter(front).unwrap();
    let mut status: Value = serde_json::from_str(&proxy.status(&["-o", "json"])).unwrap();
    let error = status["relays"][0]["targets"][0].as_object_mut().unwrap().remove("lastError").unwrap();
    assert!(error.as_str().unwrap().contains("refused"), "{error}");
    let expected = json!([{"name": "it", "targets": [
        {"name": "t0", "address": closed.to_string(), "up": false, "active": 0},
        {"name": "t1", "address": second.address.to_string(), "up": true, "active": 1},
    ]}]);
    assert_eq!(status["relays"], expected);
    let text = proxy.status(&[]);
    let rows: Vec<Vec<&str>> = text.lines().map(|line| line.split_whitespace().collect()).collect();
    let (closed, open) = (closed.to_string(), second.address.to_string());
    for row in [["it", "t0", &closed, "no", "0"], ["it", "t1", &open, "yes", "1"]] {
        assert!(rows.iter().any(|shown| shown.starts_with(&row)), "{row:?}:\n{text}");
    }
}
