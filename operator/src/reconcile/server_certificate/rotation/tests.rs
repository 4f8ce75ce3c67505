use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::*;

const DAY: i64 = 86_400;

/// An operator and its pods. The CAs are named `a`, `b`, and so on.
struct Site {
    state: ServerTlsStatus,
    names: Vec<String>,
    day: i64,
    issued: u8,
    renew: Option<&'static str>,
    serve: Option<&'static str>,
    missing: Vec<&'static str>,
    pods: Vec<&'static str>,
    is_pod_missing: bool,
}

impl Site {
    fn running() -> Self {
        let mut site = Self {
            state: ServerTlsStatus::default(),
            names: vec!["corp".to_owned()],
            day: 0,
            issued: 0,
            renew: None,
            serve: None,
            missing: Vec::new(),
            pods: Vec::new(),
            is_pod_missing: false,
        };
        site.expect("a", "a", None);
        site.pods = vec!["a"];
        site
    }

    fn facts(&self) -> Facts<'_> {
        let set = |ids: &[&str]| ids.iter().map(|id| (*id).to_owned()).collect();
        Facts {
            now: Timestamp::from_second(self.day * DAY).unwrap(),
            names: &self.names,
            renew: self.renew,
            serve: self.serve,
            missing: set(&self.missing),
            running: set(&self.pods),
            in_use: (!self.is_pod_missing).then(|| set(&self.pods)),
        }
    }

    /// Reconciles twice. The second time must change nothing.
    #[track_caller]
    fn expect(&mut self, published: &str, serving: &str, next: Option<&str>) {
        for _ in 0..2 {
            if needs_new_authority(&self.state, &self.facts()) {
                self.state.authorities.push(ServerAuthority {
                    id: char::from(b'a' + self.issued).to_string(),
                    certificate: String::new(),
                    not_after: Time(self.facts().now + SERVER_VALIDITY),
                    names: self.names.clone(),
                    renewal: self.renew.map(str::to_owned),
                    secret_missing: false,
                });
                self.issued += 1;
            }
            self.state = advance(self.state.clone(), &self.facts());
            let ids: String = self.state.authorities.iter().map(|authority| authority.id.as_str()).collect();
            assert_eq!((&*ids, &*self.state.serving, self.state.next.as_deref()), (published, serving, next));
        }
    }
}

#[test]
fn a_new_ca_is_served_only_on_request_and_the_old_ca_is_kept_while_a_pod_uses_it() {
    let causes: [fn(&mut Site); 4] = [
        |site| site.renew = Some("1"),
        |site| site.names.push("ldap.example.org".to_owned()),
        |site| site.day = 1827,
        |site| site.missing = vec!["a"],
    ];
    for cause in causes {
        let mut site = Site::running();
        site.day = 1825;
        site.expect("a", "a", None);
        cause(&mut site);
        site.expect("ab", "a", Some("b"));
        site.serve = Some("typo");
        site.expect("ab", "a", Some("b"));
        site.serve = Some("b");
        site.pods = vec!["a", "b"];
        site.expect("ab", "b", None);
        site.pods = vec!["b"];
        site.expect("b", "b", None);
        (site.renew, site.serve) = (None, None);
        site.expect("b", "b", None);
    }
}

#[test]
fn an_old_ca_stays_in_the_trust_bundle_while_a_missing_pod_may_be_recreated_with_that_ca() {
    let mut site = Site::running();
    (site.renew, site.serve, site.pods, site.is_pod_missing) = (Some("1"), Some("b"), vec!["b"], true);
    site.expect("ab", "b", None);
}

#[test]
fn switching_to_a_new_ca_can_be_undone_until_the_rollout_ends() {
    let mut site = Site::running();
    (site.renew, site.serve, site.pods) = (Some("1"), Some("b"), vec!["a", "b"]);
    site.expect("ab", "b", None);
    site.serve = Some("a");
    site.expect("ab", "a", Some("b"));
}

#[test]
fn pods_switch_to_the_new_ca_automatically_30_days_before_expiration() {
    let mut site = Site::running();
    (site.day, site.serve) = (3622, Some("a"));
    site.expect("ab", "a", Some("b"));
    site.day = 3623;
    site.expect("ab", "b", None);
}

#[test]
fn a_ca_whose_certificate_secret_was_deleted_is_replaced_once_no_pod_runs() {
    let mut site = Site::running();
    site.missing = vec!["a"];
    site.expect("ab", "a", Some("b"));
    assert!(site.state.authorities[0].secret_missing);
    site.pods.clear();
    site.expect("b", "b", None);
}

#[test]
fn a_successor_ca_without_a_secret_is_replaced_and_never_served() {
    let mut site = Site::running();
    site.renew = Some("1");
    site.expect("ab", "a", Some("b"));
    site.serve = Some("b");
    site.expect("ab", "b", None);
    site.missing = vec!["b"];
    assert!(has_just_failed(&site.state, &site.facts()));
    site.day = 1;
    assert!(!has_just_failed(&site.state, &site.facts()));
    site.expect("ac", "a", Some("c"));
}

#[test]
fn a_successor_ca_is_withdrawn_when_it_is_no_longer_needed() {
    let mut site = Site::running();
    site.missing = vec!["a"];
    site.expect("ab", "a", Some("b"));
    site.missing.clear();
    site.expect("a", "a", None);
}
