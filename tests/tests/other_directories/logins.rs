//! Logins on new connections, directly or through the proxy, and the comparison of how often they fail.

use std::collections::BTreeMap;
use std::fmt;
use std::net::Ipv4Addr;
use std::time::Duration;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request;

use crate::directory::Directory;

/// The address of direct clients. That of the proxy is 127.0.0.1.
pub const DIRECT_SOURCE: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);

/// Longer than the proxy waits for the directory, so that the proxy gives up first.
const ANSWER_LIMIT: Duration = Duration::from_secs(40);

/// The maximum probability of judging a proxy as worse when it is as good as the direct path.
const FALSE_ALARMS: f64 = 1e-4;

/// One path to the directory: direct, or through the proxy.
pub struct Route {
    endpoint: Endpoint,
    source: Ipv4Addr,
    _proxy: Option<Proxy>,
}

impl Route {
    /// Returns the direct path, and that through a new proxy with the default configuration.
    pub fn both(directory: &impl Directory) -> [Self; 2] {
        let proxy = Configuration::in_front_of(&directory.endpoint()).start();
        [
            Self { endpoint: directory.endpoint(), source: DIRECT_SOURCE, _proxy: None },
            Self { endpoint: proxy.endpoint(), source: Ipv4Addr::LOCALHOST, _proxy: Some(proxy) },
        ]
    }

    /// Connects, binds and unbinds.
    pub fn login(&self, name: &str, password: &str) -> Outcome {
        let mut connection = self.endpoint.connect_from(self.source);
        connection.set_patience(ANSWER_LIMIT);
        let sent = connection.try_send(&request::message(1, &request::bind(name, password)));
        let outcome = match sent.and_then(|()| connection.try_frame()) {
            Ok(Some(answer)) if answer.code() == 0 => Outcome::Success,
            Ok(Some(answer)) => {
                let text = answer.diagnostic().replace(name, "NAME");
                Outcome::Refused(answer.code(), text.lines().next().unwrap_or_default().to_owned())
            }
            Ok(None) => Outcome::NoAnswer("closed".to_owned()),
            Err(error) => Outcome::NoAnswer(error.to_string()),
        };
        let _may_be_closed = connection.try_send(&request::message(2, &request::unbind()));
        outcome
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    Success,
    Refused(u32, String),
    NoAnswer(String),
}

/// How often logins had each outcome.
#[derive(Default)]
pub struct Tally(BTreeMap<Outcome, usize>);

impl Tally {
    pub fn total(&self) -> usize {
        self.0.values().sum()
    }

    pub fn failed(&self) -> usize {
        self.total() - self.0.get(&Outcome::Success).unwrap_or(&0)
    }
}

impl Extend<Outcome> for Tally {
    fn extend<I: IntoIterator<Item = Outcome>>(&mut self, outcomes: I) {
        for outcome in outcomes {
            *self.0.entry(outcome).or_default() += 1;
        }
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} fail", self.failed(), self.total())?;
        let mut failures = self.0.iter().filter(|(outcome, _)| **outcome != Outcome::Success);
        failures.try_for_each(|(outcome, count)| write!(f, "; {count} × {outcome:?}"))
    }
}

/// Given the same number of logins on both paths, asserts that they fail no more often through the proxy than directly.
///
/// If the directory fails no login, the proxy may fail none. If the directory fails some by itself, comparing the two
/// counts would fail every second run. When both paths are equally good, each failure is equally likely on either, so
/// the proxy counts as worse only if its share is very unlikely for a fair coin (a one-sided sign test). That takes 53
/// failures against 20 direct ones, and 14 against none.
pub fn assert_no_worse<D: Directory>([direct, proxied]: &[Tally; 2]) {
    println!("\n  directly:          {direct}\n  through the proxy: {proxied}");
    assert_eq!(direct.total(), proxied.total());
    assert!(direct.failed() * 4 < direct.total(), "the directory itself fails too often for a comparison");
    if direct.failed() == 0 && !D::FAILS_BY_ITSELF {
        assert_eq!(proxied.failed(), 0, "logins fail only through the proxy");
    }
    let chance = chance_of_at_least(proxied.failed(), proxied.failed() + direct.failed());
    assert!(chance >= FALSE_ALARMS, "more logins fail through the proxy; by luck that has a chance of {chance:.1e}");
}

/// Returns the chance that a fair coin shows at least `heads` in `tosses`.
fn chance_of_at_least(heads: usize, tosses: usize) -> f64 {
    // Calculate in logarithms, because 2 to the power of -1,075 already underflows to 0.
    let mut log_chance = -(tosses as f64) * std::f64::consts::LN_2;
    let mut sum = 0.0;
    for exactly in (heads..=tosses).rev() {
        sum += log_chance.exp();
        log_chance += (exactly as f64 / (tosses - exactly + 1) as f64).ln();
    }
    sum
}

#[test]
fn the_statistical_check_accepts_slightly_more_failures_through_the_proxy_but_not_many_more() {
    let is_luck = |direct: usize, proxied: usize| chance_of_at_least(proxied, direct + proxied) >= FALSE_ALARMS;
    assert!(is_luck(0, 0) && is_luck(0, 13) && is_luck(20, 52) && is_luck(2_000, 2_100));
    assert!(!is_luck(0, 14) && !is_luck(20, 53) && !is_luck(2_000, 2_400));
}
