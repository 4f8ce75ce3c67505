//! One wrong password reaches the directory once.

use bindproxy_tests::kubernetes::{Log, Proxies, figures};
use bindproxy_tests::slapd::Slapd;

/// Asserts that slapd's failure count and its log show one failed bind of this name, however many clients tried.
///
/// A pod asks a name's coordinating member for permission before it forwards a bind. Without an answer within 100 ms it
/// forwards the bind anyway, because a hanging login is worse than one more attempt. That can happen on a busy machine,
/// and the pods count these timeouts. slapd's failure count may be higher only by the number of timeouts, and never by
/// more than the number of pods.
pub(crate) fn counted_once(proxies: &Proxies<'_>, slapd: &Slapd, name: &str, log: &Log) {
    let (counted, asked) = (slapd.failures(name), slapd.binds(name));
    let unleased = proxies.metric("bindproxy_cluster_leases_total", &[("result", "unleased")]);
    figures::record(
        &format!("{}: attempts that reached the directory", proxies.namespace().test()),
        counted as f64,
        "",
    );
    let bound = proxies.pods().len().min(1 + unleased as usize);
    assert!(
        (1..=bound).contains(&counted) && asked == counted,
        "slapd's own counter: {counted}, binds in its log: {asked}, pods went on without a lease {unleased} times, after {log}"
    );
}
